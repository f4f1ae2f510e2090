#include "storage/recovery/recovery.h"

#include "common/clock.h"
#include "common/log.h"
#include "storage/file/disk_space.h"
#include "storage/file/file_path.h"
#include "storage/file/generation.h"
#include "storage/file/read_ahead.h"
#include "storage/file/small_file.h"
#include "storage/recovery/recovery_log.h"
#include "storage/recovery/recovery_report.h"
#include "storage/state/state.h"
#include "storage/state/state_damage.h"

#include <stdio.h>
#include <unistd.h>

/* ---- ballot and incarnation ---------------------------------------------------------------- */

/* Renames a ballot that cannot be read or is old, for salvage, and creates a new one. */
static enum err replace_ballot(struct recovery_report *report, const char *path, const char *reason)
{
    struct recovery *recovery = report->recovery;
    char from[4096], to[4200];
    static const char *const suffixes[] = {"-wal", ""};
    ballot_close(&recovery->ballot);
    for (size_t i = 0; i < COUNT_OF(suffixes); i++) {
        snprintf(from, sizeof from, "%s%s", path, suffixes[i]);
        snprintf(to, sizeof to, "%s.damaged%s", path, suffixes[i]);
        if (access(from, F_OK) == 0 && rename(from, to) != 0)
            return ERR_IO;
    }
    recovery_report_damage(report, reason);
    report->has_ballot = false;
    return ballot_open(&recovery->ballot, path, random_u64());
}

static enum err open_ballot_at(struct recovery_report *report, const char *path)
{
    char wal[4096];
    snprintf(wal, sizeof wal, "%s-wal", path);
    bool had_wal = access(wal, F_OK) == 0;
    TRY(recovery_report_scan_wal(report, path, "the ballot's WAL is corrupt"));
    enum err err = ballot_open(&report->recovery->ballot, path, random_u64());
    if (err == ERR_CORRUPT)
        return replace_ballot(report, path, "the ballot cannot be read");
    report->has_ballot = err == ERR_NONE && !report->recovery->ballot.fresh;
    if (report->has_ballot &&
        !had_wal) /* it is that of the last start: it may not know new files */
        return replace_ballot(report, path, "the ballot's WAL is missing");
    return err;
}

static enum err open_ballot(struct recovery_report *report)
{
    char *path = file_path_new(report->recovery->data_dir, "ballot.db");
    enum err err = open_ballot_at(report, path);
    bytes_free(path);
    return err;
}

/* Without its ballot, the node uses the newest generation. It is complete: its directory got its
 * name only when everything was in it. */
static enum err open_log(struct recovery_report *report)
{
    struct recovery *recovery = report->recovery;
    if (!report->has_ballot)
        recovery->ballot.generation = generation_highest(recovery->data_dir);
    recovery->home = generation_home(recovery->data_dir, recovery->ballot.generation);
    return segment_dir_open(&recovery->dir, recovery->home);
}

/* The files that a start reads completely. Normally these are the WALs and one or two segments. */
static void read_ahead(const struct recovery *recovery)
{
    uint64_t budget = MiB(256);
    for (uint32_t i = 0; i < recovery->dir.count; i++) {
        if (recovery->dir.files[i].indexed)
            continue;
        char *path = segment_dir_join(&recovery->dir, recovery->dir.files[i].name);
        read_ahead_file(path, "-wal", &budget);
        read_ahead_file(path, "", &budget);
        bytes_free(path);
    }
    read_ahead_file(recovery->home, "/state.db-wal", &budget);
}

static enum err read_incarnation(struct recovery_report *report)
{
    enum err err = incarnation_read(report->recovery->data_dir, &report->incarnation_copy);
    report->has_copy = err == ERR_NONE || err == ERR_CORRUPT;
    return err == ERR_IO ? ERR_IO : ERR_NONE;
}

static void check_incarnation(struct recovery_report *report)
{
    const struct recovery *recovery = report->recovery;
    bool was_used = report->has_copy || recovery->dir.count > 0;
    if (!report->has_ballot && was_used)
        recovery_report_damage(report, "the ballot is missing");
    else if (report->has_copy && report->incarnation_copy != recovery->ballot.incarnation)
        recovery_report_damage(report, "the directory was copied or restored");
}

/* ---- high-water mark and state -------------------------------------------------------------- */

