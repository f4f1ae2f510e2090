#include "protocol/log/certificate.h"

#include "common/text.h"
#include "protocol/wire.h"

/* This string is prepended to the signed message, so that the signature cannot be reused for
 * anything other than a certificate. */
static const char purpose[] = "changeagent certificate 1\n";
static const char form[] = "it is corrupt, or was made by a newer version";

static const char *const roles[] = {
    [CERTIFICATE_SERVER] = "server",
    [CERTIFICATE_CLIENT] = "client",
    [CERTIFICATE_OPERATOR] = "operator",
};

static enum err fail(enum err err, const char *why, const char **reason)
{
    *reason = why;
    return err;
}

const char *certificate_role_name(enum certificate_role role)
{
    return roles[role];
}

bool certificate_role_parse(struct span text, enum certificate_role *role)
{
    for (uint32_t i = 0; i < COUNT_OF(roles); i++) {
        if (!span_is(text, roles[i]))
            continue;
        *role = (enum certificate_role)i;
        return true;
    }
    return false;
}

bool certificate_may_read(const struct certificate *certificate)
{
    return terms_allow_any(&certificate->read) || certificate->read_keys.list.count > 0;
}

bool certificate_may_write(const struct certificate *certificate)
{
    return terms_allow_any(&certificate->write) || certificate->write_keys.list.count > 0;
}

const char certificate_name_rule[] =
    "a name must have 1 to 100 characters from a-z A-Z 0-9 . _ -, and that of a server at most 63; "
    "in the name of a client, a dot must stand between two other characters";

static bool has_empty_part(struct span name)
{
    return name.data[0] == '.' || name.data[name.size - 1] == '.' ||
           memmem(name.data, name.size, "..", 2) != NULL;
}

bool certificate_name_is_valid(struct span name, enum certificate_role role)
{
    static const char letters[] =
        ".abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    size_t size_max =
        role == CERTIFICATE_SERVER ? CERTIFICATE_SERVER_NAME_MAX : CERTIFICATE_NAME_MAX;
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] == 0 || strchr(letters, name.data[i]) == NULL)
            return false;
    return name.size > 0 && name.size <= size_max &&
           (role != CERTIFICATE_CLIENT || !has_empty_part(name));
}

