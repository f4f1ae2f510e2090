/* follow_start.h - the requests of /follow. GET finds out where a copy or a worker continues, and
 * begins its stream (follow_stream.h). PUT stores the position of a named follower.
 *
 * The rows of named followers are those that the client library writes. A worker resumes from its
 * row. A copy never does, because it keeps its position with its data. */
#ifndef GATEWAY_HANDLERS_FOLLOW_START_H
#define GATEWAY_HANDLERS_FOLLOW_START_H

#include "gateway/http/http_request.h"

http_step follow_start, follow_start_acknowledgment;

#endif
