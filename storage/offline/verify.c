#include "storage/offline/verify.h"

#include "common/clock.h"
#include "common/log.h"
#include "common/service.h"
#include "common/text.h"
#include "protocol/log/cursor.h"
#include "protocol/log/members.h"
#include "storage/file/file_digest.h"
#include "storage/file/generation.h"
#include "storage/file/wal_scan.h"
#include "storage/index/index_reader.h"
#include "storage/state/state_check.h"
#include "storage/state/state_damage.h"
#include "storage/state/state_tables.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

/* ---- the report ------------------------------------------------------------------------------ */

/* Prints a fault of `file`, and counts it. */
static __attribute__((format(printf, 4, 5))) void
verify_report_damage(struct verify *verify, const char *file, enum err err, const char *format, ...)
{
    char text[384];
    va_list values;
    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);
    progress_wipe(&verify->progress);
    printf("BAD  %s: %s\n", file, text);
    if (verify->faults == 0)
        snprintf(verify->first, sizeof verify->first, "%.120s: %s", file, text);
    verify->faults++;
    verify->io_errors += err == ERR_IO;
}

/* Prints that an earlier version wrote the file, which is no fault. */
static void verify_report_older(struct verify *verify, const char *file)
{
    progress_wipe(&verify->progress);
    printf("old  %s: it was written by an earlier version, and is rebuilt at the next start\n",
           file);
}

/* Checks the -wal of the database at `path`. */
static void verify_wal(struct verify *verify, const char *path)
{
    char wal[4200];
    struct wal_scan scan;
    snprintf(wal, sizeof wal, "%s-wal", path);
    enum err err = wal_scan_file(&scan, wal);
    if (err != ERR_NONE || scan.result == WAL_SCAN_DAMAGED)
        verify_report_damage(verify, wal, err == ERR_NONE ? ERR_CORRUPT : err,
                             "frame %u is corrupt, and %u complete transactions follow it",
                             scan.bad_frame, scan.later_commits);
}

/* ---- one entry ------------------------------------------------------------------------------- */

/* Compares the mark of state.db when `apply` has reached it. */
static void verify_state_mark(struct verify *verify);

static enum err find_outcome(void *owner, uint64_t index, struct outcome *out)
{
    struct verify *verify = owner;
    const struct outcome *row = pending_outcomes_find(&verify->pending, index);
    if (row == NULL)
        return ERR_CORRUPT;
    *out = *row;
    return ERR_NONE;
}

/* A missing row would leave a key in the copies of its tags. */
static void check_departures(struct verify *verify, const struct effect *effect)
{
    SCOPED(bytes) stored = {0};
    struct effect_link link;
    struct span links = effect->links;
    for (uint64_t id = effect->first_id; effect_link_next(&links, &link); id++) {
        uint64_t found = DEPARTURES_NONE;
        if (link.lost.size == 0 || id < verify->mark.first_id || id > verify->mark.last_id)
            continue;
        enum err err = departures_read(&verify->state, (struct span){0}, id - 1, &found, &stored);
        if (err != ERR_NONE || found != id || !span_equal(bytes_span(&stored), link.lost))
            verify_report_damage(verify, "state.db", err == ERR_NONE ? ERR_CORRUPT : err,
                                 "the lost tags of change %" PRIu64 " differ from the log", id);
    }
}

static void take_effects(struct verify *verify, uint64_t index)
{
    struct span rest = bytes_span(&verify->effects);
    struct effect effect;
    while (effect_next(&rest, &effect)) {
        if (effect_is_outcome(&effect, index)) {
            struct outcome outcome = outcome_from_effect(&effect);
            pending_outcomes_add(&verify->pending, &outcome);
        }
        if (effect_has_changes(&effect) && verify->has_state)
            check_departures(verify, &effect);
        if (effect_has_changes(&effect) && verify->has_index &&
            segment_index_add_effect(&verify->index, &effect) != ERR_NONE)
            verify->has_index = false;
    }
}

