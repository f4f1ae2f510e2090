#include "validator/put_json.h"

#include "protocol/export/change_json.h"
#include "protocol/log/entry.h"
#include "protocol/tables/selector.h"

void put_json_write(const uint8_t cluster[CLUSTER_ID_SIZE], struct span record,
                    struct span selector, struct bytes *out)
{
    struct entry entry;
    struct change_walk walk;
    struct change change;
    struct json_out json = {.to = out};
    if (entry_decode(record, &entry) != ERR_NONE)
        return;
    json_out_begin(&json, NULL, '{');
    json_out_hex(&json, "cluster", SPAN(cluster, CLUSTER_ID_SIZE));
    json_out_hex(&json, "txid", SPAN(entry.txid, sizeof entry.txid));
    struct span writer = change_writer(entry.writer);
    if (writer.size > 0)
        json_out_hex(&json, "writer", writer);
    json_out_begin(&json, "changes", '[');
    change_walk_begin(&walk, entry.body);
    while (change_walk_next(&walk, &change))
        if (selector_matches(selector, &change))
            change_json_write(0, 0, &change, json_out_value(&json, NULL));
    json_out_end(&json, ']');
    json_out_end(&json, '}');
}
