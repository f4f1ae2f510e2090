/* subscriptions.c - connects the live stream (feed.h) with its subscribers and with storage.
 *
 * The subscribers of a tag get periodic progress messages, which contain the id of the tag's newest
 * change. When a tag gets its first subscriber, that id is requested from storage. A request covers
 * many tags, and only one request is in flight at a time. */
#include "api/read/read.h"

#include "api/clients/clients.h"
#include "common/log.h"

enum { REPLY_MS = 1000, TOPIC_WARNING_MS = 10000 };

static uint64_t contact_ms(const struct api *api)
{
    return api->base.loop.now_ms - api->contact_ms;
}

static void publish(void *owner, struct span topic, struct span body)
{
    struct api *api = owner;
    frontend_publish(&api->frontend, topic, body);
}

void subscriptions_open(struct api *api)
{
    feed_open(&api->feed, publish, api);
}

void subscriptions_close(struct api *api)
{
    feed_close(&api->feed);
    bytes_close(&api->tag_heads.names);
}

void subscriptions_resume(struct api *api)
{
    feed_resume(&api->feed, &api->state, contact_ms(api));
}

void subscriptions_set_history(struct api *api)
{
    feed_set_history(&api->feed, &api->state, contact_ms(api));
}

/* Copies the tags into the request, because the feed keeps a tag only until its last subscriber
 * leaves. */
static void copy_tags(struct tag_heads_request *request, const struct texts *tags)
{
    size_t offset = 0;
    bytes_clear(&request->names);
    for (uint32_t i = 0; i < tags->count; i++)
        bytes_append_span(&request->names, tags->at[i]);
    for (uint32_t i = 0; i < tags->count; i++) {
        request->tags[i] = SPAN(request->names.data + offset, tags->at[i].size);
        offset += tags->at[i].size;
    }
    request->count = tags->count;
}

void subscriptions_request_tag_heads(struct api *api)
{
    struct message message = {.type = MESSAGE_TAG_HEADS};
    struct texts *tags = &message.tag_heads.tags;
    if (api->tag_heads.count > 0 || !link_is_up(&api->state_thread, 0))
        return;
    tags->count = feed_take_unknown_tags(&api->feed, tags->at, TEXTS_MAX);
    if (tags->count == 0)
        return;
    copy_tags(&api->tag_heads, tags);
    message.tag_heads.ticket = ++api->tag_heads.ticket;
    api->tag_heads.sent_ms = api->base.loop.now_ms;
    link_notify(&api->state_thread, 0, &message);
}

enum err subscriptions_on_tag_heads(void *owner, uint32_t neighbour, const struct message *message)
{
    struct api *api = owner;
    struct tag_heads_request *request = &api->tag_heads;
    const struct message_tag_heads_are *are = &message->tag_heads_are;
    if (are->ticket != request->ticket)
        return ERR_NONE;
    for (uint32_t i = 0; i < request->count && (i + 1) * 8u <= are->ids.size; i++)
        feed_set_tag_head(&api->feed, request->tags[i], load_u64(are->ids.data + (size_t)i * 8),
                          &api->state, contact_ms(api));
    request->count = 0;
    subscriptions_request_tag_heads(api);
    return ERR_NONE;
}

static void check_topic(struct api *api, struct span topic)
{
    struct message failed;
    const char *advice = feed_explain_topic(topic);
    if (advice == NULL)
        return;
    answer_failed(&api->state, ERR_BAD_REQUEST, advice, &failed);
    feed_publish_failure(&api->feed, topic, &failed);
    if (api->base.loop.now_ms < api->topic_warning_ms)
        return;
    api->topic_warning_ms = api->base.loop.now_ms + TOPIC_WARNING_MS;
    log_warn("unknown_topic", kv_text("advice", advice), kv_span("topic", topic));
}

void subscriptions_on_topic(void *owner, struct span topic, bool on,
                            const struct frontend_subscriber *subscriber)
{
    struct api *api = owner;
    if (on)
        check_topic(api, topic);
    if (subscriber != NULL && !stream_limits_on_subscription(api, subscriber, topic))
        return;
    if (feed_subscribe(&api->feed, topic, on, &api->state, contact_ms(api)))
        subscriptions_request_tag_heads(api);
}

void subscriptions_on_storage_lost(struct api *api)
{
    api->tag_heads.count = 0;
    feed_reset_requests(&api->feed);
}

void subscriptions_publish_progress(void *owner)
{
    struct api *api = owner;
    bool is_lost =
        api->tag_heads.count > 0 && api->base.loop.now_ms - api->tag_heads.sent_ms > REPLY_MS;
    if (is_lost) {
        subscriptions_on_storage_lost(api);
        subscriptions_request_tag_heads(api);
    }
    if (api->watching)
        feed_publish_progress(&api->feed, &api->state, contact_ms(api));
}