/* Computes the state again, to compare it with state.db and the indexes. */
static void apply_record(struct verify *verify, const char *file, struct span record)
{
    struct apply_source source = {.outcome = find_outcome, .owner = verify};
    struct entry entry;
    bytes_clear(&verify->effects);
    enum err err = entry_decode(record, &entry);
    if (err == ERR_NONE)
        err = apply_entry(&verify->apply, &entry, &source, &verify->effects);
    if (err != ERR_NONE) {
        verify_report_damage(verify, file, err, "log entry %" PRIu64 " cannot be applied",
                             entry.index);
        verify->exact = false;
        return;
    }
    take_effects(verify, entry.index);
    verify_state_mark(verify);
}

/* Corruption gives a node a new incarnation, so a configuration with it has admitted the node
 * again. */
static void note_admission(struct verify *verify, struct span record)
{
    struct entry entry;
    struct members members;
    if (entry_kind_of(record) != ENTRY_CONFIG || entry_decode(record, &entry) != ERR_NONE ||
        members_decode(entry.body, &members) != ERR_NONE)
        return;
    for (uint32_t i = 0; i < members.count; i++)
        verify->is_admitted |= members.at[i].incarnation == verify->ballot.incarnation;
}

static void take_record(struct verify *verify, const char *file, struct span record)
{
    uint64_t index = entry_index_of(record), term = entry_term_of(record);
    if (verify->has_hash && !entry_follows(record, verify->log_hash))
        verify_report_damage(
            verify, file, ERR_CORRUPT,
            "log entry %" PRIu64 " does not follow the previous entry: the hashes differ", index);
    if (term < verify->last_term)
        verify_report_damage(verify, file, ERR_CORRUPT,
                             "the term of log entry %" PRIu64 " is lower than the one before",
                             index);
    if (index == verify->high.index && term != verify->high.term)
        verify_report_damage(
            verify, file, ERR_CORRUPT,
            "log entry %" PRIu64 " was durable with another term (identity/high-water)", index);
    verify->last_term = term;
    verify->last_index = index;
    verify->has_hash = true;
    memcpy(verify->log_hash, entry_hash_of(record), HASH_SIZE);
    note_admission(verify, record);
    if (verify->exact)
        apply_record(verify, file, record);
}

/* ---- one segment ----------------------------------------------------------------------------- */

static void check_structure(struct verify *verify, const char *file, struct store *store)
{
    sqlite3_stmt *check = NULL;
    bool row = false;
    enum err err = store_prepare(store, "PRAGMA integrity_check(1)", &check);
    if (err == ERR_NONE)
        err = store_step(store, check, &row);
    const char *text = row ? (const char *)sqlite3_column_text(check, 0) : "no result";
    if (err != ERR_NONE || text == NULL || strcmp(text, "ok") != 0)
        verify_report_damage(verify, file, err == ERR_NONE ? ERR_CORRUPT : err,
                             "SQLite reports: %s",
                             err == ERR_NONE && text != NULL ? text : err_name(err));
    sqlite3_finalize(check);
}

static void read_rows(struct verify *verify, const char *file, struct segment *segment)
{
    SCOPED(bytes) records = {0};
    uint64_t last;
    if (verify->last_index != 0 && segment->first != verify->last_index + 1) {
        verify_report_damage(verify, file, ERR_CORRUPT,
                             "it begins with log entry %" PRIu64 ", %" PRIu64 " is missing",
                             segment->first, verify->last_index + 1);
        verify->has_hash = verify->exact = false;
    }
    for (uint64_t next = segment->first; next <= segment->last; next = last + 1) {
        bytes_clear(&records);
        enum err err = segment_read(segment, next, segment->last, MiB(1), &records, &last);
        struct span rest = bytes_span(&records), record;
        while (entry_next(&rest, &record))
            take_record(verify, file, record);
        progress_show(&verify->progress, verify->last_index, 0, "log entries");
        if (err == ERR_NONE)
            continue;
        verify_report_damage(verify, file, err, "log entry %" PRIu64 " is corrupt",
                             last < next ? next : last + 1);
        verify->has_hash = verify->exact = false;
        verify->last_index = segment->last;
        return;
    }
}

