/* journal_start_test.c - what a start makes of a log whose beginning, state, index or rows are gone
 * or damaged. */
#include "storage/file/file_digest.h"
#include "storage/index/index_file.h"
#include "tests/kit/journal_kit.h"
#include "tests/kit/index_kit.h"

#include <fcntl.h>

/* The first file went, as after a cut. */
static void lose_first_file(struct bench *bench)
{
    char path[512];
    snprintf(path, sizeof path, "%s", bench->journal.writers[0]->store.path);
    bench_shut(bench);
    CHECK(segment_remove(path) == ERR_NONE);
}

/* A file says what it goes on from: index, term, hash, and who votes. */
TEST(the_log_may_begin_at_any_file)
{
    struct bench *bench = bench_make();
    struct bytes records = {0}, configs = {0};
    uint8_t hash[HASH_SIZE], base[HASH_SIZE];
    uint64_t term;
    kit_add(&bench->kit, ENTRY_BOOTSTRAP, 1, 30, &records);
    CHECK(write_all(&bench->journal, bytes_span(&records)) == ERR_NONE);
    append(bench, 2 * BIGS_A_FILE + 2, 1, BIG - ENTRY_HEADER_SIZE);
    uint64_t joint = bench->journal.writers[0]->last;
    CHECK(journal_hash_at(&bench->journal, joint, base) == ERR_NONE);
    lose_first_file(bench);
    bench_open(bench);
    CHECK(bench->recovery.found.may_vote);
    CHECK(bench->recovery.found.first_index == joint + 1);
    check_end(bench, 2 * BIGS_A_FILE + 3);
    CHECK(journal_look_up(&bench->journal, joint, &term, hash) == ERR_NONE);
    CHECK(term == 1 && memcmp(hash, base, HASH_SIZE) == 0);
    CHECK(journal_hash_at(&bench->journal, joint - 1, hash) == ERR_TRUNCATED);
    CHECK(journal_configs(&bench->journal, &configs) == ERR_NONE);
    CHECK(configs.size > 0 && entry_index_of(bytes_span(&configs)) == 1);
    lose_first_file(bench); /* and once more: what it said was handed on */
    bench_open(bench);
    bytes_clear(&configs);
    CHECK(journal_configs(&bench->journal, &configs) == ERR_NONE);
    CHECK(configs.size > 0 && entry_index_of(bytes_span(&configs)) == 1);
    rewind_to(bench, bench->recovery.found.first_index);
    append(bench, 1, 2, 100); /* all that is left is replaced */
    bench_reopen(bench);
    check_end(bench, 2 * BIGS_A_FILE + 2);
    CHECK(bench->recovery.found.may_vote);
    bytes_close(&records);
    bytes_close(&configs);
    bench_drop(bench);
}

static void check_damaged(struct bench *bench)
{
    bench_open(bench);
    CHECK(!bench->recovery.found.may_vote);
    bench_drop(bench);
}

/* Files at the beginning that went by no cut: the state knows of none, or the file says nothing. */
TEST(a_beginning_that_is_lost_is_no_cut)
{
    struct bench *bench = bench_make();
    append(bench, BIGS_A_FILE + 2, 1, BIG - ENTRY_HEADER_SIZE);
    write_state(&bench->kit, BIGS_A_FILE + 2, BIGS_A_FILE); /* the joint is not covered */
    lose_first_file(bench);
    check_damaged(bench);

    bench = bench_make();
    append(bench, BIGS_A_FILE + 2, 1, BIG - ENTRY_HEADER_SIZE);
    CHECK(store_run(&bench->journal.writers[1]->store, "DELETE FROM base") == ERR_NONE);
    lose_first_file(bench);
    check_damaged(bench);

    bench = bench_make();
    append(bench, BIGS_A_FILE + 2, 1, BIG - ENTRY_HEADER_SIZE);
    CHECK(store_run(&bench->journal.writers[1]->store, "UPDATE base SET term = 2") == ERR_NONE);
    lose_first_file(bench);
    check_damaged(bench);
}

