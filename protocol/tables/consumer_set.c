#include "protocol/tables/consumer_set.h"

#include "common/hash.h"

/* A saved row is this struct, little-endian, followed by the prefix and the failure. If it has
 * SAVED_EXTENSION, a struct saved_extension comes before the prefix. If it has SAVED_STATUS, a
 * struct saved_status and the detail come after that, and before the prefix. */
struct saved_row {
    uint64_t position, acked, hold_s, failed_at, history, failure_history;
    uint32_t flags, prefix_size;
};

enum { SAVED_PREFIX = 1, SAVED_EXTENSION = 2, SAVED_STATUS = 4 };

/* The members of feature level 7. It is left out if all are zero. */
struct saved_extension {
    uint64_t kind, live, expire_s, reprieved, report_history, until_s;
    uint8_t writer[16];
};

/* The members of feature level 9. It is left out if both are zero. */
struct saved_status {
    uint64_t flags, detail_size;
};

_Static_assert(sizeof(struct saved_row) == 56, "saved rows have no padding");
_Static_assert(sizeof(struct saved_extension) == 64, "saved rows have no padding");

/* Returns the bytes to save, which are borrowed from `extension`. */
static struct span extension_of(const struct consumer_row *row, struct saved_extension *extension)
{
    static const struct saved_extension empty;
    *extension = (struct saved_extension){.kind = row->kind,
                                          .live = row->live,
                                          .expire_s = row->expire_s,
                                          .reprieved = row->reprieved,
                                          .report_history = row->report_history,
                                          .until_s = row->until_s};
    memcpy(extension->writer, row->writer, sizeof row->writer);
    return SPAN(extension, memcmp(extension, &empty, sizeof empty) != 0 ? sizeof empty : 0);
}

/* Returns the bytes to save, which are borrowed from `status`. */
static struct span status_of(const struct consumer_row *row, struct saved_status *status)
{
    *status = (struct saved_status){row->flags, row->detail.size};
    return SPAN(status, row->flags != 0 || row->detail.size > 0 ? sizeof *status : 0);
}

static struct saved_row numbers_of(const struct consumer_row *row)
{
    struct saved_extension extension;
    struct saved_status status;
    bool is_extended = extension_of(row, &extension).size > 0;
    bool has_status = status_of(row, &status).size > 0;
    return (struct saved_row){
        .position = row->position,
        .acked = row->acked,
        .hold_s = row->hold_s,
        .failed_at = row->failed_at,
        .history = row->history,
        .failure_history = row->failure_history,
        .flags = (row->has_prefix ? SAVED_PREFIX : 0) | (is_extended ? SAVED_EXTENSION : 0) |
                 (has_status ? SAVED_STATUS : 0),
        .prefix_size = (uint32_t)row->prefix.size,
    };
}

static uint32_t checksum_of(const struct consumer_row *row)
{
    const struct saved_row numbers = numbers_of(row);
    uint32_t crc = hash_crc32c(hash_crc32c(0, row->name), SPAN(&numbers, sizeof numbers));
    struct saved_extension extension;
    struct saved_status status;
    crc = hash_crc32c(crc, extension_of(row, &extension));
    crc = hash_crc32c(hash_crc32c(crc, status_of(row, &status)), row->detail);
    return hash_crc32c(hash_crc32c(crc, row->prefix), row->failure);
}

static struct span copy_string(uint8_t **to, struct span string)
{
    struct span copy = SPAN(*to, string.size);
    if (string.size > 0)
        memcpy(*to, string.data, string.size);
    *to += string.size;
    return copy;
}

/* The row and its strings are one allocation. */
static struct consumer_row *copy_row(const struct consumer_row *row)
{
    struct consumer_row *copy = bytes_zeroed(1, sizeof *copy + row->name.size + row->prefix.size +
                                                    row->failure.size + row->detail.size);
    uint8_t *strings = (uint8_t *)(copy + 1);
    *copy = *row;
    copy->name = copy_string(&strings, row->name);
    copy->prefix = copy_string(&strings, row->prefix);
    copy->failure = copy_string(&strings, row->failure);
    copy->detail = copy_string(&strings, row->detail);
    return copy;
}

static bool has_name_at(const struct consumer_set *set, uint32_t slot, struct span name)
{
    return slot < set->count && span_equal(set->at[slot]->name, name);
}

