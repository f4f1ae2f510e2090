/* consumer_reports.h - PURE: how a log entry changes the named consumers from feature level 5 on.
 *
 * The body is that of consumers.h, with a longer name and with the fields that a watcher reports:
 * {prefix, failure, failed_at}. */
#ifndef PROTOCOL_TABLES_CONSUMER_REPORTS_H
#define PROTOCOL_TABLES_CONSUMER_REPORTS_H

#include "protocol/tables/consumer_set.h"

/* For table_parse(). It accepts every body that consumers_table accepts. */
extern const struct table_def consumer_reports_table;

/* The spans are borrowed from the body. */
struct consumer_report {
    struct span name;
    struct span history;       /* 16 hex digits; empty: removes the consumer */
    uint64_t position, hold_s; /* CONSUMER_UNCHANGED: left out */
    bool move;                 /* the position may also go back */
    struct span prefix;        /* without data: left out */
    struct span failure;       /* empty: left out, together with `failed_at` */
    uint64_t failed_at;
};

/* True if a consumer can have this name. */
bool consumer_reports_is_name(struct span name);

/* Appends a body. */
void consumer_reports_encode(const struct consumer_report *report, struct bytes *out);

/* Returns the errors of table_check(). */
MUST_USE enum err consumer_reports_parse(struct span body, struct consumer_report *report);

/* True if `owner` may send the report. A client may only change the consumer of its own name and
 * those below it (`billing.eu`), and may hold nothing. An empty owner, which is an operator or a
 * client without a key, may change all. */
bool consumer_reports_may_send(const struct consumer_report *report, struct span owner);

/* The message for an error of consumer_reports_apply(), or NULL. */
const char *consumer_reports_explain(enum err err);

/* Applies the body of an entry, and appends the update of the row. A consumer is not added if
 * `alike_max` consumers have the same name up to the first dot. Returns the errors of table_check()
 * and of consumers_table. */
MUST_USE enum err consumer_reports_apply(struct consumer_set *set, struct span body,
                                         const struct table_context *context, uint32_t alike_max,
                                         struct bytes *updates);

#endif
