#include "common/log_output.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum way { WAY_WRITE, WAY_SEND, WAY_POLL };

static int output = STDERR_FILENO;
static enum way way = WAY_WRITE;
static atomic_uint_least64_t dropped;

/* Reopens a pipe or terminal, to get a separate open file description with O_NONBLOCK set. */
static int open_again(int fd)
{
    char path[40];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
}

void log_output_open(int fd)
{
    struct stat stat;
    if (output != STDERR_FILENO)
        close(output);
    output = STDERR_FILENO;
    way = WAY_WRITE;
    if (fstat(fd, &stat) != 0)
        return;
    if (S_ISSOCK(stat.st_mode)) {
        way = WAY_SEND;
        output = fd == STDERR_FILENO ? fd : dup(fd);
    } else if (S_ISFIFO(stat.st_mode) || S_ISCHR(stat.st_mode)) {
        int own = open_again(fd);
        /* Reopening can fail if the pipe or terminal belongs to another user. */
        way = own >= 0 ? WAY_WRITE : WAY_POLL;
        output = own >= 0 ? own : fd;
    } else {
        output = fd; /* a write to a file never waits for a reader, so use `fd` as it is */
    }
}

static bool can_write(void)
{
    struct pollfd poll_fd = {.fd = output, .events = POLLOUT};
    return poll(&poll_fd, 1, 0) == 1 && (poll_fd.revents & POLLOUT) != 0;
}

static ssize_t write_now(struct span line)
{
    switch (way) {
    case WAY_SEND:
        return send(output, line.data, line.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    case WAY_POLL:
        return can_write() ? write(output, line.data, line.size) : -1;
    default:
        return write(output, line.data, line.size);
    }
}

bool log_output_write(struct span line)
{
    int kept = errno;
    ssize_t written = write_now(line);
    errno = kept;
    return written == (ssize_t)line.size;
}

uint64_t log_output_take_dropped(void)
{
    return atomic_exchange(&dropped, 0);
}

void log_output_add_dropped(uint64_t lines)
{
    atomic_fetch_add(&dropped, lines);
}
