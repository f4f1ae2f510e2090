#include "outbox/tables/orders.h"

#include "common/log.h"
#include "common/text.h"
#include "outbox/statements.h"
#include "outbox/text_array.h"
#include "protocol/log/change.h"

/* The rows of a chunk may grow before they are read, so it stays below the 3 MiB of an order. */
enum { CHUNK_BYTES = 2 << 20, KEYS_BYTES = 256 << 10, SETBACK_PAUSE_MS = 1000 };

/* The relay divides a range by itself, so it needs no quick reply until the last part. */
enum { RANGE_ROWS_MAX = 8 * LARGE_CHUNK_ROWS, REST_PAUSE_MS = 40 };

/* The relay's own commit follows before anything is sent. */
static const char order_keys[] = "SET LOCAL synchronous_commit = off; SELECT id FROM "
                                 "changeagent.place_order($1, $2, $3, $4, $5, NULL, NULL)";
static const char order_range[] = "SET LOCAL synchronous_commit = off; SELECT id, until FROM "
                                  "changeagent.place_order($1, $2, $3, NULL, NULL, $4, $5)";
/* The next order may be placed once the relay has chosen this one. */
static const char find_unchosen_order[] =
    "SELECT CASE WHEN $1 <> ALL (ids) AND EXISTS (SELECT FROM changeagent.outbox WHERE id = $1) "
    "THEN 'waiting for the row ' || coalesce(ids[1], $1) || "
    "' to leave the outbox; is the relay running?' END FROM changeagent.relay";
static const char find_rest[] =
    "SELECT id FROM changeagent.outbox WHERE id > $1 "
    "AND ctype = '" ORDER_TYPE "' AND headers ? 'first' ORDER BY id LIMIT 1";
static const char read_dropped[] = "SELECT dropped, drop_error FROM changeagent.relay";

enum err orders_fail_refused(struct table_io *io, const struct repair_plan *plan)
{
    if (strcmp(plan->refusal, REPAIR_UNREAD) == 0)
        return table_io_fail(io, ERR_REJECTED, "the relay cannot read its rows",
                             "the relay cannot read the rows; see table_not_read in its log");
    bool is_denied = strcmp(plan->refusal, err_name(ERR_DENIED)) == 0;
    return table_io_fail(io, ERR_REJECTED,
                         is_denied ? "the certificate may not write its keys and tags"
                                   : "the cluster refuses its rows",
                         "the cluster keeps refusing the rows with %s; see the relay's log",
                         plan->refusal);
}

static enum err wait_until_chosen(struct table_io *io, uint64_t order)
{
    return TABLE_IO_WAIT(io, "rows stay in the outbox", find_unchosen_order, DECIMAL(order));
}

enum err orders_draw_id(struct table_io *io, const struct published_table *table, uint64_t *id)
{
    TRY(TABLE_IO_RUN(io, order_keys, table->pattern, table->fingerprint, "{}", "{}", "true"));
    *id = table_io_number(io, 0, 0);
    return ERR_NONE;
}

/* ---- ranges ---------------------------------------------------------------------------------- */

static bool may_copy(const struct comparison *comparison, const struct published_table *table)
{
    return comparison_includes(comparison, table) && table->plan.mode == REPAIR_MISSING &&
           table->plan.rounds == 0 && table->keys_in_log.size < KEYS_BYTES;
}

static bool may_copy_any(const struct comparison *comparison)
{
    for (uint32_t i = 0; i < comparison->tables->count; i++)
        if (may_copy(comparison, &comparison->tables->at[i]))
            return true;
    return false;
}

static bool note_key(struct comparison *comparison, struct published_table *table,
                     const struct ca_row *row)
{
    char key[CHANGE_KEY_MAX + 1];
    if (!may_copy(comparison, table))
        return true;
    span_to_string(key, sizeof key, SPAN_OF(row->key));
    text_array_add(&table->keys_in_log, key);
    return may_copy(comparison, table) || may_copy_any(comparison);
}

/* Waits until the relay has chosen an order, and each order that it has made of its rest. */
static enum err wait_for_range(struct table_io *io, uint64_t order)
{
    for (uint64_t first = order; order != 0; order = table_io_number(io, 0, 0)) {
        table_io_pause(io, order != first ? REST_PAUSE_MS : 0);
        TRY(wait_until_chosen(io, order));
        TRY(io->on_step(io, "rows written", 0, 0));
        TRY(TABLE_IO_RUN(io, find_rest, DECIMAL(order)));
    }
    return ERR_NONE;
}