static enum err check_high_water(struct recovery_report *report)
{
    struct recovery *recovery = report->recovery;
    struct high_water *mark = &recovery->high_water;
    uint64_t term;
    enum err err = high_water_read(recovery->data_dir, mark);
    if (err == ERR_NOT_FOUND || err == ERR_CORRUPT) {
        *mark = (struct high_water){0};
        return ERR_NONE;
    }
    TRY(err);
    if (mark->index > recovery->found.last_index) {
        recovery_report_damage(report, "the log ends below its high-water mark");
        return ERR_NONE;
    }
    TRY(recovery_log_term_at(recovery, mark->index, &term));
    if (term != 0 && term != mark->term)
        recovery_report_damage(report, "the entry at the high-water mark has another term");
    return ERR_NONE;
}

static uint64_t first_index(const struct recovered *found)
{
    bool begun = found->segment_count > 0 && found->segments[0].first != 0;
    return begun ? found->segments[0].first : found->last_index + 1;
}

/* The state cannot be rebuilt, since the beginning of the log is cut or damaged: a snapshot must
 * replace it. Until then the entries of sealed segments count as applied, so that consensus need
 * not read them. The last one does not: a snapshot that ends there must count as newer, or it would
 * be refused until somebody writes (catchup.c). */
static void set_state_lost(struct recovery *recovery)
{
    uint64_t cut = first_index(&recovery->found) - 1;
    uint64_t sealed = recovery->writer_count ? recovery->base_index : recovery->found.last_index;
    recovery->found.state_lost = true;
    recovery->found.applied_index = sealed > cut ? sealed - 1 : cut;
    log_error(
        "state_lost", kv_u64("first_index", first_index(&recovery->found)),
        kv_text("advice",
                "the leader will send a snapshot; if no node has its state, restore a backup"));
}

static enum err check_state(struct recovery_report *report)
{
    struct recovery *recovery = report->recovery;
    char *path = file_path_new(recovery->home, "state.db");
    struct apply_mark mark = apply_empty_mark();
    enum err result = state_file_mark(path, &mark), err = ERR_NONE;
    /* Segments are deleted only after the state has recorded the cut. */
    if (result == ERR_NONE && first_index(&recovery->found) > mark.keep_index &&
        first_index(&recovery->found) > 1)
        recovery_report_damage(report, "the beginning of the log is missing");
    if (mark.index > recovery->found.last_index) {
        recovery_report_damage(report, "the state is ahead of the log");
        err = state_damage_mark(path);
        mark.index = 0;
    }
    recovery->found.applied_index = mark.index;
    bool lost = result == ERR_NOT_FOUND || result == ERR_CORRUPT || state_damage_is_marked(path);
    if ((lost && first_index(&recovery->found) > 1) || state_damage_is_lost(path))
        set_state_lost(recovery);
    bytes_free(path);
    return err;
}

/* ---- result --------------------------------------------------------------------------------- */

/* Gives the name of the newest segment. Creates one if all are sealed. */
static enum err choose_newest(struct recovery *recovery, char name[SEGMENT_NAME_MAX])
{
    const struct recovered *found = &recovery->found;
    if (recovery->writer_count == 0) {
        uint32_t count = found->segment_count;
        return recovery_log_add_segment(recovery, count ? found->segments[count - 1].number + 1 : 1,
                                        name);
    }
    const char *path = found->segments[found->segment_count - 1].path;
    snprintf(name, SEGMENT_NAME_MAX, "%s", strrchr(path, '/') + 1);
    return ERR_NONE;
}

static enum err save_damage(struct recovery_report *report, const char *newest)
{
    struct recovery *recovery = report->recovery;
    TRY(ballot_mark_damaged(&recovery->ballot, report->damage, random_u64(), recovery->last_term,
                            newest));
    recovery->high_water = (struct high_water){recovery->found.last_index, recovery->last_term};
    return high_water_write(recovery->data_dir, &recovery->high_water);
}

static enum err save_result(struct recovery_report *report)
{
    struct recovery *recovery = report->recovery;
    struct ballot *ballot = &recovery->ballot;
    char newest[SEGMENT_NAME_MAX];
    uint32_t kept_files = report->kept_files;
    TRY(choose_newest(recovery, newest));
    if (report->damage != NULL)
        TRY(save_damage(report, newest));
    else if (strcmp(ballot->newest, newest) != 0)
        TRY(ballot_set_newest(ballot, newest));
    TRY(segment_dir_set_aside(&recovery->dir, kept_files));
    if (!report->has_copy || report->incarnation_copy != ballot->incarnation)
        TRY(incarnation_write(recovery->data_dir, ballot->incarnation));
    return ERR_NONE;
}

