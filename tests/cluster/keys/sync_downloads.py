"""A `changeagent sync` that is restarted during a large download keeps what it has received."""
import contextlib
import os
import random
import socket

from kit.gate import Gate
from kit.harness import check, wait_for
from kit.keys import node_and_model
from kit.sync import Target, files_at, put_files

PART_BYTES, PART_COUNT, RESTARTS = 500000, 40, 3
TOTAL_BYTES = PART_BYTES * PART_COUNT
MARKER = "/incomplete"


class CountingRelay(Gate):
    """Counts the bytes of replies. Once they exceed `limit`, it passes on no more requests."""

    def __init__(self, endpoint):
        self.count, self.limit, self.is_blocked = 0, float("inf"), False
        super().__init__(endpoint, lambda: False)

    def places(self):
        return {"api": self.endpoint}

    def admits(self):
        self.is_blocked = self.count > self.limit
        return not self.is_blocked

    def pass_replies(self, node, client):
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 20):
                self.count += len(data)
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)


def put_parts(model, node, numbers):
    for number in numbers:
        put_files(model, node, {"part%02d" % number: random.randbytes(PART_BYTES)})


def interrupt(target, relay, end):
    relay.limit, relay.is_blocked = relay.count + TOTAL_BYTES // (RESTARTS + 2), False
    target.start()
    wait_for("a part of the download", lambda: relay.is_blocked)
    end()
    relay.limit = float("inf")


def check_cost(target, relay, model):
    target.once()
    print("%d bytes have cost %d" % (TOTAL_BYTES, relay.count))
    check(target.files() == files_at(model), "the files are wrong")
    check(relay.count < 1.3 * TOTAL_BYTES, "%d bytes have cost %d" % (TOTAL_BYTES, relay.count))
    check(not [name for name in os.listdir(target.state) if "download" in name], "the download was not removed")


def check_first_download(sandbox, sqlite):
    _, node, model = node_and_model(sandbox)
    relay = CountingRelay(node.places()["api"])
    target = Target(sandbox, relay, "live", sqlite=sqlite)
    put_parts(model, node, range(PART_COUNT))
    for number in range(RESTARTS):
        interrupt(target, relay, target.stop if number == 0 else target.kill)
        check(target.files() is None, "a partial state is visible")
        put_files(model, node, {"part%02d" % number: None, "a": b"%d" % number})
    check_cost(target, relay, model)


def test_the_first_download_of_a_directory_continues(sandbox):
    check_first_download(sandbox, False)


def test_the_first_download_of_an_sqlite_file_continues(sandbox):
    check_first_download(sandbox, True)


def test_a_download_behind_a_marker_continues(sandbox):
    _, node, model = node_and_model(sandbox)
    relay = CountingRelay(node.places()["api"])
    target, old = Target(sandbox, relay, "live"), {"a": b"1", "b": b"2"}
    put_files(model, node, old)
    target.once()
    put_files(model, node, {MARKER: b'{"base":2,"tree":"t"}', "b": None})
    put_parts(model, node, range(PART_COUNT))
    for _ in range(RESTARTS):
        interrupt(target, relay, target.kill)
    for _ in range(2):
        target.once("--timeout", "2s", code=4)
        check(target.files() == old, "a partial state is visible")
    put_files(model, node, {MARKER: None})
    check_cost(target, relay, model)


def test_a_download_that_is_corrupt_or_of_another_cluster_is_discarded(sandbox):
    _, node, model = node_and_model(sandbox)
    relay = CountingRelay(node.places()["api"])
    corrupt, moved = Target(sandbox, relay, "corrupt"), Target(sandbox, relay, "moved")
    put_parts(model, node, range(PART_COUNT // 2))
    for target in corrupt, moved:
        interrupt(target, relay, target.stop)
        check(os.stat(os.path.join(target.state, "download.db")).st_mode & 0o077 == 0, "others can read it")
    os.truncate(os.path.join(corrupt.state, "download.db"), 100000)
    corrupt.once()
    check(corrupt.files() == files_at(model), "the files are wrong")
    _, moved.node, model = node_and_model(sandbox)
    put_files(model, moved.node, {"other": b"1"})
    moved.once()
    check(moved.files() == {"other": b"1"}, "the files are wrong")
