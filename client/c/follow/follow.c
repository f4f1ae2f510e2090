/* follow.c - finds gaps by the ids of previous changes; see follow.h. */
#include "client/c/follow/follow.h"

static uint64_t all_topics(const struct follow *follow)
{
    return follow->topics == FOLLOW_TOPICS_MAX ? ~(uint64_t)0 : ((uint64_t)1 << follow->topics) - 1;
}

static enum follow_verdict catch_up(struct follow *follow, uint64_t target)
{
    follow->state = FOLLOW_CATCHING_UP;
    follow->target = target;
    return FOLLOW_GAP;
}

void follow_begin(struct follow *follow, uint32_t topics, uint64_t position, uint64_t now_ms)
{
    *follow = (struct follow){.topics = topics, .position = position};
    follow_moved(follow, now_ms);
}

void follow_moved(struct follow *follow, uint64_t now_ms)
{
    bool truncated = follow->state == FOLLOW_TRUNCATED;
    if (!truncated)
        catch_up(follow, follow->position);
    follow->joined = 0;
    follow->proven = UINT64_MAX;
    follow->join_due_ms = truncated ? now_ms + FOLLOW_SILENCE_MS : 0;
    follow->contact_ms = 0;
    follow->heard_ms = now_ms;
}

void follow_on_truncated(struct follow *follow)
{
    follow->state = FOLLOW_TRUNCATED;
}

/* `prev` is the last change of this topic up to `head`. */
static enum follow_verdict prove(struct follow *follow, uint32_t topic, uint64_t head,
                                 uint64_t prev)
{
    if (prev > follow->position)
        return FOLLOW_MISSED;
    follow->joined |= (uint64_t)1 << topic;
    if (head < follow->proven)
        follow->proven = head;
    if (!follow_is_joined(follow))
        return FOLLOW_IGNORE;
    if (follow->proven > follow->position)
        follow->position = follow->proven;
    return catch_up(follow, follow->position);
}

enum follow_verdict follow_on_event(struct follow *follow, uint32_t topic, uint64_t id,
                                    uint64_t prev, uint64_t now_ms)
{
    follow->heard_ms = now_ms;
    if (follow->state == FOLLOW_TRUNCATED)
        return prove(follow, topic, id - 1, prev);
    if (id <= follow->position)
        return FOLLOW_IGNORE;
    if (prev > follow->position) {
        follow->gaps++;
        return catch_up(follow, id);
    }
    if (follow->topics > 1)
        return catch_up(follow, id);
    follow->position = id;
    follow->quiet_ms = now_ms;
    return FOLLOW_DELIVER;
}

enum follow_verdict follow_on_progress(struct follow *follow, uint32_t topic, uint64_t head,
                                       uint64_t prev, uint64_t now_ms)
{
    bool first = (follow->joined & (uint64_t)1 << topic) == 0;
    follow->heard_ms = now_ms;
    if (follow->state == FOLLOW_TRUNCATED)
        return prove(follow, topic, head, prev);
    follow->joined |= (uint64_t)1 << topic;
    if (prev <= follow->position)
        return FOLLOW_IGNORE;
    follow->gaps += !first; /* the first frame only says where the topic is */
    return catch_up(follow, prev);
}

void follow_on_heartbeat(struct follow *follow, uint64_t head, uint64_t contact_ms, uint64_t now_ms)
{
    follow->heard_ms = now_ms;
    follow->contact_ms = contact_ms;
    if (follow->state == FOLLOW_LIVE && head > follow->position &&
        now_ms >= follow->quiet_ms + FOLLOW_QUIET_MS)
        catch_up(follow, follow->position);
}

void follow_on_bytes(struct follow *follow, uint64_t now_ms)
{
    follow->heard_ms = now_ms;
    if (follow->join_due_ms != 0)
        follow->join_due_ms = now_ms + FOLLOW_SILENCE_MS;
}

enum follow_verdict follow_on_row(struct follow *follow, uint64_t id)
{
    if (id <= follow->position)
        return FOLLOW_IGNORE;
    follow->position = id;
    return FOLLOW_DELIVER;
}

bool follow_on_page_end(struct follow *follow, uint64_t scanned_to, bool at_end, uint64_t now_ms)
{
    if (scanned_to > follow->position)
        follow->position = scanned_to;
    if (!at_end || follow->position < follow->target)
        return false;
    follow->state = FOLLOW_LIVE;
    follow->heard_ms = follow->quiet_ms = now_ms; /* its frames waited in the socket */
    if (follow->join_due_ms == 0)
        follow->join_due_ms = now_ms + FOLLOW_SILENCE_MS;
    return true;
}

bool follow_is_joined(const struct follow *follow)
{
    return follow->joined == all_topics(follow);
}

bool follow_is_silent(const struct follow *follow, uint64_t now_ms)
{
    if (follow->state == FOLLOW_CATCHING_UP)
        return false;
    if (!follow_is_joined(follow) && now_ms >= follow->join_due_ms)
        return true;
    return now_ms >= follow->heard_ms + FOLLOW_SILENCE_MS || follow->contact_ms > FOLLOW_CONTACT_MS;
}
