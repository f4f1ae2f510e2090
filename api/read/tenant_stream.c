/* tenant_stream.c - the live stream for tenants (clients that may read only some tags). Their SUB
 * sockets connect to the authenticated request endpoint.
 *
 * libzmq cannot send to selected subscribers, so the stream that it publishes is only for clients
 * that may read everything. At the request endpoint, the client's public key is known for each
 * connection, so permissions can be checked. A subscription is active as long as its client is
 * allowed to read the tag with a `list` request. A rejected subscription is kept and checked again
 * later, because a SUB socket sends each subscription only once, possibly before the client has
 * presented its certificate. */
#include "api/read/read.h"

#include "api/clients/clients.h"

enum { CHECK_MS = 1000 };

/* Once the node has more than FAILED_MAX failed subscriptions, another failed subscription is kept
 * only if its connection has at most FEW_SUBSCRIPTIONS subscriptions. */
enum { FAILED_MAX = 65536, FEW_SUBSCRIPTIONS = 8 };

/* The current permissions of a subscriber. */
struct permission {
    struct refusal refusal;           /* an error that applies to all topics, if any */
    const struct certificate *limits; /* NULL if the client may read every tag */
    struct usage *usage;
};

static struct span topic_of(const struct tenant_subscription *subscription)
{
    return subscription->own_link.key;
}

static bool is_active(const struct tenant_subscription *subscription)
{
    return subscription->active_link.owner != NULL;
}

static struct span encode(struct api *api, const struct message *message)
{
    bytes_clear(&api->tenant_stream.body);
    message_encode_map(message, &api->tenant_stream.body);
    return bytes_span(&api->tenant_stream.body);
}

/* ---- permissions and limits ------------------------------------------------------------------ */

static struct accepted_certificate *newest_certificate(struct api *api, const uint8_t *key)
{
    const struct accepted_key *accepted = accepted_keys_find(&api->accepted_keys, key);
    return accepted != NULL ? accepted->newest : NULL;
}

static void hold_certificate(struct api *api, struct tenant_subscriber *subscriber)
{
    struct accepted_certificate *newest = newest_certificate(api, subscriber->key);
    if (newest != NULL)
        newest->holders++;
    accepted_keys_release(subscriber->certificate);
    subscriber->certificate = newest;
}

static struct refusal count_connection(struct api *api, struct tenant_subscriber *subscriber,
                                       struct usage *usage)
{
    const struct frontend_route route = {.conn = subscriber->conn->id, .keyed = true};
    if (subscriber->hold.held != NULL)
        return ALLOWED;
    if (!frontend_admit(&api->frontend, &route))
        return limits_refuse(api, usage, LIMIT_CONNECTIONS);
    if (!stream_limits_has_room(api, usage))
        return limits_refuse(api, usage, LIMIT_STREAM_CONNECTIONS);
    subscriber->hold = usage_hold(usage, LIMIT_STREAM_CONNECTIONS, 1);
    return ALLOWED;
}

static struct permission admit(struct api *api, struct tenant_subscriber *subscriber)
{
    static const struct message list = {.type = MESSAGE_LIST};
    hold_certificate(api, subscriber);
    struct requester requester = requesters_of_key(api, subscriber->key);
    struct permission permission = {auth_check(&api->state, &requester, &list, api->auth_detail),
                                    auth_limits(&api->state, &requester),
                                    limits_usage_of_key(api, subscriber->key)};
    if (permission.refusal.err == ERR_NONE && request_exclusion(&api->state) != NULL)
        permission.refusal = REFUSED(ERR_NO_LEADER, request_exclusion(&api->state));
    if (permission.refusal.err == ERR_NONE)
        permission.refusal = count_connection(api, subscriber, permission.usage);
    return permission;
}

static struct refusal check_topic(const struct permission *permission, struct span topic)
{
    if (permission->refusal.err != ERR_NONE || span_is(topic, "h"))
        return permission->refusal;
    if (!feed_is_tag_topic(topic) || feed_explain_topic(topic) != NULL)
        return REFUSED(ERR_BAD_REQUEST,
                       "this endpoint has only the topics `h`, and `t` followed by one tag; follow "
                       "a path with `list` and `block_ms`");
    struct span tag = SPAN(topic.data + 1, topic.size - 2);
    if (permission->limits != NULL && !terms_cover(&permission->limits->read, tag))
        return REFUSED(ERR_DENIED,
                       "the certificate does not allow reading this tag; if the key has "
                       "several certificates, the one that expires last counts");
    return ALLOWED;
}

