"""The latency of puts and linearizable reads before and during an erasure, on a cluster with a large state.db. Exits
with 1 if a request fails, or if the slowest one during the erasure takes 0.5 s longer than the median before it."""
import argparse
import glob
import os
import random
import subprocess
import sys
import time
from typing import Any, Callable

import msgpack
import zmq

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "cluster"))
from kit import harness  # noqa: E402
from kit.commands import CHANGEAGENT  # noqa: E402
from kit.keys import expect, try_put  # noqa: E402

VALUE_BYTES, KEYS_PER_PUT, BOUND_MS, WARM_UP_S = 750, 1000, 500, 5
Node = Any
Times = dict[str, list[float]]  # in milliseconds, by the type of request


def state_megabytes(node: Node) -> float:
    return max(map(os.path.getsize, glob.glob(node.data + "/**/state.db", recursive=True))) / 1e6


def key_of(number: int) -> str:
    return "key/%08d" % number


def changes(first: int, count: int) -> dict[str, Any]:
    return {"changes": [{"key": key_of(first + offset), "data": random.randbytes(VALUE_BYTES)}
                        for offset in range(count)]}


def fill(nodes: list[Node], megabytes: int) -> int:
    """Returns the number of keys. Each takes about 1 KB in state.db."""
    for first in range(0, megabytes * 1000, KEYS_PER_PUT):
        reply = try_put(nodes[0], changes(first, KEYS_PER_PUT))
        harness.check(reply["verb"] == "put_done", "put: %r" % reply)
    harness.wait_for("a state.db of %d MB" % megabytes,
                     lambda: min(map(state_megabytes, nodes)) >= megabytes, every=0.5)
    return megabytes * 1000


class Clients:
    """Sends requests to all nodes in turn. They are timed from when they are due, and do not wait for each other."""

    def __init__(self, nodes: list[Node], keys: int, rate: int) -> None:
        self.nodes, self.keys, self.rate = nodes, keys, rate
        self.socket = harness.context.socket(zmq.DEALER)
        self.socket.linger = 0
        for node in nodes:
            self.socket.connect(node.places()["api"])

    def send(self, number: int, born: int) -> str:
        key = random.randrange(self.keys)
        if number % 2:
            verb, fields = "put", dict(txid=os.urandom(16), born=born, attempt=1, body=msgpack.packb(changes(key, 1)))
        else:
            verb, fields = "get", dict(key=key_of(key), consistency="linearizable")
        self.socket.send_multipart([b"", msgpack.packb(dict(fields, verb=verb, req=number))])
        return verb

    def run(self, is_over: Callable[[float], bool]) -> Times:
        born, began, number = expect(self.nodes[0], "hello")["born"], time.monotonic(), 1
        times: Times = {"put": [], "get": []}
        pending: dict[int, tuple[str, float]] = {}
        while (sends := not is_over(time.monotonic() - began)) or pending:
            due = began + number / (2 * self.rate)
            if self.socket.poll(1000 * (max(0, due - time.monotonic()) if sends else harness.PATIENCE_S)):
                reply = msgpack.unpackb(self.socket.recv_multipart()[-1])
                verb, sent = pending.pop(reply["req"])
                harness.check(reply["verb"] != "failed", "%s: %r" % (verb, reply))
                times[verb].append(1000 * (time.monotonic() - sent))
                born = reply.get("ts", born) if verb == "put" else born
            else:
                harness.check(sends, "%d requests got no reply" % len(pending))
                start = min(due, time.monotonic())
                pending[number] = self.send(number, born), start
                number += 1
        return times


def print_times(phase: str, times: Times) -> None:
    for verb, values in times.items():
        print("%-7s %s: %5d requests, p50 %6.1f ms, p99 %6.1f ms, max %6.1f ms" % (
            phase, verb, len(values), harness.percentile(values, 0.5), harness.percentile(values, 0.99), max(values)),
            flush=True)


def run(sandbox: harness.Sandbox, flags: argparse.Namespace) -> int:
    nodes = sandbox.cluster(flags.nodes).nodes
    harness.wait_leader(nodes)
    harness.wait_for("the feature level",
                     lambda: expect(nodes[0], "settings")["settings"]["cluster.feature_level"] >= 11)
    clients = Clients(nodes, fill(nodes, flags.megabytes), flags.rate)
    clients.run(lambda seconds: seconds > WARM_UP_S)
    print("nodes: %d, keys: %d, state.db: %.0f MB" % (len(nodes), clients.keys, state_megabytes(nodes[0])), flush=True)
    before = clients.run(lambda seconds: seconds > flags.seconds)
    print_times("before", before)
    began = time.monotonic()
    command = sandbox.run([CHANGEAGENT, "cluster", "erase-history", "--yes", "--endpoints", nodes[0].places()["api"]],
                          stdout=subprocess.DEVNULL)
    during = clients.run(lambda seconds: command.poll() is not None)
    print_times("during", during)
    harness.check(command.returncode == 0, "erase-history exited with %d" % command.returncode)
    longer_ms = max(max(during[verb]) - harness.percentile(before[verb], 0.5) for verb in during)
    print("the erasure took %.1f s; the slowest request took %.0f ms longer than the median before (bound: %d ms)" % (
        time.monotonic() - began, longer_ms, BOUND_MS))
    return int(longer_ms > BOUND_MS)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3, help="they share this machine's disk")
    parser.add_argument("--megabytes", type=int, default=200, help="size of state.db")
    parser.add_argument("--rate", type=int, default=100, help="puts a second, and as many reads")
    parser.add_argument("--seconds", type=float, default=15, help="measured time before the erasure")
    flags = parser.parse_args()
    sandbox = harness.Sandbox("bench_erasure", True)
    try:
        return run(sandbox, flags)
    finally:
        sandbox.close(False)


if __name__ == "__main__":
    sys.exit(main())
