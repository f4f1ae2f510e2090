/* verify.h - the offline tool that checks every file of a stopped node.
 *
 * It reads and changes nothing. Damage is repaired by the next start, if that can be done
 * (recovery.h); salvage.h recovers the intact changes. */
#ifndef STORAGE_OFFLINE_VERIFY_H
#define STORAGE_OFFLINE_VERIFY_H

#include "common/progress.h"
#include "storage/apply/apply.h"
#include "storage/file/high_water.h"
#include "storage/index/segment_index.h"
#include "storage/log/ballot.h"
#include "storage/log/segment_dir.h"
#include "storage/state/state.h"

/* One run over one directory. */
struct verify {
    const char *data;
    struct progress progress;
    struct ballot ballot;
    struct segment_dir dir;
    struct state state;
    struct apply_mark mark; /* of state.db; zeros: it cannot be read */
    struct high_water high; /* what was durable at least; zeros: unknown */
    bool has_state, lacks_state, has_ballot;
    char *home;
    /* the log as far as it is read */
    struct apply apply;              /* computes the state again from the log */
    struct pending_outcomes pending; /* its outcomes */
    struct bytes effects;
    bool exact;        /* `apply` has taken every entry from 1 on */
    bool has_hash;     /* `log_hash` is that of last_index */
    bool mark_checked; /* `apply` has passed the applied index of state.db */
    bool is_admitted;  /* a configuration has the incarnation of the ballot */
    uint64_t first_index, last_index, last_term;
    uint8_t log_hash[HASH_SIZE];
    struct segment_index index; /* of the current segment, built from the log */
    bool has_index;
    /* the result */
    uint64_t faults, io_errors; /* all; those where the disk refused to read */
    char first[512];            /* the first fault, as text */
};

/* `changeagent-storage verify DIR`: prints one line for each file, and the result. Returns the exit
 * code: 0 sound, 113 damaged, 112 the disk refused to read, 111 a node runs on it, 100 no data
 * directory. */
int verify_main(int argc, char **argv);

/* Checks all segments, in order. */
void verify_log(struct verify *verify);

/* Opens state.db, before verify_log compares its mark; after the log, checks the rest. */
void verify_open_state(struct verify *verify);
void verify_state(struct verify *verify);

#endif
