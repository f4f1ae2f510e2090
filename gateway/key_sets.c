#include "gateway/key_sets.h"

#include "common/clock.h"
#include "common/curl_protocols.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text.h"

enum {
    FILE_MS = 2000,
    REFRESH_MS = 3600 * 1000,
    RETRY_MS = 60 * 1000,
    MISS_PAUSE_MS = 5000, /* between fetches for unknown keys, which any stranger can cause */
    FIRST_RETRY_MS = 2000,
    FETCH_TIMEOUT_MS = 10 * 1000,
};

struct key_set {
    struct key_set *next;
    struct bytes location, ca;
    bool is_url, is_used, has_failed;
    bool misses_key; /* a token has named an unknown key, and no fetch has ended since */
    json_t *keys;
    uint64_t read_ms;     /* of the last success */
    uint64_t due_ms;      /* of the next regular read */
    uint64_t miss_due_ms; /* an unknown key causes no fetch before this time */
    CURL *transfer;       /* NULL unless a fetch is in flight */
    struct bytes text;
    char error[CURL_ERROR_SIZE];
};

static void log_keys(const char *location, const json_t *keys)
{
    size_t usable = 0;
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        const char *flaw = jwt_key_flaw(key), *id = json_string_value(json_object_get(key, "kid"));
        usable += flaw == NULL;
        if (flaw != NULL)
            log_warn("key_unusable", kv_text("jwks", location), kv_text("kid", id ? id : ""),
                     kv_text("reason", flaw));
    }
    log_info("key_set_read", kv_text("jwks", location), kv_u64("keys", usable));
}

static bool is_secret(const struct key_set *set)
{
    return span_starts_with(bytes_span(&set->location), SPAN_TEXT(TOKEN_SECRET));
}

/* Takes the result of a read: `set->text`, unless there is a `failure`. */
static void finish(struct key_set *set, const char *failure)
{
    uint64_t now_ms = clock_now_ms();
    json_t *keys = failure ? NULL : jwt_read_keys(bytes_span(&set->text), set->is_url, &failure);
    const char *location = is_secret(set) ? "secret" : (const char *)set->location.data;
    bool keeps = keys != NULL ? json_equal(keys, set->keys) : set->is_url && set->keys != NULL;
    if (keys == NULL && !set->has_failed)
        log_error("key_set_unreadable", kv_text("jwks", location), kv_text("reason", failure),
                  kv_text("advice", keeps ? "the previous keys remain in use"
                                          : "its tokens are rejected until it can be read"));
    if (keys != NULL && (!keeps || set->has_failed))
        log_keys(location, keys);
    set->has_failed = keys == NULL;
    set->read_ms = keys != NULL ? now_ms : set->read_ms;
    set->due_ms = now_ms + (!set->is_url   ? FILE_MS
                            : keys != NULL ? REFRESH_MS
                            : keeps        ? RETRY_MS
                                           : FIRST_RETRY_MS);
    json_decref(keeps ? keys : set->keys);
    set->keys = keeps ? set->keys : keys;
    bytes_close(&set->text);
}

static void read_file(struct key_set *set)
{
    const char *reason;
    enum err err = file_read((const char *)set->location.data, JWT_KEY_SET_BYTES_MAX, FILE_NO_WAIT,
                             &set->text, &reason);
    finish(set, err == ERR_NONE ? NULL : reason);
}

static void read_secret(struct key_set *set)
{
    bytes_append_span(&set->text, SPAN_TEXT("{\"keys\":[{\"kty\":\"oct\",\"k\":\""));
    base64url_encode(SPAN_TEXT((const char *)set->location.data + strlen(TOKEN_SECRET)),
                     &set->text);
    bytes_append_span(&set->text, SPAN_TEXT("\"}]}"));
    finish(set, NULL);
}

/* ---- URLs ------------------------------------------------------------------------------------ */

static size_t on_data(char *data, size_t size, size_t count, void *owner)
{
    struct key_set *set = owner;
    if (set->text.size + size * count > JWT_KEY_SET_BYTES_MAX)
        return 0;
    bytes_append(&set->text, data, size * count);
    return size * count;
}

static void begin_fetch(struct key_sets *sets, struct key_set *set)
{
    if (sets->transfers == NULL && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
        sets->transfers = curl_multi_init();
    CURL *curl = sets->transfers != NULL ? curl_easy_init() : NULL;
    if (curl == NULL) {
        finish(set, "libcurl cannot start");
        return;
    }
    curl_easy_setopt(curl, CURLOPT_URL, set->location.data);
    curl_easy_setopt(curl, ALLOW_PROTOCOLS, PROTOCOLS_HTTPS);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    if (set->ca.size > 0) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, set->ca.data);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL); /* do not trust the system's default CAs */
    }
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)FETCH_TIMEOUT_MS);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "changeagent");
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, set->error);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, set);
    curl_easy_setopt(curl, CURLOPT_PRIVATE, set);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* do not wait for a name lookup that hangs */
#endif
    set->transfer = curl;
    curl_multi_add_handle(sets->transfers, curl);
}

