"""Several certificates for one key, and what the authority signs when a name is signed again."""
import json
import os
import shutil

import zmq
from clocks import DAY, SHIM
from harness import check, wait_for
from trust import Client, Node, follow, run


def sign(node, copy, *flags, days_ago=0):
    """Signs the client `app` again, and keeps its file under the name `copy`."""
    clock = os.path.join(node.sandbox.dir, "signer-clock")
    with open(clock, "w", encoding="ascii") as file:
        file.write(str(-days_ago * DAY))
    run("authority", "sign", node.authority.dir, "client", "app", *flags, LD_PRELOAD=SHIM, CLOCK_FILE=clock)
    shutil.copy(node.authority.file("app"), node.authority.file(copy))


def connect_without_hello(node, name):
    client = Client(node, name)
    client.born = node.operator.ask("head")["born"]
    return client


def listed_tags(client):
    return [row["tags"][0] for row in client.ask("list")["changes"]]


def followed_ids(path):
    with open(path, encoding="utf-8") as file:
        return [json.loads(line)["id"] for line in file if line.endswith("\n")]


def test_a_connection_keeps_the_certificate_that_it_showed(sandbox):
    node, path = Node(sandbox), os.path.join(sandbox.dir, "followed")
    sign(node, "expired", "--read", "a", "--write", "a", days_ago=400)
    sign(node, "old", "--read", "a", "--write", "a")
    sign(node, "new", "--read", "a", "--read", "b", "--write", "a")
    node.operator.put(tags=["a"])
    follow(node, "new", path, "--since", "0")
    wait_for("the first change", 10, lambda: followed_ids(path) == [1], every=0.02)
    new, old = Client(node, "new"), Client(node, "old")
    check(listed_tags(new) == listed_tags(old) == ["a"], "the first change is not listed")
    for tag in "bba":
        node.operator.put(tags=[tag])
    wait_for("the last change", 10, lambda: 4 in followed_ids(path), every=0.02)
    check(followed_ids(path) == [1, 2, 3, 4], "the follower skipped changes: %r" % followed_ids(path))
    check("ended at" in Client(node, "expired").ask("head")["detail"], "an expired certificate is accepted")
    check(new.put(tags=["a"])["verb"] == "put_done", "an expired certificate affects another connection")
    check(listed_tags(new) == listed_tags(connect_without_hello(node, "old")) == list("abbaa"), "not the newest")
    check(listed_tags(old) == list("aaa"), "the old certificate has the permissions of the new one")
    old.exchange({"verb": "hello", "certificate": new.fields["certificate"]})
    check(listed_tags(old) == list("abbaa"), "a connection cannot renew its certificate")


def test_the_stream_and_the_rates_go_by_the_newest_certificate(sandbox):
    node = Node(sandbox)
    sign(node, "old", "--read", "a", "--write", "a")
    sign(node, "new", "--read", "*", "--write", "a", "--bytes-per-second", "100")
    new = Client(node, "new")
    wait_for("the rate to admit a put", 10, lambda: new.put(tags=["a"], data=bytes(5000))["verb"] == "put_done",
             every=0.05)
    old = Client(node, "old")
    check(old.put(tags=["a"]).get("error") == "E_QUOTA", "another certificate evades the rate of the key")
    stream = old.connect(zmq.SUB, node.stream)
    stream.subscribe(b"a")
    check(stream.poll(5000) != 0, "an older certificate took the stream away")


def test_a_follower_continues_when_the_newest_certificate_has_no_stream(sandbox):
    node, paths = Node(sandbox), [os.path.join(sandbox.dir, name) for name in ("before", "after")]
    sign(node, "wide", "--read", "*")
    sign(node, "narrow", "--read", "a")
    node.operator.put(tags=["b"])
    follow(node, "wide", paths[0], "--since", "0")
    wait_for("the first change", 10, lambda: followed_ids(paths[0]) == [1], every=0.02)
    Client(node, "narrow").ask("head")
    log = os.path.join(sandbox.dir, "n1.log")
    follow(node, "wide", paths[1], "--since", "0")
    wait_for("the stream to close", 10, lambda: "stream_disconnected" in open(log, encoding="utf-8").read(), every=0.05)
    for tag in "ba":
        node.operator.put(tags=[tag])
    wait_for("all changes", 15, lambda: all(followed_ids(path) == [1, 2, 3] for path in paths), every=0.05)
