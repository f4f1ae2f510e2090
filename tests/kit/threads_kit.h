/* threads_kit.h - the apply and state threads as the process runs them; the test plays journal,
 * consensus and api. */
#ifndef TESTS_KIT_THREADS_KIT_H
#define TESTS_KIT_THREADS_KIT_H

#include "common/clock.h"
#include "tests/kit/log_kit.h"
#include "protocol/log/effect.h"
#include "protocol/net/link.h"
#include "tests/kit/ready_kit.h"
#include "storage/state_thread.h"
#include "storage/log/segment.h"
#include "storage/state/state.h"
#include "storage/context.h"
#include "storage/apply_thread.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* What else a test wants to hear of the state thread. */
#ifndef KIT_STATE_HANDLERS
#define KIT_STATE_HANDLERS
#endif

enum { KIT_PARTS_MAX = 16 };

struct kit_threads {
    char directory[64];
    struct service_base base;
    struct thread_queues queues;
    struct recovered_segment segments[KIT_PARTS_MAX];
    struct recovered found;
    struct storage_context context;
    sem_t ready;
    struct worker apply_thread, state_thread;
    bool running;
    /* journal */
    struct segment *writers[KIT_PARTS_MAX];
    char paths[KIT_PARTS_MAX][128];
    uint64_t firsts[KIT_PARTS_MAX];
    uint32_t parts, handed, gone; /* parts whose files were cut */
    uint64_t last;                /* log index stored */
    uint64_t committed_index, committed_term, committed_ms;
    /* consensus and api */
    struct loop loop;
    struct link to_apply, to_state;
    uint64_t applied, durable, fed_index, fed_changes, fed_refusals, watching;
    uint64_t feeds, fed_bodies;
    bool fed_whole;
    struct effect fed; /* the last one; links and body are gone */
    struct bytes page_rows;
    struct message page;
    uint64_t pages, sealed;
    struct bytes fetched;
    uint64_t fetches;
    char fetch_error[32];
    struct bytes cut_body;
    uint64_t cut_answers;
    struct holders holders; /* as told */
    struct rules rules;
    uint64_t holders_received;
};

static inline void kit_take_lists(struct kit_threads *threads, struct span holders,
                                  struct span rules)
{
    assert(table_load(&holders_table, &threads->holders, holders) == ERR_NONE);
    assert(table_load(&rules_table, &threads->rules, rules) == ERR_NONE);
    threads->holders_received++;
}

static inline enum err kit_on_applied(void *owner, uint32_t neighbour,
                                      const struct message *message)
{
    struct kit_threads *threads = owner;
    threads->applied = message->applied.index;
    threads->durable = message->applied.durable_index;
    return ERR_NONE;
}

static inline enum err kit_on_watching(void *owner, uint32_t neighbour,
                                       const struct message *message)
{
    struct kit_threads *threads = owner;
    threads->fed_index = message->watching.applied_index;
    kit_take_lists(threads, message->watching.holders, message->watching.rules);
    threads->watching++;
    return ERR_NONE;
}

static inline enum err kit_on_feed(void *owner, uint32_t neighbour, const struct message *message)
{
    struct kit_threads *threads = owner;
    struct span rest = message->feed.effects;
    threads->feeds++;
    threads->fed_whole = message->feed.whole;
    if (message->feed.lists_changed)
        kit_take_lists(threads, message->feed.holders, message->feed.rules);
    while (effect_next(&rest, &threads->fed)) {
        if (threads->fed.body.size > 0)
            threads->fed_bodies++;
        if (threads->fed.err == ERR_NONE && threads->fed.links.size > 0)
            threads->fed_changes += threads->fed.change_count;
        else
            threads->fed_refusals++;
    }
    assert(rest.size == 0);
    assert(message->feed.applied_index >= threads->fed_index);
    threads->fed_index = message->feed.applied_index;
    return ERR_NONE;
}

static inline enum err kit_on_page(void *owner, uint32_t neighbour, const struct message *message)
{
    struct kit_threads *threads = owner;
    bytes_clear(&threads->page_rows);
    bytes_append_span(&threads->page_rows, message->page.rows);
    threads->page = *message;
    struct span error = message->page.error; /* lent by the frame: keep the constant instead */
    if (error.size > 0)
        threads->page.page.error =
            SPAN_TEXT(err_name(err_by_name((const char *)error.data, error.size)));
    threads->pages++;
    return ERR_NONE;
}

