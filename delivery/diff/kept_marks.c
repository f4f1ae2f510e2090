#include "delivery/diff/kept_marks.h"

#include "protocol/log/conditions.h"
#include "protocol/log/private_mark.h"
#include "protocol/wire.h"

static void open_marks(struct kept_marks *marks, size_t count)
{
    marks->at = bytes_zeroed(count + 1, sizeof *marks->at);
}

/* `key` is empty if the change writes none. `stated` is the value of its header, if any. */
static void add(struct kept_marks *marks, struct ca *ca, struct span key, struct span stated)
{
    uint32_t own = marks->count++;
    struct kept_mark *mark = &marks->at[own];
    bool is_private = span_is(stated, PRIVATE_VALUE);
    *mark = (struct kept_mark){
        .probe = {.group = &marks->probes, .key = {key.data, key.size}, .is_private = is_private},
        .is_stated = key.size == 0 || is_private || span_is(stated, PUBLIC_VALUE),
        .source = own};
    if (mark->is_stated)
        return;
    for (uint32_t i = own; i-- > 0;)
        if (span_equal(SPAN_OF(marks->at[i].probe.key), key)) {
            mark->source = marks->at[i].source;
            return;
        }
    mark_probe_start(ca, &mark->probe);
}

static bool needs_mark(const struct kept_marks *marks, uint32_t i)
{
    return !marks->at[i].is_stated && marks->at[marks->at[i].source].probe.is_private;
}

static bool needs_guard(const struct kept_mark *mark)
{
    return mark->probe.is_known && !mark->probe.is_private;
}

void kept_marks_close(struct kept_marks *marks)
{
    for (uint32_t i = 0; i < marks->count; i++)
        bytes_free(marks->at[i].pairs);
    bytes_free(marks->at);
    bytes_free(marks->changes);
    *marks = (struct kept_marks){0};
}

/* ---- changes of the library ------------------------------------------------------------------ */

static struct span stated_in(struct ca_headers headers)
{
    for (size_t i = 0; i < headers.count; i++)
        if (strcmp(headers.pairs[2 * i], PRIVATE_HEADER) == 0)
            return SPAN_TEXT(headers.pairs[2 * i + 1]);
    return (struct span){0};
}

static struct ca_headers mark_pairs(struct kept_mark *mark, struct ca_headers headers)
{
    size_t size = 0;
    mark->pairs = bytes_zeroed(2 * ((size_t)headers.count + 1), sizeof *mark->pairs);
    for (size_t i = 0; i < headers.count; i++)
        if (strcmp(headers.pairs[2 * i], PRIVATE_HEADER) != 0) {
            mark->pairs[size++] = headers.pairs[2 * i];
            mark->pairs[size++] = headers.pairs[2 * i + 1];
        }
    mark->pairs[size++] = PRIVATE_HEADER;
    mark->pairs[size++] = PRIVATE_VALUE;
    return (struct ca_headers){mark->pairs, (uint32_t)(size / 2)};
}

void kept_marks_begin(struct kept_marks *marks, struct ca *ca, const struct ca_change *changes,
                      size_t count)
{
    open_marks(marks, count);
    for (const struct ca_change *change = changes; change < changes + count; change++)
        add(marks, ca, SPAN_TEXT(change->key != NULL && !change->removes ? change->key : ""),
            stated_in(change->headers));
}

bool kept_marks_end(struct kept_marks *marks, const struct ca_change *changes)
{
    marks->changes = bytes_zeroed(marks->count + 1, sizeof *marks->changes);
    for (uint32_t i = 0; i < marks->count; i++) {
        marks->changes[i] = changes[i];
        if (needs_mark(marks, i))
            marks->changes[i].headers = mark_pairs(&marks->at[i], changes[i].headers);
    }
    return marks->probes.error.code == CA_OK;
}

bool kept_marks_read(struct kept_marks *marks, struct ca *ca, const struct ca_change *changes,
                     size_t count)
{
    kept_marks_begin(marks, ca, changes, count);
    while (marks->probes.pending > 0)
        (void)ca_poll(ca, 1000);
    return kept_marks_end(marks, changes);
}

uint32_t kept_marks_list_guards(const struct kept_marks *marks, struct ca_expect *guards,
                                uint32_t room)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < marks->count && count < room; i++)
        if (needs_guard(&marks->at[i]))
            guards[count++] =
                (struct ca_expect){.key = marks->changes[i].key, .id = marks->at[i].probe.id};
    return count;
}

/* ---- an encoded body ------------------------------------------------------------------------- */

void kept_marks_start(struct kept_marks *marks, struct ca *ca, struct span body)
{
    struct change_walk walk;
    struct change change;
    change_walk_begin(&walk, body);
    open_marks(marks, walk.left);
    while (change_walk_next(&walk, &change))
        add(marks, ca, change.removes ? (struct span){0} : change.key,
            private_mark_value(change.headers));
}

/* Returns the number of the first guard, or 0 with `out` empty. */
static uint32_t encode_guards(const struct kept_marks *marks, struct span expect, struct bytes *out)
{
    SCOPED(bytes) guards = {0};
    struct conditions_walk own = {0};
    if (expect.size > 0)
        conditions_begin(&own, expect);
    uint32_t count = own.left;
    for (uint32_t i = 0; i < marks->count && count < CONDITIONS_ANY_LEVEL_MAX; i++) {
        const struct mark_probe *probe = &marks->at[i].probe;
        if (!needs_guard(&marks->at[i]))
            continue;
        conditions_encode(&guards,
                          &(struct condition){.name = SPAN_OF(probe->key), .id = probe->id});
        count++;
    }
    if (count == own.left)
        return 0;
    conditions_encode_begin(out, count);
    bytes_append_span(out, own.rest);
    bytes_append_span(out, bytes_span(&guards));
    return own.left + 1;
}

uint32_t kept_marks_encode(const struct kept_marks *marks, struct span body, bool wants_guards,
                           struct bytes *out)
{
    SCOPED(bytes) expect = {0};
    struct change_terms terms = change_body_terms(body);
    struct change_walk walk;
    struct change change;
    uint32_t first_guard = wants_guards ? encode_guards(marks, terms.expect, &expect) : 0;
    if (first_guard > 0)
        terms.expect = bytes_span(&expect);
    change_body_begin_on(out, &terms, marks->count);
    change_walk_begin(&walk, body);
    for (uint32_t i = 0; change_walk_next(&walk, &change); i++) {
        SCOPED(bytes) headers = {0};
        if (needs_mark(marks, i)) {
            private_mark_set(change.headers, PRIVATE_VALUE, &headers);
            change.headers = bytes_span(&headers);
        }
        change_body_add(out, &change);
    }
    return first_guard;
}

/* ---- after a failure ------------------------------------------------------------------------- */

bool kept_marks_may_reject_guards(const struct ca_error *error)
{
    enum err err = err_by_name(error->name, strlen(error->name));
    return error->code != CA_OPEN &&
           (err == ERR_UNSUPPORTED || err == ERR_LIMIT || err == ERR_DENIED);
}

bool kept_marks_is_repetition(const struct ca_error *error)
{
    return strcmp(error->name, err_name(ERR_TXID_REUSED)) == 0;
}
