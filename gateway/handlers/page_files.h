/* page_files.h - serves the compiled-in files of the console, and the links of GET /. */
#ifndef GATEWAY_HANDLERS_PAGE_FILES_H
#define GATEWAY_HANDLERS_PAGE_FILES_H

#include "gateway/http/http_request.h"

http_step root_start;
http_step page_file_start; /* GET /page.js, /page.css and the files below /console/ */

#endif