static void check_digest(struct verify *verify, const char *file,
                         const struct index_summary *summary)
{
    struct digest found;
    enum err err = file_digest_of(file, summary->file.size, &found, NULL);
    if (err != ERR_NONE)
        verify_report_damage(verify, file, err, "it cannot be read");
    else if (!digest_equal(&found, &summary->file))
        verify_report_damage(verify, file, ERR_CORRUPT, "it has changed since it was sealed");
}

static bool is_same_index(const struct segment_index *a, const struct segment_index *b)
{
    return a->first_id == b->first_id && a->next_id == b->next_id && a->run_count == b->run_count &&
           a->tags.count == b->tags.count &&
           span_equal(bytes_span(&a->hashes), bytes_span(&b->hashes)) &&
           (a->times.size == 0 || span_equal(bytes_span(&a->times), bytes_span(&b->times))) &&
           span_equal(SPAN(a->runs, a->run_count * sizeof *a->runs),
                      SPAN(b->runs, b->run_count * sizeof *b->runs));
}

/* An index that was rebuilt after a trim begins with the first change that the trim kept. */
static bool agrees_with_log(const struct verify *verify, const struct segment_index *stored)
{
    const struct segment_index *log = &verify->index;
    if (stored->first_id <= log->first_id)
        return is_same_index(stored, log);
    bool was_trimmed =
        stored->first_id <= verify->apply.at.first_id || stored->first_id <= verify->mark.first_id;
    return was_trimmed && stored->next_id == log->next_id &&
           stored->tags.count <= log->tags.count &&
           span_ends_with(bytes_span(&log->hashes), bytes_span(&stored->hashes)) &&
           span_ends_with(SPAN(log->runs, log->run_count * sizeof *log->runs),
                          SPAN(stored->runs, stored->run_count * sizeof *stored->runs));
}

static void check_index(struct verify *verify, const char *file, const struct segment *segment)
{
    struct index_summary summary = {0};
    struct segment_index index = {0};
    char name[4200];
    snprintf(name, sizeof name, "%s.index", file);
    enum err err = index_summary_read(file, &summary);
    if (err == ERR_NONE)
        err = index_reader_load_file(file, &summary, &index);
    if (err == ERR_GAP)
        verify_report_older(verify, name);
    else if (err != ERR_NONE)
        verify_report_damage(verify, name, err, "it cannot be read: %s", err_name(err));
    else if (summary.times_damaged)
        verify_report_damage(verify, name, ERR_CORRUPT, "the times in it are corrupt");
    else if (index_file_has_corrupt_keys(&summary, &index))
        verify_report_damage(verify, name, ERR_CORRUPT, "the keys in it are corrupt");
    else if (summary.first_index != segment->first || summary.last_index != segment->last)
        verify_report_damage(verify, name, ERR_CORRUPT, "it belongs to other log entries");
    else if (verify->exact && verify->has_index && !agrees_with_log(verify, &index))
        verify_report_damage(verify, name, ERR_CORRUPT, "it differs from the log");
    if (err == ERR_NONE)
        check_digest(verify, file, &summary);
    segment_index_close(&index);
    index_summary_close(&summary);
}

static void begin_index(struct verify *verify)
{
    segment_index_close(&verify->index);
    verify->has_index = verify->exact;
    if (verify->exact)
        segment_index_open(&verify->index, verify->apply.at.last_id + 1, verify->apply.at.hash);
}

/* True: the base is the last entry that was read, or that entry is not known. */
static bool is_after_last(const struct verify *verify, const struct segment_base *base)
{
    return !verify->has_hash || base->index != verify->last_index ||
           (base->term == verify->last_term &&
            memcmp(base->hash, verify->log_hash, HASH_SIZE) == 0);
}

