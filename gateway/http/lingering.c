#include "gateway/http/lingering.h"

#include "common/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static void remove_at(struct lingering *lingering, uint32_t slot)
{
    close(lingering->at[slot].fd);
    lingering->count--;
    memmove(lingering->at + slot, lingering->at + slot + 1,
            (lingering->count - slot) * sizeof lingering->at[0]);
}

/* Returns false if no more input will come. */
static bool discard_input(struct lingering_socket *socket)
{
    char unused[64 << 10];
    /* With MSG_TRUNC, the kernel discards the data without copying it. */
    ssize_t size = recv(socket->fd, unused, sizeof unused, MSG_DONTWAIT | MSG_TRUNC);
    if (size > 0 && socket->discarded < LINGERING_BYTES) {
        socket->discarded += (uint64_t)size;
        socket->end_ms = clock_now_ms() + LINGERING_MS;
    }
    return size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR));
}

void lingering_add(struct lingering *lingering, int fd)
{
    if (lingering->count == LINGERING_MAX)
        remove_at(lingering, 0);
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0)
        return;
    lingering->at[lingering->count++] =
        (struct lingering_socket){.fd = copy, .end_ms = clock_now_ms() + LINGERING_MS};
}

uint32_t lingering_fds(const struct lingering *lingering, struct pollfd fds[LINGERING_MAX])
{
    for (uint32_t slot = 0; slot < lingering->count; slot++)
        fds[slot] = (struct pollfd){lingering->at[slot].fd, POLLIN, 0};
    return lingering->count;
}

void lingering_drain(struct lingering *lingering)
{
    for (uint32_t slot = lingering->count; slot-- > 0;)
        if (!discard_input(&lingering->at[slot]) || clock_now_ms() >= lingering->at[slot].end_ms)
            remove_at(lingering, slot);
}

void lingering_close(struct lingering *lingering)
{
    while (lingering->count > 0)
        remove_at(lingering, lingering->count - 1);
}
