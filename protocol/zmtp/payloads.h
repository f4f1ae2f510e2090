/* payloads.h - byte strings that wait to be sent to many connections, and are kept only once.
 *
 * Sharing payloads needs no access control: a payload is looked up by its full content, so a caller
 * can find only bytes that it already has. */
#ifndef PROTOCOL_ZMTP_PAYLOADS_H
#define PROTOCOL_ZMTP_PAYLOADS_H

#include "common/hash_table.h"

/* A zeroed struct is empty. It must outlive all of its payloads. */
struct payloads {
    struct hash_table by_content;
    size_t bytes;
};

struct payload {
    struct payloads *owner;
    struct hash_link link;
    size_t references, size;
    uint8_t data[];
};

/* Returns a new reference to the payload with this content, or NULL if there is none. */
struct payload *payloads_find(struct payloads *payloads, struct span content);

/* Copies the content, and returns the first reference to it. */
struct payload *payloads_add(struct payloads *payloads, struct span content);

/* Releasing the last reference frees the payload. NULL is allowed. */
void payload_release(struct payload *payload);

#endif
