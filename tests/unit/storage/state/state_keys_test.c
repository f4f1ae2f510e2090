/* state_keys_test.c - one bit of a key is another: what stands there is found damaged, and no key
 * is taken for one that was never used. */
#include "common/log.h"
#include "storage/state/state_check.h"
#include "tests/kit/keys_kit.h"
#include "tests/kit/storage_kit.h"

enum {
    KEYS = 60,
    NAME_SIZE = 700, /* few to a page: the index has three levels */
    PAGES = 31,
    IN_PAGE = 24, /* bits that are flipped in each */
};

struct names {
    char text[KEYS][NAME_SIZE + 1];
};

static struct span name_of(const struct names *names, uint32_t number)
{
    return SPAN(names->text[number], NAME_SIZE);
}

static void fill(const struct kit *kit, struct names *names)
{
    SCOPED(state) state = {0};
    CHECK(state_open(&state, kit_path(kit, "state.db")) == ERR_NONE);
    CHECK(state_begin(&state) == ERR_NONE);
    for (uint32_t i = 0; i < KEYS; i++) {
        uint32_t number = i * 37 % KEYS; /* not in their order */
        memset(names->text[number], 'x', NAME_SIZE);
        memcpy(names->text[number], (char[]){'k', (char)('0' + number / 10), '0' + number % 10}, 3);
        struct state_key row = {.id = number + 1, .row = SPAN_TEXT("a row")};
        CHECK(state_keys_put(&state.keys, name_of(names, number), &row) == ERR_NONE);
    }
    CHECK(store_commit(&state.store) == ERR_NONE);
    CHECK(store_checkpoint(&state.store) == ERR_NONE);
    state_close(&state);
    kit_shell("rm %s/state.db-wal %s/state.db-shm", kit->dir, kit->dir);
}

/* Each key has its id, or is an error. Gives how many are. */
static uint32_t read_all(struct state *state, const struct names *names)
{
    struct state_key row;
    uint32_t damaged = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        enum err err = state_keys_read(&state->keys, name_of(names, i), &row);
        if (err == ERR_NONE && row.id != i + 1)
            fail_msg("key %u has the id %u", i, (unsigned)row.id);
        CHECK(err == ERR_NONE || err == ERR_CORRUPT);
        damaged += err != ERR_NONE;
    }
    return damaged;
}

/* From each key on all others follow, or an error does. */
static void scan_all(struct state *state, const struct names *names)
{
    struct state_key row;
    struct span key;
    for (uint32_t i = 0; i < KEYS; i++) {
        enum err err =
            state_keys_scan_begin(&state->keys, name_of(names, i), (struct state_keys_skip){0});
        for (uint32_t next = i; err == ERR_NONE; next++) {
            err = state_keys_scan_next(&state->keys, &key, &row);
            if (err != ERR_NONE || (key.size == 0 && next == KEYS))
                break;
            CHECK(row.id == next + 1);
        }
        state_keys_scan_end(&state->keys);
        CHECK(err == ERR_NONE || err == ERR_CORRUPT);
    }
}

TEST(a_key_that_cannot_be_found_is_no_key_that_was_never_used)
{
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    const char *path = kit_path(&kit, "state.db");
    fill(&kit, names);
    kit_shell("cp %s/state.db %s/whole", kit.dir, kit.dir);
    for (uint32_t i = 0; i < KEYS * 2; i++) {
        SCOPED(state) state = {0};
        kit_shell("cp %s/whole %s/state.db", kit.dir, kit.dir);
        CHECK(spoil_key(path, true, name_of(names, i / 2), i % 3, (uint8_t)(1 << i % 7)));
        CHECK(state_open_reader(&state, path) == ERR_NONE);
        CHECK(read_all(&state, names) > 0);
        scan_all(&state, names);
    }
    bytes_free(names);
    kit_drop(&kit);
}

static void flip(const char *path, long at, uint8_t bit)
{
    FILE *file = fopen(path, "r+b");
    CHECK(file != NULL && fseek(file, at, SEEK_SET) == 0);
    int byte = fgetc(file);
    CHECK(fseek(file, at, SEEK_SET) == 0 && fputc(byte ^ bit, file) != EOF);
    CHECK(fclose(file) == 0);
}

/* Of each page but that of the schema: most of its header, then some of what is in it. */
static long place_of(uint32_t number)
{
    uint32_t page = 1 + number / IN_PAGE, at = number % IN_PAGE;
    return (long)page * KEYS_PAGE + (at < 16 ? at : (at - 15) * 470 + page);
}

static enum err check_from(const char *path, struct state_check start)
{
    SCOPED(state) state = {0};
    SCOPED(state_check) check = start;
    bool done = false;
    enum err err = state_open_reader(&state, path);
    while (err == ERR_NONE && !done)
        err = state_check_step(&check, &state, &done);
    return err;
}