static inline enum err kit_on_fetched(void *owner, uint32_t neighbour,
                                      const struct message *message)
{
    struct kit_threads *threads = owner;
    bytes_clear(&threads->fetched);
    bytes_append_span(&threads->fetched, message->fetched.entries);
    snprintf(threads->fetch_error, sizeof threads->fetch_error, "%.*s",
             (int)message->fetched.error.size, (const char *)message->fetched.error.data);
    threads->fetches++;
    return ERR_NONE;
}

static inline enum err kit_on_cut_at(void *owner, uint32_t neighbour, const struct message *message)
{
    struct kit_threads *threads = owner;
    bytes_clear(&threads->cut_body);
    bytes_append_span(&threads->cut_body, message->cut_at.body);
    threads->cut_answers++;
    return ERR_NONE;
}

static inline void kit_commit(struct kit_threads *threads, uint64_t index, uint64_t term)
{
    struct message commit = {.type = MESSAGE_COMMIT};
    commit.commit.index = index;
    commit.commit.term = term;
    threads->committed_index = index;
    threads->committed_term = term;
    threads->committed_ms = clock_now_ms();
    link_notify(&threads->to_apply, 0, &commit);
}

/* One turn; says the last COMMIT again now and then, as consensus does: on a slow machine a
 * link may have been down. */
static inline void kit_turn(struct kit_threads *threads)
{
    struct work_item *item;
    loop_turn(&threads->loop, 5);
    if (threads->committed_index > threads->applied && clock_now_ms() - threads->committed_ms > 200)
        kit_commit(threads, threads->committed_index, threads->committed_term);
    while ((item = queue_pop(&threads->queues.journal)) != NULL) {
        uint64_t durable = item->index;
        assert(item->kind == WORK_DURABLE);
        work_item_free(item);
        while (threads->handed + 1 < threads->parts &&
               threads->firsts[threads->handed + 1] - 1 <= durable) {
            if (threads->writers[threads->handed] == NULL) { /* sealed by a life before */
                threads->handed++;
                continue;
            }
            struct work_item *seal = bytes_zeroed(1, sizeof *seal);
            seal->kind = WORK_SEAL;
            seal->segment = threads->writers[threads->handed];
            threads->writers[threads->handed++] = NULL;
            queue_push_now(&threads->queues.state, seal, 1);
        }
    }
}

/* Turns until the condition holds; ends the test after a generous time. */
#define KIT_WAIT(threads, condition) KIT_WAIT_FOR(threads, 60000, condition)

