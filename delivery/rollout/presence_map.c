#include "delivery/rollout/presence_map.h"

#include "common/text.h"

/* At most PROCESSES_MAX processes are recorded for each consumer name. */
enum { NO_PROCESS = UINT32_MAX, PROCESSES_MAX = 64 };

/* The processes that use the same consumer name form a linked list. The map's `newest` holds the
 * list heads, indexed by the name's number in `names`. */
struct process {
    uint64_t id, age_ms, known_ms;
    uint32_t next;
};

static struct process *process_at(const struct presence_map *presence, uint32_t number)
{
    return number != NO_PROCESS ? (struct process *)presence->processes.data + number : NULL;
}

static uint32_t *newest_of(const struct presence_map *presence, uint32_t name)
{
    return (uint32_t *)presence->newest.data + name;
}

static bool have_overlapped(const struct process *one, const struct process *other)
{
    uint64_t age_ms = max_u64(one->age_ms, other->age_ms);
    return age_ms < PRESENCE_POLLING_MS &&
           sub_or_zero(min_u64(one->known_ms, other->known_ms), age_ms) >= PRESENCE_OVERLAP_MS;
}

static bool has_twin(const struct presence_map *presence, const struct process *first,
                     const struct process *process)
{
    for (const struct process *at = first; at != NULL; at = process_at(presence, at->next))
        if (at != process && have_overlapped(at, process))
            return true;
    return false;
}

void presence_map_add(struct presence_map *presence, const char *name, uint64_t process,
                      uint64_t age_ms, uint64_t known_ms)
{
    uint32_t number = string_table_add(&presence->names, SPAN_TEXT(name)), count = 0;
    if (number == presence->newest.size / sizeof(uint32_t))
        bytes_append(&presence->newest, &(uint32_t){NO_PROCESS}, sizeof(uint32_t));
    uint32_t *newest = newest_of(presence, number);
    struct process *at = process_at(presence, *newest);
    for (; at != NULL && at->id != process; at = process_at(presence, at->next))
        count++;
    if (at == NULL && count >= PROCESSES_MAX)
        at = process_at(presence, *newest);
    if (at != NULL) {
        at->age_ms = min_u64(at->age_ms, age_ms);
        at->known_ms = max_u64(at->known_ms, known_ms);
        return;
    }
    const struct process added = {process, age_ms, known_ms, *newest};
    *newest = (uint32_t)(presence->processes.size / sizeof added);
    bytes_append(&presence->processes, &added, sizeof added);
}

void presence_map_add_gap(struct presence_map *presence, const char *member, const char *reason)
{
    if (presence->gap_count == COUNT_OF(presence->gaps))
        return;
    struct presence_gap *gap = &presence->gaps[presence->gap_count++];
    span_to_string(gap->member, sizeof gap->member, SPAN_TEXT(member));
    gap->reason = reason;
}

struct presence_contact presence_map_find(const struct presence_map *presence, const char *name)
{
    struct presence_contact contact = {.age_ms = UINT64_MAX};
    uint32_t number = string_table_find(&presence->names, SPAN_TEXT(name));
    if (number == STRING_TABLE_NONE)
        return contact;
    const struct process *first = process_at(presence, *newest_of(presence, number));
    for (const struct process *at = first; at != NULL; at = process_at(presence, at->next)) {
        contact.age_ms = min_u64(contact.age_ms, at->age_ms);
        contact.processes += has_twin(presence, first, at);
    }
    if (contact.processes == 0 && contact.age_ms < PRESENCE_SILENT_MS)
        contact.processes = 1;
    return contact;
}

void presence_map_close(struct presence_map *presence)
{
    string_table_close(&presence->names);
    bytes_close(&presence->newest);
    bytes_close(&presence->processes);
    *presence = (struct presence_map){0};
}