bool certificate_name_is_extended(struct span name, enum certificate_role role)
{
    return name.size > CERTIFICATE_SHORT_NAME_MAX || (role == CERTIFICATE_CLIENT && name.size > 0 &&
                                                      memchr(name.data, '.', name.size) != NULL);
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool read_terms(struct span *rest, const struct wire_value *array, struct terms *terms)
{
    struct wire_value term;
    const char *reason;
    bool valid = array->kind == WIRE_ARRAY && array->number <= TERMS_MAX;
    for (uint64_t i = 0; valid && i < array->number; i++)
        valid = wire_next(rest, &term) && term.kind == WIRE_TEXT &&
                terms_add(terms, term.bytes, &reason);
    return valid;
}

static bool read_prefixes(struct span *rest, const struct wire_value *array,
                          struct key_prefixes *prefixes)
{
    struct wire_value prefix;
    const char *reason;
    bool valid = array->kind == WIRE_ARRAY;
    for (uint64_t i = 0; valid && i < array->number; i++)
        valid = wire_next(rest, &prefix) && prefix.kind == WIRE_TEXT &&
                key_prefixes_add(prefixes, prefix.bytes, &reason);
    return valid;
}

static bool read_rate(const struct wire_value *value, uint64_t *rate)
{
    *rate = value->number;
    return value->kind == WIRE_U64 && value->number <= CERTIFICATE_RATE_MAX;
}

static bool read_key(const struct wire_value *value, uint8_t key[KEY_SIZE])
{
    if (value->kind != WIRE_BIN || value->bytes.size != KEY_SIZE)
        return false;
    memcpy(key, value->bytes.data, KEY_SIZE);
    return true;
}

enum field {
    KEY,
    ROLE,
    NAME,
    UNTIL,
    READ,
    WRITE,
    CHANGES_S,
    BYTES_S,
    LIMITS,
    READ_KEYS,
    WRITE_KEYS,
    FIELD_COUNT
};

static const char *const fields[FIELD_COUNT] = {
    [KEY] = "key",
    [ROLE] = "role",
    [NAME] = "name",
    [UNTIL] = "until",
    [READ] = "read",
    [WRITE] = "write",
    [CHANGES_S] = "changes_s",
    [BYTES_S] = "bytes_s",
    [LIMITS] = "limits",
    [READ_KEYS] = "read_keys",
    [WRITE_KEYS] = "write_keys",
};

static enum field find_field(const struct wire_value *name)
{
    uint32_t field = 0;
    while (field < FIELD_COUNT && (name->kind != WIRE_TEXT || !span_is(name->bytes, fields[field])))
        field++;
    return (enum field)field;
}

/* Parses the value of one field, and returns false if it is invalid. For an array or map, `value`
 * is only the msgpack header, and the items follow in `rest`. */
static bool read_value(enum field field, const struct wire_value *value, struct span *rest,
                       struct certificate *to)
{
    switch (field) {
    case KEY:
        return read_key(value, to->key);
    case ROLE:
        return value->kind == WIRE_TEXT && certificate_role_parse(value->bytes, &to->role);
    case NAME:
        to->name = value->bytes;
        return value->kind == WIRE_TEXT;
    case UNTIL:
        to->until = value->number;
        return value->kind == WIRE_U64;
    case READ:
        return read_terms(rest, value, &to->read);
    case WRITE:
        return read_terms(rest, value, &to->write);
    case CHANGES_S:
        return read_rate(value, &to->changes_s);
    case BYTES_S:
        return read_rate(value, &to->bytes_s);
    case LIMITS:
        return client_limits_decode(value, rest, &to->limits);
    case READ_KEYS:
        return read_prefixes(rest, value, &to->read_keys);
    case WRITE_KEYS:
        return read_prefixes(rest, value, &to->write_keys);
    default:
        return false;
    }
}

static bool has_rights(const struct certificate *certificate)
{
    return certificate_may_read(certificate) || certificate_may_write(certificate) ||
           certificate->changes_s > 0 || certificate->bytes_s > 0 ||
           client_limits_count(&certificate->limits) > 0;
}

enum err certificate_read(struct span body, struct certificate *certificate, const char **reason)
{
    const uint32_t required = 1 << KEY | 1 << ROLE | 1 << NAME | 1 << UNTIL;
    struct wire_value map, name, value;
    uint32_t seen = 0;
    *certificate = (struct certificate){0};
    if (wire_check_body(body) != ERR_NONE || !wire_next(&body, &map) || map.kind != WIRE_MAP)
        return fail(ERR_DENIED, form, reason);
    for (uint64_t i = 0; i < map.number; i++) {
        if (!wire_next(&body, &name) || !wire_next(&body, &value) ||
            !read_value(find_field(&name), &value, &body, certificate))
            return fail(ERR_DENIED, form, reason);
        seen |= 1U << find_field(&name);
    }
    bool is_client = certificate->role == CERTIFICATE_CLIENT;
    if ((seen & required) != required || (!is_client && has_rights(certificate)) ||
        !certificate_name_is_valid(certificate->name, certificate->role))
        return fail(ERR_DENIED, form, reason);
    return ERR_NONE;
}

static enum err decode(struct span text, struct bytes *out, const char **reason)
{
    size_t before = out->size;
    if (text.size > CERTIFICATE_TEXT_MAX)
        return fail(ERR_DENIED, "it has more than 4096 characters", reason);
    if (!base64url_decode(text, out) || out->size - before <= SIGNATURE_SIZE)
        return fail(ERR_DENIED, "it is corrupt or truncated", reason);
    return ERR_NONE;
}

enum err certificate_read_text(struct span text, struct bytes *body,
                               struct certificate *certificate, const char **reason)
{
    size_t at = body->size + SIGNATURE_SIZE;
    TRY(decode(text, body, reason));
    return certificate_read(SPAN(body->data + at, body->size - at), certificate, reason);
}

/* ---- signatures ------------------------------------------------------------------------------ */

enum err certificate_verify(struct span text, const struct authorities *authorities,
                            struct bytes *body, const char **reason)
{
    SCOPED(bytes) all = {.soft = body->soft}, message = {.soft = body->soft};
    TRY(decode(text, &all, reason));
    struct span signed_body = SPAN(all.data + SIGNATURE_SIZE, all.size - SIGNATURE_SIZE);
    bytes_append(&message, purpose, strlen(purpose));
    bytes_append_span(&message, signed_body);
    for (uint32_t i = 0; i < authorities->count && !message.failed; i++) {
        if (!signature_is_valid(authorities->at[i], bytes_span(&message), all.data))
            continue;
        bytes_append_span(body, signed_body);
        return ERR_NONE;
    }
    return fail(ERR_DENIED, "it is corrupt, or signed by another authority", reason);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void pack_name(struct bytes *out, const char *name)
{
    wire_pack_text(out, SPAN_TEXT(name));
}

static void pack_terms(struct bytes *out, const char *name, const struct terms *terms)
{
    pack_name(out, name);
    wire_pack_array(out, terms->all ? 1 : terms->list.count);
    if (terms->all)
        pack_name(out, "*");
    for (uint32_t i = 0; !terms->all && i < terms->list.count; i++)
        wire_pack_text(out, terms->list.at[i]);
}

static void pack_prefixes(struct bytes *out, const char *name, const struct key_prefixes *prefixes)
{
    if (prefixes->list.count > 0)
        pack_terms(out, name, &(struct terms){.list = prefixes->list});
}

static void pack_rate(struct bytes *out, const char *name, uint64_t rate)
{
    if (rate > 0)
        wire_pack_counter(out, name, rate);
}

static void pack(const struct certificate *from, struct bytes *out)
{
    bool is_client = from->role == CERTIFICATE_CLIENT;
    bool has_limits = client_limits_count(&from->limits) > 0;
    wire_pack_map(out, 4 + 2 * is_client + (from->changes_s > 0) + (from->bytes_s > 0) +
                           has_limits + (from->read_keys.list.count > 0) +
                           (from->write_keys.list.count > 0));
    pack_name(out, "key");
    wire_pack_bin(out, SPAN(from->key, KEY_SIZE));
    pack_name(out, "role");
    pack_name(out, roles[from->role]);
    pack_name(out, "name");
    wire_pack_text(out, from->name);
    wire_pack_counter(out, "until", from->until);
    if (is_client) {
        pack_terms(out, "read", &from->read);
        pack_terms(out, "write", &from->write);
    }
    pack_rate(out, "changes_s", from->changes_s);
    pack_rate(out, "bytes_s", from->bytes_s);
    if (has_limits) {
        pack_name(out, "limits");
        client_limits_encode(&from->limits, out);
    }
    pack_prefixes(out, "read_keys", &from->read_keys);
    pack_prefixes(out, "write_keys", &from->write_keys);
}

enum err certificate_sign(const struct certificate *certificate,
                          const struct signing_keys *authority, struct bytes *text,
                          const char **reason)
{
    SCOPED(bytes) message = {0}, all = {0};
    struct certificate same;
    uint8_t signature[SIGNATURE_SIZE];
    bytes_append(&message, purpose, strlen(purpose));
    pack(certificate, &message);
    struct span body = SPAN(message.data + strlen(purpose), message.size - strlen(purpose));
    if (!certificate_name_is_valid(certificate->name, certificate->role))
        return fail(ERR_BAD_REQUEST, certificate_name_rule, reason);
    if (certificate_read(body, &same, reason) != ERR_NONE)
        return fail(ERR_BAD_REQUEST,
                    "permissions and rates are only for clients, and rates are at most 2^40",
                    reason);
    signature_make(authority, bytes_span(&message), signature);
    bytes_append(&all, signature, sizeof signature);
    bytes_append_span(&all, body);
    size_t before = text->size;
    base64url_encode(bytes_span(&all), text);
    if (text->size - before > CERTIFICATE_TEXT_MAX)
        return fail(
            ERR_LIMIT,
            "it would have more than 4096 characters: give fewer or shorter tags or prefixes",
            reason);
    return ERR_NONE;
}

uint64_t certificate_until(struct span text)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    const char *reason;
    enum err err = certificate_read_text(text, &body, &certificate, &reason);
    return err == ERR_NONE ? certificate.until : 0;
}
