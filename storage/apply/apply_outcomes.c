/* apply_outcomes.c - the functions of apply.h that record and find the outcomes of requests. */
#include "storage/apply/apply.h"

/* Returns the fingerprint of a txid, reusing the result of apply_prefetch() if there is one. */
static uint64_t fingerprint_of(const struct apply *apply, const uint8_t txid[TXID_SIZE])
{
    for (size_t i = 0; i < COUNT_OF(apply->prefetched); i++) {
        const struct apply_prefetched *prefetched = &apply->prefetched[i];
        if (prefetched->set && memcmp(prefetched->txid, txid, TXID_SIZE) == 0)
            return prefetched->fingerprint;
    }
    return outcomes_fingerprint(&apply->outcomes, txid);
}

void apply_add_outcome(struct apply *apply, const struct entry *entry)
{
    uint64_t fingerprint = fingerprint_of(apply, entry->txid);
    outcomes_add(&apply->outcomes, fingerprint, entry->index, entry->ts);
    apply->at.outcome_floor = outcomes_expire(&apply->outcomes, apply->at.outcome_floor, entry->ts);
}

void apply_prefetch(struct apply *apply, struct span record)
{
    struct apply_prefetched prefetched = {.set = true};
    memcpy(prefetched.txid, entry_txid_of(record), TXID_SIZE);
    prefetched.fingerprint = outcomes_fingerprint(&apply->outcomes, prefetched.txid);
    outcomes_prefetch(&apply->outcomes, prefetched.fingerprint);
    apply->prefetched[entry_index_of(record) % COUNT_OF(apply->prefetched)] = prefetched;
}

static bool is_in_scope(const struct outcome *outcome, uint64_t scope)
{
    return outcome->scope == scope || outcome->scope == 0 || scope == 0;
}

static bool has_body(const struct outcome *outcome, uint64_t body_hash)
{
    return outcome->err != ERR_ABORTED && outcome->body_hash == body_hash;
}

/* Returns true if outcome `a` takes precedence over `b`. The choice must not depend on the order of
 * the hash table, which differs between nodes (I19 in docs/internals/guarantees.md). */
static bool is_preferred(const struct outcome *a, const struct outcome *b, uint64_t body_hash)
{
    if (has_body(a, body_hash) != has_body(b, body_hash))
        return has_body(a, body_hash);
    if ((a->err == ERR_NONE) != (b->err == ERR_NONE))
        return a->err == ERR_NONE;
    return a->index < b->index;
}

enum err apply_find_earlier(const struct apply *apply, const struct effect *request,
                            const struct apply_source *source, struct apply_earlier *out)
{
    uint64_t fingerprint = fingerprint_of(apply, request->txid), index;
    uint32_t cursor = 0;
    *out = (struct apply_earlier){0};
    while (outcomes_next(&apply->outcomes, fingerprint, &cursor, &index)) {
        struct outcome found;
        TRY(source->outcome(source->owner, index, &found));
        if (memcmp(found.txid, request->txid, TXID_SIZE) != 0)
            continue;
        if (!is_in_scope(&found, request->scope)) {
            if (found.change_count > 0 && found.body_hash == request->body_hash &&
                found.index > out->elsewhere.index)
                out->elsewhere = found;
        } else if (found.err == ERR_REJECTED) {
            out->rejection_count++;
            if (found.index > out->rejection.index)
                out->rejection = found;
        } else if (out->outcome.index == 0 ||
                   is_preferred(&found, &out->outcome, request->body_hash)) {
            out->outcome = found;
        }
    }
    return ERR_NONE;
}

enum err apply_find_outcome(const struct apply *apply, const uint8_t txid[TXID_SIZE],
                            uint64_t scope, const struct apply_source *source, struct outcome *out)
{
    struct effect request = {.scope = scope};
    struct apply_earlier earlier;
    memcpy(request.txid, txid, TXID_SIZE);
    TRY(apply_find_earlier(apply, &request, source, &earlier));
    *out = earlier.outcome;
    return out->index != 0 ? ERR_NONE : ERR_NOT_FOUND;
}

enum err apply_list_outcomes(const struct apply *apply, struct span txids, struct span scopes,
                             const struct apply_source *source, struct bytes *effects)
{
    struct outcome outcome;
    for (size_t i = 0; i < txids.size / TXID_SIZE; i++) {
        uint64_t scope = entry_scope_at(scopes, i);
        enum err err =
            apply_find_outcome(apply, txids.data + i * TXID_SIZE, scope, source, &outcome);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        struct effect effect = outcome_to_effect(&outcome);
        effect.scope = scope;
        effect_encode(&effect, effects);
    }
    return ERR_NONE;
}
