#include "delivery/diff/writer.h"

#include "common/keys.h"
#include "common/text.h"

void writer_key_id(struct ca_bytes writer, char key_id[WRITER_KEY_ID_SIZE])
{
    uint8_t key[KEY_SIZE] = {0};
    char text[KEY_TEXT_SIZE];
    memcpy(key, writer.data, writer.size < sizeof key ? writer.size : sizeof key);
    keys_print(key, text);
    memcpy(key_id, text, WRITER_KEY_ID_SIZE - 1);
    key_id[WRITER_KEY_ID_SIZE - 1] = '\0';
}

static const char *find_client_name(const struct ca_clients *clients, struct span key_id)
{
    for (uint32_t i = 0; i < clients->count; i++)
        if (span_starts_with(SPAN_TEXT(clients->at[i].key), key_id))
            return clients->at[i].name;
    return NULL;
}

static void ask(struct writer_cache *cache, struct ca_bytes writer, const char *key_id,
                char name[CA_WRITER_FULL_NAME_SIZE])
{
    if (!cache->has_failed) {
        enum ca_code code = ca_writer_full_name(cache->ca, writer, name);
        if (code == CA_OK)
            return;
        cache->has_failed = true;
        if (code != CA_REFUSED || ca_clients(cache->ca, &cache->clients) != CA_OK)
            cache->clients.count = 0;
    }
    const char *listed = find_client_name(&cache->clients, SPAN_TEXT(key_id));
    span_to_string(name, CA_WRITER_FULL_NAME_SIZE, SPAN_TEXT(listed != NULL ? listed : ""));
}

struct span writer_name(struct writer_cache *cache, struct ca_bytes writer)
{
    char key_id[WRITER_KEY_ID_SIZE];
    if (writer.size == 0)
        return (struct span){0};
    writer_key_id(writer, key_id);
    for (uint32_t i = 0; i < WRITER_CACHE_MAX; i++)
        if (strcmp(cache->at[i].key_id, key_id) == 0)
            return SPAN_TEXT(cache->at[i].name);
    uint32_t slot = cache->next++ % WRITER_CACHE_MAX;
    memcpy(cache->at[slot].key_id, key_id, sizeof key_id);
    ask(cache, writer, key_id, cache->at[slot].name);
    return SPAN_TEXT(cache->at[slot].name);
}
