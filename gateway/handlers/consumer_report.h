/* consumer_report.h - PUT and DELETE /consumers/NAME: a watcher reports its state, or
 * unregisters. */
#ifndef GATEWAY_HANDLERS_CONSUMER_REPORT_H
#define GATEWAY_HANDLERS_CONSUMER_REPORT_H

#include "gateway/http/http_request.h"

http_step consumer_report_start;

#endif
