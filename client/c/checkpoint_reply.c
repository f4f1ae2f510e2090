#include "client/c/checkpoint_reply.h"

#include "client/c/client.h"
#include "client/c/reply_rows.h"

#include <stdlib.h>

enum { CHECKPOINTS_MAX = 128, BUILDS_MAX = 64 };

struct field {
    const char *name;
    enum wire_kind kind;
    size_t offset, size;
};

#define FIELD(row, field, kind)                                                   \
    {                                                                             \
#field, kind, offsetof(struct row, field), sizeof((struct row *)0)->field \
    }

static const struct field checkpoint_fields[] = {
    FIELD(ca_checkpoint, scope, WIRE_TEXT),  FIELD(ca_checkpoint, by, WIRE_TEXT),
    FIELD(ca_checkpoint, url, WIRE_TEXT),    FIELD(ca_checkpoint, cursor, WIRE_TEXT),
    FIELD(ca_checkpoint, id, WIRE_U64),      FIELD(ca_checkpoint, newest, WIRE_U64),
    FIELD(ca_checkpoint, time, WIRE_U64),    FIELD(ca_checkpoint, bytes, WIRE_U64),
    FIELD(ca_checkpoint, rows, WIRE_U64),    FIELD(ca_checkpoint, sha256, WIRE_BIN),
    FIELD(ca_checkpoint, usable, WIRE_BOOL),
};

static const struct field build_fields[] = {
    FIELD(ca_checkpoint_build, scope, WIRE_TEXT),
    FIELD(ca_checkpoint_build, by, WIRE_TEXT),
    FIELD(ca_checkpoint_build, id, WIRE_U64),
    FIELD(ca_checkpoint_build, until, WIRE_U64),
};

static void copy_value(const struct field *field, void *at, const struct wire_value *value)
{
    if (field->kind == WIRE_TEXT)
        client_copy_text(at, field->size, value->bytes);
    else if (field->kind == WIRE_U64)
        *(uint64_t *)at = value->number;
    else if (field->kind == WIRE_BOOL)
        *(bool *)at = value->flag;
    else if (value->bytes.size == field->size)
        memcpy(at, value->bytes.data, field->size);
}

static void copy_field(const struct field *fields, size_t count, void *row, struct span key,
                       const struct wire_value *value)
{
    for (size_t i = 0; i < count; i++)
        if (fields[i].kind == value->kind && span_is(key, fields[i].name))
            copy_value(&fields[i], (char *)row + fields[i].offset, value);
}

static void copy_checkpoint_field(void *row, struct span key, const struct wire_value *value)
{
    copy_field(checkpoint_fields, COUNT_OF(checkpoint_fields), row, key, value);
}

static void copy_build_field(void *row, struct span key, const struct wire_value *value)
{
    copy_field(build_fields, COUNT_OF(build_fields), row, key, value);
}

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
                                    copy_checkpoint_field};
    const struct reply_rows builds = {checkpoints->builds, sizeof *checkpoints->builds, BUILDS_MAX,
                                      copy_build_field};
    TRY(reply_rows_copy(&rows, are->checkpoints, &checkpoints->count));
    return reply_rows_copy(&builds, are->building, &checkpoints->build_count);
}

bool checkpoint_reply_copy_one(struct span map, struct ca_checkpoint *checkpoint)
{
    const struct reply_rows rows = {checkpoint, sizeof *checkpoint, 1, copy_checkpoint_field};
    if (map.size == 0)
        return false;
    *checkpoint = (struct ca_checkpoint){0};
    return reply_rows_copy_row(&rows, &map, checkpoint);
}
