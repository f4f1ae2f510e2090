#include "delivery/publish/prefix_put.h"

#include "protocol/log/conditions.h"

/* A deletion is sent without tags, and inherits the tags of its key. Listing the tags explicitly
 * would require permission to write them. */
void prefix_put_change(const struct prefix_put *put, const struct difference *difference,
                       struct change *change)
{
    const struct ca_row *row = difference->to;
    *change = (struct change){.has_key = true,
                              .key = difference->key,
                              .removes = row == NULL,
                              .headers = put->deletion_headers};
    if (row == NULL)
        return;
    for (uint32_t i = 0; i < row->tag_count; i++)
        change->tags.at[change->tags.count++] = SPAN_OF(row->tags[i]);
    change->type = row->type;
    change->ctype = SPAN_OF(row->ctype);
    change->headers = SPAN_OF(row->headers);
    change->data = SPAN_OF(row->data);
}

/* Encodes the start of the put's body: the condition and the number of changes. */
static void begin_body(struct bytes *body, const struct prefix_put *put, uint64_t base,
                       uint64_t history)
{
    SCOPED(bytes) expect = {0};
    const struct condition unchanged = {
        .is_prefix = !put->is_key, .name = SPAN_TEXT(put->prefix), .id = base, .history = history};
    conditions_encode_begin(&expect, 1);
    conditions_encode(&expect, &unchanged);
    const struct change_terms terms = {.expect = bytes_span(&expect)};
    change_body_begin_on(body, &terms, (uint32_t)put->count);
}

void prefix_put_add_change(struct prefix_put *put, const struct change *change)
{
    size_t before = put->changes.size;
    change_body_add(&put->changes, change);
    put->changes_size += put->changes.size - before;
    put->count++;
    if (!prefix_put_fits(put))
        bytes_clear(&put->changes);
}

bool prefix_put_fits(const struct prefix_put *put)
{
    return put->count <= put->limits->changes_max &&
           prefix_put_size(put) <= put->limits->body_bytes_max;
}

bool prefix_put_has_room(const struct prefix_put *put, const struct change *change)
{
    SCOPED(prefix_put) larger = *put;
    larger.changes = (struct bytes){0};
    prefix_put_add_change(&larger, change);
    return prefix_put_fits(&larger);
}

uint64_t prefix_put_size(const struct prefix_put *put)
{
    SCOPED(bytes) start = {0};
    begin_body(&start, put, UINT64_MAX, UINT64_MAX);
    return start.size + put->changes_size;
}

void prefix_put_encode(const struct prefix_put *put, uint64_t base, uint64_t history,
                       struct bytes *body)
{
    begin_body(body, put, base, history);
    bytes_append_span(body, bytes_span(&put->changes));
}

/* The condition always fails, because it expects a key to have the change id INT64_MAX. The prefix
 * itself serves as that key, because the writer has permission to read it. */
void prefix_put_encode_rehearsal(const struct prefix_put *put, struct bytes *body)
{
    struct prefix_put on_key = *put;
    on_key.is_key = true;
    prefix_put_encode(&on_key, INT64_MAX, 0, body);
}

void prefix_put_close(struct prefix_put *put)
{
    bytes_close(&put->changes);
}
