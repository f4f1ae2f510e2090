#include "protocol/net/bound_endpoint.h"

#include "common/log.h"
#include "protocol/zmtp/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include <zmq.h>

enum err bound_endpoint_open(struct bound_endpoint *bound, const char *endpoint)
{
    TRY(listener_open(endpoint, &bound->fd));
    listener_endpoint(bound->fd, bound->text);
    return ERR_NONE;
}

void bound_endpoint_close(struct bound_endpoint *bound)
{
    if (bound->text[0] != '\0')
        close(bound->fd);
    *bound = (struct bound_endpoint){0};
}

enum err bound_endpoint_attach(const struct bound_endpoint *bound, void *socket)
{
    int fd = fcntl(bound->fd, F_DUPFD_CLOEXEC, 0), none = -1; /* libzmq closes the duplicate */
    if (fd < 0)
        return ERR_SYSTEM;
    int rc = zmq_setsockopt(socket, ZMQ_USE_FD, &fd, sizeof fd);
    rc |= zmq_bind(socket, bound->text);
    rc |= zmq_setsockopt(socket, ZMQ_USE_FD, &none, sizeof none);
    return rc == 0 ? ERR_NONE : ERR_SYSTEM;
}

bool bound_endpoint_restore(struct bound_endpoint *bound)
{
    const char *path = bound_endpoint_path(bound);
    int fd;
    if (path == NULL || access(path, F_OK) == 0 || errno != ENOENT)
        return false;
    if (!bound->is_lost)
        log_warn("socket_removed", kv_text("path", path),
                 kv_text("advice", "it is created again as soon as its directory exists"));
    bound->is_lost = listener_open_again(bound->fd, &fd) != ERR_NONE;
    if (bound->is_lost)
        return false;
    close(bound->fd);
    bound->fd = fd;
    return true;
}

const char *bound_endpoint_path(const struct bound_endpoint *bound)
{
    static const char SCHEME[] = "ipc://";
    const char *path = bound->text + strlen(SCHEME);
    return strncmp(bound->text, SCHEME, strlen(SCHEME)) == 0 && path[0] != '@' ? path : NULL;
}
