#include "delivery/source/file_row.h"

#include "common/digest.h"
#include "common/file.h"
#include "delivery/diff/differences.h"
#include "delivery/format/row_header.h"
#include "protocol/log/ttl.h"
#include "protocol/wire.h"

#include <stdio.h>

static bool read_data(struct file_row *row, const struct source_file *file, uint32_t size_max)
{
    const char *reason;
    enum err err = file_read(file->path, size_max, FILE_NO_WAIT, &row->data, &reason);
    if (err == ERR_LIMIT)
        snprintf(row->wrong, sizeof row->wrong,
                 "it is larger than %u bytes, the cluster's limits.change_bytes; --large splits it",
                 size_max);
    else if (err != ERR_NONE)
        snprintf(row->wrong, sizeof row->wrong, "%s", reason);
    return err == ERR_NONE;
}

static void add_tag(struct file_row *row, struct ca_bytes tag)
{
    for (uint32_t i = 0; i < row->row.tag_count; i++)
        if (span_equal(SPAN_OF(row->tags[i]), SPAN_OF(tag)))
            return;
    row->tags[row->row.tag_count++] = tag;
}

static void set_tags(struct file_row *row, const struct ca_row *current,
                     const struct source_list *added)
{
    row->row.tags = row->tags;
    for (uint32_t i = 0; current != NULL && i < current->tag_count; i++)
        add_tag(row, current->tags[i]);
    for (uint32_t i = 0; i < added->count; i++)
        add_tag(row, (struct ca_bytes){added->at[i], strlen(added->at[i])});
}

static bool has_foreign_header(const struct ca_row *row)
{
    struct ca_bytes headers = row->headers, name, value;
    while (ca_header_next(&headers, &name, &value))
        if (!span_is(SPAN_OF(name), MODE_HEADER) && !span_is(SPAN_OF(name), MESSAGE_HEADER) &&
            !span_is(SPAN_OF(name), PRIVATE_HEADER) && !row_header_is_of_rollback(SPAN_OF(name)))
            return true;
    return false;
}

/* Returns the flags of enum difference_part in which `row` differs from `current`, or 0 if the key
 * need not be written. A key is written only for a difference that a consumer of files would
 * notice: the data, the mode, whether the file is private, or a TTL that would remove the file. A
 * new publish message never counts as a difference. */
static unsigned compare(const struct ca_row *current, const struct ca_row *row, bool is_executable)
{
    unsigned parts = differences_compare(current, row) & ~(unsigned)DIFFERENCE_HEADERS;
    if (current == NULL)
        return parts;
    if (span_is(row_header(current, MODE_HEADER), MODE_EXECUTABLE) != is_executable ||
        row_is_private(current) != row_is_private(row) || row_header(current, TTL_HEADER).size > 0)
        return parts | DIFFERENCE_HEADERS;
    if ((parts & DIFFERENCE_DATA) == 0)
        return 0;
    return has_foreign_header(current) ? parts | DIFFERENCE_HEADERS : parts;
}

void file_row_encode_headers(struct bytes *headers, bool is_executable, bool is_private,
                             const char *message)
{
    uint32_t count = (uint32_t)(is_executable + is_private + (message != NULL));
    if (count > 0)
        wire_pack_map(headers, count);
    if (is_private) {
        wire_pack_text(headers, SPAN_TEXT(PRIVATE_HEADER));
        wire_pack_text(headers, SPAN_TEXT(PRIVATE_VALUE));
    }
    if (is_executable) {
        wire_pack_text(headers, SPAN_TEXT(MODE_HEADER));
        wire_pack_text(headers, SPAN_TEXT(MODE_EXECUTABLE));
    }
    if (message != NULL) {
        wire_pack_text(headers, SPAN_TEXT(MESSAGE_HEADER));
        wire_pack_text(headers, SPAN_TEXT(message));
    }
}

bool file_row_open(struct file_row *row, const struct source_file *file, bool is_private,
                   const struct ca_row *current, const struct source_options *options,
                   const struct change_limits *limits)
{
    return read_data(row, file, limits->change_bytes_max) &&
           file_row_describe(row, file->is_executable, is_private, current, options, limits);
}

bool file_row_describe(struct file_row *row, bool is_executable, bool is_private,
                       const struct ca_row *current, const struct source_options *options,
                       const struct change_limits *limits)
{
    row->row.data = (struct ca_bytes){row->data.data, row->data.size};
    if (current != NULL) {
        row->row.type = current->type;
        row->row.ctype = current->ctype;
    }
    set_tags(row, current, &options->tags);
    file_row_encode_headers(&row->headers, is_executable, is_private, options->message);
    row->row.headers = (struct ca_bytes){row->headers.data, row->headers.size};
    row->parts = compare(current, &row->row, is_executable);
    if (row->parts == 0 || row->row.tag_count <= limits->tags_max)
        return true;
    snprintf(row->wrong, sizeof row->wrong,
             "its key would have %u tags, and the limit is %u; give fewer with --tag",
             row->row.tag_count, limits->tags_max);
    return false;
}

bool file_row_stands_for(struct file_row *row, const struct source_file *file,
                         const struct ca_row *stored)
{
    if (stored->data.size == stored->data_size ||
        stored->data_size != (uint64_t)file->status.st_size ||
        !read_data(row, file, (uint32_t)stored->data_size))
        return false;
    row->row = *stored;
    row->row.data = (struct ca_bytes){row->data.data, row->data.size};
    return stored->data.size == HASH_SIZE &&
           digest_matches(SPAN_OF(stored->data), bytes_span(&row->data));
}

void file_row_close(struct file_row *row)
{
    bytes_close(&row->data);
    bytes_close(&row->headers);
}
