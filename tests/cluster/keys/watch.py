"""The steps of a watch, at the level of the protocol."""
import os
import re
import shutil
import signal

import msgpack
import zmq
from kit.backups import backup, restored
from kit.commands import CHANGEAGENTD
from kit.disks import Filler
from kit.files import text_of
from kit.harness import PATIENCE_MS, check, context, has_long_form, long_only, status, wait_for, wait_leader
from kit.keys import Model, Watcher, expect, node_and_model, request, rows_of_keys, set_settings, trim, try_put
from kit.members import make_node


@has_long_form
def test_a_watch_that_returns_after_a_trim_gets_only_the_difference(sandbox):
    _, node, model = node_and_model(sandbox)
    count, watcher = sandbox.times(30000, 100000), Watcher("flags/")
    for first in range(0, count, 1000):
        model.put(node, [("flags/%06d" % number, b"old") for number in range(first, first + 1000)])
    check(watcher.sync(node) == model.state(), "the first state differs")
    keys = ["flags/%06d" % (number * count // 110) for number in range(110)]
    for key in keys:
        model.put(node, [(key, None if key in keys[::11] else b"new"), ("other", b"")])
    model.put(node, [("", b"")])
    trim(node)
    check(watcher.sync(node) == model.state(prefix="flags/"), "the state differs")
    check((watcher.resets, watcher.received) == (1, count + 110), "%d resets, %d changes" % (
        watcher.resets, watcher.received))


def test_a_watch_is_synced_only_between_puts(sandbox):
    _, node, model = node_and_model(sandbox)
    keys, watcher, synced = ["sum/%d" % number for number in range(9)], Watcher("sum/", limit=2), 0
    for turn in range(60):
        model.put(node, [(key, b"%d" % turn) for key in keys[turn % 3::3]])
        if turn in (2, 30):
            model.put(node, [("", b"")])
            trim(node)
        for _ in range(2):
            if watcher.step(node):
                synced += 1
                check(watcher.id in model.put_ends and watcher.copy == model.state(watcher.id), "at %d" % watcher.id)
    check(synced > 10 and watcher.resets == 1, "%d times synced, %d resets" % (synced, watcher.resets))


def test_a_waiting_watch_is_woken_by_its_prefix_only(sandbox):
    _, node, model = node_and_model(sandbox)
    watcher = Watcher("flag")
    watcher.sync(node)
    with context.socket(zmq.DEALER) as client:
        client.linger = 0
        client.connect(node.places()["api"])
        client.send(msgpack.packb(dict(watcher.position, verb="watch_keys", req=1, prefix="flag", block_ms=60000)))
        client.send(msgpack.packb({"verb": "list", "req": 2, "key": "flagship", "block_ms": 60000}))
        wait_for("the polls", lambda: status(node)["processes"]["api"]["polls"] >= 2)
        for key in "fla", "other", "":
            model.put(node, [(key, b"")])
        last = model.put(node, [("flagship", b"")])
        replies = [msgpack.unpackb(client.recv()) for _ in range(2) if client.poll(PATIENCE_MS)]
    check([[change["id"] for change in reply["changes"]] for reply in replies] == [[last], [last]], "%r" % replies)


def test_a_watch_is_reset_when_deletions_were_forgotten(sandbox):
    _, node, model = node_and_model(sandbox)
    early, late = Watcher("k"), Watcher("k")
    written = model.put(node, [("k/stays", b""), ("k/goes", b"")], tags=["t"])
    early.sync(node)
    deleted = model.put(node, [("k/goes", None)], tags=["t"])
    late.sync(node)
    model.put(node, [("", b"")])
    trim(node)

    def put_if(id):
        return try_put(node, {"expect": [{"prefix": "k/s", "id": id}, {"key": "none", "id": 1}], "changes": [{}]})
    check(put_if(written)["unmet"] == 2, "the prefix has changed")
    set_settings(node, deleted_s=1)
    wait_for("the deletion to be forgotten", lambda: put_if(written)["unmet"] == 1, every=0.2)
    check(put_if(written)["current"] == deleted and put_if(deleted)["unmet"] == 2, "another id is forgotten")
    check(early.sync(node) == late.sync(node) == model.state(), "the copies differ")
    check((early.resets, late.resets) == (2, 1), "resets: %d and %d" % (early.resets, late.resets))
    wait_for("the removal of its row", lambda: rows_of_keys(node) == 1, every=0.1)


def test_a_watch_continues_after_a_restore_unless_it_was_ahead(sandbox):
    cluster, node, model = node_and_model(sandbox)
    behind, ahead, directory = Watcher(""), Watcher(""), os.path.join(sandbox.dir, "backup")
    model.put(node, [("a", b"1")])
    behind.sync(node)
    model.put(node, [("b", b"1")])
    backup(node, directory)
    model.put(node, [("lost", b"1")])
    ahead.sync(node)
    new = restored(sandbox, cluster, directory)
    for watcher, resets in (behind, 1), (ahead, 2):
        check(watcher.sync(new) == model.state(2) and watcher.resets == resets, "%r" % vars(watcher))
    stranger = wait_leader(sandbox.cluster(1).nodes)
    check(request(stranger, "watch_keys", **behind.position)["error"] == "E_HISTORY", "another cluster is accepted")
    for fields in {"cursor": "ca1.x"}, {"resume": b"x"}, {"prefix": "p" * 1025}:
        check(request(new, "watch_keys", **fields)["verb"] == "failed", "%r is accepted" % fields)


def test_a_watch_is_not_ahead_of_a_node_that_has_yet_to_apply_its_restore(sandbox):
    cluster, node, model = node_and_model(sandbox)
    watcher, directory = Watcher(""), os.path.join(sandbox.dir, "backup")
    model.put(node, [("a", b"1")])
    backup(node, directory)
    model.put(node, [("lost", b"1")])
    watcher.sync(node)
    new = make_node(cluster, "r1")
    sandbox.run([CHANGEAGENTD, "--config", new.config, "--restore", directory], stdout=new.log, stderr=new.log)
    started = r"(?s)child_started child=consensus pid=(\d+).*child_ready child=consensus"
    consensus = int(wait_for("consensus", lambda: re.search(started, text_of(new.log)), every=0.0001)[1])
    os.kill(consensus, signal.SIGSTOP)  # nearly always before it has a leader
    wait_for("the state of the backup", lambda: status(new).get("last_id"), every=0.01)
    with context.socket(zmq.DEALER) as client:
        client.linger, client.rcvtimeo = 0, PATIENCE_MS
        client.connect(new.places()["api"])
        for number, fields in enumerate(({"verb": "watch_keys", **watcher.position}, {"verb": "hello"}), 1):
            client.send(msgpack.packb(dict(fields, req=number)))
        replies = [msgpack.unpackb(client.recv())]
        os.kill(consensus, signal.SIGCONT)
        replies.append(msgpack.unpackb(client.recv()))
    reply = next(each for each in replies if each["req"] == 1)
    check(reply.get("retryable") or reply.get("reset"), reply)
    check(watcher.sync(new) == model.state(1), "%r" % vars(watcher))


def test_a_node_without_a_leader_serves_a_stale_watch(sandbox):
    cluster, model, watcher = sandbox.cluster(2), Model(), Watcher("")
    node = wait_leader(cluster.nodes)
    last = model.put(node, [("a", b"1")])
    watcher.sync(node, last)
    for each in cluster.nodes:
        each.stop()
    node.start()
    for each in watcher, Watcher(""):
        check(each.sync(node) == {"a": b"1"} and each.stale and each.resets == 1, "%r" % vars(each))


@long_only
def test_a_node_that_cannot_store_serves_a_stale_watch(sandbox):
    cluster = sandbox.cluster(3, {"storage": {"disk_low_mib": 64, "ballast_mib": 16}}, start=False)
    node, model, watcher = cluster.nodes[2], Model(), Watcher("a")
    identity = shutil.move(os.path.join(node.data, "identity"), sandbox.dir)
    sandbox.mount_tmpfs(node.data, "200m")
    os.chmod(node.data, 0o700)
    shutil.move(identity, node.data)
    cluster.up()
    expect(node, "node", action="drain")
    watcher.sync(node, model.put(cluster.nodes[0], [("a", b"1")]))
    filler = Filler(node.data)

    def is_stale():
        filler.fill()
        model.put(cluster.nodes[0], [("a", bytes(500000))])
        return watcher.sync(node) and watcher.stale
    wait_for("a stale watch", is_stale, every=0.5)
    filler.free()
    check(watcher.sync(node, len(model.changes)) == model.state(), "the copy differs")
