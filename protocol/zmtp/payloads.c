#include "protocol/zmtp/payloads.h"

struct payload *payloads_find(struct payloads *payloads, struct span content)
{
    struct payload *payload = hash_table_find(&payloads->by_content, content);
    if (payload != NULL)
        payload->references++;
    return payload;
}

struct payload *payloads_add(struct payloads *payloads, struct span content)
{
    struct payload *payload = bytes_resize(NULL, 1, sizeof *payload + content.size);
    *payload = (struct payload){.owner = payloads, .references = 1, .size = content.size};
    memcpy(payload->data, content.data, content.size);
    hash_table_add(&payloads->by_content, &payload->link, SPAN(payload->data, payload->size),
                   payload);
    payloads->bytes += content.size;
    return payload;
}

void payload_release(struct payload *payload)
{
    if (payload == NULL || --payload->references > 0)
        return;
    payload->owner->bytes -= payload->size;
    hash_table_remove(&payload->owner->by_content, &payload->link);
    bytes_free(payload);
}
