/* quota.c - token buckets; see quota.h. */
#include "api/core/quota.h"

#include <stdio.h>

enum { UNIT = 1000 }; /* levels are in thousandths: with a limit of 1 a second, +1 each ms */

/* A rule has the slot that it has in its table; those of the clients follow. */
struct limit {
    uint64_t changes_s, bytes_s;
    struct quota_bucket *bucket;
};

/* What a put takes from one bucket. */
struct charge {
    bool is_rule;
    uint64_t changes, bytes;
    struct limit limit;
    struct span name; /* of the rule or the client */
};

/* Every rule, and the client that writes. */
enum { CHARGES_MAX = RULES_MAX + 1 };

static struct limit limit_at(struct quota *quota, uint64_t slot)
{
    struct quota_bucket *bucket = &quota->buckets[slot];
    if (slot < RULES_MAX)
        return (struct limit){quota->rules.at[slot].changes_s, quota->rules.at[slot].bytes_s,
                              bucket};
    const struct client *client = &quota->clients.at[slot - RULES_MAX];
    return (struct limit){client->changes_s, client->bytes_s, bucket};
}

static bool is_counted(const struct rule *rule, bool tags_only)
{
    return (rule->changes_s != 0 || rule->bytes_s != 0) &&
           !(tags_only && selector_has_prefix(rule->tag));
}

/* A charge of zero for every rule with a limit, and for the client if it has one. */
static uint32_t begin_charges(struct quota *quota, const struct quota_guest *guest,
                              const struct entry *entry, bool tags_only,
                              struct charge charges[CHARGES_MAX])
{
    const struct client *client = clients_of_writer(&quota->clients, entry->writer);
    uint32_t count = 0;
    for (uint64_t slot = 0; slot < quota->rules.count; slot++)
        if (is_counted(&quota->rules.at[slot], tags_only))
            charges[count++] = (struct charge){.is_rule = true,
                                               .limit = limit_at(quota, slot),
                                               .name = rule_tag(&quota->rules.at[slot])};
    if (client != NULL && (client->changes_s != 0 || client->bytes_s != 0))
        charges[count++] = (struct charge){
            .limit = limit_at(quota, RULES_MAX + (uint64_t)(client - quota->clients.at)),
            .name = client_name(client)};
    else if (guest != NULL)
        charges[count++] = (struct charge){
            .limit = {guest->changes_s, guest->bytes_s, guest->bucket}, .name = guest->name};
    return count;
}

/* A charge may stay zero: then its rule does not apply to the put. */
static uint32_t list_charges(struct quota *quota, const struct quota_guest *guest,
                             const struct entry *entry, bool tags_only,
                             struct charge charges[CHARGES_MAX])
{
    struct change_walk walk;
    struct change change;
    uint32_t count = begin_charges(quota, guest, entry, tags_only, charges);
    if (count == 0)
        return 0;
    change_walk_begin(&walk, entry->body);
    for (size_t before = walk.rest.size; change_walk_next(&walk, &change); before = walk.rest.size)
        for (uint32_t i = 0; i < count; i++) {
            if (charges[i].is_rule && !selector_matches(charges[i].name, &change))
                continue;
            charges[i].changes++;
            charges[i].bytes += before - walk.rest.size;
        }
    return count;
}

static int64_t refilled(int64_t level, uint64_t rate, uint64_t elapsed_ms)
{
    int64_t full = (int64_t)rate * UNIT;
    if (rate == 0 || elapsed_ms > (uint64_t)(full - level) / rate)
        return full;
    return level + (int64_t)(rate * elapsed_ms);
}

static void refill(const struct limit *limit, uint64_t now_ms)
{
    struct quota_bucket *bucket = limit->bucket;
    uint64_t elapsed_ms = now_ms > bucket->at_ms ? now_ms - bucket->at_ms : 0;
    bucket->changes = refilled(bucket->changes, limit->changes_s, elapsed_ms);
    bucket->bytes = refilled(bucket->bytes, limit->bytes_s, elapsed_ms);
    bucket->at_ms = now_ms;
}

/* Until the level is above zero again; 0: it is, or there is no limit. */
static uint64_t wait_for_level(int64_t level, uint64_t rate)
{
    return rate == 0 || level > 0 ? 0 : (uint64_t)-level / rate + 1;
}

/* Returns the time until the retry. The next refused client gets a later one: by then the bucket
 * has been filled again with what this one takes. */
static uint64_t take_turn(struct quota_bucket *bucket, uint64_t wait_ms, uint64_t amount,
                          uint64_t rate, uint64_t now_ms)
{
    uint64_t soonest_us = (now_ms + wait_ms) * 1000;
    if (bucket->turn_us < soonest_us)
        bucket->turn_us = soonest_us;
    wait_ms = bucket->turn_us / 1000 - now_ms;
    bucket->turn_us += amount * 1000000 / rate;
    if (bucket->turn_us > (now_ms + QUOTA_WAIT_MAX_MS) * 1000)
        bucket->turn_us = (now_ms + QUOTA_WAIT_MAX_MS) * 1000;
    return wait_ms < QUOTA_WAIT_MIN_MS   ? QUOTA_WAIT_MIN_MS
           : wait_ms > QUOTA_WAIT_MAX_MS ? QUOTA_WAIT_MAX_MS
                                         : wait_ms;
}

static void explain(struct quota *quota, const struct charge *charge, uint64_t rate,
                    const char *what)
{
    struct span name = charge->name;
    const char *rule = selector_is_prefix(name, &name) ? "the rule of prefix" : "the rule of tag";
    snprintf(quota->detail, sizeof quota->detail,
             "%s %.*s: this node accepts %llu %s a second; retry after retry_after_ms",
             charge->is_rule ? rule : "client", (int)name.size, (const char *)name.data,
             (unsigned long long)rate, what);
}

