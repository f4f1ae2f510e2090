"""The limits of one client key: how they are set, and that other clients do not notice a client that reaches them."""
import json
import os
import re
import subprocess
import time

import zmq
from kit.commands import CHANGEAGENT, cli
from kit.credentials import Client, Node, Pipeline, certificate_of, check_limited, tenant
from kit.files import read_text
from kit.harness import PATIENCE_MS, PATIENCE_S, ROOT, check, wait_for
from kit.node_library import keyed_node, run_functions
from kit.python_library import changeagent
from kit.releases import older_programs
from kit.validators import Validator


def counters(node):
    return node.operator.ask("status")["processes"]["api"]


def check_served(client, name):
    done = client.put(tags=[name + "/x"])
    check(done["verb"] == "put_done", "a put of %s: %r" % (name, done))
    for fields in ({}, {"block_ms": 1000}, {"consistency": "linearizable"}):
        page = client.ask("list", since=done["id"] - 1, **fields)
        check(len(page.get("changes", ())) == 1, "a read of %s: %r" % (name, page))


def test_the_manual_lists_each_limit_with_its_default(sandbox):
    rows = re.findall(r"^\| `(\w+)` \| (\d+)", read_text(ROOT, "docs", "limits.md"), re.M)
    unwrapped = re.sub(r"\n {27}", " ", cli("help", "authority", "sign"))
    known = re.findall(r"^    (\w+) .*; default (\d+)$", unwrapped, re.M)
    check(known and sorted(rows) == sorted(known), "the manual differs: %r" % (set(rows) ^ set(known)))


def test_limits_are_kept_when_a_name_is_signed_again(sandbox):
    old, new = (os.path.join(sandbox.dir, name) for name in ("old", "new"))
    cli("authority", "new", old)
    cli("authority", "sign", old, "client", "app", "--read", "a")
    check(list(certificate_of(old + "/app.cred")) == ["key", "role", "name", "until", "read", "write"],
          "older servers reject a certificate with other fields")
    cli("authority", "sign", old, "client", "app", "--limit", "long_polls=9000", "--limit", "connections=unlimited")
    cli("authority", "sign", old, "client", "app", "--write", "a")
    cli("authority", "sign", old, "--all")
    cli("authority", "new", new, "--from", old)
    shown = json.loads(cli("key", "show", new + "/app.cred", "-o", "json"))
    check(shown["limits"] == {"connections": 2 ** 40, "long_polls": 9000}, "limits were lost: %r" % shown)
    cli("authority", "sign", new, "client", "app", "--limit", "long_polls=default", "--limit", "connections=default")
    check("limits" not in certificate_of(new + "/app.cred"), "the defaults are stored")


def test_the_advice_at_a_limit_fits_into_the_error_of_the_c_library(sandbox):
    node, name = Node(sandbox), "edge-proxies-of-the-northern-region"
    client = tenant(node, name, "control_entries_s=1", write=False)
    pipeline, place = Pipeline(node, client), {"name": name, "position": 0, "history": client.ask("hello")["history"]}
    replies = pipeline.exchange([pipeline.put(place, consumer=True) for _ in range(100)])
    limited = next(reply for reply in replies if "error" in reply)
    check_limited(dict(limited, detail=limited["detail"][:255]), "E_QUOTA", "control_entries_s")


