/* tenant_stream.h - the SUB sockets at the keyed request endpoint, and their subscriptions.
 *
 * api/read/tenant_stream.c decides which subscriptions are active, and sends to them. */
#ifndef API_CORE_TENANT_STREAM_H
#define API_CORE_TENANT_STREAM_H

#include "api/core/accepted_keys.h"
#include "api/core/usage.h"

struct tenant_subscriber {
    struct conn *conn;
    uint8_t key[KEY_SIZE];
    struct hash_link link;
    struct hash_table subscriptions; /* by topic */
    /* The newest certificate of the key, or NULL. Holding it keeps the node from evicting the
     * key. */
    struct accepted_certificate *certificate;
    struct usage_hold hold;
};

struct tenant_subscription {
    struct tenant_subscriber *subscriber;
    struct hash_link own_link, active_link;
    struct usage_hold hold;
    enum err failure;   /* why the subscription is not active */
    bool is_answered;   /* the subscriber has been sent the failure or the first progress message */
    bool is_spelled[2]; /* which forms of the topic are subscribed: [0] short, [1] full */
    uint8_t topic[];    /* the full form; see feed_spell_out */
};

/* Zeroed is empty. */
struct tenant_stream {
    struct hash_table subscribers; /* by key */
    struct hash_table active;      /* subscriptions, by topic */
    uint32_t subscription_count;   /* includes failed subscriptions */
    bool is_suspended;             /* permissions have changed, and are not checked yet */
    struct bytes body;
};

#endif
