/* guard_test.c - how the deadlines of a lock stop its command. No test waits for a deadline: each
 * is either past, or an hour away. */
#include "cmd/changeagent/keys/guard.h"

#include "common/clock.h"
#include "common/err.h"
#include "tests/kit/test.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PAST_MS = 1, HOUR_MS = 3600000 };

static uint64_t far_ms(void)
{
    return clock_now_ms() + HOUR_MS;
}

/* Runs a script whose standard input is a socket, and returns the other end when it has got "r". */
static int start(struct guard *guard, const char *script)
{
    int ends[2], input = dup(STDIN_FILENO);
    char ready;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
    CHECK(dup2(ends[1], STDIN_FILENO) == STDIN_FILENO);
    CHECK(guard_open(guard, (const char *const[]){"sh", "-c", script, NULL}, 7,
                     (struct lease_deadlines){far_ms(), far_ms()}) == 0);
    CHECK(dup2(input, STDIN_FILENO) == STDIN_FILENO && close(input) == 0 && close(ends[1]) == 0);
    CHECK(read(ends[0], &ready, 1) == 1 && guard_poll(guard) && !guard_has_fired(guard));
    return ends[0];
}

/* Returns the next letter that the script writes, or 0 once all of its processes have exited. */
static char next_letter(int fd)
{
    char letter = 0;
    CHECK(read(fd, &letter, 1) >= 0);
    return letter;
}

static void wait_for_exit(pid_t pid)
{
    siginfo_t info;
    CHECK(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT) == 0);
}

TEST(a_command_does_not_start_after_its_deadlines)
{
    SCOPED(guard) guard = {0};
    CHECK_NUMBER(guard_open(&guard, (const char *const[]){"true", NULL}, 7,
                            (struct lease_deadlines){PAST_MS, PAST_MS}),
                 ETIME);
}

TEST(the_whole_group_gets_sigterm_first_and_may_clean_up_after_the_command_has_exited)
{
    SCOPED(guard) guard = {0};
    int fd = start(&guard, "exec 9<&0; (trap 'printf t >&9; read x <&9; exit' TERM; printf r >&9;"
                           " for n in $(seq 600); do sleep 0.05; done 2>&-) & wait");
    guard_set_deadlines(&guard, (struct lease_deadlines){PAST_MS, far_ms()});
    CHECK_NUMBER(next_letter(fd), 't');
    wait_for_exit(guard.group);
    CHECK(guard_poll(&guard) && guard.has_exited && guard_has_fired(&guard));
    close(fd);
}

TEST(an_earlier_deadline_kills_a_command_that_ignores_sigterm)
{
    SCOPED(guard) guard = {0};
    int fd = start(&guard, "trap '' TERM; printf r >&0; sleep 30; printf s >&0");
    guard_set_deadlines(&guard, (struct lease_deadlines){PAST_MS, PAST_MS});
    CHECK_NUMBER(next_letter(fd), 0);
    close(fd);
}

/* The lock is released next, so a process that is still dying could overlap with another holder. */
TEST(no_process_of_the_group_is_left_after_the_close)
{
    struct guard guard = {0};
    int fd = start(&guard, "trap '' TERM; sleep 30 & sleep 30 & printf r >&0; wait");
    const pid_t group = guard.group;
    guard_close(&guard);
    CHECK(kill(-group, 0) != 0 && errno == ESRCH);
    close(fd);
}

TEST_MAIN()
