#include "storage/journal_thread.h"

#include "common/clock.h"
#include "common/log.h"
#include "protocol/net/link.h"
#include "storage/context.h"
#include "storage/file/disk_space.h"
#include "storage/journal_batch.h"
#include "storage/log/journal.h"
#include "storage/snapshot/snapshot_install.h"

#include <assert.h>

enum {
    TICK_MS = 400,
    SYNC_MS = 1000,               /* after a power failure the high-water mark is so much behind */
    WAITING_BYTES_MAX = 64 << 20, /* of the batch, while the disk is full */
    BALLOT_BYTES = 256 << 10,     /* disk space that one ballot may need */
    LOADED_TAIL_BYTES = 2 << 20,
    LOADED_CONFIG_BYTES = 256 << 10,
};

struct journal_thread {
    struct storage_context *context;
    struct loop loop;
    struct link link;
    struct journal journal;
    struct disk_space space;
    enum disk_space_state reported_space;
    bool has_consensus; /* it has sent LOAD and is connected */
    uint32_t consensus;
    struct journal_batch batch;
    bool waits_for_space; /* the batch does */
    /* The reply to STORE that is due when the batch is written. */
    bool reply_due;
    uint64_t ticket, term, stored_index;
    /* The newest ballot, while it waits for disk space. */
    bool ballot_waits;
    uint64_t ballot_ticket, ballot_term, ballot_vote;
    struct bytes ballot_note;
};

/* ---- errors -------------------------------------------------------------------------------- */

/* The disk refused, or the data is damaged: the thread ends, and the next start recovers (S5). */
static enum err fail(struct journal_thread *thread, enum err err)
{
    log_error("journal_gave_up", kv_err(err));
    thread->reply_due = thread->ballot_waits = false; /* nothing is acknowledged any more */
    loop_stop(&thread->loop, err == ERR_CORRUPT ? EXIT_CORRUPTION : EXIT_STORAGE);
    return err;
}

/* A full disk is no failure here: what needs space is tried again. */
static void fail_on_error(struct journal_thread *thread, enum err err)
{
    if (err != ERR_NONE && err != ERR_NOSPACE)
        (void)fail(thread, err);
}

/* ---- what the thread sends ----------------------------------------------------------------- */

static void reply_stored(struct journal_thread *thread)
{
    struct message message = {.type = MESSAGE_STORED};
    if (!thread->reply_due || !thread->has_consensus)
        return;
    message.stored.life = thread->context->life;
    message.stored.ticket = thread->ticket;
    message.stored.term = thread->term;
    message.stored.last_index = thread->stored_index;
    thread->reply_due = link_send(&thread->link, thread->consensus, &message) == ERR_BUSY;
    link_flush(&thread->link); /* at once: consensus counts it while the entries are passed on */
}

static void report_space(struct journal_thread *thread)
{
    struct message message = {.type = MESSAGE_DISK_IS};
    if (!thread->has_consensus)
        return;
    message.disk_is.state = thread->space.state;
    message.disk_is.free_bytes =
        thread->space.free_bytes + disk_space_of_file(thread->space.ballast, "");
    thread->reported_space = thread->space.state;
    link_notify(&thread->link, thread->consensus, &message);
}

/* Passes the durable records between two offsets of the batch to the apply thread. */
static void pass_to_apply(struct journal_thread *thread, uint64_t first, size_t from, size_t to)
{
    struct span written = SPAN(thread->batch.records.data + from, to - from);
    if (first == 0 || written.size == 0)
        return;
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_ENTRIES;
    item->first = first;
    item->last = thread->journal.last_index;
    item->records = blob_copy(written);
    queue_push_no_wake(&thread->context->queues->apply, item, sizeof *item + written.size);
}

/* ---- the batch ----------------------------------------------------------------------------- */

/* Writes the batch in as many transactions as it needs. *done: the bytes written. *first: the first
 * index written; 0: all of them existed already. */
