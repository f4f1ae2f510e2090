#include "protocol/export/dump_json.h"

#include "common/hash.h"
#include "protocol/export/change_json.h"
#include "protocol/wire.h"

#include <assert.h>

/* True if encoding the headers again, from JSON, gives the same bytes. */
static bool is_shortest(struct span headers)
{
    SCOPED(bytes) again = {0};
    struct wire_value value;
    struct span rest = headers;
    if (!wire_next(&rest, &value) || value.kind != WIRE_MAP)
        return false;
    wire_pack_map(&again, (uint32_t)value.number);
    for (bool is_name = true; wire_next(&rest, &value); is_name = !is_name) {
        if (value.kind != WIRE_TEXT || (is_name && memchr(value.bytes.data, 0, value.bytes.size)))
            return false;
        wire_pack_text(&again, value.bytes);
    }
    return span_equal(bytes_span(&again), headers);
}

bool dump_json_encode_headers(struct span headers, struct bytes *out)
{
    struct json_out json = {.to = out};
    if (!is_shortest(headers))
        return false;
    change_json_headers(&json, NULL, headers);
    return true;
}

void dump_json_append(const struct dump_position *position, const struct change *change,
                      struct bytes *out)
{
    struct json_out json = {.to = out};
    assert(position->hash.size == 0 || position->hash.size == HASH_SIZE);
    json_out_begin(&json, NULL, '{');
    if (position->id != 0)
        json_out_number(&json, "id", position->id);
    json_out_time(&json, "ts", "time", position->ts);
    json_out_number(&json, "type", change->type);
    if (change->has_key)
        json_out_text(&json, "key", change->key);
    if (change->has_key && change->removes)
        json_out_flag(&json, "delete", true);
    change_json_tags(&json, &change->tags);
    if (change->headers.size > 0 && is_shortest(change->headers))
        change_json_headers(&json, "headers", change->headers);
    else if (change->headers.size > 0)
        json_out_base64(&json, "headers_base64", change->headers);
    if (change->ctype.size > 0)
        json_out_text(&json, "ctype", change->ctype);
    json_out_data(&json, "data", "data_base64", change->data);
    if (position->hash.size > 0)
        json_out_hex(&json, "hash", position->hash);
    json_out_end_line(&json, '}');
}
