#include "gateway/signed_tokens.h"

#include "common/clock.h"
#include "gateway/http/client_id.h"

enum { VERIFIED_MAX = 65536, PERIOD_US = 100000, WASTED_MAX_US = 20000 };

/* One message for all of these, so that a stranger cannot find out what the file asks for. */
#define NOT_ACCEPTED "the token's signature, issuer, audience or other claims are not accepted"

/* A token that a certain key has signed. That stays true whatever happens to the token file. */
struct verified {
    struct hash_link link;
    uint8_t hash[HASH_SIZE], key[HASH_SIZE];
    uint64_t until_ms;
};

static bool deny(struct http_request *request, const char *reason)
{
    http_reply_error(&request->reply, HTTP_UNAUTHORIZED, ERR_DENIED, "%s", reason);
    return false;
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

/* `known` is the table's entry for `hash`, or NULL. */
static bool verify_once(struct http_request *request, const struct jwt *jwt, const json_t *key,
                        const uint8_t hash[HASH_SIZE], struct verified *known)
{
    struct hash_table *table = &request->gateway->verified;
    if (known != NULL && memcmp(known->key, request->grant.key, HASH_SIZE) == 0)
        return true;
    if (!jwt_is_signed(jwt, key))
        return deny(request, NOT_ACCEPTED);
    if (known == NULL) {
        forget(table, clock_now_ms());
        known = bytes_zeroed(1, sizeof *known);
        known->until_ms = request->grant.until_ms;
        memcpy(known->hash, hash, HASH_SIZE);
        hash_table_add(table, &known->link, SPAN(known->hash, HASH_SIZE), known);
    }
    memcpy(known->key, request->grant.key, HASH_SIZE);
    return true;
}

/* Returns a new reference to the token's key, or sets an error reply. Needs `tokens_lock`. */
static json_t *find_key(struct http_request *request, const struct jwt *jwt)
{
    struct token_template *template = tokens_match(request->gateway->tokens, jwt->claims);
    json_t *key = template != NULL ? jwt_find_key(jwt, template->keys) : NULL;
    if (key != NULL) {
        memcpy(request->grant.line, template->digest, HASH_SIZE);
        jwt_key_digest(key, request->grant.key);
        return json_incref(key);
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

/* The subject is included so that the users of one tenant cannot suppress each other's writes. */
static void set_writer(struct http_request *request, const struct jwt *jwt)
{
    char *subject = json_dumps(json_object_get(jwt->claims, "sub"), JSON_ENCODE_ANY);
    struct hash_state state;
    hash_begin(&state);
    hash_add(&state, SPAN(request->rights->salt, HASH_SIZE));
    hash_add_sized(&state, SPAN_TEXT(request->rights->name));
    hash_add_sized(&state, SPAN_TEXT(subject != NULL ? subject : ""));
    hash_end(&state, request->writer);
    free(subject);
}

static void identify(struct http_request *request, struct span token, const uint8_t hash[HASH_SIZE],
                     struct verified *known)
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
    json_auto_t *key = find_key(request, &jwt);
    pthread_mutex_unlock(lock);
    if (key == NULL || !verify_once(request, &jwt, key, hash, known))
        return;
    pthread_mutex_lock(lock);
    find_rights(request, &jwt);
    pthread_mutex_unlock(lock);
    if (request->rights != NULL)
        set_writer(request, &jwt);
}

/* Once rejected tokens have used up their share of a period, an address that has sent one of them
 * can use only tokens that are already verified, until the period ends. */
void signed_tokens_check(struct http_request *request, struct span token)
{
    struct rejections *rejections = &request->gateway->rejections;
    uint64_t period = clock_now_us() / PERIOD_US;
    uint8_t hash[HASH_SIZE];
    hash_span(token, hash);
    struct verified *known = hash_table_find(&request->gateway->verified, SPAN(hash, HASH_SIZE));
    if (rejections->period != period)
        *rejections = (struct rejections){.period = period};
    bool *is_sender =
        &rejections->senders[client_id_of_address(request->connection) % REJECTION_SENDERS];
    if (known == NULL && *is_sender && rejections->wasted_us >= WASTED_MAX_US) {
        http_reply_error(&request->reply, HTTP_TOO_MANY_REQUESTS, ERR_QUOTA,
                         "too many invalid tokens come from this address; try again later");
        return;
    }
    uint64_t start_us = clock_thread_us();
    identify(request, token, hash, known);
    if (request->rights != NULL)
        return;
    rejections->wasted_us += clock_thread_us() - start_us;
    *is_sender = true;
}

void signed_tokens_close(struct gateway *gateway)
{
    forget(&gateway->verified, UINT64_MAX);
}
