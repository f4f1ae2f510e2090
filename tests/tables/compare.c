/* compare.c - gives the same random bodies, valid and corrupt, to each replicated table and to its
 * code in an earlier commit (rules.mk). Errors, messages, rows and encodings must be the same.
 *
 * Usage: compare BODIES SEED */
#include "protocol/tables/registry.h"

#include "tests/kit/consumers_kit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- the earlier code ------------------------------------------------------------------------ */

/* Its struct of the log's state is the start of struct table_context. */
#define OLD_TABLE(name)                                         \
    const char *old_##name##_explain(enum err err);             \
    struct span old_##name##_save(const void *table);           \
    enum err old_##name##_load(struct span saved, void *table); \
    enum err old_##name##_check(struct span body, const char **detail)
OLD_TABLE(holders);
OLD_TABLE(rules);
OLD_TABLE(clients);
OLD_TABLE(consumers);
OLD_TABLE(validators);
OLD_TABLE(revocations);
OLD_TABLE(checkpoints);

enum err old_holders_change(void *table, struct span body, const struct table_context *log);
enum err old_rules_change(void *table, struct span body);
enum err old_clients_change(void *table, struct span body);
enum err old_consumers_change(void *table, struct span body, struct span owner,
                              const struct table_context *log);
enum err old_validators_change(void *table, struct span body);
enum err old_revocations_change(void *table, struct span body, uint64_t ts);
enum err old_checkpoints_change(void *table, struct span body, const struct table_context *log);
enum err old_checkpoint_record_decode(struct span body, struct checkpoint_record *record,
                                      const char **detail);

typedef void encode_function(const void *table, struct bytes *out);
encode_function old_holders_encode, old_rules_encode, old_clients_encode, old_validators_encode,
    old_revocations_encode;
void old_consumers_encode(const void *table, struct span owner, struct bytes *out);

void old_holders_encode_body(struct span name, uint64_t from, uint64_t for_s, struct bytes *out);
void old_rules_encode_body(struct span tag, uint64_t keep_s, uint64_t changes_s, uint64_t bytes_s,
                           struct bytes *out);
void old_clients_encode_body(const struct clients_target *target, struct bytes *out);
void old_consumers_encode_body(const struct consumer_report *place, struct bytes *out);
void old_validators_encode_body(const struct validator_change *change, struct bytes *out);
void old_revocations_encode_body(const struct revocation *revocation, struct bytes *out);

uint64_t old_holders_floor(const void *table, uint64_t ts);
uint64_t old_consumers_floor(const void *table, uint64_t ts, uint64_t first_id);
uint64_t old_checkpoints_floor(const void *table, uint64_t ts, uint64_t first_id);
void old_holders_cut(void *table, uint64_t first_id);
bool old_revocations_has(const void *table, const uint8_t *key);

enum err old_checkpoints_check(struct span body, const char **detail)
{
    struct checkpoint_record record;
    return old_checkpoint_record_decode(body, &record, detail);
}

static enum err old_apply(enum entry_kind kind, void *table, struct span body,
                          const struct table_context *log)
{
    switch (kind) {
    case ENTRY_HOLDER:
        return old_holders_change(table, body, log);
    case ENTRY_RULE:
        return old_rules_change(table, body);
    case ENTRY_CLIENT:
        return old_clients_change(table, body);
    case ENTRY_CONSUMER:
        return old_consumers_change(table, body, log->owner, log);
    case ENTRY_VALIDATOR:
        return old_validators_change(table, body);
    case ENTRY_REVOCATION:
        return old_revocations_change(table, body, log->ts);
    default:
        return old_checkpoints_change(table, body, log);
    }
}

struct subject {
    const char *name;
    const struct table_def *def;
    enum err (*check)(struct span body, const char **detail);
    const char *(*explain)(enum err err);
    struct span (*save)(const void *table);
    enum err (*load)(struct span saved, void *table);
    encode_function *encode;  /* NULL: there is none, or it needs an owner */
    const char *forms[4][12]; /* the fields of each form of a body */
};

