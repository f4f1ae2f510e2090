#include "consensus/history_check.h"

#include "common/clock.h"
#include "common/endpoint.h"
#include "common/restore_conflict.h"
#include "consensus/hint.h"
#include "protocol/net/wildcard.h"

enum { STEP_MS = 100 };

static void on_message(void *owner, uint32_t slot, const struct message *message)
{
    struct history_check *check = owner;
    if (message->type != MESSAGE_MET)
        return;
    if (restore_conflict_with_history(peer_link_peer_endpoint(check->link, slot),
                                      message->met.history, check->head->setup.backup_history))
        loop_stop(&check->head->base.loop, EXIT_CONFIG);
    else
        check->waiting &= ~(1u << slot);
}

static void on_down(void *owner, uint32_t slot)
{
}

/* Sends MEET, whose reply carries the history id, to each member that has not replied yet. After
 * the timeout, a member that still accepts connections counts as a conflict. Its silence does not
 * show that it is down, because members ignore unknown public keys, such as the key of a node with
 * a new disk. */
static void step(void *owner)
{
    struct history_check *check = owner;
    struct loop *loop = &check->head->base.loop;
    struct message meet = {.type = MESSAGE_MEET};
    meet.peer.from = check->link->keys.node_id;
    for (uint32_t slot = 0; slot < PEER_LINK_PEERS_MAX; slot++) {
        if ((check->waiting >> slot & 1) == 0)
            continue;
        if (loop->now_ms < check->end_ms + check->link->peers[slot].dialer.allowance_ms)
            peer_link_send(check->link, slot, &meet);
        else if (restore_conflict_with_unknown(peer_link_peer_endpoint(check->link, slot)))
            loop_stop(loop, EXIT_CONFIG);
        else
            check->waiting &= ~(1u << slot);
    }
    if (check->waiting == 0)
        loop_stop(loop, EXIT_DONE);
}

enum err history_check_open(struct history_check *check, struct setup_head *head,
                            const struct keys *keys, struct peer_link *link)
{
    static const struct peer_link_handlers handlers = {on_message, on_message, on_down, NULL};
    const struct option_list *members = &head->setup.members;
    struct raft_voter running[PEER_LINK_PEERS_MAX];
    char endpoints[PEER_LINK_PEERS_MAX][RAFT_ENDPOINT_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < members->count && count < PEER_LINK_PEERS_MAX; i++)
        count +=
            hint_parse(SPAN_TEXT(members->at[i]), &running[count], endpoints[count]) == ERR_NONE &&
            memcmp(running[count].key, keys->public_key, KEY_SIZE) != 0 &&
            probe_is_listening(endpoints[count], RESTORE_CONFLICT_CONNECT_MS);
    *check = (struct history_check){
        .head = head, .link = link, .end_ms = clock_now_ms() + RESTORE_CONFLICT_REPLY_MS};
    if (count > 0) {
        TRY(setup_resolve_advertise(head, keys->public_key));
        char text[SERVER_ADDRESS_MAX];
        const char *listen =
            wildcard_resolve(&head->base, head->setup.listen, head->setup.advertise, text);
        TRY(peer_link_open(link, &head->base.loop, keys, listen, &handlers, check));
    }
    for (uint32_t slot = 0; slot < count; slot++) {
        TRY(peer_link_set(link, slot, running[slot].key, endpoints[slot]));
        check->waiting |= 1u << slot;
    }
    loop_add_timer(&head->base.loop, 0, STEP_MS, step, check);
    return ERR_NONE;
}