/* A segment contains index, term and hash of the entry before it. Without them the log cannot begin
 * with this segment once the earlier ones are cut (recovery_log.c). */
static void check_base(struct verify *verify, const char *file, struct segment *segment)
{
    SCOPED(segment_base) base = {0};
    if (segment->first <= 1)
        return;
    enum err err = segment_read_base(segment, &base);
    for (struct span rest = bytes_span(&base.configs), record; entry_next(&rest, &record);)
        note_admission(verify, record);
    if (err != ERR_NONE)
        verify_report_damage(verify, file, err,
                             "it does not record which state it continues from: %s", err_name(err));
    else if (base.index + 1 != segment->first || !is_after_last(verify, &base))
        verify_report_damage(verify, file, ERR_CORRUPT,
                             "it does not continue from the state that it records");
    else if (verify->last_index == 0) { /* the entry before it was cut: only this is left of it */
        verify->has_hash = true;
        verify->last_term = base.term;
        memcpy(verify->log_hash, base.hash, HASH_SIZE);
    }
}

/* If the node was killed while it sealed the segment, a rollback journal is left for the next
 * start. It contains only the old first page, and the segment can be read with either one. */
static enum err open_file(struct segment *segment, const struct segment_dir_file *file,
                          const char *path)
{
    bool alone = file->sealed || file->sealing;
    return alone ? segment_open_sealed(segment, path) : segment_open_reader(segment, path);
}

static void check_file(struct verify *verify, const struct segment_dir_file *file, const char *path)
{
    SCOPED(segment) segment = {0};
    uint64_t before = verify->faults;
    if (!file->sealed)
        verify_wal(verify, path);
    enum err err = open_file(&segment, file, path);
    if (err != ERR_NONE) {
        verify_report_damage(verify, path, err, "it cannot be opened: %s", err_name(err));
        verify->has_hash = verify->exact = false;
        return;
    }
    check_structure(verify, path, &segment.store);
    if (verify->last_index == 0)
        verify->exact = segment.first == 1; /* else the log was cut: `apply` lacks its beginning */
    begin_index(verify);
    check_base(verify, path, &segment);
    if (segment.first != 0)
        read_rows(verify, path, &segment);
    if (verify->first_index == 0)
        verify->first_index = segment.first;
    if (file->indexed)
        check_index(verify, path, &segment);
    if (verify->faults == before)
        printf("ok   %s: log entries %" PRIu64 " to %" PRIu64 "%s\n", path, segment.first,
               segment.last, file->indexed ? ", indexed" : "");
}

/* ---- all segments ---------------------------------------------------------------------------- */

/* False: the file is newer than the newest segment in the ballot. The next start removes it. */
static bool is_named(const struct verify *verify, uint32_t slot)
{
    uint32_t number;
    uint64_t suffix;
    const struct segment_dir_file *file = &verify->dir.files[slot];
    if (!verify->has_ballot || !segment_name_parse(verify->ballot.newest, &number, &suffix))
        return true;
    return file->number < number || strcmp(file->name, verify->ballot.newest) == 0;
}

static void check_newest(struct verify *verify)
{
    const char *newest = verify->ballot.newest;
    if (!verify->has_ballot || newest[0] == '\0')
        return;
    for (uint32_t slot = 0; slot < verify->dir.count; slot++) {
        const struct segment_dir_file *file = &verify->dir.files[slot];
        if (strcmp(file->name, newest) != 0)
            continue;
        if (!file->has_wal)
            verify_report_damage(verify, newest, ERR_CORRUPT,
                                 "the -wal of the newest segment is missing");
        return;
    }
    verify_report_damage(verify, newest, ERR_CORRUPT, "the newest segment is missing");
}

void verify_log(struct verify *verify)
{
    check_newest(verify);
    for (uint32_t slot = 0; slot < verify->dir.count; slot++) {
        char *path = segment_dir_join(&verify->dir, verify->dir.files[slot].name);
        if (is_named(verify, slot))
            check_file(verify, &verify->dir.files[slot], path);
        else
            printf("left %s: prepared, but never used\n", path);
        bytes_free(path);
    }
    segment_index_close(&verify->index);
}