static enum err write_all(struct journal_thread *thread, uint64_t *first, size_t *done)
{
    const struct bytes *records = &thread->batch.records;
    *first = 0;
    for (*done = 0; *done < records->size;) {
        struct span rest = SPAN(records->data + *done, records->size - *done);
        size_t part = rest.size < JOURNAL_BYTES_MAX ? rest.size : JOURNAL_BYTES_MAX, taken;
        uint64_t from;
        if (!disk_space_admits(&thread->space, 4 * part)) /* in the WAL and in the file */
            return ERR_NOSPACE;
        uint64_t began_us = clock_now_us();
        TRY(journal_write(&thread->journal, rest, &taken, &from));
        if (from != 0)
            latency_add(&thread->context->sync_latency, clock_now_us() - began_us);
        *first = *first == 0 ? from : *first;
        *done += taken;
        TRY(journal_write_high_water(&thread->journal));
    }
    return ERR_NONE;
}

/* ERR_NONE: the batch is empty afterwards.  ERR_NOSPACE: the rest of it waits for space. */
static enum err write_batch(struct journal_thread *thread)
{
    struct journal_batch *batch = &thread->batch;
    uint64_t first;
    size_t done;
    if (batch->records.size == 0)
        return ERR_NONE;
    enum err err = write_all(thread, &first, &done);
    thread->waits_for_space = err == ERR_NOSPACE;
    if (err != ERR_NONE && err != ERR_NOSPACE)
        return fail(thread, err);
    if (err == ERR_NONE)
        reply_stored(thread);
    if (done > 0)
        pass_to_apply(thread, first, first ? journal_batch_offset(batch, first) : 0, done);
    if (err == ERR_NOSPACE && done > 0)
        journal_batch_drop(batch, done);
    if (err != ERR_NOSPACE)
        journal_batch_clear(batch);
    if (err == ERR_NOSPACE && thread->reported_space != thread->space.state)
        report_space(thread);
    if (err == ERR_NONE && journal_checkpoint(&thread->journal) != ERR_NONE)
        return fail(thread, ERR_IO);
    return err;
}

/* Records that replace others end the batch before them; if it has to wait for space, it is
 * truncated in memory instead. */
static enum err add_to_batch(struct journal_thread *thread, const struct message_store *store)
{
    struct journal_batch *batch = &thread->batch;
    uint64_t first = entry_index_of(store->entries);
    if (first == 0)
        return ERR_GAP;
    if (batch->records.size > 0 && first != batch->last + 1 && write_batch(thread) != ERR_NONE &&
        batch->records.size > 0)
        TRY(journal_batch_truncate(batch, first));
    return journal_batch_add(batch, &thread->journal, store->entries, store->prev_hash);
}

static void flush(void *owner)
{
    struct journal_thread *thread = owner;
    if (!thread->waits_for_space && !thread->loop.stopped && write_batch(thread) == ERR_NONE)
        reply_stored(thread); /* if it could not be sent before */
}

/* ---- requests of consensus ----------------------------------------------------------------- */

static enum err reply_loaded(struct journal_thread *thread)
{
    SCOPED(bytes) configs = {0};
    SCOPED(bytes) tail = {0};
    struct journal *journal = &thread->journal;
    const struct ballot *ballot = journal->ballot;
    const struct recovered *found = thread->context->found;
    enum err err = journal_configs(journal, &configs);
    if (err == ERR_NONE)
        err = journal_tail(journal, LOADED_TAIL_BYTES, &tail);
    if (err != ERR_NONE)
        return fail(thread, err);
    assert(configs.size <= LOADED_CONFIG_BYTES);
    struct message message = {.type = MESSAGE_LOADED};
    message.loaded = (struct message_loaded){
        .life = thread->context->life,
        .incarnation = ballot->incarnation,
        .may_vote = ballot_may_vote(ballot),
        .term = ballot->term,
        .vote = ballot->vote,
        .note = bytes_span(&ballot->note),
        .first_index = found->first_index,
        .last_index = journal->last_index,
        .last_term = journal->last_term,
        .last_hash = SPAN(journal->last_hash, journal->last_index ? HASH_SIZE : 0),
        .applied_index = journal->applied,
        .configs = bytes_span(&configs),
        .tail = bytes_span(&tail),
        .state_lost = found->state_lost,
    };
    return link_send(&thread->link, thread->consensus, &message);
}

