/* state_reader.h - reads the contents of a checkpoint: the changes of a scope after a base
 * checkpoint or, if the log was trimmed, the current keys.
 *
 * The log is read in blocks, the newest one first, because most keys change more than once and only
 * their newest change is written. Failed requests are logged here. */
#ifndef CHECKPOINTER_STATE_READER_H
#define CHECKPOINTER_STATE_READER_H

#include "checkpointer/checkpoint_writer.h"
#include "checkpointer/id_blocks.h"
#include "protocol/log/cursor.h"

struct state_reader {
    struct ca *ca;
    const char *scope;
    /* Receives the id, time and hash of the newest change that was read. */
    struct checkpoint_about *about;
    uint64_t history;
    struct id_blocks blocks;
    struct ca_page *page; /* a page that was read but not yet copied, or NULL */
};

/* Starts to read the scope's changes after `since`, backwards from `head`. Sets *found if there is
 * at least one such change. Returns ERR_TRUNCATED if the log was trimmed, or ERR_HISTORY if the
 * cluster was restored from a backup. After ERR_HISTORY, the caller must read the head again. Other
 * errors mean that no node replied, or that a node rejected the request. */
MUST_USE enum err state_reader_open(struct state_reader *reader, const struct ca_head *head,
                                    uint64_t since, bool *found);

/* Adds all changes selected by state_reader_open to the file. */
MUST_USE enum err state_reader_copy(struct state_reader *reader, struct checkpoint_writer *file);
void state_reader_close(struct state_reader *reader);

/* Scans the keys, and adds the newest change of each key that is in the scope. The scan is not a
 * snapshot: changes after *since may be missing, and changes up to *until may be included. */
MUST_USE enum err state_reader_copy_keys(struct state_reader *reader,
                                         struct checkpoint_writer *file, uint64_t *since,
                                         uint64_t *until);

#endif
