/* writer.c - puts of random size in batches, several in flight; now and then a new term that
 * replaces the end of the log which is not committed; COMMIT behind, at random distance. */
#include "common/clock.h"
#include "protocol/tables/settings.h"
#include "protocol/wire.h"
#include "tests/rigs/drive.h"

#include <stdio.h>
#include <stdlib.h>

enum { IN_FLIGHT_MAX = 4, BATCH_MAX = 48, BODY_BYTES_MAX = 900, VALUE_BYTES_MIN = 1024 };

static uint64_t random_below(struct drive *drive, uint64_t below)
{
    uint64_t z = (drive->seed += 0x9e3779b97f4a7c15ull);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebull;
    return (z ^ (z >> 31)) % below;
}

static void send_ballot(struct drive *drive)
{
    struct message message = {.type = MESSAGE_BALLOT};
    drive->term++;
    drive->vote = 1 + random_below(drive, 3);
    drive->ballot_ticket = ++drive->ballots; /* of their own: they must not count as in flight */
    message.ballot.life = drive->life;
    message.ballot.ticket = drive->ballot_ticket;
    message.ballot.term = drive->term;
    message.ballot.vote = drive->vote;
    message.ballot.note = SPAN("note", 4);
    drive->balloted = false;
    storage_links_send(drive, &drive->journal, &message);
}

/* The end of the log from `index` on is promised to nobody any more. */
static void replace_from(struct drive *drive, uint64_t index)
{
    uint32_t more = (uint32_t)(drive->last + 1 - index);
    drive->replaced = realloc(drive->replaced, (drive->replaced_count + more + 1) *
                                                   sizeof *drive->replaced); /* NOLINT */
    for (uint64_t at = index; at <= drive->last; at++) {
        struct replaced *old = &drive->replaced[drive->replaced_count++];
        old->index = at;
        memcpy(old->hash, drive->sent[at].hash, HASH_SIZE);
    }
    drive->acked = drive->acked < index ? drive->acked : index - 1;
    drive->overwrites += more > 0;
}

static struct span raise_feature_level(struct drive *drive, struct log_kit *kit)
{
    SCOPED(bytes) body = {0};
    wire_pack_map(&body, 1);
    wire_pack_counter(&body, "cluster.feature_level", SETTINGS_FEATURE_LEVEL);
    struct entry entry = {.kind = ENTRY_SETTINGS, .born = kit->ts, .body = bytes_span(&body)};
    kit_txid(++drive->txid, entry.txid);
    return kit_append(kit, &entry);
}

/* A value so large that state.db refers to the log for it. Its key often loses a tag. */
static struct span put_value(struct drive *drive, struct log_kit *kit)
{
    SCOPED(bytes) body = {0};
    char data[VALUE_BYTES_MIN + BODY_BYTES_MAX],
        key = (char)('a' + random_below(drive, DRIVE_KEYS));
    size_t size = VALUE_BYTES_MIN + random_below(drive, BODY_BYTES_MAX);
    memset(data, 'a' + (int)random_below(drive, 26), size);
    struct change change = {.has_key = true, .key = SPAN(&key, 1), .data = SPAN(data, size)};
    change.tags.at[change.tags.count++] = SPAN("xyz" + random_below(drive, 3), 1);
    change_body_begin(&body, 1);
    change_body_add(&body, &change);
    return kit_raw(kit, ++drive->txid, kit->ts, bytes_span(&body));
}

static struct span put_changes(struct drive *drive, struct log_kit *kit)
{
    char data[BODY_BYTES_MAX + 1], tag[16];
    size_t size = 1 + random_below(drive, BODY_BYTES_MAX);
    memset(data, 'a' + (int)random_below(drive, 26), size);
    data[size] = '\0';
    snprintf(tag, sizeof tag, "t%u", (unsigned)random_below(drive, 40));
    return kit_put(kit, ++drive->txid, kit->ts, 1 + (uint32_t)random_below(drive, 3), tag, data);
}

