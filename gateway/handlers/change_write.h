/* change_write.h - steps that write: changes as JSON, and the data of a key as it is. */
#ifndef GATEWAY_HANDLERS_CHANGE_WRITE_H
#define GATEWAY_HANDLERS_CHANGE_WRITE_H

#include "gateway/http/http_request.h"

http_step changes_write_start; /* POST /changes */
http_step key_write_start;     /* PUT and DELETE /keys/KEY */

/* For a job of read_job.h that has encoded a put. Takes the body and writes it, or replies with
 * `err` and `wrong` of change_encode_json.h. The job must return the result, and no longer use the
 * request. */
bool change_write_from_job(struct http_request *request, struct bytes *body, enum err err,
                           const char *wrong);

/* Returns `mark` of encode_options, from the parameter `private` or else from `was_private`. */
const char *change_write_mark(const struct params *params, bool was_private);

/* Replies to a request whose put has `missed_turn`. */
void change_write_missed_turn(struct http_request *request);

#endif
