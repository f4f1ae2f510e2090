#include "cmd/changeagent/publish/undo.h"

#include "client/private.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/keys/version_note.h"
#include "cmd/changeagent/keys/writer_names.h"
#include "cmd/changeagent/publish/release_start.h"
#include "common/clock.h"
#include "common/keys.h"
#include "common/text.h"
#include "delivery/diff/put_history.h"
#include "delivery/format/row_header.h"
#include "delivery/release/release.h"
#include "delivery/release/release_log.h"
#include "protocol/tables/clients.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#define ABORT_REASON "rollback --undo has undone it"
#define CHOOSE_POINT "choose a point for --to with: changeagent history %s"

static bool read_release_id(const char *id, char lower[RELEASE_ID_SIZE])
{
    uint8_t bytes[RELEASE_ID_SIZE / 2];
    if (!span_to_string(lower, RELEASE_ID_SIZE, SPAN_TEXT(id)))
        return false;
    for (char *at = lower; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    return hex_decode(SPAN_TEXT(lower), bytes, sizeof bytes);
}

static struct put_history history_until(const struct publication *target, uint64_t id)
{
    return (struct put_history){
        .ca = target->ca, .prefix = target->prefix, .before = id + 1, .skips_locks = true};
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
    print_stderr("rollback: nothing was written, because %s was trimmed or erased from the log; "
                 "publish the earlier files again, or recover them from a backup",
                 id);
    return EXIT_TRUNCATED;
}

static int report_later_write(const struct publication *target, const char *id, uint64_t later)
{
    char name[VERSION_NOTE_SIZE];
    print_stderr(
        "rollback: nothing was written, because %s was changed after %s, by %s; " CHOOSE_POINT,
        target->prefix, id, name_of(target, later, name), target->prefix);
    return EXIT_CONFLICT;
}

/* ---- a publish of another client ------------------------------------------------------------- */

/* The client that runs this command. Writers are compared by name, because an automated job may get
 * a new public key with each certificate. */
struct caller {
    struct writer_names names;
    char name[CA_WRITER_FULL_NAME_SIZE];
    char key_id[WRITER_KEY_ID_SIZE]; /* the key id of the writer that was looked up last */
};

/* Returns the writer's name as `changeagent history` shows it. The name is borrowed until the next
 * call. */
static struct span name_of_writer(struct caller *caller, struct ca_bytes writer)
{
    writer_key_id(writer, caller->key_id);
    return writer_names_find(&caller->names, writer, SPAN_TEXT(caller->key_id));
}

/* Stores the name of the calling client in `caller`. Returns false if the client is an operator, or
 * if its name cannot be determined. A client without a key pair counts as an operator. */
static bool identify(const struct args *args, struct ca *ca, struct caller *caller)
{
    const char *key_file = args->key_file != NULL ? args->key_file : getenv("CHANGEAGENT_KEY_FILE");
    SCOPED(keys) keys = {0};
    struct ca_clients clients;
    if (credentials_name(ca) != NULL)
        return span_to_string(caller->name, sizeof caller->name, SPAN_TEXT(credentials_name(ca)));
    return key_file != NULL && ca_clients(ca, &clients) == CA_REFUSED &&
           keys_read_file(&keys, key_file) == ERR_NONE &&
           span_to_string(
               caller->name, sizeof caller->name,
               name_of_writer(caller, (struct ca_bytes){keys.public_key, CLIENT_WRITER_SIZE}));
}

static bool is_caller(struct caller *caller, struct ca_bytes writer)
{
    return writer.size > 0 && span_is(name_of_writer(caller, writer), caller->name);
}

/* Sets `*result` to true if the calling client has written keys under the prefix, but none of the
 * keys that `put` changed. Writes made by rollbacks are ignored. Otherwise an on-call engineer's
 * first undo would count as such a write, and could block undoing further publishes of other
 * clients. */
static enum ca_code writes_other_keys(const struct publication *target, struct caller *caller,
                                      const struct put_summary *put, bool *result)
{
    SCOPED(put_history) history = history_until(target, put->last_id);
    SCOPED(string_table) changed = {0};
    const struct ca_row *row;
    enum ca_code code;
    random_fill(changed.key, sizeof changed.key);
    while ((code = put_history_next_change(&history, &row)) == CA_OK && row != NULL) {
        if (prefix_marker_is_key(SPAN_OF(row->key)) || row_header(row, ROLLBACK_HEADER).size > 0)
            continue;
        if (row->id >= put->first_id && span_equal(SPAN_OF(row->writer), SPAN_OF(put->writer)))
            string_table_add(&changed, SPAN_OF(row->key));
        if (!is_caller(caller, row->writer))
            continue;
        if (string_table_find(&changed, SPAN_OF(row->key)) != STRING_TABLE_NONE) {
            *result = false;
            break;
        }
        *result = *result || !put_history_is_locking(target->ca, row);
    }
    return code;
}

/* Rejects the undo if the calling client has written keys under the prefix, but none of the keys
 * that `put` changed. This protects other clients that share the prefix. A publish with nothing to
 * write prints the newest id of the log, so passing the printed id to --undo could select another
 * client's publish. */
static int check_writer(const struct args *args, const struct publication *target,
                        const struct put_summary *put)
{
    struct caller caller = {.names.cache.ca = target->ca};
    SCOPED(bytes) writer = {0};
    char name[VERSION_NOTE_SIZE];
    bool is_foreign = false;
    if (identify(args, target->ca, &caller) &&
        writes_other_keys(target, &caller, put, &is_foreign) != CA_OK)
        return args_fail(ca_last_error(target->ca));
    if (!is_foreign)
        return EXIT_OK;
    print_escaped_append(&writer, put->writer.size > 0 ? name_of_writer(&caller, put->writer)
                                                       : SPAN_TEXT("a client without a key"));
    print_stderr("rollback: nothing was written, because %s stands for %s, in which %.*s changed "
                 "only keys that %s has not written; " CHOOSE_POINT,
                 args->rollback.undo, name_of(target, put->last_id, name), (int)writer.size,
                 (const char *)writer.data, caller.name, target->prefix);
    return EXIT_CONFLICT;
}

/* ---- a publish in parts ---------------------------------------------------------------------- */

/* Returns true if two consecutive puts could belong to one publish with --in-parts. `last` is the
 * last change of the `earlier` put, and `next` is the first change of the later put. --in-parts
 * writes keys in ascending order, and begins another put when one is full. */
static bool may_continue(const struct publication *target, const struct put_summary *earlier,
                         const struct ca_row *last, const struct ca_row *next)
{
    const struct change_limits *limits = &target->batch.limits;
    struct prefix_put empty = {.prefix = target->prefix, .limits = limits};
    uint64_t size_max = prefix_put_size(&empty) + earlier->size_max + put_history_size_max(next);
    return (earlier->count >= limits->changes_max || size_max > limits->body_bytes_max) &&
           span_equal(SPAN_OF(last->writer), SPAN_OF(next->writer)) &&
           span_compare(SPAN_OF(last->key), SPAN_OF(next->key)) < 0;
}

/* Rejects the undo if `put` could be the second or a subsequent put of a publish with --in-parts.
 * The log does not record which puts belong to the same publish, so the user has to choose the
 * rollback point with --to. `put` must be the last result of put_history_next on `history`. */
static int check_parts(const struct publication *target, struct put_history *history,
                       const struct put_summary *put)
{
    struct put_summary earlier;
    const struct ca_row *last, *next;
    if (put_history_next(history, &earlier) != CA_OK)
        return args_fail(ca_last_error(target->ca));
    if (earlier.count == 0 || earlier.is_large || earlier.is_rollback)
        return EXIT_OK;
    SCOPED(put_history) from_last = history_until(target, earlier.last_id);
    SCOPED(put_history) from_next = history_until(target, put->first_id);
    if (put_history_next_change(&from_last, &last) != CA_OK ||
        put_history_next_change(&from_next, &next) != CA_OK)
        return args_fail(ca_last_error(target->ca));
    if (last == NULL || next == NULL || !may_continue(target, &earlier, last, next))
        return EXIT_OK;
    print_stderr("rollback: nothing was written, because change %" PRIu64 " may be only the last "
                 "of several puts that --in-parts has written; " CHOOSE_POINT,
                 put->last_id, target->prefix);
    return EXIT_CONFLICT;
}

/* ---- what an id stands for ------------------------------------------------------------------- */

/* Finds the last publish at or before `change`. Fails if the prefix was written after that publish,
 * except by an earlier run of the same undo. If the user gave a release id, `args` is NULL: a
 * release id is unambiguous, so check_writer and check_parts are skipped. */
static int find_publish(const struct args *args, const struct publication *target, const char *id,
                        uint64_t change, struct undo *undo)
{
    SCOPED(put_history) history = history_until(target, target->id);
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
    if (args == NULL)
        return EXIT_OK;
    int exit = check_writer(args, target, &put);
    return exit != EXIT_OK || put.is_large ? exit : check_parts(target, &history, &put);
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
        return find_publish(NULL, target, id, record.last_change, undo);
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

int undo_find(const struct args *args, const struct publication *target, struct undo *undo)
{
    const char *id = args->rollback.undo;
    char release[RELEASE_ID_SIZE];
    uint64_t change;
    if (read_release_id(id, release))
        return find_release(target, release, undo);
    if (!parse_u64(SPAN_TEXT(id), &change) || change > target->id)
        return refuse(target, id, "is not yet a change of this cluster");
    return find_publish(args, target, id, change, undo);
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
    SCOPED(put_history) history = history_until(target, target->id);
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