/* ---- the state ------------------------------------------------------------------------------- */

/* Compares state.db with the log; see verify.h. */

void verify_open_state(struct verify *verify)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/state.db", verify->home);
    verify->lacks_state = access(path, F_OK) != 0;
    if (verify->lacks_state)
        return; /* the log can rebuild it, unless it was cut */
    /* Its WAL is not synced at each commit: after a power cut some pages are missing in it, SQLite
     * reads the transactions before them, and the log has the rest. So verify_wal is not asked. */
    enum err err = state_open_reader(&verify->state, path);
    if (err == ERR_NONE)
        err = state_read_mark(&verify->state, &verify->mark);
    verify->has_state = err == ERR_NONE && verify->mark.index > 0;
    if (err == ERR_GAP)
        verify_report_older(verify, path);
    else if (err != ERR_NONE)
        verify_report_damage(verify, path, err, "it cannot be read: %s", err_name(err));
    else if (state_damage_is_marked(path))
        verify_report_damage(verify, path, ERR_CORRUPT, "the node found it corrupt (%s)",
                             STATE_DAMAGE_SUFFIX);
}

/* Compares everything but the tables. */
static bool is_same_mark(const struct apply_mark *a, const struct apply_mark *b)
{
    return a->index == b->index && a->term == b->term && a->ts == b->ts &&
           a->last_id == b->last_id && a->change_ts == b->change_ts &&
           a->outcome_floor == b->outcome_floor && a->history == b->history &&
           a->bootstrapped == b->bootstrapped && a->parent == b->parent &&
           a->fork_id == b->fork_id && a->is_fork_committed == b->is_fork_committed &&
           a->forgotten_id == b->forgotten_id && a->first_id == b->first_id &&
           a->keep_index == b->keep_index && a->ttl_from_id == b->ttl_from_id &&
           a->is_expiry_paused == b->is_expiry_paused && a->untracked_id == b->untracked_id &&
           memcmp(&a->tags, &b->tags, sizeof a->tags) == 0 &&
           memcmp(&a->boundary, &b->boundary, sizeof a->boundary) == 0 &&
           memcmp(a->cut_hash, b->cut_hash, HASH_SIZE) == 0 &&
           memcmp(a->cluster, b->cluster, sizeof a->cluster) == 0 &&
           memcmp(a->hash, b->hash, HASH_SIZE) == 0;
}

/* The tables that are stored beside the mark. */
static bool has_same_tables(struct verify *verify)
{
    struct apply_tables *stored = bytes_zeroed(1, sizeof *stored);
    bool same = state_tables_read(&verify->state.store, stored) == ERR_NONE;
    for (uint32_t table = 0; table < APPLY_TABLE_COUNT && same; table++)
        same = span_equal(apply_tables_save(stored, table),
                          apply_tables_save(&verify->apply.tables, table));
    same = same && stored->consumer_set.checksum == verify->apply.tables.consumer_set.checksum;
    apply_tables_close(stored);
    bytes_free(stored);
    return same;
}

static void verify_state_mark(struct verify *verify)
{
    if (!verify->has_state || verify->apply.at.index != verify->mark.index)
        return;
    verify->mark_checked = true;
    if (!is_same_mark(&verify->apply.at, &verify->mark) || !has_same_tables(verify))
        verify_report_damage(verify, "state.db", ERR_CORRUPT,
                             "at log entry %" PRIu64
                             " it differs from the result of applying the log",
                             verify->mark.index);
}

static enum err check_outcome(void *owner, const struct outcome *row)
{
    struct verify *verify = owner;
    const struct outcome *log = pending_outcomes_find(&verify->pending, row->index);
    if (!verify->mark_checked || !verify->exact)
        return ERR_NONE;
    bool same = log != NULL && log->first_id == row->first_id && log->ts == row->ts &&
                log->err == row->err && log->change_count == row->change_count &&
                log->body_hash == row->body_hash && log->scope == row->scope &&
                memcmp(log->txid, row->txid, sizeof row->txid) == 0;
    if (!same)
        verify_report_damage(verify, "state.db", ERR_CORRUPT,
                             "the outcome of log entry %" PRIu64 " differs from the log",
                             row->index);
    return ERR_NONE;
}

