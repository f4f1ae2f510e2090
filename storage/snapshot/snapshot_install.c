#include "storage/snapshot/snapshot_install.h"

#include "common/log.h"
#include "storage/file/generation.h"

#include <stdio.h>

enum { PATH_BYTES_MAX = 4096, COPY_BYTES = 1 << 20 };

/* Copies the entries after the snapshot from the old log to the new one. */
struct tail_copy {
    struct journal *journal;
    char log[PATH_BYTES_MAX]; /* directory of the new log */
    char newest[SEGMENT_NAME_MAX];
    struct segment segment;
};

static enum err open_segment(struct tail_copy *copy)
{
    char path[PATH_BYTES_MAX + SEGMENT_NAME_MAX];
    snprintf(path, sizeof path, "%s/%s", copy->log, copy->newest);
    return segment_open(&copy->segment, path);
}

/* Begins the next segment. As in the journal, only the log itself decides where a segment ends. */
static enum err roll(struct tail_copy *copy)
{
    uint32_t number = copy->segment.number + 1;
    segment_close(&copy->segment);
    segment_dir_new_name(number, copy->newest);
    return open_segment(copy);
}

static enum err append(struct tail_copy *copy, struct span records, uint64_t *next)
{
    struct span record;
    while (!segment_is_full(&copy->segment) && entry_next(&records, &record)) {
        TRY(segment_append(&copy->segment, record));
        (*next)++;
    }
    return ERR_NONE;
}

static enum err copy_some(struct tail_copy *copy, uint64_t *next)
{
    SCOPED(bytes) records = {0};
    if (segment_is_full(&copy->segment))
        TRY(roll(copy));
    TRY(journal_read(copy->journal, *next, COPY_BYTES, &records));
    TRY(store_begin(&copy->segment.store));
    if (copy->segment.first == 0)
        TRY(journal_write_base(copy->journal, *next - 1, &copy->segment));
    TRY(append(copy, bytes_span(&records), next));
    return store_commit(&copy->segment.store);
}

static enum err copy_all(struct tail_copy *copy, uint64_t next)
{
    TRY(open_segment(copy));
    if (copy->segment.last != 0 && copy->segment.last + 1 != next)
        return ERR_GAP;
    while (next <= copy->journal->last_index)
        TRY(copy_some(copy, &next));
    return ERR_NONE;
}

/* Keeps the entries after the snapshot: this node has acknowledged them. */
static enum err copy_tail(struct journal *journal, const struct snapshot_install *install,
                          char newest[SEGMENT_NAME_MAX])
{
    struct tail_copy copy = {.journal = journal};
    char *home = generation_home(journal->data_dir, install->generation);
    snprintf(copy.log, sizeof copy.log, "%s/log", home);
    bytes_free(home);
    snprintf(copy.newest, sizeof copy.newest, "%s", install->newest);
    enum err err = copy_all(&copy, install->index + 1);
    segment_close(&copy.segment);
    memcpy(newest, copy.newest, SEGMENT_NAME_MAX);
    TRY(err);
    log_info("tail_carried", kv_u64("from", install->index + 1),
             kv_u64("last", journal->last_index));
    return ERR_NONE;
}

/* *follows: the own log has later entries that follow from the snapshot. */
static enum err compare(struct journal *journal, const struct snapshot_install *install,
                        bool *follows)
{
    uint8_t hash[HASH_SIZE];
    uint64_t term;
    *follows = false;
    if (install->index >= journal->last_index)
        return ERR_NONE;
    if (install->index < journal->base_index)
        return ERR_NOT_READY; /* the state thread has the segments that would have to be copied */
    TRY(journal_look_up(journal, install->index, &term, hash));
    *follows = term == install->term;
    return ERR_NONE;
}

enum err snapshot_install_generation(struct journal *journal,
                                     const struct snapshot_install *install)
{
    const struct high_water none = {0};
    char newest[SEGMENT_NAME_MAX];
    bool follows;
    if (install->index <= journal->applied)
        return ERR_BAD_REQUEST;
    if (journal->ballot->term < install->term)
        return ERR_NOT_READY;
    snprintf(newest, sizeof newest, "%s", install->newest);
    TRY(compare(journal, install, &follows));
    if (follows)
        TRY(copy_tail(journal, install, newest));
    /* Until the ballot is written the high-water mark must be true of both logs. */
    TRY(high_water_write(journal->data_dir, &none));
    journal->high_water = none;
    TRY(ballot_install(journal->ballot, install->generation, newest));
    log_info("snapshot_installed", kv_u64("generation", install->generation),
             kv_u64("index", install->index), kv_u64("term", install->term),
             kv_u64("dropped", follows || journal->last_index < install->index
                                   ? 0
                                   : journal->last_index - install->index));
    return ERR_NONE;
}

enum err snapshot_install_item(struct journal *journal, const struct work_item *item,
                               bool has_space)
{
    const struct snapshot_install install = {item->first, item->index, item->last, item->path};
    enum err err = has_space ? snapshot_install_generation(journal, &install) : ERR_NOSPACE;
    if (err == ERR_NONE || err == ERR_IO || journal->state_queue == NULL)
        return err;
    work_item_push(journal->state_queue, WORK_REFUSED, (uint64_t)err, 0);
    return err;
}
