#include "gateway/signed_tokens.h"

#include "common/clock.h"
#include "gateway/http/client_id.h"

enum { VERIFIED_MAX = 65536, PERIOD_US = 100000, WASTED_MAX_US = 20000 };

/* One message for all of these, so that a stranger cannot find out what the file asks for. */
#define NOT_ACCEPTED "the token's signature, issuer, audience or other claims are not accepted"

/* A token that a certain key has signed. That stays true whatever happens to the token file. */
struct verified {
    struct hash_link link;
    uint8_t hash[HASH_SIZE];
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

/* Once invalid signatures have used up their share of a period, an address that has sent one of
 * them gets no further verification in that period. */
static bool verify(struct http_request *request, const struct jwt *jwt, const json_t *key)
{
    struct forgeries *forgeries = &request->gateway->forgeries;
    uint64_t period = clock_now_us() / PERIOD_US;
    if (forgeries->period != period)
        *forgeries = (struct forgeries){.period = period};
    bool *is_sender =
        &forgeries->senders[client_id_of_address(request->connection) % FORGERY_SENDERS];
    if (*is_sender && forgeries->wasted_us >= WASTED_MAX_US) {
        http_reply_error(&request->reply, HTTP_TOO_MANY_REQUESTS, ERR_LIMIT,
                         "too many tokens with an invalid signature come from this address; try "
                         "again later");
        return false;
    }
    uint64_t start_us = clock_thread_us();
    if (jwt_is_signed(jwt, key))
        return true;
    forgeries->wasted_us += clock_thread_us() - start_us;
    *is_sender = true;
    return deny(request, NOT_ACCEPTED);
}

static bool verify_once(struct http_request *request, struct span token, const struct jwt *jwt,
                        const json_t *key)
{
    struct hash_table *table = &request->gateway->verified;
    struct verified entry = {.until_ms = request->grant.until_ms};
    struct hash_state state;
    hash_begin(&state);
    hash_add(&state, SPAN(request->grant.key, HASH_SIZE));
    hash_add(&state, token);
    hash_end(&state, entry.hash);
    if (hash_table_find(table, SPAN(entry.hash, HASH_SIZE)) != NULL)
        return true;
    if (!verify(request, jwt, key))
        return false;
    forget(table, clock_now_ms());
    struct verified *kept = bytes_zeroed(1, sizeof *kept);
    *kept = entry;
    hash_table_add(table, &kept->link, SPAN(kept->hash, HASH_SIZE), kept);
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
    if (template != NULL)
        template->misses_key = true;
    if (template != NULL && (template->keys == NULL || template->can_fetch))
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
    if (request->rights == NULL)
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

void signed_tokens_check(struct http_request *request, struct span token)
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
    if (key == NULL || !verify_once(request, token, &jwt, key))
        return;
    pthread_mutex_lock(lock);
    find_rights(request, &jwt);
    pthread_mutex_unlock(lock);
    if (request->rights != NULL)
        set_writer(request, &jwt);
}

void signed_tokens_close(struct gateway *gateway)
{
    forget(&gateway->verified, UINT64_MAX);
}
