/* raft_log.h - the log in memory: the terms of all entries that may still conflict, and the bytes
 * of the newest ones.
 *
 * Bytes are copied once, when an entry arrives, and lent to every message that carries them. Older
 * entries are in storage. Nothing here knows what is committed or durable. Zeroed and reset, the
 * log is empty. */
#ifndef CONSENSUS_RAFT_RAFT_LOG_H
#define CONSENSUS_RAFT_RAFT_LOG_H

#include "common/bytes.h"
#include "common/hash.h"

enum { RAFT_LOG_CHUNK = 1 << 20, RAFT_LOG_RUNS_MAX = 4096 };

struct raft_log_chunk;

/* Where the bytes of one entry are. `end` counts all bytes that were ever appended, up to its end.
 */
struct raft_log_slot {
    uint8_t *at;
    uint64_t end;
    uint32_t size;
};

/* All entries from `first` to the next run are of `term`. */
struct raft_log_run {
    uint64_t first, term;
};

struct raft_log {
    uint64_t last;       /* 0: empty */
    uint64_t held;       /* lowest index whose bytes are here; last + 1: none */
    uint64_t known_from; /* lowest index whose term is known; index 0 has term 0 */
    uint64_t last_ts;
    bool has_hash; /* last_hash is that of the entry at `last` */
    uint8_t last_hash[HASH_SIZE];
    struct raft_log_run *runs;
    uint32_t run_count, run_capacity;
    struct raft_log_slot *slots; /* a ring, by index */
    uint64_t slot_capacity, end;
    struct raft_log_chunk *oldest, *newest, *spare;
};

void raft_log_close(struct raft_log *log);

/* Empties the log: the next entry is index + 1. */
void raft_log_reset(struct raft_log *log, uint64_t index);

/* Appends a stamped record. Its index must be last + 1, its term not below the last one. */
void raft_log_append(struct raft_log *log, struct span record);

/* Stamps a proposal and appends it. `error_ns`: how far `ts` may be from the true time; 0: that is
 * not known. */
void raft_log_propose(struct raft_log *log, struct span record, uint64_t term, uint64_t ts,
                      uint64_t error_ns);

/* Appends a record without keeping its bytes. No bytes of earlier entries may be held. */
void raft_log_skip(struct raft_log *log, struct span record);

/* Removes everything behind `index`, which is at least known_from - 1. */
void raft_log_truncate(struct raft_log *log, uint64_t index);

/* Frees the bytes of the oldest entries, up to `upto`, while more than bytes_max are held. */
void raft_log_evict(struct raft_log *log, uint64_t upto, uint64_t bytes_max);

bool raft_log_knows(const struct raft_log *log, uint64_t index);    /* its term is known */
uint64_t raft_log_term(const struct raft_log *log, uint64_t index); /* of a known index */
uint64_t raft_log_last_term(const struct raft_log *log);

/* The highest known index up to `index` whose term is at most `term`; if there is none,
 * known_from - 1, or 0. */
uint64_t raft_log_find(const struct raft_log *log, uint64_t index, uint64_t term);

/* Bytes of the entries first..last; UINT64_MAX if some of them are not held. */
uint64_t raft_log_bytes(const struct raft_log *log, uint64_t first, uint64_t last);
uint64_t raft_log_held_bytes(const struct raft_log *log);

/* Lends a held record until the log changes. */
struct span raft_log_record(const struct raft_log *log, uint64_t index);

/* Returns the log hash at `index`, or an empty span if that record is not in memory. The hash is
 * borrowed until the log changes. */
struct span raft_log_hash(const struct raft_log *log, uint64_t index);

/* Lends the held records from `first` to `*last` until the log changes: at least one, and no more
 * than bytes_max otherwise. `scratch` is used where they are not contiguous in memory. */
struct span raft_log_records(const struct raft_log *log, uint64_t first, uint64_t bytes_max,
                             struct bytes *scratch, uint64_t *last);

#endif
