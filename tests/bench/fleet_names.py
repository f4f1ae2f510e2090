"""The rows of fleet.py for the number of names, and scripts that stand in for many named watchers."""
import contextlib
import math
import os
import re
import sqlite3
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import msgpack
import zmq
from fleet_consumers import Bench
from table import harness
from kit.consumers import consumer_rows
from kit.nodes import wait_level
from kit.releases import LEVEL

PRESENCE = 1  # CA_REPORT_PRESENCE
WINDOW = 500  # requests in flight on one connection
SETTLE_S = 3  # storage has flushed by then
Message = dict[str, Any]


def host_names(first: int, end: int, stem: str = "edge") -> list[str]:
    """Returns distinct names in a scattered order, as a fleet sends them."""
    return ["%s.host-%08x" % (stem, number * 2654435761 % 2**32) for number in range(first, end)]


def pipeline(endpoints: Sequence[str], count: int, request: Callable[[int, Message], Message]) -> None:
    """Sends request(0, hello) to request(count - 1, hello), spread over one connection to each endpoint, and repeats
    those that fail temporarily. `hello` has the history and a recent `born`."""
    hello = harness.ask_until(endpoints[0], "hello", "hello_is")
    todo, poller, room, repeats = list(range(count, 0, -1)), zmq.Poller(), {}, 0
    with contextlib.ExitStack() as stack:
        for endpoint in endpoints:
            client = stack.enter_context(harness.context.socket(zmq.DEALER))
            client.linger = 0
            client.connect(endpoint)
            poller.register(client, zmq.POLLIN)
            room[client] = WINDOW
        while todo or min(room.values()) < WINDOW:
            for client in room:
                while todo and room[client] > 0:
                    number = todo.pop()
                    client.send(msgpack.packb(dict(request(number - 1, hello), req=number)))
                    room[client] -= 1
            ready = poller.poll(60000)
            harness.check(ready, "no reply for 60 s")
            for client, _ in ready:
                with contextlib.suppress(zmq.Again):
                    while True:
                        reply = msgpack.unpackb(client.recv(zmq.NOBLOCK))
                        room[client] += 1
                        hello["born"] = max(hello["born"], reply.get("ts") or 0)
                        if "error" in reply:
                            repeats += 1
                            harness.check(reply.get("retryable") and repeats < 100000 + count, "%r" % reply)
                            todo.append(reply["req"])


def create_names(endpoints: Sequence[str], names: Sequence[str], prefix: str, position: int, **more: object) -> None:
    """Stores the report of a watcher of `prefix` for each name. `more` adds or replaces fields, such as `flags`."""
    def report(number: int, hello: Message) -> Message:
        body = {"name": names[number], "prefix": prefix, "position": position, "history": hello["history"],
                "flags": PRESENCE, **more}
        return {"verb": "put", "consumer": True, "txid": os.urandom(16), "born": hello["born"],
                "body": msgpack.packb(body)}
    pipeline(endpoints, len(names), report)


def send_heartbeats(endpoints: Sequence[str], names: Sequence[str], prefix: str) -> None:
    """Sends one heartbeat for each name, to one of the endpoints. A name is silent 30 s later."""
    pipeline(endpoints, len(names),
             lambda number, _: {"verb": "heartbeat", "consumer": names[number], "prefix": prefix, "process": 1})


class Growth:
    """A cluster that gets more and more names. The figures are those of its leader at the start."""

    def __init__(self, bench: Bench) -> None:
        self.bench, self.node, self.count = bench, wait_level(bench.leader, LEVEL), 0
        self.position = bench.write("web/", 1)

    def pid(self, process: str) -> int:
        return int(self.node.processes()[process]["pid"])

    def cpu_s(self, process: str) -> float:
        """Reads the clock of clock_getcpuclockid(3), which includes the threads that have exited."""
        return time.clock_gettime(~self.pid(process) << 3 | 2)

    def memory_mb(self, process: str, field: str = "VmRSS") -> float:
        status = Path("/proc/%d/status" % self.pid(process)).read_text()
        return int(re.findall(field + r":\s*(\d+)", status)[0]) * 1024 / 1e6

    def disk_bytes(self, pattern: str) -> int:
        return sum(path.stat().st_size for path in Path(self.node.data).glob(pattern))

    def checkpoint(self) -> None:
        """Stops the node, and moves its write-ahead logs into their files."""
        self.node.stop()
        for path in Path(self.node.data).glob("**/*.db-wal"):
            with contextlib.closing(sqlite3.connect(path.with_suffix(".db"))) as database:
                database.execute("PRAGMA wal_checkpoint(TRUNCATE)")

    def grow_to(self, count: int) -> float:
        """Returns the CPU seconds of `storage`, including its flush. This one node hears every name."""
        names, before = host_names(self.count, count), self.cpu_s("storage")
        create_names(self.bench.endpoints, names, "web/", self.position)
        time.sleep(SETTLE_S)
        self.count, used = count, self.cpu_s("storage") - before
        send_heartbeats([self.node.places()["api"]], names, "web/")
        return used

    def describe(self) -> str:
        return "peak %.0f MB; api %.0f MB; consensus %.0f MB; state.db and its WAL %.1f MB" % (
            self.memory_mb("storage", "VmHWM"), self.memory_mb("api"), self.memory_mb("consensus"),
            self.disk_bytes("state.db*") / 1e6)


def many_names(bench: Bench) -> None:
    growth = Growth(bench)
    small, first, medium, large, full = (bench.scaled(count) for count in (3000, 10000, 30000, 100000, 300000))
    used_s = {}
    for count in small, first, medium, large, full:
        used_s[count] = growth.grow_to(count)
        if count in (small, medium, large):
            bench.state("memory of storage with %d names" % count, growth.memory_mb("storage"), "MB", growth.describe())
    bench.show("names in a cluster", len(consumer_rows(growth.node)), "", full, full, "as listed", at_least=True)
    bench.show("memory of storage with %d names" % full, growth.memory_mb("storage"), "MB", math.inf, 200,
               growth.describe())
    early, late = (used_s[small] + used_s[first]) / first, used_s[full] / (full - large)
    bench.show("CPU of storage for a new name above %d, against the first" % large, late / early, "x", 12, 7,
               "%.1f us; the first %d: %.1f us" % (1e6 * late, first, 1e6 * early))
    growth.checkpoint()
    bench.state("log for a report", growth.disk_bytes("log/*") // full, "B", "with names of 18 characters, unsigned")
    bench.state("state.db with %d names" % full, growth.disk_bytes("state.db*") / 1e6, "MB", "with their outcomes")
