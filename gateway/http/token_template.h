/* token_template.h - PURE: a line of the token file that gives permissions to signed tokens.
 *
 *   app/{tenant} shop/{tenant}/star - SALT jwks=FILE claim:iss=https://app claim:aud=changeagent
 *
 * In the example, "star" stands for an asterisk. A token that has all the listed claims gets the
 * line with its own claims in place of the placeholders. The result is an ordinary line (tokens.h).
 * SALT keeps others from computing the ids of the token's writes. Signatures are in jwt.h. */
#ifndef GATEWAY_HTTP_TOKEN_TEMPLATE_H
#define GATEWAY_HTTP_TOKEN_TEMPLATE_H

#include "gateway/http/jwt.h"

/* With jwks=secret:TEXT, that text is the only key, and is for HS256. */
#define TOKEN_SECRET "secret:"

enum { TEMPLATES_MAX = 256, SIGNED_NAME_MAX = 128, REPORT_AS_MAX = 128 };

struct token_template {
    struct bytes words;  /* all but jwks, jwks_ca and the claims; each is followed by a space */
    struct bytes claims; /* NAME=VALUE, each followed by a space */
    struct bytes location, ca; /* jwks and jwks_ca, as strings */
    uint8_t digest[HASH_SIZE]; /* of the line without its limits */
    /* key_sets.h maintains these. `keys` is NULL while there is no key set. A request that finds no
     * key sets `misses_key`, and `can_fetch` says whether that will cause a fetch immediately. */
    json_t *keys;
    bool misses_key, can_fetch;
};

/* What ties a request to its signed token. It is zeroed for any other request. */
struct grant {
    uint64_t until_ms;                       /* the expiry, by clock_now_ms */
    uint8_t line[HASH_SIZE], key[HASH_SIZE]; /* the digests of the template and the signing key */
};

/* Removes the next word from `line` and returns it. Returns an empty span if no word is left. */
struct span token_line_next_word(struct span *line);

/* Returns true if the line has the option jwks. */
bool token_line_is_template(struct span line);

/* Returns NULL, or a static message that says why the line is invalid. The permissions themselves
 * are not checked; to do that, parse the line that token_template_fill gives without claims. */
const char *token_template_open(struct token_template *template, struct span line);
void token_template_close(struct token_template *template);

bool token_template_has_url(const struct token_template *template);

/* Returns true if every token that has the claims of `template` also has those of `other`. */
bool token_template_has_claims_of(const struct token_template *template,
                                  const struct token_template *other);

/* Returns how many of the line's claims a token lacks. Unless that is 0, `first` is set to the
 * first of them, as NAME=VALUE. */
unsigned token_template_count_mismatches(const struct token_template *template,
                                         const json_t *claims, struct span *first);

/* Appends the token's name to `name`, and its line to `line`. The line has the name x, because the
 * real one is not valid there. Without `claims`, each value is 0. Returns false if a claim is
 * missing, is neither an integer nor a string with content, or makes the name too long. */
bool token_template_fill(const struct token_template *template, const json_t *claims,
                         struct bytes *name, struct bytes *line);

#endif
