/* journal_thread_kit.h - the journal thread on a stage: a consensus that says load, vote, store,
 * and hears the answers. */
#ifndef TESTS_KIT_JOURNAL_THREAD_KIT_H
#define TESTS_KIT_JOURNAL_THREAD_KIT_H
#include "storage/journal_thread.h"

#include "common/clock.h"
#include "common/log.h"
#include "protocol/net/link.h"
#include "storage/context.h"
#include "storage/recovery/recovery.h"
#include "tests/kit/ready_kit.h"
#include "tests/kit/storage_kit.h"

enum { LIFE = 4242, PATIENCE_MS = 60000 };

/* A storage of one thread, and a consensus of one link. */
struct stage {
    struct kit kit;
    struct service_base base;
    struct thread_queues queues;
    struct recovery recovery;
    struct storage_context context;
    sem_t ready;
    struct worker worker;
    struct loop loop;
    struct link link;
    uint64_t loaded_last, loaded_term, stored_last, stored_ticket, balloted, stored_count;
    bool up, loaded, disk;
    uint64_t tail_size, disk_state;
};

static inline enum err on_loaded(void *owner, uint32_t neighbour, const struct message *message)
{
    struct stage *stage = owner;
    CHECK(message->loaded.life == LIFE);
    CHECK(message->loaded.may_vote);
    stage->loaded = true;
    stage->loaded_last = message->loaded.last_index;
    stage->loaded_term = message->loaded.term;
    stage->tail_size = message->loaded.tail.size;
    return ERR_NONE;
}

static inline enum err on_balloted(void *owner, uint32_t neighbour, const struct message *message)
{
    struct stage *stage = owner;
    stage->balloted = message->balloted.ticket;
    return ERR_NONE;
}

static inline enum err on_stored(void *owner, uint32_t neighbour, const struct message *message)
{
    struct stage *stage = owner;
    CHECK(message->stored.life == LIFE);
    stage->stored_last = message->stored.last_index;
    stage->stored_ticket = message->stored.ticket;
    stage->stored_count++;
    return ERR_NONE;
}

static inline enum err on_disk(void *owner, uint32_t neighbour, const struct message *message)
{
    struct stage *stage = owner;
    stage->disk = true;
    stage->disk_state = message->disk_is.state;
    return ERR_NONE;
}

static inline void on_up(void *owner, uint32_t neighbour)
{
    struct stage *stage = owner;
    stage->up = true;
}

static link_handler *const handlers[MESSAGE_TYPE_MAX] = {
    ON(LOADED, on_loaded),
    ON(BALLOTED, on_balloted),
    ON(STORED, on_stored),
    ON(DISK_IS, on_disk),
};

static const struct link_options options = {
    .process = "consensus", .handlers = handlers, .up = on_up, .life = 1};

/* Turns until the number at `what` is `wanted`. */
static inline void await(struct stage *stage, const uint64_t *what, uint64_t wanted)
{
    uint64_t end = clock_now_ms() + PATIENCE_MS;
    while (*what != wanted && clock_now_ms() < end)
        loop_turn(&stage->loop, 10);
    CHECK(*what == wanted);
}

static inline void await_flag(struct stage *stage, const bool *what)
{
    uint64_t end = clock_now_ms() + PATIENCE_MS;
    while (!*what && clock_now_ms() < end)
        loop_turn(&stage->loop, 10);
    CHECK(*what);
}

/* A slow disk can hold up the journal for longer than a link tolerates. */
static inline void ignore_silence(void *owner)
{
    struct stage *stage = owner;
    stage->link.neighbours[0].heard_ms = stage->loop.now_ms;
}