def test_positions_and_aborts_in_a_loop_do_not_trim_other_tenants(sandbox):
    node, begun = Node(sandbox), time.monotonic()
    south, reader, writer = tenant(node, "south"), tenant(node, "reader", write=False), tenant(node, "writer")
    for _ in range(65):  # 2 MB less than a segment, which would be trimmed as soon as it is full
        check(south.put(tags=["south/a"], data=bytes(1000000))["verb"] == "put_done", "a large put")
    node.run("operator", "cluster", "config", "set", "retention.max_bytes=%d" % (64 << 20))
    history, before = reader.ask("hello")["history"], node.operator.ask("status")["last_index"]
    place = {"name": "reader", "position": 0, "history": history}
    positions, aborts = Pipeline(node, reader), Pipeline(node, writer)
    for pipeline, rounds, make in ((positions, 20, lambda: positions.put(place, consumer=True)), (aborts, 5, lambda: {
            "verb": "outcome", "txid": os.urandom(16), "born": writer.born, "abort": True})):
        replies = [reply for _ in range(rounds) for reply in pipeline.exchange([make() for _ in range(1000)])]
        limited = [reply for reply in replies if reply.get("error") == "E_QUOTA"]
        check(1000 <= len(replies) - len(limited) < len(replies), "%d were rejected" % len(limited))
        check_limited(limited[0], "E_QUOTA", "control_entries_s")
    status = node.operator.ask("status")
    entries, allowed = status["last_index"] - before, 2 * 100 * (11 + time.monotonic() - begun)
    check(entries <= allowed and status["first_id"] == 1, "%d entries, first id %d" % (entries, status["first_id"]))
    check(counters(node)["limited_control_entries_s"] > 0, "nothing was counted")
    check_served(south, "south")
    check_served(writer, "writer")


def test_named_consumers_survive_the_rate_of_their_key(sandbox):
    node = Node(sandbox)
    app = tenant(node, "app", "control_entries_s=2")
    app.put(tags=["app/a"])
    pipeline, place = Pipeline(node, app), {"name": "app", "position": 0, "history": app.ask("hello")["history"]}

    def use_up_rate():
        replies = pipeline.exchange([pipeline.put(place, consumer=True) for _ in range(30)])
        check(any(reply.get("error") == "E_QUOTA" for reply in replies), "the rate is not used up")

    def follow_with(command):
        return lambda name: subprocess.run(
            [command, "follow", "--consumer", name, "--since", "0", "-n", "1", "-e", node.api, "--credentials",
             node.authority.file("app")], check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE_S)

    def follow_in_python(name):
        with changeagent.Client(node.api, credentials=node.authority.file("app")) as client:
            with client.follow(consumer=name, since=0) as follower:
                check(next(follower).id == 1, "another change")
    for name, follow in (("app.c", follow_with(CHANGEAGENT)), ("app.python", follow_in_python),
                         ("app.previous", follow_with(os.path.join(older_programs(), "changeagent")))):
        use_up_rate()
        follow(name)
        check(len(app.ask("consumers", name=name)["consumers"]) == 1, "%s has no position" % name)


def test_a_node_consumer_survives_the_rate_of_its_key(sandbox):
    node, settings = keyed_node(sandbox)
    tenant(node, "shop", "control_entries_s=1")
    run_functions(sandbox, "clients/node_followers.mjs", "outlastsTheRateOfPositions", **settings)
    check(counters(node)["limited_control_entries_s"] > 0, "the rate was not reached")


def test_failed_and_duplicate_writes_have_a_rate_and_others_have_none(sandbox):
    node = Node(sandbox, ["limit = failed_writes_s=1"])
    for name in ("good", "duplicate", "failed"):
        pipeline = Pipeline(node, tenant(node, name))
        change = {"tags": [name + "/a"], "key": name + "/k", "data": bytes(100000)}
        body = dict({"deadline": 1} if name == "failed" else {}, changes=[change])
        same = {"txid": os.urandom(16)} if name == "duplicate" else {}
        last = [pipeline.exchange([pipeline.put(body, **same)])[0] for _ in range(3)][-1]
        if name == "good":
            check(last["verb"] == "put_done", "%r" % last)
        else:
            check_limited(last, "E_QUOTA", "failed_writes_s")


def refusal_after_polls(pipeline, count):
    """Opens this many long polls, and returns the reply to one more. They are sent in portions, because a poll fails
    if its first query waits for 2 s behind the others."""
    poll = {"verb": "list", "now": True, "block_ms": 60000}
    for opened in range(0, count, 1024):
        pipeline.send([poll] * min(1024, count - opened) + [{"verb": "list", "req": 1}])
        reply, = pipeline.receive()
        check((reply["verb"], reply["req"]) == ("list_is", 1), "after %d polls: %r" % (opened, reply))
    return pipeline.exchange([poll])[0]


