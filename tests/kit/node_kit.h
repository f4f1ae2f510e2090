/* node_kit.h - a node without threads: a log of several files, applied, indexed, written, and
 * asked. */
#ifndef TESTS_KIT_NODE_KIT_H
#define TESTS_KIT_NODE_KIT_H

#include "storage/index/segment_index.h"
#include "tests/kit/log_kit.h"
#include "protocol/wire.h"
#include "storage/flush/state_buffer.h"
#include "storage/index/filter_scan.h"
#include "storage/index/query.h"
#include "storage/flush/index_rebuild.h"
#include "storage/maintenance/sealer.h"
#include "tests/kit/state_hash_kit.h"
#include "tests/kit/test.h"
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

enum { PART_ENTRIES = 50, PARTS = 4 };

/* A node without threads: a log of several files, applied, indexed and written. */
struct node {
    char directory[64], state_path[128];
    char paths[PARTS][128];
    struct segment *files[PARTS];
    struct apply apply;
    struct log_kit kit;
    struct segment_set segments;
    struct state state;
    struct state_buffer flush;
    struct sealer sealer;
    struct query_buffers buffers;
    struct message page;
    uint64_t durable;
    bool filling;      /* one transaction for many records */
    uint32_t patience; /* a query is late after reading the clock this often; 0: never */
    struct query_timer timer;
};

static inline enum err find_waiting(void *owner, uint64_t index, struct outcome *out)
{
    const struct state_buffer *buffer = owner;
    for (size_t at = 0; at < buffer->outcomes.size; at += sizeof *out) {
        memcpy(out, buffer->outcomes.data + at, sizeof *out);
        if (out->index == index)
            return ERR_NONE;
    }
    return ERR_NOT_FOUND;
}

static inline enum err find_outcome(void *owner, uint64_t index, struct outcome *out)
{
    struct node *node = owner;
    enum err err = find_waiting(&node->flush, index, out);
    return err == ERR_NOT_FOUND ? state_find_outcome(&node->state, index, out) : err;
}

static inline void begin_part(struct node *node, uint32_t part)
{
    char name[SEGMENT_NAME_MAX];
    segment_name(part + 1, 77 + part, name);
    char directory[sizeof node->directory]; /* or gcc 12 fears at -O3 that it overlaps the path */
    memcpy(directory, node->directory, sizeof directory);
    snprintf(node->paths[part], sizeof node->paths[part], "%s/%s", directory, name);
    node->files[part] = bytes_zeroed(1, sizeof *node->files[part]);
    CHECK(segment_open(node->files[part], node->paths[part]) == ERR_NONE);
    segment_set_add(&node->segments, node->paths[part], node->kit.last + 1);
}

static inline void write_buffer(struct state_buffer *buffer, struct state *state, uint64_t keep)
{
    CHECK(state_buffer_write(buffer, state, keep) == ERR_NONE);
    state_buffer_clear(buffer);
}

static inline void write_state(struct node *node)
{
    const struct segment_handle *open = segment_set_first_unindexed(&node->segments);
    write_buffer(&node->flush, &node->state, open ? open->first : 0);
}

static inline void take_into(struct state_buffer *buffer, const struct effect *effect)
{
    struct effect_changes changes;
    if (!state_buffer_add_effect(buffer, effect) || !effect_has_changes(effect))
        return;
    effect_changes_begin(&changes, effect);
    while (effect_changes_next(&changes))
        state_buffer_add_change(buffer, &changes);
    CHECK(effect_changes_end(&changes) == ERR_NONE);
}

