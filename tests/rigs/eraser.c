/* eraser.c - writes recognizable values, and takes storage through an erasure as a leader does.
 * Every second erasure ends at a boundary, after which the first keys are written again. */
#include "protocol/tables/erasure.h"
#include "tests/rigs/drive.h"

/* The first keys get a put each, so that their large values are only in the log. */
enum { KEYS = 12, SINGLE_KEYS = 9, LATER_KEYS = 3, TRIM_DELAY_S = 60 };

static const char keys[KEYS + 1] = "ABCDEFGHIJKL";

static bool uses_boundary(const struct drive *drive)
{
    return drive->version % 2 == 1;
}

/* erasure.py searches the files for this text. */
static void make_value(const struct drive *drive, const char *word, uint32_t key,
                       struct bytes *value)
{
    static const size_t sizes[] = {20, 2000, 9000};
    char text[32];
    snprintf(text, sizeof text, "%s-%u-%c.", word, drive->version, keys[key]);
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

static void put_keys(struct drive *drive, const char *word, uint32_t first, uint32_t count)
{
    SCOPED(bytes) body = {0};
    change_body_begin(&body, count);
    for (uint32_t key = first; key < first + count; key++) {
        SCOPED(bytes) value = {0};
        make_value(drive, word, key, &value);
        change_body_add(&body, &(struct change){.has_key = true,
                                                .key = SPAN(&keys[key], 1),
                                                .data = bytes_span(&value)});
    }
    writer_send_entry(drive, ENTRY_DATA, bytes_span(&body));
}

static bool try_write(struct drive *drive)
{
    for (uint32_t key = 0; key < SINGLE_KEYS; key++)
        put_keys(drive, "secret", key, 1);
    put_keys(drive, "secret", SINGLE_KEYS, KEYS - SINGLE_KEYS);
    return apply_all(drive);
}

static bool has_value(const struct drive *drive, const char *word, uint32_t key)
{
    SCOPED(bytes) value = {0};
    make_value(drive, word, key, &value);
    return drive->row.size > 0 && value.size > 0 &&
           memmem(drive->row.data, drive->row.size, value.data, value.size) != NULL;
}

static bool try_check(struct drive *drive)
{
    bool has_later =
        uses_boundary(drive) && drive->erasure_index != 0 && drive->last > drive->erasure_index;
    for (uint32_t key = 0; key < KEYS; key++) {
        bool is_later = has_later && key < LATER_KEYS;
        struct message message = {.type = MESSAGE_SCAN_KEYS};
        message.scan_keys.after = SPAN(&keys[key], 1);
        message.scan_keys.exact = true;
        message.scan_keys.applied_index = drive->last;
        if (!ask(drive, &message))
            return false;
        promises_hold(drive, has_value(drive, is_later ? "later" : "secret", key),
                      "a current value is lost", key, drive->version);
        if (!is_later)
            continue;
        message = (struct message){.type = MESSAGE_READ_PAST};
        message.read_past = (struct message_read_past){
            .key = SPAN(&keys[key], 1), .id = drive->last_id - LATER_KEYS, .limit = 1, .bytes = 1};
        if (!ask(drive, &message))
            return false;
        promises_hold(drive, has_value(drive, "secret", key), "the state at the boundary is lost",
                      key, drive->version);
    }
    return true;
}

static void send_order(struct drive *drive, struct erasure_order order)
{
    SCOPED(bytes) body = {0};
    erasure_order_encode(order, &body);
    writer_send_entry(drive, ENTRY_ERASE, bytes_span(&body));
    drive->erasure_ts = drive->ts;
}

/* Sends whichever of the entries the log lacks. */
static bool try_erase(struct drive *drive)
{
    bool has_boundary = uses_boundary(drive);
    if (drive->erasure_index == 0 || drive->erasure_index > drive->last) {
        send_order(drive, (struct erasure_order){.has_boundary = has_boundary});
        drive->erasure_index = drive->last;
        drive->boundary_ts = drive->ts;
    }
    if (has_boundary && drive->last == drive->erasure_index)
        put_keys(drive, "later", 0, LATER_KEYS);
    if (has_boundary && drive->last == drive->erasure_index + 1)
        send_order(drive, (struct erasure_order){true, drive->boundary_ts});
    while (apply_all(drive) && drive->last == drive->erasure_index + (has_boundary ? 2 : 0)) {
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
