"""Tenants subscribe with a stock SUB socket at the keyed request endpoint."""
import os
import resource

import msgpack
import zmq
from kit.clocks import set_clock
from kit.commands import cli
from kit.credentials import Patient, sign, start_keyed_nodes
from kit.harness import ask_until, check, context, status, wait_for, wait_leader
from kit.shell import same
from kit.slow_fleet import API_MB_MAX, api_peak_mb


class Subscriber:
    """An XSUB socket shows all that the node sends, and subscribes as in ZMTP 3.0. A SUB socket filters by itself."""

    def __init__(self, node, client, *topics, kind=zmq.XSUB):
        self.socket = client.connect(kind, node.keyed.api)
        for topic in topics:
            self.set(topic, True)

    def set(self, topic, is_on):
        if self.socket.type == zmq.XSUB:
            self.socket.send(bytes([is_on]) + topic.encode())
        else:
            self.socket.set(zmq.SUBSCRIBE if is_on else zmq.UNSUBSCRIBE, topic.encode())

    def next(self, skipped=None):
        while True:
            topic, *body = self.socket.recv_multipart()
            if body and (message := msgpack.unpackb(body[0]))["verb"] != skipped:
                return dict(message, topic=topic.decode())

    def expect(self, verb, **fields):
        message = self.next(None if verb == "progress" else "progress")
        same({name: message.get(name) for name in ["verb", *fields]}, dict(fields, verb=verb))
        return message


def start(sandbox, *flags):
    node, = start_keyed_nodes(sandbox, 1)[1]
    return node, sign(node.keyed, "acme", "--read", "acme", "--read", "acme/*", *flags)


def tagged(node, tag, data="x"):
    """Sends the same put again if the node asks for that, as it does after a stall."""
    api, body = node.places()["api"], msgpack.packb({"changes": [{"tags": [tag], "data": data}]})
    born = ask_until(api, "hello", "hello_is")["born"]
    return ask_until(api, "put", "put_done", born=born, body=body, txid=os.urandom(16), attempt=1)["last_id"]


def test_a_tenant_subscribes_to_its_whole_tags_once_it_has_said_hello(sandbox):
    node, acme = start(sandbox)
    both = [Subscriber(node, acme, "tacme", kind=kind) for kind in (zmq.SUB, zmq.XSUB)]
    for each in both:
        each.expect("failed", error="E_DENIED")
    same(acme.ask("hello")["tenant_stream"], node.keyed.api)
    for each in both:
        each.expect("progress", topic="tacme\0")
    other = Subscriber(node, acme, "tacme\0")
    other.expect("progress")
    for topic in "", "a", "c", "t", "hx", "tacme/*", "tacme/*\0", "tacme\0x", "tacme2":
        other.set(topic, True)
        other.expect("failed", error="E_DENIED" if topic == "tacme2" else "E_BAD_REQUEST")
    with context.socket(zmq.SUB) as stream:
        stream.connect(node.places()["stream"])
        for topic in "tacme", "tacme2":
            stream.subscribe(topic)
            stream.recv_multipart()
        tagged(node, "acme2")
        first = tagged(node, "acme")
        for each in both:
            event = each.next()
            same((event["verb"], event["id"], event.get("hash")), ("event", first, None))
    other.socket.close()
    for each in both:  # neither the subscribers that have left nor its neighbor's cancellation silence it
        each.set("tacme/last", True)
        wait_for("the new topic", lambda: each.next("event")["topic"] == "tacme/last\0")
        each.expect("event", id=tagged(node, "acme"))
        each.set("tacme", False)
    both[1].set("c", True)
    both[1].expect("failed")
    tagged(node, "acme")
    both[1].expect("event", id=tagged(node, "acme/last"))


