/* pipeline.c - keeps pipelined puts in their order; see struct pipeline. */
#include "client/c/handle/client.h"

void pipeline_add(struct ca *ca, struct client_request *put)
{
    struct pipeline *pipeline = &ca->pipeline;
    put->earlier = pipeline->last;
    if (pipeline->last != NULL)
        pipeline->last->later = put;
    else
        pipeline->first = put;
    pipeline->last = put;
    if (pipeline->next == NULL)
        pipeline->next = put;
}

void pipeline_remove(struct ca *ca, struct client_request *put)
{
    struct pipeline *pipeline = &ca->pipeline;
    *(put->earlier != NULL ? &put->earlier->later : &pipeline->first) = put->later;
    *(put->later != NULL ? &put->later->earlier : &pipeline->last) = put->earlier;
    if (pipeline->next == put)
        pipeline->next = put->later;
}

static bool was_sent(const struct pipeline *pipeline, const struct client_request *put)
{
    return put->pipelined && (pipeline->next == NULL || put->number < pipeline->next->number);
}

void pipeline_refused(struct ca *ca, const struct client_request *put)
{
    if (was_sent(&ca->pipeline, put))
        ca->pipeline.broken = true;
}

void pipeline_lost(struct ca *ca, const struct client_request *put)
{
    struct pipeline *pipeline = &ca->pipeline;
    if (!was_sent(pipeline, put))
        return;
    for (struct client_request *at = pipeline->first; at != pipeline->next; at = at->later)
        attempt_lost(&at->attempt);
    pipeline->broken = true;
}

static bool awaits_reply(const struct pipeline *pipeline)
{
    for (struct client_request *put = pipeline->first; put != pipeline->next; put = put->later)
        if (put->attempt.state == ATTEMPT_SENT)
            return true;
    return false;
}

void pipeline_tick(struct ca *ca)
{
    struct pipeline *pipeline = &ca->pipeline;
    if (!pipeline->broken || awaits_reply(pipeline))
        return;
    pipeline->next = pipeline->first;
    pipeline->broken = false;
}

struct client_request *pipeline_next(const struct ca *ca)
{
    struct client_request *put = ca->pipeline.broken ? NULL : ca->pipeline.next;
    return put != NULL && put->attempt.state == ATTEMPT_READY ? put : NULL;
}

void pipeline_sent(struct ca *ca, const struct client_request *put)
{
    ca->pipeline.next = put->later;
}