static struct span append(struct drive *drive, struct log_kit *kit)
{
    return kit->last == 0                ? kit_bootstrap(kit)
           : kit->last == 1              ? raise_feature_level(drive, kit)
           : random_below(drive, 4) == 0 ? put_value(drive, kit)
                                         : put_changes(drive, kit);
}

static void note_sent(struct drive *drive, const struct log_kit *kit, struct span record)
{
    promises_hold(drive, kit->last < DRIVE_INDEX_MAX, "the drive has no room left", kit->last, 0);
    memcpy(drive->sent[kit->last].hash, entry_hash_of(record), HASH_SIZE);
    drive->sent[kit->last].term = kit->term;
}

static struct log_kit begin_batch(const struct drive *drive, uint64_t from)
{
    struct log_kit kit = {.last = from - 1, .term = drive->term, .ts = drive->ts};
    if (from > 1)
        memcpy(kit.hash, drive->sent[from - 1].hash, HASH_SIZE);
    return kit;
}

static void send_batch(struct drive *drive, struct log_kit *kit)
{
    struct message message = {.type = MESSAGE_STORE};
    drive->ts = kit->ts;
    drive->last = kit->last;
    message.store.life = drive->life;
    message.store.ticket = ++drive->ticket;
    message.store.term = drive->term;
    message.store.entries = bytes_span(&kit->records);
    storage_links_send(drive, &drive->journal, &message);
    kit_close(kit);
    drive->stores++;
}

static void send_store(struct drive *drive, uint64_t from, uint32_t count)
{
    struct log_kit kit = begin_batch(drive, from);
    for (uint32_t i = 0; i < count; i++)
        note_sent(drive, &kit, append(drive, &kit));
    send_batch(drive, &kit);
}

static void commit(struct drive *drive)
{
    if (drive->acked <= drive->committed || random_below(drive, 4) == 0)
        return;
    drive->committed += 1 + random_below(drive, drive->acked - drive->committed);
    storage_links_commit(drive);
}

void writer_step(struct drive *drive)
{
    if (!storage_links_are_ready(drive) || !drive->balloted)
        return;
    uint64_t from = drive->last + 1;
    if (drive->term == 0 || random_below(drive, drive->mortal ? 6 : 60) == 0) {
        send_ballot(drive);
        return;
    }
    if (drive->sent[drive->last].term < drive->term && drive->last > drive->committed &&
        random_below(drive, 2) == 0) {
        from = drive->committed + 1 + random_below(drive, drive->last - drive->committed);
        replace_from(drive, from);
    }
    if (drive->ticket - drive->answered < IN_FLIGHT_MAX || from <= drive->last) {
        send_store(drive, from, 1 + (uint32_t)random_below(drive, BATCH_MAX));
        drive->left -= drive->left > 0;
        drive->writing = !drive->mortal || drive->left > 0;
    }
    commit(drive);
}

/* The last batch of a life was sent: all of it shall be stored, committed, applied. */
void writer_finish(struct drive *drive)
{
    uint64_t begin = clock_now_ms();
    while (drive->reported_applied < drive->last) {
        loop_turn(&drive->loop, DRIVE_TURN_MS);
        if (storage_links_are_ready(drive))
            commit(drive);
        if (storage_links_interrupted())
            return;
        promises_hold(drive, clock_now_ms() - begin < DRIVE_PATIENCE_MS, "storage comes to no rest",
                      drive->reported_applied, drive->committed);
    }
    printf("done\n");
    fflush(stdout);
}

void writer_send_entry(struct drive *drive, enum entry_kind kind, struct span body)
{
    struct log_kit kit = begin_batch(drive, drive->last + 1);
    struct entry entry = {.kind = kind, .body = body};
    if (kind != ENTRY_CUT) {
        entry.born = kit.ts;
        kit_txid(++drive->txid, entry.txid);
    }
    note_sent(drive, &kit, kit_append(&kit, &entry));
    send_batch(drive, &kit);
}
