#include "gateway/http/token_template.h"

#include "common/text.h"
#include "gateway/http/http_limits.h"

#include <stdio.h>

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

enum { WORD_NAME, WORD_READ, WORD_WRITE, WORD_SALT, WORD_FIRST_OPTION };
enum { NUMBER_TEXT_MAX = 24 };

static bool has_byte(struct span text, uint8_t byte)
{
    return text.size > 0 && memchr(text.data, byte, text.size) != NULL;
}

static bool consists_of(struct span text, const char *allowed)
{
    for (size_t i = 0; i < text.size; i++)
        if (!has_byte(SPAN_TEXT(allowed), text.data[i]))
            return false;
    return true;
}

static bool is_option(struct span word, size_t index, const char *start)
{
    return index >= WORD_FIRST_OPTION && span_starts_with(word, SPAN_TEXT(start));
}

static bool is_key_prefix(struct span word, size_t index)
{
    return is_option(word, index, "read_keys=") || is_option(word, index, "write_keys=");
}

/* ---- the line -------------------------------------------------------------------------------- */

struct span token_line_next_word(struct span *line)
{
    size_t from = 0, to;
    while (from < line->size && (line->data[from] == ' ' || line->data[from] == '\t'))
        from++;
    for (to = from; to < line->size && line->data[to] != ' ' && line->data[to] != '\t';)
        to++;
    struct span word = SPAN(line->data + from, to - from);
    *line = SPAN(line->data + to, line->size - to);
    return word;
}

bool token_line_is_template(struct span line)
{
    struct span word;
    for (size_t index = 0; (word = token_line_next_word(&line)).size > 0; index++)
        if (is_option(word, index, "jwks="))
            return true;
    return false;
}

/* A placeholder must be a whole part of a path, or the permissions of two tenants could overlap. It
 * must be in the name, because all tokens of one name share one struct rights. */
static bool has_safe_placeholders(struct span path, uint8_t separator, bool is_prefix,
                                  struct span name)
{
    for (const uint8_t *at = path.data, *end = at + path.size; at < end; at++) {
        if (*at != '{')
            continue;
        const uint8_t *close = memchr(at, '}', (size_t)(end - at));
        if (close == NULL || close == at + 1 || at < path.data + 2 || at[-1] != separator ||
            (close + 1 == end ? is_prefix : close[1] != separator) ||
            memmem(name.data, name.size, at, (size_t)(close + 1 - at)) == NULL ||
            has_byte(SPAN(at + 1, (size_t)(close - at)), '{'))
            return false;
        at = close;
    }
    return true;
}

/* Checks the placeholders of a word. Sets `*is_shared` if it permits all tokens the same. */
static bool check_word(struct span word, size_t index, struct span name, bool *is_shared)
{
    bool is_prefix = is_key_prefix(word, index), is_consumer = is_option(word, index, "report_as=");
    if (is_prefix || is_consumer) {
        span_take_until(&word, '=');
        *is_shared |= !has_byte(word, '{');
        return has_safe_placeholders(word, is_consumer ? '.' : '/', is_prefix, name);
    }
    if (index == WORD_NAME)
        return has_safe_placeholders(word, '/', false, name);
    if (index >= WORD_SALT) {
        *is_shared |= span_is(word, "monitor");
        return !has_byte(word, '{');
    }
    for (struct span rest = word; rest.size > 0 && !span_is(word, "-");) {
        struct span term = span_take_until(&rest, ',');
        *is_shared |= !has_byte(term, '{');
        if (!has_safe_placeholders(term, '/', false, name))
            return false;
    }
    return true;
}

static const char *check_words(const struct token_template *template, bool is_bound)
{
    SCOPED(bytes) example = {0}, line = {0};
    struct span rest = bytes_span(&template->words), first = rest;
    struct span name = span_take_until(&first, ' ');
    bool is_shared = false;
    for (size_t index = 0; rest.size > 0; index++)
        if (!check_word(span_take_until(&rest, ' '), index, name, &is_shared))
            return "each {claim} must follow a fixed first word, be a whole part between slashes "
                   "(in report_as, dots), not end a key prefix, and be in the name";
    /* The slash keeps these names apart from those of other tokens. */
    if (!token_template_fill(template, NULL, &example, &line) ||
        !has_byte(bytes_span(&example), '/') || !consists_of(bytes_span(&example), NAME_BYTES "./"))
        return "with jwks, the name must contain a slash, as in ci/web or app/{tenant}, and have "
               "up to 128 characters from a-z A-Z 0-9 . _ - /";
    if (is_shared && !is_bound)
        return "a permission without a {claim} would go to everyone who can get a token from this "
               "issuer; add a placeholder, or a third claim such as claim:sub=VALUE";
    return NULL;
}

