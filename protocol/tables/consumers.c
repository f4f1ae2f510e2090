#include "protocol/tables/consumers.h"

#include "protocol/log/cursor.h"

#define NS_PER_S UINT64_C(1000000000)

_Static_assert(sizeof(struct consumer) == CONSUMER_NAME_MAX + 24, "rows have no padding");

static const char name_rule[] = "name: 1 to 32 of a-z, A-Z, 0-9, '.', '_' and '-'";
static const char position_rule[] =
    "position: the id of the last change that is done; with it goes the history of the log";
static const char history_rule[] = "history: that of the log, 16 hex digits in lower case";
static const char hold_rule[] = "hold_s: at most 2592000 seconds (30 days)";
static const char move_rule[] = "move: true, if the place may also go back";
static const char form_rule[] =
    "body: a msgpack map {name, position, history, hold_s, move} of a consumer";

/* ---- the body ------------------------------------------------------------------------------- */

struct request {
    char name[CONSUMER_NAME_MAX];
    uint64_t position, history, hold_s;
    bool has_position, has_history, has_hold, move;
};

static enum err read_field(struct span key, const struct wire_value *value, void *body,
                           const char **detail)
{
    struct request *request = body;
    if (span_is(key, "name"))
        return named_table_check(named_table_copy_name(value, request->name, sizeof request->name),
                                 name_rule, detail);
    if (span_is(key, "position")) {
        request->has_position = value->kind == WIRE_U64;
        request->position = value->number;
        return named_table_check(request->has_position, position_rule, detail);
    }
    if (span_is(key, "history")) {
        request->has_history =
            value->kind == WIRE_TEXT && cursor_parse_history(value->bytes, &request->history);
        return named_table_check(request->has_history, history_rule, detail);
    }
    if (span_is(key, "hold_s")) {
        request->has_hold = value->kind == WIRE_U64;
        request->hold_s = value->number;
        return named_table_check(request->has_hold, hold_rule, detail);
    }
    request->move = value->flag;
    if (span_is(key, "move"))
        return named_table_check(value->kind == WIRE_BOOL, move_rule, detail);
    return ERR_NOT_FOUND;
}

static enum err read_body(struct span body, struct request *request, const char **detail)
{
    static const struct named_table_body form = {CONSUMERS_BODY_MAX, form_rule, read_field};
    *request = (struct request){0};
    TRY(named_table_read_body(body, &form, request, detail));
    if (request->name[0] == '\0')
        return named_table_refuse(ERR_BAD_REQUEST, name_rule, detail);
    if (request->hold_s > CONSUMER_HOLD_S_MAX)
        return named_table_refuse(ERR_LIMIT, hold_rule, detail);
    bool has_more = request->has_history || request->has_hold || request->move;
    if (has_more && !request->has_position) /* it was forgotten: do not remove the consumer */
        return named_table_refuse(ERR_BAD_REQUEST, position_rule, detail);
    if (request->has_position && !request->has_history)
        return named_table_refuse(ERR_BAD_REQUEST, history_rule, detail);
    return ERR_NONE;
}

/* ---- the table ------------------------------------------------------------------------------ */

static struct span text_of(const char name[CONSUMER_NAME_MAX])
{
    return SPAN(name, strnlen(name, CONSUMER_NAME_MAX));
}

static bool is_owned(const char name[CONSUMER_NAME_MAX], struct span owner)
{
    struct span text = text_of(name);
    return owner.size == 0 ||
           (text.size >= owner.size && memcmp(text.data, owner.data, owner.size) == 0 &&
            (text.size == owner.size || text.data[owner.size] == '.'));
}

/* One client must not fill the table: all that it may name begins alike. */
static bool is_full(const struct consumers *table, const char name[CONSUMER_NAME_MAX])
{
    struct span root = text_of(name);
    const uint8_t *point = memchr(root.data, '.', root.size);
    uint32_t alike = 0;
    if (point != NULL && point > root.data)
        root.size = (size_t)(point - root.data);
    for (uint64_t slot = 0; slot < table->count; slot++)
        alike += is_owned(table->at[slot].name, root);
    return table->count == CONSUMERS_MAX || alike >= CONSUMERS_ALIKE_MAX;
}