/* A new conversation: nothing of the one before is acknowledged any more. */
static enum err on_load(void *owner, uint32_t neighbour, const struct message *request)
{
    struct journal_thread *thread = owner;
    (void)!write_batch(thread);
    journal_batch_clear(&thread->batch);
    thread->waits_for_space = thread->reply_due = thread->ballot_waits = false;
    if (thread->loop.stopped)
        return ERR_CLOSED;
    thread->consensus = neighbour;
    thread->has_consensus = true;
    TRY(reply_loaded(thread));
    report_space(thread);
    return ERR_NONE;
}

/* Only the consensus that has sent LOAD, and only for this life of storage (I4). */
static enum err check_sender(const struct journal_thread *thread, uint32_t neighbour, uint64_t life)
{
    bool is_valid =
        thread->has_consensus && neighbour == thread->consensus && life == thread->context->life;
    return is_valid ? ERR_NONE : ERR_CLOSED;
}

/* On a full disk the ballot waits for space. Until it is written there is no reply, and consensus
 * sends no other one. */
static enum err write_ballot(struct journal_thread *thread)
{
    struct message reply = {.type = MESSAGE_BALLOTED};
    enum err err = ERR_NOSPACE;
    if (disk_space_admits(&thread->space, BALLOT_BYTES))
        err = ballot_vote(thread->journal.ballot, thread->ballot_term, thread->ballot_vote,
                          bytes_span(&thread->ballot_note));
    thread->ballot_waits = err == ERR_NOSPACE;
    if (err == ERR_NOSPACE)
        return ERR_NONE;
    if (err != ERR_NONE)
        return fail(thread, err);
    reply.balloted.life = thread->context->life;
    reply.balloted.ticket = thread->ballot_ticket;
    return link_send(&thread->link, thread->consensus, &reply);
}

static enum err on_ballot(void *owner, uint32_t neighbour, const struct message *request)
{
    struct journal_thread *thread = owner;
    const struct message_ballot *ballot = &request->ballot;
    TRY(check_sender(thread, neighbour, ballot->life));
    thread->ballot_ticket = ballot->ticket;
    thread->ballot_term = ballot->term;
    thread->ballot_vote = ballot->vote;
    bytes_assign(&thread->ballot_note, ballot->note);
    return write_ballot(thread);
}

static enum err on_store(void *owner, uint32_t neighbour, const struct message *request)
{
    struct journal_thread *thread = owner;
    const struct message_store *store = &request->store;
    TRY(check_sender(thread, neighbour, store->life));
    if (store->entries.size < ENTRY_HEADER_SIZE)
        return ERR_BAD_MESSAGE;
    TRY(add_to_batch(thread, store));
    queue_set_limit(&thread->context->queues->apply,
                    store->is_follower ? JOURNAL_FOLLOWER_AHEAD_BYTES : JOURNAL_LEADER_AHEAD_BYTES);
    thread->reply_due = true;
    thread->ticket = store->ticket;
    thread->term = store->term;
    thread->stored_index = thread->batch.last;
    if (thread->batch.records.size > WAITING_BYTES_MAX)
        return fail(thread, ERR_NOSPACE);
    if (!thread->waits_for_space && thread->batch.records.size >= JOURNAL_BYTES_MAX)
        (void)!write_batch(thread);
    return ERR_NONE;
}

static void on_down(void *owner, uint32_t neighbour)
{
    struct journal_thread *thread = owner;
    if (thread->has_consensus && neighbour == thread->consensus)
        thread->has_consensus = false;
}

static link_handler *const handlers[MESSAGE_TYPE_MAX] = {
    ON(LOAD, on_load),
    ON(BALLOT, on_ballot),
    ON(STORE, on_store),
};

/* ---- the queue and the clock ---------------------------------------------------------------- */

/* Never called after a snapshot was installed: the high-water mark of this journal would be wrong
 * for the new log. */
