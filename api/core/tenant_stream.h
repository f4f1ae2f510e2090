/* tenant_stream.h - the live stream's state for tenants (clients that may read only some tags): the
 * SUB sockets that are connected to the authenticated request endpoint, and their subscriptions.
 *
 * api/read/tenant_stream.c decides which subscriptions are active, and sends messages to their
 * subscribers. */
#ifndef API_CORE_TENANT_STREAM_H
#define API_CORE_TENANT_STREAM_H

#include "api/core/accepted_keys.h"
#include "api/core/usage.h"

struct tenant_subscriber {
    struct conn *conn;
    uint8_t key[KEY_SIZE];
    struct hash_link link;
    struct hash_table subscriptions; /* by topic */
    /* The newest certificate for the subscriber's public key, or NULL. This reference keeps the key
     * from being evicted from the certificate cache (accepted_keys.h). */
    struct accepted_certificate *certificate;
    struct usage_hold hold;
};

struct tenant_subscription {
    struct tenant_subscriber *subscriber;
    struct hash_link own_link, active_link;
    struct usage_hold hold;
    enum err failure; /* why the subscription is not active */
    bool is_answered; /* the subscriber has been sent the failure or the first progress message */
    /* A client can name the same topic in a short form or in its full form (see feed.h). Element 0
     * is set if the client has subscribed with the short form, and element 1 if it has subscribed
     * with the full form. */
    bool is_spelled[2];
    uint8_t topic[]; /* the topic's name in its full form; see feed_spell_out */
};

/* A zeroed struct is a stream without subscribers. */
struct tenant_stream {
    struct hash_table subscribers; /* indexed by public key */
    struct hash_table active;      /* subscriptions, by topic */
    uint32_t subscription_count;   /* includes failed subscriptions */
    /* Set from a change of permissions until the subscriptions have been checked again. No events
     * are sent during that time. */
    bool is_suspended;
    struct bytes body;
};

#endif
