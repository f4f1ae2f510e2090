#include "api/core/presence.h"

#include "protocol/tables/consumer_listing.h"
#include "protocol/tables/consumer_reports.h"

enum { GAP_MS = 5000 };

/* A client's limit on watcher names is its limit on consumers multiplied by this factor. The extra
 * room is needed because rejected watchers, and watchers that have just been replaced, send
 * heartbeats too. */
enum { NAMES_PER_CONSUMER = 2 };

struct presence_sender {
    struct hash_link link;
    struct hash_table names; /* this sender's watcher names, least recently heard first */
    uint8_t name[];
};

struct presence_process {
    uint64_t id, first_ms, last_ms;
};

struct presence_name {
    uint64_t id;
    struct span name; /* follows `next` in the same allocation */
    uint8_t *prefix;
    struct presence_sender *sender;
    struct hash_link in_all, in_sender;
    struct presence_process processes[PRESENCE_PROCESSES_MAX]; /* most recently heard first */
    uint32_t process_count, levels, prefix_size;
    struct presence_name *next[];
};

/* ---- the order of names ---------------------------------------------------------------------- */

/* Returns the first entry whose name does not sort before `name`, or NULL. */
static struct presence_name *seek(const struct presence *presence, struct span name)
{
    struct presence_name *const *next = presence->first;
    for (uint32_t level = PRESENCE_LEVELS; level-- > 0;)
        while (next[level] != NULL && span_compare(next[level]->name, name) < 0)
            next = next[level]->next;
    return next[0];
}

/* Adds the entry to the skip list, or removes it if it is there. */
static void toggle_order(struct presence *presence, struct presence_name *entry)
{
    struct presence_name **next = presence->first;
    for (uint32_t level = PRESENCE_LEVELS; level-- > 0;) {
        while (next[level] != NULL && span_compare(next[level]->name, entry->name) < 0)
            next = next[level]->next;
        if (next[level] == entry) {
            next[level] = entry->next[level];
        } else if (level < entry->levels) {
            entry->next[level] = next[level];
            next[level] = entry;
        }
    }
}

/* ---- entries --------------------------------------------------------------------------------- */

static void link_newest(struct presence *presence, struct presence_name *entry)
{
    const struct span id = SPAN(&entry->id, sizeof entry->id);
    hash_table_add(&presence->names, &entry->in_all, id, entry);
    hash_table_add(&entry->sender->names, &entry->in_sender, id, entry);
}

static void unlink_entry(struct presence *presence, struct presence_name *entry)
{
    hash_table_remove(&presence->names, &entry->in_all);
    hash_table_remove(&entry->sender->names, &entry->in_sender);
}

static void remove_entry(struct presence *presence, struct presence_name *entry)
{
    struct presence_sender *sender = entry->sender;
    toggle_order(presence, entry);
    unlink_entry(presence, entry);
    bytes_free(entry->prefix);
    bytes_free(entry);
    if (sender->names.count > 0)
        return;
    hash_table_remove(&presence->senders, &sender->link);
    bytes_free(sender);
}

static struct presence_sender *get_sender(struct presence *presence, struct span name)
{
    struct presence_sender *sender = hash_table_find(&presence->senders, name);
    if (sender != NULL)
        return sender;
    sender = bytes_zeroed(1, sizeof *sender + name.size);
    if (name.size > 0)
        memcpy(sender->name, name.data, name.size);
    hash_table_add(&presence->senders, &sender->link, SPAN(sender->name, name.size), sender);
    return sender;
}

static struct presence_name *add_entry(struct presence *presence,
                                       const struct presence_heartbeat *heartbeat)
{
    uint64_t id = hash_keyed(presence->key, heartbeat->name);
    uint32_t levels = 1;
    for (uint64_t bits = id; levels < PRESENCE_LEVELS && bits % 4 == 0; bits /= 4)
        levels++;
    struct presence_name *entry = bytes_zeroed(
        1, sizeof *entry + levels * sizeof(struct presence_name *) + heartbeat->name.size);
    memcpy(entry->next + levels, heartbeat->name.data, heartbeat->name.size);
    entry->name = SPAN(entry->next + levels, heartbeat->name.size);
    entry->id = id;
    entry->levels = levels;
    entry->sender = get_sender(presence, heartbeat->sender);
    toggle_order(presence, entry);
    return entry;
}

/* Removes the least recently heard entry of `names` if it has been silent for `silent_ms`. Returns
 * false if nothing was removed. */
static bool remove_silent(struct presence *presence, const struct hash_table *names,
                          uint64_t silent_ms, uint64_t now_ms)
{
    struct presence_name *oldest = hash_table_oldest(names);
    if (oldest == NULL || now_ms < oldest->processes[0].last_ms + silent_ms)
        return false;
    remove_entry(presence, oldest);
    return true;
}

/* Makes room for a new name, and returns false if that fails. If the whole table is full, the name
 * is dropped through no fault of its sender. In that case `since_ms` is reset to show that this
 * node has missed a heartbeat. Otherwise clients would conclude from the missing name that the
 * watcher is silent. */
static bool make_room(struct presence *presence, const struct presence_heartbeat *heartbeat,
                      uint64_t now_ms)
{
    const struct presence_sender *sender = hash_table_find(&presence->senders, heartbeat->sender);
    uint64_t limit = NAMES_PER_CONSUMER * min_u64(heartbeat->limit, CONSUMER_SET_MAX);
    if (sender != NULL && sender->names.count >= limit)
        return remove_silent(presence, &sender->names, PRESENCE_SILENT_MS, now_ms);
    if (presence->names.count >= PRESENCE_NAMES_KEPT)
        remove_silent(presence, &presence->names, PRESENCE_FORGET_MS, now_ms);
    if (presence->names.count < presence->names_max ||
        remove_silent(presence, &presence->names, PRESENCE_SILENT_MS, now_ms))
        return true;
    presence->since_ms = now_ms;
    return false;
}

