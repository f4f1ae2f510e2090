"""The connections of clients as the kernel sees them, and a node that has no long poll left."""
import re
from collections.abc import Iterable
from typing import NamedTuple

import msgpack
import zmq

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


class LongPolls:
    """Takes every long poll that a node has left, for a minute."""

    def __init__(self, endpoint: str) -> None:
        self.socket = context.socket(zmq.DEALER)
        self.socket.linger = 0
        self.held = 0  # the long polls that have no reply yet
        self.socket.connect(endpoint)
        while not self.is_rejected(2000):
            pass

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
        return self.is_rejected(100) and self.held == LONG_POLLS_MAX

    def close(self) -> None:
        self.socket.close()
