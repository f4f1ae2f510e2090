/* tripwire.c - implements the tripwire as a socket pair. When one end (the trigger) is closed,
 * signal-driven I/O on the other end (the sensor) sends the signal. See O_ASYNC and F_SETSIG in
 * fcntl(2). */
#include "cmd/changeagent/keys/tripwire.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Keeps the sensor open for as long as the trigger is open, even if every process that holds the
 * sensor dies. A closed sensor would send no signal. The sensor's descriptor is passed to the
 * trigger socket in a message that is never read, so the receive queue holds a reference to it. */
static bool anchor_sensor(const struct tripwire *wire)
{
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof wire->sensor)] = {0};
    char byte = 0;
    struct iovec data = {&byte, 1};
    struct msghdr message = {.msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = sizeof control};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof wire->sensor);
    memcpy(CMSG_DATA(header), &wire->sensor, sizeof wire->sensor);
    return sendmsg(wire->sensor, &message, 0) == 1;
}

bool tripwire_open(struct tripwire *wire)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    *wire = (struct tripwire){.trigger = ends[0], .sensor = ends[1]};
    return anchor_sensor(wire);
}

void tripwire_close_trigger(struct tripwire *wire)
{
    if (wire->trigger > 0)
        close(wire->trigger);
    wire->trigger = 0;
}

void tripwire_close(struct tripwire *wire)
{
    tripwire_close_trigger(wire);
    if (wire->sensor > 0)
        close(wire->sensor);
    wire->sensor = 0;
}

bool tripwire_arm(const struct tripwire *wire, int signal_number)
{
    struct pollfd sensor = {.fd = wire->sensor, .events = POLLIN};
    if (fcntl(wire->sensor, F_SETOWN, -getpgrp()) != 0 ||
        fcntl(wire->sensor, F_SETSIG, signal_number) != 0 ||
        fcntl(wire->sensor, F_SETFL, O_ASYNC) != 0)
        return false;
    errno = ETIME;
    return poll(&sensor, 1, 0) == 0;
}
