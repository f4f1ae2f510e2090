/* credentials_test.c - credentials as people bring them, and what is said of wrong ones. */
#include "common/credentials.h"

#include "common/text.h"
#include "tests/kit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char dir[64], path[128];
static struct credentials made;

static int set_up(void **state)
{
    snprintf(dir, sizeof dir, "/tmp/credentials_test.XXXXXX");
    CHECK(mkdtemp(dir) != NULL);
    snprintf(path, sizeof path, "%s/n1.cred", dir);
    made = (struct credentials){.role = "server", .name = "n1", .has_secret = true};
    snprintf(made.certificate, sizeof made.certificate, "abc-_");
    curve_keys_new(made.public_key, made.secret_key);
    made.server_key_count = made.authority_count = 1;
    curve_keys_new(made.server_keys[0], made.cluster_secret);
    made.has_cluster_secret = true;
    memset(made.authorities[0], 9, SIGNING_KEY_SIZE);
    CHECK(credentials_write(&made, path) == ERR_NONE);
    return 0;
}

static int tear_down(void **state)
{
    unlink(path);
    return rmdir(dir);
}

static void read_text(char text[8192])
{
    FILE *file = fopen(path, "r");
    CHECK(file != NULL);
    text[fread(text, 1, 8191, file)] = '\0';
    fclose(file);
}

static void write_text(const char *text)
{
    FILE *file = fopen(path, "w");
    CHECK(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static void check_same(const struct credentials *found)
{
    CHECK(strcmp(found->role, made.role) == 0 && strcmp(found->name, made.name) == 0);
    CHECK(strcmp(found->certificate, made.certificate) == 0);
    CHECK(memcmp(found->public_key, made.public_key, KEY_SIZE) == 0);
    CHECK(memcmp(found->secret_key, made.secret_key, KEY_SIZE) == 0 && found->has_secret);
    CHECK(found->server_key_count == 1 && found->authority_count == 1);
    CHECK(memcmp(found->server_keys[0], made.server_keys[0], KEY_SIZE) == 0);
    CHECK(memcmp(found->authorities[0], made.authorities[0], SIGNING_KEY_SIZE) == 0);
    CHECK(found->has_cluster_secret &&
          memcmp(found->cluster_secret, made.cluster_secret, KEY_SIZE) == 0);
}

static enum err read_again(const char *expected)
{
    SCOPED(credentials) found = {0};
    char wrong[CREDENTIALS_WRONG_MAX] = "";
    enum err err = credentials_read(&found, path, wrong);
    if (err != ERR_NONE && strstr(wrong, expected) == NULL)
        fail_msg("'%s' is not in: %s", expected, wrong);
    if (err == ERR_NONE)
        check_same(&found);
    return err;
}

TEST(what_was_written_is_read_again)
{
    struct stat info;
    CHECK(read_again("") == ERR_NONE);
    CHECK(stat(path, &info) == 0 && (info.st_mode & 0777) == 0600);
}

TEST(a_key_file_may_have_any_line_ending)
{
    static const char *const endings[] = {"\n", "\r\n", "\r"};
    char key[KEY_TEXT_SIZE], text[128], wrong[CREDENTIALS_WRONG_MAX];
    keys_print(made.secret_key, key);
    for (size_t i = 0; i < COUNT_OF(endings); i++) {
        uint8_t found[KEY_SIZE] = {0};
        snprintf(text, sizeof text, "%s%s# a comment", key, endings[i]);
        write_text(text);
        CHECK(credentials_read_key(found, path, wrong) == ERR_NONE);
        CHECK(memcmp(found, made.secret_key, KEY_SIZE) == 0);
    }
}

TEST(an_editor_of_windows_does_no_harm)
{
    char text[8192], changed[16384] = "\xef\xbb\xbf";
    read_text(text);
    size_t size = 3;
    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '\n')
            changed[size++] = '\r';
        changed[size++] = *at;
    }
    write_text(changed);
    CHECK(read_again("") == ERR_NONE);
}

TEST(a_file_that_others_can_read_is_refused_with_the_command_that_helps)
{
    CHECK(chmod(path, 0644) == 0);
    CHECK(read_again("chmod 600") == ERR_DENIED);
    CHECK(chmod(path, 0600) == 0);
    CHECK(read_again("") == ERR_NONE);
}

