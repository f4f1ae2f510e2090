#include "delivery/release/release_promotion.h"

#include "common/clock.h"
#include "common/text.h"
#include "delivery/format/row_header.h"

enum { MARKER_PAUSE_MS = 200 };

void release_promotion_notify(const struct release_promotion *promotion, struct release_event event)
{
    promotion->on_event(promotion->owner, &event);
}

static void fail(struct prefix_outcome *outcome, struct ca *ca)
{
    outcome->result.error = *ca_last_error(ca);
}

/* ---- checking -------------------------------------------------------------------------------- */

/* Reads the marker key, which shows that the prefix is being written in several puts
 * (prefix_marker.h). `*id` is 0 if there is no marker. */
static enum ca_code read_marker(const struct publication *target, uint64_t *id,
                                struct prefix_marker *marker)
{
    SCOPED(bytes) key = {0};
    struct ca_page *page = NULL;
    enum ca_code code =
        ca_get_key(target->ca, prefix_marker_key(SPAN_TEXT(target->prefix), &key), &page);
    const struct ca_row *row = code == CA_OK ? ca_page_row(page, 0) : NULL;
    *id = row != NULL ? row->id : 0;
    *marker = row != NULL ? prefix_marker_decode(SPAN_OF(row->data)) : (struct prefix_marker){0};
    ca_page_close(page);
    return code == CA_NOT_FOUND ? CA_OK : code;
}

/* Compares the keys under the prefix with the plan's fingerprint. This is the fallback if the log
 * cannot show whether the prefix has changed, because the cluster has discarded deletions or old
 * values. */
static enum ca_code compare_fingerprint(const struct publication *target,
                                        const struct release_plan *plan, struct span ignored,
                                        struct prefix_check *check)
{
    SCOPED(differences)
    keys = {.ca = target->ca, .prefix = target->prefix, .from.point.id = check->id};
    struct release_fingerprint found = {0};
    for (;; keys.from.next++) {
        const struct ca_row *row;
        enum ca_code code = differences_peek(&keys, &keys.from, &row);
        if (row == NULL) {
            check->verdict = release_fingerprint_equal(found, plan->fingerprint) ? PREFIX_UNCHANGED
                                                                                 : PREFIX_CHANGED;
            return code;
        }
        if (!span_equal(SPAN_OF(row->key), ignored))
            release_fingerprint_add(&found, row_for_digest(row));
    }
}

static enum ca_code examine_log(const struct release_promotion *promotion,
                                const struct release_plan *plan, uint64_t head,
                                struct prefix_check *check)
{
    const struct publication *target = promotion->target;
    SCOPED(bytes) ignored = {0};
    struct cursor base;
    if (cursor_parse(SPAN_TEXT(target->cursor), &base) != ERR_NONE)
        return CA_OK;
    if (plan->is_large)
        prefix_marker_key(SPAN_TEXT(target->prefix), &ignored);
    memset(base.hash, 0, sizeof base.hash);
    base.history = plan->history;
    base.id = promotion->unchanged_to;
    struct cursor until = base;
    until.id = head;
    enum ca_code code =
        prefix_check_run_except(target->ca, target->prefix, &base, &until,
                                &prefix_needs_same_values, bytes_span(&ignored), check);
    if (code != CA_OK || check->verdict != PREFIX_FORGOTTEN)
        return code;
    *check = (struct prefix_check){.id = head};
    return compare_fingerprint(target, plan, bytes_span(&ignored), check);
}

/* If the check is inconclusive, `unchanged_to` does not advance. The promotion requires that the
 * prefix is unchanged after `unchanged_to`, so it still detects any change that this check did not
 * examine. */
