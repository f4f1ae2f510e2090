/* change_write.h - handlers that write changes given as JSON, or the raw value of a key. */
#ifndef GATEWAY_HANDLERS_CHANGE_WRITE_H
#define GATEWAY_HANDLERS_CHANGE_WRITE_H

#include "gateway/http/http_request.h"

http_step changes_write_start; /* POST /changes */
http_step key_write_start;     /* PUT and DELETE /keys/KEY */

/* Submits a put that a job (read_job.h) has encoded, and takes ownership of `body`. If encoding
 * failed, replies with `err` and `wrong` (see change_encode_json.h) instead. The job must return
 * this function's result, and must not use the request afterwards. */
bool change_write_from_job(struct http_request *request, struct bytes *body, enum err err,
                           const char *wrong);

/* Returns the value of the header that says whether a change is private, or NULL to leave that
 * header unchanged. The request parameter `private` decides if it is given. Otherwise, the change
 * is marked as private if `was_private` is set. */
const char *change_write_mark(const struct params *params, bool was_private);

/* Replies with 429 to a request whose put was never sent (`missed_turn` in struct put). */
void change_write_missed_turn(struct http_request *request);

#endif
