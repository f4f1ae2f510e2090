#include "protocol/tables/rules.h"

#include "protocol/tables/named_table.h"
#include "protocol/wire.h"

enum { NUMBERS = 3 };

static const char tag_rule[] = "tag: 1 to 64 bytes without control characters; PATH/* for all tags "
                               "below a path";
static const char form_rule[] = "body: a msgpack map {tag, keep_s, changes_s, bytes_s} of a rule";

/* In the order of struct rule. */
static const struct named_table_field fields[NUMBERS] = {
    {"keep_s", RULE_KEEP_S_MAX,
     "keep_s: seconds, at most 3153600000 (a hundred years); 0: as for other tags"},
    {"changes_s", RULE_RATE_MAX, "changes_s: changes a second, at most 2^40; 0: no limit"},
    {"bytes_s", RULE_RATE_MAX, "bytes_s: bytes a second, at most 2^40; 0: no limit"},
};

_Static_assert(sizeof(struct rule) == RULE_TAG_MAX + NUMBERS * 8,
               "a row is a tag and numbers, without padding");

/* ---- the body ------------------------------------------------------------------------------- */

struct request {
    char tag[RULE_TAG_MAX];
    uint64_t numbers[NUMBERS];
};

static bool copy_tag(const struct wire_value *value, struct request *request)
{
    struct span text = value->bytes;
    if (value->kind != WIRE_TEXT || text.size == 0 || text.size > RULE_TAG_MAX)
        return false;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return false;
    memset(request->tag, 0, sizeof request->tag);
    memcpy(request->tag, text.data, text.size);
    return true;
}

static enum err read_field(struct span key, const struct wire_value *value, void *body,
                           const char **detail)
{
    struct request *request = body;
    if (span_is(key, "tag"))
        return named_table_check(copy_tag(value, request), tag_rule, detail);
    return named_table_set(fields, NUMBERS, key, value, request->numbers, detail);
}

static enum err read_body(struct span body, struct request *request, const char **detail)
{
    static const struct named_table_body form = {RULES_BODY_MAX, form_rule, read_field};
    *request = (struct request){.numbers = {RULE_UNCHANGED, RULE_UNCHANGED, RULE_UNCHANGED}};
    TRY(named_table_read_body(body, &form, request, detail));
    return named_table_check(request->tag[0] != '\0', tag_rule, detail);
}

/* ---- the table ------------------------------------------------------------------------------ */

struct span rule_tag(const struct rule *rule)
{
    return SPAN(rule->tag, strnlen(rule->tag, sizeof rule->tag));
}

enum err rules_change(struct rules *rules, struct span body)
{
    const struct named_table table = NAMED_TABLE(rules, tag);
    struct request request;
    const char *detail;
    uint64_t slot;
    TRY(read_body(body, &request, &detail));
    bool known = named_table_find(&table, request.tag, &slot);
    struct rule rule = known ? rules->at[slot] : (struct rule){0};
    memcpy(rule.tag, request.tag, sizeof rule.tag);
    bool is_set = named_table_merge(request.numbers, NUMBERS, &rule.keep_s) &&
                  (rule.keep_s | rule.changes_s | rule.bytes_s) != 0;
    if (!is_set && !known)
        return ERR_NOT_FOUND;
    if (!is_set) {
        named_table_remove(&table, slot);
        return ERR_NONE;
    }
    if (!known && rules->count == RULES_MAX)
        return ERR_LIMIT;
    if (!known)
        named_table_insert(&table, slot);
    rules->at[slot] = rule;
    return ERR_NONE;
}

enum err rules_check(struct span body, const char **detail)
{
    struct request request;
    return read_body(body, &request, detail);
}

const char *rules_explain(enum err err)
{
    switch (err) {
    case ERR_LIMIT:
        return "there are 16 rules already, the maximum; remove one of those that `rule list` "
               "shows";
    case ERR_NOT_FOUND:
        return "there is no rule for this tag; `rule list` shows all rules";
    default:
        return NULL;
    }
}

/* ---- encoding ------------------------------------------------------------------------------- */

struct span rules_save(const struct rules *rules)
{
    return NAMED_TABLE_ROWS(rules);
}

enum err rules_load(struct span saved, struct rules *rules)
{
    return named_table_load(&NAMED_TABLE(rules, tag), saved);
}

static void pack_rule(struct span tag, const uint64_t *numbers, struct bytes *out)
{
    wire_pack_map(out, 1 + named_table_count_set(numbers, NUMBERS));
    wire_pack_text(out, SPAN("tag", 3));
    wire_pack_text(out, tag);
    named_table_pack(fields, NUMBERS, numbers, out);
}

void rules_encode(const struct rules *rules, struct bytes *out)
{
    wire_pack_array(out, (uint32_t)rules->count);
    for (uint64_t slot = 0; slot < rules->count; slot++)
        pack_rule(rule_tag(&rules->at[slot]), &rules->at[slot].keep_s, out);
}

void rules_encode_body(struct span tag, uint64_t keep_s, uint64_t changes_s, uint64_t bytes_s,
                       struct bytes *out)
{
    const uint64_t numbers[NUMBERS] = {keep_s, changes_s, bytes_s};
    pack_rule(tag, numbers, out);
}
