/* entry.h - an entry of the log as a record of bytes, format v1: a header of fixed size, then the
 * body.
 *
 * The record has the same bytes in the log of every node, in messages and in snapshots. Numbers are
 * little-endian. The meaning of a body depends on the kind of the entry; changes are in change.h.
 *
 *  at size                          at size
 *   0  1  version (1)               40  8  born
 *   1  1  kind                      48  8  scope
 *   2  1  flags                     56  8  deadline
 *   3  1  clock error
 *   4  4  crc32c (with crc = 0)     64 16  txid
 *   8  4  body size                 80 16  writer (key id, zeros: none)
 *  12  4  change count              96 32  log hash
 *  16  8  index                    128     body
 *  24  8  term
 *  32  8  ts
 *
 * log hash = BLAKE2b-256(previous log hash, the record with crc and hash zeroed)
 * clock error: n: the error of ts is less than 2^n ns. 0: not known.
 * scope: the tenant that the txid belongs to, from feature level 4 on. Equal txids name the same
 * write unless they have different scopes, neither of which is 0. Even then, a put whose body has
 * taken effect under its txid is not repeated.
 * change count: in an ENTRY_CONSUMER from feature level 5 on, it is instead the number of consumers
 * that the sender may have. 0: the default.
 * In a proposal, index, term, ts and hash are zero: the leader sets them with entry_stamp.
 * The index of a proposed put may instead identify its sender (consensus/raft/put_checks.h). */
#ifndef PROTOCOL_LOG_ENTRY_H
#define PROTOCOL_LOG_ENTRY_H

#include "common/bytes.h"
#include "common/err.h"
#include "common/hash.h"

enum {
    ENTRY_VERSION = 1,
    ENTRY_HEADER_SIZE = 128,
    ENTRY_BODY_MAX = 4 << 20,
    ENTRY_IMPORT_BODY_MAX = ENTRY_BODY_MAX + (128 << 10), /* a whole put, with ids and hashes */
    ENTRY_SIZE_MAX = ENTRY_HEADER_SIZE + ENTRY_IMPORT_BODY_MAX,
};

enum entry_kind {
    ENTRY_DATA = 1,      /* a put: one or more changes */
    ENTRY_NOOP = 2,      /* begins a term, and lets log time advance */
    ENTRY_BOOTSTRAP = 3, /* record 1: cluster id, history and first voters; a later one begins a new
                            history (storage/offline/new_history.h) */
    ENTRY_CONFIG = 4,    /* members (members.h) */
    ENTRY_CUT = 6,       /* removes the oldest changes (storage/apply/retention.h) */
    ENTRY_SETTINGS = 7,  /* replicated settings (settings.h) */
    ENTRY_ABORT = 8,     /* a put with this txid that is not in the log yet never takes effect */
    ENTRY_IMPORT = 9,    /* changes with the id, time and hash of another log */
    ENTRY_HOLDER = 10,   /* a holder (holders.h) */
    ENTRY_RULE = 11,     /* a rule of a tag (rules.h) */
    ENTRY_CLIENT = 12,   /* a client with a key (clients.h) */
    ENTRY_VALIDATOR = 13,  /* a validator (validators.h) */
    ENTRY_CHECKPOINT = 14, /* a record of a checkpoint (checkpoint_record.h) */
    ENTRY_CONSUMER = 15,   /* the place of a consumer (consumers.h) */
    ENTRY_REVOCATION = 16, /* a key that lost its rights (revocations.h) */
    ENTRY_REJECTION = 17,  /* copies of a put whose `born` is before this entry never take effect */
    ENTRY_WRITER = 18,     /* the name of a key that writes (writers.h) */
    ENTRY_ERASE = 19,      /* all earlier changes are to leave the disks (erasure.h) */
};

/* The body of an ENTRY_REJECTION. */
struct entry_rejection {
    uint64_t ticket;   /* a random number */
    uint64_t put_hash; /* change_body_hash() of the rejected put */
};

/* True if the entry contains changes. */
static inline bool entry_is_write(enum entry_kind kind)
{
    return kind == ENTRY_DATA || kind == ENTRY_IMPORT;
}

/* Of `flags`: a validator failed, and lets puts pass then; the writer showed a certificate, so it
 * need not be in the list of clients; the leader deletes keys that have expired; the put keeps
 * private marks (inheritance.h). */
enum { ENTRY_UNCHECKED = 1, ENTRY_CERTIFIED = 2, ENTRY_EXPIRY = 4, ENTRY_KEEPS_MARKS = 8 };
enum { ENTRY_FLAGS_OFFSET = 2 };

struct entry {
    enum entry_kind kind;
    uint8_t flags, clock_error;
    uint32_t change_count;
    uint64_t index, term, ts, born, scope, deadline;
    uint8_t txid[16], writer[16];
    uint8_t hash[HASH_SIZE];
    struct span body; /* lent */
};

/* Appends the record, without crc: entry_stamp computes it. A proposal needs none. */
void entry_encode(const struct entry *entry, struct bytes *out);

/* The size of the first record; 0 if it is not complete, or too large. */
size_t entry_size(struct span records);

/* Reads the first record, and lends its body.
 * ERR_BAD_MESSAGE: it is not complete, or too large.
 * ERR_VERSION: the format is not known. */
MUST_USE enum err entry_decode(struct span records, struct entry *entry);

/* Takes the next record from `*rest`. False: the end, or not a record if rest->size is not 0. */
bool entry_next(struct span *rest, struct span *record);

/* Counts the records. ERR_BAD_MESSAGE: there is something else behind them. */
MUST_USE enum err entry_count(struct span records, uint32_t *count);

/* Single fields of a record, which has at least ENTRY_HEADER_SIZE bytes. */
static inline uint8_t entry_kind_of(struct span record)
{
    return record.data[1];
}
static inline uint64_t entry_index_of(struct span record)
{
    return load_u64(record.data + 16);
}
static inline uint64_t entry_term_of(struct span record)
{
    return load_u64(record.data + 24);
}
static inline uint64_t entry_ts_of(struct span record)
{
    return load_u64(record.data + 32);
}
static inline uint64_t entry_scope_of(struct span record)
{
    return load_u64(record.data + 48);
}
static inline uint64_t entry_deadline_of(struct span record)
{
    return load_u64(record.data + 56);
}
static inline const uint8_t *entry_txid_of(struct span record)
{
    return record.data + 64;
}
static inline const uint8_t *entry_writer_of(struct span record)
{
    return record.data + 80;
}
static inline const uint8_t *entry_hash_of(struct span record)
{
    return record.data + 96;
}

/* Reads a scope from a list that goes with a list of txids. It is 0 if the list is too short. */
static inline uint64_t entry_scope_at(struct span scopes, size_t number)
{
    return number < scopes.size / 8 ? load_u64(scopes.data + number * 8) : 0;
}

/* Called by the leader: writes index, term, ts, log hash and crc to a proposal. */
void entry_stamp(uint8_t *record, uint64_t index, uint64_t term, uint64_t ts,
                 const uint8_t previous_hash[HASH_SIZE]);

/* Sets the bound for the error of ts; 0: not known. Call it before entry_stamp. */
void entry_set_clock_error(uint8_t *record, uint64_t error_ns);

/* The clock error of an entry in ns; 0: not known. */
uint64_t entry_clock_error_ns(uint8_t clock_error);

/* True if the crc is correct (S6). */
bool entry_is_intact(struct span record);

/* True if the log hash continues the chain from the previous one (I7). */
bool entry_follows(struct span record, const uint8_t previous_hash[HASH_SIZE]);

#endif