static void stop(struct journal_thread *thread)
{
    (void)!write_batch(thread);
    fail_on_error(thread, journal_sync_high_water(&thread->journal));
    loop_stop(&thread->loop, EXIT_DONE);
}

/* Ends the thread if the snapshot is installed: the next start opens the new log. No later STORE is
 * acknowledged. */
static void install_snapshot(struct journal_thread *thread, const struct work_item *item)
{
    (void)!write_batch(thread);
    if (thread->loop.stopped)
        return;
    enum err err = snapshot_install_item(&thread->journal, item, !thread->waits_for_space);
    thread->reply_due = thread->reply_due && err != ERR_NONE;
    if (err == ERR_NONE)
        loop_stop(&thread->loop, JOURNAL_EXIT_INSTALLED);
    else if (err == ERR_IO)
        (void)fail(thread, err);
}

static uint32_t on_queue(void *owner)
{
    struct journal_thread *thread = owner;
    uint32_t count = 0;
    struct work_item *item;
    for (; (item = queue_pop(&thread->context->queues->journal)) != NULL; count++) {
        if (item->kind == WORK_DURABLE)
            fail_on_error(thread, journal_hand_over(&thread->journal, item->index));
        else if (item->kind == WORK_INSTALL)
            install_snapshot(thread, item);
        else if (item->kind == WORK_STOP && !thread->loop.stopped)
            stop(thread);
        work_item_free(item);
    }
    return count;
}

static void on_tick(void *owner)
{
    struct journal_thread *thread = owner;
    disk_space_check(&thread->space);
    if (thread->ballot_waits && thread->has_consensus)
        (void)!write_ballot(thread);
    if (thread->waits_for_space)
        (void)!write_batch(thread);
    if (thread->reported_space != thread->space.state || thread->space.state == DISK_SPACE_LOW)
        report_space(thread);
    thread->journal.allows_large_pages = thread->context->allows_large_pages;
    fail_on_error(thread, journal_tick(&thread->journal, thread->space.state == DISK_SPACE_ENOUGH));
}

static void on_sync(void *owner)
{
    struct journal_thread *thread = owner;
    fail_on_error(thread, journal_sync_high_water(&thread->journal));
}

/* ---- the thread ---------------------------------------------------------------------------- */

static enum err journal_thread_open(struct journal_thread *thread,
                                    const struct link_options *options)
{
    struct storage_context *context = thread->context;
    char path[128];
    journal_open(&thread->journal, context->recovery, &context->queues->state);
    thread->journal.truncated_from = &context->truncated_from;
    disk_space_open(&thread->space, context->base->data, context->disk_low_bytes,
                    context->ballast_bytes);
    TRY(service_path(context->base, LINK_FILE_JOURNAL, path));
    TRY(link_bind(&thread->link, &thread->loop, path, options, thread));
    worker_on_yield(link_show_alive, &thread->link); /* while it waits for the apply thread */
    loop_add_fd(&thread->loop, queue_fd(&context->queues->journal), on_queue, thread);
    loop_add_timer(&thread->loop, TICK_MS, TICK_MS, on_tick, thread);
    loop_add_timer(&thread->loop, SYNC_MS, SYNC_MS, on_sync, thread);
    loop_set_flush(&thread->loop, flush, thread);
    return ERR_NONE;
}

static void journal_thread_close(struct journal_thread *thread)
{
    link_close(&thread->link);
    journal_close(&thread->journal);
    disk_space_close(&thread->space);
    journal_batch_close(&thread->batch);
    bytes_close(&thread->ballot_note);
    bytes_free(thread);
}

int journal_thread_run(void *owner)
{
    struct journal_thread *thread = bytes_zeroed(1, sizeof *thread);
    thread->context = owner;
    struct link_options options = {
        .process = "storage", .handlers = handlers, .down = on_down, .life = thread->context->life};
    enum err err = journal_thread_open(thread, &options);
    int code = service_exit_code(err);
    if (err == ERR_NONE) {
        storage_ready(thread->context);
        code = loop_run(&thread->loop);
    }
    journal_thread_close(thread);
    return code;
}
