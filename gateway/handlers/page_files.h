/* page_files.h - serves the files of the web console, which are compiled into the program. GET /
 * returns the console's page to a client that prefers HTML, and a JSON object of links
 * otherwise. */
#ifndef GATEWAY_HANDLERS_PAGE_FILES_H
#define GATEWAY_HANDLERS_PAGE_FILES_H

#include "gateway/http/http_request.h"

http_step root_start;
http_step page_file_start; /* GET /page.js, /page.css and the files below /console/ */

#endif