static inline void raise_stage(struct stage *stage)
{
    char path[128];
    stage->base = (struct service_base){.data = stage->kit.dir, .run_dir = stage->kit.dir};
    CHECK(queue_open(&stage->queues.journal, 1 << 20) == ERR_NONE);
    CHECK(queue_open(&stage->queues.apply, 64 << 20) == ERR_NONE);
    CHECK(queue_open(&stage->queues.state, 1 << 20) == ERR_NONE);
    CHECK(recovery_run(&stage->recovery, stage->kit.dir) == ERR_NONE);
    CHECK(sem_init(&stage->ready, 0, 0) == 0);
    stage->context = (struct storage_context){.base = &stage->base,
                                              .life = LIFE,
                                              .queues = &stage->queues,
                                              .found = &stage->recovery.found,
                                              .disk_low_bytes = 1 << 20,
                                              .ready = &stage->ready,
                                              .recovery = &stage->recovery};
    CHECK(worker_start(&stage->worker, "journal", journal_thread_run, &stage->context) == ERR_NONE);
    kit_await_ready(&stage->ready);
    CHECK(service_path(&stage->base, LINK_FILE_JOURNAL, path) == ERR_NONE);
    link_connect(&stage->link, &stage->loop, path, &options, stage);
    loop_set_flush(&stage->loop, ignore_silence, stage);
    await_flag(stage, &stage->up);
}

static inline void drain(struct queue *queue)
{
    for (struct work_item *item = queue_pop(queue); item; item = queue_pop(queue))
        work_item_free(item);
    queue_close(queue);
}

/* Of a journal that ends by what it was told. */
static inline void end_stage(struct stage *stage, int code)
{
    CHECK(worker_join(&stage->worker) == code);
    link_close(&stage->link);
    recovery_close(&stage->recovery);
    drain(&stage->queues.journal);
    drain(&stage->queues.apply);
    drain(&stage->queues.state);
    sem_destroy(&stage->ready);
}

static inline void strike_stage(struct stage *stage)
{
    struct work_item *stop = bytes_zeroed(1, sizeof *stop);
    stop->kind = WORK_STOP;
    queue_push_now(&stage->queues.journal, stop, sizeof *stop);
    end_stage(stage, EXIT_DONE);
}

static inline struct stage *stage_make(void)
{
    struct stage *stage = bytes_zeroed(1, sizeof *stage);
    log_open("scribe_test", LOG_ERROR);
    stage->kit = kit_make();
    raise_stage(stage);
    return stage;
}

static inline void stage_drop(struct stage *stage)
{
    strike_stage(stage);
    kit_drop(&stage->kit);
    bytes_free(stage);
}

static inline void load(struct stage *stage)
{
    struct message message = {.type = MESSAGE_LOAD};
    stage->loaded = stage->disk = false;
    CHECK(link_send(&stage->link, 0, &message) == ERR_NONE);
    await_flag(stage, &stage->loaded);
    await_flag(stage, &stage->disk);
}

static inline void vote(struct stage *stage, uint64_t ticket, uint64_t term, uint64_t life)
{
    struct message message = {.type = MESSAGE_BALLOT};
    message.ballot.life = life;
    message.ballot.ticket = ticket;
    message.ballot.term = term;
    CHECK(link_send(&stage->link, 0, &message) == ERR_NONE);
}

static inline void store(struct stage *stage, uint64_t ticket, uint64_t life, struct span records)
{
    struct message message = {.type = MESSAGE_STORE};
    message.store.life = life;
    message.store.ticket = ticket;
    message.store.term = 1;
    message.store.entries = records;
    CHECK(link_send(&stage->link, 0, &message) == ERR_NONE);
}

/* The next item for the apply thread must hold exactly these. */
static inline void check_apply(struct stage *stage, uint64_t first, uint64_t last,
                               struct span records)
{
    uint64_t end = clock_now_ms() + PATIENCE_MS;
    struct work_item *item = NULL; /* pushed just after STORED was sent */
    while ((item = queue_pop(&stage->queues.apply)) == NULL && clock_now_ms() < end)
        loop_turn(&stage->loop, 1);
    CHECK(item != NULL);
    CHECK(item->kind == WORK_ENTRIES);
    CHECK(item->first == first);
    CHECK(item->last == last);
    CHECK(span_equal(blob_span(item->records), records));
    work_item_free(item);
}

#endif