def test_a_new_certificate_a_revocation_and_an_expiry_apply_to_open_subscriptions(sandbox):
    node, acme = start(sandbox, "--for", "1d")
    brief = sign(node.keyed, "brief", "--read", "other", "--for", "1h")
    for client in acme, brief:
        client.ask("head")
    old, new, expiring = (Subscriber(node, *pair) for pair in ((acme, "tacme"), (acme, "tother"), (brief, "tother")))
    old.expect("progress")
    new.expect("failed")
    expiring.expect("progress")
    sign(node.keyed, "acme", "--read", "other", "--for", "2d").ask("head")
    tagged(node, "acme")
    old.expect("failed", error="E_DENIED")
    new.expect("event", id=tagged(node, "other"))
    cli("authority", "revoke", node.keyed.authority.dir, "acme", CHANGEAGENT_ENDPOINTS=node.keyed.api)
    tagged(node, "other")
    new.expect("failed", detail="this key was revoked")
    set_clock(node, 7200)
    check("expired" in wait_for("the expiry", lambda: expiring.next().get("detail")), "another reason")
    tagged(node, "other")
    for each in old, new, expiring:
        each.set("h", True)
        same(each.next()["topic"], "h")


def test_a_holder_that_moves_costs_a_tenant_no_event(sandbox):
    node, acme = start(sandbox)
    acme.ask("head")
    (subscriber := Subscriber(node, acme, "tacme")).expect("progress")
    tagged(node, "acme")  # a holder can overtake the first puts, which wait until the leader knows the validators
    with context.socket(zmq.DEALER) as writer:  # it does not wait for replies, so the puts are applied together
        writer.connect(node.places()["api"])
        born = ask_until(node.places()["api"], "hello", "hello_is")["born"]
        for number in range(2, 52):
            for body, more in ({"changes": [{"tags": ["acme"]}]}, {}), (
                    {"name": "archive", "from": number, "for_s": 60}, {"holder": True}):
                writer.send(msgpack.packb({"verb": "put", "txid": os.urandom(16), "born": born,
                                           "body": msgpack.packb(body), **more}))
        for _ in range(100):
            reply = msgpack.unpackb(writer.recv_multipart()[-1])
            check(reply["verb"] == "put_done", reply)
    tagged(node, "acme")
    for number in range(1, 53):
        subscriber.expect("event", id=number)


def test_a_removed_node_tells_its_subscribers(sandbox):
    nodes = start_keyed_nodes(sandbox, 3)[1]
    leader = wait_leader(nodes)
    node = next(each for each in nodes if each is not leader)
    (acme := sign(node.keyed, "acme", "--read", "acme")).ask("head")
    (subscriber := Subscriber(node, acme, "tacme")).expect("progress")
    cli("member", "remove", status(node)["node"], CHANGEAGENT_ENDPOINTS=leader.places()["api"])
    check("removed" in subscriber.expect("failed")["detail"], "another reason")


def test_subscriptions_count_toward_the_limits_of_their_tenant(sandbox):
    node, acme = start(sandbox, "--limit", "stream_topics=1", "--limit", "stream_connections=2")
    acme.ask("head")
    (first := Subscriber(node, acme, "tacme", kind=zmq.SUB)).expect("progress")
    waiting = []
    for topic, limit in ("tacme", "stream_topics"), ("h", "stream_connections"):
        waiting.append(Subscriber(node, acme, topic))
        check(limit + "=N" in waiting[-1].expect("failed", error="E_BUSY")["detail"], "not " + limit)
    first.set("tacme", False)
    waiting[0].expect("progress")
    first.socket.close()
    waiting[1].expect("progress")


def test_a_thousand_subscribers_that_never_read_take_bounded_memory(sandbox):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    node, acme = start(sandbox)
    other = sign(node.keyed, "other", "--read", "other")
    for client in acme, other:
        client.ask("head")
    (reader := Subscriber(node, other, "tother")).expect("progress")
    zmq.Context.instance().rcvhwm, zmq.Context.instance().rcvbuf, stuck = 1, 4096, []
    for _ in range(10):
        stuck += [Subscriber(node, acme, "tacme") for _ in range(100)]
        for each in stuck[-100:]:
            each.expect("progress")
    for size in [50000] * 20 + [1000000] * 5:
        last = tagged(node, "acme", bytes(size))
    reader.expect("event", id=tagged(node, "other", bytes(1000000)))
    same(len(Patient(node.keyed, "acme").ask("list", since=last - 1)["changes"]), 1)
    wait_for("a progress that reveals the gap", lambda: stuck[0].next("event")["prev"] == last)
    sandbox.say("the api has used %d MB" % api_peak_mb(node))
    check(api_peak_mb(node) < API_MB_MAX, "that is too much")