#define KIT_WAIT_FOR(threads, ms, condition)                            \
    do {                                                                \
        uint64_t begin_ = clock_now_ms();                               \
        while (!(condition)) {                                          \
            kit_turn(threads);                                          \
            if (clock_now_ms() - begin_ > (ms)) {                       \
                fprintf(stderr, "waited in vain for %s\n", #condition); \
                abort();                                                \
            }                                                           \
        }                                                               \
    } while (0)

/* A slow disk can hold up a thread for longer than a link tolerates. The other direction needs no
 * help, because the clock stands still while the test is held up. */
static inline void kit_ignore_silence(void *owner)
{
    struct kit_threads *threads = owner;
    threads->to_apply.neighbours[0].heard_ms = threads->loop.now_ms;
    threads->to_state.neighbours[0].heard_ms = threads->loop.now_ms;
}

static inline void kit_start(struct kit_threads *threads)
{
    static link_handler *const apply_handlers[MESSAGE_TYPE_MAX] = {
        ON(APPLIED, kit_on_applied), ON(WATCHING, kit_on_watching), ON(FEED, kit_on_feed)};
    static link_handler *const state_handlers[MESSAGE_TYPE_MAX] = {
        ON(PAGE, kit_on_page), ON(FETCHED, kit_on_fetched), ON(CUT_AT, kit_on_cut_at),
        KIT_STATE_HANDLERS};
    static struct link_options apply_options, state_options;
    apply_options = (struct link_options){"kit", apply_handlers, NULL, NULL, random_u64()};
    state_options = (struct link_options){"kit", state_handlers, NULL, NULL, random_u64()};
    char path[128];
    threads->base.data = threads->base.run_dir = threads->directory;
    sem_init(&threads->ready, 0, 0);
    threads->found.segments = threads->segments + threads->gone;
    threads->found.segment_count = threads->parts - threads->gone;
    threads->found.first_index = threads->firsts[threads->gone];
    threads->found.last_index = threads->last;
    threads->context = (struct storage_context){.base = &threads->base,
                                                .life = random_u64(),
                                                .queues = &threads->queues,
                                                .found = &threads->found,
                                                .ready = &threads->ready};
    assert(queue_open(&threads->queues.journal, MiB(64)) == ERR_NONE);
    assert(queue_open(&threads->queues.apply, MiB(64)) == ERR_NONE);
    assert(queue_open(&threads->queues.state, MiB(64)) == ERR_NONE);
    threads->applied = threads->durable = threads->fed_index = threads->fed_changes = 0;
    threads->fed_refusals = threads->watching = threads->committed_index = 0;
    assert(worker_start(&threads->state_thread, "state", state_thread_run, &threads->context) ==
           ERR_NONE);
    assert(worker_start(&threads->apply_thread, "apply", apply_thread_run, &threads->context) ==
           ERR_NONE);
    kit_await_ready(&threads->ready);
    kit_await_ready(&threads->ready);
    assert(service_path(&threads->base, LINK_FILE_APPLY, path) == ERR_NONE);
    link_connect(&threads->to_apply, &threads->loop, path, &apply_options, threads);
    assert(service_path(&threads->base, LINK_FILE_STATE, path) == ERR_NONE);
    link_connect(&threads->to_state, &threads->loop, path, &state_options, threads);
    loop_set_flush(&threads->loop, kit_ignore_silence, threads);
    threads->running = true;
    KIT_WAIT(threads, link_is_up(&threads->to_apply, 0) && link_is_up(&threads->to_state, 0));
    struct message watch = {.type = MESSAGE_WATCH};
    assert(link_send(&threads->to_apply, 0, &watch) == ERR_NONE);
    KIT_WAIT(threads, threads->watching == 1);
}

static inline int kit_end(struct queue *queue, struct worker *worker)
{
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_STOP;
    queue_push_now(queue, item, 1);
    return worker_join(worker);
}

/* Both threads have ended: tells recovery's findings for the next start. */
static inline void kit_shut(struct kit_threads *threads)
{
    struct work_item *item;
    link_close(&threads->to_apply);
    link_close(&threads->to_state);
    struct queue *queues[] = {&threads->queues.journal, &threads->queues.apply,
                              &threads->queues.state};
    for (size_t i = 0; i < COUNT_OF(queues); i++) {
        while ((item = queue_pop(queues[i])) != NULL)
            work_item_free(item);
        queue_close(queues[i]);
    }
    for (uint32_t part = 0; part < threads->parts; part++) {
        char index[160];
        struct segment reader = {0};
        if (part == threads->gone && access(threads->paths[part], F_OK) != 0)
            threads->gone++;
        if (part < threads->gone)
            continue;
        snprintf(index, sizeof index, "%s.index", threads->paths[part]);
        bool indexed = access(index, F_OK) == 0;
        threads->segments[part] = (struct recovered_segment){
            .path = threads->paths[part],
            .number = part + 1,
            .first = threads->firsts[part],
            .last = part + 1 < threads->parts ? threads->firsts[part + 1] - 1 : threads->last,
            .sealed = indexed,
            .indexed = indexed};
        if (!indexed && threads->writers[part] == NULL && part + 1 < threads->parts) {
            threads->writers[part] = bytes_zeroed(1, sizeof *threads->writers[part]);
            assert(segment_open(threads->writers[part], threads->paths[part]) == ERR_NONE);
            threads->handed = part < threads->handed ? part : threads->handed;
        }
        segment_close(&reader);
    }
    threads->running = false;
}

/* Stops both threads in order. */
static inline void kit_stop(struct kit_threads *threads)
{
    assert(kit_end(&threads->queues.apply, &threads->apply_thread) == 0);
    assert(kit_end(&threads->queues.state, &threads->state_thread) == 0);
    kit_shut(threads);
}

static inline void kit_roll(struct kit_threads *threads)
{
    char name[SEGMENT_NAME_MAX], path[128];
    uint32_t part = threads->parts;
    assert(part < KIT_PARTS_MAX);
    segment_name(part + 1, 77 + part, name);
    snprintf(path, sizeof path, "%s/%s", threads->directory, name);
    memcpy(threads->paths[part], path, sizeof path);
    threads->writers[part] = bytes_zeroed(1, sizeof *threads->writers[part]);
    assert(segment_open(threads->writers[part], threads->paths[part]) == ERR_NONE);
    threads->firsts[part] = threads->last + 1;
    threads->parts++;
    if (!threads->running) {
        threads->segments[part] =
            (struct recovered_segment){.path = threads->paths[part], .number = part + 1};
        return;
    }
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_SEGMENT;
    item->first = threads->firsts[part];
    item->path = bytes_zeroed(1, 128);
    memcpy(item->path, threads->paths[part], 128);
    queue_push_now(&threads->queues.state, item, 1);
}

/* A directory, and nothing in it: on another disk, if the caller mounts one. */
static inline void kit_threads_make(struct kit_threads *threads)
{
    *threads = (struct kit_threads){0};
    strcpy(threads->directory, "/tmp/threads_XXXXXX");
    assert(mkdtemp(threads->directory) != NULL);
}

static inline void kit_threads_open(struct kit_threads *threads)
{
    kit_threads_make(threads);
    kit_roll(threads);
}

static inline void kit_threads_close(struct kit_threads *threads)
{
    char command[128];
    for (uint32_t part = 0; part < threads->parts; part++)
        segment_free(threads->writers[part]);
    bytes_close(&threads->page_rows);
    bytes_close(&threads->fetched);
    bytes_close(&threads->cut_body);
    snprintf(command, sizeof command, "rm -rf %s", threads->directory);
    int rc = system(command);
    assert(rc == 0);
}

/* Makes records durable in the newest segment and tells the apply thread. */
static inline void kit_store(struct kit_threads *threads, struct span records)
{
    struct segment *segment = threads->writers[threads->parts - 1];
    struct span rest = records, record;
    struct work_item *item = bytes_zeroed(1, sizeof *item);
    item->kind = WORK_ENTRIES;
    item->first = threads->last + 1;
    assert(store_begin(&segment->store) == ERR_NONE);
    while (entry_next(&rest, &record)) {
        assert(segment_append(segment, record) == ERR_NONE);
        threads->last = item->last = entry_index_of(record);
    }
    assert(store_commit(&segment->store) == ERR_NONE);
    item->records = blob_copy(records);
    queue_push_now(&threads->queues.apply, item, records.size);
}

static inline const struct message_page *kit_read(struct kit_threads *threads,
                                                  struct message_read read, const char *tag)
{
    struct message ask = {.type = MESSAGE_READ};
    ask.read = read;
    if (tag != NULL)
        ask.read.tags.at[ask.read.tags.count++] = SPAN_TEXT(tag);
    /* On a busy machine, a page can end early because its time has passed. Storage reports this
     * only for a request that has a limit, which it lowers to its own. */
    ask.read.limit_us = UINT32_MAX;
    for (int attempt = 0; attempt < 20; attempt++) {
        uint64_t before = threads->pages;
        assert(link_send(&threads->to_state, 0, &ask) == ERR_NONE);
        KIT_WAIT(threads, threads->pages > before);
        if (!threads->page.page.is_late)
            break;
    }
    threads->page.page.rows = bytes_span(&threads->page_rows);
    return &threads->page.page;
}

/* Stores `count` puts of one change with 2 tags. */
static inline void kit_fill(struct kit_threads *threads, struct log_kit *kit, uint64_t count)
{
    size_t from = kit->records.size;
    for (uint64_t i = 0; i < count; i++) {
        char tag[16];
        snprintf(tag, sizeof tag, "t%u", (unsigned)(kit->last % 10));
        kit_put(kit, kit->last + 1, 1, 1, tag, "some data");
    }
    kit_store(threads, SPAN(kit->records.data + from, kit->records.size - from));
    kit_turn(threads);
}

#endif
