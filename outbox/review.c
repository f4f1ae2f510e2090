#include "outbox/review.h"

#include "client/operate.h"
#include "client/private.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "outbox/ledger.h"
#include "protocol/tables/consumer_reports.h"
#include "protocol/tables/relay_reports.h"

#include <inttypes.h>
#include <stdio.h>

enum { REVIEW_MS = 10000, RENEW_MS = 3600000 };

/* ---- lost rows ------------------------------------------------------------------------------- */

/* Returns ERR_TIMEOUT if the cluster cannot be asked. */
static enum err judge_sent(struct database *database, struct ca *ca)
{
    struct cursor cursor;
    char text[CURSOR_TEXT_MAX];
    if (cursor_parse(SPAN_TEXT(database->ledger.sent), &cursor) != ERR_NONE)
        return ERR_NONE;
    uint64_t last_id = cursor.id;
    enum ca_code code = fork_cross(ca, &cursor);
    const struct ca_error *error = ca_last_error(ca);
    if (code != CA_OK && error_is_temporary(error))
        return ERR_TIMEOUT;
    cursor_print(&cursor, text);
    if (code == CA_OK)
        return ledger_record_verdict(database, text, false, 0);
    /* A hash cannot be compared after a trim, or without the permission to read. */
    bool is_lost = strcmp(error->name, err_name(ERR_HISTORY)) == 0 &&
                   (cursor.id < last_id || error->first_id == 0);
    uint64_t shared_id = min_u64(cursor.id, sub_or_zero(last_id, 1));
    if (is_lost)
        log_error("outbox_rows_lost", kv_u64("fork_id", shared_id), kv_u64("last_id", last_id),
                  kv_text("advice", "a restore or failover may have lost the rows that were "
                                    "relayed after the change fork_id; send them again, and set "
                                    "lost in changeagent.relay to NULL; see docs/postgresql.md"));
    return ledger_record_verdict(database, "", is_lost, shared_id);
}

/* ---- the report ------------------------------------------------------------------------------ */

static void describe(const struct review *review, const struct ledger *ledger,
                     char text[CONSUMER_FAILURE_MAX + 1])
{
    char stuck[96] = "", lost[64] = "", parked[40] = "";
    if (review->stuck_xid != 0)
        snprintf(stuck, sizeof stuck, "stuck at the transaction %" PRIu64 " with %s; ",
                 review->stuck_xid, review->stuck_error);
    if (ledger->is_lost)
        snprintf(lost, sizeof lost, "rows after change %" PRIu64 " may be lost; ",
                 ledger->shared_id);
    if (ledger->parked > 0)
        snprintf(parked, sizeof parked, "parked rows: %" PRIu64 "; ", ledger->parked);
    int size = snprintf(text, CONSUMER_FAILURE_MAX + 1, "%s%s%s", stuck, lost, parked);
    text[size > 0 ? size - 2 : 0] = '\0';
}

static void choose_name(const struct database *database, const struct ca *ca,
                        char name[CONSUMER_LONG_NAME_MAX + 1])
{
    const char *owner = credentials_name(ca) != NULL ? credentials_name(ca) : "outbox";
    snprintf(name, CONSUMER_LONG_NAME_MAX + 1, "%s.%s", owner, PQdb(database->connection));
    for (char *at = name + strlen(owner) + 1; *at != '\0'; at++)
        if (!consumer_reports_is_name(SPAN(at, 1)))
            *at = '_';
}

static enum ca_code send_report(struct ca *ca, const char *name, const char *text, bool is_urgent,
                                const struct cursor *head)
{
    char history[17];
    snprintf(history, sizeof history, "%016" PRIx64, head->history);
    const struct consumer_report report = {.name = SPAN_TEXT(name),
                                           .history = SPAN_TEXT(history),
                                           .position = head->id,
                                           .hold_s = CONSUMER_UNCHANGED,
                                           .prefix = SPAN_TEXT(RELAY_REPORTS_PREFIX),
                                           .failure = SPAN_TEXT(text),
                                           .flags = CA_REPORT_ONCE |
                                                    (is_urgent ? CA_REPORT_UNHEALTHY : 0)};
    return *text != '\0' ? consumer_put_report(ca, &report, NULL)
                         : ca_consumer_remove(ca, name, NULL);
}

/* A new history may lack the last report or its removal. */
void review_report(struct review *review, const struct database *database, struct ca *ca)
{
    char text[sizeof review->reported], name[CONSUMER_LONG_NAME_MAX + 1];
    struct ca_head head;
    struct cursor cursor;
    describe(review, &database->ledger, text);
    if (ca_head(ca, &head) != CA_OK || cursor_parse(SPAN_TEXT(head.cursor), &cursor) != ERR_NONE ||
        (strcmp(text, review->reported) == 0 && cursor.history == review->history &&
         clock_now_ms() < review->renew_ms))
        return;
    choose_name(database, ca, name);
    enum ca_code code =
        send_report(ca, name, text, review->stuck_xid != 0 || database->ledger.is_lost, &cursor);
    if (code != CA_OK && error_is_temporary(ca_last_error(ca)))
        return;
    if (code != CA_OK && *text != '\0' && !review->has_logged_refusal) {
        log_warn("relay_cannot_report", kv_text("consumer", name),
                 kv_text("detail", ca_last_error(ca)->detail));
        review->has_logged_refusal = true;
    }
    if (code != CA_OK && code != CA_NOT_FOUND && *text != '\0')
        return;
    memcpy(review->reported, text, sizeof text);
    review->history = cursor.history;
    review->renew_ms = *text != '\0' ? clock_now_ms() + RENEW_MS : UINT64_MAX;
}

enum err review_run(struct review *review, struct database *database, struct ca *ca)
{
    if (clock_now_ms() < review->due_ms)
        return ERR_NONE;
    TRY(ledger_read(database));
    if (!database->ledger.has_columns && !review->has_advised_schema) {
        log_info("relay_schema_is_older",
                 kv_text("advice", "with the output of --schema, the relay also notices lost rows "
                                   "after a restart, and reports them to doctor"));
        review->has_advised_schema = true;
    }
    enum err err = judge_sent(database, ca);
    /* After two timeouts in a row, PostgreSQL would have closed the idle connection. */
    if (err == ERR_NONE)
        review_report(review, database, ca);
    else if (err != ERR_TIMEOUT)
        return err;
    review->due_ms = clock_now_ms() + REVIEW_MS;
    return ERR_NONE;
}

void review_set_stuck(struct review *review, uint64_t xid, const char *error)
{
    if (xid != review->stuck_xid)
        review->due_ms = 0;
    review->stuck_xid = xid;
    snprintf(review->stuck_error, sizeof review->stuck_error, "%s", error);
}
