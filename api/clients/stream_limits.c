/* stream_limits.c - counts the connections and topics that each client, identified by its public
 * key, has on the live stream.
 *
 * libzmq does not report which client an accepted or closed connection belongs to. A subscription,
 * however, comes with the client's public key and the connection's file descriptor. A connection is
 * therefore counted from its first subscription until that descriptor no longer refers to the same
 * socket. */
#include "api/clients/clients.h"

#include <sys/stat.h>

enum { CHECK_CLOSED_MS = 1000 };

struct stream_connection {
    ino_t socket;
    struct usage_hold hold; /* zeroed if the connection is not counted */
};

/* Returns the inode number of the socket, or 0 if the descriptor is closed. */
static ino_t socket_of(int fd)
{
    struct stat info;
    return fstat(fd, &info) == 0 ? info.st_ino : 0;
}

static void release_closed(struct api *api)
{
    struct stream_limits *limits = &api->stream_limits;
    if (api->base.loop.now_ms < limits->check_ms)
        return;
    limits->check_ms = api->base.loop.now_ms + CHECK_CLOSED_MS;
    for (size_t fd = 0; fd < limits->capacity; fd++) {
        struct stream_connection *connection = &limits->by_fd[fd];
        if (connection->hold.held != NULL && connection->socket != socket_of((int)fd))
            usage_release(&connection->hold);
    }
}

static void count_connection(struct stream_limits *limits, struct usage *usage, int fd)
{
    ino_t socket = socket_of(fd);
    if (socket == 0)
        return;
    if ((size_t)fd >= limits->capacity) {
        size_t capacity = 2 * (size_t)fd + 1;
        limits->by_fd = bytes_resize(limits->by_fd, capacity, sizeof *limits->by_fd);
        while (limits->capacity < capacity)
            limits->by_fd[limits->capacity++] = (struct stream_connection){0};
    }
    usage_release(&limits->by_fd[fd].hold);
    limits->by_fd[fd] =
        (struct stream_connection){socket, usage_hold(usage, LIMIT_STREAM_CONNECTIONS, 1)};
}

static bool has_room_for_connection(const struct usage *usage)
{
    return usage->held[LIMIT_STREAM_CONNECTIONS] < usage->limits.at[LIMIT_STREAM_CONNECTIONS];
}

void stream_limits_close(struct api *api)
{
    bytes_free(api->stream_limits.by_fd);
    api->stream_limits = (struct stream_limits){0};
}

bool stream_limits_has_room(struct api *api, const struct usage *usage)
{
    if (!has_room_for_connection(usage))
        release_closed(api);
    return has_room_for_connection(usage);
}

bool stream_limits_allow_connection(void *owner, const uint8_t key[KEY_SIZE])
{
    struct api *api = owner;
    struct usage *usage = limits_usage_of_key(api, key);
    if (usage == NULL || stream_limits_has_room(api, usage))
        return true;
    limits_note_reached(api, usage, LIMIT_STREAM_CONNECTIONS);
    return false;
}

bool stream_limits_on_subscription(struct api *api, const struct frontend_subscriber *subscriber,
                                   struct span topic)
{
    struct usage *usage = limits_usage_of_key(api, subscriber->key);
    if (usage == NULL || usage->is_exempt)
        return true;
    count_connection(&api->stream_limits, usage, subscriber->fd);
    if (feed_has_topic(&api->feed, topic))
        return true;
    const struct usage_pool pool = {api->feed.topics.count, FEED_TOPICS_MAX};
    if (usage_check(usage, LIMIT_STREAM_TOPICS, pool) != USAGE_ALLOWED) {
        limits_note_reached(api, usage, LIMIT_STREAM_TOPICS);
        return false;
    }
    feed_add_topic(&api->feed, topic, usage);
    return true;
}
