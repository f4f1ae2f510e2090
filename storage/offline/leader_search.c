#include "storage/offline/leader_search.h"

#include "common/clock.h"
#include "protocol/message.h"
#include "protocol/net/dialer.h"
#include "protocol/net/handshakes.h"

enum { SEARCH_MS = 4000, STEP_MS = 100, ATTEMPTS_MAX = 4 };

struct question {
    struct dialer dialer;
    struct channel_queue queue;
    uint64_t history;
    enum leader_answer answer;
};

struct leader_search {
    struct loop loop;
    struct question at[MEMBERS_MAX];
    uint64_t end_ms;
};

static void on_up(void *owner)
{
    struct question *question = owner;
    question->answer = LEADER_ANSWER_SILENT;
}

static void on_down(void *owner)
{
    struct question *question = owner;
    question->answer = LEADER_ANSWER_NO;
    channel_queue_close(&question->queue);
}

static void on_reply(void *owner, struct span body)
{
    struct question *question = owner;
    struct message reply;
    if (message_decode(body, &reply) != ERR_NONE || reply.type != MESSAGE_LEADER_IS)
        return;
    bool has_leader = reply.leader_is.history == question->history && reply.leader_is.leader != 0;
    question->answer = has_leader ? LEADER_ANSWER_YES : LEADER_ANSWER_NO;
}

static void on_ping(void *owner)
{
}

static const struct dialer_options dialer_options = {.up = on_up,
                                                     .down = on_down,
                                                     .message = on_reply,
                                                     .ping = on_ping,
                                                     .read_ahead = 1 << 16,
                                                     .connect_ms = 2000,
                                                     .handshake_ms = HANDSHAKES_WAIT_MS,
                                                     .retry_ms = 20,
                                                     .retry_max_ms = 250};

static bool is_pending(const struct leader_search *search, const struct dialer *dialer)
{
    bool is_connected = dialer->state == DIALER_GREETING || dialer->state == DIALER_UP;
    return dialer->state != DIALER_CLOSED && (is_connected || dialer->attempts <= ATTEMPTS_MAX) &&
           search->loop.now_ms < search->end_ms + dialer->allowance_ms;
}

static void step(void *owner)
{
    struct leader_search *search = owner;
    const struct message meet = {.type = MESSAGE_MEET};
    bool is_done = true;
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        struct question *question = &search->at[i];
        is_done = is_done && !is_pending(search, &question->dialer);
        if (question->dialer.state == DIALER_UP &&
            channel_send(&question->dialer.channel, &question->queue, &meet) == ERR_NONE)
            channel_flush(&question->dialer.channel, &question->queue);
    }
    if (is_done)
        loop_stop(&search->loop, 0);
}

void leader_search_run(const struct members *members, const struct keys *keys,
                       enum leader_answer answers[MEMBERS_MAX])
{
    struct leader_search search = {.loop.now_ms = clock_now_ms()};
    search.end_ms = search.loop.now_ms + SEARCH_MS;
    loop_acquire_context(&search.loop);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->at[i];
        search.at[i].history = members->history;
        /* The error is ignored: a member without a valid endpoint counts as unreachable. */
        if (member_is_active(member) && memcmp(member->key, keys->public_key, KEY_SIZE) != 0)
            (void)!dialer_open(&search.at[i].dialer, &search.loop, member->endpoint, keys,
                               member->key, &dialer_options, &search.at[i]);
    }
    loop_add_timer(&search.loop, 0, STEP_MS, step, &search);
    loop_run(&search.loop);
    for (uint32_t i = 0; i < members->count; i++) {
        answers[i] = search.at[i].answer;
        dialer_close(&search.at[i].dialer, false);
        channel_queue_close(&search.at[i].queue);
    }
    loop_release_context(&search.loop);
}
