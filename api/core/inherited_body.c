#include "api/core/inherited_body.h"

#include "protocol/log/entry.h"
#include "protocol/wire.h"

/* Appends the changes, and notes in `mark` which of them inherit tags. Changes that inherit nothing
 * are copied verbatim. */
static bool encode_changes(struct span body, bool keeps_marks, struct inheritance *mark,
                           struct key_tags *known, struct bytes *out, uint32_t *count)
{
    struct change_walk walk;
    struct change change;
    change_walk_begin(&walk, body);
    *count = walk.left;
    struct span before = walk.rest;
    for (uint32_t i = 0; change_walk_next(&walk, &change); i++, before = walk.rest) {
        SCOPED(bytes) headers = {0};
        bool is_heir = inheritance_is_needed_by(&change);
        if (is_heir &&
            (out->size > ENTRY_BODY_MAX || !key_tags_find(known, change.key, &change.tags)))
            return false;
        if (inheritance_keeps_mark(&change, is_heir || keeps_marks) &&
            key_tags_is_private(known, change.key)) {
            private_mark_set(change.headers, &headers);
            change.headers = bytes_span(&headers);
            if (headers.size > CHANGE_HEADERS_MAX || wire_check(change.headers) != ERR_NONE)
                return false;
        }
        if (is_heir || headers.size > 0)
            change_body_add(out, &change);
        else
            bytes_append(out, before.data, before.size - walk.rest.size);
        if (is_heir)
            inheritance_add_heir(mark, i);
        else if (change.key.size > 0)
            key_tags_set(known, change.key, &change.tags);
        if (change.key.size > 0)
            key_tags_set_private(known, change.key, private_mark_is_in(change.headers));
    }
    return true;
}

uint32_t inherited_body_list_keys(struct span body, bool keeps_marks, struct bytes *keys)
{
    struct change_walk walk;
    struct change change;
    uint32_t count = 0;
    change_walk_begin(&walk, body);
    while (change_walk_next(&walk, &change)) {
        if (!inheritance_is_needed_by(&change) && !inheritance_keeps_mark(&change, keeps_marks))
            continue;
        wire_pack_text(keys, change.key);
        count++;
    }
    return count;
}

static bool encode_body(struct span body, struct inheritance *mark, struct span changes,
                        uint32_t count, struct bytes *out)
{
    SCOPED(bytes) encoded_mark = {0};
    struct change_terms terms = change_body_terms(body);
    mark->body_size = (uint32_t)body.size;
    inheritance_encode(mark, count, &encoded_mark);
    terms.inherit = bytes_span(&encoded_mark);
    change_body_begin_on(out, &terms, count);
    bytes_append_span(out, changes);
    return out->size <= ENTRY_BODY_MAX;
}

bool inherited_body_encode(struct span body, bool keeps_marks, struct inheritance *mark,
                           struct key_tags *known, struct bytes *out)
{
    SCOPED(bytes) changes = {0};
    uint32_t count;
    mark->body_hash = change_body_hash(body, true);
    return encode_changes(body, keeps_marks, mark, known, &changes, &count) &&
           encode_body(body, mark, bytes_span(&changes), count, out);
}

bool inherited_body_add_mark(struct span body, struct inheritance *mark, struct bytes *out)
{
    struct change_walk walk;
    change_walk_begin(&walk, body);
    return encode_body(body, mark, walk.rest, walk.left, out);
}

void inherited_body_encode_heirs(struct span body, const struct inheritance *mark,
                                 struct bytes *out)
{
    struct change_walk walk;
    struct change change;
    uint32_t count = 0;
    change_walk_begin(&walk, body);
    for (uint32_t i = 0; i < walk.left; i++)
        count += inheritance_has_heir(mark, i);
    change_body_begin(out, count);
    for (uint32_t i = 0; change_walk_next(&walk, &change); i++)
        if (inheritance_has_heir(mark, i))
            change_body_add(out, &change);
}

bool inherited_body_may_differ(struct span body, struct private_keys *keys)
{
    struct change_walk walk;
    struct change change;
    bool inherits = false;
    change_walk_begin(&walk, body);
    while (change_walk_next(&walk, &change)) {
        if (private_mark_is_in(change.headers))
            private_keys_add(keys, change.key);
        inherits =
            inherits || inheritance_is_needed_by(&change) ||
            (inheritance_keeps_mark(&change, true) && private_keys_may_contain(keys, change.key));
    }
    return inherits;
}
