/* change_page.h - handlers that read changes: pages, long polls, single changes. */
#ifndef GATEWAY_HANDLERS_CHANGE_PAGE_H
#define GATEWAY_HANDLERS_CHANGE_PAGE_H

#include "gateway/http/http_request.h"

http_step change_page_start; /* GET /changes, also the start of an event stream */
http_step change_read_start; /* GET /changes/ID and GET /changes/ID/data */

void long_poll_close(struct http_request *request);

#endif