/* ---- random bodies --------------------------------------------------------------------------- */

enum { HISTORY = 0xabc, LAST_ID = 1000, TEXT_MAX = 320 };

static uint64_t random_state;
static uint64_t key_count; /* how many different keys the bodies use */

/* A number below `limit`, from SplitMix64. */
static uint64_t draw(uint64_t limit)
{
    uint64_t z = random_state += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return (z ^ (z >> 31)) % limit;
}

static bool one_in(uint64_t count)
{
    return draw(count) == 0;
}

#define PICK(array) ((array)[draw(COUNT_OF(array))])

/* A number at or next to one of the limits. */
static uint64_t edge_number(void)
{
    static const uint64_t edges[] = {0,     1,       50,      3000,       LAST_ID,
                                     86400, 2592000, 5184000, 3153600000, UINT64_C(1) << 40};
    return PICK(edges) + draw(3) - 1;
}

/* A string of a size at or next to one of the limits, sometimes with an unusual character. */
static struct span edge_text(char text[TEXT_MAX])
{
    static const size_t sizes[] = {1, 1, 8, 16, 32, 40, 64, 96, 255};
    static const char *const starts[] = {"", "", "http://", "HTTPS://h/", "file:///", "a/*", "*"};
    static const char unusual[] = "\0\t\x7f\xff @#?:/*.";
    const char *start = PICK(starts);
    size_t size = PICK(sizes) + draw(3) - 1;
    memset(text, 'a', TEXT_MAX);
    for (size_t i = 0; start[i] != '\0'; i++)
        text[i] = start[i];
    if (one_in(3))
        text[draw(size + 1)] = PICK(unusual);
    return SPAN(text, size);
}

static void pack_unusual_value(struct bytes *out)
{
    static const struct span others[] = {
        {(const uint8_t *)"\xc0", 1},     {(const uint8_t *)"\xc2", 1},
        {(const uint8_t *)"\xc3", 1},     {(const uint8_t *)"\xff", 1},
        {(const uint8_t *)"\xd0\x05", 2}, {(const uint8_t *)"\x91\x01", 2},
        {(const uint8_t *)"\x80", 1},     {(const uint8_t *)"\xd4\x01\x01", 3},
    };
    char text[TEXT_MAX];
    uint64_t choice = draw(8);
    if (choice < 2)
        bytes_append_span(out, PICK(others));
    else if (choice < 4)
        wire_pack_u64(out, edge_number());
    else if (choice < 5)
        wire_pack_bin(out, edge_text(text));
    else
        wire_pack_text(out, edge_text(text));
}

/* Returns false if the field is not a string. */
static bool draw_text(struct span field, char text[TEXT_MAX])
{
    uint64_t key = draw(key_count);
    uint8_t public_key[KEY_SIZE] = {[0] = (uint8_t)draw(200), [31] = (uint8_t)draw(2)};
    if (span_is(field, "name"))
        snprintf(text, TEXT_MAX, "c%" PRIu64 ".%" PRIu64, key / 100, key);
    else if (span_is(field, "tag") || span_is(field, "scope"))
        snprintf(text, TEXT_MAX, "t%" PRIu64 "%s", key / 2, key % 2 ? "/*" : "");
    else if (span_is(field, "secret") || span_is(field, "by"))
        snprintf(text, TEXT_MAX, "%.*s", (int)draw(4), "abc");
    else if (span_is(field, "url"))
        snprintf(text, TEXT_MAX, "http://localhost/%" PRIu64, key);
    else if (span_is(field, "history"))
        snprintf(text, TEXT_MAX, "%016x", HISTORY + one_in(20));
    else if (span_is(field, "key"))
        keys_print(public_key, text);
    else
        return false;
    return true;
}

