#include "validator/put_json.h"

#include "protocol/export/change_json.h"
#include "protocol/log/entry.h"
#include "protocol/log/filter.h"

static void put(struct bytes *out, const char *text)
{
    bytes_append(out, text, strlen(text));
}

static void put_hex(struct bytes *out, const char *name, struct span bytes)
{
    static const char digits[] = "0123456789abcdef";
    put(out, name);
    for (size_t i = 0; i < bytes.size; i++) {
        const char pair[] = {digits[bytes.data[i] >> 4], digits[bytes.data[i] & 15]};
        bytes_append(out, pair, sizeof pair);
    }
    put(out, "\"");
}

static bool is_concerned(const struct change *change, struct span tag)
{
    for (uint32_t i = 0; i < change->tags.count; i++)
        if (filter_term_matches(tag, change->tags.at[i]))
            return true;
    return tag.size == 0;
}

void put_json_write(const uint8_t cluster[CLUSTER_ID_SIZE], struct span record, struct span tag,
                    struct bytes *out)
{
    struct entry entry;
    struct change_walk walk;
    struct change change;
    const char *separator = "";
    if (entry_decode(record, &entry) != ERR_NONE)
        return;
    put_hex(out, "{\"cluster\":\"", SPAN(cluster, CLUSTER_ID_SIZE));
    put_hex(out, ",\"txid\":\"", SPAN(entry.txid, sizeof entry.txid));
    struct span writer = change_writer(entry.writer);
    if (writer.size > 0)
        put_hex(out, ",\"writer\":\"", writer);
    put(out, ",\"changes\":[");
    change_walk_begin(&walk, entry.body);
    while (change_walk_next(&walk, &change)) {
        if (!is_concerned(&change, tag))
            continue;
        put(out, separator);
        change_json_write(0, 0, &change, out);
        separator = ",";
    }
    put(out, "]}");
}
