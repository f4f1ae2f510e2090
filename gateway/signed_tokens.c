#include "gateway/signed_tokens.h"

#include "common/clock.h"
#include "gateway/cluster/read_job.h"
#include "gateway/http/client_id.h"

enum { VERIFIED_MAX = 65536 };

/* One message for all of these, so that a stranger cannot find out what the file asks for. */
#define NOT_ACCEPTED "the token's signature, issuer, audience or other claims are not accepted"

/* A token that a certain key has signed. That stays true whatever happens to the token file. */
struct verified {
    struct hash_link link;
    uint8_t hash[HASH_SIZE], key[HASH_SIZE];
    uint64_t until_ms;
};

static void deny(struct http_request *request, const char *reason)
{
    http_reply_error(&request->reply, HTTP_UNAUTHORIZED, ERR_DENIED, "%s", reason);
}

/* Forgets the oldest tokens, as long as they expire by `now_ms` or there are too many. */
static void forget(struct hash_table *table, uint64_t now_ms)
{
    struct verified *oldest;
    while ((oldest = hash_table_oldest(table)) != NULL &&
           (oldest->until_ms <= now_ms || table->count >= VERIFIED_MAX)) {
        hash_table_remove(table, &oldest->link);
        bytes_free(oldest);
    }
}

/* Needs `tokens_lock`. */
static void remember(struct hash_table *table, const uint8_t hash[HASH_SIZE],
                     const struct grant *grant)
{
    if (hash_table_find(table, SPAN(hash, HASH_SIZE)) != NULL)
        return;
    forget(table, clock_now_ms());
    struct verified *known = bytes_zeroed(1, sizeof *known);
    known->until_ms = grant->until_ms;
    memcpy(known->hash, hash, HASH_SIZE);
    memcpy(known->key, grant->key, HASH_SIZE);
    hash_table_add(table, &known->link, SPAN(known->hash, HASH_SIZE), known);
}

/* Forgets a token that was verified with another key. Needs `tokens_lock`. */
static bool is_verified(struct hash_table *table, const uint8_t hash[HASH_SIZE],
                        const struct grant *grant)
{
    struct verified *known = hash_table_find(table, SPAN(hash, HASH_SIZE));
    if (known == NULL || memcmp(known->key, grant->key, HASH_SIZE) == 0)
        return known != NULL;
    hash_table_remove(table, &known->link);
    bytes_free(known);
    return false;
}

/* Returns the token's key, which is borrowed, or sets an error reply. Needs `tokens_lock`. */
static json_t *find_key(struct http_request *request, const struct jwt *jwt)
{
    struct token_template *template = tokens_match(request->gateway->tokens, jwt->claims);
    json_t *key = template != NULL ? jwt_find_key(jwt, template->keys) : NULL;
    if (key != NULL) {
        memcpy(request->grant.line, template->digest, HASH_SIZE);
        jwt_key_digest(key, request->grant.key);
        return key;
    }
    bool misses_key = template != NULL && jwt_needs_new_key(jwt, template->keys);
    if (misses_key)
        template->misses_key = true;
    if (template != NULL && (template->keys == NULL || (misses_key && template->can_fetch)))
        http_reply_error(&request->reply, HTTP_UNAVAILABLE, ERR_NOT_READY,
                         "the gateway has not yet read the issuer's keys; try again later");
    else
        deny(request, NOT_ACCEPTED);
    return NULL;
}

/* The file may have been replaced during the verification. Needs `tokens_lock`. */
static void find_rights(struct http_request *request, const struct jwt *jwt)
{
    struct tokens *tokens = request->gateway->tokens;
    const struct token_template *template = tokens_find_template(tokens, &request->grant);
    if (template == NULL) {
        deny(request, NOT_ACCEPTED);
        return;
    }
    request->rights = rights_acquire(tokens_find_signed(tokens, template, jwt->claims));
    if (request->rights == NULL && tokens->active.count >= TOKENS_MAX)
        http_reply_error(&request->reply, HTTP_UNAVAILABLE, ERR_BUSY,
                         "tokens with %d names were used in the last minute; try again later",
                         TOKENS_MAX);
    else if (request->rights == NULL)
        deny(request, "the token lacks a claim that its permissions need, or it is too long");
}

