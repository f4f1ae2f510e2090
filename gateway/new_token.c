#include "gateway/new_token.h"

#include "common/clock.h"
#include "common/text.h"
#include "gateway/http/tokens.h"
#include "gateway/token_edit.h"

#include <stdio.h>

static int usage(const char *reason)
{
    fprintf(stderr, "changeagent-gateway: %s\nusage:\n" NEW_TOKEN_USAGE "\n", reason);
    return 2;
}

static void add_term(struct bytes *list, const char *term)
{
    if (list->size > 0)
        bytes_append(list, ",", 1);
    bytes_append_span(list, SPAN_TEXT(term));
}

static void add_word(struct bytes *list, const char *name, const char *value)
{
    bytes_append(list, " ", 1);
    bytes_append_span(list, SPAN_TEXT(name));
    bytes_append_span(list, SPAN_TEXT(value));
}

/* Appends the option `name` with a percent-encoded prefix. An invalid prefix is not rejected here;
 * make_token reports it when it parses the finished line. */
static void add_prefix(struct bytes *list, const char *name, const char *prefix)
{
    const char *reason;
    bytes_append(list, " ", 1);
    bytes_append_span(list, SPAN_TEXT(name));
    for (const uint8_t *at = (const uint8_t *)prefix; *at != '\0'; at++) {
        bool is_escaped = *at <= ' ' || *at == '%';
        bytes_append(list, is_escaped ? (const uint8_t *)"%" : at, 1);
        if (is_escaped)
            hex_append(SPAN(at, 1), list);
    }
    if (key_prefix_check(SPAN_TEXT(prefix), &reason) && key_prefix_is_open_ended(SPAN_TEXT(prefix)))
        fprintf(stderr,
                "changeagent-gateway: warning: the prefix %s does not end in /, so it also covers "
                "keys such as %s2\n",
                prefix, prefix);
}

/* The flags, as parts of the line. */
struct draft {
    const char *name, *path;
    struct bytes read, write, options, issuer, limits;
    bool has_jwks, has_issuer, has_audience;
};

static void draft_close(struct draft *draft)
{
    bytes_close(&draft->read);
    bytes_close(&draft->write);
    bytes_close(&draft->options);
    bytes_close(&draft->issuer);
    bytes_close(&draft->limits);
}

/* The issuer is the first word of the name, because the claims tell the lines apart. */
static void add_secret(struct draft *draft, const char *secret)
{
    add_word(&draft->issuer, "jwks=" TOKEN_SECRET, secret);
    if (!draft->has_audience)
        add_word(&draft->issuer, "claim:", "aud=changeagent");
    if (draft->has_issuer)
        return;
    add_word(&draft->issuer, "claim:", "iss=");
    bytes_append(&draft->issuer, draft->name, strcspn(draft->name, "/"));
}

static void write_line(const struct draft *draft, const char *hash, struct bytes *line)
{
    const struct span words[] = {SPAN_TEXT(draft->name), bytes_span(&draft->read),
                                 bytes_span(&draft->write), SPAN_TEXT(hash)};
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        bytes_append(line, " ", i > 0);
        bytes_append_span(line, words[i].size > 0 ? words[i] : SPAN("-", 1));
    }
    bytes_append_span(line, bytes_span(&draft->options));
    bytes_append_span(line, bytes_span(&draft->issuer));
    bytes_append_span(line, bytes_span(&draft->limits));
}

static int make_token(struct draft *draft)
{
    uint8_t random[32], hash[HASH_SIZE];
    char secret[2 * sizeof random + 1], hash_text[2 * HASH_SIZE + 1], wrong[TOKENS_WRONG_MAX];
    SCOPED(bytes) line = {0};
    SCOPED(tokens) check = {0};
    bool is_key = !draft->has_jwks && strchr(draft->name, '{') != NULL;
    random_fill(random, sizeof random);
    hex_encode(random, sizeof random, secret);
    hash_span(SPAN_TEXT(secret), hash);
    hex_encode(hash, sizeof hash, hash_text);
    if (is_key)
        add_secret(draft, secret);
    write_line(draft, hash_text, &line);
    if (tokens_read(&check, bytes_span(&line), wrong) != ERR_NONE)
        return usage(wrong + strlen("line 1: "));
    if (draft->path != NULL && !token_edit_replace(draft->path, bytes_span(&line), is_key))
        return 1;
    if (!draft->has_jwks)
        printf("%s%s\n", draft->path != NULL ? "" : is_key ? "secret: " : "token: ", secret);
    if (draft->path == NULL)
        printf("line for the file: %.*s\n", (int)line.size, line.data);
    return fflush(stdout) != 0;
}