static enum err copy_table(struct table_io *io, struct published_table *table)
{
    SCOPED(bytes) first = {0};
    TRY(TABLE_IO_RUN(io, read_dropped));
    uint64_t dropped = table_io_number(io, 0, 0), count = SMALL_CHUNK_ROWS;
    log_info("table_copies", kv_text("pattern", table->pattern));
    bytes_append(&first, "", 1);
    do {
        TRY(TABLE_IO_RUN(io, order_range, table->pattern, table->fingerprint,
                         text_array_literal(&table->keys_in_log), (const char *)first.data,
                         DECIMAL(count)));
        count = min_u64(2 * count, RANGE_ROWS_MAX);
        bytes_clear(&first);
        bytes_append_string(&first, SPAN_TEXT(table_io_text(io, 0, 1)));
        TRY(wait_for_range(io, table_io_number(io, 0, 0)));
        TRY(TABLE_IO_RUN(io, read_dropped));
    } while (first.size > 1 && table_io_number(io, 0, 0) == dropped);
    return ERR_NONE;
}

void orders_copy_tables(struct comparison *comparison)
{
    const struct table_list *tables = comparison->tables;
    bool has_keys = may_copy_any(comparison) && comparison_scan(comparison, note_key) == ERR_NONE;
    for (struct published_table *table = tables->at; table < tables->at + tables->count; table++) {
        if (has_keys && may_copy(comparison, table))
            has_keys = copy_table(comparison->io, table) == ERR_NONE;
        bytes_close(&table->keys_in_log);
    }
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* Writes either the deletions or the rows of one table. */
struct writer {
    struct table_io *io;
    struct published_table *table;
    bool deletes;
    uint64_t order;              /* the id of the last one */
    uint64_t dropped;            /* the relay's count at the last look */
    struct bytes keys, old_tags; /* of the next chunk */
    uint64_t chunk_rows, chunk_bytes;
};

static void writer_close(struct writer *writer)
{
    bytes_close(&writer->keys);
    bytes_close(&writer->old_tags);
}

/* Adapts the pace to the orders that the relay has dropped. */
static enum err check_dropped(struct writer *writer)
{
    struct table_io *io = writer->io;
    TRY(TABLE_IO_RUN(io, read_dropped));
    bool has_dropped = table_io_number(io, 0, 0) != writer->dropped;
    writer->dropped = table_io_number(io, 0, 0);
    enum repair_step step =
        repair_plan_after_chunk(&writer->table->plan, has_dropped ? table_io_text(io, 0, 1) : NULL);
    if (step == REPAIR_STEP_PAUSE)
        table_io_pause(io, SETBACK_PAUSE_MS);
    return step == REPAIR_STEP_REFUSED ? orders_fail_refused(io, &writer->table->plan) : ERR_NONE;
}

/* Returns true if the chunk is full. A key whose tag has changed makes two changes. */
static bool add_key(struct writer *writer, const struct difference *difference)
{
    text_array_add(&writer->keys, difference->key);
    text_array_add(&writer->old_tags, difference->old_tags);
    writer->chunk_rows += (difference->old_tags != NULL) + !writer->deletes;
    writer->chunk_bytes += difference->size;
    return writer->chunk_rows >= writer->table->plan.chunk_rows ||
           writer->chunk_bytes >= CHUNK_BYTES ||
           writer->keys.size + writer->old_tags.size >= KEYS_BYTES;
}

static enum err send_chunk(struct writer *writer)
{
    struct table_io *io = writer->io;
    TRY(TABLE_IO_RUN(io, order_keys, writer->table->pattern, writer->table->fingerprint,
                     text_array_literal(&writer->keys), text_array_literal(&writer->old_tags),
                     writer->deletes ? "true" : "false"));
    writer->order = table_io_number(io, 0, 0);
    writer->chunk_rows = writer->chunk_bytes = 0;
    bytes_clear(&writer->keys);
    bytes_clear(&writer->old_tags);
    TRY(wait_until_chosen(io, writer->order));
    return check_dropped(writer);
}

static enum err write_kind(struct comparison *comparison, struct published_table *table,
                           enum difference_kind kind)
{
    struct table_io *io = comparison->io;
    SCOPED(writer)
    writer = {.io = io, .table = table, .deletes = kind == DIFFERENCE_EXTRA};
    struct difference difference;
    uint64_t done = 0, all = table->plan.counts[kind];
    TRY(TABLE_IO_RUN(io, read_dropped));
    writer.dropped = table_io_number(io, 0, 0);
    row_diff_select(&comparison->differences, table->number, kind);
    while (row_diff_next(&comparison->differences, &difference)) {
        bool is_full = add_key(&writer, &difference);
        if (++done < all && !is_full)
            continue;
        TRY(send_chunk(&writer));
        TRY(io->on_step(io, writer.deletes ? "keys deleted" : "rows written", done, all));
    }
    if (done == 0)
        return ERR_NONE;
    TRY(comparison_wait_for_relay(io, writer.order));
    return check_dropped(&writer);
}

enum err orders_write_differences(struct comparison *comparison, struct published_table *table)
{
    if (table->plan.mode == REPAIR_ALL) {
        TRY(write_kind(comparison, table, DIFFERENCE_EXTRA));
        TRY(write_kind(comparison, table, DIFFERENCE_CHANGED));
    }
    return write_kind(comparison, table, DIFFERENCE_MISSING);
}