/* ---- subscriptions --------------------------------------------------------------------------- */

static struct refusal activate(struct api *api, struct tenant_subscription *subscription,
                               struct usage *usage)
{
    struct hash_table *active = &api->tenant_stream.active;
    struct span topic = topic_of(subscription);
    bool is_tag = topic.data[0] == 't';
    const struct usage_pool pool = {max_u64(active->count, api->feed.topics.count),
                                    FEED_TOPICS_MAX};
    enum usage_verdict verdict =
        is_tag ? usage_check(usage, LIMIT_STREAM_TOPICS, pool) : USAGE_ALLOWED;
    if (verdict == USAGE_AT_LIMIT)
        return limits_refuse(api, usage, LIMIT_STREAM_TOPICS);
    if (verdict != USAGE_ALLOWED || pool.used >= pool.capacity ||
        !feed_add_tenant(&api->feed, topic))
        return REFUSED(ERR_BUSY, "this node has too many subscriptions; use another node");
    subscription->hold = usage_hold(is_tag ? usage : NULL, LIMIT_STREAM_TOPICS, 1);
    hash_table_add(active, &subscription->active_link, topic, subscription);
    return ALLOWED;
}

static void deactivate(struct api *api, struct tenant_subscription *subscription)
{
    if (!is_active(subscription))
        return;
    hash_table_remove(&api->tenant_stream.active, &subscription->active_link);
    feed_remove_tenant(&api->feed, topic_of(subscription));
    usage_release(&subscription->hold);
}

/* Answers a subscription: sends an error if it was rejected, and otherwise its first progress
 * message. Returns false if the message was dropped. */
static bool answer(struct api *api, const struct tenant_subscription *subscription,
                   struct refusal refusal)
{
    struct message message;
    struct span topic = topic_of(subscription);
    if (refusal.err != ERR_NONE) {
        answer_failed(&api->state, refusal.err, refusal.detail, &message);
    } else if (!feed_first_progress(&api->feed, topic, &api->state,
                                    api_now_ms(api) - api->contact_ms, &message)) {
        subscriptions_request_tag_heads(api);
        return true;
    }
    return conn_publish(subscription->subscriber->conn, topic, encode(api, &message));
}

static void update_subscription(struct api *api, struct tenant_subscription *subscription,
                                const struct permission *permission)
{
    struct refusal refusal = check_topic(permission, topic_of(subscription));
    if (refusal.err != ERR_NONE)
        deactivate(api, subscription);
    else if (!is_active(subscription))
        refusal = activate(api, subscription, permission->usage);
    if (!subscription->is_answered || refusal.err != subscription->failure)
        subscription->is_answered = answer(api, subscription, refusal);
    subscription->failure = refusal.err;
}

static struct tenant_subscription *
add_subscription(struct api *api, struct tenant_subscriber *subscriber, struct span topic)
{
    struct tenant_subscription *added = bytes_zeroed(1, sizeof *added + topic.size);
    added->subscriber = subscriber;
    memcpy(added->topic, topic.data, topic.size);
    hash_table_add(&subscriber->subscriptions, &added->own_link, SPAN(added->topic, topic.size),
                   added);
    api->tenant_stream.subscription_count++;
    return added;
}

static void remove_subscription(struct api *api, struct tenant_subscription *subscription)
{
    deactivate(api, subscription);
    hash_table_remove(&subscription->subscriber->subscriptions, &subscription->own_link);
    api->tenant_stream.subscription_count--;
    bytes_free(subscription);
}

static void subscribe(struct api *api, struct tenant_subscription *subscription)
{
    const struct tenant_stream *stream = &api->tenant_stream;
    struct permission permission = admit(api, subscription->subscriber);
    subscription->is_answered = false;
    update_subscription(api, subscription, &permission);
    if (is_active(subscription) ||
        stream->subscription_count <= stream->active.count + FAILED_MAX ||
        subscription->subscriber->subscriptions.count <= FEW_SUBSCRIPTIONS)
        return;
    answer(api, subscription,
           REFUSED(ERR_LIMIT, "this node cannot keep more failed subscriptions; send hello, and "
                              "then subscribe again"));
    remove_subscription(api, subscription);
}

/* ---- subscribers ----------------------------------------------------------------------------- */

static struct tenant_subscriber *add_subscriber(struct api *api, struct conn *conn)
{
    struct tenant_subscriber *added = conn->user = bytes_zeroed(1, sizeof *added);
    added->conn = conn;
    memcpy(added->key, conn->zmtp.curve.peer_key, KEY_SIZE);
    hash_table_add(&api->tenant_stream.subscribers, &added->link, SPAN(added->key, KEY_SIZE),
                   added);
    return added;
}

