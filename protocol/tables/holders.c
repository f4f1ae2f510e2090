#include "protocol/tables/holders.h"

_Static_assert(sizeof(struct holder) == HOLDER_NAME_MAX + 16, "rows have no padding");

static const char for_rule[] =
    "for_s: must be 1 to 2592000 seconds (30 days) from now on; a name alone removes the holder";
static const char from_rule[] = "from: must be the id of the first change still needed, 1 or more";

enum { NAME, FROM, UNTIL, FOR_S };

struct request {
    struct holder row;
    uint64_t for_s;
};

static enum err check(const struct table_request *parsed, const char **detail)
{
    const struct request *request = (const void *)parsed->values;
    if (request->for_s > HOLDER_S_MAX)
        return table_reject(ERR_LIMIT, for_rule, detail);
    if (request->for_s > 0 && request->row.from == 0)
        return table_reject(ERR_BAD_REQUEST, from_rule, detail);
    if (request->for_s == 0 && request->row.from > 0) /* for_s was forgotten: do not remove it */
        return table_reject(ERR_BAD_REQUEST, for_rule, detail);
    return ERR_NONE;
}

static bool has_expired(const void *row, uint64_t ts)
{
    return ((const struct holder *)row)->until <= ts;
}

static bool starts_before(const void *row, uint64_t first_id)
{
    return ((const struct holder *)row)->from < first_id;
}

/* A full table drops its expired holds to make room. */
static enum err apply(void *table, const struct table_request *parsed,
                      const struct table_context *context)
{
    const struct request *request = (const void *)parsed->values;
    if (request->for_s == 0)
        return table_remove(&holders_table, table, request->row.name);
    if (request->row.from < context->first_id)
        return ERR_TRUNCATED;
    if (request->row.from > context->last_id + 1)
        return ERR_AHEAD;
    struct holder *holder = table_upsert(&holders_table, table, request->row.name);
    if (holder == NULL) {
        table_remove_if(&holders_table, table, has_expired, context->ts);
        holder = table_upsert(&holders_table, table, request->row.name);
    }
    if (holder == NULL)
        return ERR_LIMIT;
    holder->from = request->row.from;
    holder->until = context->ts + request->for_s * TABLE_NS_PER_S;
    return ERR_NONE;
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
    table_remove_if(&holders_table, holders, starts_before, first_id);
}

void holders_encode_body(struct span name, uint64_t from, uint64_t for_s, struct bytes *out)
{
    const struct wire_value values[] = {
        [NAME] = table_text(name), [FROM] = table_number(from), [FOR_S] = table_number(for_s)};
    table_encode_body(&holders_table, values, COUNT_OF(values), out);
}

static const struct column columns[] = {
    [NAME] = {COLUMN("name", COLUMN_NAME, struct request, row.name), table_name_rule},
    [FROM] = {COLUMN("from", COLUMN_U64, struct request, row.from), from_rule},
    [UNTIL] = {COLUMN("until", COLUMN_U64, struct request, row.until), .use = COLUMN_READ_ONLY},
    [FOR_S] = {COLUMN("for_s", COLUMN_U64, struct request, for_s), for_rule,
               .use = COLUMN_REQUEST_ONLY},
    {0},
};

static const struct table_error errors[] = {
    {ERR_LIMIT, "there are 32 holders already, the maximum; remove one of those that `holder list` "
                "shows"},
    {ERR_TRUNCATED, "from: changes before first_id were already trimmed; hold from first_id on, "
                    "and get the older ones from a dump or checkpoint"},
    {ERR_AHEAD, "from: no change has this id yet; the highest allowed value is the id of the next "
                "one"},
    {ERR_NOT_FOUND, "no holder has this name; `holder list` shows them"},
    {0},
};

const struct table_def holders_table = {
    .kind = ENTRY_HOLDER,
    TABLE_ROWS(struct holders, name),
    TABLE_LISTING(HOLDERS, holders, holders),
    .listing.first_id = offsetof(struct message, holders_are.first_id),
    .columns = columns,
    .body_max = HOLDERS_BODY_MAX,
    .rule = "body: must be a msgpack map {name, from, for_s} of a holder",
    .check = check,
    .apply = apply,
    .errors = errors,
};
