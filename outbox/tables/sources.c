#include "outbox/tables/sources.h"

#include "client/private.h"
#include "common/text.h"
#include "outbox/tables/comparison.h"

#include <stdio.h>

enum { SOURCE_KEY_MAX = sizeof TABLE_SOURCE_PREFIX + TABLE_PATTERN_MAX, ATTEMPTS = 3 };

static const char read_sent[] = "SELECT sent, identity FROM changeagent.relay";
static const char note_successor[] = "SELECT changeagent.note_successor($1, nullif($2, ''))";

static bool is_denied(const struct table_io *io)
{
    return strcmp(ca_last_error(io->ca)->name, err_name(ERR_DENIED)) == 0;
}

static void take_row(struct table_list *tables, const struct ca_row *row)
{
    struct span key = SPAN_OF(row->key);
    span_take_until(&key, '/');
    for (struct published_table *table = tables->at; table < tables->at + tables->count; table++)
        if (span_is(key, table->pattern)) {
            (void)table_source_parse(SPAN_OF(row->data), &table->source);
            table->source_id = row->id;
        }
}

/* A certificate finds only the keys that it may read. Writing the others then fails. */
static enum err scan(struct table_io *io, struct table_list *tables)
{
    struct ca_scan query = {.prefix = TABLE_SOURCE_PREFIX, .limit = 10000};
    SCOPED(bytes) after = {0};
    for (struct ca_page_info info = {0}; !info.at_end;) {
        struct ca_page *page;
        enum ca_code code = ca_scan(io->ca, &query, &page);
        if (code != CA_OK)
            return is_denied(io) ? ERR_NONE : table_io_check(io, code);
        for (uint32_t i = 0; i < ca_page_count(page); i++)
            take_row(tables, ca_page_row(page, i));
        ca_page_info(page, &info);
        bytes_assign(&after, SPAN(info.next_key, info.next_key_size));
        query.after = (const char *)after.data;
        query.after_size = after.size;
        ca_page_close(page);
    }
    return ERR_NONE;
}

/* The position of the last put is read before the keys, so it can only be too low. */
enum err sources_read(struct table_io *io, struct table_list *tables)
{
    struct cursor head, sent = {0};
    for (uint32_t i = 0; i < tables->count; i++) {
        tables->at[i].source = (struct table_source){0};
        tables->at[i].source_id = 0;
    }
    TRY(table_io_read_head(io, &head));
    TRY(TABLE_IO_RUN(io, read_sent));
    TRY(comparison_check_cluster(io, table_io_text(io, 0, 0), &head));
    (void)!cursor_parse(SPAN_TEXT(table_io_text(io, 0, 0)), &sent);
    TRY(scan(io, tables));
    bool is_served = false;
    for (uint32_t i = 0; i < tables->count; i++)
        is_served |= tables->at[i].source.history == head.history;
    for (struct published_table *table = tables->at; table < tables->at + tables->count; table++) {
        struct source_facts *facts = &table->facts;
        span_to_string(facts->own.database, sizeof facts->own.database,
                       SPAN_TEXT(table_io_text(io, 0, 1)));
        facts->own.history = head.history;
        facts->was_compared = table->compared_in == head.history;
        facts->is_served = is_served;
        facts->has_written = sent.history == head.history && sent.id > table->source_id;
    }
    return ERR_NONE;
}

/* Writes or deletes the key, unless it has changed since it was read, which gives ERR_PRECONDITION.
 */
static enum err put(struct table_io *io, struct published_table *table,
                    const struct table_source *source)
{
    char key[SOURCE_KEY_MAX], text[TABLE_SOURCE_TEXT_MAX] = "";
    struct ca_result result;
    snprintf(key, sizeof key, TABLE_SOURCE_PREFIX "%s", table->pattern);
    if (source != NULL)
        table_source_print(source, text);
    const struct ca_change change = {
        .key = key, .data = {text, strlen(text)}, .removes = source == NULL};
    const struct ca_expect unchanged = {.key = key, .id = table->source_id};
    const struct ca_put_options options = {.expect = &unchanged, .expect_count = 1};
    enum ca_code code = ca_put_with(io->ca, NULL, &options, &change, 1, &result);
    table->facts.is_trusted = code == CA_OK;
    if (code == CA_OK) {
        table->source = source != NULL ? *source : (struct table_source){0};
        table->source_id = source != NULL ? result.id : 0;
        return ERR_NONE;
    }
    if (code == CA_CONFLICT)
        return table_io_fail(io, ERR_PRECONDITION, "another relay has changed its source",
                             "another relay has changed the key %s; try again", key);
    if (!is_denied(io) && strcmp(ca_last_error(io->ca)->name, err_name(ERR_REJECTED)) != 0)
        return table_io_check(io, code);
    table->source_refusal = is_denied(io) ? ERR_DENIED : ERR_REJECTED;
    return ERR_NONE;
}

static enum err perform(struct table_io *io, struct published_table *table, enum source_step step,
                        const struct table_source *source)
{
    struct cursor sent;
    if (step == SOURCE_YIELD) {
        table->facts.is_superseded = true;
        table->request.repairs_itself = false;
        return TABLE_IO_RUN(io, note_successor, table->pattern, table->facts.own.run);
    }
    /* A comparison leaves out the keys that have a row in the outbox. */
    if (step == SOURCE_COMPLETE)
        TRY(comparison_read_sent(io, &sent));
    return step == SOURCE_KEEP ? ERR_NONE : put(io, table, source);
}

enum err sources_look(struct table_io *io, struct published_table *table)
{
    struct table_source source = table->source;
    return perform(io, table, source_rule_look(&source, &table->facts), &source);
}

static enum err conclude_once(struct table_io *io, struct published_table *table, uint64_t history,
                              enum repair_step step)
{
    TRY(sources_read(io, &(struct table_list){.at = table, .count = 1}));
    struct table_source source = table->source;
    if (table->facts.own.history != history)
        return ERR_NONE;
    if (table->is_unpublished && repair_plan_differences(&table->plan) == 0) /* it is gone now */
        return table->source_id != 0 &&
                       (table->takes_over || source_rule_is_own(&source, &table->facts))
                   ? put(io, table, NULL)
                   : ERR_NONE;
    enum source_step next =
        source_rule_conclude(&source, &table->facts, &table->plan, step, table->takes_over);
    TRY(perform(io, table, next, &source));
    if (table->takes_over && table->source_refusal != ERR_NONE && table->source_id != 0 &&
        (table->facts.is_superseded || table_source_holds(&table->source, history)))
        return table_io_fail(io, ERR_DENIED, "its source cannot be written",
                             "the rows are written, but the key " TABLE_SOURCE_PREFIX
                             "%s was refused; run this with a certificate that may write it",
                             table->pattern);
    bool is_back = table->takes_over && table->facts.is_superseded && step == REPAIR_STEP_DONE;
    return is_back ? TABLE_IO_RUN(io, note_successor, table->pattern, "") : ERR_NONE;
}

enum err sources_conclude(struct table_io *io, struct published_table *table, uint64_t history,
                          enum repair_step step)
{
    enum err err = ERR_PRECONDITION;
    for (int attempt = 0; attempt < ATTEMPTS && err == ERR_PRECONDITION; attempt++)
        err = conclude_once(io, table, history, step);
    return err;
}
