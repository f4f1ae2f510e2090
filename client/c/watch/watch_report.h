/* watch_report.h - the reports of a watch that is a named consumer.
 *
 * A report tells the cluster which state the program uses, or which one it could not use. It is
 * sent at the start, after a state that differs from the one before, and otherwise rarely, so that
 * an idle fleet does not fill the log. A report that fails never ends the watch.
 *
 * In between, the requests of the watch show that it is running. While it makes none, it sends
 * heartbeats. It also reads its own row, and repeats the report if someone else has changed it. */
#ifndef CLIENT_C_WATCH_WATCH_REPORT_H
#define CLIENT_C_WATCH_WATCH_REPORT_H

#include "client/c/handle/client.h"

struct watch_report;

/* Sets watch->report and watch->tick if the options name a consumer. Returns CA_USAGE or CA_NOMEM.
 */
enum ca_code watch_report_open(struct ca *ca, const struct ca_watch_options *options,
                               struct ca_watch *watch);

/* The functions below accept NULL. */
void watch_report_close(struct watch_report *report);

/* Adds the consumer name to a request of the watch that is about to be sent. */
void watch_report_name_request(struct watch_report *report, struct message_watch_keys *request);

/* To be called for each event that the program receives. */
void watch_report_note(struct watch_report *report, const struct ca_watch_event *event);

#endif
