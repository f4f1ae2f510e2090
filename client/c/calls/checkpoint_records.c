/* checkpoint_records.c - the list of checkpoints, and the writes that change it. */
#include "client/c/calls/checkpoint_reply.h"
#include "client/c/handle/client.h"
#include "protocol/tables/checkpoints.h"

#include <stdlib.h>

/* ---- the list -------------------------------------------------------------------------------- */

enum ca_code ca_checkpoints(struct ca *ca, struct ca_checkpoints *checkpoints)
{
    *checkpoints = (struct ca_checkpoints){0};
    struct client_request *request = requests_open(ca, MESSAGE_CHECKPOINTS);
    if (request == NULL)
        return client_no_memory(ca);
    enum ca_code code = client_call(ca, request, checkpoint_reply_copy, checkpoints);
    if (code != CA_OK)
        ca_checkpoints_close(checkpoints);
    return code;
}

void ca_checkpoints_close(struct ca_checkpoints *checkpoints)
{
    free(checkpoints->at);
    free(checkpoints->builds);
    *checkpoints = (struct ca_checkpoints){0};
}

/* ---- records --------------------------------------------------------------------------------- */

static enum ca_code put_record(struct ca *ca, const struct ca_write *write,
                               const struct checkpoint_record *record, struct ca_result *result)
{
    SCOPED(bytes) body = {.soft = true};
    checkpoint_record_encode(record, &body);
    return put_table(ca, write, &checkpoints_table, &body, result);
}

/* Rejects a start or end record whose change id is 0, because a record without an id would remove
 * all checkpoints of the scope. */
static enum ca_code refuse_zero(struct ca *ca, struct ca_result *result)
{
    return put_wait(
        ca, NULL,
        client_fail(ca, CA_USAGE, ERR_BAD_REQUEST, "id: must be the id of a change, 1 or more"),
        result);
}

enum ca_code ca_checkpoint_start(struct ca *ca, const struct ca_write *write,
                                 const struct ca_checkpoint_start *start, struct ca_result *result)
{
    struct checkpoint_record record = {
        .exact = start->scope != NULL && strcmp(start->scope, "*") != 0,
        .scope = client_text(start->scope),
        .start = start->id,
        .after = start->after,
        .by = client_text(start->by),
        .takeover_s = start->takeover_s,
        .hold_s = start->hold_s,
    };
    if (start->id == 0)
        return refuse_zero(ca, result);
    enum ca_code code = put_record(ca, write, &record, result);
    if (code == CA_OK || record.exact == 0 ||
        strcmp(ca_last_error(ca)->name, err_name(ERR_BAD_REQUEST)) != 0)
        return code;
    record.exact = 0; /* the cluster is below feature level 16 */
    return put_record(ca, NULL, &record, result);
}

enum ca_code ca_checkpoint_end(struct ca *ca, const struct ca_write *write,
                               const struct ca_checkpoint_end *end, struct ca_result *result)
{
    const struct checkpoint_record record = {
        .scope = client_text(end->scope),
        .end = end->id,
        .by = client_text(end->by),
        .hold_s = end->hold_s,
        .history = client_text(end->history),
        .newest = end->newest,
        .url = client_text(end->url),
        .bytes = end->bytes,
        .rows = end->rows,
        .sha256 = SPAN(end->sha256, sizeof end->sha256),
        .hash = SPAN(end->hash, sizeof end->hash),
    };
    return end->id > 0 ? put_record(ca, write, &record, result) : refuse_zero(ca, result);
}

enum ca_code ca_checkpoint_drop(struct ca *ca, const struct ca_write *write, const char *scope,
                                uint64_t id, struct ca_result *result)
{
    const struct checkpoint_record record = {.scope = client_text(scope), .drop = id};
    return put_record(ca, write, &record, result);
}