/* Newcomers do not overtake clients that wait for their retry. A full bucket means that those have
 * not come back for a second: they are gone. */
static bool must_queue(const struct limit *limit, uint64_t now_ms)
{
    bool is_full = limit->bucket->changes == (int64_t)limit->changes_s * UNIT &&
                   limit->bucket->bytes == (int64_t)limit->bytes_s * UNIT;
    return limit->bucket->turn_us > now_ms * 1000 && !is_full;
}

/* False: over this limit; `wait_ms` is the time until the retry. */
static bool allows(struct quota *quota, const struct charge *charge, bool again, uint64_t now_ms,
                   uint64_t *wait_ms)
{
    const struct limit limit = charge->limit;
    struct quota_bucket *bucket = limit.bucket;
    refill(&limit, now_ms);
    uint64_t by_changes = wait_for_level(bucket->changes, limit.changes_s);
    uint64_t by_bytes = wait_for_level(bucket->bytes, limit.bytes_s);
    if (by_changes == 0 && by_bytes == 0 && (again || !must_queue(&limit, now_ms)))
        return true;
    if (limit.bytes_s == 0 || (limit.changes_s != 0 && by_changes >= by_bytes)) {
        explain(quota, charge, limit.changes_s, "changes");
        *wait_ms = take_turn(bucket, by_changes, charge->changes, limit.changes_s, now_ms);
    } else {
        explain(quota, charge, limit.bytes_s, "bytes");
        *wait_ms = take_turn(bucket, by_bytes, charge->bytes, limit.bytes_s, now_ms);
    }
    return false;
}

void quota_update(struct quota *quota, const struct rules *rules, const struct clients *clients,
                  uint64_t now_ms)
{
    if (memcmp(&quota->rules, rules, sizeof *rules) == 0 &&
        memcmp(&quota->clients, clients, sizeof *clients) == 0)
        return;
    *quota = (struct quota){.rules = *rules, .clients = *clients};
    for (uint64_t slot = 0; slot < QUOTA_BUCKETS; slot++) {
        const struct limit limit = limit_at(quota, slot);
        *limit.bucket = (struct quota_bucket){.changes = (int64_t)limit.changes_s * UNIT,
                                              .bytes = (int64_t)limit.bytes_s * UNIT,
                                              .at_ms = now_ms};
        quota->bounded = quota->bounded || limit.changes_s != 0 || limit.bytes_s != 0;
    }
}

static bool admit(struct quota *quota, const struct quota_guest *guest, const struct entry *entry,
                  bool tags_only, bool again, uint64_t now_ms, uint64_t *wait_ms)
{
    struct charge charges[CHARGES_MAX];
    bool bounded = quota->bounded || guest != NULL;
    uint32_t count = bounded ? list_charges(quota, guest, entry, tags_only, charges) : 0;
    for (uint32_t i = 0; i < count; i++)
        if (charges[i].changes > 0 && !allows(quota, &charges[i], again, now_ms, wait_ms))
            return false;
    for (uint32_t i = 0; i < count; i++) {
        struct quota_bucket *bucket = charges[i].limit.bucket;
        bucket->changes -= (int64_t)charges[i].changes * UNIT;
        bucket->bytes -= (int64_t)charges[i].bytes * UNIT;
    }
    return true;
}

bool quota_admit(struct quota *quota, const struct quota_guest *guest, const struct entry *entry,
                 bool again, uint64_t now_ms, uint64_t *wait_ms)
{
    return admit(quota, guest, entry, false, again, now_ms, wait_ms);
}

bool quota_admit_inherited(struct quota *quota, struct span body, bool again, uint64_t now_ms,
                           uint64_t *wait_ms)
{
    return admit(quota, NULL, &(struct entry){.body = body}, true, again, now_ms, wait_ms);
}

static int64_t refunded(int64_t level, uint64_t rate, uint64_t amount)
{
    int64_t full = (int64_t)rate * UNIT;
    level += (int64_t)amount * UNIT;
    return level < full ? level : full;
}

static void refund(struct quota *quota, const struct quota_guest *guest, const struct entry *entry,
                   bool tags_only)
{
    struct charge charges[CHARGES_MAX];
    bool bounded = quota->bounded || guest != NULL;
    uint32_t count = bounded ? list_charges(quota, guest, entry, tags_only, charges) : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct limit limit = charges[i].limit;
        limit.bucket->changes =
            refunded(limit.bucket->changes, limit.changes_s, charges[i].changes);
        limit.bucket->bytes = refunded(limit.bucket->bytes, limit.bytes_s, charges[i].bytes);
    }
}

void quota_refund(struct quota *quota, const struct quota_guest *guest, const struct entry *entry)
{
    refund(quota, guest, entry, false);
}

void quota_refund_inherited(struct quota *quota, struct span body)
{
    refund(quota, NULL, &(struct entry){.body = body}, true);
}

bool quota_is_resend(struct quota *quota, uint64_t fingerprint)
{
    uint64_t *slot = &quota->accepted[fingerprint % QUOTA_REMEMBERED];
    bool found = *slot == fingerprint && fingerprint != 0;
    if (found)
        *slot = 0;
    return found;
}

void quota_remember(struct quota *quota, uint64_t fingerprint)
{
    quota->accepted[fingerprint % QUOTA_REMEMBERED] = fingerprint;
}
