#include "storage/apply/outcome_times.h"

#include <assert.h>

enum { BLOCK_ROWS = 256 };

/* Numbers are varints: seven bits per byte, lowest first. The high bit is set if more bytes
 * follow. */
enum { DIGIT_BITS = 7, HAS_MORE = 0x80, NUMBER_SIZE_MAX = 10 };

static void append_number(struct bytes *out, uint64_t number)
{
    uint8_t digits[NUMBER_SIZE_MAX];
    size_t size = 0;
    for (; number >= HAS_MORE; number >>= DIGIT_BITS)
        digits[size++] = (uint8_t)(number | HAS_MORE);
    digits[size++] = (uint8_t)number;
    bytes_append(out, digits, size);
}

static uint64_t read_number(const uint8_t *data, size_t *offset)
{
    uint64_t number = 0;
    for (int shift = 0;; shift += DIGIT_BITS) {
        uint8_t digit = data[(*offset)++];
        number |= (uint64_t)(digit % HAS_MORE) << shift;
        if (digit < HAS_MORE)
            return number;
    }
}

static void advance(const struct outcome_times_block *block, size_t *offset,
                    struct outcome_time *time)
{
    time->index += read_number(block->differences.data, offset);
    time->ts += read_number(block->differences.data, offset);
}

static struct outcome_times_block *block_of(const struct outcome_times *times, uint64_t row)
{
    return &times->blocks[row / BLOCK_ROWS & (times->block_count - 1)];
}

static void grow(struct outcome_times *times)
{
    size_t count = times->block_count > 0 ? 2 * times->block_count : 1;
    struct outcome_times_block *blocks = bytes_zeroed(count, sizeof *blocks);
    for (uint64_t row = times->first; row < times->end; row += BLOCK_ROWS)
        blocks[row / BLOCK_ROWS & (count - 1)] = *block_of(times, row);
    bytes_free(times->blocks);
    times->blocks = blocks;
    times->block_count = count;
}

void outcome_times_close(struct outcome_times *times)
{
    for (size_t i = 0; i < times->block_count; i++)
        bytes_close(&times->blocks[i].differences);
    bytes_free(times->blocks);
    *times = (struct outcome_times){0};
}

void outcome_times_add(struct outcome_times *times, struct outcome_time time)
{
    bool begins_block = times->end % BLOCK_ROWS == 0;
    if (begins_block && times->end / BLOCK_ROWS - times->first / BLOCK_ROWS == times->block_count)
        grow(times);
    struct outcome_times_block *block = block_of(times, times->end);
    if (begins_block) {
        block->first = time;
    } else {
        append_number(&block->differences, time.index - times->newest.index);
        append_number(&block->differences, time.ts - times->newest.ts);
    }
    if (times->first == times->end) {
        times->oldest = time;
        times->next_offset = block->differences.size;
    }
    times->newest = times->recent[times->end % COUNT_OF(times->recent)] = time;
    times->end++;
}

void outcome_times_drop(struct outcome_times *times)
{
    assert(times->first < times->end);
    struct outcome_times_block *block = block_of(times, times->first++);
    if (times->first % BLOCK_ROWS == 0) {
        bytes_close(&block->differences);
        times->oldest = block_of(times, times->first)->first;
        times->next_offset = 0;
    } else if (times->first < times->end) {
        advance(block, &times->next_offset, &times->oldest);
    }
}

struct outcome_time outcome_times_at(const struct outcome_times *times, uint64_t row)
{
    assert(row >= times->first && row < times->end);
    if (times->end - row <= COUNT_OF(times->recent))
        return times->recent[row % COUNT_OF(times->recent)];
    const struct outcome_times_block *block = block_of(times, row);
    struct outcome_time time = block->first;
    size_t offset = 0;
    for (uint64_t i = 0; i < row % BLOCK_ROWS; i++)
        advance(block, &offset, &time);
    return time;
}
