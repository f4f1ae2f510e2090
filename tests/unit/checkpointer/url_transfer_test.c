/* A server on loopback that gives one canned reply to each connection. */
#include "checkpointer/url_transfer.h"

#include "tests/kit/test.h"

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct server {
    int listener;
    char url[64];
    const char *reply;
    bool stalls; /* keeps the connection after the reply */
    char request[8192];
    pthread_t thread;
};

static void read_request(struct server *server, int fd)
{
    size_t size = 0;
    while (size + 1 < sizeof server->request && strstr(server->request, "\r\n\r\n") == NULL) {
        ssize_t got = read(fd, server->request + size, sizeof server->request - 1 - size);
        if (got <= 0)
            break;
        size += (size_t)got;
        server->request[size] = '\0';
    }
}

static void *serve(void *owner)
{
    struct server *server = owner;
    int fd = accept(server->listener, NULL, NULL);
    read_request(server, fd);
    CHECK(write(fd, server->reply, strlen(server->reply)) > 0);
    if (server->stalls) { /* until the client hangs up */
        struct pollfd end = {.fd = fd, .events = POLLRDHUP};
        CHECK(poll(&end, 1, 20000) == 1);
    }
    close(fd);
    return NULL;
}

static void server_open(struct server *server, const char *reply)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    server->reply = reply;
    server->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(bind(server->listener, (struct sockaddr *)&address, size) == 0);
    CHECK(listen(server->listener, 4) == 0);
    CHECK(getsockname(server->listener, (struct sockaddr *)&address, &size) == 0);
    snprintf(server->url, sizeof server->url, "http://127.0.0.1:%d/a", ntohs(address.sin_port));
    CHECK(pthread_create(&server->thread, NULL, serve, server) == 0);
}

static void server_close(struct server *server)
{
    CHECK(pthread_join(server->thread, NULL) == 0);
    close(server->listener);
}

static bool append(void *owner, struct span bytes)
{
    bytes_append_span(owner, bytes);
    return true;
}

static enum err get(const char *reply, struct bytes *body, char *reason)
{
    SCOPED(url_transfer) transfer;
    struct server server = {0};
    CHECK(url_transfer_open(&transfer, NULL) == ERR_NONE);
    server_open(&server, reply);
    enum err err = url_transfer_get(&transfer, server.url, append, body);
    server_close(&server);
    strcpy(reason, transfer.reason);
    return err;
}

TEST(a_file_is_read_whole_or_the_reason_is_known)
{
    SCOPED(bytes) body = {0};
    char reason[400];
    CHECK(get("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello", &body, reason) == ERR_NONE);
    CHECK(span_is(bytes_span(&body), "hello"));
    bytes_clear(&body);
    CHECK(get("HTTP/1.1 404 Not Found\r\nContent-Length: 4\r\n\r\noops", &body, reason) ==
          ERR_NOT_FOUND);
    CHECK(get("HTTP/1.1 503 Busy\r\nContent-Length: 4\r\n\r\noops", &body, reason) ==
          ERR_UNREACHABLE);
    CHECK(strstr(reason, "503") != NULL && body.size == 0);
    CHECK(get("HTTP/1.1 200 OK\r\nContent-Length: 50\r\n\r\nhello", &body, reason) ==
          ERR_UNREACHABLE);
    CHECK(reason[0] != '\0');
}

TEST(a_silent_server_ends_the_transfer)
{
    SCOPED(url_transfer) transfer;
    SCOPED(bytes) body = {0};
    struct server server = {.stalls = true};
    CHECK(url_transfer_open(&transfer, NULL) == ERR_NONE && transfer.silent_s == 60);
    transfer.silent_s = 1;
    server_open(&server, "HTTP/1.1 200 OK\r\nContent-Length: 50\r\n\r\nhello");
    CHECK(url_transfer_get(&transfer, server.url, append, &body) == ERR_UNREACHABLE);
    url_transfer_close(&transfer);
    server_close(&server);
}

static enum err put(struct url_transfer *transfer, struct server *server, const char *reply)
{
    char path[] = "/tmp/url_transfer_XXXXXX";
    int fd = mkstemp(path);
    CHECK(fd >= 0 && write(fd, "content", 7) == 7 && close(fd) == 0);
    server_open(server, reply);
    enum err err = url_transfer_put(transfer, server->url, path);
    server_close(server);
    CHECK(unlink(path) == 0);
    return err;
}

TEST(a_put_follows_no_redirect)
{
    SCOPED(url_transfer) transfer;
    struct server server = {0}, other = {0};
    CHECK(url_transfer_open(&transfer, NULL) == ERR_NONE);
    CHECK(put(&transfer, &server, "HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n") == ERR_NONE);
    CHECK(strncmp(server.request, "PUT /a HTTP/1.1\r\n", 17) == 0);
    CHECK(strstr(server.request, "Content-Length: 7\r\n") != NULL);
    CHECK(
        put(&transfer, &other, "HTTP/1.1 307 Moved\r\nLocation: /b\r\nContent-Length: 0\r\n\r\n") ==
        ERR_UNREACHABLE);
    CHECK(strstr(transfer.reason, "307") != NULL);
}

TEST(requests_that_change_something_are_signed_for_s3)
{
    SCOPED(url_transfer) transfer;
    struct server server = {0};
    CHECK(setenv("AWS_ACCESS_KEY_ID", "someone", 1) == 0);
    CHECK(setenv("AWS_SECRET_ACCESS_KEY", "secret", 1) == 0);
    CHECK(url_transfer_open(&transfer, "eu-north-1") == ERR_NONE);
    CHECK(put(&transfer, &server, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n") == ERR_NONE);
    CHECK(strstr(server.request, "AWS4-HMAC-SHA256 Credential=someone/") != NULL);
    CHECK(strstr(server.request, "/eu-north-1/s3/aws4_request") != NULL);
    CHECK(strstr(server.request, "x-amz-content-sha256: UNSIGNED-PAYLOAD\r\n") != NULL);
}

TEST(nothing_is_sent_to_s3_when_the_keys_are_gone)
{
    SCOPED(url_transfer) transfer;
    CHECK(unsetenv("AWS_ACCESS_KEY_ID") == 0);
    CHECK(setenv("AWS_CONFIG_FILE", "/dev/null", 1) == 0);
    CHECK(setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null", 1) == 0);
    CHECK(url_transfer_open(&transfer, "eu-north-1") == ERR_NONE);
    CHECK(url_transfer_delete(&transfer, "file:///nonexistent") == ERR_UNREACHABLE);
    CHECK(strstr(transfer.reason, "a profile with keys") != NULL);
}

TEST_MAIN()