TEST(a_bit_that_is_another_is_found_or_hides_nothing)
{
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    const char *path = kit_path(&kit, "state.db");
    fill(&kit, names);
    uint32_t found = 0, passed = 0, unseen = 0;
    for (uint32_t i = 0; i < PAGES * IN_PAGE; i++) {
        SCOPED(state) state = {0};
        uint8_t bit = (uint8_t)(1 << (i + i / IN_PAGE) % 8);
        flip(path, place_of(i), bit);
        enum err err = state_check_file(path);
        CHECK(err == ERR_NONE || err == ERR_CORRUPT);
        found += err != ERR_NONE;
        unseen +=
            err != ERR_NONE && check_from(path, (struct state_check){.at_rest = true}) == ERR_NONE;
        CHECK(err == check_from(path, (struct state_check){.is_crossed = true}));
        if (err == ERR_NONE) {
            CHECK(state_open_reader(&state, path) == ERR_NONE);
            CHECK(read_all(&state, names) == 0);
            passed++;
        }
        state_close(&state);
        flip(path, place_of(i), bit);
    }
    CHECK(found > 100 && passed > 100 && unseen < 5);
    bytes_free(names);
    kit_drop(&kit);
}

static void run_sql(const char *path, const char *sql)
{
    sqlite3 *db;
    CHECK(sqlite3_open(path, &db) == SQLITE_OK);
    CHECK(sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK);
    CHECK(sqlite3_close(db) == SQLITE_OK);
}

static void expect_from_each_check(const char *path, enum err err)
{
    CHECK_NUMBER(state_check_file(path), err);
    CHECK_NUMBER(check_from(path, (struct state_check){0}), err);
    CHECK_NUMBER(check_from(path, (struct state_check){.at_rest = true}), err);
}

/* Changes the count of cells in each leaf that has keys. Returns the number of such leaves. */
static uint32_t spoil_each_leaf(const char *path)
{
    uint8_t page[KEYS_PAGE];
    uint32_t leaves = 0;
    FILE *file = fopen(path, "rb");
    for (long at = 0; fread(page, 1, sizeof page, file) == sizeof page; at += KEYS_PAGE) {
        if ((page[0] != 0x0a && page[0] != 0x0d) || !next_in(page, page, SPAN_TEXT("xxxxxxxx")))
            continue;
        uint8_t bits = page[4] ^ (page[4] - 1);
        flip(path, at + 4, bits);
        expect_from_each_check(path, ERR_CORRUPT);
        flip(path, at + 4, bits);
        leaves++;
    }
    CHECK(fclose(file) == 0);
    return leaves;
}

TEST(a_changed_or_lost_row_is_found_among_the_keys_and_among_the_tombstones)
{
    static const char *const tables[] = {"keys", "tombstones"};
    static const char *const spoils[] = {"id = id + 1", "removed = 1", "row = x'61'", "crc = 0"};
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    char path[256], sql[128];
    snprintf(path, sizeof path, "%s/state.db", kit.dir);
    fill(&kit, names);
    for (size_t table = 0; table < COUNT_OF(tables); table++) {
        if (table == 1)
            run_sql(path, "CREATE TABLE tombstones(key BLOB PRIMARY KEY, id, removed, row, crc);"
                          "INSERT INTO tombstones(rowid, key, id, removed, row, crc)"
                          " SELECT id, key, id, removed, row, crc FROM keys; DELETE FROM keys");
        run_sql(path, "VACUUM"); /* no free page keeps a copy of a key */
        expect_from_each_check(path, ERR_NONE);
        CHECK(spoil_each_leaf(path) > 20);
        kit_shell("cp %s/state.db %s/whole", kit.dir, kit.dir);
        for (size_t i = 0; i < 2 * COUNT_OF(spoils); i++) {
            snprintf(sql, sizeof sql, "UPDATE %s SET %s WHERE rowid = %d", tables[table],
                     spoils[i / 2], i % 2 == 0 ? 1 : KEYS);
            run_sql(path, sql);
            expect_from_each_check(path, ERR_CORRUPT);
            kit_shell("cp %s/whole %s/state.db", kit.dir, kit.dir);
        }
    }
    bytes_free(names);
    kit_drop(&kit);
}

struct visits {
    uint64_t ids; /* a bit for each */
    uint32_t count, per_call;
};

static enum err visit(void *owner, struct span key, const struct state_key *row)
{
    struct visits *visits = owner;
    CHECK(span_is(row->row, "a row"));
    visits->ids |= 1ull << (row->id - 1);
    CHECK(++visits->count <= 2 * KEYS);
    return visits->count % visits->per_call == 0 ? ERR_BUSY : ERR_NONE;
}

/* Returns true if the walk ends without an error, but has missed a key. */
static bool walk_misses_a_key(const char *path, uint32_t per_call)
{
    SCOPED(state) state = {0};
    struct stored_walk walk = {0};
    struct visits visits = {.per_call = per_call};
    enum err err = state_open_reader(&state, path);
    if (err == ERR_NONE)
        while ((err = key_reader_walk(&state.keys.rows, &walk, visit, &visits)) == ERR_BUSY)
            continue;
    CHECK(err == ERR_NONE || err == ERR_CORRUPT);
    return err == ERR_NONE && visits.ids != (1ull << KEYS) - 1;
}