def test_long_polls_of_one_client_leave_room_for_others(sandbox):
    node = Node(sandbox)
    south, north = tenant(node, "south"), tenant(node, "north")
    pipeline = Pipeline(node, north)
    first = refusal_after_polls(pipeline, 4096)
    check_served(south, "south")
    check_limited(first, "E_BUSY", "long_polls")
    check(north.ask("list")["verb"] == "list_is", "long polls take the place of the client's other reads")

    fleet = Pipeline(node, tenant(node, "fleet", "long_polls=unlimited"))
    refusal = refusal_after_polls(fleet, 49152 - 4096)
    check("reserves it for clients that use less" in refusal["detail"], "there is no reserve: %r" % refusal)
    check_served(south, "south")
    operator = Pipeline(node, node.operator)
    check(refusal_after_polls(operator, 65536 - 49152)["error"] == "E_BUSY", "there are more than 65536 long polls")
    check(south.ask("list")["verb"] == "list_is", "long polls take the slots of plain reads")
    for each in (pipeline, fleet, operator):
        each.socket.close()
    wait_for("the polls of closed connections to end", lambda: counters(node)["waiting_reads"] == 1, every=0.05,
             seconds=40)  # they would end by themselves after 60 s


def test_pending_requests_are_limited_and_released(sandbox):
    node = Node(sandbox)
    put = {"changes": [{"tags": ["app/a"], "data": bytes(1000)}]}
    for limit, value, make in (("pending_writes", 2, lambda pipeline: pipeline.put(put)),
                               ("pending_write_bytes", 2000, lambda pipeline: pipeline.put(put)),
                               ("pending_reads", 2, lambda _: {"verb": "list"}),
                               ("member_requests", 2, lambda _: {"verb": "members"})):
        pipeline = Pipeline(node, tenant(node, "app", "%s=%d" % (limit, value)))
        for _ in range(2):  # a batch is handled at once
            failed = [reply for reply in pipeline.exchange([make(pipeline) for _ in range(3)]) if "error" in reply]
            check(len(failed) == 1, "%s: %r" % (limit, failed))
            check_limited(failed[0], "E_BUSY", limit)
        tenant(node, "app", limit + "=default")
    pipeline = Pipeline(node, tenant(node, "app", "pending_acks=1"))
    for _ in range(2):
        acks = [reply["ack"] for reply in pipeline.exchange([pipeline.put(put, ack="all") for _ in range(50)])]
        check("all" in acks and "quorum" in acks, "pending_acks: %r" % acks)


def test_pipelined_puts_do_not_overtake_one_that_was_rejected_at_a_limit(sandbox):
    node = Node(sandbox)
    app = tenant(node, "app", "pending_write_bytes=1000")
    pipeline, other = Pipeline(node, app), Pipeline(node, app)
    puts = [pipeline.put({"changes": [{"tags": ["app/a"], "data": bytes(1000)}]}, attempt=1) for _ in range(6)]
    rejected, done = pipeline.exchange(puts[:2])
    check_limited(rejected, "E_BUSY", "pending_write_bytes")
    late = pipeline.exchange(puts[2:3])[0]  # it was in flight when the second one was rejected
    check(late.get("error") == "E_BUSY" and late["outcome"] == "none", "it has overtaken the second: %r" % late)
    ids = [pipeline.exchange([dict(put, attempt=2)])[0].get("id") for put in puts[1:3]]
    check([done["id"]] + ids == [1, 2, 3], "the retries: %r" % ids)

    check("error" in pipeline.exchange(puts[3:5])[0], "the limit was not reached")  # this put is never sent again
    body = {"changes": [{"tags": ["app/a"]}]}
    for sender, fields in ((other, {"attempt": 1}), (pipeline, {"attempt": 1, "unordered": True}), (pipeline, {})):
        check("id" in sender.exchange([sender.put(body, **fields)])[0], "a put with %r has to wait" % fields)
    wait_for("the connection to write again", lambda: "id" in pipeline.exchange(puts[5:])[0], every=0.1)


