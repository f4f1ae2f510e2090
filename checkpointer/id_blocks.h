/* id_blocks.h - PURE: reads a range of changes in blocks, the newest block first.
 *
 * A node returns pages in ascending order, so each block is read forwards from its first change.
 * The block size is adjusted so that a block fills about one page. */
#ifndef CHECKPOINTER_ID_BLOCKS_H
#define CHECKPOINTER_ID_BLOCKS_H

#include <stdbool.h>
#include <stdint.h>

enum { ID_BLOCKS_PAGE_ROWS = 10000 };

struct id_blocks {
    uint64_t since;           /* the whole range starts after this id */
    uint64_t from, at, until; /* the current block is (from, until], and is read up to `at` */
    uint64_t size;            /* number of ids in the next block */
};

/* Starts to iterate over the range of changes after `since`, up to and including `last`. */
void id_blocks_begin(struct id_blocks *blocks, uint64_t since, uint64_t last);

/* Selects the next ids to request: those after `at`, up to `until`. Returns false if the whole
 * range has been read. */
bool id_blocks_next(struct id_blocks *blocks);

/* Records that a page with `rows` rows was received. The page holds all matching changes up to the
 * id `scanned_to`, or up to the end of the block if `at_end` is true. */
void id_blocks_note(struct id_blocks *blocks, uint32_t rows, uint64_t scanned_to, bool at_end);

#endif
