/* change_data.h - the data of a change as a reply: its bytes, content type and ETag. */
#ifndef GATEWAY_HANDLERS_CHANGE_DATA_H
#define GATEWAY_HANDLERS_CHANGE_DATA_H

#include "gateway/http/http_request.h"

/* True if the token may read the change; else the reply is as if there were none. */
bool change_data_allow(struct http_request *request, const struct change *change);

void change_data_write(struct http_request *request, const struct ca_row *row);

/* Gives the reply the cursor of the key that was read, if the page has one. */
void change_data_set_cursor(struct http_request *request, const struct ca_page *page);

#endif
