#include "gateway/consul/layout.h"

#include "common/hash.h"
#include "common/text.h"
#include "delivery/format/release_plan.h"
#include "delivery/format/row_header.h"

#include <assert.h>

bool consul_key_is_hidden(struct span key)
{
    return span_starts_with(key, SPAN_TEXT(CONSUL_ROOT)) ||
           span_starts_with(key, SPAN_TEXT(RELEASE_ROOT));
}

bool consul_id_is_valid(struct span id)
{
    static const char form[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    if (id.size != CONSUL_ID_SIZE)
        return false;
    for (size_t at = 0; at < id.size; at++)
        if (form[at] == '-' ? id.data[at] != '-' : hex_digit(id.data[at]) < 0)
            return false;
    return true;
}

static char *join(const char *prefix, struct span id, const char *end, char *name)
{
    assert(id.size <= CONSUL_ID_SIZE);
    char *at = stpcpy(name, prefix);
    if (id.size > 0)
        memcpy(at, id.data, id.size);
    stpcpy(at + id.size, end);
    return name;
}

static const char *append_hash(struct span key, char *name)
{
    uint8_t hash[HASH_SIZE];
    hash_span(key, hash);
    hex_encode(hash, sizeof hash, name + strlen(name));
    return name;
}

const char *consul_session_key(struct span id, char name[CONSUL_NAME_MAX])
{
    return join(CONSUL_SESSION_PREFIX, id, "", name);
}

const char *consul_alive_key(struct span id, char name[CONSUL_NAME_MAX])
{
    return join(CONSUL_ALIVE_PREFIX, id, "", name);
}

const char *consul_held_prefix(struct span id, char name[CONSUL_NAME_MAX])
{
    return join(CONSUL_HELD_PREFIX, id, "/", name);
}

const char *consul_held_key(struct span id, struct span key, char name[CONSUL_NAME_MAX])
{
    consul_held_prefix(id, name);
    return append_hash(key, name);
}

const char *consul_delay_key(struct span key, char name[CONSUL_NAME_MAX])
{
    return append_hash(key, join(CONSUL_DELAY_PREFIX, (struct span){0}, "", name));
}

static uint64_t header_number(const struct ca_row *row, const char *name)
{
    uint64_t number;
    return parse_u64(row_header(row, name), &number) ? number : 0;
}

struct consul_entry consul_entry_of_row(const struct ca_row *row)
{
    struct span session = row_header(row, CONSUL_SESSION_HEADER);
    uint64_t created = header_number(row, CONSUL_CREATED_HEADER);
    return (struct consul_entry){
        .key = SPAN_OF(row->key),
        .value = SPAN_OF(row->data),
        .session = consul_id_is_valid(session) ? session : (struct span){0},
        .flags = header_number(row, CONSUL_FLAGS_HEADER),
        .lock_index = header_number(row, CONSUL_LOCKS_HEADER),
        .create_index = consul_index_of(created > 0 && created < row->id ? created : row->id),
        .modify_index = consul_index_of(row->id),
    };
}

void consul_entry_write(struct json_out *json, const char *name, const struct consul_entry *entry)
{
    json_out_begin(json, name, '{');
    json_out_number(json, "LockIndex", entry->lock_index);
    json_out_text(json, "Key", entry->key);
    json_out_number(json, "Flags", entry->flags);
    if (entry->value.size > 0)
        json_out_base64(json, "Value", entry->value);
    else
        json_out_literal(json, "Value", "null");
    if (entry->session.size > 0)
        json_out_text(json, "Session", entry->session);
    json_out_number(json, "CreateIndex", entry->create_index);
    json_out_number(json, "ModifyIndex", entry->modify_index);
    json_out_end(json, '}');
}