/* Copies the prefix into a plain allocation, because a struct bytes would double the size of an
 * entry. */
static void note_prefix(struct presence_name *entry, struct span prefix)
{
    if (prefix.size > entry->prefix_size)
        entry->prefix = bytes_resize(entry->prefix, prefix.size, 1);
    if (prefix.size > 0)
        memcpy(entry->prefix, prefix.data, prefix.size);
    entry->prefix_size = (uint32_t)prefix.size;
}

static void note_process(struct presence_name *entry, uint64_t id, uint64_t now_ms)
{
    uint32_t slot = 0;
    while (slot < entry->process_count && entry->processes[slot].id != id)
        slot++;
    uint64_t first_ms = slot < entry->process_count ? entry->processes[slot].first_ms : now_ms;
    if (slot == PRESENCE_PROCESSES_MAX)
        slot--;
    else if (slot == entry->process_count)
        entry->process_count++;
    memmove(entry->processes + 1, entry->processes, slot * sizeof *entry->processes);
    entry->processes[0] = (struct presence_process){id, first_ms, now_ms};
}

/* ---- pages ----------------------------------------------------------------------------------- */

static const struct presence_name *
first_of_page(const struct presence *presence, const struct presence_query *query, struct span stem)
{
    const struct presence_name *entry = hash_table_find(&presence->names, query->resume);
    if (entry != NULL && span_compare(entry->name, query->after) > 0)
        return entry;
    entry = seek(presence, span_compare(stem, query->after) > 0 ? stem : query->after);
    return entry != NULL && span_equal(entry->name, query->after) ? entry->next[0] : entry;
}

static bool is_visible(const struct presence_query *query, const struct presence_name *entry)
{
    return query->readable == NULL || consumers_is_owned(entry->name, query->owner) ||
           key_prefixes_cover(query->readable, SPAN(entry->prefix, entry->prefix_size));
}

static void encode_rows(const struct presence_name *entry, uint64_t now_ms,
                        struct presence_page *page)
{
    for (uint32_t i = 0; i < entry->process_count; i++, page->count++) {
        const struct presence_process *process = &entry->processes[i];
        wire_pack_map(&page->rows, 4);
        wire_pack_text(&page->rows, SPAN_TEXT("name"));
        wire_pack_text(&page->rows, entry->name);
        wire_pack_counter(&page->rows, "process", process->id);
        wire_pack_counter(&page->rows, "age_ms", now_ms - process->last_ms);
        wire_pack_counter(&page->rows, "known_ms", now_ms - process->first_ms);
    }
}

/* ---- public ---------------------------------------------------------------------------------- */

void presence_open(struct presence *presence, const uint8_t key[HASH_KEY_SIZE], uint64_t now_ms)
{
    *presence =
        (struct presence){.since_ms = now_ms, .tick_ms = now_ms, .names_max = PRESENCE_NAMES_MAX};
    memcpy(presence->key, key, sizeof presence->key);
}

void presence_close(struct presence *presence)
{
    while (presence->names.count > 0)
        remove_entry(presence, hash_table_oldest(&presence->names));
}

void presence_tick(struct presence *presence, uint64_t now_ms)
{
    if (now_ms >= presence->tick_ms + GAP_MS)
        presence->since_ms = now_ms;
    presence->tick_ms = now_ms;
}

void presence_hear(struct presence *presence, const struct presence_heartbeat *heartbeat,
                   uint64_t now_ms)
{
    if (!consumer_reports_is_name(heartbeat->name) ||
        !consumers_is_owned(heartbeat->name, heartbeat->sender))
        return;
    struct presence_name *entry = seek(presence, heartbeat->name);
    if (entry != NULL && span_equal(entry->name, heartbeat->name))
        unlink_entry(presence, entry);
    else if (make_room(presence, heartbeat, now_ms))
        entry = add_entry(presence, heartbeat);
    else
        return;
    link_newest(presence, entry);
    note_prefix(entry, heartbeat->prefix);
    note_process(entry, heartbeat->process, now_ms);
}

void presence_list(const struct presence *presence, const struct presence_query *query,
                   uint64_t now_ms, struct presence_page *page)
{
    const struct span stem = consumer_listing_stem(query->pattern);
    const struct presence_name *entry = first_of_page(presence, query, stem);
    uint64_t room =
        query->limit > 0 ? min_u64(query->limit, PRESENCE_PAGE_NAMES_MAX) : PRESENCE_PAGE_NAMES_MAX;
    for (size_t steps = 0; entry != NULL && span_starts_with(entry->name, stem);
         entry = entry->next[0]) {
        if (steps++ >= PRESENCE_PAGE_STEPS_MAX) {
            page->resume = SPAN(&entry->id, page->count == 0 ? sizeof entry->id : 0);
            return;
        }
        if (!is_visible(query, entry))
            continue;
        /* Count the cost of matching, which may scan the name once for each character of the
         * pattern after its literal prefix (`stem`). */
        steps += query->pattern.size - stem.size;
        if (!consumer_listing_matches(query->pattern, entry->name))
            continue;
        if (room-- == 0)
            return;
        encode_rows(entry, now_ms, page);
    }
    page->at_end = true;
}
