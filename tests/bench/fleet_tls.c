#include "tests/bench/fleet_tls.h"

#include "tests/bench/fleet_content.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <sys/epoll.h>

SSL_CTX *tls_open_context(const char *certificate)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    require(context != NULL && SSL_CTX_load_verify_locations(context, certificate, NULL) == 1,
            "cannot set up TLS");
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_read_ahead(context, 1);
    return context;
}

SSL *tls_connect(SSL_CTX *context, const char *port, int epoll, void *owner)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = owner};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), one = 1;
    require(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) == 0,
            "cannot create a socket");
    require(connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 ||
                errno == EINPROGRESS,
            "cannot connect");
    require(epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl failed");
    SSL *tls = SSL_new(context);
    require(tls != NULL && SSL_set_fd(tls, fd) == 1, "cannot set up TLS");
    SSL_set_connect_state(tls);
    return tls;
}

bool tls_is_blocked(const SSL *tls, int result)
{
    int error = SSL_get_error(tls, result);
    ERR_clear_error();
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
}