/* Returns how the line spells a flag that only signed tokens have, or NULL for any other flag. */
static const char *issuer_option(const char *flag)
{
    return strcmp(flag, "--jwks") == 0      ? "jwks="
           : strcmp(flag, "--jwks-ca") == 0 ? "jwks_ca="
           : strcmp(flag, "--claim") == 0   ? "claim:"
                                            : NULL;
}

/* make_token checks the rest. */
static bool is_word(const char *text)
{
    return strchr("#", *text) == NULL && strpbrk(text, " \t\r\n") == NULL;
}

/* Returns NULL, or what is wrong. */
static const char *take_flag(struct draft *draft, const char *flag, const char *value)
{
    const char *option = issuer_option(flag);
    bool is_term = strcmp(flag, "--read") == 0 || strcmp(flag, "--write") == 0;
    if (is_term && strpbrk(value, " \t\r\n") != NULL)
        return "a TERM of a token must not contain whitespace";
    if (option != NULL && strpbrk(value, " \t\r\n") != NULL)
        return "--jwks, --jwks-ca and --claim must not contain whitespace";
    if (strcmp(flag, "--new-token") == 0 && draft->name != NULL)
        fputs("changeagent-gateway: warning: --new-token is given more than once; only its "
              "last value counts\n",
              stderr);
    draft->has_jwks |= strcmp(flag, "--jwks") == 0;
    draft->has_issuer |= strcmp(flag, "--claim") == 0 && string_starts_with(value, "iss=");
    draft->has_audience |= strcmp(flag, "--claim") == 0 && string_starts_with(value, "aud=");
    if (strcmp(flag, "--new-token") == 0)
        draft->name = value;
    else if (strcmp(flag, "--tokens") == 0)
        draft->path = value;
    else if (option != NULL)
        add_word(&draft->issuer, option, value);
    else if (is_term)
        add_term(strcmp(flag, "--read") == 0 ? &draft->read : &draft->write, value);
    else if (strcmp(flag, "--read-keys") == 0)
        add_prefix(&draft->options, TOKEN_READ_KEYS, value);
    else if (strcmp(flag, "--write-keys") == 0)
        add_prefix(&draft->options, TOKEN_WRITE_KEYS, value);
    else if (strcmp(flag, "--report-as") == 0 && is_word(value))
        add_word(&draft->options, TOKEN_REPORT_AS, value);
    else if (strcmp(flag, "--report-as") == 0)
        return "--report-as takes a name of 1 to 128 characters from a-z A-Z 0-9 . _ -; "
               "the name web also covers web.1";
    else if (strcmp(flag, "--limit") == 0)
        add_word(&draft->limits, "", value);
    else
        return "--new-token can be combined only with --tokens, --read, --write, --read-keys, "
               "--write-keys, --report-as, --monitor, --history, --limit, --jwks, --jwks-ca and "
               "--claim";
    return NULL;
}

int new_token_main(int argc, char **argv)
{
    SCOPED(draft) draft = {0};
    for (int i = 1; i < argc; i++) {
        const char *flag = argv[i], *wrong = NULL;
        if (strcmp(flag, "--" TOKEN_MONITOR) == 0 || strcmp(flag, "--" TOKEN_HISTORY) == 0)
            add_word(&draft.options, "", flag + strlen("--"));
        else
            wrong = ++i < argc ? take_flag(&draft, flag, argv[i]) : "the last flag needs a value";
        if (wrong != NULL)
            return usage(wrong);
    }
    if (draft.name == NULL || !is_word(draft.name))
        return usage(TOKEN_NAME_RULE);
    if (draft.issuer.size > 0 && !draft.has_jwks && strchr(draft.name, '{') == NULL)
        return usage("--claim and --jwks-ca need --jwks");
    return make_token(&draft);
}