static void end_fetch(struct key_sets *sets, struct key_set *set)
{
    if (set->transfer == NULL)
        return;
    curl_multi_remove_handle(sets->transfers, set->transfer);
    curl_easy_cleanup(set->transfer);
    set->transfer = NULL;
}

static void take_reply(struct key_sets *sets, CURL *curl, CURLcode code)
{
    struct key_set *set;
    long status = 0;
    curl_easy_getinfo(curl, CURLINFO_PRIVATE, &set);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    end_fetch(sets, set);
    if (code == CURLE_WRITE_ERROR)
        snprintf(set->error, sizeof set->error, "the key set is larger than 1 MiB");
    else if (code == CURLE_OK)
        snprintf(set->error, sizeof set->error, "the server replied with status %ld", status);
    else if (set->error[0] == '\0')
        snprintf(set->error, sizeof set->error, "%s", curl_easy_strerror(code));
    finish(set, code == CURLE_OK && status == HTTP_OK ? NULL : set->error);
    if (set->misses_key && set->miss_due_ms <= clock_now_ms()) {
        set->misses_key = false;
        set->miss_due_ms = clock_now_ms() + MISS_PAUSE_MS;
    }
}

static void advance_fetches(struct key_sets *sets)
{
    int count;
    if (sets->transfers == NULL)
        return;
    curl_multi_perform(sets->transfers, &count);
    for (CURLMsg *message; (message = curl_multi_info_read(sets->transfers, &count)) != NULL;)
        take_reply(sets, message->easy_handle, message->data.result);
}

/* ---- all sets -------------------------------------------------------------------------------- */

static struct key_set *find_or_add(struct key_sets *sets, const struct token_template *template)
{
    struct key_set **at = &sets->first;
    for (; *at != NULL; at = &(*at)->next)
        if (span_equal(bytes_span(&(*at)->location), bytes_span(&template->location)) &&
            span_equal(bytes_span(&(*at)->ca), bytes_span(&template->ca)))
            return *at;
    struct key_set *set = *at = bytes_zeroed(1, sizeof *set);
    bytes_assign(&set->location, bytes_span(&template->location));
    bytes_assign(&set->ca, bytes_span(&template->ca));
    set->is_url = token_template_has_url(template);
    return set;
}

/* Removes the sets that no template has used since the last call. */
static void remove_unused(struct key_sets *sets)
{
    for (struct key_set **at = &sets->first, *set; (set = *at) != NULL;) {
        if (set->is_used) {
            set->is_used = false;
            at = &set->next;
            continue;
        }
        *at = set->next;
        end_fetch(sets, set);
        json_decref(set->keys);
        bytes_close(&set->location);
        bytes_close(&set->ca);
        bytes_close(&set->text);
        bytes_free(set);
    }
}

static void read_if_due(struct key_sets *sets, struct key_set *set, uint64_t now_ms)
{
    bool is_due = set->due_ms <= now_ms || (set->misses_key && set->miss_due_ms <= now_ms);
    if (is_due && is_secret(set))
        read_secret(set);
    else if (is_due && !set->is_url)
        read_file(set);
    else if (is_due && set->transfer == NULL)
        begin_fetch(sets, set);
}

/* Returns true if the template's keys have changed. Needs `tokens_lock`. */
static bool exchange(struct key_set *set, struct token_template *template, uint64_t now_ms)
{
    bool is_changed = template->keys != set->keys;
    /* A miss among keys that have since been replaced says nothing about the new ones. */
    set->misses_key |= set->is_url && template->misses_key && !is_changed && set->keys != NULL;
    template->misses_key = false;
    template->can_fetch = set->is_url && set->miss_due_ms <= now_ms;
    json_decref(template->keys);
    template->keys = json_incref(set->keys);
    return is_changed;
}

static void set_metrics(const struct key_sets *sets, struct gateway *gateway)
{
    uint64_t age_ms = 0, failed = 0;
    for (const struct key_set *set = sets->first; set != NULL; set = set->next) {
        failed += set->has_failed;
        if (set->keys != NULL)
            age_ms = max_u64(age_ms, clock_now_ms() - set->read_ms);
    }
    gateway->key_sets_failed = failed;
    gateway->key_set_age_s = age_ms / 1000;
}

bool key_sets_update(struct key_sets *sets, struct gateway *gateway, struct tokens *tokens)
{
    uint64_t now_ms = clock_now_ms();
    bool is_changed = false;
    advance_fetches(sets);
    for (uint32_t i = 0; i < tokens->template_count; i++) {
        struct key_set *set = find_or_add(sets, &tokens->templates[i]);
        set->is_used = true;
        read_if_due(sets, set, now_ms);
        pthread_mutex_lock(&gateway->tokens_lock);
        is_changed |= exchange(set, &tokens->templates[i], now_ms);
        pthread_mutex_unlock(&gateway->tokens_lock);
    }
    remove_unused(sets);
    set_metrics(sets, gateway);
    return is_changed;
}

void key_sets_close(struct key_sets *sets)
{
    remove_unused(sets);
    if (sets->transfers != NULL)
        curl_multi_cleanup(sets->transfers);
    sets->transfers = NULL;
}
