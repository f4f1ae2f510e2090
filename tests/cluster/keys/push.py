"""Watches that get several replies to one request."""
import json
import subprocess

import msgpack
import zmq
from kit.commands import CHANGEAGENT
from kit.harness import PATIENCE_MS, check, context, status, wait_for
from kit.keys import Watcher, node_and_model, trim
from kit.python_library import Server, changeagent


def start_poll(node, client, **fields):
    """Returns when a new watch of `a/` waits for changes."""
    watcher = Watcher("a/")
    watcher.sync(node)
    polls = status(node)["processes"]["api"]["polls"]
    client.linger = 0
    client.connect(node.places()["api"])
    client.send(msgpack.packb(dict(watcher.position, verb="watch_keys", prefix="a/", push=True, **fields)))
    wait_for("the poll", lambda: status(node)["processes"]["api"]["polls"] > polls)


def receive(client):
    check(client.poll(PATIENCE_MS), "no reply")
    return msgpack.unpackb(client.recv())


def test_one_request_gets_each_change_of_its_prefix(sandbox):
    _, node, model = node_and_model(sandbox)
    with context.socket(zmq.DEALER) as client:
        start_poll(node, client, block_ms=60000)
        since = 0
        for turn, value in enumerate((b"small", bytes(100000), None, b"after a trim")):  # the second needs storage
            model.put(node, [("b/other", b"")])
            if turn == 3:
                trim(node)
            last = model.put(node, [("a/key", value)])
            page = receive(client)
            seen = [change["id"] for change in page["changes"]], page["id"], page["since"], page["synced"], page["more"]
            check(seen == ([last], last, since, True, True), "turn %d: %r" % (turn, seen))
            since = last


def test_pushing_ends_with_the_bytes_or_the_time_of_the_request(sandbox):
    _, node, model = node_and_model(sandbox)
    with context.socket(zmq.DEALER) as client:
        start_poll(node, client, block_ms=60000, bytes=3000)
        more = []
        for _ in range(3):
            model.put(node, [("a/key", bytes(1000))])
            more.append(receive(client)["more"])
        check(more == [True, True, False], "%r" % more)
    with context.socket(zmq.DEALER) as client:
        start_poll(node, client, block_ms=500)
        last = model.put(node, [("a/key", b"")])
        page = receive(client)
        if page["more"]:
            page = receive(client)
            check(page["changes"] == [] and page["since"] == last, "%r" % page)
        check(page["synced"] and not page["more"], "%r" % page)


def test_pushed_pages_that_arrive_twice_do_not_move_a_watch_back(sandbox):
    server = Server(sandbox)
    front = server.proxy({"on": "watch_page", "do": "duplicate", "ms": 30})
    watch = sandbox.run([CHANGEAGENT, "watch", "a/", "-o", "ndjson", "-e", front.api],
                        stdout=subprocess.PIPE)
    synced = (event["synced"] for event in map(json.loads, watch.stdout) if "synced" in event)
    ids = [next(synced)]
    with changeagent.Client(server.api) as client:
        for _ in range(100):
            last = client.put("", key="a/key").id
            while ids[-1] < last:
                ids.append(next(synced))
    check(ids == sorted(ids), "%r" % ids)
