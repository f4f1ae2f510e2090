"""When the gateway closes a connection on which nothing happens."""
import http.client
import select
import socket
import time

from kit.gateway import node_and_gateway
from kit.harness import Sandbox, check, long_only

PUT = b"PUT %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\nab"


def write(line: socket.socket, path: bytes) -> socket.socket:
    line.sendall(PUT % path)
    reply = http.client.HTTPResponse(line)
    reply.begin()
    check(reply.status == 200, reply.read())
    return line


@long_only
def test_only_a_connection_between_requests_stays_open_for_125_seconds(sandbox: Sandbox) -> None:
    def connect() -> socket.socket:
        return socket.create_connection(("127.0.0.1", gateway.port), 20)

    def wait_closed(line: socket.socket, earliest: int, latest: int) -> None:
        is_closed = select.select([line], [], [], max(0, start + latest - time.monotonic()))[0] and not line.recv(1)
        check(is_closed and time.monotonic() - start >= earliest, "after %.0f s" % (time.monotonic() - start))
    gateway = node_and_gateway(sandbox)[1]
    paths, start = (b"/keys/a", b"/v1/kv/a"), time.monotonic()
    reused, unused = ([write(connect(), path) for path in paths] for _ in range(2))
    silent, in_headers, in_body = connect(), write(connect(), paths[0]), write(connect(), paths[0])
    in_headers.sendall((PUT % paths[0])[:30])
    in_body.sendall((PUT % paths[0])[:-1])
    for line in silent, in_headers, in_body:
        wait_closed(line, 29, 45)
    check(not select.select(reused + unused, [], [], start + 100 - time.monotonic())[0], "a connection was closed")
    for line, path in zip(reused, paths):
        write(line, path)
    for line in unused:
        wait_closed(line, 124, 150)
    check(not select.select(reused, [], [], 0)[0], "the time counts from the first reply")