static bool has_claim(const struct token_template *template, struct span name)
{
    for (struct span rest = bytes_span(&template->claims); rest.size > 0;) {
        struct span claim = span_take_until(&rest, ' ');
        if (span_equal(span_take_until(&claim, '='), name))
            return true;
    }
    return false;
}

static void add_word(struct bytes *words, struct span word)
{
    bytes_append_span(words, word);
    bytes_append(words, " ", 1);
}

static const char *take_word(struct token_template *template, struct span word, size_t index,
                             bool *is_bound)
{
    struct span value = word, name = span_take_until(&value, '=');
    if (is_option(word, index, "claim:")) {
        span_take_until(&word, ':');
        span_take_until(&name, ':');
        if (name.size == 0 || value.size == 0 || has_claim(template, name))
            return "write a claim as claim:NAME=VALUE, and give each name once";
        if (name.data[0] == '/') /* the pointer /iss is the claim iss */
            span_take_until(&name, '/');
        *is_bound |= !span_is(name, "iss") && !span_is(name, "aud") &&
                     !span_is(name, "client_id") && !span_is(name, "azp");
        add_word(&template->claims, word);
    } else if (is_option(word, index, "jwks=") || is_option(word, index, "jwks_ca=")) {
        struct bytes *text = span_is(name, "jwks") ? &template->location : &template->ca;
        if (text->size > 0 || value.size == 0)
            return "jwks and jwks_ca each need a value, and can be given once";
        bytes_append_string(text, value);
    } else {
        add_word(&template->words, word);
    }
    return NULL;
}

const char *token_template_open(struct token_template *template, struct span line)
{
    struct hash_state state;
    struct http_limits limits;
    struct span word;
    bool is_bound = false;
    if (has_byte(line, '\0'))
        return "the line contains a NUL byte";
    hash_begin(&state);
    for (size_t index = 0; (word = token_line_next_word(&line)).size > 0; index++) {
        const char *reason = take_word(template, word, index, &is_bound);
        if (reason != NULL)
            return reason;
        if (index < WORD_FIRST_OPTION || !http_limits_parse(&limits, word))
            hash_add_sized(&state, word);
    }
    hash_end(&state, template->digest);
    bool has_audience = has_claim(template, SPAN_TEXT("aud"));
    bool has_client =
        has_claim(template, SPAN_TEXT("client_id")) || has_claim(template, SPAN_TEXT("azp"));
    if (!has_claim(template, SPAN_TEXT("iss")) || !(has_audience || has_client))
        return "with jwks, claim:iss=ISSUER and claim:aud=AUDIENCE are required; client_id or azp "
               "can take the place of aud";
    is_bound |= has_audience && has_client;
    if (!token_template_has_url(template) &&
        (template->ca.size > 0 || strstr((const char *)template->location.data, "://") != NULL))
        return "jwks takes a file or an https:// URL, and jwks_ca is only for a URL";
    return check_words(template, is_bound);
}

void token_template_close(struct token_template *template)
{
    bytes_close(&template->words);
    bytes_close(&template->claims);
    bytes_close(&template->location);
    bytes_close(&template->ca);
    json_decref(template->keys);
    template->keys = NULL;
}

bool token_template_has_url(const struct token_template *template)
{
    return span_starts_with(bytes_span(&template->location), SPAN_TEXT("https://"));
}

bool token_template_has_claims_of(const struct token_template *template,
                                  const struct token_template *other)
{
    for (struct span wanted = bytes_span(&other->claims); wanted.size > 0;) {
        struct span claim = span_take_until(&wanted, ' '), own = bytes_span(&template->claims);
        while (!span_equal(span_take_until(&own, ' '), claim))
            if (own.size == 0)
                return false;
    }
    return true;
}