/* An older message that arrives late does not move the place back. */
static enum err set(struct consumers *table, const struct request *request,
                    const struct named_table_log *log)
{
    const struct named_table rows = NAMED_TABLE(table, name);
    uint64_t slot, position = request->position;
    bool known = named_table_find(&rows, request->name, &slot);
    if (request->history != log->history)
        return ERR_HISTORY;
    if (position > log->last_id)
        return ERR_AHEAD;
    if (known && !request->move && table->at[slot].position > position)
        position = table->at[slot].position;
    if (position + 1 < log->first_id)
        return ERR_TRUNCATED;
    if (!known && is_full(table, request->name))
        return ERR_LIMIT;
    if (!known) {
        named_table_insert(&rows, slot);
        table->at[slot] = (struct consumer){0};
        memcpy(table->at[slot].name, request->name, CONSUMER_NAME_MAX);
    }
    table->at[slot].position = position;
    table->at[slot].acked = log->ts;
    if (request->has_hold)
        table->at[slot].hold_s = request->hold_s;
    return ERR_NONE;
}

static bool may_send(const struct request *request, struct span owner)
{
    return is_owned(request->name, owner) && (owner.size == 0 || !request->has_hold);
}

enum err consumers_change(struct consumers *table, struct span body, struct span owner,
                          const struct named_table_log *log)
{
    const struct named_table rows = NAMED_TABLE(table, name);
    struct request request;
    const char *detail;
    uint64_t slot;
    TRY(read_body(body, &request, &detail));
    if (!may_send(&request, owner))
        return ERR_DENIED;
    if (request.has_position)
        return set(table, &request, log);
    if (!named_table_find(&rows, request.name, &slot))
        return ERR_NOT_FOUND;
    named_table_remove(&rows, slot);
    return ERR_NONE;
}

enum err consumers_check(struct span body, const char **detail)
{
    struct request request;
    return read_body(body, &request, detail);
}

bool consumers_may_change(struct span body, struct span owner)
{
    struct request request;
    const char *detail;
    return read_body(body, &request, &detail) == ERR_NONE && may_send(&request, owner);
}

const char *consumers_explain(enum err err)
{
    switch (err) {
    case ERR_LIMIT:
        return "there are 1024 consumers already, or 64 that are called the same up to the first "
               "point, the maximum; `consumer list` shows which has been silent longest";
    case ERR_DENIED:
        return "name, hold_s: a client that is no operator has the consumer of its own name and "
               "those below it (NAME.more), and does not hold the log";
    case ERR_AHEAD:
        return "position: no change has this id yet";
    case ERR_TRUNCATED:
        return "position: the changes behind it were removed; start from a checkpoint, or move the "
               "place to first_id - 1";
    case ERR_HISTORY:
        return "history: the position is from before the cluster was restored; read `consumers` "
               "again for the place to go on from";
    case ERR_NOT_FOUND:
        return "no consumer has this name; `consumer list` shows them";
    default:
        return NULL;
    }
}

uint64_t consumers_floor(const struct consumers *table, uint64_t ts, uint64_t first_id)
{
    uint64_t floor = 0;
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct consumer *consumer = &table->at[slot];
        uint64_t from = consumer->position + 1;
        if (consumer->acked + consumer->hold_s * NS_PER_S > ts && from >= first_id &&
            (floor == 0 || from < floor))
            floor = from;
    }
    return floor;
}

/* ---- encoding ------------------------------------------------------------------------------- */

struct span consumers_save(const struct consumers *table)
{
    return NAMED_TABLE_ROWS(table);
}

enum err consumers_load(struct span saved, struct consumers *table)
{
    return named_table_load(&NAMED_TABLE(table, name), saved);
}

void consumers_encode(const struct consumers *table, struct span owner, struct bytes *out)
{
    uint32_t count = 0;
    for (uint64_t slot = 0; slot < table->count; slot++)
        count += is_owned(table->at[slot].name, owner);
    wire_pack_array(out, count);
    for (uint64_t slot = 0; slot < table->count; slot++) {
        const struct consumer *consumer = &table->at[slot];
        if (!is_owned(consumer->name, owner))
            continue;
        wire_pack_map(out, 4);
        wire_pack_text(out, SPAN("name", 4));
        wire_pack_text(out, text_of(consumer->name));
        wire_pack_counter(out, "position", consumer->position);
        wire_pack_counter(out, "acked", consumer->acked);
        wire_pack_counter(out, "hold_s", consumer->hold_s);
    }
}

void consumers_encode_body(const struct consumer_place *place, struct bytes *out)
{
    bool has_place = place->history.size > 0, has_hold = place->hold_s != CONSUMER_UNCHANGED;
    wire_pack_map(out, has_place ? 3u + has_hold + place->move : 1u);
    wire_pack_text(out, SPAN("name", 4));
    wire_pack_text(out, place->name);
    if (!has_place)
        return;
    wire_pack_counter(out, "position", place->position);
    wire_pack_text(out, SPAN("history", 7));
    wire_pack_text(out, place->history);
    if (has_hold)
        wire_pack_counter(out, "hold_s", place->hold_s);
    if (!place->move)
        return;
    wire_pack_text(out, SPAN("move", 4));
    wire_pack_bool(out, true);
}
