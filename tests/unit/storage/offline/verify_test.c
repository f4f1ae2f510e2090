/* What verify says of the files of a log: it is held to what each of them claims. */
#include "storage/state/state_damage.h"
#include "storage/state/state_tables.h"
#include "storage/offline/verify.h"
#include "tests/kit/disk_kit.h"
#include "tests/kit/journal_kit.h"
#include "tests/kit/log_kit.h"

#include <sys/mount.h>

enum { PUT_BYTES = SEGMENT_BYTES_MAX / 64 * 3, PUTS = 23 }; /* 22 fill a file */

static struct high_water high; /* what is said to be durable */

/* The faults of log and state in `dir`, the first in `first`. */
static uint64_t faults_of(const char *dir, char first[512])
{
    const uint8_t key[HASH_KEY_SIZE] = {1};
    struct verify verify = {.data = dir, .home = (char *)(uintptr_t)dir, .high = high};
    apply_open(&verify.apply, key);
    verify_open_state(&verify);
    CHECK(segment_dir_open(&verify.dir, dir) == ERR_NONE);
    verify_log(&verify);
    verify_state(&verify);
    state_close(&verify.state);
    memcpy(first, verify.first, sizeof verify.first);
    apply_close(&verify.apply);
    pending_outcomes_close(&verify.pending);
    bytes_close(&verify.effects);
    segment_dir_close(&verify.dir);
    return verify.faults;
}

static void expect_fault(const char *dir, const char *words)
{
    char first[512];
    CHECK(faults_of(dir, first) == 1);
    if (strstr(first, words) == NULL)
        fail_msg("\"%s\" is not in \"%s\"", words, first);
}

static void expect_none(const char *dir)
{
    char first[512] = "";
    if (faults_of(dir, first) != 0)
        fail_msg("%s", first);
}

static struct bench *two_files(void)
{
    struct bench *bench = bench_make();
    struct log_kit log = {.term = 9, .ts = 1};
    char *text = bytes_zeroed(1, PUT_BYTES + 1);
    memset(text, 'x', PUT_BYTES);
    kit_bootstrap(&log);
    for (uint32_t i = 0; i < PUTS; i++)
        kit_put(&log, i + 1, 1, 1, "some", text);
    CHECK(write_all(&bench->journal, bytes_span(&log.records)) == ERR_NONE);
    CHECK(files(bench) == 2);
    bytes_free(text);
    kit_close(&log);
    return bench;
}

TEST(a_file_says_what_it_goes_on_from)
{
    struct bench *bench = two_files();
    struct segment *second = journal_newest(&bench->journal);
    expect_none(bench->kit.dir);
    CHECK(store_run(&second->store, "UPDATE base SET idx = idx + 1") == ERR_NONE);
    expect_fault(bench->kit.dir, "it does not record which state it continues from: E_CORRUPT");
    CHECK(store_run(&second->store, "DELETE FROM base") == ERR_NONE);
    expect_fault(bench->kit.dir, "it does not record which state it continues from: E_NOT_FOUND");
    CHECK(journal_write_base(&bench->journal, second->first - 2, second) == ERR_NONE);
    expect_fault(bench->kit.dir, "it does not continue from the state that it records");
    CHECK(journal_write_base(&bench->journal, second->first - 1, second) == ERR_NONE);
    expect_none(bench->kit.dir);
    bench_drop(bench);
}

TEST(a_file_goes_on_from_the_entry_before_it_and_no_other)
{
    struct bench *bench = two_files();
    SCOPED(segment_base) base = {0};
    struct segment *second = journal_newest(&bench->journal);
    CHECK(segment_read_base(second, &base) == ERR_NONE);
    base.term--;
    CHECK(segment_write_base(second, &base) == ERR_NONE);
    expect_fault(bench->kit.dir, "it does not continue from the state that it records");
    base.term++;
    base.hash[0] ^= 1;
    CHECK(segment_write_base(second, &base) == ERR_NONE);
    expect_fault(bench->kit.dir, "it does not continue from the state that it records");
    bench_drop(bench);
}

TEST(a_log_that_was_cut_goes_on_from_what_its_first_file_says)
{
    struct bench *bench = two_files();
    SCOPED(segment_base) base = {0};
    struct segment *second = journal_newest(&bench->journal);
    CHECK(unlink(bench->journal.writers[0]->store.path) == 0);
    write_state(&bench->kit, second->first, second->first);
    expect_none(bench->kit.dir);
    CHECK(segment_read_base(second, &base) == ERR_NONE);
    base.hash[0] ^= 1;
    CHECK(segment_write_base(second, &base) == ERR_NONE);
    expect_fault(bench->kit.dir,
                 "log entry 24 does not follow the previous entry: the hashes differ");
    bench_drop(bench);
}

TEST(a_log_begins_where_the_state_says_that_it_was_cut)
{
    struct bench *bench = two_files();
    uint64_t first = journal_newest(&bench->journal)->first;
    CHECK(unlink(bench->journal.writers[0]->store.path) == 0);
    expect_fault(bench->kit.dir, "it is missing, and the log that it was built from was trimmed");
    write_state(&bench->kit, first, first - 1);
    expect_fault(bench->kit.dir, "were trimmed");
    write_state(&bench->kit, first, first);
    expect_none(bench->kit.dir);
    CHECK(state_damage_mark(kit_path(&bench->kit, "state.db")) == ERR_NONE);
    expect_fault(bench->kit.dir, "the node found it corrupt");
    bench_drop(bench);
}

