"""Consumers of a gateway that keeps running while the log is trimmed or restored."""
import os

from kit.backups import backup, cursor_of, restore_in_place, restored
from kit.changes import write
from kit.gate import Failover
from kit.gateway import (READ_THREADS, Gateway, Stream, body_of, ids_of, ids_until_live, new_token, send, token_flags,
                         wait_consumers)
from kit.harness import check, wait_for
from kit.retention import trim_with_noise

OWN = {"tags": ["shop/eu"]}


def gateway_with_tokens(sandbox, node):
    """A gateway, and the headers of two clients: one gets cursors with hashes, the other with zeros."""
    admin, admin_line = new_token("admin", "--read", "*", "--write", "*")
    shop, shop_line = new_token("shop", "--read", "shop/*")
    return Gateway(sandbox, [node], *token_flags(sandbox, admin_line, shop_line)), admin, shop


def test_gateway_keeps_quiet_consumers_across_a_trim(sandbox):
    node = sandbox.cluster(1).nodes[0]
    gateway, admin, shop = gateway_with_tokens(sandbox, node)
    streams = [Stream([gateway], "/changes?tag=shop/*", who) for who in (admin, shop)]
    starts = [stream.wait_event("live") and stream.last for stream in streams]
    polls = [send(gateway, "/changes?tag=shop/*&block=60", who) for who in (admin, shop)]
    wait_consumers(gateway, 4, admin)
    trim_with_noise(node, write(node, {"tags": ["noise"]}))
    wanted = [write(node, OWN)]
    for stream, poll, start, who in zip(streams, polls, starts, (admin, shop)):
        wait_for("the change", lambda: stream.ids == wanted)
        with poll:
            check(ids_of(body_of(poll)) == wanted, "a long poll")
        resumed = ids_until_live(gateway, "/changes?tag=shop/*", dict(who, **{"Last-Event-ID": start}))
        check(resumed == wanted, "a stream that was away during the trim: %r" % resumed)


def test_gateway_goes_on_after_a_restore(sandbox):
    node = sandbox.cluster(1).nodes[0]
    gateway, admin, shop = gateway_with_tokens(sandbox, node)
    directory = os.path.join(sandbox.dir, "backup")
    kept = gateway.json("POST", "/changes", '{"tags":["shop/eu"]}', admin)["_id"]
    code, words = backup(node, directory)
    check(code == 0, words)
    lost = write(node, *[OWN] * 20)
    for _ in range(2 * READ_THREADS):  # each thread sees changes that the backup does not have
        gateway.json("GET", "/changes", None, admin)
    gateway.json("GET", "/status", None, admin)
    streams = [Stream([gateway], "/changes", who) for who in (admin, shop)]
    for stream in streams:
        stream.wait_event("live")
    polls = [send(gateway, "/changes?block=60&since=%d" % lost, who) for who in (admin, shop)]
    wait_consumers(gateway, 4, admin)

    restore_in_place(sandbox, node, directory)
    fresh = Stream([gateway], "/changes?oldest=true", shop)
    for _ in range(READ_THREADS):
        check(ids_of(gateway.json("GET", "/changes", None, admin)) == [kept], "a page of the restored log")
    for stream, poll in zip(streams, polls):
        ended = stream.wait_event("end")[0]
        check("E_HISTORY" in ended and "oldest=true" in ended and not stream.ids, "%r %r" % (ended, stream.ids))
        with poll:
            check(body_of(poll)["code"] in ("E_HISTORY", "E_AHEAD"), "a long poll")
    written = gateway.json("POST", "/changes", '{"tags":["shop/eu"]}', dict(admin, **{"Idempotency-Key": "k"}))["_id"]
    wait_for("the changes of the restored log", lambda: fresh.ids == [kept, written])
    wait_for("the status page", lambda: ids_of(gateway.json("GET", "/status", None, admin)) == [written, kept])


def test_a_stream_that_crosses_a_restore_gets_cursors_of_the_new_history(sandbox):
    node = sandbox.cluster(1).nodes[0]
    gateway = Gateway(sandbox, [node])
    stream, directory = Stream([gateway], "/changes"), os.path.join(sandbox.dir, "backup")
    stream.wait_event("live")
    kept = write(node, OWN)
    wait_for("the first change", lambda: stream.ids)
    code, words = backup(node, directory)
    check(code == 0, words)
    restore_in_place(sandbox, node, directory)
    written = write(node, OWN)
    wait_for("the change after the restore", lambda: stream.ids == [kept, written])
    check(stream.last == gateway.json("GET", "/changes")["next"], stream.last)


def test_gateway_notices_a_restore_while_it_reads_from_a_cursor_without_a_hash(sandbox):
    cluster = sandbox.cluster(1)
    old, directory = cluster.nodes[0], os.path.join(sandbox.dir, "backup")
    write(old, OWN)
    code, words = backup(old, directory)
    check(code == 0, words)
    lost = write(old, *[OWN] * 5)
    cursor = cursor_of(old, lost - 1).rpartition(".")[0] + "." + "0" * 64
    new = restored(sandbox, cluster, directory)
    for length in "shorter", "longer":
        for name in "cursor", "before":
            gateway = Gateway(sandbox, [], api=(failover := Failover(old, new)).endpoint, name=length + name)
            status, _, body = gateway.ask("GET", "/changes?%s=%s" % (name, cursor))
            check(failover.has_switched, "the request did not reach the restored node")
            check(status == 410 and b"E_HISTORY" in body, "%s in a %s log: %d %r" % (name, length, status, body))
        write(new, *[OWN] * 10)
