#include "delivery/source/large_files.h"

#include "common/digest.h"
#include "delivery/format/row_header.h"
#include "delivery/format/split_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { UNNUMBERED = UINT32_MAX };

/* One part of a large file (split_file.h), as currently stored in the cluster. */
struct large_part {
    uint32_t number;
    struct digest digest;
    bool is_private, has_ttl;
};

/* A byte range of the local file, which becomes a part. */
struct piece {
    uint64_t offset;
    uint32_t size, number;
    struct digest digest;
    bool is_written;
};

struct cutting {
    struct large_files *large;
    const struct large_file *file;
    const struct ca_row *current;
    bool is_private;
    int fd;
    struct piece *pieces;
    struct split_index index; /* lists one part number for each entry of `pieces` */
    struct bytes key;
};

static void cutting_close(struct cutting *cutting)
{
    if (cutting->fd >= 0)
        close(cutting->fd);
    bytes_free(cutting->pieces);
    split_index_close(&cutting->index);
    bytes_close(&cutting->key);
}

static void add_difference(struct large_files *large, const struct difference *difference)
{
    large->add(large->owner, difference, difference->to == NULL);
}

static void add_deletion(struct large_files *large, const struct ca_row *row)
{
    add_difference(large, &(struct difference){
                              .key = SPAN_OF(row->key), .from = row, .parts = DIFFERENCE_DATA});
}

static int compare_name(const void *name, const void *file)
{
    return span_compare(*(const struct span *)name,
                        SPAN_TEXT(((const struct large_file *)file)->source->key));
}

/* ---- cutting and numbering ------------------------------------------------------------------- */

static bool read_at(const struct cutting *cutting, uint64_t offset, size_t size, struct bytes *data)
{
    bytes_clear(data);
    errno = 0;
    if (pread(cutting->fd, bytes_reserve(data, size), size, (off_t)offset) != (ssize_t)size)
        return false;
    data->size = size;
    return true;
}

static bool cut_pieces(struct cutting *cutting)
{
    SCOPED(bytes) data = {0};
    struct split_index *index = &cutting->index;
    size_t size_max =
        min_u64(SPLIT_PART_BYTES_MAX, cutting->large->target->batch.limits.change_bytes_max);
    struct sha256_state whole;
    sha256_begin(&whole);
    for (uint64_t offset = 0; offset < index->size;) {
        if (!read_at(cutting, offset, min_u64(size_max, index->size - offset), &data))
            return false;
        struct span part = SPAN(data.data, split_file_cut(bytes_span(&data), size_max));
        sha256_add(&whole, part);
        cutting->pieces =
            bytes_resize(cutting->pieces, index->part_count + 1, sizeof(struct piece));
        cutting->pieces[index->part_count++] = (struct piece){.offset = offset,
                                                              .size = (uint32_t)part.size,
                                                              .number = UNNUMBERED,
                                                              .digest = digest_of(part, HASH_SIZE)};
        offset += part.size;
    }
    sha256_end(&whole, index->sha256);
    return true;
}

/* Assigns a part number to the piece `first` and to all later pieces with the same content. The
 * shared part is written at most once, for `first`. */
static void give_number(struct cutting *cutting, uint32_t first, uint32_t number, bool is_written)
{
    struct piece *pieces = cutting->pieces;
    pieces[first].is_written = is_written;
    for (uint32_t i = first; i < cutting->index.part_count; i++)
        if (digest_equal(&pieces[i].digest, &pieces[first].digest))
            cutting->index.parts[i] = pieces[i].number = number;
}

static bool is_used(const struct cutting *cutting, uint32_t number)
{
    for (uint32_t i = 0; i < cutting->index.part_count; i++)
        if (cutting->pieces[i].number == number)
            return true;
    return false;
}

static void keep_number(struct cutting *cutting, const struct large_part *part)
{
    for (uint32_t i = 0; i < cutting->index.part_count; i++)
        if (cutting->pieces[i].number == UNNUMBERED &&
            digest_equal(&cutting->pieces[i].digest, &part->digest))
            give_number(cutting, i, part->number,
                        part->has_ttl || part->is_private != cutting->is_private);
}

static void number_pieces(struct cutting *cutting)
{
    cutting->index.parts = bytes_zeroed(cutting->index.part_count, sizeof *cutting->index.parts);
    for (uint32_t i = 0; i < cutting->file->part_count; i++)
        keep_number(cutting, &cutting->file->parts[i]);
    for (uint32_t i = 0, lowest = 0; i < cutting->index.part_count; i++) {
        if (cutting->pieces[i].number != UNNUMBERED)
            continue;
        while (is_used(cutting, lowest))
            lowest++;
        give_number(cutting, i, lowest, true);
    }
}

/* ---- the changes ----------------------------------------------------------------------------- */

static struct span part_key(struct cutting *cutting, uint32_t number)
{
    split_file_part_key(SPAN_TEXT(cutting->file->source->key), number, &cutting->key);
    return bytes_span(&cutting->key);
}

