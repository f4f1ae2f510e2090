#include "outbox/batch.h"

#include <stdlib.h>
#include <string.h>

/* Returns how many of the leading rows fit into one put. The first row is always included. */
static uint32_t count_fitting(const struct batch_row *rows, uint32_t count)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        bytes += rows[i].bytes + BATCH_ROW_BYTES;
        if (i > 0 && (bytes > BATCH_BYTES_MAX || i == BATCH_ROWS_MAX))
            return i;
    }
    return count;
}

static int compare(const void *a, const void *b)
{
    const struct batch_row *one = a, *other = b;
    if (one->last_id != other->last_id)
        return one->last_id < other->last_id ? -1 : 1;
    return one->id < other->id ? -1 : one->id > other->id;
}

uint64_t batch_choose(const struct batch_row *rows, uint32_t count, uint32_t transactions_max,
                      struct batch *batch)
{
    struct batch_row sorted[BATCH_ROWS_MAX];
    *batch = (struct batch){0};
    count = count_fitting(rows, count);
    if (count == 0)
        return 0;
    uint64_t end = rows[count - 1].id, previous = 0;
    memcpy(sorted, rows, count * sizeof *rows);
    qsort(sorted, count, sizeof *sorted, compare);
    if (sorted[0].last_id > end)
        return sorted[0].xid;
    for (uint32_t i = 0; i < count && sorted[i].last_id <= end; i++) {
        if (sorted[i].xid != sorted[0].xid && (sorted[0].is_repair || sorted[i].is_repair))
            break;
        batch->transactions += sorted[i].xid != previous;
        previous = sorted[i].xid;
        if (batch->transactions > transactions_max) {
            batch->transactions = transactions_max;
            break;
        }
        batch->ids[batch->count++] = sorted[i].id;
    }
    return 0;
}

void batch_take_alone(const struct batch_row *rows, uint32_t count, struct batch *batch)
{
    *batch = (struct batch){.count = count_fitting(rows, count)};
    if (batch->count == 0)
        return;
    for (uint32_t i = 0; i < batch->count; i++)
        batch->ids[i] = rows[i].id;
    batch->transactions = 1;
    if (rows[batch->count - 1].id < rows[0].last_id)
        batch->unfinished = rows[0].xid;
}
