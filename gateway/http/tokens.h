/* tokens.h - the bearer tokens and what each of them may do.
 *
 * A line of the file is NAME READ WRITE HASH, as in
 *
 *   billing acme/star,common acme/billing/star 5f0c…
 *
 * where the two lists are terms (protocol/log/terms.h) with commas between them, or - for none, and
 * HASH is the BLAKE2b-256 of the token. Limits such as streams=100 may follow (http_limits.def).
 * So may permissions by key, such as read_keys=flags/ and write_keys=flags/, each with one
 * percent-encoded prefix, and names of consumers, such as report_as=web, or the word monitor. A
 * gateway that does not know them rejects the file.
 * Empty lines and lines that begin with # are skipped. */
#ifndef GATEWAY_HTTP_TOKENS_H
#define GATEWAY_HTTP_TOKENS_H

#include "common/err.h"
#include "common/hash.h"
#include "gateway/http/http_limits.h"
#include "gateway/http/token_cpu.h"
#include "protocol/log/terms.h"

enum { TOKENS_MAX = 4096, TOKEN_NAME_MAX = 32, TOKENS_WRONG_MAX = 384 };

/* What one token may do. Shared by its requests; only `references` and the counters change. */
struct rights {
    uint32_t references;
    char name[TOKEN_NAME_MAX + 1];
    uint8_t hash[HASH_SIZE];
    struct terms read, write;
    struct key_prefixes read_keys, write_keys;
    struct texts report_as; /* names of consumers */
    bool is_monitor; /* `read.all` is set, but holds only for the routes that show no values */
    struct http_limits limits;
    struct token_cpu cpu;
    uint64_t report_second, reports; /* in that second; only for the thread of libmicrohttpd */
    _Atomic uint64_t names, names_until_ms; /* a large number of consumers, valid until then */
    struct bytes text;                      /* of the terms */
    struct bytes keys; /* the key prefixes and names, each after its kind and before a NUL */
};

struct rights *rights_acquire(struct rights *rights); /* NULL is allowed, here and below */
void rights_release(struct rights *rights);

static inline bool rights_read_all(const struct rights *rights) /* NULL: there are no tokens */
{
    return rights == NULL || rights->read.all;
}

/* True if the token may read all changes of this key or prefix, whatever their tags. */
static inline bool rights_read_keys(const struct rights *rights, struct span key_or_prefix)
{
    return rights_read_all(rights) || key_prefixes_cover(&rights->read_keys, key_or_prefix);
}

/* True if the token may read all changes of the scope of a checkpoint. */
static inline bool rights_read_scope(const struct rights *rights, const char *scope)
{
    return rights_read_all(rights) || terms_cover(&rights->read, SPAN_TEXT(scope));
}

/* True if the token may read this change of a key, by the key or by the tags. */
static inline bool rights_read_version(const struct rights *rights, const struct change *change)
{
    return rights_read_keys(rights, change->key) || terms_let_read(&rights->read, &change->tags);
}

/* True if the token may make a write depend on the keys under this prefix. */
bool rights_expect_prefix(const struct rights *rights, struct span prefix);

/* True if the token may report as this consumer, and remove it. */
bool rights_report_as(const struct rights *rights, struct span name);

/* Replaces the hash in a cursor by zeros for who may not read everything: it covers all changes. */
void rights_hide_hash(const struct rights *rights, char *cursor);

/* Zeroed is empty. */
struct tokens {
    struct rights *at[TOKENS_MAX];
    uint32_t count;
};

/* Reads the text of a file. ERR_CONFIG: `wrong` gets line, cause and remedy. */
MUST_USE enum err tokens_read(struct tokens *tokens, struct span text,
                              char wrong[TOKENS_WRONG_MAX]);
void tokens_close(struct tokens *tokens);

/* Lends the rights of a token. NULL: it is unknown. */
struct rights *tokens_find(const struct tokens *tokens, struct span token);

/* True if the rights are still those of their token. Its limits may have changed. */
bool tokens_have(const struct tokens *tokens, const struct rights *rights);

#define TOKENS_USAGE                                                                    \
    "  changeagent-gateway --new-token NAME [--read TERM]… [--write TERM]…\n"           \
    "      [--read-keys PREFIX]… [--write-keys PREFIX]… [--report-as CONSUMER]…\n"      \
    "      [--monitor] [--limit NAME=N]…\n"                                             \
    "A TERM is a tag, 'PATH/*' for all tags below, or '*' for everything.\n"            \
    "A PREFIX is plain text, such as flags/, and covers all keys that begin with it.\n" \
    "A token with --monitor can read metrics and the state of machines, but no values."

/* Prints a new token, and its line for the file, on stdout. Returns the exit code; see --help. */
int tokens_print_new(int argc, char **argv);

#endif