static void pack_value(struct span field, uint64_t now_s, struct bytes *out)
{
    char text[TEXT_MAX];
    uint8_t binary[HASH_SIZE] = {0};
    save_u64(binary, draw(key_count));
    if (one_in(15))
        pack_unusual_value(out);
    else if (draw_text(field, text))
        wire_pack_text(out, SPAN_TEXT(text));
    else if (span_is(field, "writer"))
        wire_pack_bin(out, SPAN(binary, REVOCATION_WRITER_SIZE));
    else if (span_is(field, "sha256") || span_is(field, "hash"))
        wire_pack_bin(out, SPAN(binary, HASH_SIZE));
    else if (span_is(field, "move"))
        wire_pack_bool(out, one_in(2));
    else if (span_is(field, "until"))
        wire_pack_u64(out, now_s - 5 + draw(one_in(2) ? 20 : 400000));
    else if (span_is(field, "operator") || span_is(field, "on_failure"))
        wire_pack_u64(out, draw(2));
    else if (span_is(field, "after") || span_is(field, "newest") || span_is(field, "drop") ||
             span_is(field, "end"))
        wire_pack_u64(out, draw(3) * 300);
    else
        wire_pack_u64(out, one_in(6) ? 0 : draw(LAST_ID + 100));
}

/* A name in its long form is another key to wire_check(), so a field can occur twice. */
static void pack_name(struct span name, bool is_long, struct bytes *out)
{
    const uint8_t head[] = {0xd9, (uint8_t)name.size};
    if (is_long) {
        bytes_append(out, head, sizeof head);
        bytes_append_span(out, name);
    } else if (one_in(200)) {
        wire_pack_bin(out, name);
    } else {
        wire_pack_text(out, name);
    }
}

static void corrupt(struct bytes *body)
{
    uint64_t choice = draw(3);
    if (choice == 0)
        body->data[draw(body->size)] = (uint8_t)draw(256);
    else if (choice == 1)
        body->size = draw(body->size);
    else
        pack_unusual_value(body);
}

static void draw_body(const struct subject *subject, uint64_t now_s, struct bytes *body)
{
    static const char *const foreign[] = {"until", "acked", "name", "move", "start", "unknown", ""};
    const char *const *form = PICK(subject->forms);
    const char *fields[16];
    uint32_t count = 0;
    uint64_t omit_one_in = one_in(3) ? 3 : 100;
    for (; *form != NULL; form++)
        if (!one_in(omit_one_in))
            fields[count++] = *form;
    if (one_in(40))
        fields[count++] = PICK(foreign);
    for (uint32_t i = count; i > 1; i--) {
        uint64_t other = draw(i);
        const char *field = fields[other];
        fields[other] = fields[i - 1];
        fields[i - 1] = field;
    }
    uint32_t repeated = count > 0 && one_in(10);
    bytes_clear(body);
    wire_pack_map(body, count + repeated);
    for (uint32_t i = 0; i < count + repeated; i++) {
        struct span field = SPAN_TEXT(fields[i < count ? i : draw(count)]);
        pack_name(field, i == count && !one_in(5), body);
        pack_value(field, now_s, body);
    }
    if (one_in(20))
        corrupt(body);
}

/* ---- comparing ------------------------------------------------------------------------------- */

static union {
    ROW_TABLES(TABLE_MEMBER, TABLE_MEMBER, TABLE_MEMBER)
} old_rows, new_rows, old_loaded, new_loaded;

static struct bytes current_body, old_bytes, new_bytes;

static void expect(bool holds, const char *condition, int line)
{
    if (holds)
        return;
    printf("compare.c:%d: not true: %s\nbody:", line, condition);
    for (size_t i = 0; i < current_body.size; i++)
        printf(" %02x", current_body.data[i]);
    printf("\n");
    exit(1);
}

#define EXPECT(condition) expect(condition, #condition, __LINE__)

static bool is_same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Compares old_bytes with new_bytes, and clears both. */
static bool take_same_bytes(void)
{
    bool is_same = span_equal(bytes_span(&old_bytes), bytes_span(&new_bytes));
    bytes_clear(&old_bytes);
    bytes_clear(&new_bytes);
    return is_same;
}

