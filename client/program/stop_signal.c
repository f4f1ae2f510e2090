#include "client/program/stop_signal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

static volatile sig_atomic_t received, count, message_size;
static char message[STOP_SIGNAL_MESSAGE_SIZE];
static int wake_fd = -1;

static void on_signal(int number)
{
    int cause = errno;
    received = number;
    count++;
    (void)eventfd_write(wake_fd, 1);
    errno = cause;
}

static void on_fatal_signal(int number)
{
    (void)!write(STDERR_FILENO, message, (size_t)message_size);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static void on_ignored_signal(int number)
{
}

/* Ignores a signal by installing an empty handler. Unlike SIG_IGN, a handler is not inherited by
 * the commands that we run. */
static void ignore(int number)
{
    const struct sigaction action = {.sa_handler = on_ignored_signal, .sa_flags = SA_RESTART};
    if (signal(number, SIG_IGN) != SIG_IGN)
        (void)sigaction(number, &action, NULL);
}

bool stop_signal_install(bool is_daemon)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    sigemptyset(&action.sa_mask);
    sigaddset(&action.sa_mask, SIGTERM);
    sigaddset(&action.sa_mask, SIGINT);
    /* The parent may have left SIGCHLD ignored, which would discard our children's exit codes. */
    (void)signal(SIGCHLD, SIG_DFL);
    wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (is_daemon) {
        (void)signal(SIGPIPE, SIG_IGN);
        ignore(SIGUSR1);
        ignore(SIGUSR2);
    }
    if (is_daemon && signal(SIGHUP, SIG_IGN) != SIG_IGN) /* keep ignoring SIGHUP under nohup(1) */
        (void)sigaction(SIGHUP, &action, NULL);
    return wake_fd >= 0 && sigaction(SIGTERM, &action, NULL) == 0 &&
           sigaction(SIGINT, &action, NULL) == 0 &&
           sigprocmask(SIG_UNBLOCK, &action.sa_mask, NULL) == 0;
}

void stop_signal_set_message(const char *text)
{
    size_t size = strnlen(text, sizeof message);
    message_size = 0;
    memcpy(message, text, size);
    message_size = (sig_atomic_t)size;
    if (signal(SIGINT, on_fatal_signal) == SIG_IGN)
        (void)signal(SIGINT, SIG_IGN);
    if (signal(SIGTERM, on_fatal_signal) == SIG_IGN)
        (void)signal(SIGTERM, SIG_IGN);
}

int stop_signal_received(void)
{
    return received;
}

int stop_signal_count(void)
{
    return count;
}

void stop_signal_wait(int fd, int wait_ms)
{
    struct pollfd either[] = {{.fd = wake_fd, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    (void)poll(either, 2, wait_ms);
}
