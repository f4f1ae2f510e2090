#include "protocol/tables/holders.h"

#include "protocol/tables/named_table.h"
#include "protocol/wire.h"

#define NS_PER_S UINT64_C(1000000000)

_Static_assert(sizeof(struct holder) == HOLDER_NAME_MAX + 16, "rows have no padding");

static const char name_rule[] = "name: 1 to 32 of a-z, A-Z, 0-9, '.', '_' and '-'";
static const char for_rule[] = "for_s: 1 to 2592000 seconds (30 days) from now on; a name alone "
                               "removes the holder";
static const char from_rule[] = "from: the id of the first change still needed, 1 or more";
static const char form_rule[] = "body: a msgpack map {name, from, for_s} of a holder";

/* ---- the body ------------------------------------------------------------------------------- */

struct request {
    struct holder holder; /* without `until` */
    uint64_t for_s;
};

static enum err read_field(struct span key, const struct wire_value *value, void *body,
                           const char **detail)
{
    struct request *request = body;
    if (span_is(key, "name"))
        return named_table_check(
            named_table_copy_name(value, request->holder.name, HOLDER_NAME_MAX), name_rule, detail);
    if (span_is(key, "from")) {
        request->holder.from = value->number;
        return named_table_check(value->kind == WIRE_U64, from_rule, detail);
    }
    if (span_is(key, "for_s")) {
        request->for_s = value->number;
        return named_table_check(value->kind == WIRE_U64, for_rule, detail);
    }
    return ERR_NOT_FOUND;
}

static enum err read_body(struct span body, struct request *request, const char **detail)
{
    static const struct named_table_body form = {HOLDERS_BODY_MAX, form_rule, read_field};
    *request = (struct request){0};
    TRY(named_table_read_body(body, &form, request, detail));
    if (request->holder.name[0] == '\0')
        return named_table_refuse(ERR_BAD_REQUEST, name_rule, detail);
    if (request->for_s > HOLDER_S_MAX)
        return named_table_refuse(ERR_LIMIT, for_rule, detail);
    if (request->for_s > 0 && request->holder.from == 0)
        return named_table_refuse(ERR_BAD_REQUEST, from_rule, detail);
    if (request->for_s == 0 && request->holder.from > 0) /* for_s was forgotten: do not remove it */
        return named_table_refuse(ERR_BAD_REQUEST, for_rule, detail);
    return ERR_NONE;
}

/* ---- the table ------------------------------------------------------------------------------ */

static void drop_ended(struct holders *holders, uint64_t ts)
{
    const struct named_table table = NAMED_TABLE(holders, name);
    for (uint64_t slot = holders->count; slot-- > 0;)
        if (holders->at[slot].until <= ts)
            named_table_remove(&table, slot);
}

static enum err set(struct holders *holders, const struct request *request,
                    const struct holders_log *log)
{
    const struct named_table table = NAMED_TABLE(holders, name);
    uint64_t slot;
    if (request->holder.from < log->first_id)
        return ERR_TRUNCATED;
    if (request->holder.from > log->last_id + 1)
        return ERR_AHEAD;
    bool known = named_table_find(&table, request->holder.name, &slot);
    if (!known && holders->count == HOLDERS_MAX) {
        drop_ended(holders, log->ts);
        (void)named_table_find(&table, request->holder.name, &slot);
    }
    if (!known && holders->count == HOLDERS_MAX)
        return ERR_LIMIT;
    if (!known)
        named_table_insert(&table, slot);
    holders->at[slot] = request->holder;
    holders->at[slot].until = log->ts + request->for_s * NS_PER_S;
    return ERR_NONE;
}

struct span holder_name(const struct holder *holder)
{
    return SPAN(holder->name, strnlen(holder->name, sizeof holder->name));
}

enum err holders_change(struct holders *holders, struct span body, const struct holders_log *log)
{
    struct request request;
    const char *detail;
    uint64_t slot;
    TRY(read_body(body, &request, &detail));
    const struct named_table table = NAMED_TABLE(holders, name);
    if (request.for_s > 0)
        return set(holders, &request, log);
    if (!named_table_find(&table, request.holder.name, &slot))
        return ERR_NOT_FOUND;
    named_table_remove(&table, slot);
    return ERR_NONE;
}

enum err holders_check(struct span body, const char **detail)
{
    struct request request;
    return read_body(body, &request, detail);
}

const char *holders_explain(enum err err)
{
    switch (err) {
    case ERR_LIMIT:
        return "there are 32 holders already, the maximum; remove one of those that `holder list` "
               "shows";
    case ERR_TRUNCATED:
        return "from: changes before first_id were removed already; hold from first_id on, and get "
               "the older ones from a dump or checkpoint";
    case ERR_AHEAD:
        return "from: no change has this id yet; the highest allowed value is the id of the next "
               "one";
    case ERR_NOT_FOUND:
        return "no holder has this name; `holder list` shows them";
    default:
        return NULL;
    }
}

uint64_t holders_floor(const struct holders *holders, uint64_t ts)
{
    uint64_t floor = 0;
    for (uint64_t slot = 0; slot < holders->count; slot++) {
        const struct holder *holder = &holders->at[slot];
        if (holder->until > ts && (floor == 0 || holder->from < floor))
            floor = holder->from;
    }
    return floor;
}

void holders_cut(struct holders *holders, uint64_t first_id)
{
    const struct named_table table = NAMED_TABLE(holders, name);
    for (uint64_t slot = holders->count; slot-- > 0;)
        if (holders->at[slot].from < first_id)
            named_table_remove(&table, slot);
}

/* ---- encoding ------------------------------------------------------------------------------- */

struct span holders_save(const struct holders *holders)
{
    return NAMED_TABLE_ROWS(holders);
}

enum err holders_load(struct span saved, struct holders *holders)
{
    return named_table_load(&NAMED_TABLE(holders, name), saved);
}

void holders_encode(const struct holders *holders, struct bytes *out)
{
    wire_pack_array(out, (uint32_t)holders->count);
    for (uint64_t slot = 0; slot < holders->count; slot++) {
        wire_pack_map(out, 3);
        wire_pack_text(out, SPAN("name", 4));
        wire_pack_text(out, holder_name(&holders->at[slot]));
        wire_pack_counter(out, "from", holders->at[slot].from);
        wire_pack_counter(out, "until", holders->at[slot].until);
    }
}

void holders_encode_body(struct span name, uint64_t from, uint64_t for_s, struct bytes *out)
{
    wire_pack_map(out, 3);
    wire_pack_text(out, SPAN("name", 4));
    wire_pack_text(out, name);
    wire_pack_counter(out, "from", from);
    wire_pack_counter(out, "for_s", for_s);
}