static void compare_encodings(const struct subject *subject, struct span owner)
{
    const struct table_def *def = subject->def;
    size_t size = def->count_offset + sizeof(uint64_t);
    struct span saved = table_save(def, &new_rows);
    EXPECT(memcmp((const char *)&old_rows, (const char *)&new_rows, size) == 0);
    if (subject->encode != NULL) {
        subject->encode(&old_rows, &old_bytes);
        table_encode(def, &new_rows, &new_bytes);
    } else if (def == &consumers_table) {
        old_consumers_encode(&old_rows, owner, &old_bytes);
        kit_list_consumers(&new_rows.consumers, owner, &new_bytes);
    }
    EXPECT(take_same_bytes());
    if (one_in(2))
        saved.size = one_in(2) ? draw(saved.size + 1) : size - sizeof(uint64_t) + def->row_size;
    EXPECT(subject->load(saved, &old_loaded) == table_load(def, &new_loaded, saved));
    EXPECT(memcmp((const char *)&old_loaded, (const char *)&new_loaded, size) == 0);
}

static void compare_queries(const struct table_def *def, const struct table_context *log)
{
    uint8_t key[KEY_SIZE] = {0};
    save_u64(key, draw(key_count));
    if (def == &holders_table && one_in(500)) {
        old_holders_cut(&old_rows, log->first_id * 3);
        holders_cut(&new_rows.holders, log->first_id * 3);
    }
    if (def == &holders_table)
        EXPECT(old_holders_floor(&old_rows, log->ts) == holders_floor(&new_rows.holders, log->ts));
    if (def == &revocations_table)
        EXPECT(old_revocations_has(&old_rows, key) == revocations_has(&new_rows.revocations, key));
    if (def == &consumers_table || def == &checkpoints_table) {
        uint64_t floor = def == &consumers_table
                             ? old_consumers_floor(&old_rows, log->ts, log->first_id)
                             : old_checkpoints_floor(&old_rows, log->ts, log->first_id);
        EXPECT(floor == def->first_needed(&new_rows, log->ts, log->first_id));
    }
}

static enum err compare_entry(const struct subject *subject, const struct table_context *log)
{
    const struct table_def *def = subject->def;
    struct span body = bytes_span(&current_body);
    const char *old_detail = NULL, *new_detail = NULL;
    enum err err = subject->check(body, &old_detail);
    EXPECT(err == table_check(def, body, &new_detail));
    EXPECT(err == ERR_NONE || is_same_text(old_detail, new_detail));
    err = old_apply(def->kind, &old_rows, body, log);
    EXPECT(err == table_apply(def, &new_rows, body, log));
    compare_queries(def, log);
    EXPECT(span_equal(subject->save(&old_rows), table_save(def, &new_rows)));
    if (one_in(100))
        compare_encodings(subject, log->owner);
    return err;
}

/* Phases with few keys, in which rows are changed and removed, alternate with phases in which the
 * table fills up. */
static void compare_table(const struct subject *subject, uint64_t bodies)
{
    static const char *const owners[] = {"", "", "", "c0", "c1"};
    const struct table_def *def = subject->def;
    uint64_t results[ERR_COUNT] = {0}, full = 0;
    for (uint64_t i = 0; i < bodies; i++) {
        if (i % 50000 == 0) {
            memset(&old_rows, 0, sizeof old_rows);
            memset(&new_rows, 0, sizeof new_rows);
        }
        const char *owner = PICK(owners);
        const struct table_context log = {.ts = (100 + i) * TABLE_NS_PER_S + draw(2),
                                          .first_id = 1 + draw(60),
                                          .last_id = LAST_ID,
                                          .history = HISTORY,
                                          .owner = SPAN_TEXT(owner)};
        key_count = i % 50000 < 10000 ? 8 : def->rows_max * 4;
        draw_body(subject, 100 + i, &current_body);
        results[compare_entry(subject, &log)]++;
        full += table_save(def, &new_rows).size == def->rows_max * def->row_size;
    }
    printf("%s: %" PRIu64 " bodies, %" PRIu64 " at a full table;", subject->name, bodies, full);
    for (enum err err = 0; err < ERR_COUNT; err++) {
        EXPECT(is_same_text(subject->explain(err), table_explain(def, err)));
        if (results[err] > 0)
            printf(" %s %" PRIu64, err == ERR_NONE ? "applied" : err_name(err), results[err]);
    }
    printf("\n");
}

