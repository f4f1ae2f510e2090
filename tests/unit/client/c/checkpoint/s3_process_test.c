/* s3_process_test.c - credential_process inside a host program. s3_private.py tests its output. */
#include "client/c/checkpoint/s3_process.h"

#include "common/clock.h"
#include "tests/kit/test.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#define OUTPUT(id) "'{\"Version\": 1, \"AccessKeyId\": \"" id "\", \"SecretAccessKey\": \"s\"}'"
#define MINUTE_NS  UINT64_C(60000000000)

/* Returns the key id or the failure. */
static const char *result_of(struct s3_process *process, const char *command)
{
    struct s3_settings settings = {.command = command};
    enum err err = ERR_BUSY;
    while (err == ERR_BUSY)
        err = s3_process_step(process, &settings, 100);
    return err == ERR_NONE ? settings.key_id : process->failure;
}

TEST(keys_are_renewed_early_and_outlast_a_failure_until_they_expire)
{
    struct s3_process process = {0};
    assert_string_equal(result_of(&process, "echo " OUTPUT("one")), "one");
    assert_string_equal(result_of(&process, "echo " OUTPUT("two")), "one");
    process.keys.expires_ns = clock_wall_ns(NULL) + 4 * MINUTE_NS;
    assert_string_equal(result_of(&process, "echo nonsense"), "one");
    assert_string_equal(result_of(&process, "echo " OUTPUT("two")), "two");
    process.keys.expires_ns = clock_wall_ns(NULL) - MINUTE_NS;
    CHECK(strstr(result_of(&process, "false"), "failed") != NULL);
}

TEST(the_host_may_ignore_sigchld_and_keeps_its_descriptors_to_itself)
{
    struct s3_process process = {0};
    int lowest = dup(STDOUT_FILENO);
    CHECK(dup2(lowest, 99) == 99 && close(lowest) == 0);
    signal(SIGCHLD, SIG_IGN);
    CHECK(strstr(result_of(&process, "false"), "must print") != NULL);
    CHECK(strstr(result_of(&process, "/dev/null/missing"), "credential_process") != NULL);
    assert_string_equal(
        result_of(&process, "sh -c 'test ! -e /proc/self/fd/99 && echo $0' " OUTPUT("one")), "one");
    signal(SIGCHLD, SIG_DFL);
    CHECK(dup(99) == lowest && close(lowest) == 0 && close(99) == 0);
}

TEST(the_program_and_its_children_are_killed_at_the_time_limit)
{
    struct s3_process process = {0};
    struct s3_settings settings = {.command = "sh -c 'sleep 600 & echo; wait'"};
    while (process.size == 0)
        CHECK(s3_process_step(&process, &settings, 100) == ERR_BUSY);
    pid_t pid = process.pid;
    struct pollfd output = {.fd = dup(process.pipe[0])};
    process.deadline_ms = 0;
    CHECK(s3_process_step(&process, &settings, 0) == ERR_DENIED);
    CHECK(strstr(process.failure, "did not finish") != NULL);
    CHECK(kill(pid, 0) != 0 && errno == ESRCH);
    CHECK(poll(&output, 1, 60000) == 1 && output.revents == POLLHUP);
    close(output.fd);
}

TEST(the_longest_command_fits_and_an_incomplete_one_is_rejected)
{
    struct s3_command command;
    char line[S3_COMMAND_MAX + 2] = "";
    for (size_t i = 0; i < S3_COMMAND_MAX; i++)
        line[i] = "a "[i % 2];
    CHECK(s3_process_text_split(line, &command) && command.words[S3_COMMAND_MAX / 2] == NULL);
    line[S3_COMMAND_MAX] = 'a';
    const char *wrong[] = {line, " ", "a\\", "\"a\\", "a 'b"};
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        CHECK(!s3_process_text_split(wrong[i], &command));
}

TEST_MAIN()
