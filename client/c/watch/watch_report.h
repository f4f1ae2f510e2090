/* watch_report.h - the reports of a watch that is a named consumer.
 *
 * A report tells the cluster which version of the watched keys the program uses, or failed to use.
 * It is sent at the start, after the keys have changed, and otherwise rarely, so that idle watchers
 * do not fill the log. A report that fails never ends the watch.
 *
 * Between reports, the watch's requests show that it is running. While it makes no requests, it
 * sends heartbeats. It also reads its row in the cluster's consumer table periodically, and repeats
 * the report if another client has changed that row. */
#ifndef CLIENT_C_WATCH_WATCH_REPORT_H
#define CLIENT_C_WATCH_WATCH_REPORT_H

#include "client/c/handle/client.h"

struct watch_report;

/* Sets watch->report and watch->tick if the options name a consumer. Fails with CA_USAGE or
 * CA_NOMEM. */
enum ca_code watch_report_open(struct ca *ca, const struct ca_watch_options *options,
                               struct ca_watch *watch);

/* The functions below do nothing if `report` is NULL. */
void watch_report_close(struct watch_report *report);

/* Adds the consumer name to a request of the watch that is about to be sent. */
void watch_report_name_request(struct watch_report *report, struct message_watch_keys *request);

/* To be called for each event that the program receives. */
void watch_report_note(struct watch_report *report, const struct ca_watch_event *event);

#endif