/* The next cut of power must find no rest of an earlier one behind later transactions: it would
 * look like damage. On a full disk it is enough that the WAL itself is durable (wal_trim.h). */
static enum err empty_wal(const struct recovery_report *report, struct store *store)
{
    char copy[4096];
    bool is_intact = report->damage == NULL && ballot_may_vote(&report->recovery->ballot);
    if (!is_intact && !report->needs_checkpoint) {
        store_keep_wal(store); /* an incomplete one would overwrite pages that salvage can read */
        return ERR_NONE;
    }
    snprintf(copy, sizeof copy, "%s-wal.damaged", store->path);
    if (is_intact && report->has_saved_torn_wal)
        (void)unlink(copy);
    enum err err = store_empty_wal(store);
    return err == ERR_NOSPACE && !report->needs_checkpoint ? ERR_NONE : err;
}

static enum err empty_wals(const struct recovery_report *report)
{
    struct recovery *recovery = report->recovery;
    TRY(empty_wal(report, &recovery->ballot.store));
    for (uint32_t i = 0; i < recovery->writer_count; i++)
        TRY(empty_wal(report, &recovery->writers[i]->store));
    return ERR_NONE;
}

static void set_found(struct recovery *recovery)
{
    struct recovered *found = &recovery->found;
    found->first_index = first_index(found);
    found->home = recovery->home;
    found->generation = recovery->ballot.generation;
    found->incarnation = recovery->ballot.incarnation;
    found->may_vote = ballot_may_vote(&recovery->ballot);
    found->damage = found->may_vote ? NULL : recovery->ballot.damage;
    log_info("recovered", kv_u64("last_index", found->last_index),
             kv_u64("last_term", recovery->last_term), kv_u64("applied", found->applied_index),
             kv_u64("segments", found->segment_count), kv_u64("term", recovery->ballot.term),
             kv_text("may_vote", found->may_vote ? "yes" : "no"),
             kv_u64("incarnation", found->incarnation));
}

/* Removes the directories of other generations. If the ballot was ever damaged, it may have
 * forgotten the newest generation, so newer ones stay. */
static void remove_generations(const struct recovery_report *report)
{
    const struct recovery *recovery = report->recovery;
    bool is_trusted = ballot_may_vote(&recovery->ballot);
    uint64_t generation = recovery->ballot.generation;
    if (report->damage == NULL &&
        generation_sweep(recovery->data_dir, generation, is_trusted) != ERR_NONE)
        log_warn("generation_left", kv_text("advice", "it is removed at the next start"));
}

static enum err create_directories(struct recovery *recovery)
{
    char *identity = file_path_new(recovery->data_dir, "identity");
    enum err err = small_file_directory(recovery->data_dir);
    if (err == ERR_NONE)
        err = small_file_directory(identity);
    bytes_free(identity);
    return err;
}

/* ---- public, in header order ---------------------------------------------------------------- */

enum err recovery_run(struct recovery *recovery, const char *data_dir)
{
    struct recovery_report report = {.recovery = recovery};
    recovery->data_dir = string_copy(data_dir);
    TRY(create_directories(recovery));
    TRY(generation_lock(data_dir, &recovery->lock_fd));
    disk_space_drop_ballast(data_dir);
    TRY(read_incarnation(&report));
    TRY(open_ballot(&report));
    TRY(open_log(&report));
    check_incarnation(&report);
    TRY(recovery_log_trim(&report));
    read_ahead(recovery);
    TRY(recovery_log_open(&report));
    TRY(recovery_log_check_writers(&report));
    if (recovery->ballot.term < recovery->last_term)
        recovery_report_damage(&report, "the term of the ballot is below the log's");
    TRY(check_high_water(&report));
    TRY(check_state(&report));
    TRY(empty_wals(&report));
    TRY(save_result(&report));
    set_found(recovery);
    remove_generations(&report);
    return ERR_NONE;
}

void recovery_close(struct recovery *recovery)
{
    for (uint32_t i = 0; i < recovery->writer_count; i++)
        segment_free(recovery->writers[i]);
    bytes_free(recovery->writers);
    for (uint32_t i = 0; i < recovery->found.segment_count; i++)
        bytes_free(recovery->found.segments[i].path);
    bytes_free(recovery->found.segments);
    ballot_close(&recovery->ballot);
    segment_dir_close(&recovery->dir);
    bytes_close(&recovery->old_configs);
    if (recovery->lock_fd > 0)
        close(recovery->lock_fd);
    bytes_free(recovery->home);
    bytes_free(recovery->data_dir);
    *recovery = (struct recovery){0};
}
