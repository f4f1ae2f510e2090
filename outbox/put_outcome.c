#include "outbox/put_outcome.h"

#include "client/private.h"
#include "common/log.h"
#include "common/text.h"

#include <stdio.h>

/* Returns true for a transient error: the client library retried until its timeout, or the node
 * does not know the outcome yet. */
static bool is_passing(const struct ca_error *error)
{
    static const char *const names[] = {"E_OPEN", "E_TIMEOUT", "E_NO_LEADER", "E_NOMEM"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcmp(error->name, names[i]) == 0)
            return true;
    return false;
}

static enum put_outcome arrive(struct noted_put *put, const char *cursor)
{
    span_to_string(put->cursor, sizeof put->cursor, SPAN_TEXT(cursor));
    return PUT_ARRIVED;
}

static bool is_same(const struct ca_row *row, const struct ca_change *change, const char *id)
{
    size_t key_size = change->key != NULL ? strlen(change->key) : 0;
    return row->type == change->type && row->data_size == change->data.size &&
           row->key.size == key_size &&
           (key_size == 0 || memcmp(row->key.data, change->key, key_size) == 0) &&
           span_is(outbox_changes_id_of(row), id);
}

/* Determines the outcome of a put by searching the log, because the cluster keeps outcomes only for
 * a week. A put is atomic, so it is enough to look for its first change. */
static enum put_outcome search_log(struct ca *ca, struct noted_put *put,
                                   const struct ca_change *first, struct ca_error *error)
{
    struct ca_query query = {.since_time = put->write.born, .headers_only = true, .limit = 10000};
    struct ca_page_info info = {0};
    struct ca_page *page = NULL;
    char cursor[192] = "";
    const char *id = first->headers.pairs[1]; /* outbox-id is the first header */
    enum put_outcome outcome = PUT_REFUSED;
    log_info("outbox_searches_log", kv_text("outbox_id", id));
    while (!info.at_end && outcome == PUT_REFUSED) {
        enum ca_code code = ca_list(ca, &query, &page);
        if (code != CA_OK) {
            *error = *ca_last_error(ca);
            return code == CA_TRUNCATED ? PUT_LOST : PUT_OPEN;
        }
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            if (is_same(ca_page_row(page, i), first, id))
                outcome = PUT_ARRIVED;
        ca_page_info(page, &info);
        snprintf(cursor, sizeof cursor, "%s", info.next);
        query.cursor = cursor;
        query.since_time = 0;
        ca_page_close(page);
    }
    return outcome == PUT_ARRIVED ? arrive(put, cursor) : outcome;
}

/* Asks the cluster for the outcome of a put, and aborts the put if it is not in the log. Aborting
 * ensures that an earlier attempt that is still in flight cannot take effect later. */
static enum put_outcome settle(struct ca *ca, struct noted_put *put,
                               const struct outbox_changes *changes, struct ca_error *error)
{
    struct ca_result result;
    enum ca_code code = ca_outcome(ca, &put->write, true, &result);
    if (code == CA_OK)
        return arrive(put, result.cursor);
    const char *name = ca_last_error(ca)->name;
    bool is_settled = strcmp(name, "E_ABORTED") == 0 || strcmp(name, "E_REJECTED") == 0;
    if (code != CA_OPEN && code != CA_NOMEM)
        return is_settled && strcmp(error->name, "E_REJECTED") == 0 ? PUT_REJECTED : PUT_REFUSED;
    if (strcmp(name, "E_OUTCOME_EXPIRED") != 0)
        return PUT_OPEN;
    /* The cluster no longer remembers the outcome, so search the log. If all rows of the put have
     * been deleted from the outbox, skip the search: there is nothing to remove or to resend. An
     * order has other changes each time, and the next comparison finds what is missing. */
    return changes->count > 0 && put->order == ORDER_NONE
               ? search_log(ca, put, &changes->at[0], error)
               : PUT_REFUSED;
}

/* Returns true if the put is given up as soon as `reason` holds it up. Other rows would wait with a
 * repair. A validator that fails on several transactions may be able to take fewer. */
static bool is_impatient(const struct noted_put *put, const struct outbox_changes *changes,
                         const struct ca_error *reason)
{
    return changes->is_repair || (put->batch.transactions > 1 && put_is_validator_failure(reason));
}

enum put_outcome put_send(struct ca *ca, struct noted_put *put,
                          const struct outbox_changes *changes, struct ca_error *error)
{
    struct ca_result result;
    uint64_t number;
    bool is_held_up = false, is_cancelled = false;
    if (changes->count == 0) { /* all rows of the put were deleted from the outbox */
        *error = (struct ca_error){.code = CA_REFUSED, .name = "E_ABORTED"};
        return settle(ca, put, changes, error);
    }
    if (ca_put_begin(ca, &put->write, changes->at, changes->count, NULL, &number) != CA_OK) {
        *error = *ca_last_error(ca);
        return is_passing(error) && !changes->is_repair ? PUT_OPEN
                                                        : settle(ca, put, changes, error);
    }
    while (ca_next(ca, &result) != CA_OK) {
        is_held_up = put_is_held_up(ca, number, error);
        is_cancelled =
            is_held_up && is_impatient(put, changes, error) && ca_cancel(ca, number) == CA_OK;
        if (!is_cancelled)
            ca_poll(ca, 10);
    }
    if (result.error.code == CA_OK)
        return arrive(put, result.cursor);
    /* After a timeout, the validator's failure says more than the timeout does. */
    bool has_reason = is_cancelled ||
                      (is_held_up && is_passing(&result.error) && put_is_validator_failure(error));
    if (!has_reason)
        *error = result.error;
    return is_passing(error) && !changes->is_repair ? PUT_OPEN : settle(ca, put, changes, error);
}
