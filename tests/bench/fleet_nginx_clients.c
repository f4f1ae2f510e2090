/* fleet_nginx_clients.c - many clients of nginx in one process, each with its own TLS connection.
 *
 *     fleet_nginx_clients COUNT DIRECTORY CERTIFICATE PORT
 *
 * Each verifies the server with CERTIFICATE, gets /0, and compares the response with the file
 * DIRECTORY/0.gz, without decompressing it. After SIGUSR1, each does the same for /1 over the same
 * connection. The process prints 0 or 1 when all its clients have that version, and runs until it
 * is killed. */
#include "tests/bench/fleet_content.h"
#include "tests/bench/fleet_tls.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>

enum { EVENTS_MAX = 256, READ_SIZE = 64 << 10 };

struct version {
    int number;
    struct bytes compressed;
    size_t waiting; /* clients that do not have it yet */
};

struct client {
    SSL *tls;
    struct version *version;
    bool has_requested, has_header;
    size_t received;
};

/* nginx sends the whole header in the first TLS record. */
static struct span skip_header(struct span data)
{
    const uint8_t *end = memmem(data.data, data.size, "\r\n\r\n", 4);
    require(end != NULL, "a response has no header");
    return SPAN(end + 4, data.size - (size_t)(end + 4 - data.data));
}

static void compare(struct client *client, struct span data)
{
    struct version *version = client->version;
    require(data.size <= version->compressed.size - client->received &&
                memcmp(data.data, version->compressed.data + client->received, data.size) == 0,
            "a response differs from the compressed file");
    client->received += data.size;
    if (client->received == version->compressed.size && --version->waiting == 0) {
        printf("%d\n", version->number);
        fflush(stdout);
    }
}

static void receive(struct client *client)
{
    static uint8_t buffer[READ_SIZE];
    int size;
    while ((size = SSL_read(client->tls, buffer, sizeof buffer)) > 0) {
        struct span data = SPAN(buffer, (size_t)size);
        compare(client, client->has_header ? data : skip_header(data));
        client->has_header = true;
    }
    require(tls_is_blocked(client->tls, size), "a TLS connection has failed");
}

static void client_run(struct client *client)
{
    if (!client->has_requested) {
        char request[128];
        int size = snprintf(request, sizeof request,
                            "GET /%d HTTP/1.1\r\nHost: nginx\r\nAccept-Encoding: gzip\r\n\r\n",
                            client->version->number);
        int sent = SSL_write(client->tls, request, size);
        require(sent == size || tls_is_blocked(client->tls, sent), "cannot send a request");
        client->has_requested = sent == size;
    }
    if (client->has_requested)
        receive(client);
}

static void request_update(struct client *clients, size_t count, struct version *version)
{
    for (size_t i = 0; i < count; i++) {
        clients[i] = (struct client){.tls = clients[i].tls, .version = version};
        client_run(&clients[i]);
    }
}

static void version_open(struct version *version, int number, const char *directory, size_t count)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/%d.gz", directory, number);
    *version = (struct version){.number = number, .waiting = count};
    content_read_file(path, &version->compressed);
}

/* SIGUSR1 becomes one event without data. */
static void watch_signal(int epoll)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLONESHOT};
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR1);
    require(sigprocmask(SIG_BLOCK, &signals, NULL) == 0 &&
                epoll_ctl(epoll, EPOLL_CTL_ADD, signalfd(-1, &signals, 0), &event) == 0,
            "cannot wait for the signal");
}

int main(int argc, char **argv)
{
    static struct version versions[CONTENT_VERSIONS];
    require(argc == 5, "usage: fleet_nginx_clients COUNT DIRECTORY CERTIFICATE PORT");
    size_t count = strtoul(argv[1], NULL, 10);
    struct client *clients = bytes_zeroed(count, sizeof *clients);
    SSL_CTX *context = tls_open_context(argv[3]);
    int epoll = epoll_create1(0);
    watch_signal(epoll);
    for (int number = 0; number < CONTENT_VERSIONS; number++)
        version_open(&versions[number], number, argv[2], count);
    for (size_t i = 0; i < count; i++) {
        clients[i].version = &versions[0];
        clients[i].tls = tls_connect(context, argv[4], epoll, &clients[i]);
    }
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(epoll, events, EVENTS_MAX, -1);
        for (int i = 0; i < ready; i++)
            if (events[i].data.ptr != NULL)
                client_run(events[i].data.ptr);
            else
                request_update(clients, count, &versions[1]);
    }
}