static inline void take(struct node *node, struct span record, uint32_t part)
{
    const struct apply_source source = {.outcome = find_outcome, .owner = node};
    struct segment *segment = node->files[part];
    struct bytes effects = {0};
    struct entry entry;
    struct effect effect;
    if (!node->filling)
        CHECK(store_begin(&segment->store) == ERR_NONE);
    CHECK(segment_append(segment, record) == ERR_NONE);
    if (!node->filling)
        CHECK(store_commit(&segment->store) == ERR_NONE);
    CHECK(entry_decode(record, &entry) == ERR_NONE);
    CHECK(apply_entry(&node->apply, &entry, &source, &effects) == ERR_NONE);
    struct span rest = bytes_span(&effects);
    while (effect_next(&rest, &effect)) {
        take_into(&node->flush, &effect);
        if (effect_has_changes(&effect))
            CHECK(segment_set_add_changes(&node->segments, &effect) == ERR_NONE);
    }
    state_buffer_set_mark(&node->flush, &node->apply.at);
    segment_set_advance(&node->segments, entry.index);
    bytes_close(&effects);
}

/* Entry n: a noop each 10, a duplicate each 7, else 1-3 changes; "rare" only in part 2. */
static inline void add_entry(struct node *node, uint32_t part)
{
    uint64_t n = node->kit.last + 1;
    const char *tag = n % 3 == 0 ? "third" : n == 2 * PART_ENTRIES + 3 ? "rare" : NULL;
    if (tag == NULL && n % 11 > 4 && n % 11 < 7)
        tag = n % 11 == 5 ? "odd/one" : "odd/two";
    char data[32];
    snprintf(data, sizeof data, "data %u", (unsigned)n);
    if (n % 10 == 0)
        take(node, kit_noop(&node->kit), part);
    else if (n % 7 == 0)
        take(node, kit_put(&node->kit, 1, 1, 1, NULL, "data 1"), part);
    else
        take(node, kit_put(&node->kit, n, 1, (uint32_t)(n == 1 ? 1 : 1 + n % 3), tag, data), part);
}

static inline void node_open(struct node *node, uint32_t parts)
{
    const struct recovered nothing = {.first_index = 1};
    uint8_t key[16] = {9};
    struct apply_mark mark = {0};
    *node = (struct node){.kit = {.term = 1, .ts = 1000}};
    strcpy(node->directory, "/tmp/tagindex_test_XXXXXX");
    CHECK(mkdtemp(node->directory) != NULL);
    snprintf(node->state_path, sizeof node->state_path, "%s/state.db", node->directory);
    CHECK(state_open(&node->state, node->state_path) == ERR_NONE);
    CHECK(segment_set_open(&node->segments, &nothing) == ERR_NONE);
    apply_open(&node->apply, key);
    state_buffer_open(&node->flush, key, &mark);
    for (uint32_t part = 0; part < parts; part++) {
        begin_part(node, part);
        node->filling = true;
        CHECK(store_begin(&node->files[part]->store) == ERR_NONE);
        for (uint32_t i = 0; i < PART_ENTRIES; i++)
            add_entry(node, part);
        CHECK(store_commit(&node->files[part]->store) == ERR_NONE);
        node->filling = false;
        if (part % 2 == 0)
            write_state(node);
    }
}

static inline void node_close(struct node *node)
{
    char command[128];
    for (uint32_t part = 0; part < PARTS; part++)
        segment_free(node->files[part]);
    apply_close(&node->apply);
    kit_close(&node->kit);
    sealer_close(&node->sealer);
    segment_set_close(&node->segments);
    state_buffer_close(&node->flush);
    state_close(&node->state);
    bytes_close(&node->buffers.rows);
    bytes_close(&node->buffers.records);
    snprintf(command, sizeof command, "rm -rf %s", node->directory);
    CHECK(system(command) == 0);
}

/* Hands over and seals every complete part. */
static inline void seal_all(struct node *node)
{
    write_state(node);
    for (uint32_t part = 0; part + 1 < PARTS && node->files[part + 1] != NULL; part++) {
        if (node->files[part] == NULL)
            continue;
        CHECK(segment_set_take_writer(&node->segments, node->files[part]));
        node->files[part] = NULL;
    }
    uint32_t steps = 0;
    while (sealer_due(&node->sealer, &node->segments, node->apply.at.index, 1000)) {
        CHECK(sealer_step(&node->sealer, &node->segments, 1000) == ERR_NONE);
        CHECK(++steps < 100);
    }
}

