/* release_view.h - handlers that show the staged releases of a prefix, and abort the release that
 * is in progress. */
#ifndef GATEWAY_HANDLERS_RELEASE_VIEW_H
#define GATEWAY_HANDLERS_RELEASE_VIEW_H

#include "gateway/http/http_request.h"
#include "delivery/release/unfinished.h"

/* Writes the progress of a publish into the current JSON object. */
void release_view_write_progress(struct json_out *json, const struct unfinished *publish,
                                 const char *state);

http_step release_view_start;       /* GET /release */
http_step release_view_list_start;  /* GET /releases */
http_step release_view_diff_start;  /* GET /release/diff */
http_step release_view_abort_start; /* POST /release/abort */

#endif
