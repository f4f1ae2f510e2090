/* fake_stream_kit.h - the live stream of a small node: events and progress. */
#ifndef TESTS_KIT_FAKE_STREAM_KIT_H
#define TESTS_KIT_FAKE_STREAM_KIT_H

#include "common/clock.h"
#include "tests/kit/fake_state_kit.h"

#include <stdio.h>

static inline uint64_t last_on(const struct fake *fake, const char *topic, uint64_t below)
{
    for (uint64_t id = below; id > 0; id--)
        if (topic[0] == 'a' || has_tag(&fake->log->at[id], SPAN_TEXT(topic + 1)))
            return id;
    return 0;
}

static inline void send_progress(struct fake *fake, const char *topic, size_t size)
{
    struct message message = {.type = MESSAGE_PROGRESS};
    message.progress.head = fake->published;
    message.progress.prev = topic[0] == 'h' ? 0 : last_on(fake, topic, fake->published);
    message.progress.history = SPAN_TEXT("00000000000000a1");
    zmq_send(fake->stream, topic, size, ZMQ_SNDMORE);
    send_map(fake->stream, &message);
}

static inline void send_event(struct fake *fake, const char *topic, size_t size, uint64_t id)
{
    const struct stored *stored = &fake->log->at[id];
    struct change change = change_of(stored);
    struct message message = {.type = MESSAGE_EVENT};
    message.event.id = id;
    message.event.prev = last_on(fake, topic, id - 1);
    message.event.ts = id;
    message.event.history = SPAN_TEXT("00000000000000a1");
    message.event.tags = change.tags;
    message.event.data = change.data;
    message.event.hash = SPAN(stored->hash, 32);
    zmq_send(fake->stream, topic, size, ZMQ_SNDMORE);
    send_map(fake->stream, &message);
}

static inline void publish(struct fake *fake)
{
    char topic[40];
    for (; fake->published < fake->log->last_id; fake->published++) {
        uint64_t id = fake->published + 1;
        if (atomic_load(&fake->lose_events) > 0) {
            atomic_fetch_sub(&fake->lose_events, 1);
            continue;
        }
        send_event(fake, "a", 1, id);
        for (uint32_t i = 0; i < fake->log->at[id].tag_count; i++) {
            int size = snprintf(topic, sizeof topic, "t%s", fake->log->at[id].tags[i]);
            send_event(fake, topic, (size_t)size + 1, id);
        }
    }
}

/* Progress on each topic somebody joined, and on h, every 100 ms. */
static inline void send_all_progress(struct fake *fake)
{
    if (atomic_load(&fake->no_progress) || clock_now_ms() < fake->progress_due_ms)
        return;
    fake->progress_due_ms = clock_now_ms() + 100;
    send_progress(fake, "h", 1);
    for (uint32_t i = 0; i < fake->topic_count; i++)
        send_progress(fake, fake->topics[i].name,
                      strlen(fake->topics[i].name) + (fake->topics[i].name[0] == 't'));
}

static inline void handle_subscriptions(struct fake *fake)
{
    char frame[64];
    for (int size; (size = zmq_recv(fake->stream, frame, sizeof frame - 1, ZMQ_DONTWAIT)) > 0;) {
        frame[size] = 0;
        if (frame[0] != 1 || atomic_load(&fake->no_progress))
            continue;
        send_progress(fake, frame + 1, (size_t)size - 1);
        if (frame[1] != 'h' && fake->topic_count < 16)
            snprintf(fake->topics[fake->topic_count++].name, 64, "%s", frame + 1);
    }
}

#endif
