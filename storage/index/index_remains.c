#include "storage/index/index_remains.h"

#include "common/file.h"
#include "common/log.h"
#include "storage/index/index_file.h"
#include "storage/log/salvage_scan.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { RUN_SIZE = sizeof(struct segment_index_run), PREFIX_SIZE = sizeof(uint64_t) };

static int compare_u64(const void *left, const void *right)
{
    uint64_t a = load_u64(left), b = load_u64(right);
    return (a > b) - (a < b);
}

static void sort(struct bytes *list, size_t item_size)
{
    if (list->size > 0)
        qsort(list->data, list->size / item_size, item_size, compare_u64);
}

/* Adds a salvaged row to the runs or to the hashes. A block of runs is recognized by its checksum.
 * The checksum also covers the row's primary key, which equals the first id in the block. Other
 * rows are taken as hashes without a check, because wrong bytes will not match any real hash. */
static bool add_row(void *owner, struct span payload, bool in_place)
{
    struct index_remains *remains = owner;
    struct salvage_value values[3];
    if (!salvage_scan_values(payload, values, COUNT_OF(values)))
        return true;
    struct span block = values[1].bytes;
    if (block.size == 0 || block.size % RUN_SIZE != 0)
        return true;
    if (index_file_crc(load_u64(block.data), block, SPAN(NULL, 0)) == values[2].number &&
        load_u64(block.data) != 0) {
        bytes_append_span(&remains->runs, block);
        return true;
    }
    for (size_t at = 0; at < block.size; at += HASH_SIZE)
        bytes_append(&remains->hashes, block.data + at, PREFIX_SIZE);
    return true;
}

void index_remains_close(struct index_remains *remains)
{
    bytes_close(&remains->runs);
    bytes_close(&remains->hashes);
}

enum err index_remains_read(struct index_remains *remains, const char *segment_path)
{
    SCOPED(bytes) file = {0};
    char path[PATH_MAX];
    const char *reason;
    struct stat about;
    (void)snprintf(path, sizeof path, "%s.index", segment_path);
    size_t size = stat(path, &about) == 0 ? (size_t)about.st_size : 0;
    enum err err = file_read(path, size, 0, &file, &reason);
    if (err != ERR_NONE && err != ERR_NOT_FOUND) {
        log_error("index_not_read", kv_text("path", path), kv_text("text", reason));
        return err == ERR_NOMEM ? err : ERR_IO;
    }
    salvage_scan_rows(bytes_span(&file), SPAN(NULL, 0), add_row, remains);
    sort(&remains->runs, RUN_SIZE);
    sort(&remains->hashes, PREFIX_SIZE);
    return ERR_NONE;
}

struct segment_index_run index_remains_next_run(const struct index_remains *remains, uint64_t index)
{
    const struct segment_index_run *runs = (const void *)remains->runs.data;
    size_t count = remains->runs.size / RUN_SIZE, low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (runs[middle].index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count ? runs[low] : (struct segment_index_run){0};
}

bool index_remains_has_hash(const struct index_remains *remains, const uint8_t hash[HASH_SIZE])
{
    size_t count = remains->hashes.size / PREFIX_SIZE;
    return count > 0 &&
           bsearch(hash, remains->hashes.data, count, PREFIX_SIZE, compare_u64) != NULL;
}
