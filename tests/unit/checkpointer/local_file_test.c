#include "checkpointer/local_file.h"

#include "tests/kit/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[64];

static const char *path_of(const char *name)
{
    static char paths[16][128];
    static unsigned next;
    char *path = paths[next++ % 16];
    snprintf(path, sizeof paths[0], "%s/%s", directory, name);
    return path;
}

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(path_of(name), "w");
    CHECK(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static int open_directory(void **state)
{
    strcpy(directory, "/tmp/local_file_XXXXXX");
    return mkdtemp(directory) != NULL ? 0 : -1;
}

static int close_directory(void **state)
{
    return rmdir(directory);
}

/* `printf abc | sha256sum` begins with this. */
static const uint8_t abc[] = {0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea};

TEST(a_copy_replaces_what_was_there_and_has_the_same_sum)
{
    uint8_t sha256[32];
    uint64_t bytes;
    write_file("from", "abc");
    write_file("to", "something that is longer");
    CHECK(local_file_copy(path_of("from"), path_of("to"), 0600) == ERR_NONE);
    CHECK(local_file_sum(path_of("to"), sha256, &bytes) == ERR_NONE && bytes == 3);
    CHECK(memcmp(sha256, abc, sizeof abc) == 0);
    CHECK(local_file_sum(path_of("nothing"), sha256, &bytes) == ERR_NOT_FOUND);
    CHECK(local_file_copy(path_of("nothing"), path_of("to"), 0600) == ERR_NOT_FOUND);
    CHECK(local_file_sync(path_of("to")) == ERR_NONE);
    local_file_remove_others(directory, NULL);
}

TEST(of_the_files_in_a_directory_one_is_kept)
{
    CHECK(local_file_make_parents(path_of("a/b/file")) == ERR_NONE);
    CHECK(local_file_make_parents(path_of("a/b/file")) == ERR_NONE);
    write_file("a/one", "1");
    write_file("a/other", "2");
    local_file_remove_others(path_of("a"), "one");
    CHECK(access(path_of("a/one"), F_OK) == 0 && access(path_of("a/other"), F_OK) != 0);
    CHECK(access(path_of("a/b"), F_OK) == 0);
    CHECK(local_file_make_parents(path_of("a/one/file")) == ERR_NONE); /* exists, as a file */
    CHECK(rmdir(path_of("a/b")) == 0 && unlink(path_of("a/one")) == 0 && rmdir(path_of("a")) == 0);
}

/* It may be a web server that is sending it. */
TEST(a_removed_file_stays_whole_for_who_reads_it)
{
    enum { BYTES = 20 << 20 };
    struct stat stat;
    write_file("large", "begin");
    CHECK(truncate(path_of("large"), BYTES) == 0);
    int reader = open(path_of("large"), O_RDONLY);
    CHECK(reader >= 0 && local_file_remove(path_of("large")));
    CHECK(fstat(reader, &stat) == 0 && stat.st_nlink == 0 && stat.st_size == BYTES);
    close(reader);
    write_file("large", "begin");
    CHECK(truncate(path_of("large"), BYTES) == 0 && link(path_of("large"), path_of("same")) == 0);
    CHECK(local_file_remove(path_of("large")) && !local_file_remove(path_of("large")));
    int other = open(path_of("same"), O_RDONLY);
    CHECK(fstat(other, &stat) == 0 && stat.st_size == BYTES);
    close(other);
    CHECK(local_file_remove(path_of("same")) && access(path_of("same"), F_OK) != 0);
}

int main(void)
{
    return tests_run(open_directory, close_directory);
}
