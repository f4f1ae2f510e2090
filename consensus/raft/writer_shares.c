#include "consensus/raft/writer_shares.h"

#include "protocol/log/entry.h"

#include <assert.h>

struct share {
    uint8_t writer[16];
    size_t count, bytes;
};

/* A linear search is enough, because few writers have waiting writes at the same time. */
static struct share *find(const struct writer_shares *shares, struct span record)
{
    struct share *rows = (struct share *)shares->rows.data;
    for (size_t i = 0; i < shares->rows.size / sizeof *rows; i++)
        if (memcmp(rows[i].writer, entry_writer_of(record), sizeof rows[i].writer) == 0)
            return &rows[i];
    return NULL;
}

static struct share *last_of(const struct writer_shares *shares)
{
    return (struct share *)(shares->rows.data + shares->rows.size) - 1;
}

bool writer_shares_add(struct writer_shares *shares, struct span record, size_t count_max,
                       size_t bytes_max)
{
    struct share first = {0}, *share = find(shares, record);
    const struct share *held = share != NULL ? share : &first;
    if (held->count + shares->count >= count_max || held->bytes + shares->bytes >= bytes_max)
        return false;
    if (share == NULL) {
        memcpy(first.writer, entry_writer_of(record), sizeof first.writer);
        bytes_append(&shares->rows, &first, sizeof first);
        share = last_of(shares);
    }
    share->count++;
    share->bytes += record.size;
    shares->count++;
    shares->bytes += record.size;
    return true;
}

void writer_shares_remove(struct writer_shares *shares, struct span record)
{
    struct share *share = find(shares, record);
    assert(share != NULL);
    shares->count--;
    shares->bytes -= record.size;
    share->bytes -= record.size;
    if (--share->count > 0)
        return;
    *share = *last_of(shares);
    shares->rows.size -= sizeof *share;
}

void writer_shares_close(struct writer_shares *shares)
{
    bytes_close(&shares->rows);
    *shares = (struct writer_shares){0};
}
