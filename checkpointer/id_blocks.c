#include "checkpointer/id_blocks.h"

void id_blocks_begin(struct id_blocks *blocks, uint64_t since, uint64_t last)
{
    *blocks = (struct id_blocks){
        .since = since, .from = last, .at = last, .until = last, .size = ID_BLOCKS_PAGE_ROWS / 2};
}

bool id_blocks_next(struct id_blocks *blocks)
{
    uint64_t left = blocks->from - blocks->since;
    if (blocks->at < blocks->until)
        return true;
    if (left == 0)
        return false;
    blocks->until = blocks->from;
    blocks->from -= left < blocks->size ? left : blocks->size;
    blocks->at = blocks->from;
    return true;
}

/* The block size shrinks if a block did not fit into one page, and doubles if a block had few rows.
 * So if few changes match the query, a small number of blocks covers the whole log. */
void id_blocks_note(struct id_blocks *blocks, uint32_t rows, uint64_t scanned_to, bool at_end)
{
    bool is_first = blocks->at == blocks->from;
    if (!at_end && scanned_to > blocks->from)
        blocks->size = scanned_to - blocks->from;
    else if (at_end && is_first && rows <= ID_BLOCKS_PAGE_ROWS / 2)
        blocks->size *= 2;
    blocks->at = at_end ? blocks->until : scanned_to;
}