TEST(a_file_without_a_secret_may_be_read_but_not_written_by_others)
{
    SCOPED(credentials) copy = {0};
    char reason[CREDENTIALS_WRONG_MAX];
    CHECK(credentials_read(&copy, path, reason) == ERR_NONE);
    copy.has_secret = false;
    copy.has_cluster_secret = true;
    CHECK(credentials_write(&copy, path) == ERR_NONE && chmod(path, 0644) == 0);
    CHECK(read_again("chmod 600") == ERR_DENIED);
    copy.has_cluster_secret = false;
    CHECK(credentials_write(&copy, path) == ERR_NONE);
    CHECK(credentials_read(&copy, path, reason) == ERR_NONE && credentials_are_public(&copy));
    CHECK(chmod(path, 0664) == 0 && read_again("can write it") == ERR_DENIED);
}

TEST(a_file_that_is_cut_off_is_refused)
{
    char text[8192];
    read_text(text);
    for (size_t size = strlen(text) / 2; size > 0; size /= 2) {
        text[size] = '\0';
        write_text(text);
        CHECK(read_again("") == ERR_CONFIG);
    }
    write_text("");
    CHECK(read_again("the file is empty") == ERR_CONFIG);
}

TEST(line_and_name_of_what_is_wrong_are_in_the_message)
{
    write_text("credentials\n    version = 1\n    role = client\n    public-key = \"x\"\n");
    CHECK(read_again("n1.cred:4: public-key") == ERR_CONFIG);
    write_text("credentials\n    version = 2\n");
    CHECK(read_again("n1.cred:2: version") == ERR_CONFIG);
    write_text("node\n    data = x\n");
    CHECK(read_again("n1.cred:1: this is not a credentials file") == ERR_CONFIG);
    write_text("credentials\n    what\n");
    CHECK(read_again("n1.cred:2:") == ERR_CONFIG);
}

TEST(a_secret_key_of_somebody_else_is_noticed)
{
    made.secret_key[5] ^= 1;
    CHECK(credentials_write(&made, path) == ERR_NONE);
    CHECK(read_again("does not belong") == ERR_CONFIG);
}

TEST(of_a_directory_the_file_of_this_host_is_read)
{
    SCOPED(credentials) found = {0};
    char wrong[CREDENTIALS_WRONG_MAX], host[200] = "", own[512];
    CHECK(credentials_read(&found, dir, wrong) == ERR_NOT_FOUND);
    CHECK(gethostname(host, sizeof host - 1) == 0);
    host[strcspn(host, ".")] = '\0';
    snprintf(own, sizeof own, "%s/%s.cred", dir, host);
    CHECK(rename(path, own) == 0);
    CHECK(credentials_read(&found, dir, wrong) == ERR_NONE && strcmp(found.name, "n1") == 0);
    CHECK(rename(own, path) == 0);
}

TEST(base64url_has_one_text_for_each_value)
{
    for (size_t size = 0; size < 8; size++) {
        SCOPED(bytes) text = {0}, back = {0};
        uint8_t bytes[8] = {0xff, 0x80, 0x01, 0xfe, 0x3e, 0xbf, 0, 0x7f};
        base64url_encode(SPAN(bytes, size), &text);
        CHECK(base64url_decode(bytes_span(&text), &back));
        CHECK(span_equal(bytes_span(&back), SPAN(bytes, size)));
    }
    SCOPED(bytes) out = {0};
    CHECK(base64url_decode(SPAN_TEXT("_w"), &out) && out.data[0] == 0xff);
    CHECK(!base64url_decode(SPAN_TEXT("_x"), &out)); /* bits that mean nothing */
    CHECK(!base64url_decode(SPAN_TEXT("_"), &out));
    CHECK(!base64url_decode(SPAN_TEXT("/w"), &out) && !base64url_decode(SPAN_TEXT("_w=="), &out));
}

#define T_FILE(name) T_FIXTURE(name, set_up, tear_down)

TEST_MAIN(T_FILE(what_was_written_is_read_again), T_FILE(an_editor_of_windows_does_no_harm),
          T_FILE(a_key_file_may_have_any_line_ending),
          T_FILE(a_file_that_others_can_read_is_refused_with_the_command_that_helps),
          T_FILE(a_file_without_a_secret_may_be_read_but_not_written_by_others),
          T_FILE(a_file_that_is_cut_off_is_refused),
          T_FILE(line_and_name_of_what_is_wrong_are_in_the_message),
          T_FILE(a_secret_key_of_somebody_else_is_noticed),
          T_FILE(of_a_directory_the_file_of_this_host_is_read))
