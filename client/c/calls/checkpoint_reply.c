#include "client/c/calls/checkpoint_reply.h"

#include "client/c/handle/client.h"
#include "client/c/calls/reply_rows.h"

#include <stdlib.h>

enum { CHECKPOINTS_MAX = 128, BUILDS_MAX = 64 };

static const struct reply_column checkpoint_columns[] = {
    REPLY_COLUMN("scope", WIRE_TEXT, ca_checkpoint, scope),
    REPLY_COLUMN("by", WIRE_TEXT, ca_checkpoint, by),
    REPLY_COLUMN("url", WIRE_TEXT, ca_checkpoint, url),
    REPLY_COLUMN("cursor", WIRE_TEXT, ca_checkpoint, cursor),
    REPLY_COLUMN("id", WIRE_U64, ca_checkpoint, id),
    REPLY_COLUMN("newest", WIRE_U64, ca_checkpoint, newest),
    REPLY_COLUMN("time", WIRE_U64, ca_checkpoint, time),
    REPLY_COLUMN("bytes", WIRE_U64, ca_checkpoint, bytes),
    REPLY_COLUMN("rows", WIRE_U64, ca_checkpoint, rows),
    REPLY_COLUMN("sha256", WIRE_BIN, ca_checkpoint, sha256),
    REPLY_COLUMN("usable", WIRE_BOOL, ca_checkpoint, usable),
    {0},
};

static const struct reply_column build_columns[] = {
    REPLY_COLUMN("scope", WIRE_TEXT, ca_checkpoint_build, scope),
    REPLY_COLUMN("by", WIRE_TEXT, ca_checkpoint_build, by),
    REPLY_COLUMN("id", WIRE_U64, ca_checkpoint_build, id),
    REPLY_COLUMN("until", WIRE_U64, ca_checkpoint_build, until),
    {0},
};

enum err checkpoint_reply_copy(void *into, const struct message *reply)
{
    const struct message_checkpoints_are *are = &reply->checkpoints_are;
    struct ca_checkpoints *checkpoints = into;
    *checkpoints = (struct ca_checkpoints){
        .at = calloc(CHECKPOINTS_MAX, sizeof *checkpoints->at),
        .builds = calloc(BUILDS_MAX, sizeof *checkpoints->builds),
        .first_id = are->first_id,
    };
    if (checkpoints->at == NULL || checkpoints->builds == NULL)
        return ERR_NOMEM;
    const struct reply_rows rows = {checkpoints->at, sizeof *checkpoints->at, CHECKPOINTS_MAX,
                                    .columns = checkpoint_columns};
    const struct reply_rows builds = {checkpoints->builds, sizeof *checkpoints->builds, BUILDS_MAX,
                                      .columns = build_columns};
    TRY(reply_rows_copy(&rows, are->checkpoints, &checkpoints->count));
    return reply_rows_copy(&builds, are->building, &checkpoints->build_count);
}

bool checkpoint_reply_copy_one(struct span map, struct ca_checkpoint *checkpoint)
{
    const struct reply_rows rows = {checkpoint, sizeof *checkpoint, 1,
                                    .columns = checkpoint_columns};
    if (map.size == 0)
        return false;
    *checkpoint = (struct ca_checkpoint){0};
    return reply_rows_copy_row(&rows, &map, checkpoint);
}
