/* checkpoint_replies.c - tells consumers which checkpoints they can start from: in the reply to
 * `checkpoints`, in E_TRUNCATED errors, and on the stream topic `c`. */
#include "api/read/read.h"

#include "api/clients/clients.h"
#include "protocol/tables/checkpoint_list.h"

static struct checkpoint_log log_of(const struct node_state *state)
{
    struct checkpoint_log log = {
        .history = state->history, .first_id = state->first_id, .ts = state->ts};
    memcpy(log.cluster, state->cluster, sizeof log.cluster);
    return log;
}

void checkpoints_request(struct api *api, const struct frontend_route *route,
                         const struct message *message)
{
    struct message reply = {.type = MESSAGE_CHECKPOINTS_ARE};
    const struct node_state *state = &api->state;
    struct checkpoint_log log = log_of(state);
    SCOPED(bytes) checkpoints = {0};
    SCOPED(bytes) building = {0};
    struct refusal refusal = request_readable(state);
    if (refusal.err != ERR_NONE) {
        reply_error(api, route, message->request, refusal.err, refusal.detail);
        return;
    }
    if (message->checkpoints.for_tags)
        log.first_id = max_u64(log.first_id, state->untracked_id + 1);
    checkpoint_list_encode(&state->checkpoints, &log, &checkpoints);
    checkpoint_list_encode_building(&state->checkpoints, &log, &building);
    reply.checkpoints_are = (struct message_checkpoints_are){
        .checkpoints = bytes_span(&checkpoints),
        .building = bytes_span(&building),
        .first_id = state->first_id,
        .born = state->ts,
    };
    reply_send(api, route, message->request, &reply);
}

void checkpoints_offer(struct api *api, const struct message_read *read, struct message *failed)
{
    const struct filter filter = {&read->tags, &read->all_tags, &read->no_tags};
    const struct checkpoint_log log = log_of(&api->state);
    struct checkpoint_texts texts;
    struct message message;
    if (failed->type != MESSAGE_FAILED || !span_is(failed->failed.error, "E_TRUNCATED"))
        return;
    const struct checkpoint_scope *scope =
        checkpoint_list_find(&api->state.checkpoints, &filter, failed->failed.first_id);
    if (scope == NULL)
        return;
    checkpoint_fill(scope, &scope->newest, &log, &texts, &message);
    bytes_clear(&api->texts.bytes);
    message_encode_fields(&message, &api->texts.bytes);
    failed->failed.checkpoint = bytes_span(&api->texts.bytes);
}

/* ---- topic c --------------------------------------------------------------------------------- */

static const struct checkpoint_scope *find(const struct checkpoints *table, const char *name)
{
    for (uint64_t slot = 0; slot < table->count; slot++)
        if (memcmp(table->at[slot].name, name, CHECKPOINT_SCOPE_MAX) == 0)
            return &table->at[slot];
    return NULL;
}

/* Publishes each checkpoint that has become the newest for its scope (the set of changes that it
 * covers). `before` is the previous version of the checkpoint table. */
static void publish_new(struct api *api, const struct checkpoints *before)
{
    const struct checkpoint_log log = log_of(&api->state);
    const struct checkpoints *table = &api->state.checkpoints;
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct checkpoint_scope *scope = &table->at[slot];
        const struct checkpoint_scope *old = find(before, scope->name);
        struct checkpoint_texts texts;
        struct message message;
        if (scope->newest.id <= (old != NULL ? old->newest.id : 0))
            continue;
        checkpoint_fill(scope, &scope->newest, &log, &texts, &message);
        feed_publish_checkpoint(&api->feed, &message);
    }
}

enum err checkpoints_on_feed(struct api *api, struct span saved)
{
    struct checkpoints *before = bytes_zeroed(1, sizeof *before);
    *before = api->state.checkpoints;
    enum err err = table_load(&checkpoints_table, &api->state.checkpoints, saved);
    if (err == ERR_NONE)
        publish_new(api, before);
    bytes_free(before);
    return err;
}
