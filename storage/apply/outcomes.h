/* outcomes.h - PURE: an index over recent outcomes in memory: fingerprint of a txid -> log index.
 *
 * It finds repeated requests. Two txids may share a fingerprint, so the caller reads the outcome at
 * the log index and compares the whole txid: see apply_find_outcome(). The outcomes themselves are
 * in pending_outcomes.h and state.db.
 *
 * Rows are in log order and expire from the oldest on, by the log alone: the outcome floor is the
 * time of the newest entry less 7 days, and rises further while there are more than 2 million rows.
 * Every outcome whose ts is at or above the floor has its row here. */
#ifndef STORAGE_APPLY_OUTCOMES_H
#define STORAGE_APPLY_OUTCOMES_H

#include "common/bytes.h"
#include "common/hash.h"
#include "storage/apply/outcome_times.h"

enum { OUTCOMES_MAX = 2000000 };
#define OUTCOMES_AGE_NS (7 * 86400 * UINT64_C(1000000000))

struct outcome_key {
    uint64_t fingerprint, index, ts;
};

struct outcomes {
    uint8_t key[HASH_KEY_SIZE];
    uint64_t max, age_ns; /* the same on every node */
    struct outcome_times times;
    uint64_t *ring;      /* the fingerprint of row n of `times` is at n % ring_size */
    uint32_t ring_size;  /* a power of two */
    uint32_t *slots;     /* hash table: position in the ring and part of the fingerprint; 0: free */
    uint32_t slot_count; /* twice the ring */
    uint32_t position_bits; /* of a slot; the others are of the fingerprint */
};

void outcomes_open(struct outcomes *outcomes, const uint8_t key[HASH_KEY_SIZE]);
void outcomes_close(struct outcomes *outcomes);

uint64_t outcomes_fingerprint(const struct outcomes *outcomes, const uint8_t txid[16]);
uint64_t outcomes_count(const struct outcomes *outcomes);

/* Allocates capacity for so many rows at once. */
void outcomes_reserve(struct outcomes *outcomes, uint64_t count);

/* Adds the newest row. Neither its index nor its ts is below that of the row before. */
void outcomes_add(struct outcomes *outcomes, uint64_t fingerprint, uint64_t index, uint64_t ts);

/* Adds several rows. Faster than one by one: the processor fetches the memory for all of them
 * together. */
void outcomes_add_all(struct outcomes *outcomes, const struct outcome_key *rows, uint32_t count);

/* Loads the slot of a fingerprint into the processor's cache, before it is searched or added. */
void outcomes_prefetch(const struct outcomes *outcomes, uint64_t fingerprint);

/* Removes what expires with an entry of time `ts`. Returns the new outcome floor, never below
 * `floor`. */
uint64_t outcomes_expire(struct outcomes *outcomes, uint64_t floor, uint64_t ts);

/* Walks the log indexes under a fingerprint; begin with *cursor = 0. False: there are no more. */
bool outcomes_next(const struct outcomes *outcomes, uint64_t fingerprint, uint32_t *cursor,
                   uint64_t *index);

#endif