static void remove_subscriber(struct api *api, struct tenant_subscriber *subscriber)
{
    while (subscriber->subscriptions.count > 0)
        remove_subscription(api, hash_table_oldest(&subscriber->subscriptions));
    hash_table_remove(&api->tenant_stream.subscribers, &subscriber->link);
    accepted_keys_release(subscriber->certificate);
    usage_release(&subscriber->hold);
    bytes_free(subscriber);
}

static void update_subscriber(struct api *api, struct tenant_subscriber *subscriber)
{
    struct permission permission = admit(api, subscriber);
    for (struct tenant_subscription *at = hash_table_oldest(&subscriber->subscriptions); at != NULL;
         at = hash_table_newer(&at->own_link))
        update_subscription(api, at, &permission);
}

/* Sends a message to the subscribers of a topic. Events are dropped while the node is catching up,
 * because the node may not know yet that a subscriber's key was revoked. Subscribers can detect
 * that they have missed events. */
static void emit(void *owner, struct span topic, const struct message *message)
{
    struct api *api = owner;
    struct message shown = *message;
    bool is_event = message->type == MESSAGE_EVENT;
    if (is_event && (api->tenant_stream.is_suspended || !api->state.synced))
        return;
    if (is_event)
        shown.event.hash = (struct span){0};
    struct span body = encode(api, &shown);
    for (struct tenant_subscription *at = hash_table_find(&api->tenant_stream.active, topic);
         at != NULL; at = hash_table_find_next(&at->active_link)) {
        struct conn *conn = at->subscriber->conn;
        bool is_sent =
            is_event ? conn_publish_in_share(conn, topic, body) : conn_publish(conn, topic, body);
        api->frontend.published += is_sent;
        api->frontend.lost += !is_sent;
        /* If the message was dropped, clear `is_answered`. The next tenant_stream_check then sends
         * a progress message, from which the subscriber detects the gap. */
        at->is_answered = at->is_answered && is_sent;
    }
}

/* ---- public, in header order ----------------------------------------------------------------- */

void tenant_stream_open(struct api *api)
{
    api->feed.emit_to_tenants = emit;
    loop_add_timer(&api->base.loop, CHECK_MS, CHECK_MS, tenant_stream_check, api);
}

void tenant_stream_close(struct api *api)
{
    while (api->tenant_stream.subscribers.count > 0)
        remove_subscriber(api, hash_table_oldest(&api->tenant_stream.subscribers));
    bytes_close(&api->tenant_stream.body);
}

void tenant_stream_on_topic(void *owner, struct conn *conn, struct span given, bool on)
{
    struct api *api = owner;
    uint8_t buffer[FEED_TOPIC_BYTES_MAX];
    struct span topic = feed_spell_out(given, buffer);
    struct tenant_subscriber *subscriber =
        conn->user != NULL ? conn->user : add_subscriber(api, conn);
    struct tenant_subscription *subscription = hash_table_find(&subscriber->subscriptions, topic);
    if (subscription == NULL)
        subscription = add_subscription(api, subscriber, topic);
    subscription->is_spelled[topic.size == given.size] = on;
    if (on)
        subscribe(api, subscription);
    else if (!subscription->is_spelled[0] && !subscription->is_spelled[1])
        remove_subscription(api, subscription);
}

void tenant_stream_on_left(void *owner, struct conn *conn)
{
    if (conn->user != NULL)
        remove_subscriber(owner, conn->user);
}

/* All subscribers with the same public key hold the same certificate, so checking the first
 * subscriber shows whether the certificate has changed. */
void tenant_stream_on_hello(struct api *api, const uint8_t key[KEY_SIZE])
{
    struct tenant_subscriber *at =
        hash_table_find(&api->tenant_stream.subscribers, SPAN(key, KEY_SIZE));
    if (at == NULL || at->certificate == newest_certificate(api, key))
        return;
    for (; at != NULL; at = hash_table_find_next(&at->link))
        update_subscriber(api, at);
}

void tenant_stream_check(void *owner)
{
    struct api *api = owner;
    for (struct tenant_subscriber *at = hash_table_oldest(&api->tenant_stream.subscribers);
         at != NULL; at = hash_table_newer(&at->link))
        update_subscriber(api, at);
    api->tenant_stream.is_suspended = false;
}
