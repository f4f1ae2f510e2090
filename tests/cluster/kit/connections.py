"""The connections of clients as the kernel sees them, and a node that has no long poll left."""
import re
from collections.abc import Callable, Iterable
from typing import NamedTuple

import msgpack
import zmq

from kit.buffering_proxy import BufferingProxy
from kit.commands import execute
from kit.harness import PATIENCE_MS, check, context

LONG_POLLS_MAX = 65536  # of a node


class Connection(NamedTuple):
    own_port: int
    port: int  # of the node
    packets: int  # in both directions


def port_of(endpoint: str) -> int:
    return int(endpoint.rsplit(":", 1)[1])


def connections_of(pids: Iterable[int]) -> list[Connection]:
    """The established TCP connections of these processes."""
    owners, found = ["pid=%d," % pid for pid in pids], []
    for line in execute("ss", "-tinpHO", "state", "established", code=0).stdout.splitlines():
        if any(owner in line for owner in owners):
            packets = sum(map(int, re.findall(r" segs_(?:in|out):(\d+)", line)))
            found.append(Connection(port_of(line.split()[2]), port_of(line.split()[3]), packets))
    return found


def begin_at(wanted: list[str], others: list[str], run: Callable[[str], object], stays: bool = False) -> None:
    """A watcher tries its endpoints in a random order. This calls `run` with a list of them, again and again, until
    its watcher has begun with one of `wanted`, and with `stays`, has tried no other."""
    for _ in range(60):
        proxies = [BufferingProxy(endpoint, 10 ** 8) for endpoint in wanted + others]
        run(",".join(proxy.endpoint for proxy in proxies))
        used = sorted((proxy for proxy in proxies if proxy.connections), key=lambda proxy: proxy.first_used)
        if used and used[0] in proxies[:len(wanted)] and (len(used) == 1 or not stays):
            return
    check(False, "the watcher never began at %s" % wanted)


class LongPolls:
    """Takes every long poll that a node has left. They end after a minute, and `fill` replaces them."""

    def __init__(self, endpoint: str) -> None:
        self.socket = context.socket(zmq.DEALER)
        self.socket.linger = 0
        self.held = 0  # the long polls that have no reply yet
        self.socket.connect(endpoint)
        self.fill()

    def fill(self) -> None:
        count = 1
        while not self.is_rejected(count):
            count = 2000

    def is_rejected(self, count: int = 1) -> bool:
        """Sends more long polls. The reply to the hello after them follows any rejection."""
        poll = msgpack.packb({"verb": "list", "req": 1, "now": True, "tags": ["unused"], "block_ms": 60000})
        for body in [poll] * count + [msgpack.packb({"verb": "hello"})]:
            self.socket.send_multipart([b"", body])
        self.held += count
        errors = set()
        while True:
            check(self.socket.poll(PATIENCE_MS), "the node does not reply")
            reply = msgpack.unpackb(self.socket.recv_multipart()[-1])
            if reply["verb"] == "hello_is":
                check(errors <= {None, "E_BUSY", "E_TIMEOUT"}, errors)
                return "E_BUSY" in errors
            errors.add(reply.get("error"))
            self.held -= 1

    def has_all(self) -> bool:
        """Takes those that other clients have given up. Returns True if no other client has one."""
        self.fill()
        return self.held == LONG_POLLS_MAX

    def close(self) -> None:
        self.socket.close()
