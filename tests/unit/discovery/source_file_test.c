/* source_file_test.c - a file that is missing, filled, full of nonsense. */
#include "discovery/source_file.h"

#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <string.h>

static char path[64];

static void fill(const char *text)
{
    FILE *out = fopen(path, "w");
    CHECK(out != NULL);
    fputs(text, out);
    fclose(out);
}

static int set_up(void **state)
{
    snprintf(path, sizeof path, "/tmp/source_file_test.XXXXXX");
    int fd = mkstemp(path);
    close(fd);
    unlink(path);
    return 0;
}

static int tear_down(void **state)
{
    unlink(path);
    return 0;
}

TEST(a_missing_file_is_empty_and_may_come_later)
{
    SCOPED(source_file) file = {.path = path};
    struct found_server server;
    uint32_t line = 0;
    CHECK(source_file_poll(&file)); /* the first look always counts */
    struct span rest = bytes_span(&file.content);
    CHECK(!source_file_next(&file, &rest, &line, &server));
    CHECK(!source_file_poll(&file));
    fill("tcp://a:1\n");
    CHECK(source_file_poll(&file));
    rest = bytes_span(&file.content);
    CHECK(source_file_next(&file, &rest, &line, &server));
    CHECK(strcmp(server.text, "tcp://a:1") == 0);
    unlink(path);
    CHECK(source_file_poll(&file));
    CHECK(file.content.size == 0);
}

TEST(a_change_of_the_same_size_is_seen)
{
    SCOPED(source_file) file = {.path = path};
    fill("tcp://a:1\n");
    CHECK(source_file_poll(&file));
    fill("tcp://a:2\n");
    CHECK(source_file_poll(&file));
}

TEST(nonsense_is_skipped_and_lines_are_counted)
{
    SCOPED(source_file) file = {.path = path};
    struct found_server server;
    uint32_t line = 0;
    fill("# servers\n\n  tcp://a:1 \r\n\x01\xff nonsense\ntcp://b:2");
    CHECK(source_file_poll(&file));
    struct span rest = bytes_span(&file.content);
    CHECK(source_file_next(&file, &rest, &line, &server));
    CHECK(strcmp(server.text, "tcp://a:1") == 0);
    CHECK(line == 3);
    CHECK(source_file_next(&file, &rest, &line, &server));
    CHECK(strcmp(server.text, "tcp://b:2") == 0);
    CHECK(line == 5);
    CHECK(!source_file_next(&file, &rest, &line, &server));
}

TEST(lines_may_end_in_cr_alone)
{
    SCOPED(source_file) file = {.path = path};
    struct found_server server;
    uint32_t line = 0;
    fill("# servers\rtcp://a:1\r\rtcp://b:2\r");
    CHECK(source_file_poll(&file));
    struct span rest = bytes_span(&file.content);
    CHECK(source_file_next(&file, &rest, &line, &server) && line == 2);
    CHECK(source_file_next(&file, &rest, &line, &server) && line == 4);
    CHECK(strcmp(server.text, "tcp://b:2") == 0 && rest.size == 0);
}

TEST(a_huge_file_is_cut)
{
    SCOPED(source_file) file = {.path = path};
    FILE *out = fopen(path, "w");
    for (int i = 0; i < 3 * SOURCE_FILE_MAX; i++)
        fputc('x', out);
    fclose(out);
    CHECK(source_file_poll(&file));
    CHECK(file.content.size == SOURCE_FILE_MAX);
}

TEST_MAIN_FIXTURE(set_up, tear_down)
