#include "delivery/format/release_roster.h"

#include "common/json_out.h"
#include "common/json_scan.h"
#include "common/text.h"

#include <stdlib.h>

enum { STAGE_ZERO = '@', UNUSED = '-' };

static const char role_letters[] = {
    [RELEASE_ROLE_WAITING] = 'w', [RELEASE_ROLE_ADMITTED] = 'a',  [RELEASE_ROLE_UNAFFECTED] = 'u',
    [RELEASE_ROLE_DROPPED] = 'd', [RELEASE_ROLE_WITHDRAWN] = 'x', [RELEASE_ROLE_LEFT] = 'l'};

/* ---- ranges ---------------------------------------------------------------------------------- */

static int compare_firsts(const void *one, const void *other)
{
    uint32_t a = ((const struct release_range *)one)->first;
    uint32_t b = ((const struct release_range *)other)->first;
    return (a > b) - (a < b);
}

/* Returns the number of ranges, of which `ranges` has room for one for each member. */
static size_t gather_ranges(const struct release_plan *plan, struct release_range *ranges)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->member_count; i++)
        ranges[i] = (struct release_range){plan->members[i].place, 1, plan->members[i].stage,
                                           plan->members[i].role};
    qsort(ranges, plan->member_count, sizeof *ranges, compare_firsts);
    for (size_t i = 0; i < plan->member_count; i++) {
        struct release_range *last = &ranges[sub_or_zero(count, 1)];
        if (count > 0 && last->first + last->count == ranges[i].first &&
            last->stage == ranges[i].stage && last->role == ranges[i].role)
            last->count++;
        else
            ranges[count++] = ranges[i];
    }
    return count;
}

static void encode_range(uint32_t stage, char letter, uint32_t count, struct bytes *out)
{
    char digits[U64_DIGITS_MAX];
    bytes_append(out, (char[]){(char)(STAGE_ZERO + stage), letter}, 2);
    if (count > 1)
        bytes_append(out, digits, format_u64(count, digits));
}

static void encode_ranges(const struct release_range *ranges, size_t count, struct bytes *out)
{
    uint32_t next = 1;
    for (const struct release_range *range = ranges; range < ranges + count; range++) {
        if (range->first > next)
            encode_range(0, UNUSED, range->first - next, out);
        encode_range(range->stage, role_letters[range->role], range->count, out);
        next = range->first + range->count;
    }
}

/* Returns 0 if the number is not valid. */
static uint64_t take_count(struct span *rest)
{
    uint64_t count = 1;
    size_t size = 0;
    while (size < rest->size && rest->data[size] >= '0' && rest->data[size] <= '9')
        size++;
    if (size > 0 && !parse_u64(SPAN(rest->data, size), &count))
        return 0;
    *rest = SPAN(rest->data + size, rest->size - size);
    return count;
}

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

/* The lists of a call that was about to end no longer have the old places of those it has called.
 */
static bool must_be_listed(const struct release_plan *plan, enum release_role role)
{
    bool is_called = role == RELEASE_ROLE_WAITING || role == RELEASE_ROLE_DROPPED;
    return !is_called || plan->state == RELEASE_RUNNING;
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* A list is {"id": "...", "places": {"NAME": PLACE, ...}}. */
static bool open_list(const struct release_plan *plan, struct span list, struct span *places)
{
    struct json_fault fault;
    struct span name, id, object = json_check(list, &fault) ? json_trim(list) : SPAN("", 0);
    return span_starts_with(object, SPAN_TEXT("{")) && json_next_member(&object, &name, &id) &&
           id.data[0] == '"' && span_is(SPAN(id.data + 1, id.size - 2), plan->id) &&
           json_next_member(&object, &name, places) && places->data[0] == '{';
}

/* Skips the places that the plan does not use. */
static bool next_member(const struct release_plan *plan, struct span *places,
                        struct release_member *member)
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
        *member = (struct release_member){
            .stage = range->stage, .role = range->role, .place = (uint32_t)place};
        if (span_to_string(member->name, sizeof member->name, bytes_span(&text)))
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

void release_roster_encode_ranges(const struct release_plan *plan, struct bytes *out)
{
    if (plan->range_count > 0) {
        encode_ranges(plan->ranges, plan->range_count, out);
        return;
    }
    struct release_range *ranges = bytes_zeroed(plan->member_count + 1, sizeof *ranges);
    encode_ranges(ranges, gather_ranges(plan, ranges), out);
    bytes_free(ranges);
}

bool release_roster_decode_ranges(struct release_plan *plan, struct span text)
{
    plan->ranges = bytes_zeroed(text.size / 2 + 1, sizeof *plan->ranges);
    for (uint64_t used = 0; text.size >= 2;) {
        uint32_t stage = (uint32_t)text.data[0] - STAGE_ZERO;
        const char *letter = memchr(role_letters, text.data[1], sizeof role_letters);
        bool is_valid = stage <= RELEASE_STAGES_MAX && (letter != NULL || text.data[1] == UNUSED);
        text = SPAN(text.data + 2, text.size - 2);
        uint64_t count = take_count(&text);
        if (!is_valid || count == 0 || count > plan->last_place - used)
            return false;
        if (letter != NULL)
            plan->ranges[plan->range_count++] =
                (struct release_range){(uint32_t)used + 1, (uint32_t)count, stage,
                                       (enum release_role)(letter - role_letters)};
        used += count;
    }
    return text.size == 0;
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
    for (size_t i = 0; i < plan->member_count; i++) {
        const struct release_member *member = &plan->members[i];
        json_out_number(&jsons[release_roster_list_of(plan, member->name)], member->name,
                        member->place);
    }
    for (uint32_t i = 0; i < plan->list_count; i++) {
        json_out_end(&jsons[i], '}');
        json_out_end(&jsons[i], '}');
    }
    bytes_free(jsons);
}

bool release_roster_add_list(struct release_plan *plan, struct span list)
{
    struct release_member member;
    struct span places;
    if (!open_list(plan, list, &places))
        return false;
    while (next_member(plan, &places, &member))
        *release_plan_add_member(plan, SPAN("", 0), 0) = member;
    return true;
}

bool release_roster_unpack(struct release_plan *plan)
{
    uint64_t expected = 0, found = 0;
    for (size_t i = 0; i < plan->range_count; i++)
        expected += must_be_listed(plan, plan->ranges[i].role) ? plan->ranges[i].count : 0;
    for (size_t i = 0; i < plan->member_count; i++)
        found += must_be_listed(plan, plan->members[i].role);
    if (found != expected) {
        plan->member_count = 0;
        return false;
    }
    plan->range_count = 0;
    release_plan_sort_members(plan);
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
    struct release_member member;
    struct span places;
    if (!open_list(plan, list, &places))
        return false;
    *place = (struct release_place){.last_place = plan->last_place};
    memcpy(place->id, plan->id, sizeof place->id);
    while (next_member(plan, &places, &member))
        if (strcmp(member.name, name) == 0)
            place->place = member.place;
    return true;
}

bool release_roster_find(const struct release_plan *plan, const struct release_place *place,
                         struct release_member *member)
{
    const struct release_range *range = find_range(plan, place->place);
    if (range == NULL || strcmp(place->id, plan->id) != 0)
        return false;
    *member =
        (struct release_member){.stage = range->stage, .role = range->role, .place = place->place};
    return true;
}