/* ---- claims ---------------------------------------------------------------------------------- */

/* Returns an empty span unless the claim is a string or an integer. */
static struct span text_of(const json_t *claim, char number[NUMBER_TEXT_MAX])
{
    if (!json_is_integer(claim))
        return SPAN(json_string_value(claim), json_string_length(claim));
    snprintf(number, NUMBER_TEXT_MAX, "%" JSON_INTEGER_FORMAT, json_integer_value(claim));
    return SPAN_TEXT(number);
}

static bool is_value(const json_t *claim, struct span value)
{
    char number[NUMBER_TEXT_MAX];
    if (json_is_boolean(claim))
        return span_is(value, json_is_true(claim) ? "true" : "false");
    return span_equal(text_of(claim, number), value);
}

/* A scope is a list of words (RFC 9068, section 2.2.3). */
static bool has_value(const json_t *claims, struct span name, struct span value)
{
    const json_t *claim = jwt_claim(claims, name);
    struct span words = SPAN(json_string_value(claim), json_string_length(claim));
    bool has = is_value(claim, value);
    for (size_t i = 0; !has && i < json_array_size(claim); i++)
        has = is_value(json_array_get(claim, i), value);
    while (!has && words.size > 0 && (span_is(name, "scope") || span_is(name, "scp")))
        has = span_equal(span_take_until(&words, ' '), value);
    return has;
}

unsigned token_template_count_mismatches(const struct token_template *template,
                                         const json_t *claims, struct span *first)
{
    unsigned count = 0;
    for (struct span rest = bytes_span(&template->claims); rest.size > 0;) {
        struct span claim = span_take_until(&rest, ' '), value = claim;
        struct span name = span_take_until(&value, '=');
        if (!has_value(claims, name, value) && count++ == 0)
            *first = claim;
    }
    return count;
}

/* Encodes a value as the keys of a published table do, so that it has no slash, star, comma or
 * space. A key prefix is decoded once when its line is parsed, so there `percent` is %25. */
static void add_value(struct bytes *out, struct span value, const char *percent)
{
    char text[8];
    for (size_t i = 0; i < value.size; i++) {
        struct span byte = SPAN(value.data + i, 1);
        bool is_plain = consists_of(byte, i > 0 ? NAME_BYTES ":@+." : NAME_BYTES ":@+");
        if (!is_plain)
            snprintf(text, sizeof text, "%s%02X", percent, value.data[i]);
        bytes_append_span(out, is_plain ? byte : SPAN_TEXT(text));
    }
}

/* Leaves out a report_as if a value cannot be one part of a consumer's name. With a dot, the tenant
 * acme would own the consumers of acme.com. */
static bool fill_word(struct span word, size_t index, const json_t *claims, struct bytes *out)
{
    bool is_consumer = is_option(word, index, "report_as="), is_left_out = false;
    const char *percent = is_key_prefix(word, index) ? "%25" : "%";
    size_t from = out->size;
    char number[NUMBER_TEXT_MAX];
    while (has_byte(word, '{')) {
        bytes_append_span(out, span_take_until(&word, '{'));
        struct span name = span_take_until(&word, '}');
        struct span value = claims ? text_of(jwt_claim(claims, name), number) : SPAN("0", 1);
        if (value.size == 0 || value.size > SIGNED_NAME_MAX)
            return false;
        is_left_out |= is_consumer && !consists_of(value, NAME_BYTES);
        add_value(out, value, percent);
    }
    bytes_append_span(out, word);
    if (is_consumer && claims != NULL && out->size - from > strlen("report_as=") + REPORT_AS_MAX)
        is_left_out = true;
    if (is_left_out)
        out->size = from;
    return true;
}

bool token_template_fill(const struct token_template *template, const json_t *claims,
                         struct bytes *name, struct bytes *line)
{
    struct span rest = bytes_span(&template->words);
    bool is_whole = fill_word(span_take_until(&rest, ' '), WORD_NAME, claims, name);
    bytes_append(line, "x", 1);
    for (size_t index = WORD_READ; is_whole && rest.size > 0; index++) {
        bytes_append(line, " ", 1);
        is_whole = fill_word(span_take_until(&rest, ' '), index, claims, line);
    }
    return is_whole && name->size <= SIGNED_NAME_MAX;
}