/* After a cut the log cannot make a lost state anew: the node keeps log and vote, and says so. */
TEST(a_state_that_is_lost_after_a_cut_costs_no_vote)
{
    struct bench *bench = bench_make();
    append(bench, BIGS_A_FILE + 2, 1, BIG - ENTRY_HEADER_SIZE);
    lose_first_file(bench);
    bench_open(bench);
    uint64_t first = bench->recovery.found.first_index;
    CHECK(first > 1);
    CHECK(bench->recovery.found.may_vote);
    CHECK(bench->recovery.found.state_lost);
    CHECK(bench->recovery.found.applied_index == first - 1); /* what was cut was committed */
    CHECK(bench->journal.last_index == BIGS_A_FILE + 2);
    bench_drop(bench);
    bench = bench_make();
    append(bench, 5, 1, 100);
    bench_reopen(bench);
    CHECK(!bench->recovery.found.state_lost); /* nothing was cut: the log makes it */
    bench_drop(bench);
}

/* The node died while a segment that was cut was removed. */
TEST(what_is_left_of_a_cut_segment_is_swept)
{
    struct bench *bench = bench_make();
    append(bench, 1, 1, 20);
    kit_shell("touch %s/log/00000007-0123456789abcdef.db.index%s", bench->kit.dir, "");
    kit_shell("touch %s/log/00000007-0123456789abcdef.db.cut%s", bench->kit.dir, "");
    bench_reopen(bench);
    CHECK(access(kit_path(&bench->kit, "log/00000007-0123456789abcdef.db.index"), F_OK) != 0);
    CHECK(access(kit_path(&bench->kit, "log/00000007-0123456789abcdef.db.cut"), F_OK) != 0);
    check_end(bench, 1);
    bench_drop(bench);
}

static void path_of(const struct bench *bench, uint32_t writer, char path[512])
{
    snprintf(path, 512, "%s", bench->journal.writers[writer]->store.path);
}

/* Three files: record 1 and sixteen large ones, sixteen more, two. */
static struct bench *bench_of_three(void)
{
    struct bench *bench = bench_make();
    struct bytes records = {0};
    kit_add(&bench->kit, ENTRY_BOOTSTRAP, 1, 30, &records);
    CHECK(write_all(&bench->journal, bytes_span(&records)) == ERR_NONE);
    append_bigs(bench, 2 * BIGS_A_FILE + 2);
    CHECK(bench->journal.writer_count == 3);
    bytes_close(&records);
    return bench;
}

/* What was acknowledged is not there any more: wherever it was, while it was not sealed (I18). */
TEST(damage_in_any_file_that_is_not_sealed_is_found_by_a_start)
{
    struct bench *bench = bench_of_three();
    char path[512];
    path_of(bench, 1, path);
    bench_shut(bench);
    kit_flip(path, 5 * BIG / 2 + 2000);
    bench_open(bench);
    CHECK(!bench->recovery.found.may_vote);
    CHECK(bench->journal.last_index > BIGS_A_FILE + 1);
    CHECK(bench->journal.last_index < 2 * BIGS_A_FILE + 1);
    CHECK(files(bench) == 2 && bench->journal.writer_count == 2);
    bench_reopen(bench);
    CHECK(!bench->recovery.found.may_vote);
    bench_drop(bench);
}

/* A page that leads nowhere: not even what is before it can be kept. */
TEST(a_file_that_cannot_be_cut_is_given_up_as_a_whole)
{
    struct bench *bench = bench_of_three();
    char path[512];
    path_of(bench, 1, path);
    bench_shut(bench);
    kit_flip(path, 5 * BIG / 2);
    bench_open(bench);
    CHECK(!bench->recovery.found.may_vote);
    CHECK(bench->journal.last_index == BIGS_A_FILE + 1);
    CHECK(files(bench) == 1);
    bench_reopen(bench);
    CHECK(bench->journal.last_index == BIGS_A_FILE + 1);
    bench_drop(bench);
}

/* What the first of three files is, as it lies there now. */
static void write_index(const char *path)
{
    static const uint8_t zeros[HASH_SIZE];
    SCOPED(index_summary) seal = {.first_index = 1, .last_index = BIGS_A_FILE + 1};
    struct segment_index index = {0};
    segment_index_open(&index, 1, zeros);
    CHECK(file_digest_of(path, DIGEST_SIZE, &seal.file, NULL) == ERR_NONE);
    CHECK(kit_write_index(path, &index, &seal) == ERR_NONE);
    segment_index_close(&index);
}

