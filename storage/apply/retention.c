#include "storage/apply/retention.h"

enum { WORTHWHILE_SHARE = 8, ERASURE_DELAY_S = 5 };

/* The first change to keep by min_records, min_age_s, the holders and the rules of tags: each of
 * them can only keep more. Without min_records and min_age_s nothing is removed. */
static uint64_t first_by_rules(const struct retention_facts *facts)
{
    const struct settings *settings = facts->settings;
    uint64_t end = facts->last_id + 1, first = end;
    if (settings->min_records == 0 && settings->min_age_s == 0)
        return facts->first_id;
    if (settings->min_records > 0)
        first = end > settings->min_records ? end - settings->min_records : 1;
    if (settings->min_age_s > 0)
        first = min_u64(first, facts->young_id);
    if (facts->rule_id > 0)
        first = min_u64(first, facts->rule_id);
    return facts->hold_id > 0 ? min_u64(first, facts->hold_id) : first;
}

static bool is_too_large(const struct retention_facts *facts)
{
    return facts->settings->max_bytes > 0 && facts->bytes > facts->settings->max_bytes;
}

/* The first change to keep by max_bytes: the oldest files are removed until the rest fits, whoever
 * needs them, because a full disk stops every write. The newest file stays. */
static uint64_t first_by_bytes(const struct retention_facts *facts)
{
    uint64_t bytes = facts->bytes, first = facts->first_id;
    if (!is_too_large(facts))
        return first;
    for (uint32_t i = 0; i < facts->segment_count && bytes > facts->settings->max_bytes; i++) {
        first = max_u64(first, facts->segments[i].next_id);
        bytes -= min_u64(bytes, facts->segments[i].bytes);
    }
    return first;
}

/* The first log entry to keep for other servers. One that lacks more than the limit gets a snapshot
 * instead, unless it is catching up. That exception, and keeping entries for one that does not
 * respond, end when the log is too large. */
static uint64_t keep_index_for_servers(const struct retention_facts *facts)
{
    uint64_t limit = facts->settings->peer_records;
    uint64_t oldest = facts->last_index > limit ? facts->last_index - limit : 0;
    uint64_t keep = max_u64(facts->live_index, oldest);
    if (is_too_large(facts))
        return keep;
    keep = min_u64(keep, facts->last_index - facts->needed_entries);
    return min_u64(keep, max_u64(facts->down_index, oldest));
}

/* True if this cut removes a segment that the last one kept. */
static bool frees_segment(const struct retention_facts *facts, const struct retention_cut *cut)
{
    for (uint32_t i = 0; i < facts->segment_count; i++) {
        const struct retention_segment *segment = &facts->segments[i];
        bool is_removed =
            segment->next_id <= cut->first_id && segment->last_index < cut->keep_index;
        bool was_removed =
            segment->next_id <= facts->first_id && segment->last_index < facts->keep_index;
        if (is_removed && !was_removed)
            return true;
    }
    return false;
}

void retention_compute(const struct retention_facts *facts, struct retention_cut *cut)
{
    uint64_t by_rules = first_by_rules(facts), by_bytes = first_by_bytes(facts);
    uint64_t first = max_u64(facts->first_id, max_u64(by_rules, by_bytes));
    cut->first_id = min_u64(first, facts->last_id + 1);
    cut->by_bytes =
        facts->settings->feature_level >= 2 && by_bytes > max_u64(by_rules, facts->first_id);
    cut->keep_index = max_u64(facts->keep_index, keep_index_for_servers(facts));
}

/* The delay lets the followers and servers that are close to the head pass the erasure. */
bool retention_compute_erasure(const struct retention_facts *facts, const struct erasure *erasure,
                               uint64_t ts, struct retention_cut *cut)
{
    bool is_trimmed = facts->first_id > erasure->last_id && facts->keep_index > erasure->index;
    if (erasure->index == 0 || is_trimmed || ts < erasure->ts + ERASURE_DELAY_S * TABLE_NS_PER_S)
        return false;
    cut->first_id = erasure->last_id + 1;
    cut->keep_index = erasure->index + 1;
    cut->by_bytes = true;
    memcpy(cut->hash, erasure->hash, HASH_SIZE);
    return true;
}

bool retention_is_worthwhile(const struct retention_facts *facts, const struct retention_cut *cut)
{
    uint64_t removed = cut->first_id - facts->first_id;
    uint64_t kept = facts->last_id + 1 - cut->first_id;
    return frees_segment(facts, cut) || (removed > 0 && removed >= kept / WORTHWHILE_SHARE);
}

void retention_encode(const struct retention_cut *cut, struct bytes *out)
{
    uint8_t body[RETENTION_CUT_SIZE_MAX];
    save_u64(body, cut->first_id);
    save_u64(body + 8, cut->keep_index);
    save_u64(body + 16, cut->settings_index);
    memcpy(body + 24, cut->hash, HASH_SIZE);
    body[RETENTION_CUT_SIZE] = cut->by_bytes;
    save_u64(body + RETENTION_CUT_SIZE + 1, cut->forgotten_id);
    bytes_append(out, body,
                 cut->forgotten_id != 0 ? RETENTION_CUT_SIZE_MAX
                                        : RETENTION_CUT_SIZE + cut->by_bytes);
}

enum err retention_decode(struct span body, struct retention_cut *cut)
{
    bool by_bytes = body.size > RETENTION_CUT_SIZE && body.data[RETENTION_CUT_SIZE] == 1;
    cut->forgotten_id =
        body.size == RETENTION_CUT_SIZE_MAX ? load_u64(body.data + RETENTION_CUT_SIZE + 1) : 0;
    if (body.size != (size_t)RETENTION_CUT_SIZE + by_bytes && cut->forgotten_id == 0)
        return ERR_BAD_MESSAGE;
    cut->by_bytes = by_bytes;
    cut->first_id = load_u64(body.data);
    cut->keep_index = load_u64(body.data + 8);
    cut->settings_index = load_u64(body.data + 16);
    memcpy(cut->hash, body.data + 24, HASH_SIZE);
    return ERR_NONE;
}
