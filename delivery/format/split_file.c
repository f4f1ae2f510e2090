#include "delivery/format/split_file.h"

#include "common/json_out.h"
#include "common/json_scan.h"
#include "common/text.h"

/* After the minimum size, one position in 2^16 is a boundary, so a part averages about 128 KiB. */
enum { WINDOW_BYTES = 64, CUT_BITS = 16 };

static const char *make_key(struct span name, struct span suffix, struct bytes *key)
{
    bytes_assign(key, name);
    bytes_append(key, "//", 2);
    bytes_append_string(key, suffix);
    key->size--;
    return (const char *)key->data;
}

/* Rejects leading zeros, so that each part number has only one spelling. */
static bool parse_number(struct span text, uint32_t *number)
{
    uint64_t value;
    if (!parse_u64(text, &value) || value > UINT32_MAX || (text.size > 1 && text.data[0] == '0'))
        return false;
    if (number != NULL)
        *number = (uint32_t)value;
    return true;
}

static bool decode_parts(struct span array, struct split_index *index)
{
    struct span item;
    if (array.data[0] != '[' || index->parts != NULL)
        return false;
    index->parts = bytes_zeroed(array.size / 2 + 1, sizeof *index->parts);
    while (json_next_item(&array, &item))
        if (!parse_number(item, &index->parts[index->part_count++]))
            return false;
    return true;
}

enum split_key split_file_parse_key(struct span key, struct span *name, uint32_t *number)
{
    size_t start = key.size;
    while (start > 0 && key.data[start - 1] != '/')
        start--;
    if (start < 3 || key.data[start - 2] != '/' || key.data[start - 3] == '/')
        return SPLIT_KEY_NONE;
    struct span suffix = SPAN(key.data + start, key.size - start);
    *name = SPAN(key.data, start - 2);
    if (span_is(suffix, "index"))
        return SPLIT_KEY_INDEX;
    return parse_number(suffix, number) ? SPLIT_KEY_PART : SPLIT_KEY_NONE;
}

struct span split_file_name(struct span key, size_t prefix_size)
{
    struct span name;
    bool is_split = split_file_parse_key(key, &name, NULL) != SPLIT_KEY_NONE;
    return is_split && name.size >= prefix_size ? name : key;
}

const char *split_file_index_key(struct span name, struct bytes *key)
{
    return make_key(name, SPAN_TEXT("index"), key);
}

const char *split_file_part_key(struct span name, uint32_t number, struct bytes *key)
{
    char digits[U64_DIGITS_MAX];
    size_t size = format_u64(number, digits);
    return make_key(name, SPAN(digits, size), key);
}

/* Finds the boundary with a rolling gear hash, in which each shift moves the oldest byte out.
 * Changing the hash would make the next publish rewrite every part. */
size_t split_file_cut(struct span data, size_t size_max)
{
    size_t end = min_u64(data.size, size_max);
    uint64_t gear[256], hash = 0;
    for (size_t i = 0; i < COUNT_OF(gear); i++)
        gear[i] = hash_short(SPAN(&(uint8_t){(uint8_t)i}, 1));
    for (size_t at = SPLIT_PART_BYTES_MIN - WINDOW_BYTES; at < end; at++) {
        if (at >= SPLIT_PART_BYTES_MIN && hash >> (64 - CUT_BITS) == 0)
            return at;
        hash = (hash << 1) + gear[data.data[at]];
    }
    return end;
}

void split_index_encode(const struct split_index *index, struct bytes *json)
{
    struct json_out out = {.to = json};
    json_out_begin(&out, NULL, '{');
    json_out_number(&out, "size", index->size);
    json_out_hex(&out, "sha256", SPAN(index->sha256, HASH_SIZE));
    json_out_begin(&out, "parts", '[');
    for (uint32_t i = 0; i < index->part_count; i++)
        json_out_number(&out, NULL, index->parts[i]);
    json_out_end(&out, ']');
    json_out_end(&out, '}');
}

bool split_index_decode(struct span json, struct split_index *index)
{
    struct json_fault fault;
    struct span name, value;
    bool has_size = false, has_hash = false, has_parts = false;
    *index = (struct split_index){0};
    if (!json_check(json, &fault) || json_trim(json).data[0] != '{')
        return false;
    for (struct span rest = json_trim(json); json_next_member(&rest, &name, &value);) {
        if (span_is(name, "\"size\""))
            has_size = parse_u64(value, &index->size);
        else if (span_is(name, "\"sha256\""))
            has_hash = value.data[0] == '"' &&
                       hex_decode(SPAN(value.data + 1, value.size - 2), index->sha256, HASH_SIZE);
        else if (span_is(name, "\"parts\""))
            has_parts = decode_parts(value, index);
    }
    return has_size && has_hash && has_parts;
}

void split_index_close(struct split_index *index)
{
    bytes_free(index->parts);
    *index = (struct split_index){0};
}