static enum err check_tag(void *owner, struct span tag, const struct state_tag *known)
{
    struct verify *verify = owner;
    if (known->first == 0 || known->first > known->last || known->last > verify->mark.last_id)
        verify_report_damage(verify, "state.db", ERR_CORRUPT, "the tag %.*s has impossible ids",
                             (int)(tag.size < 64 ? tag.size : 64), (const char *)tag.data);
    return ERR_NONE;
}

/* Checks the newest change of each key. The log cannot prove them: it was cut since. */
static void check_keys(struct verify *verify)
{
    SCOPED(state_check) check = {.phase = STATE_CHECK_KEYS, .first_index = verify->first_index};
    bool done = false;
    enum err err = ERR_NONE;
    for (uint64_t slices = 1; err == ERR_NONE && !done; slices++) {
        err = state_check_step(&check, &verify->state, &done);
        progress_show(&verify->progress, slices, 0, "slices of the keys");
    }
    if (err != ERR_NONE)
        verify_report_damage(verify, "state.db", err, "a row of the collection is corrupt");
}

/* The same rules as at a start (recovery.c). */
static void check_cut(struct verify *verify)
{
    if (verify->first_index <= 1)
        return;
    if (verify->lacks_state)
        verify_report_damage(verify, "state.db", ERR_CORRUPT,
                             "it is missing, and the log that it was built from was trimmed");
    else if (verify->has_state && verify->first_index > verify->mark.keep_index)
        verify_report_damage(verify, "the log", ERR_CORRUPT,
                             "it begins with log entry %" PRIu64 ", and the entries before %" PRIu64
                             " were trimmed",
                             verify->first_index, verify->mark.keep_index);
}

void verify_state(struct verify *verify)
{
    uint64_t before = verify->faults;
    check_cut(verify);
    if (!verify->has_state)
        return;
    if (verify->mark.index > verify->last_index)
        verify_report_damage(verify, "state.db", ERR_CORRUPT,
                             "it has applied log entry %" PRIu64 ", the log ends at %" PRIu64,
                             verify->mark.index, verify->last_index);
    enum err err = state_walk_outcomes(&verify->state, 0, check_outcome, verify);
    if (err == ERR_NONE)
        err = state_walk_tags(&verify->state, SPAN(NULL, 0), check_tag, verify);
    if (err != ERR_NONE)
        verify_report_damage(verify, "state.db", err, "a row is corrupt");
    check_keys(verify);
    if (verify->faults == before)
        printf("ok   state.db: applied up to log entry %" PRIu64 "%s\n", verify->mark.index,
               verify->mark_checked ? ", in agreement with the log" : "");
}

/* ---- ballot and identity --------------------------------------------------------------------- */

static void open_ballot(struct verify *verify)
{
    char path[4096];
    path_join(path, sizeof path, verify->data, "ballot.db");
    verify_wal(verify, path);
    enum err err =
        access(path, F_OK) == 0 ? ballot_open_reader(&verify->ballot, path) : ERR_NOT_FOUND;
    verify->has_ballot = err == ERR_NONE;
    if (err != ERR_NONE)
        verify_report_damage(verify, path, err, "it cannot be read: %s", err_name(err));
    else
        printf("ok   %s: term %" PRIu64 ", newest segment %s\n", path, verify->ballot.term,
               verify->ballot.newest);
}

/* A missing or damaged mark is no fault: the node writes it again. */
static void read_high_water(struct verify *verify)
{
    if (high_water_read(verify->data, &verify->high) != ERR_NONE)
        verify->high = (struct high_water){0};
}

