#include "cmd/changeagent/publish/undo.h"

#include "client/program/print_text.h"
#include "cmd/changeagent/keys/version_note.h"
#include "cmd/changeagent/publish/release_start.h"
#include "common/text.h"
#include "delivery/diff/put_history.h"
#include "delivery/release/release.h"
#include "delivery/release/release_log.h"

#include <ctype.h>
#include <inttypes.h>

#define ABORT_REASON "rollback --undo has undone it"

static bool read_release_id(const char *id, char lower[RELEASE_ID_SIZE])
{
    uint8_t bytes[RELEASE_ID_SIZE / 2];
    if (!span_to_string(lower, RELEASE_ID_SIZE, SPAN_TEXT(id)))
        return false;
    for (char *at = lower; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    return hex_decode(SPAN_TEXT(lower), bytes, sizeof bytes);
}

static struct put_history history_of(const struct publication *target)
{
    return (struct put_history){
        .ca = target->ca, .prefix = target->prefix, .before = target->id + 1, .skips_locks = true};
}

static const char *name_of(const struct publication *target, uint64_t id,
                           char name[VERSION_NOTE_SIZE])
{
    version_note_name(&(struct differences){.ca = target->ca, .prefix = target->prefix}, id, name);
    return name;
}

static int refuse(const struct publication *target, const char *id, const char *reason)
{
    print_stderr("rollback: nothing was written, because %s %s", id, reason);
    undo_print_live(target);
    return EXIT_NOT_FOUND;
}

static int report_trimmed(const char *id)
{
    print_stderr("rollback: nothing was written, because %s was trimmed from the log; publish the "
                 "earlier files again, or recover them from a backup",
                 id);
    return EXIT_TRUNCATED;
}

static int report_later_write(const struct publication *target, const char *id, uint64_t later)
{
    char name[VERSION_NOTE_SIZE];
    print_stderr("rollback: nothing was written, because %s was changed after %s, by %s; choose a "
                 "point for --to with: changeagent history %s",
                 target->prefix, id, name_of(target, later, name), target->prefix);
    return EXIT_CONFLICT;
}

/* Only earlier runs of the same undo may have followed the publish at or before `change`. */
static int find_publish(const struct publication *target, const char *id, uint64_t change,
                        struct undo *undo)
{
    SCOPED(put_history) history = history_of(target);
    struct put_summary put, newest = {0};
    for (;;) {
        if (put_history_next(&history, &put) != CA_OK)
            return args_fail(ca_last_error(target->ca));
        if (put.count == 0 || put.first_id <= change)
            break;
        newest = newest.count == 0 ? put : newest;
        if (put.undoes == 0 || put.undoes > change || put.undoes != newest.undoes)
            return report_later_write(target, id, put.last_id);
    }
    bool is_trimmed = history.first_id > 1 && (put.count == 0 || put.first_id <= history.first_id);
    if (newest.count > 0 && newest.undoes != put.first_id && !is_trimmed)
        return report_later_write(target, id, newest.last_id);
    if (newest.count > 0 && !newest.is_incomplete && is_trimmed) {
        undo->action = UNDO_NOTHING;
        return EXIT_OK;
    }
    if (put.count == 0)
        return is_trimmed ? report_trimmed(id) : refuse(target, id, "follows no publish");
    if (put.is_rollback)
        return refuse(target, id, "stands for a rollback, and not for a publish");
    *undo = (struct undo){newest.count > 0 ? UNDO_CONTINUE : UNDO_RESTORE, put.first_id,
                          put.last_id, put.first_ts};
    return EXIT_OK;
}

static int find_release(const struct publication *target, const char *id, struct undo *undo)
{
    SCOPED(release_record) record = {0};
    char prefix[RELEASE_PREFIX_MAX + 2];
    enum ca_code code = release_start_prefix(target, prefix)
                            ? release_log_find(target->ca, prefix, id, &record)
                            : CA_NOT_FOUND;
    if (code == CA_NOT_FOUND)
        return refuse(target, id, "is not a release of this prefix that is still in the log");
    if (code != CA_OK)
        return args_fail(ca_last_error(target->ca));
    if (record.plan.state == RELEASE_STATE_PROMOTED && record.last_change > target->id) {
        print_stderr("rollback: %s has just been promoted; run the command again", id);
        return EXIT_CONFLICT;
    }
    if (record.plan.state == RELEASE_STATE_PROMOTED)
        return find_publish(target, id, record.last_change, undo);
    undo->action = record.is_open ? UNDO_ABORT : UNDO_NOTHING;
    if (record.is_open || strcmp(record.plan.reason, ABORT_REASON) == 0)
        return EXIT_OK;
    return refuse(target, id, "has ended without a promotion, and has changed no key");
}

/* ---- the public functions -------------------------------------------------------------------- */

bool undo_is_id(const char *id)
{
    char release[RELEASE_ID_SIZE];
    uint64_t change;
    return read_release_id(id, release) || parse_u64(SPAN_TEXT(id), &change);
}

int undo_find(const struct publication *target, const char *id, struct undo *undo)
{
    char release[RELEASE_ID_SIZE];
    uint64_t change;
    if (read_release_id(id, release))
        return find_release(target, release, undo);
    if (!parse_u64(SPAN_TEXT(id), &change) || change > target->id)
        return refuse(target, id, "is not yet a change of this cluster");
    return find_publish(target, id, change, undo);
}

int undo_abort(const struct publication *target, const char *id)
{
    char prefix[RELEASE_PREFIX_MAX + 2], release[RELEASE_ID_SIZE];
    struct release_abort request = {.id = release, .reason = ABORT_REASON};
    (void)read_release_id(id, release);
    (void)release_start_prefix(target, prefix);
    if (release_abort(target->ca, prefix, &request) != CA_OK)
        return args_fail(&request.error);
    bool is_aborted = request.aborted_id[0] != '\0';
    print_stderr(is_aborted ? "rollback: release %s is aborted"
                            : "rollback: release %s has just ended; run the command again",
                 release);
    return is_aborted ? EXIT_OK : EXIT_CONFLICT;
}

void undo_print_live(const struct publication *target)
{
    SCOPED(put_history) history = history_of(target);
    struct put_summary put;
    char name[VERSION_NOTE_SIZE];
    if (put_history_next(&history, &put) != CA_OK || put.count == 0)
        return;
    if (put.is_rollback)
        print_stderr("rollback: %s is live, which is a rollback",
                     name_of(target, put.last_id, name));
    else
        print_stderr(
            "rollback: %s is live; to undo it, run: changeagent rollback %s --undo %" PRIu64,
            name_of(target, put.last_id, name), target->prefix, put.last_id);
}
