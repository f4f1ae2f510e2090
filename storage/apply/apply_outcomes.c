/* apply_outcomes.c - the functions of apply.h that record and find the outcomes of requests. */
#include "storage/apply/apply.h"

/* Takes the fingerprint that apply_prefetch() computed, if there is one. */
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
    struct apply_prefetched *prefetched =
        &apply->prefetched[entry_index_of(record) % COUNT_OF(apply->prefetched)];
    memcpy(prefetched->txid, entry_txid_of(record), TXID_SIZE);
    prefetched->fingerprint = outcomes_fingerprint(&apply->outcomes, prefetched->txid);
    prefetched->set = true;
    outcomes_prefetch(&apply->outcomes, prefetched->fingerprint);
}

enum err apply_find_outcome(const struct apply *apply, const uint8_t txid[TXID_SIZE],
                            const struct apply_source *source, struct outcome *out)
{
    uint64_t fingerprint = fingerprint_of(apply, txid), index;
    uint32_t cursor = 0;
    while (outcomes_next(&apply->outcomes, fingerprint, &cursor, &index)) {
        TRY(source->outcome(source->owner, index, out));
        if (memcmp(out->txid, txid, sizeof out->txid) == 0)
            return ERR_NONE;
    }
    return ERR_NOT_FOUND;
}

enum err apply_list_outcomes(const struct apply *apply, struct span txids,
                             const struct apply_source *source, struct bytes *effects)
{
    struct outcome outcome;
    for (size_t at = 0; at + TXID_SIZE <= txids.size; at += TXID_SIZE) {
        enum err err = apply_find_outcome(apply, txids.data + at, source, &outcome);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        struct effect effect = outcome_to_effect(&outcome);
        effect_encode(&effect, effects);
    }
    return ERR_NONE;
}
