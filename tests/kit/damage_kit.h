/* damage_kit.h - a log of four parts, three of them sealed, in which bits are flipped, and
 * another server that gives what is damaged. */
#ifndef TESTS_KIT_DAMAGE_KIT_H
#define TESTS_KIT_DAMAGE_KIT_H

#include "protocol/message.h"
#include "protocol/net/link.h"

static enum err kit_on_repair_at(void *owner, uint32_t neighbour, const struct message *message);
#ifndef KIT_STATE_HANDLERS
#define KIT_STATE_HANDLERS ON(MEND_AT, kit_on_repair_at)
#endif

#include "tests/kit/threads_kit.h"
#include "tests/kit/test.h"

enum { PART_ENTRIES = 500, PARTS = 4 };

static uint64_t repair_from, repair_to, repair_replies;

static inline enum err kit_on_repair_at(void *owner, uint32_t neighbour,
                                        const struct message *message)
{
    repair_from = message->mend_at.from;
    repair_to = message->mend_at.to;
    repair_replies++;
    return ERR_NONE;
}

/* Gives the state thread records (or none), and takes what it wants. */
static inline void send_entries(struct kit_threads *threads, struct span entries)
{
    struct message message = {.type = MESSAGE_MEND, .mend.entries = entries};
    uint64_t before = repair_replies;
    CHECK(link_send(&threads->to_state, 0, &message) == ERR_NONE);
    KIT_WAIT(threads, repair_replies > before);
}

/* Does the state thread want records of another server by now? */
static inline bool needs_entries(struct kit_threads *threads)
{
    send_entries(threads, SPAN(NULL, 0));
    return repair_from != 0;
}

static inline void store_entries(struct kit_threads *threads, struct log_kit *kit)
{
    size_t from = kit->records.size;
    for (uint64_t i = 0; i < PART_ENTRIES; i++) {
        char data[64];
        snprintf(data, sizeof data, "this is change number %06u", (unsigned)kit->last + 1);
        kit_put(kit, kit->last + 1, 1, 1, "t", data);
    }
    kit_store(threads, SPAN(kit->records.data + from, kit->records.size - from));
    kit_commit(threads, kit->last, 1);
    KIT_WAIT(threads, threads->applied == kit->last);
}

/* Four parts of which three are sealed. */
static inline void fill_node(struct kit_threads *threads, struct log_kit *kit)
{
    char index[160];
    *kit = (struct log_kit){.term = 1, .ts = 1000};
    kit_start(threads);
    for (uint32_t part = 0; part < PARTS; part++) {
        if (part > 0)
            kit_roll(threads);
        store_entries(threads, kit);
    }
    snprintf(index, sizeof index, "%s.index", threads->paths[PARTS - 2]);
    KIT_WAIT(threads, access(index, F_OK) == 0);
}

static inline void open_filled_node(struct kit_threads *threads, struct log_kit *kit)
{
    kit_threads_open(threads);
    fill_node(threads, kit);
}

static inline void close_node(struct kit_threads *threads, struct log_kit *kit)
{
    kit_close(kit);
    kit_threads_close(threads);
}

/* Flips a bit of a text, wherever it stands in the file. False: it is not in it. */
static inline bool flip(const char *path, const char *text)
{
    FILE *file = fopen(path, "r+b");
    struct bytes all = {0};
    bool found = false;
    if (file == NULL)
        return false;
    for (int byte = fgetc(file); byte != EOF; byte = fgetc(file))
        bytes_append(&all, &(uint8_t){(uint8_t)byte}, 1);
    uint8_t *at = all.size ? memmem(all.data, all.size, text, strlen(text)) : NULL;
    for (; at != NULL; found = true) {
        fseek(file, (long)(at - all.data) + 2, SEEK_SET);
        fputc(at[2] ^ 4, file);
        at = memmem(at + 1, all.size - (size_t)(at + 1 - all.data), text, strlen(text));
    }
    fclose(file);
    bytes_close(&all);
    return found;
}

static inline bool is_there(const char *path, const char *suffix)
{
    char name[256];
    snprintf(name, sizeof name, "%s%s", path, suffix);
    return access(name, F_OK) == 0;
}

static inline struct span records_of(const struct log_kit *kit, uint64_t first, uint64_t last)
{
    struct span rest = bytes_span(&kit->records), record;
    const uint8_t *begin = NULL, *end = NULL;
    while (entry_next(&rest, &record)) {
        if (entry_index_of(record) == first)
            begin = record.data;
        if (entry_index_of(record) <= last)
            end = record.data + record.size;
    }
    return SPAN(begin, (size_t)(end - begin));
}

static inline bool can_read(struct kit_threads *threads, uint64_t id)
{
    struct message_read read = {.since = id - 1, .exact = true};
    const struct message_page *page = kit_read(threads, read, NULL);
    if (page->error.size > 0) {
        CHECK(span_is(page->error, "E_CORRUPT"));
        CHECK(page->rows.size == 0); /* never a wrong byte */
        return false;
    }
    return page->count == 1;
}

#endif