/* A node was killed while a file left WAL mode: a journal waits beside it. */
TEST(a_file_whose_sealing_was_cut_off_is_sound)
{
    struct bench *bench = two_files();
    struct segment first = {0};
    char path[512];
    snprintf(path, sizeof path, "%s", bench->journal.writers[0]->store.path);
    CHECK(segment_open(&first, path) == ERR_NONE);
    bench_shut(bench);
    CHECK(segment_seal(&first) == ERR_NONE);
    kit_shell("head -c 4608 /dev/urandom > %s-journal%s", path, "");
    expect_none(bench->kit.dir);
    kit_drop(&bench->kit);
    bytes_free(bench);
}

TEST(what_was_durable_is_there_with_the_same_term)
{
    struct bench *bench = two_files();
    high = (struct high_water){5, 9};
    expect_none(bench->kit.dir);
    high.term = 8;
    expect_fault(bench->kit.dir, "log entry 5 was durable with another term");
    high = (struct high_water){0};
    bench_drop(bench);
}

/* state.db is not synced at each commit, so a power cut may take some pages of its WAL. */
TEST(a_state_is_sound_after_a_power_cut)
{
    struct bench *bench = two_files();
    const uint64_t first = journal_newest(&bench->journal)->first;
    const char *dir = bench->kit.dir;
    SCOPED(state) state = {0};
    CHECK(unlink(bench->journal.writers[0]->store.path) == 0);
    write_state(&bench->kit, first, first);
    CHECK(state_open(&state, kit_path(&bench->kit, "state.db")) == ERR_NONE);
    for (uint32_t i = 0; i < 4; i++)
        CHECK(store_run(&state.store, "UPDATE mark SET applied = applied") == ERR_NONE);
    kit_shell("cd %s%s && mkdir cut && cp state.db state.db-wal cut", dir, "");
    state_close(&state);
    kit_shell("cd %s%s && mv cut/* . && rm -f state.db-shm", dir, "");
    kit_flip(kit_path(&bench->kit, "state.db-wal"), 32 + 24 + 4096 + 24);
    expect_none(dir);
    bench_drop(bench);
}

/* A disk that fails is often mounted again for reading only. */
TEST(a_node_on_a_read_only_disk_is_sound)
{
    kit_needs_mount();
    struct bench *bench = two_files();
    char *dir = bench->kit.dir, *argv[] = {"changeagent-storage", "verify", dir};
    bench_shut(bench);
    CHECK(mount(dir, dir, NULL, MS_BIND, NULL) == 0);
    CHECK(mount(NULL, dir, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL) == 0);
    int code = verify_main(COUNT_OF(argv), argv);
    CHECK(umount2(dir, MNT_DETACH) == 0);
    CHECK(code == 0);
    kit_drop(&bench->kit);
    bytes_free(bench);
}

TEST(a_table_that_the_log_does_not_give_is_named)
{
    struct bench *bench = bench_make();
    struct log_kit log = {.term = 9, .ts = 1};
    struct apply *apply = bytes_zeroed(1, sizeof *apply);
    struct span rest, record;
    struct entry entry;
    SCOPED(bytes) effects = {0};
    SCOPED(state) state = {0};
    kit_bootstrap(&log);
    kit_noop(&log);
    CHECK(write_all(&bench->journal, bytes_span(&log.records)) == ERR_NONE);
    apply_open(apply, (const uint8_t[HASH_KEY_SIZE]){1});
    for (rest = bytes_span(&log.records); entry_next(&rest, &record);)
        CHECK(entry_decode(record, &entry) == ERR_NONE &&
              apply_entry(apply, &entry, &(struct apply_source){0}, &effects) == ERR_NONE);
    CHECK(state_open(&state, kit_path(&bench->kit, "state.db")) == ERR_NONE);
    CHECK(state_begin(&state) == ERR_NONE && state_commit(&state, &apply->at, 0) == ERR_NONE);
    expect_none(bench->kit.dir);
    apply->tables.checkpoints.count = 1;
    CHECK(state_tables_write(&state.store, &apply->tables, APPLY_TABLE_CHECKPOINTS) == ERR_NONE);
    expect_fault(bench->kit.dir, "it differs from the result of applying the log");
    apply_close(apply);
    bytes_free(apply);
    kit_close(&log);
    bench_drop(bench);
}

TEST(damage_in_the_collection_is_named)
{
    struct bench *bench = two_files();
    const char *spoils[] = {"UPDATE keys SET id = 6", "UPDATE keys SET id = 5, key = x'00'"};
    const struct state_key row = {.id = 5, .row = SPAN_TEXT("a row")};
    const uint64_t first = journal_newest(&bench->journal)->first;
    CHECK(unlink(bench->journal.writers[0]->store.path) == 0); /* so nobody else has it */
    write_state(&bench->kit, first, first);
    SCOPED(state) state = {0};
    CHECK(state_open(&state, kit_path(&bench->kit, "state.db")) == ERR_NONE);
    CHECK(state_keys_put(&state.keys, SPAN_TEXT("a key"), &row) == ERR_NONE);
    expect_none(bench->kit.dir);
    for (size_t i = 0; i < COUNT_OF(spoils); i++) {
        CHECK(store_run(&state.store, spoils[i]) == ERR_NONE);
        expect_fault(bench->kit.dir, "a row of the collection is corrupt");
    }
    state_close(&state);
    bench_drop(bench);
}

TEST_MAIN()
