/* state_reader.h - reads what belongs into a checkpoint: the changes of a scope behind a base, and
 * where the log is cut, the collection.
 *
 * The log is read in blocks, the newest one first, because most keys change more than once and only
 * their newest change is written. What a node refuses is logged here. */
#ifndef CHECKPOINTER_STATE_READER_H
#define CHECKPOINTER_STATE_READER_H

#include "checkpointer/checkpoint_writer.h"
#include "checkpointer/id_blocks.h"
#include "protocol/log/cursor.h"

struct state_reader {
    struct ca *ca;
    const char *scope;
    struct checkpoint_about *about; /* gets id, time and hash of the newest change that was read */
    uint64_t history;
    struct id_blocks blocks;
    struct ca_page *page; /* the next one, if it was read already */
};

/* Begins to read the scope from `head` back to the change behind `since`. *found: there is one.
 * ERR_TRUNCATED: the log was cut.  ERR_HISTORY: the log was replaced; read the head again.
 * Others: no node replies, or refuses. */
MUST_USE enum err state_reader_open(struct state_reader *reader, const struct ca_head *head,
                                    uint64_t since, bool *found);

/* Adds all of them to the file. */
MUST_USE enum err state_reader_copy(struct state_reader *reader, struct checkpoint_writer *file);
void state_reader_close(struct state_reader *reader);

/* Adds the newest change of each key that is in the scope. Changes behind *since may be missing; up
 * to *until they may be there. */
MUST_USE enum err state_reader_copy_keys(struct state_reader *reader,
                                         struct checkpoint_writer *file, uint64_t *since,
                                         uint64_t *until);

#endif
