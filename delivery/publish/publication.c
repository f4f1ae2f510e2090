#include "delivery/publish/publication.h"

#include "common/text.h"

enum ca_code publication_open(struct publication *target, bool in_parts, bool is_large)
{
    struct ca_head head;
    target->batch = (struct prefix_batch){
        .ca = target->ca, .prefix = target->prefix, .in_parts = in_parts, .is_large = is_large};
    prefix_markers_open(&target->markers, target->prefix);
    enum ca_code code = ca_head(target->ca, &head);
    if (code != CA_OK)
        return code;
    publication_move_to(target, head.id, head.cursor);
    return prefix_batch_read_limits(target->ca, &target->batch.limits);
}

void publication_close(struct publication *target)
{
    prefix_markers_close(&target->markers);
    prefix_batch_close(&target->batch);
    ca_close(target->ca);
    *target = (struct publication){0};
}

void publication_move_to(struct publication *target, uint64_t id, const char *cursor)
{
    target->id = id;
    span_to_string(target->cursor, sizeof target->cursor, SPAN_TEXT(cursor));
}

uint64_t publication_history(const struct publication *target)
{
    struct cursor cursor;
    return cursor_parse(SPAN_TEXT(target->cursor), &cursor) == ERR_NONE ? cursor.history : 0;
}

bool publication_has_work(const struct publication *target)
{
    return target->batch.count > 0 || target->markers.found_count > 0;
}

void publication_delete_markers(struct publication *target)
{
    for (uint32_t i = 0; i < target->markers.keys.count; i++)
        if (target->markers.entries[i].id != 0)
            prefix_batch_add(&target->batch,
                             &(struct change){.has_key = true,
                                              .key = string_table_text(&target->markers.keys, i),
                                              .removes = true});
}

struct prefix_write publication_writer(struct publication *target, const struct prefix_needs *needs)
{
    return (struct prefix_write){.ca = target->ca,
                                 .prefix = target->prefix,
                                 .limits = &target->batch.limits,
                                 .changes = &target->batch.changes,
                                 .base = target->id,
                                 .history = publication_history(target),
                                 .needs = needs,
                                 .is_large = target->batch.is_large,
                                 .tree = target->tree,
                                 .markers = &target->markers};
}

enum prefix_verdict publication_write_part(struct publication *target, uint32_t part,
                                           const struct prefix_needs *needs,
                                           struct ca_result *result)
{
    enum prefix_verdict verdict = prefix_batch_write(&target->batch, part, target->id,
                                                     publication_history(target), needs, result);
    if (result->error.code == CA_OK) {
        target->put_count++;
        publication_move_to(target, result->last_id, result->cursor);
    }
    return verdict;
}

void publication_write(struct publication *target, const struct prefix_write *write,
                       struct prefix_outcome *outcome)
{
    prefix_write_run(write, outcome);
    target->put_count = outcome->put_count;
    target->edits = outcome->edits;
    if (outcome->result.error.code == CA_OK)
        publication_move_to(target, outcome->result.last_id, outcome->result.cursor);
}
