#include "checkpointer/checkpointer_context.h"

#include "protocol/log/cursor.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char directory[64];
static struct checkpointer_options options;

static int open_directory(void **state)
{
    strcpy(directory, "/tmp/checkpointer_XXXXXX");
    options = (struct checkpointer_options){
        .work = directory, .takeover_s = 60, .store_place = "/srv", .store_url = "http://files/cp"};
    return mkdtemp(directory) != NULL ? 0 : -1;
}

static int close_directory(void **state)
{
    local_file_remove_others(directory, NULL);
    return rmdir(directory);
}

static void write_file(const char *name, const char *text)
{
    char path[128];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "w");
    CHECK(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static bool exists(const char *name)
{
    char path[128];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

TEST(only_one_process_works_in_a_directory)
{
    struct checkpointer_context context, other;
    CHECK(checkpointer_context_open(&context, &options) == ERR_NONE);
    CHECK(checkpointer_context_open(&other, &options) == ERR_LOCKED);
    checkpointer_context_close(&other);
    checkpointer_context_close(&context);
    CHECK(checkpointer_context_open(&other, &options) == ERR_NONE);
    checkpointer_context_close(&other);
}

TEST(the_next_process_knows_the_sent_files_and_removes_what_is_unfinished)
{
    struct checkpointer_context context;
    write_file("draft.sqlite", "half of it");
    CHECK(checkpointer_context_open(&context, &options) == ERR_NONE && !exists("draft.sqlite"));
    CHECK(checkpointer_context_save(&context) == ERR_NONE && !exists("sent"));
    CHECK(sent_files_add(&context.sent, "c1/all/a", 7) == ERR_NONE);
    CHECK(checkpointer_context_save(&context) == ERR_NONE);
    checkpointer_context_close(&context);
    CHECK(checkpointer_context_open(&context, &options) == ERR_NONE);
    CHECK(context.sent.count == 1 && strcmp(context.sent.at[0].path, "c1/all/a") == 0);
    checkpointer_context_close(&context);
    write_file("sent", "7 c1/all/a\nnonsense");
    CHECK(checkpointer_context_open(&context, &options) == ERR_NONE && context.sent.count == 1);
    checkpointer_context_close(&context);
}

TEST(a_save_that_has_failed_is_repeated)
{
    struct checkpointer_context context;
    char path[LOCAL_PATH_MAX];
    CHECK(checkpointer_context_open(&context, &options) == ERR_NONE);
    checkpointer_context_path(&context, "sent", path);
    CHECK(!exists("sent") || unlink(path) == 0);
    CHECK(mkdir(path, 0700) == 0); /* a file cannot replace a directory */
    CHECK(sent_files_add(&context.sent, "c1/all/b", 7) == ERR_NONE);
    CHECK(checkpointer_context_save(&context) != ERR_NONE);
    CHECK(rmdir(path) == 0);
    CHECK(checkpointer_context_save(&context) == ERR_NONE && exists("sent"));
    checkpointer_context_close(&context);
}

TEST(a_file_is_ours_if_it_is_listed_below_our_url)
{
    struct checkpointer_context context;
    struct ca_checkpoint listed = {.scope = "*", .newest = 5};
    struct cursor cursor = {.cluster = {1}};
    char text[CURSOR_TEXT_MAX], path[CHECKPOINT_PATH_MAX], other[CHECKPOINT_PATH_MAX];
    CHECK(checkpointer_context_open(&context, &options) == ERR_NONE);
    cursor_print(&cursor, text);
    CHECK(checkpointer_context_set_cluster(&context, "ca0") == ERR_BAD_REQUEST);
    CHECK(checkpointer_context_set_cluster(&context, text) == ERR_NONE);
    CHECK(strcmp(context.prefix, "01000000000000000000000000000000/") == 0);
    checkpoint_path(cursor.cluster, SPAN_TEXT("*"), 5, listed.sha256, path);
    snprintf(listed.url, sizeof listed.url, "http://files/cp/%s", path);
    CHECK(checkpointer_context_path_of(&context, &listed, other) && strcmp(path, other) == 0);
    snprintf(listed.url, sizeof listed.url, "http://other/cp/%s", path);
    CHECK(!checkpointer_context_path_of(&context, &listed, other) && strcmp(path, other) == 0);
    checkpointer_context_close(&context);
}

int main(void)
{
    return tests_run(open_directory, close_directory);
}
