/* watch_report.h - the reports of a watch that is a named consumer.
 *
 * A report tells the cluster which state the program uses, or which one it could not use. It is
 * sent at the start, after a state that differs from the one before, and otherwise rarely, so that
 * an idle fleet does not fill the log. A report that fails never ends the watch. */
#ifndef CLIENT_C_WATCH_REPORT_H
#define CLIENT_C_WATCH_REPORT_H

#include "client/c/client.h"

struct watch_report;

/* Sets *report to NULL if the options name no consumer. `prefix` is borrowed until the report is
 * closed. Returns CA_USAGE or CA_NOMEM. */
enum ca_code watch_report_open(struct ca *ca, const struct ca_watch_options *options,
                               const char *prefix, struct watch_report **report);

/* The functions below accept NULL. */
void watch_report_close(struct watch_report *report);

/* To be called for each event that the program receives. */
void watch_report_note(struct watch_report *report, const struct ca_watch_event *event);

/* Sends a report if one is due. */
void watch_report_tick(struct watch_report *report, uint64_t now_ms);

/* True if a report is due within `wait_ms`. */
bool watch_report_is_due(const struct watch_report *report, uint64_t now_ms, uint32_t wait_ms);

#endif
