#include "storage/reads/chosen_keys.h"

#include "protocol/wire.h"
#include "storage/file/columns.h"

enum { ROWS_BETWEEN_LOOKS = 256 };

static void add_if_chosen(const struct message_read_past *request, struct span key,
                          struct string_table *keys)
{
    if (span_ends_with(key, request->suffix) && span_starts_with(key, request->key) &&
        span_compare(key, request->after) > 0)
        (void)string_table_add(keys, key);
}

static enum err add_listed(const struct message_read_past *request, struct string_table *keys)
{
    struct span rest = request->keys;
    struct wire_value value;
    if (!wire_next(&rest, &value) || value.kind != WIRE_ARRAY)
        return ERR_BAD_REQUEST;
    while (wire_next(&rest, &value)) {
        if (value.kind != WIRE_TEXT || value.bytes.size > CHANGE_KEY_MAX)
            return ERR_BAD_REQUEST;
        add_if_chosen(request, value.bytes, keys);
    }
    return ERR_NONE;
}

static enum err add_stored(struct read_service *service, const struct message_read_past *request,
                           struct string_table *keys, struct bytes *reached)
{
    struct store *store = state_writer_readable(service->writer)->keys.store;
    SCOPED_STATEMENT *index = NULL;
    TRY(store_prepare(store, "SELECT key FROM keys WHERE key >= ?1 ORDER BY key", &index));
    bind_blob(index, 1,
              span_compare(request->after, request->key) > 0 ? request->after : request->key);
    for (uint32_t count = 1;; count++) {
        bool found;
        TRY(store_step(store, index, &found));
        if (!found || !span_starts_with(column_blob(index, 0), request->key))
            return ERR_NONE;
        struct span key = column_blob(index, 0);
        add_if_chosen(request, key, keys);
        if (count % ROWS_BETWEEN_LOOKS == 0 && query_timer_is_late(&service->timer)) {
            bytes_assign(reached, key);
            return ERR_NONE;
        }
    }
}

enum err chosen_keys_find(struct read_service *service, const struct message_read_past *request,
                          struct string_table *keys, struct bytes *reached)
{
    const struct collection *unwritten = &service->writer->buffer.collection;
    memcpy(keys->key, unwritten->keys.key, sizeof keys->key);
    if (request->keys.size > 0)
        return add_listed(request, keys);
    for (; unwritten != NULL; unwritten = unwritten->older)
        for (uint32_t i = 0; i < unwritten->keys.count; i++)
            add_if_chosen(request, string_table_text(&unwritten->keys, i), keys);
    return add_stored(service, request, keys, reached);
}