enum ca_code release_promotion_check(struct release_promotion *promotion,
                                     const struct release_plan *plan, uint64_t head,
                                     bool *has_changed)
{
    struct prefix_check check = {0};
    struct prefix_marker marker = {0};
    uint64_t marker_id;
    if (strcmp(promotion->id, plan->id) != 0) {
        memcpy(promotion->id, plan->id, sizeof promotion->id);
        promotion->unchanged_to = plan->base;
    }
    enum ca_code code =
        head > promotion->unchanged_to ? examine_log(promotion, plan, head, &check) : CA_OK;
    if (code == CA_OK && plan->is_large)
        code = read_marker(promotion->target, &marker_id, &marker);
    if (code == CA_OK && check.verdict == PREFIX_UNCHANGED)
        promotion->unchanged_to = check.id;
    if (check.verdict == PREFIX_CHANGED)
        memcpy(promotion->changed_key, check.key, sizeof promotion->changed_key);
    *has_changed = check.verdict == PREFIX_CHANGED || marker.has_base;
    return code;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void note_progress(void *promotion, uint64_t done, uint64_t total)
{
    release_promotion_notify(
        promotion,
        (struct release_event){.kind = RELEASE_EVENT_CHANGES, .done = done, .total = total});
}

void release_promotion_rehearse(struct release_promotion *promotion,
                                const struct release_plan *plan, struct ca_result *result)
{
    SCOPED(bytes) storage = {0};
    struct change extra;
    struct release_plan promoted = *plan;
    struct prefix_write write = publication_writer(promotion->target, NULL);
    promoted.state = RELEASE_STATE_PROMOTED;
    release_plan_change(write.prefix, &promoted, &storage, &extra);
    write.extra = &extra;
    write.on_progress = note_progress;
    write.owner = promotion;
    prefix_write_rehearse(&write, result);
    release_promotion_notify(promotion, (struct release_event){.kind = RELEASE_EVENT_END});
}

struct body {
    const struct release_promotion *promotion;
    struct string_table locks; /* keys that are locks, and must not be written */
    struct prefix_changes changes;
};

static void body_close(struct body *body)
{
    string_table_close(&body->locks);
    prefix_changes_close(&body->changes);
}

static void collect(void *owner, const struct change *change)
{
    struct body *body = owner;
    if (string_table_find(&body->locks, change->key) == STRING_TABLE_NONE)
        prefix_changes_add(&body->changes, change);
    else
        release_promotion_notify(body->promotion, (struct release_event){.kind = RELEASE_EVENT_LOCK,
                                                                         .key = change->key});
}

static bool read_changes(struct release_promotion *promotion, const struct release_plan *plan,
                         struct body *body, struct prefix_outcome *outcome)
{
    const struct publication *target = promotion->target;
    bool is_complete;
    if (release_read_body(target->ca, target->prefix, plan, ca_get_key, collect, body,
                          &is_complete) != CA_OK) {
        fail(outcome, target->ca);
        return false;
    }
    promotion->is_body_lost = !is_complete;
    return is_complete;
}

/* Repeats the dry run before a promotion of several puts, because a validator may have been added
 * since the release began. If that validator rejected one of the later puts, the release would
 * already be promoted, and could be neither finished nor aborted. */
static bool rehearse_again(const struct release_promotion *promotion,
                           const struct prefix_write *write, struct prefix_outcome *outcome)
{
    if (write->extra == NULL || !prefix_write_needs_marker(write))
        return true;
    prefix_write_rehearse(write, &outcome->result);
    release_promotion_notify(promotion, (struct release_event){.kind = RELEASE_EVENT_END});
    return outcome->result.error.code == CA_OK;
}

/* Writes the release's stored changes to the prefix. The caller sets the write's preconditions in
 * `terms`. For a new promotion, `terms->extra` is the change that stores the promoted plan; it is
 * NULL when an interrupted promotion is resumed. */
static void write_body(struct release_promotion *promotion, const struct release_plan *plan,
                       const struct prefix_write *terms, struct prefix_outcome *outcome)
{
    struct publication *target = promotion->target;
    SCOPED(body) body = {.promotion = promotion};
    SCOPED(prefix_markers) markers = {0};
    char tree[PREFIX_MARKER_TREE_SIZE];
    struct prefix_write write = *terms;
    *outcome = (struct prefix_outcome){0};
    hex_encode(plan->tree, HASH_SIZE, tree);
    prefix_markers_open(&markers, target->prefix);
    if (plan->is_large && prefix_write_read_keys(target->ca, target->prefix, write.base, &markers,
                                                 &body.locks) != CA_OK) {
        fail(outcome, target->ca);
        return;
    }
    /* Skip locked keys only when resuming an interrupted promotion, which must finish. A new
     * promotion fails instead if a lock was taken after the release's changes were computed. */
    if (write.extra != NULL)
        string_table_clear(&body.locks);
    if (!read_changes(promotion, plan, &body, outcome))
        return;
    /* Someone else has finished or replaced the interrupted promotion in the meantime. */
    if (prefix_markers_find_foreign(&markers, tree) != STRING_TABLE_NONE ||
        (write.extra == NULL && !markers.entries[0].found.has_base)) {
        outcome->result.error.code = CA_CONFLICT;
        return;
    }
    write.ca = target->ca;
    write.prefix = target->prefix;
    write.limits = &target->batch.limits;
    write.changes = &body.changes;
    write.is_large = plan->is_large;
    write.tree = tree;
    write.markers = &markers;
    write.on_progress = note_progress;
    write.owner = promotion;
    if (!rehearse_again(promotion, &write, outcome))
        return;
    release_promotion_notify(promotion,
                             (struct release_event){.kind = RELEASE_EVENT_WRITE, .write = &write});
    publication_write(target, &write, outcome);
    release_promotion_notify(promotion, (struct release_event){.kind = RELEASE_EVENT_END});
}

void release_promotion_write(struct release_promotion *promotion,
                             const struct release_action *action, struct prefix_outcome *outcome)
{
    SCOPED(bytes) storage = {0};
    struct change extra;
    release_plan_change(promotion->target->prefix, &action->plan, &storage, &extra);
    const struct condition on_plan = {.name = extra.key, .id = action->plan_change};
    const struct prefix_write terms = {.base = promotion->unchanged_to,
                                       .history = action->plan.history,
                                       .needs = &prefix_needs_same_values,
                                       .extra = &extra,
                                       .extra_condition = &on_plan};
    write_body(promotion, &action->plan, &terms, outcome);
}

static bool is_marker_of(const struct prefix_marker *marker, const struct release_plan *plan)
{
    char tree[PREFIX_MARKER_TREE_SIZE];
    hex_encode(plan->tree, HASH_SIZE, tree);
    return marker->has_base && strcmp(marker->tree, tree) == 0;
}

void release_promotion_finish(struct release_promotion *promotion, const struct release_plan *plan,
                              uint64_t patience_ms, struct prefix_outcome *outcome)
{
    struct publication *target = promotion->target;
    for (uint64_t seen_id = 0, seen_ms = 0;; ca_poll(target->ca, MARKER_PAUSE_MS)) {
        struct prefix_marker marker;
        struct ca_head head;
        uint64_t id;
        *outcome = (struct prefix_outcome){0};
        if (read_marker(target, &id, &marker) != CA_OK || ca_head(target->ca, &head) != CA_OK) {
            fail(outcome, target->ca);
            return;
        }
        publication_move_to(target, head.id, head.cursor);
        if (!is_marker_of(&marker, plan))
            return;
        seen_ms = id == seen_id ? seen_ms : clock_now_ms();
        seen_id = id;
        if (clock_now_ms() < seen_ms + patience_ms)
            continue;
        const struct prefix_write terms = {.base = head.id, .history = publication_history(target)};
        write_body(promotion, plan, &terms, outcome);
        if (outcome->result.error.code != CA_CONFLICT)
            return;
        patience_ms = RELEASE_PROMOTION_PATIENCE_MS;
    }
}
