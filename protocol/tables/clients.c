#include "protocol/tables/clients.h"

enum { NUMBERS = 3 };

static const char name_rule[] = "name: 1 to 32 of a-z, A-Z, 0-9, '.', '_' and '-'";
static const char key_rule[] = "key: the public key of the client, 40 characters of Z85";
static const char form_rule[] =
    "body: a msgpack map {name, key, changes_s, bytes_s, operator} of a client";

/* In the order of struct client. */
static const struct named_table_field fields[NUMBERS] = {
    {"changes_s", CLIENT_RATE_MAX, "changes_s: changes a second, at most 2^40; 0: no limit"},
    {"bytes_s", CLIENT_RATE_MAX, "bytes_s: bytes a second, at most 2^40; 0: no limit"},
    {"operator", 1, "operator: 1 if it may operate the whole cluster, else 0"},
};

_Static_assert(sizeof(struct client) == CLIENT_NAME_MAX + KEY_SIZE + NUMBERS * 8,
               "a row is a name, a key and numbers, without padding");

/* ---- the body ------------------------------------------------------------------------------- */

struct request {
    char name[CLIENT_NAME_MAX];
    uint8_t key[KEY_SIZE];
    bool has_key;
    uint64_t numbers[NUMBERS];
};

/* A key that begins with zeros is refused: in an entry it means that the writer has no key. */
static bool copy_key(const struct wire_value *value, struct request *request)
{
    static const uint8_t none[CLIENT_WRITER_SIZE];
    request->has_key = value->kind == WIRE_TEXT &&
                       keys_parse(value->bytes, request->key) == ERR_NONE &&
                       memcmp(request->key, none, sizeof none) != 0;
    return request->has_key;
}

static enum err read_field(struct span key, const struct wire_value *value, void *body,
                           const char **detail)
{
    struct request *request = body;
    if (span_is(key, "name"))
        return named_table_check(named_table_copy_name(value, request->name, sizeof request->name),
                                 name_rule, detail);
    if (span_is(key, "key"))
        return named_table_check(copy_key(value, request), key_rule, detail);
    return named_table_set(fields, NUMBERS, key, value, request->numbers, detail);
}

static enum err read_body(struct span body, struct request *request, const char **detail)
{
    static const struct named_table_body form = {CLIENTS_BODY_MAX, form_rule, read_field};
    *request = (struct request){.numbers = {CLIENT_UNCHANGED, CLIENT_UNCHANGED, CLIENT_UNCHANGED}};
    TRY(named_table_read_body(body, &form, request, detail));
    return named_table_check(request->name[0] != '\0', name_rule, detail);
}

/* ---- the table ------------------------------------------------------------------------------ */

struct span client_name(const struct client *client)
{
    return SPAN(client->name, strnlen(client->name, sizeof client->name));
}

const struct client *clients_of_writer(const struct clients *clients,
                                       const uint8_t writer[CLIENT_WRITER_SIZE])
{
    for (uint64_t slot = 0; slot < clients->count; slot++)
        if (memcmp(clients->at[slot].key, writer, CLIENT_WRITER_SIZE) == 0)
            return &clients->at[slot];
    return NULL;
}

const struct client *clients_of_key(const struct clients *clients, const uint8_t key[KEY_SIZE])
{
    const struct client *client = clients_of_writer(clients, key);
    return client != NULL && memcmp(client->key, key, KEY_SIZE) == 0 ? client : NULL;
}

/* Each key has one name, so that the key in a change identifies its client. */
static enum err set(struct clients *clients, const struct request *request, bool known,
                    uint64_t slot)
{
    const struct named_table table = NAMED_TABLE(clients, name);
    const struct client *same = request->has_key ? clients_of_writer(clients, request->key) : NULL;
    if (!known && !request->has_key)
        return ERR_NOT_FOUND;
    if (same != NULL && (!known || same != &clients->at[slot]))
        return ERR_BAD_REQUEST;
    if (!known && clients->count == CLIENTS_MAX)
        return ERR_LIMIT;
    if (!known) {
        named_table_insert(&table, slot);
        clients->at[slot] = (struct client){0};
        memcpy(clients->at[slot].name, request->name, sizeof request->name);
    }
    struct client *client = &clients->at[slot];
    if (request->has_key)
        memcpy(client->key, request->key, sizeof client->key);
    named_table_merge(request->numbers, NUMBERS, &client->changes_s);
    return ERR_NONE;
}

enum err clients_change(struct clients *clients, struct span body)
{
    const struct named_table table = NAMED_TABLE(clients, name);
    struct request request;
    const char *detail;
    uint64_t slot;
    TRY(read_body(body, &request, &detail));
    bool known = named_table_find(&table, request.name, &slot);
    if (request.has_key || named_table_count_set(request.numbers, NUMBERS) > 0)
        return set(clients, &request, known, slot);
    if (!known)
        return ERR_NOT_FOUND;
    named_table_remove(&table, slot);
    return ERR_NONE;
}

enum err clients_check(struct span body, const char **detail)
{
    struct request request;
    return read_body(body, &request, detail);
}

const char *clients_explain(enum err err)
{
    switch (err) {
    case ERR_BAD_REQUEST:
        return "another client has this key; `client list` shows which";
    case ERR_LIMIT:
        return "there are 64 clients already, the maximum; remove one of those that `client list` "
               "shows";
    case ERR_NOT_FOUND:
        return "no client has this name; to add one, give its key";
    default:
        return NULL;
    }
}

/* ---- encoding ------------------------------------------------------------------------------- */

struct span clients_save(const struct clients *clients)
{
    return NAMED_TABLE_ROWS(clients);
}

enum err clients_load(struct span saved, struct clients *clients)
{
    return named_table_load(&NAMED_TABLE(clients, name), saved);
}

static void pack_client(struct span name, struct span key, const uint64_t *numbers,
                        struct bytes *out)
{
    wire_pack_map(out, 1 + (key.size > 0) + named_table_count_set(numbers, NUMBERS));
    wire_pack_text(out, SPAN("name", 4));
    wire_pack_text(out, name);
    if (key.size > 0) {
        wire_pack_text(out, SPAN("key", 3));
        wire_pack_text(out, key);
    }
    named_table_pack(fields, NUMBERS, numbers, out);
}

void clients_encode(const struct clients *clients, struct bytes *out)
{
    wire_pack_array(out, (uint32_t)clients->count);
    for (uint64_t slot = 0; slot < clients->count; slot++) {
        const struct client *client = &clients->at[slot];
        char key[KEY_TEXT_SIZE];
        keys_print(client->key, key);
        pack_client(client_name(client), SPAN_TEXT(key), &client->changes_s, out);
    }
}

void clients_encode_body(const struct clients_target *target, struct bytes *out)
{
    const uint64_t numbers[NUMBERS] = {target->changes_s, target->bytes_s, target->is_operator};
    pack_client(target->name, target->key, numbers, out);
}