/* Adds the change that writes one part. Exceeding the tag limit is not an error here: the index has
 * the same tags, so the error is reported for the index. */
static bool add_piece(struct cutting *cutting, const struct piece *piece)
{
    struct large_files *large = cutting->large;
    SCOPED(file_row) row = {0};
    if (!read_at(cutting, piece->offset, piece->size, &row.data))
        return false;
    if (file_row_describe(&row, false, cutting->is_private, cutting->current, large->options,
                          &large->target->batch.limits))
        add_difference(large, &(struct difference){.key = part_key(cutting, piece->number),
                                                   .to = &row.row,
                                                   .parts = DIFFERENCE_DATA});
    return true;
}

static bool add_parts(struct cutting *cutting)
{
    if (cutting->fd < 0 || !cut_pieces(cutting))
        return false;
    number_pieces(cutting);
    for (uint32_t i = 0; i < cutting->index.part_count; i++)
        if (cutting->pieces[i].is_written && !add_piece(cutting, &cutting->pieces[i]))
            return false;
    for (uint32_t i = 0; i < cutting->file->part_count; i++) {
        struct span key = part_key(cutting, cutting->file->parts[i].number);
        if (!is_used(cutting, cutting->file->parts[i].number))
            add_deletion(cutting->large, &(struct ca_row){.key = {key.data, key.size}});
    }
    return true;
}

bool large_files_splits(const struct large_files *large, const struct source_file *file)
{
    return large->options->is_large &&
           (uint64_t)file->status.st_size > large->target->batch.limits.change_bytes_max;
}

bool large_files_take_file(struct large_files *large, const struct source_file *file,
                           const struct ca_row *current)
{
    if (!large_files_splits(large, file))
        return false;
    large->files = bytes_resize(large->files, large->count + 1, sizeof *large->files);
    large->files[large->count++] = (struct large_file){.source = file, .has_key = current != NULL};
    if (current != NULL)
        add_deletion(large, current);
    return true;
}

bool large_files_take_key(struct large_files *large, const struct ca_row *row)
{
    struct span name;
    uint32_t number;
    enum split_key kind = split_file_parse_key(SPAN_OF(row->key), &name, &number);
    if (kind == SPLIT_KEY_NONE || !source_tree_has_key(large->tree, name))
        return false;
    struct large_file *file = large_files_find(large, name);
    if (file == NULL || (kind == SPLIT_KEY_PART && number == UNNUMBERED)) {
        add_deletion(large, row);
    } else if (kind == SPLIT_KEY_INDEX) {
        file->has_index = true;
    } else {
        struct digest digest;
        if (row->data.size == row->data_size || !digest_set(&digest, SPAN_OF(row->data)))
            digest = digest_of(SPAN_OF(row->data), HASH_SIZE);
        file->parts = bytes_resize(file->parts, file->part_count + 1, sizeof *file->parts);
        file->parts[file->part_count++] =
            (struct large_part){number, digest, row_is_private(row), row_has_ttl(row)};
    }
    return true;
}

struct large_file *large_files_find(const struct large_files *large, struct span key)
{
    return large->count > 0
               ? bsearch(&key, large->files, large->count, sizeof *large->files, compare_name)
               : NULL;
}

enum ca_code large_files_read_current(const struct large_files *large,
                                      const struct large_file *file, struct ca_page **page)
{
    SCOPED(bytes) index = {0};
    const char *key = file->source->key;
    if (file->has_index)
        key = split_file_index_key(SPAN_TEXT(key), &index);
    else if (!file->has_key)
        return CA_OK;
    return ca_get_key_at(large->target->ca, key, &(struct ca_point){.id = large->target->id}, page);
}

bool large_files_add(struct large_files *large, const struct large_file *file,
                     const struct ca_row *current, bool is_private, struct file_row *index)
{
    const struct source_file *source = file->source;
    SCOPED(cutting)
    cutting = {.large = large,
               .file = file,
               .current = current,
               .is_private = is_private,
               .fd = open(source->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC),
               .index.size = (uint64_t)source->status.st_size};
    if (!add_parts(&cutting)) {
        snprintf(index->wrong, sizeof index->wrong, "%s",
                 errno != 0 ? strerror(errno) : "it changed while it was read");
        return false;
    }
    split_index_encode(&cutting.index, &index->data);
    if (!file_row_describe(index, source->is_executable, is_private, current, large->options,
                           &large->target->batch.limits))
        return false;
    if (!file->has_index)
        index->parts = DIFFERENCE_DATA;
    split_file_index_key(SPAN_TEXT(source->key), &cutting.key);
    if (index->parts != 0)
        add_difference(large, &(struct difference){.key = bytes_span(&cutting.key),
                                                   .from = file->has_index ? current : NULL,
                                                   .to = &index->row,
                                                   .parts = index->parts});
    return true;
}

void large_files_close(struct large_files *large)
{
    for (size_t i = 0; i < large->count; i++)
        bytes_free(large->files[i].parts);
    bytes_free(large->files);
    *large = (struct large_files){0};
}