static void seal_first(struct bench *bench, char path[512])
{
    struct segment segment = {0};
    path_of(bench, 0, path);
    bench_shut(bench);
    CHECK(segment_open(&segment, path) == ERR_NONE);
    CHECK(segment_seal(&segment) == ERR_NONE);
    write_index(path);
}

static void write_at(const char *path, long at, size_t size, uint8_t byte)
{
    FILE *file = fopen(path, "r+b");
    CHECK(file != NULL && fseek(file, at, SEEK_SET) == 0);
    for (size_t i = 0; i < size; i++)
        CHECK(fputc(byte, file) == byte);
    CHECK(fclose(file) == 0);
}

/* A sealed file that cannot be read costs no vote: the files around it say what it was. */
static void check_bridged(struct bench *bench)
{
    struct bytes configs = {0};
    bench_open(bench);
    CHECK(bench->recovery.found.may_vote);
    CHECK(bench->recovery.found.segment_count == 3);
    CHECK(bench->recovery.found.segments[0].damaged);
    CHECK(bench->recovery.found.segments[0].last == BIGS_A_FILE + 1);
    check_end(bench, 2 * BIGS_A_FILE + 3);
    CHECK(journal_configs(&bench->journal, &configs) == ERR_NONE);
    CHECK(configs.size > 0 && entry_index_of(bytes_span(&configs)) == 1);
    bytes_close(&configs);
}

TEST(a_sealed_file_that_cannot_be_read_keeps_its_place)
{
    struct bench *bench = bench_of_three();
    char path[512];
    seal_first(bench, path);
    kit_flip(path, 3);
    check_bridged(bench);
    bench_shut(bench);
    CHECK(index_file_remove(path) == ERR_NONE); /* without its index nobody knows what it was */
    bench_open(bench);
    CHECK(!bench->recovery.found.may_vote);
    bench_drop(bench);
}

/* What a header says of journal, version or kind is not believed before the digest fits. */
TEST(a_sealed_file_with_a_rotten_header_keeps_its_place)
{
    static const struct {
        long at;
        size_t size;
        uint8_t byte;
    } rots[] = {
        {19, 1, 5},    /* the journal mode */
        {63, 1, 0},    /* version 0 */
        {63, 1, 0x81}, /* a newer version */
        {68, 4, 0},    /* nobody's */
        {0, 4096, 0},  /* all of the first page */
    };
    struct bench *bench = bench_of_three();
    char path[512];
    uint8_t page[4096];
    seal_first(bench, path);
    int fd = open(path, O_RDWR);
    CHECK(fd >= 0 && pread(fd, page, sizeof page, 0) == sizeof page);
    for (size_t i = 0; i < COUNT_OF(rots); i++) {
        write_at(path, rots[i].at, rots[i].size, rots[i].byte);
        check_bridged(bench);
        bench_shut(bench);
        CHECK(pwrite(fd, page, sizeof page, 0) == sizeof page);
    }
    close(fd);
    bench_open(bench);
    CHECK(!bench->recovery.found.segments[0].damaged);
    bench_drop(bench);
}

TEST(a_sealed_file_of_a_newer_version_is_no_damage)
{
    struct bench *bench = bench_of_three();
    SCOPED(recovery) recovery = {0};
    char path[512];
    seal_first(bench, path);
    write_at(path, 63, 1, 0x81);
    write_index(path);
    CHECK(recovery_run(&recovery, bench->kit.dir) == ERR_VERSION);
    recovery_close(&recovery);
    kit_drop(&bench->kit);
    bytes_free(bench);
}

TEST(a_segment_that_continues_another_log_is_damage)
{
    struct bench *bench = bench_make();
    append(bench, 3, 1, 50);
    journal_newest(&bench->journal)->has_ended = true;
    bench->kit.hash[0] ^= 1;
    append(bench, 3, 1, 50);
    CHECK(files(bench) == 2);
    bench_reopen(bench);
    CHECK(!bench->recovery.found.may_vote && bench->journal.last_index == 3);
    bench_drop(bench);
}

TEST_MAIN()
