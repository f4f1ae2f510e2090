#include "protocol/tables/consumer_rejections.h"

#include "common/hash.h"
#include "protocol/tables/consumer_pack.h"

#include <inttypes.h>
#include <stdio.h>

enum { NAME_SIZE = 2 * CONSUMER_LONG_NAME_MAX + 2 };

struct census {
    uint32_t all, named, shared; /* `named` and `shared` count only one client's rows */
};

static struct census count_rows(const struct consumer_set *set, struct span client)
{
    struct census census = {.all = set->rejections.count};
    for (uint32_t i = 0; i < census.all; i++) {
        const struct consumer_pack *row = set->rejections.at[i];
        if (!span_equal(consumer_rejections_client(consumer_pack_name(row)), client))
            continue;
        census.named += row->kind == CONSUMER_REJECTED;
        census.shared += row->kind == CONSUMER_REJECTED_MANY;
    }
    return census;
}

static struct span join(struct span name, struct span client, char text[NAME_SIZE])
{
    snprintf(text, NAME_SIZE, "%.*s@%.*s", (int)name.size, (const char *)name.data,
             (int)client.size, (const char *)client.data);
    return SPAN_TEXT(text);
}

static struct span shared_name(const struct consumer_rejection *rejection, char text[NAME_SIZE])
{
    char name[16];
    snprintf(name, sizeof name, CONSUMER_REJECTIONS_SHARED_STEM "%08" PRIx32,
             hash_crc32c(0, rejection->prefix));
    return join(SPAN_TEXT(name), rejection->client, text);
}

void consumer_rejections_add(struct consumer_set *set, const struct consumer_rejection *rejection,
                             struct bytes *updates)
{
    char text[NAME_SIZE];
    const struct census census = count_rows(set, rejection->client);
    struct consumer_row row = {.name = join(rejection->name, rejection->client, text),
                               .prefix = rejection->prefix,
                               .has_prefix = true,
                               .failure = rejection->cause,
                               .acked = rejection->ts,
                               .expire_s = CONSUMER_REJECTION_S,
                               .kind = CONSUMER_REJECTED};
    bool has_room =
        census.named < CONSUMER_REJECTIONS_NAMED_MAX && row.name.size <= CONSUMER_LONG_NAME_MAX;
    if (!has_room && !consumer_set_has(set, row.name)) {
        row.name = shared_name(rejection, text);
        row.kind = CONSUMER_REJECTED_MANY;
        has_room = census.shared < CONSUMER_REJECTIONS_SHARED_MAX;
    }
    if ((!has_room || census.all >= CONSUMER_REJECTIONS_MAX) && !consumer_set_has(set, row.name))
        return;
    consumer_set_store(set, &row);
    consumer_set_encode_update(set, row.name, updates);
}

bool consumer_rejections_remove(struct consumer_set *set, struct span name, struct bytes *updates)
{
    char text[NAME_SIZE];
    const struct span stem = join(name, SPAN_TEXT(""), text);
    uint32_t slot = consumer_set_seek(set, stem), count = set->count;
    struct consumer_row known;
    bool is_watcher = consumer_set_find(set, name, &known) && known.has_prefix;
    while (slot < set->count && span_starts_with(consumer_set_at(set, slot).name, stem)) {
        const struct consumer_row row = consumer_set_at(set, slot);
        if (consumers_is_owned(name, consumer_rejections_client(row.name)) ||
            (is_watcher && span_equal(known.prefix, row.prefix)))
            consumer_set_drop(set, slot, updates);
        else
            slot++;
    }
    return set->count < count;
}

struct span consumer_rejections_name(struct span row_name)
{
    const uint8_t *sign = memchr(row_name.data, '@', row_name.size);
    return sign != NULL ? SPAN(row_name.data, (size_t)(sign - row_name.data)) : row_name;
}

struct span consumer_rejections_client(struct span row_name)
{
    size_t skipped = min_u64(consumer_rejections_name(row_name).size + 1, row_name.size);
    return SPAN(row_name.data + skipped, row_name.size - skipped);
}