/* A page whose count of cells is too low looks like one from which rows were deleted. */
TEST(a_walk_reports_a_flipped_bit_unless_only_the_check_can_find_it)
{
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    const char *path = kit_path(&kit, "state.db");
    fill(&kit, names);
    for (uint32_t i = 0; i < PAGES * 24; i++) {
        long at = i % 24 < 16 ? i % 24 : KEYS_PAGE - (i % 24 - 15); /* or the last cell */
        long place = (1 + i / 24) * KEYS_PAGE + at;
        for (uint8_t bit = 1; bit <= 16; bit *= 4) {
            flip(path, place, bit);
            if (walk_misses_a_key(path, 1 + i % 3) &&
                (at != 4 || state_check_file(path) == ERR_NONE))
                fail_msg("bit %u of byte %ld of page %u hides a key", bit, at, 1 + i / 24);
            flip(path, place, bit);
        }
    }
    bytes_free(names);
    kit_drop(&kit);
}

/* One bit of a record tells a BLOB from a TEXT with the same bytes, which no search would find. */
TEST(a_key_that_has_become_a_text_is_found_in_the_table_and_in_the_index)
{
    enum { TYPE = 12 + 2 * NAME_SIZE }; /* https://www.sqlite.org/fileformat2.html, 2.1 */
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    const char *path = kit_path(&kit, "state.db");
    fill(&kit, names);
    FILE *file = fopen(path, "rb");
    uint32_t found = 0;
    for (int before = 0, byte; (byte = fgetc(file)) != EOF; before = byte) {
        if (before != (0x80 | TYPE >> 7) || byte != (TYPE & 0x7f))
            continue;
        flip(path, ftell(file) - 1, 1);
        enum err err = state_check_file(path); /* it passes if this was a copy in free space */
        CHECK(err == check_from(path, (struct state_check){.is_crossed = true}));
        CHECK(err == check_from(path, (struct state_check){.at_rest = true}));
        found += err == ERR_CORRUPT;
        flip(path, ftell(file) - 1, 1);
    }
    CHECK_NUMBER(found, 2 * KEYS);
    CHECK(fclose(file) == 0);
    bytes_free(names);
    kit_drop(&kit);
}

/* Runs the SQL between the walks of the table and of the index. Returns true if the check then had
 * to compare them one by one. */
static bool is_crossed_after(const char *sql)
{
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    SCOPED(state) state = {0};
    SCOPED(state_check) check = {0};
    bool done = false, is_crossed = false;
    fill(&kit, names);
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    while (check.phase != STATE_CHECK_KEY_INDEX)
        CHECK(state_check_step(&check, &state, &done) == ERR_NONE);
    CHECK(store_run(&state.store, sql) == ERR_NONE);
    while (!done) {
        is_crossed = is_crossed || check.is_crossed;
        CHECK(state_check_step(&check, &state, &done) == ERR_NONE);
    }
    state_close(&state);
    bytes_free(names);
    kit_drop(&kit);
    return is_crossed;
}

TEST(only_a_key_that_is_removed_during_the_check_causes_random_reads)
{
    CHECK(!is_crossed_after("UPDATE keys SET id = id"));
    CHECK(!is_crossed_after("INSERT INTO keys VALUES(x'61', 99, 0, x'00', 0)"));
    CHECK(is_crossed_after("DELETE FROM keys WHERE rowid = 7"));
}

TEST(a_key_that_was_never_used_is_none)
{
    struct kit kit = kit_make();
    struct names *names = bytes_zeroed(1, sizeof *names);
    struct state_key row;
    SCOPED(state) state = {0};
    const char *path = kit_path(&kit, "state.db");
    fill(&kit, names);
    CHECK(state_open_reader(&state, path) == ERR_NONE);
    CHECK(read_all(&state, names) == 0);
    const char *others[] = {"a", "k", "k30", "k30y", "z"};
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        CHECK(state_keys_read(&state.keys, SPAN_TEXT(others[i]), &row) == ERR_NONE);
        CHECK(row.id == 0);
    }
    state_close(&state);
    bytes_free(names);
    kit_drop(&kit);
}

TEST(a_key_that_was_read_holds_up_no_checkpoint)
{
    struct kit kit = kit_make();
    SCOPED(state) state = {0};
    struct state_key row = {.id = 7, .row = SPAN_TEXT("a row")};
    CHECK(state_open(&state, kit_path(&kit, "state.db")) == ERR_NONE);
    CHECK(state_keys_put(&state.keys, SPAN_TEXT("a key"), &row) == ERR_NONE);
    CHECK(state_keys_read(&state.keys, SPAN_TEXT("a key"), &row) == ERR_NONE);
    CHECK(store_checkpoint(&state.store) == ERR_NONE);
    CHECK(row.id == 7 && span_is(row.row, "a row"));
    state_close(&state);
    kit_drop(&kit);
}

int main(void)
{
    log_open("statekeys-test", LOG_ERROR);
    return tests_run(NULL, NULL);
}
