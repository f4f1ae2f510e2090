/* eraser.c - writes recognizable values, and takes storage through an erasure as a leader does. */
#include "protocol/tables/erasure.h"
#include "tests/rigs/drive.h"

/* The first keys get a put each, so that their large values are only in the log. */
enum { KEYS = 12, SINGLE_KEYS = 9, TRIM_DELAY_S = 60 };

static const char keys[KEYS + 1] = "ABCDEFGHIJKL";

/* erasure.py searches the files for this text. */
static void make_value(const struct drive *drive, uint32_t key, struct bytes *value)
{
    static const size_t sizes[] = {20, 2000, 9000};
    char text[32];
    snprintf(text, sizeof text, "secret-%u-%c.", drive->version, keys[key]);
    while (value->size < max_u64(sizes[key % COUNT_OF(sizes)], drive->value_bytes_min))
        bytes_append_span(value, SPAN_TEXT(text));
}

/* Returns false if storage has hung up, or another command has arrived. */
static bool turn(struct drive *drive)
{
    loop_turn(&drive->loop, DRIVE_TURN_MS);
    return drive->loaded && !storage_links_interrupted();
}

static bool ask(struct drive *drive, const struct message *message)
{
    drive->has_page = false;
    storage_links_send(drive, &drive->state_thread, message);
    while (!drive->has_page)
        if (!turn(drive))
            return false;
    return true;
}

static bool apply_all(struct drive *drive)
{
    while (drive->acked < drive->last)
        if (!turn(drive))
            return false;
    drive->committed = drive->last;
    storage_links_commit(drive);
    while (drive->reported_applied < drive->last)
        if (!turn(drive))
            return false;
    return true;
}

static void put_keys(struct drive *drive, uint32_t first, uint32_t count)
{
    SCOPED(bytes) body = {0};
    change_body_begin(&body, count);
    for (uint32_t key = first; key < first + count; key++) {
        SCOPED(bytes) value = {0};
        make_value(drive, key, &value);
        change_body_add(&body, &(struct change){.has_key = true,
                                                .key = SPAN(&keys[key], 1),
                                                .data = bytes_span(&value)});
    }
    writer_send_entry(drive, ENTRY_DATA, bytes_span(&body));
}

static bool try_write(struct drive *drive)
{
    for (uint32_t key = 0; key < SINGLE_KEYS; key++)
        put_keys(drive, key, 1);
    put_keys(drive, SINGLE_KEYS, KEYS - SINGLE_KEYS);
    return apply_all(drive);
}

static bool try_check(struct drive *drive)
{
    for (uint32_t key = 0; key < KEYS; key++) {
        SCOPED(bytes) value = {0};
        struct message message = {.type = MESSAGE_SCAN_KEYS};
        message.scan_keys.after = SPAN(&keys[key], 1);
        message.scan_keys.exact = true;
        message.scan_keys.applied_index = drive->last;
        if (!ask(drive, &message))
            return false;
        make_value(drive, key, &value);
        bool is_intact = drive->row.size > 0 && value.size > 0 &&
                         memmem(drive->row.data, drive->row.size, value.data, value.size) != NULL;
        promises_hold(drive, is_intact, "a current value is lost", key, drive->version);
    }
    return true;
}

/* Sends whichever of the two entries the log lacks. */
static bool try_erase(struct drive *drive)
{
    if (drive->erasure_index == 0 || drive->erasure_index > drive->last) {
        writer_send_entry(drive, ENTRY_ERASE, SPAN_TEXT(ERASURE_BODY));
        drive->erasure_index = drive->last;
        drive->erasure_ts = drive->ts;
    }
    while (apply_all(drive) && drive->last == drive->erasure_index) {
        struct message message = {.type = MESSAGE_MAY_CUT};
        message.may_cut.ts = drive->ts + TRIM_DELAY_S * TABLE_NS_PER_S;
        message.may_cut.last_index = drive->last;
        if (!ask(drive, &message))
            return false;
        if (drive->row.size > 0)
            writer_send_entry(drive, ENTRY_CUT, bytes_span(&drive->row));
    }
    while (drive->erased_ts != drive->erasure_ts)
        if (!turn(drive))
            return false;
    return true;
}

static void repeat(struct drive *drive, bool (*attempt)(struct drive *))
{
    drive->mortal = true;
    while (!storage_links_interrupted()) {
        storage_links_close(drive);
        storage_links_open(drive);
        drive->reported_applied = drive->erased_ts = 0;
        if (storage_links_load(drive) && apply_all(drive) && attempt(drive)) {
            printf("done\n");
            return;
        }
    }
}

void eraser_write(struct drive *drive, uint64_t bytes_min)
{
    drive->value_bytes_min = bytes_min;
    drive->version++;
    drive->erasure_index = 0;
    repeat(drive, try_write);
}

void eraser_erase(struct drive *drive)
{
    repeat(drive, try_erase);
}

void eraser_check(struct drive *drive)
{
    repeat(drive, try_check);
}