def test_a_key_has_a_limited_number_of_connections(sandbox):
    node = Node(sandbox, ["limit = connections=2"])
    first = tenant(node, "app")
    second = Client(node, "app")
    check(second.ask("head")["verb"] == "head_is", "the second connection")
    third = Client(node, "app")
    check_limited(third.ask("head"), "E_BUSY", "connections")
    check("limit of 2 connections" in node.run("app", "list", "--timeout", "1000", code=4), "the command hides it")
    check(all(Client(node, "operator").ask("head")["verb"] == "head_is" for _ in range(3)), "an operator is limited")
    second.socket.close()
    wait_for("a free connection", lambda: third.ask("head")["verb"] == "head_is", every=0.02)
    check(tenant(node, "app", "connections=3").ask("head")["verb"] == "head_is", "a certificate cannot raise it")
    check_served(first, "app")


def test_a_key_has_a_limited_number_of_stream_connections_and_topics(sandbox):
    node = Node(sandbox, ["limit = stream_connections=1", "limit = stream_topics=2"])
    node.authority.client("app", ["*"])
    app = Client(node, "app")
    app.ask("head")

    def subscribe(client, *topics):
        stream = client.connect(zmq.SUB, node.stream)
        for topic in topics:
            stream.subscribe(topic)
        return stream
    first = subscribe(app, b"ta\0", b"tb\0", b"tc\0")
    wait_for("the limit of topics", lambda: counters(node)["limited_stream_topics"] == 1, every=0.02)
    check(counters(node)["topics"] == 2, "a topic above the limit was added")
    second = subscribe(app, b"td\0")
    wait_for("the limit of connections", lambda: counters(node)["limited_stream_connections"], every=0.02)
    others = [subscribe(node.operator, b"t%d\0" % number) for number in range(3)]
    check(all(stream.poll(PATIENCE_MS) for stream in others) and not second.poll(0), "the wrong client is limited")
    first.close()
    wait_for("a free connection", lambda: subscribe(app, b"td\0").poll(500))


def test_a_listed_client_has_the_limits_of_the_node_until_it_is_an_operator(sandbox):
    node = Node(sandbox, ["limit = pending_reads=1"])
    client = tenant(node, "app", "pending_reads=9")
    node.run("operator", "client", "set", "app", "--public-key", client.fields["public-key"])
    pipeline = Pipeline(node, client)
    check_limited(pipeline.exchange([{"verb": "list"}] * 2)[0], "E_BUSY", "api/limit = pending_reads")
    node.run("operator", "client", "set", "app", "--operator", "1")
    check(all("error" not in reply for reply in pipeline.exchange([{"verb": "list"}] * 20)), "an operator is limited")


def test_replies_that_a_client_does_not_read_are_limited(sandbox):
    node = Node(sandbox)
    app = tenant(node, "app", "unread_bytes=1000000")
    app.put(tags=["app/a"], data=bytes(1000000))
    zmq.Context.instance().rcvhwm = 1  # for the next socket, which then stops reading
    pipeline = Pipeline(node, app)
    del zmq.Context.instance().rcvhwm
    pipeline.send([{"verb": "get", "id": 1}] * 30)
    wait_for("the limit", lambda: "error" in app.ask("get", id=1), every=0.02)
    check_limited(app.ask("get", id=1), "E_BUSY", "unread_bytes")
    check_served(tenant(node, "south"), "south")
    pipeline.socket.close()
    wait_for("the replies to be dropped", lambda: "error" not in app.ask("get", id=1), every=0.02)


def test_a_slow_validator_leaves_room_for_the_puts_of_other_tenants(sandbox):
    node, validators = Node(sandbox), {"north": Validator(), "south": Validator()}
    for name, validator in validators.items():
        node.run("operator", "validator", "set", name, "--url", validator.url, "--tag", name + "/*",
                 "--check-timeout", "3000")
    validators["north"].gate.clear()
    south, north = tenant(node, "south"), Pipeline(node, tenant(node, "north"))
    north.send([north.put({"changes": [{"tags": ["north/a"], "data": '{"eur": 1}'}]}) for _ in range(4200)])
    first = north.receive()[0]
    for _ in range(3):
        done = south.put(tags=["south/a"], data='{"eur": 1}')
        check(done["verb"] == "put_done", "another tenant's put: %r" % done)
    check(first.get("error") == "E_BUSY", "the puts of one client are not limited: %r" % first)
    validators["north"].gate.set()
