#include "checkpointer/checkpointer_options.h"

#include "common/bytes.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const struct checkpointer_options good = {
    .client.endpoints = {{"tcp://10.0.0.1:7600"}, 1},
    .scopes = {{"*", "coke/*", "lamp"}, 3},
    .store = "/tmp//",
    .work = "/tmp/work",
    .name = "m1",
};

/* What stderr gets when these are checked; empty: nothing is wrong. */
static const char *fault_of(struct checkpointer_options options)
{
    static char text[1024];
    char path[] = "/tmp/options_XXXXXX";
    int fd = mkstemp(path), before = dup(STDERR_FILENO);
    CHECK(fd >= 0 && before >= 0 && dup2(fd, STDERR_FILENO) >= 0);
    enum err err = checkpointer_options_check(&options);
    fflush(stderr);
    CHECK(dup2(before, STDERR_FILENO) >= 0);
    ssize_t size = pread(fd, text, sizeof text - 1, 0);
    CHECK(size >= 0 && unlink(path) == 0 && close(fd) == 0 && close(before) == 0);
    text[size] = '\0';
    CHECK((err == ERR_NONE) == (size == 0));
    return text;
}

TEST(a_directory_is_seen_by_consumers_as_a_url)
{
    struct checkpointer_options options = good;
    CHECK(checkpointer_options_check(&options) == ERR_NONE);
    CHECK(strcmp(options.store_place, "/tmp") == 0 && strcmp(options.maker, "m1") == 0);
    CHECK(strcmp(options.store_url, "file:///tmp") == 0);
    options.store = "HTTPS://files.example.com/cp/";
    CHECK(checkpointer_options_check(&options) == ERR_NONE);
    CHECK(strcmp(options.store_url, "https://files.example.com/cp") == 0);
    char path[] = "/tmp/with space XXXXXX", url[64];
    CHECK(mkdtemp(path) != NULL);
    options.store = path;
    CHECK(checkpointer_options_check(&options) == ERR_NONE);
    snprintf(url, sizeof url, "file:///tmp/with%%20space%%20%s", path + strlen(path) - 6);
    CHECK(strcmp(options.store_url, url) == 0 && rmdir(path) == 0);
}

#define WRONG(field, value, name)                                            \
    do {                                                                     \
        struct checkpointer_options options = good;                          \
        options.field = value;                                               \
        CHECK(strstr(fault_of(options), "checkpointer/" name ": ") != NULL); \
    } while (0)

TEST(each_wrong_setting_is_named)
{
    CHECK(fault_of(good)[0] == '\0');
    WRONG(client.endpoints.at[0], "10.0.0.1:76000", "endpoints");
    WRONG(client.credentials, "/nonexistent.cred", "credentials");
    WRONG(scopes.count, 0, "scope");
    WRONG(scopes.at[1], "coke*", "scope");
    WRONG(scopes.at[1], "", "scope");
    WRONG(scopes.at[1], "lamp", "scope");
    WRONG(scopes.at[1], "a tag that is longer than the 64 bytes that the table has for a scope",
          "scope");
    WRONG(store, NULL, "store");
    WRONG(store, "checkpoints", "store");
    WRONG(store, "/nowhere/at/all", "store");
    WRONG(store, "ftp://files.example.com/", "store");
    WRONG(store, "http://me:secret@files.example.com/", "store");
    WRONG(url, "https://me:secret@files.example.com/", "url");
    WRONG(url, "files.example.com", "url");
    WRONG(url, "https:///cp", "url");
    WRONG(url, "https://files.example.com/c p", "url");
    char long_url[CHECKPOINT_URL_MAX + 2];
    snprintf(long_url, sizeof long_url, "https://h/%0*d", CHECKPOINT_URL_MAX - 9, 0);
    WRONG(url, long_url, "url");
    WRONG(work, "work", "work");
    WRONG(work, NULL, "work");
    WRONG(name, "a name", "name");
    WRONG(name, "a-name-that-is-longer-than-it-may-be", "name");
    WRONG(client.key_file, "/tmp/key", "server_key");
    WRONG(client.server_key, "a", "key_file");
    WRONG(s3_region, "eu-north-1", "s3_region");
}

TEST(no_message_contains_a_password)
{
    struct checkpointer_options options = good;
    options.store = "http://me:secret@files.example.com/";
    CHECK(strstr(fault_of(options), "secret@") == NULL);
}

TEST_MAIN()