static void check_high_water(struct verify *verify)
{
    if (verify->high.index > verify->last_index)
        verify_report_damage(verify, "identity/high-water", ERR_CORRUPT,
                             "log entry %" PRIu64 " was durable, the log ends at %" PRIu64,
                             verify->high.index, verify->last_index);
}

static void check_ballot(struct verify *verify)
{
    uint64_t copy;
    if (!verify->has_ballot)
        return;
    if (!ballot_may_vote(&verify->ballot) && !verify->is_admitted)
        verify_report_damage(verify, "ballot.db", ERR_CORRUPT, "the node no longer votes: %s",
                             verify->ballot.damage);
    if (verify->ballot.term < verify->last_term)
        verify_report_damage(verify, "ballot.db", ERR_CORRUPT,
                             "its term %" PRIu64 " is below that of the log, %" PRIu64,
                             verify->ballot.term, verify->last_term);
    if (incarnation_read(verify->data, &copy) == ERR_NONE && copy != verify->ballot.incarnation)
        verify_report_damage(verify, "identity/incarnation", ERR_CORRUPT,
                             "the directory was copied or restored");
}

/* ---- the whole directory --------------------------------------------------------------------- */

static void verify_close(struct verify *verify)
{
    apply_close(&verify->apply);
    pending_outcomes_close(&verify->pending);
    bytes_close(&verify->effects);
    state_close(&verify->state);
    segment_dir_close(&verify->dir);
    ballot_close(&verify->ballot);
    bytes_free(verify->home);
    *verify = (struct verify){0};
}

static int print_result(const struct verify *verify)
{
    char hash[2 * HASH_SIZE + 1];
    if (verify->faults > 0) {
        printf("damaged: %" PRIu64 " faults; the first: %s\n", verify->faults, verify->first);
        return verify->io_errors > 0 ? EXIT_STORAGE : EXIT_CORRUPTION;
    }
    printf("sound: log entries %" PRIu64 " to %" PRIu64, verify->first_index, verify->last_index);
    if (verify->exact) {
        hex_encode(verify->apply.at.hash, HASH_SIZE, hash);
        printf(", change %" PRIu64 ", hash %s", verify->apply.at.last_id, hash);
    }
    printf("\n");
    return EXIT_DONE;
}

static int run(struct verify *verify)
{
    uint8_t key[HASH_KEY_SIZE];
    random_fill(key, sizeof key);
    apply_open(&verify->apply, key);
    open_ballot(verify);
    verify->home =
        generation_home(verify->data, verify->has_ballot ? verify->ballot.generation
                                                         : generation_highest(verify->data));
    verify_open_state(verify);
    read_high_water(verify);
    enum err err = segment_dir_open(&verify->dir, verify->home);
    if (err != ERR_NONE) {
        verify_report_damage(verify, verify->home, err, "its log cannot be listed");
        return print_result(verify);
    }
    verify_log(verify);
    verify_state(verify);
    check_ballot(verify);
    check_high_water(verify);
    progress_wipe(&verify->progress);
    return print_result(verify);
}

int verify_main(int argc, char **argv)
{
    char identity[4096];
    int lock_fd = -1;
    if (argc != 3 || argv[2][0] == '-') {
        fprintf(stderr, "usage: changeagent verify DIR\n");
        return EXIT_CONFIG;
    }
    path_join(identity, sizeof identity, argv[2], "identity");
    if (access(identity, F_OK) != 0) {
        fprintf(stderr, "changeagent: verify: %s is not the data directory of a node\n", argv[2]);
        return EXIT_CONFIG;
    }
    log_open("verify", LOG_ERROR);
    enum err err = generation_lock(argv[2], &lock_fd);
    if (err != ERR_NONE) {
        fprintf(stderr, "changeagent: verify: a node is running on %s; stop it first\n", argv[2]);
        return EXIT_RETRY;
    }
    SCOPED(verify) verify = {.data = argv[2]};
    int code = run(&verify);
    close(lock_fd);
    return fflush(stdout) == 0 ? code : EXIT_STORAGE;
}