/* What recovery would find. */
static inline struct recovered node_found(struct node *node, struct recovered_segment files[PARTS])
{
    struct recovered found = {.segments = files, .first_index = 1};
    for (uint32_t part = 0; part < PARTS && node->paths[part][0]; part++) {
        char index[160];
        snprintf(index, sizeof index, "%s.index", node->paths[part]);
        const struct segment_handle *was = node->segments.handles[part];
        files[part] = (struct recovered_segment){
            .path = node->paths[part],
            .number = part + 1,
            .first = was->first,
            .last = was->last < node->kit.last ? was->last : node->kit.last,
            .sealed = node->files[part] == NULL,
            .indexed = access(index, F_OK) == 0};
        found.segment_count = part + 1;
        found.last_index = files[part].last;
    }
    return found;
}

/* Forgets all that is in memory and opens the files again. */
static inline enum err restart(struct node *node)
{
    struct recovered_segment files[PARTS] = {0};
    struct recovered found = node_found(node, files);
    struct apply_mark mark;
    segment_set_close(&node->segments);
    state_close(&node->state);
    CHECK(state_open(&node->state, node->state_path) == ERR_NONE);
    CHECK(state_read_mark(&node->state, &mark) == ERR_NONE);
    CHECK(segment_set_open(&node->segments, &found) == ERR_NONE);
    return index_rebuild(&node->segments, &node->state, &mark, NULL);
}

/* Flips a bit of each `find` in a file: SQLite leaves old copies of a row behind. */
static inline void node_damage(const char *path, const char *find)
{
    static char content[1 << 20];
    FILE *file = fopen(path, "r+b");
    CHECK(file != NULL);
    size_t size = fread(content, 1, sizeof content, file);
    char *at = memmem(content, size, find, strlen(find));
    CHECK(at != NULL);
    for (; at != NULL; at = memmem(content, size, find, strlen(find)))
        *at ^= 1;
    rewind(file);
    CHECK(fwrite(content, 1, size, file) == size);
    CHECK(fclose(file) == 0);
}

/* ---- reading -------------------------------------------------------------------------------- */

static inline enum err first_use(void *owner, struct span tag, uint64_t *id)
{
    struct node *node = owner;
    struct state_tag known;
    TRY(state_buffer_find_tag(&node->flush, &node->state, tag, &known));
    *id = known.first;
    return ERR_NONE;
}

static inline enum err newest_of(void *owner, struct span key, uint64_t *id)
{
    struct node *node = owner;
    struct state_key row;
    TRY(collection_find(&node->flush.collection, &node->state.keys, key, &row));
    *id = row.id;
    return ERR_NONE;
}

static inline uint64_t ticking_clock_us(void)
{
    static uint64_t now_us;
    return now_us += 1000;
}

static inline struct query_timer *start_timer(struct node *node)
{
    query_timer_start(&node->timer, ticking_clock_us, 1000 * node->patience);
    return node->patience > 0 ? &node->timer : NULL;
}

static inline const struct message_page *ask(struct node *node, struct message_read read,
                                             const char *tag)
{
    const struct query_callbacks calls = {.first_use = first_use,
                                          .newest_of_key = newest_of,
                                          .timer = start_timer(node),
                                          .owner = node};
    if (tag != NULL)
        read.tags.at[read.tags.count++] = SPAN_TEXT(tag);
    query_read(&node->segments, &calls, &read, &node->buffers, &node->page.page);
    return &node->page.page;
}

/* The ids of a page, each row checked. */
static inline uint32_t ids_of(const struct message_page *page, uint64_t *ids)
{
    struct span rest = page->rows, row, hash;
    struct change change;
    uint32_t count = 0;
    uint64_t ts;
    while (rest.size > 0) {
        CHECK(wire_take(&rest, &row));
        CHECK(change_row_decode(row, &ids[count++], &ts, &hash, &change) == ERR_NONE);
    }
    CHECK(count == page->count);
    return count;
}

#endif
