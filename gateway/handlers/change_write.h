/* change_write.h - handlers that write changes given as JSON, or the raw value of a key. */
#ifndef GATEWAY_HANDLERS_CHANGE_WRITE_H
#define GATEWAY_HANDLERS_CHANGE_WRITE_H

#include "gateway/http/http_request.h"

http_step changes_write_start; /* POST /changes */
http_step key_write_start;     /* PUT and DELETE /keys/KEY */

/* Submits a put that a job (read_job.h) has encoded, and takes ownership of `body`. If encoding
 * failed, the job passes the error in `err` and its message in `wrong`, and this function sets an
 * error reply instead. The job must return this function's result, and must not use the request
 * afterwards. */
bool change_write_from_job(struct http_request *request, struct bytes *body, enum err err,
                           const char *wrong);

/* Returns the value to write into the change header that marks a change as private or public. If
 * the request has the parameter `private`, the parameter determines the value. Otherwise the
 * function returns PRIVATE_VALUE if `was_private` is set, or NULL to leave the header unchanged. */
const char *change_write_mark(const struct params *params, bool was_private);

/* Replies with 429 to a request whose put was never sent because it waited too long for earlier
 * writes (`missed_turn` in struct put). */
void change_write_missed_turn(struct http_request *request);

#endif