static int add_to_hash(const char *text, size_t size, void *state)
{
    hash_add(state, SPAN(text, size));
    return 0;
}

/* The subject is included so that the users of one tenant cannot suppress each other's writes. */
static void set_writer(struct http_request *request, const struct jwt *jwt)
{
    struct hash_state state;
    hash_begin(&state);
    hash_add(&state, SPAN(request->rights->salt, HASH_SIZE));
    hash_add_sized(&state, SPAN_TEXT(request->rights->name));
    json_dump_callback(json_object_get(jwt->claims, "sub"), add_to_hash, &state, JSON_ENCODE_ANY);
    hash_end(&state, request->writer);
}

static void identify(struct http_request *request, struct span token, const uint8_t hash[HASH_SIZE])
{
    pthread_mutex_t *lock = &request->gateway->tokens_lock;
    uint64_t wall_ms = clock_wall_ns(NULL) / 1000000;
    SCOPED(jwt) jwt = {0};
    const char *reason = jwt_open(&jwt, token, wall_ms / 1000);
    if (reason != NULL) {
        deny(request, reason);
        return;
    }
    request->grant.until_ms = clock_now_ms() + 1000 * jwt.until_s - wall_ms;
    pthread_mutex_lock(lock);
    const json_t *key = find_key(request, &jwt);
    bool is_known = key != NULL && is_verified(&request->gateway->verified, hash, &request->grant);
    /* A copy, because jansson's reference counts do not order a free after other threads' reads. */
    json_auto_t *copy = is_known ? NULL : json_deep_copy(key);
    pthread_mutex_unlock(lock);
    if (key == NULL)
        return;
    if (!is_known && !jwt_is_signed(&jwt, copy)) {
        deny(request, NOT_ACCEPTED);
        return;
    }
    pthread_mutex_lock(lock);
    remember(&request->gateway->verified, hash, &request->grant);
    find_rights(request, &jwt);
    pthread_mutex_unlock(lock);
    if (request->rights != NULL)
        set_writer(request, &jwt);
}

static bool identify_new(struct http_request *request, struct reader *reader)
{
    uint8_t hash[HASH_SIZE];
    hash_span(bytes_span(&request->new_token), hash);
    identify(request, bytes_span(&request->new_token), hash);
    request->gateway->verifying--;
    return true;
}

/* A waiting request holds its connection, so only about half of all connections may wait. */
bool signed_tokens_check(struct http_request *request, struct span token)
{
    struct gateway *gateway = request->gateway;
    uint8_t hash[HASH_SIZE];
    hash_span(token, hash);
    pthread_mutex_lock(&gateway->tokens_lock);
    bool is_known = hash_table_find(&gateway->verified, SPAN(hash, HASH_SIZE)) != NULL;
    pthread_mutex_unlock(&gateway->tokens_lock);
    /* libmicrohttpd aborts if it is stopped while a request is suspended. */
    if (is_known || gateway_stops(gateway)) {
        identify(request, token, hash);
        return true;
    }
    request->client = client_id_of_address(request->connection);
    if (gateway->verifying >= gateway->connections &&
        read_pool_has_backlog(&gateway->verifier, request->client)) {
        http_reply_error(&request->reply, HTTP_TOO_MANY_REQUESTS, ERR_QUOTA,
                         "too many tokens are waiting to be verified; try again later");
        return true;
    }
    gateway->verifying++;
    request->limits.at[HTTP_LIMIT_READ_THREADS] = 1;
    bytes_assign(&request->new_token, token);
    read_job_submit_to(request, &gateway->verifier, identify_new);
    return false;
}

void signed_tokens_close(struct gateway *gateway)
{
    forget(&gateway->verified, UINT64_MAX);
}