static void free_row(struct consumer_set *set, uint32_t slot)
{
    set->checksum -= checksum_of(set->at[slot]);
    bytes_free(set->at[slot]);
}

static void insert_slot(struct consumer_set *set, uint32_t slot)
{
    if (set->count == set->capacity) {
        set->capacity = set->capacity > 0 ? set->capacity * 2 : 16;
        set->at = bytes_resize(set->at, set->capacity, sizeof(struct consumer_row *));
    }
    memmove(set->at + slot + 1, set->at + slot,
            (set->count - slot) * sizeof(struct consumer_row *));
    set->count++;
}

static void remove_slot(struct consumer_set *set, uint32_t slot)
{
    free_row(set, slot);
    set->count--;
    memmove(set->at + slot, set->at + slot + 1,
            (set->count - slot) * sizeof(struct consumer_row *));
}

void consumer_set_close(struct consumer_set *set)
{
    for (uint32_t slot = 0; slot < set->count; slot++)
        bytes_free(set->at[slot]);
    bytes_free(set->at);
    *set = (struct consumer_set){0};
}

uint32_t consumer_set_seek(const struct consumer_set *set, struct span name)
{
    uint32_t low = 0, high = set->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (span_compare(set->at[middle]->name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct consumer_row *consumer_set_find(const struct consumer_set *set, struct span name)
{
    uint32_t slot = consumer_set_seek(set, name);
    return has_name_at(set, slot, name) ? set->at[slot] : NULL;
}

void consumer_set_store(struct consumer_set *set, const struct consumer_row *row)
{
    struct consumer_row *copy = copy_row(row); /* `row` may borrow from the row that it replaces */
    uint32_t slot = consumer_set_seek(set, copy->name);
    if (has_name_at(set, slot, copy->name))
        free_row(set, slot);
    else
        insert_slot(set, slot);
    set->at[slot] = copy;
    set->checksum += checksum_of(copy);
}

enum err consumer_set_remove(struct consumer_set *set, struct span name)
{
    uint32_t slot = consumer_set_seek(set, name);
    if (!has_name_at(set, slot, name))
        return ERR_NOT_FOUND;
    remove_slot(set, slot);
    return ERR_NONE;
}

void consumer_set_import(struct consumer_set *set, const struct consumers *table)
{
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct consumer *old = &table->at[slot];
        const struct consumer_row row = {
            .name = SPAN(old->name, strnlen(old->name, sizeof old->name)),
            .position = old->position,
            .acked = old->acked,
            .hold_s = old->hold_s,
        };
        consumer_set_store(set, &row);
    }
}

bool consumer_set_is_older_row(const struct consumer_row *row)
{
    return !row->has_prefix && row->name.size <= CONSUMER_NAME_MAX;
}

bool consumer_set_export(const struct consumer_set *set, struct consumers *table)
{
    for (uint32_t slot = 0; slot < set->count; slot++) {
        const struct consumer_row *row = set->at[slot];
        if (!consumer_set_is_older_row(row))
            continue;
        if (table->count == CONSUMERS_MAX)
            return false;
        struct consumer *old = &table->at[table->count++];
        *old = (struct consumer){
            .position = row->position, .acked = row->acked, .hold_s = row->hold_s};
        memcpy(old->name, row->name.data, row->name.size);
    }
    return true;
}

uint64_t consumer_set_first_needed(const struct consumer_set *set, uint64_t ts, uint64_t first_id)
{
    uint64_t floor = 0;
    for (uint32_t slot = 0; slot < set->count; slot++) {
        const struct consumer_row *row = set->at[slot];
        uint64_t from = row->position + 1;
        if (row->acked + row->hold_s * TABLE_NS_PER_S > ts && from >= first_id &&
            (floor == 0 || from < floor))
            floor = from;
    }
    return floor;
}

/* ---- updates --------------------------------------------------------------------------------- */

/* An update is this struct, followed by the name and the saved row. */
struct update_header {
    uint32_t name_size, saved_size;
};

static void encode_header(struct span name, size_t saved_size, struct bytes *updates)
{
    const struct update_header header = {(uint32_t)name.size, (uint32_t)saved_size};
    bytes_append(updates, &header, sizeof header);
    bytes_append_span(updates, name);
}

static enum err take_extension(struct span *rest, struct consumer_row *row)
{
    struct saved_extension extension;
    if (rest->size < sizeof extension)
        return ERR_BAD_MESSAGE;
    memcpy(&extension, rest->data, sizeof extension);
    if (extension.kind > CONSUMER_REJECTED_MANY)
        return ERR_BAD_MESSAGE;
    *rest = SPAN(rest->data + sizeof extension, rest->size - sizeof extension);
    row->kind = (enum consumer_kind)extension.kind;
    row->live = extension.live;
    row->expire_s = extension.expire_s;
    row->reprieved = extension.reprieved;
    row->report_history = extension.report_history;
    row->until_s = extension.until_s;
    memcpy(row->writer, extension.writer, sizeof row->writer);
    return ERR_NONE;
}

static enum err take_status(struct span *rest, struct consumer_row *row)
{
    struct saved_status status;
    if (rest->size < sizeof status)
        return ERR_BAD_MESSAGE;
    memcpy(&status, rest->data, sizeof status);
    if (status.detail_size > rest->size - sizeof status)
        return ERR_BAD_MESSAGE;
    row->flags = status.flags;
    row->detail = SPAN(rest->data + sizeof status, status.detail_size);
    *rest =
        SPAN(row->detail.data + row->detail.size, rest->size - sizeof status - row->detail.size);
    return ERR_NONE;
}

void consumer_set_encode_update(const struct consumer_set *set, struct span name,
                                struct bytes *updates)
{
    const struct consumer_row *row = consumer_set_find(set, name);
    if (row == NULL) {
        encode_header(name, 0, updates);
        return;
    }
    struct saved_extension extension;
    struct saved_status saved_status;
    const struct span more = extension_of(row, &extension), status = status_of(row, &saved_status);
    const struct saved_row numbers = numbers_of(row);
    encode_header(name,
                  sizeof numbers + more.size + status.size + row->detail.size + row->prefix.size +
                      row->failure.size,
                  updates);
    bytes_append(updates, &numbers, sizeof numbers);
    bytes_append_span(updates, more);
    bytes_append_span(updates, status);
    bytes_append_span(updates, row->detail);
    bytes_append_span(updates, row->prefix);
    bytes_append_span(updates, row->failure);
}

void consumer_set_drop(struct consumer_set *set, uint32_t slot, struct bytes *updates)
{
    encode_header(set->at[slot]->name, 0, updates);
    remove_slot(set, slot);
}

bool consumer_set_next_update(struct span *rest, struct consumer_update *update)
{
    struct update_header header;
    if (rest->size < sizeof header)
        return false;
    memcpy(&header, rest->data, sizeof header);
    size_t size = sizeof header + header.name_size + header.saved_size;
    if (rest->size < size)
        return false;
    update->name = SPAN(rest->data + sizeof header, header.name_size);
    update->saved = SPAN(update->name.data + header.name_size, header.saved_size);
    *rest = SPAN(rest->data + size, rest->size - size);
    return true;
}

enum err consumer_set_apply_update(struct consumer_set *set, const struct consumer_update *update)
{
    struct saved_row saved;
    if (update->saved.size == 0)
        return consumer_set_remove(set, update->name) == ERR_NONE ? ERR_NONE : ERR_BAD_MESSAGE;
    if (update->saved.size < sizeof saved || update->name.size > CONSUMER_LONG_NAME_MAX)
        return ERR_BAD_MESSAGE;
    memcpy(&saved, update->saved.data, sizeof saved);
    struct span strings =
        SPAN(update->saved.data + sizeof saved, update->saved.size - sizeof saved);
    struct consumer_row row = {
        .name = update->name,
        .has_prefix = (saved.flags & SAVED_PREFIX) != 0,
        .position = saved.position,
        .acked = saved.acked,
        .hold_s = saved.hold_s,
        .failed_at = saved.failed_at,
        .history = saved.history,
        .failure_history = saved.failure_history,
    };
    if ((saved.flags & SAVED_EXTENSION) != 0)
        TRY(take_extension(&strings, &row));
    if ((saved.flags & SAVED_STATUS) != 0)
        TRY(take_status(&strings, &row));
    if (saved.prefix_size > strings.size)
        return ERR_BAD_MESSAGE;
    row.prefix = SPAN(strings.data, saved.prefix_size);
    row.failure = SPAN(strings.data + saved.prefix_size, strings.size - saved.prefix_size);
    consumer_set_store(set, &row);
    return ERR_NONE;
}
