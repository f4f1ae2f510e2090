#include "delivery/publish/prefix_check.h"

#include "client/private.h"
#include "common/text.h"
#include "delivery/diff/differences.h"
#include "delivery/format/row_header.h"
#include "delivery/format/row_lock.h"

enum { LAG_WAIT_MS = 100, LAG_TRIES_MAX = 100 };

const struct prefix_needs prefix_needs_same_values = {0};

/* Returns true if the key was absent or was a lock as of the change `id`. Returns false if the key
 * cannot be read. */
static bool was_absent_or_lock(struct ca *ca, struct span key, uint64_t id)
{
    char name[CHANGE_KEY_MAX + 1];
    struct ca_page *page = NULL;
    if (!span_to_string(name, sizeof name, key))
        return false;
    enum ca_code code = ca_get_key_at(ca, name, &(struct ca_point){.id = id}, &page);
    bool result = code == CA_NOT_FOUND || (code == CA_OK && row_is_lock(ca_page_row(page, 0)));
    ca_page_close(page);
    return result;
}

/* Returns true if the change takes, renews or releases a lock. */
static bool is_locking(struct ca *ca, const struct ca_row *row, uint64_t base)
{
    if (!row->removes && row_is_lock(row))
        return true;
    return (row->removes || row_lock_was_acquired(row)) &&
           was_absent_or_lock(ca, SPAN_OF(row->key), base);
}

static enum prefix_verdict compare_with_base(struct ca *ca, const struct ca_row *row, uint64_t base)
{
    char name[CHANGE_KEY_MAX + 1];
    struct ca_page *page = NULL;
    if (row->removes || row_is_private(row) ||
        !span_to_string(name, sizeof name, SPAN_OF(row->key)))
        return PREFIX_CHANGED;
    enum ca_code code = ca_get_key_at(ca, name, &(struct ca_point){.id = base}, &page);
    bool is_same = code == CA_OK && differences_compare(ca_page_row(page, 0), row) == 0;
    ca_page_close(page);
    if (code != CA_OK && code != CA_NOT_FOUND)
        return PREFIX_FORGOTTEN;
    return is_same ? PREFIX_UNCHANGED : PREFIX_CHANGED;
}

static enum prefix_verdict judge_change(struct ca *ca, const struct ca_row *row, uint64_t base,
                                        const struct prefix_needs *needs)
{
    if (needs == &prefix_needs_same_values)
        return compare_with_base(ca, row, base);
    bool counts = needs == NULL || needs->needs(needs->owner, SPAN_OF(row->key)) ||
                  !is_locking(ca, row, base);
    return counts ? PREFIX_CHANGED : PREFIX_UNCHANGED;
}

/* Sets `check` from the first change in the page that is not ignored, if there is one. */
static void find_change(struct ca *ca, const struct ca_page *page, uint64_t base,
                        const struct prefix_needs *needs, struct span ignored,
                        struct prefix_check *check)
{
    for (uint32_t i = 0; i < ca_page_count(page); i++) {
        const struct ca_row *row = ca_page_row(page, i);
        enum prefix_verdict verdict = span_equal(SPAN_OF(row->key), ignored)
                                          ? PREFIX_UNCHANGED
                                          : judge_change(ca, row, base, needs);
        if (verdict == PREFIX_UNCHANGED)
            continue;
        *check = (struct prefix_check){.verdict = verdict, .id = row->id, .removes = row->removes};
        span_to_string(check->key, sizeof check->key, SPAN_OF(row->key));
        return;
    }
}

/* Sets the verdict if the watch was reset, reports a different history id (after a restore), or has
 * reached `head`. Otherwise the verdict stays unknown, and the caller continues reading. */
static void examine(const struct watch_step *step, const struct cursor *base,
                    const struct cursor *head, struct prefix_check *check)
{
    struct cursor reached;
    if (step->reset) {
        check->verdict = base->history == head->history ? PREFIX_FORGOTTEN : PREFIX_RESTORED;
    } else if (step->synced && cursor_parse(SPAN_TEXT(step->cursor), &reached) == ERR_NONE) {
        if (reached.history != head->history)
            check->verdict = PREFIX_RESTORED;
        else if (reached.id >= head->id)
            *check = (struct prefix_check){.verdict = PREFIX_UNCHANGED, .id = reached.id};
    }
}

enum ca_code prefix_check_run(struct ca *ca, const char *prefix, const struct cursor *base,
                              const struct cursor *head, const struct prefix_needs *needs,
                              struct prefix_check *check)
{
    return prefix_check_run_except(ca, prefix, base, head, needs, SPAN("", 0), check);
}

enum ca_code prefix_check_run_except(struct ca *ca, const char *prefix, const struct cursor *base,
                                     const struct cursor *head, const struct prefix_needs *needs,
                                     struct span ignored, struct prefix_check *check)
{
    struct watch_step step = {.prefix = prefix, .limit = needs != NULL ? 0 : 1};
    *check = (struct prefix_check){0};
    cursor_print(base, step.cursor);
    for (uint32_t tries = 0; check->verdict == PREFIX_UNKNOWN && tries < LAG_TRIES_MAX;
         tries += step.synced) {
        struct ca_page *page;
        enum ca_code code = watch_step(ca, &step, &page);
        if (code != CA_OK)
            return code;
        if (!step.reset)
            find_change(ca, page, base->id, needs, ignored, check);
        if (check->verdict == PREFIX_UNKNOWN)
            examine(&step, base, head, check);
        ca_page_close(page);
        step.block_ms = LAG_WAIT_MS;
    }
    return CA_OK;
}

enum prefix_verdict prefix_check_advance(struct ca *ca, const char *prefix, uint64_t *id,
                                         uint64_t history, uint64_t current,
                                         const struct prefix_needs *needs)
{
    struct ca_head head;
    struct cursor until;
    struct prefix_check check;
    if (ca_head(ca, &head) != CA_OK || cursor_parse(SPAN_TEXT(head.cursor), &until) != ERR_NONE)
        return PREFIX_UNKNOWN;
    if (history != 0 && history != until.history)
        return PREFIX_RESTORED;
    if (current <= *id)
        return PREFIX_UNKNOWN;
    memset(until.hash, 0, sizeof until.hash);
    struct cursor base = until;
    base.id = *id;
    until.id = current;
    (void)prefix_check_run(ca, prefix, &base, &until, needs, &check);
    if (check.verdict == PREFIX_UNCHANGED)
        *id = check.id;
    return check.verdict;
}
