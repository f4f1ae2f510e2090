#include "protocol/tables/checkpoint_list.h"

#include "common/text.h"
#include "protocol/wire.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

static struct span text_of(const char *text, size_t max)
{
    return SPAN(text, strnlen(text, max));
}

static bool is_plain(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9') || byte == '_' || byte == '-';
}

/* Writes the folder name of a scope: `all` for `*`, otherwise `tag-` and the scope. A byte that is
 * not safe in a path is escaped as a dot and two hex digits. */
static size_t print_folder(struct span scope, char *out)
{
    size_t size = span_is(scope, "*") ? 3 : 4;
    memcpy(out, size == 3 ? "all" : "tag-", size);
    for (size_t i = 0; i < scope.size && size != 3; i++) {
        if (is_plain(scope.data[i])) {
            out[size++] = (char)scope.data[i];
            continue;
        }
        out[size] = '.';
        hex_encode(&scope.data[i], 1, out + size + 1);
        size += 3;
    }
    return size;
}

size_t checkpoint_path(const uint8_t cluster[CLUSTER_ID_SIZE], struct span scope, uint64_t newest,
                       const uint8_t sha256[32], char path[CHECKPOINT_PATH_MAX])
{
    char digest[17];
    assert(scope.size <= CHECKPOINT_SCOPE_MAX);
    hex_encode(cluster, CLUSTER_ID_SIZE, path);
    size_t size = 2 * CLUSTER_ID_SIZE;
    path[size++] = '/';
    size += print_folder(scope, path + size);
    hex_encode(sha256, 8, digest);
    return size + (size_t)snprintf(path + size, CHECKPOINT_PATH_MAX - size,
                                   "/%020" PRIu64 "-%s.sqlite", newest, digest);
}

size_t checkpoint_url_room(struct span scope)
{
    static const uint8_t zeros[32];
    char path[CHECKPOINT_PATH_MAX];
    size_t room = CHECKPOINT_FILE_URL_MAX - 1 - checkpoint_path(zeros, scope, 0, zeros, path);
    return min_u64(room, CHECKPOINT_URL_MAX);
}

static struct span print_url(const struct checkpoint *checkpoint, struct span scope,
                             const uint8_t cluster[CLUSTER_ID_SIZE], char *out)
{
    struct span base = text_of(checkpoint->url, sizeof checkpoint->url);
    while (base.size > 0 && base.data[base.size - 1] == '/')
        base.size--;
    memcpy(out, base.data, base.size);
    out[base.size] = '/';
    return SPAN(out, base.size + 1 +
                         checkpoint_path(cluster, scope, checkpoint->newest, checkpoint->sha256,
                                         out + base.size + 1));
}

static struct span print_cursor(const struct checkpoint *checkpoint,
                                const struct checkpoint_log *log, char out[CURSOR_TEXT_MAX])
{
    struct cursor cursor = {.history = log->history, .id = checkpoint->id};
    memcpy(cursor.cluster, log->cluster, sizeof cursor.cluster);
    memcpy(cursor.hash, checkpoint->hash, sizeof cursor.hash);
    return SPAN(out, cursor_print(&cursor, out));
}

void checkpoint_fill(const struct checkpoint_scope *scope, const struct checkpoint *checkpoint,
                     const struct checkpoint_log *log, struct checkpoint_texts *texts,
                     struct message *out)
{
    struct span name = text_of(scope->name, sizeof scope->name);
    *out = (struct message){.type = MESSAGE_CHECKPOINT};
    out->checkpoint = (struct message_checkpoint){
        .scope = name,
        .id = checkpoint->id,
        .newest = checkpoint->newest,
        .time = checkpoint->time,
        .cursor = print_cursor(checkpoint, log, texts->cursor),
        .url = print_url(checkpoint, name, log->cluster, texts->url),
        .bytes = checkpoint->bytes,
        .rows = checkpoint->rows,
        .sha256 = SPAN(checkpoint->sha256, sizeof checkpoint->sha256),
        .by = text_of(checkpoint->by, sizeof checkpoint->by),
        .usable = checkpoint_is_usable(checkpoint, log->first_id),
    };
}

static uint32_t encode_one(const struct checkpoint_scope *scope,
                           const struct checkpoint *checkpoint, const struct checkpoint_log *log,
                           struct bytes *out)
{
    struct checkpoint_texts texts;
    struct message message;
    if (checkpoint->id == 0)
        return 0;
    checkpoint_fill(scope, checkpoint, log, &texts, &message);
    message_encode_fields(&message, out);
    return 1;
}

void checkpoint_list_encode(const struct checkpoints *table, const struct checkpoint_log *log,
                            struct bytes *out)
{
    SCOPED(bytes) rows = {0};
    uint32_t count = 0;
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct checkpoint_scope *scope = &table->at[slot];
        count += encode_one(scope, &scope->newest, log, &rows);
        count += encode_one(scope, &scope->older, log, &rows);
    }
    wire_pack_array(out, count);
    bytes_append_span(out, bytes_span(&rows));
}

void checkpoint_list_encode_building(const struct checkpoints *table,
                                     const struct checkpoint_log *log, struct bytes *out)
{
    SCOPED(bytes) rows = {0};
    uint32_t count = 0;
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct checkpoint_scope *scope = &table->at[slot];
        if (scope->build_until <= log->ts)
            continue;
        count++;
        wire_pack_map(&rows, 4);
        wire_pack_text(&rows, SPAN("scope", 5));
        wire_pack_text(&rows, text_of(scope->name, sizeof scope->name));
        wire_pack_counter(&rows, "id", scope->build_id);
        wire_pack_text(&rows, SPAN("by", 2));
        wire_pack_text(&rows, text_of(scope->by, sizeof scope->by));
        wire_pack_counter(&rows, "until", scope->build_until);
    }
    wire_pack_array(out, count);
    bytes_append_span(out, bytes_span(&rows));
}

static const struct checkpoint_scope *find_usable(const struct checkpoints *table, struct span name,
                                                  uint64_t first_id)
{
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct checkpoint_scope *scope = &table->at[slot];
        if (span_equal(text_of(scope->name, sizeof scope->name), name))
            return checkpoint_is_usable(&scope->newest, first_id) ? scope : NULL;
    }
    return NULL;
}

const struct checkpoint_scope *checkpoint_list_find(const struct checkpoints *table,
                                                    const struct filter *filter, uint64_t first_id)
{
    const struct checkpoint_scope *scope = NULL;
    bool is_one_tag =
        filter->any->count == 1 && filter->all->count == 0 && filter->none->count == 0;
    if (is_one_tag)
        scope = find_usable(table, filter->any->at[0], first_id);
    return scope != NULL ? scope : find_usable(table, SPAN("*", 1), first_id);
}
