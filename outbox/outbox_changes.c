#include "outbox/outbox_changes.h"

#include "outbox/statements.h"
#include "protocol/tables/relay_reports.h"

#include <arpa/inet.h>

/* A binary text[] starts with a header (number of dimensions, flags, element type). The length and
 * first index of its single dimension follow, and then the size and bytes of each element. */
enum { ARRAY_HEAD = 12, ARRAY_DIMENSION = 8 };

static uint32_t read_u32(const char *at)
{
    uint32_t number;
    memcpy(&number, at, sizeof number);
    return ntohl(number);
}

static struct span value_of(const PGresult *result, int row, int column)
{
    return SPAN(PQgetvalue(result, row, column), (size_t)PQgetlength(result, row, column));
}

static const char *add_text(struct outbox_changes *changes, struct span text)
{
    const char *at = (const char *)changes->texts.data + changes->texts.size;
    bytes_append_string(&changes->texts, text);
    return at;
}

static const char *add_column(struct outbox_changes *changes, const PGresult *result, int row,
                              int column)
{
    return PQgetisnull(result, row, column) ? NULL
                                            : add_text(changes, value_of(result, row, column));
}

/* Copies the strings of a binary text[], stores pointers to the copies in `references`, and returns
 * the number of strings. */
static uint32_t add_texts(struct outbox_changes *changes, struct span array,
                          const char **references)
{
    const char *at = (const char *)array.data;
    uint32_t count = read_u32(at) > 0 ? read_u32(at + ARRAY_HEAD) : 0;
    at += ARRAY_HEAD + ARRAY_DIMENSION;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t size = read_u32(at);
        references[i] = add_text(changes, SPAN(at + sizeof size, size));
        at += sizeof size + size;
    }
    return count;
}

/* Reserves memory for all strings in advance. The changes point into the buffer, so it must not be
 * reallocated later. The strings copied from a binary text[] need no more space than the array
 * itself, because each copy replaces a 4-byte length with a 1-byte NUL. */
static void reserve(const PGresult *result, struct outbox_changes *changes)
{
    size_t bytes = 0, count = 0;
    for (int row = 0; row < PQntuples(result); row++) {
        size_t array = value_of(result, row, ROW_TEXTS).size;
        bytes +=
            array + value_of(result, row, ROW_KEY).size + value_of(result, row, ROW_CTYPE).size + 2;
        count += array / sizeof(uint32_t);
    }
    outbox_changes_close(changes);
    bytes_reserve(&changes->texts, bytes + 1);
    changes->references = bytes_zeroed(count + 1, sizeof *changes->references);
}

void outbox_changes_read(const struct database *database, const struct noted_put *put,
                         struct outbox_changes *changes)
{
    const PGresult *result = database->rows;
    reserve(result, changes);
    const char **references = changes->references;
    changes->is_repair = PQntuples(result) > 0 || put->order != ORDER_NONE;
    for (int row = 0; row < PQntuples(result) && row < BATCH_ROWS_MAX; row++) {
        struct span data = value_of(result, row, ROW_DATA);
        uint32_t tags = (uint32_t)database_number(result, row, ROW_TAG_COUNT);
        uint32_t texts = add_texts(changes, value_of(result, row, ROW_TEXTS), references);
        changes->at[changes->count++] = (struct ca_change){
            .type = database_number(result, row, ROW_TYPE),
            .key = add_column(changes, result, row, ROW_KEY),
            .removes = *PQgetvalue(result, row, ROW_DELETE) != 0,
            .ctype = add_column(changes, result, row, ROW_CTYPE),
            .tags = references,
            .tag_count = tags,
            .headers = {references + tags, (texts - tags) / 2},
            .data = {data.data, data.size},
        };
        for (uint32_t name = tags; name < texts; name += 2)
            changes->has_receipt |= strcmp(references[name], RECEIPT_HEADER) == 0;
        references += texts;
        changes->is_repair &= *PQgetvalue(result, row, ROW_IS_REPAIR) != 0;
    }
}

void outbox_changes_close(struct outbox_changes *changes)
{
    bytes_close(&changes->texts);
    bytes_free(changes->references);
    changes->references = NULL;
    changes->count = 0;
    changes->has_receipt = false;
}

struct span outbox_changes_id_of(const struct ca_row *row)
{
    struct ca_bytes headers = row->headers, name, value;
    while (ca_header_next(&headers, &name, &value))
        if (span_is(SPAN_OF(name), OUTBOX_HEADER))
            return SPAN_OF(value);
    return SPAN("", 0);
}
