#include "delivery/format/release_roster.h"

#include "common/json_out.h"
#include "common/json_scan.h"
#include "common/text.h"

#include <stdlib.h>

/* ---- ranges ---------------------------------------------------------------------------------- */

static int compare_place(const void *place, const void *element)
{
    const struct release_range *range = element;
    uint64_t wanted = *(const uint64_t *)place;
    return wanted < range->first ? -1 : wanted - range->first >= range->count;
}

static const struct release_range *find_range(const struct release_plan *plan, uint64_t place)
{
    if (plan->range_count == 0)
        return NULL;
    return bsearch(&place, plan->ranges, plan->range_count, sizeof *plan->ranges, compare_place);
}

/* Returns true if a machine with this role must appear in the stored lists. Waiting and dropped
 * machines may be missing unless the plan is running. The reason is that the publisher, after
 * asking again which machines are ready, rewrites the lists before it rewrites the plan. In
 * between, the stored plan refers to these machines by old positions that the new lists no longer
 * contain. */
static bool must_be_listed(const struct release_plan *plan, enum release_role role)
{
    bool is_called = role == RELEASE_ROLE_WAITING || role == RELEASE_ROLE_DROPPED;
    return !is_called || plan->state == RELEASE_STATE_RUNNING;
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Checks that `list` belongs to this release, and finds its "places" object. A list is {"id":
 * "...", "places": {"NAME": PLACE, ...}}. */
static bool open_list(const struct release_plan *plan, struct span list, struct span *places)
{
    struct json_fault fault;
    struct span name, id, object = json_check(list, &fault) ? json_trim(list) : SPAN("", 0);
    return span_starts_with(object, SPAN_TEXT("{")) && json_next_member(&object, &name, &id) &&
           id.data[0] == '"' && span_is(SPAN(id.data + 1, id.size - 2), plan->id) &&
           json_next_member(&object, &name, places) && places->data[0] == '{';
}

/* Reads the next machine of a list, skipping entries whose position is not in any of the plan's
 * ranges. */
static bool next_member(const struct release_plan *plan, struct span *places,
                        struct release_machine *machine)
{
    SCOPED(bytes) text = {0};
    struct span name, value;
    while (json_next_member(places, &name, &value)) {
        uint64_t place = 0;
        const struct release_range *range =
            parse_u64(value, &place) ? find_range(plan, place) : NULL;
        bytes_clear(&text);
        if (range == NULL || !json_decode_text(name, &text))
            continue;
        *machine = (struct release_machine){
            .stage = range->stage, .role = range->role, .place = (uint32_t)place};
        if (span_to_string(machine->name, sizeof machine->name, bytes_span(&text)))
            return true;
    }
    return false;
}

/* ---- the public functions -------------------------------------------------------------------- */

uint32_t release_roster_list_count(size_t known)
{
    if (known <= RELEASE_INLINE_MAX)
        return 0;
    return (uint32_t)min_u64(known / RELEASE_LIST_NAMES, RELEASE_LISTS_MAX);
}

uint32_t release_roster_list_of(const struct release_plan *plan, const char *name)
{
    return (uint32_t)(hash_short(SPAN_TEXT(name)) % plan->list_count);
}

void release_roster_encode_lists(const struct release_plan *plan, struct bytes *lists)
{
    struct json_out *jsons = bytes_zeroed(plan->list_count, sizeof *jsons);
    for (uint32_t i = 0; i < plan->list_count; i++) {
        jsons[i].to = &lists[i];
        json_out_begin(&jsons[i], NULL, '{');
        json_out_string(&jsons[i], "id", plan->id);
        json_out_begin(&jsons[i], "places", '{');
    }
    for (size_t i = 0; i < plan->machine_count; i++) {
        const struct release_machine *machine = &plan->machines[i];
        json_out_number(&jsons[release_roster_list_of(plan, machine->name)], machine->name,
                        machine->place);
    }
    for (uint32_t i = 0; i < plan->list_count; i++) {
        json_out_end(&jsons[i], '}');
        json_out_end(&jsons[i], '}');
    }
    bytes_free(jsons);
}

bool release_roster_add_list(struct release_plan *plan, struct span list)
{
    struct release_machine machine;
    struct span places;
    if (!open_list(plan, list, &places))
        return false;
    while (next_member(plan, &places, &machine))
        *release_plan_add_machine(plan, SPAN("", 0), 0) = machine;
    return true;
}

bool release_roster_unpack(struct release_plan *plan)
{
    uint64_t expected = 0, found = 0;
    for (size_t i = 0; i < plan->range_count; i++)
        expected += must_be_listed(plan, plan->ranges[i].role) ? plan->ranges[i].count : 0;
    for (size_t i = 0; i < plan->machine_count; i++)
        found += must_be_listed(plan, plan->machines[i].role);
    if (found != expected) {
        plan->machine_count = 0;
        return false;
    }
    plan->range_count = 0;
    release_plan_sort_machines(plan);
    return true;
}

bool release_roster_needs_list(const struct release_plan *plan, const struct release_place *place)
{
    return plan->range_count > 0 &&
           (strcmp(place->id, plan->id) != 0 ||
            (place->last_place != plan->last_place && find_range(plan, place->place) == NULL));
}

bool release_roster_locate(const struct release_plan *plan, struct span list, const char *name,
                           struct release_place *place)
{
    struct release_machine machine;
    struct span places;
    if (!open_list(plan, list, &places))
        return false;
    *place = (struct release_place){.last_place = plan->last_place};
    memcpy(place->id, plan->id, sizeof place->id);
    while (next_member(plan, &places, &machine))
        if (strcmp(machine.name, name) == 0)
            place->place = machine.place;
    return true;
}

bool release_roster_find(const struct release_plan *plan, const struct release_place *place,
                         struct release_machine *machine)
{
    const struct release_range *range = find_range(plan, place->place);
    if (range == NULL || strcmp(place->id, plan->id) != 0)
        return false;
    *machine =
        (struct release_machine){.stage = range->stage, .role = range->role, .place = place->place};
    return true;
}
