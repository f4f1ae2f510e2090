"""The row of consul_bench.py for 1,000 blocking queries on one prefix: the time from a write to the last reply."""
import base64
import contextlib
import os
import re
import resource
import select
import socket
import statistics
import time
import urllib.parse
import urllib.request

from kit.harness import check

QUERIES, KEYS, ROUNDS_PER_PAIR = 1000, 20, 3
SETTLE_S = 1  # Consul does not tell when a query has begun to wait


def put(url: str, number: int, value: bytes) -> None:
    request = urllib.request.Request("%s/v1/kv/watched/%d" % (url, number), value, method="PUT")
    with urllib.request.urlopen(request, timeout=30) as reply:
        check(reply.read().strip() == b"true", "the write failed")


def receive(lines: list[socket.socket], poller: select.epoll) -> list[bytes]:
    """Reads one reply from each socket, chunked or not."""
    by_number = {line.fileno(): line for line in lines}
    replies, left = dict.fromkeys(by_number, b""), len(lines)
    while left > 0:
        events = poller.poll(30)
        check(events, "%d queries got no reply" % left)
        for number, _ in events:
            data = by_number[number].recv(1 << 16)
            check(data, "a connection was closed")
            replies[number] += data
            left -= replies[number].endswith((b"}]", b"\r\n0\r\n\r\n"))
    return list(replies.values())


def wake_ms(url: str) -> float:
    """Returns the median of a few rounds on the same connections."""
    address, times = ("127.0.0.1", urllib.parse.urlsplit(url).port), []
    with contextlib.ExitStack() as stack:
        lines = [stack.enter_context(socket.create_connection(address, 30)) for _ in range(QUERIES)]
        poller = stack.enter_context(select.epoll())
        for line in lines:
            poller.register(line, select.EPOLLIN)
        for _ in range(ROUNDS_PER_PAIR):
            with urllib.request.urlopen(url + "/v1/kv/watched/?recurse", timeout=30) as reply:
                index = int(reply.headers["X-Consul-Index"])
            for line in lines:
                line.sendall(b"GET /v1/kv/watched/?recurse&index=%d HTTP/1.1\r\nHost: localhost\r\n\r\n" % index)
            check(not poller.poll(SETTLE_S), "a query did not wait")
            value, began = os.urandom(48), time.monotonic()
            put(url, 0, value)
            replies = receive(lines, poller)
            times.append(1000 * (time.monotonic() - began))
            check(all(re.match(rb"HTTP/1.1 200", reply) and base64.b64encode(value) in reply for reply in replies),
                  "a reply lacks the write")
    return statistics.median(times)


def compare_wakes(urls: list[str], other: str, pairs: int) -> None:
    """Prints the median times at our URL and at the other one, and the median of their ratios."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for url in urls:
        for number in range(KEYS):
            put(url, number, os.urandom(48))
    times = []
    for turn in range(pairs):
        step = 1 if turn % 2 == 0 else -1
        times.append([wake_ms(url) for url in urls[::step]][::step])
    mine, theirs = (statistics.median(column) for column in zip(*times))
    ratio = statistics.median(first / second for first, second in times)
    print("%-30s %7.1f ms, %s %7.1f ms: %.2f times its time" % ("1000 blocking queries", mine, other, theirs, ratio),
          flush=True)
