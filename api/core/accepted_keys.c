#include "api/core/accepted_keys.h"

#include <assert.h>

enum { EXAMINED_MAX = 8 }; /* eviction candidates that are examined for each added key */

static void link_newest(struct accepted_keys *keys, struct accepted_key *at)
{
    hash_table_add(&keys->table, &at->link, SPAN(at->key, CLIENT_WRITER_SIZE), at);
}

static void free_certificate(struct accepted_certificate *at)
{
    bytes_close(&at->body);
    bytes_close(&at->text);
    bytes_free(at);
}

static void remove_key(struct accepted_keys *keys, struct accepted_key *at)
{
    hash_table_remove(&keys->table, &at->link);
    while (at->newest != NULL) {
        struct accepted_certificate *first = at->newest;
        at->newest = first->next;
        free_certificate(first);
    }
    bytes_free(at);
}

void accepted_keys_close(struct accepted_keys *keys)
{
    while (keys->table.count > 0)
        remove_key(keys, hash_table_oldest(&keys->table));
}

static void mark_used(struct accepted_keys *keys, struct accepted_key *at)
{
    if (&at->link == keys->table.newest)
        return;
    hash_table_remove(&keys->table, &at->link);
    link_newest(keys, at);
}

/* Evicts the least recently used keys if the table is full. A key that a connection still
 * references is not evicted but marked as recently used, so the next call examines other keys. The
 * table exceeds its limit only while nearly all keys are referenced, so the number of connections
 * bounds its size. */
static void make_room(struct accepted_keys *keys)
{
    for (int i = 0; i < EXAMINED_MAX && keys->table.count >= ACCEPTED_KEYS_MAX; i++) {
        struct accepted_key *at = hash_table_oldest(&keys->table);
        if (at->newest->holders == 0 && at->newest->next == NULL)
            remove_key(keys, at);
        else
            mark_used(keys, at);
    }
}

static void add_key(struct accepted_keys *keys, struct accepted_certificate *first)
{
    make_room(keys);
    struct accepted_key *key = bytes_zeroed(1, sizeof *key);
    memcpy(key->key, first->certificate.key, KEY_SIZE);
    first->key = key;
    key->newest = first;
    link_newest(keys, key);
}

static void remove_if_unused(struct accepted_certificate *at)
{
    struct accepted_certificate **link = &at->key->newest;
    if (at->holders > 0 || at == *link)
        return;
    while (*link != at)
        link = &(*link)->next;
    *link = at->next;
    free_certificate(at);
}

static void add_to_key(struct accepted_key *key, struct accepted_certificate *added)
{
    struct accepted_certificate *former = key->newest;
    bool is_newer = added->certificate.until >= former->certificate.until;
    struct accepted_certificate **link = is_newer ? &key->newest : &former->next;
    added->key = key;
    added->next = *link;
    *link = added;
    remove_if_unused(former);
}

enum err accepted_keys_add(struct accepted_keys *keys, struct span body, struct span text,
                           struct accepted_certificate **added, const char **reason)
{
    struct accepted_certificate *at = bytes_zeroed(1, sizeof *at);
    bytes_append_span(&at->body, body);
    bytes_append_span(&at->text, text);
    enum err err = certificate_read(bytes_span(&at->body), &at->certificate, reason);
    if (err != ERR_NONE) {
        free_certificate(at);
        return err;
    }
    at->holders = 1;
    struct accepted_key *key = accepted_keys_find(keys, at->certificate.key);
    if (key != NULL)
        add_to_key(key, at);
    else
        add_key(keys, at);
    *added = at;
    return ERR_NONE;
}

struct accepted_certificate *accepted_keys_hold(struct accepted_keys *keys,
                                                const uint8_t key[KEY_SIZE], struct span text)
{
    const struct accepted_key *entry = accepted_keys_find(keys, key);
    struct accepted_certificate *at = entry != NULL ? entry->newest : NULL;
    while (at != NULL && !span_equal(bytes_span(&at->text), text))
        at = at->next;
    if (at != NULL)
        at->holders++;
    return at;
}

void accepted_keys_release(struct accepted_certificate *held)
{
    if (held == NULL)
        return;
    assert(held->holders > 0);
    held->holders--;
    remove_if_unused(held);
}

struct accepted_key *accepted_keys_find(struct accepted_keys *keys, const uint8_t key[KEY_SIZE])
{
    struct accepted_key *at = accepted_keys_find_writer(keys, key);
    while (at != NULL && memcmp(at->key, key, KEY_SIZE) != 0)
        at = hash_table_find_next(&at->link);
    if (at != NULL)
        mark_used(keys, at);
    return at;
}

struct accepted_key *accepted_keys_find_writer(struct accepted_keys *keys,
                                               const uint8_t writer[CLIENT_WRITER_SIZE])
{
    return hash_table_find(&keys->table, SPAN(writer, CLIENT_WRITER_SIZE));
}

struct accepted_expiry accepted_keys_expiring(const struct accepted_keys *keys,
                                              const struct revocations *revoked, uint64_t now_s)
{
    struct accepted_expiry expiry = {0};
    const struct accepted_key *at = hash_table_oldest(&keys->table);
    for (; at != NULL; at = hash_table_newer(&at->link)) {
        const struct certificate *newest = &at->newest->certificate;
        bool is_connected = at->newest->holders > 0 || at->newest->next != NULL;
        if (!is_connected || newest->role == CERTIFICATE_SERVER ||
            newest->until > now_s + CERTIFICATE_WARNING_S || revocations_has(revoked, at->key))
            continue;
        if (expiry.count++ == 0 || newest->until < expiry.first_s)
            expiry.first_s = newest->until;
    }
    return expiry;
}