static void compare_body_encoders(void)
{
    char buffers[4][TEXT_MAX];
    struct span texts[4];
    uint64_t numbers[3];
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        texts[i] = i > 0 && one_in(3) ? (struct span){0} : edge_text(buffers[i]);
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        numbers[i] = one_in(3) ? TABLE_UNCHANGED : edge_number();
    const struct clients_target client = {texts[0], texts[1], numbers[0], numbers[1], numbers[2]};
    const struct consumer_report place = {texts[0],   texts[1],  numbers[0] % TABLE_UNCHANGED,
                                          numbers[1], one_in(2), .prefix = {0}};
    const struct validator_change change = {texts[0],   texts[1],   texts[2],     texts[3],
                                            numbers[0], numbers[1], .prefix = {0}};
    const struct revocation revocation = {{(uint8_t)draw(256)}, numbers[0]};
#define BOTH(function, ...)                  \
    old_##function(__VA_ARGS__, &old_bytes); \
    function(__VA_ARGS__, &new_bytes);       \
    EXPECT(take_same_bytes())
    BOTH(holders_encode_body, texts[0], numbers[0], numbers[1]);
    BOTH(rules_encode_body, texts[0], numbers[0], numbers[1], numbers[2]);
    BOTH(clients_encode_body, &client);
    old_consumers_encode_body(&place, &old_bytes);
    consumer_reports_encode(&place, &new_bytes);
    EXPECT(take_same_bytes());
    BOTH(validators_encode_body, &change);
    BOTH(revocations_encode_body, &revocation);
}

/* clang-format off */
#define SUBJECT(name) \
    #name, &name##_table, old_##name##_check, old_##name##_explain, old_##name##_save, old_##name##_load
#define MOSTLY(key, ...) {{key}, {key, __VA_ARGS__}, {key, __VA_ARGS__}, {key, __VA_ARGS__}}

static const struct subject subjects[] = {
    {SUBJECT(holders), old_holders_encode, MOSTLY("name", "from", "for_s")},
    {SUBJECT(rules), old_rules_encode, MOSTLY("tag", "keep_s", "changes_s", "bytes_s")},
    {SUBJECT(clients), old_clients_encode, MOSTLY("name", "key", "changes_s", "bytes_s", "operator")},
    {SUBJECT(consumers), NULL, MOSTLY("name", "position", "history", "hold_s", "move")},
    {SUBJECT(validators), old_validators_encode,
     MOSTLY("name", "url", "tag", "secret", "timeout_ms", "on_failure")},
    {SUBJECT(revocations), old_revocations_encode, MOSTLY("writer", "until")},
    {SUBJECT(checkpoints), NULL,
     {{"scope", "drop"},
      {"scope", "start", "after", "by", "takeover_s", "hold_s"},
      {"scope", "start", "after", "by", "takeover_s", "hold_s"},
      {"scope", "end", "by", "history", "newest", "url", "bytes", "rows", "sha256", "hash", "hold_s"}}},
};
/* clang-format on */

int main(int argc, char **argv)
{
    if (argc != 3) {
        fprintf(stderr, "usage: compare BODIES SEED\n");
        return 2;
    }
    uint64_t bodies = strtoull(argv[1], NULL, 10);
    random_state = strtoull(argv[2], NULL, 10);
    for (size_t i = 0; i < COUNT_OF(subjects); i++)
        compare_table(&subjects[i], bodies);
    for (uint64_t i = 0; i < bodies; i++)
        compare_body_encoders();
    printf("encoders: %" PRIu64 " bodies of each table\nno differences\n", bodies);
    return 0;
}
