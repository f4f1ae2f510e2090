"""What a user of ZeroMQ tries first either works, or the node says why it does not."""
import contextlib
import os
import re
import shutil
import socket
from typing import Any

import msgpack
import zmq
from kit.changes import write
from kit.commands import execute
from kit.credentials import Client, Node, sign
from kit.files import read_text
from kit.harness import PATIENCE_MS, Sandbox, Skipped, ask, check, context, log_of, long_only, wait_for, wait_leader
from kit.nodes import wait_level

PERL_WRITER = """use ZMQ::FFI qw(ZMQ_REQ); use Data::MessagePack;
my ($endpoint, $born, $attempt) = @ARGV;
my ($context, $msgpack) = (ZMQ::FFI->new, Data::MessagePack->new->utf8);
my $socket = $context->socket(ZMQ_REQ);
$socket->connect($endpoint);
$socket->send($msgpack->pack({verb => "put", txid => "0123456789abcdef", born => 0 + $born, attempt => 0 + $attempt,
    body => {changes => [{key => "lamp", data => "on", tags => ["t"], headers => {map { $_ => "x" } "a" .. "f"}}]}}));
my $reply = $msgpack->unpack($socket->recv);
print $reply->{id} // $reply->{detail};
"""


def subscribe(node: Any, *topics: bytes) -> zmq.Socket:
    made = context.socket(zmq.SUB)
    made.linger, made.rcvtimeo = 0, PATIENCE_MS
    for topic in topics:
        made.subscribe(topic)
    made.connect(node.places()["stream"])
    return made


def receive(stream: zmq.Socket, topic: bytes, verb: str) -> dict[str, Any]:
    while True:
        frames = stream.recv_multipart()
        if frames[0] == topic and len(frames) == 2 and (message := msgpack.unpackb(frames[1]))["verb"] == verb:
            return message


def test_short_topics_work_and_end_independently(sandbox: Sandbox) -> None:
    node = wait_leader(sandbox.cluster(1).nodes)
    for short, full in (b"", b"a"), (b"tred", b"tred\0"):
        for first, second in (short, full), (full, short):
            staying = subscribe(node, first)
            receive(staying, full, "progress")
            leaving = subscribe(node, second)
            receive(leaving, full, "progress")
            leaving.unsubscribe(second)
            leaving.subscribe(b"tlater\0")  # the node handles this after the line above
            receive(leaving, b"tlater\0", "progress")
            written = write(node, {"tags": ["red"]})
            check(receive(staying, full, "event")["id"] == written, "%r has missed a change" % first)
            staying.close()
            leaving.close()


def test_a_wrong_topic_is_explained_only_to_its_subscriber(sandbox: Sandbox) -> None:
    node = wait_leader(sandbox.cluster(1).nodes)
    existing = subscribe(node, b"a", b"h", b"c", b"tred\0")
    receive(existing, b"tred\0", "progress")
    wrong = subscribe(node, b"config")
    wait_for("the warning", lambda: "event=unknown_topic" in log_of(node) and "topic=config" in log_of(node))
    for topic in b"all", b"hello", b"tred\0x":
        wrong.subscribe(topic)
    for topic in b"red", b"t", b"tcoke/*", b"tcoke/*\0", b"*", b"t\xff":
        wrong.subscribe(topic)
        check("subscribe to `" in receive(wrong, topic, "failed")["detail"], "no advice for %r" % topic)
    write(node, {"tags": ["red"]})
    verb = None
    while verb != "event":
        topic, body = existing.recv_multipart()
        verb = msgpack.unpackb(body)["verb"]
        check(topic in (b"a", b"h", b"tred\0") and verb != "failed", "a valid subscriber got %r" % topic)


def test_a_retry_may_order_the_keys_of_its_body_differently(sandbox: Sandbox) -> None:
    node = wait_level(wait_leader(sandbox.cluster(1).nodes))
    api, write_id = node.places()["api"], {"txid": "0123456789abcdef"}
    write(node, {})
    born = ask(api, "head")["born"]
    write_id["born"], deadline = float(born), born + 50 * 10 ** 9
    change = {"key": "k", "data": "v", "headers": {"b": "2", "a": "1"}}
    turned = {"headers": {"a": "1", "b": "2"}, "data": "v", "key": "k"}
    for attempt, body in enumerate(({"changes": [change], "deadline": deadline},
                                    {"deadline": deadline + 1, "changes": [turned]}), 1):
        reply = ask(api, "put", attempt=attempt, body=body, **write_id)
        check(reply.get("id") == 2, repr(reply))
    reply = ask(api, "put", attempt=3, body={"changes": [change | {"data": "w"}]}, **write_id)
    check(reply.get("error") == "E_TXID_REUSED" and ask(api, "head")["id"] == 2, repr(reply))


def test_perl_writes_once_however_often_it_retries(sandbox: Sandbox) -> None:
    """Each process of Perl orders its hashes differently."""
    if not shutil.which("perl") or execute("perl", "-MZMQ::FFI", "-MData::MessagePack", "-e1").returncode != 0:
        raise Skipped("this needs libzmq-ffi-perl and libdata-messagepack-perl")
    node = wait_leader(sandbox.cluster(1).nodes)
    api = node.places()["api"]
    write(node, {})
    born = str(ask(api, "head")["born"])
    said = [execute("perl", "-e", PERL_WRITER, api, born, str(attempt), code=0).stdout for attempt in range(1, 6)]
    check(said == ["2"] * 5 and ask(api, "get", key="lamp")["change"]["data"] == b"on", repr(said))


def test_a_wrong_field_is_named_with_its_remedy(sandbox: Sandbox) -> None:
    api = wait_leader(sandbox.cluster(1).nodes).places()["api"]
    for verb, fields, advice in (("put", {"body": [{"key": "k"}]}, "body: must be a map"),
                                 ("put", {"txid": 5}, "txid: must be a msgpack bin"),
                                 ("put", {"born": 1.5}, "born: must be an integer"),
                                 ("put", {"expect": []}, "expect: belongs inside `body`"),
                                 ("list", {"tags": "red"}, "tags: must be an array"),
                                 ("list", {"since": "1"}, "since: must be an integer"),
                                 ("list", {"last": 1}, "last: must be true or false"),
                                 ("get", {"key": b"k"}, "key: must be a string"),
                                 (None, {}, "verb: it is missing")):
        reply = ask(api, verb, **fields)
        check(advice in reply["detail"], "%r: %r" % (fields, reply))


def test_a_wrong_body_is_explained_with_the_fields_that_exist(sandbox: Sandbox) -> None:
    api = wait_leader(sandbox.cluster(1).nodes).places()["api"]
    for body, advice in (({"changes": [{"key": "k", "value": "x"}]}, "key, data, tags"),
                         ({"key": "k", "data": "x"}, "in the array `changes`"),
                         ([{"key": "k"}], "must be a msgpack map with `changes`"),
                         ({"changes": [{"data": {"color": "blue"}}]}, "data: must be a bin or a string"),
                         ({"changes": [{"key": b"k"}]}, "key: must be a string")):
        reply = ask(api, "put", txid=os.urandom(16), body=msgpack.packb(body))
        check(advice in reply["detail"], "%r: %r" % (body, reply))


def test_unknown_fields_are_allowed_and_named(sandbox: Sandbox) -> None:
    api = wait_leader(sandbox.cluster(1).nodes).places()["api"]
    put = {"txid": os.urandom(16), "body": msgpack.packb({"changes": [{}]})}
    for verb, fields, result, ignored in (("put", put | {"key": "k"}, "put_done", ["key"]),
                                          ("put", {"data": "x"}, "failed", ["data"]),
                                          ("list", {"tag": "red", "form": 1}, "list_is", ["tag", "form"]),
                                          ("list", {"now": True, "block_ms": 20, "": 1}, "list_is", [""]),
                                          ("head", {"é" * n: 1 for n in range(16, 36)}, "head_is", ["é" * 15] * 8),
                                          ("list", {"tags": ["red"]}, "list_is", None)):
        reply = ask(api, verb, **fields)
        check((reply["verb"], reply.get("ignored")) == (result, ignored), "%r: %r" % (fields, reply))


def test_a_request_that_is_too_large_gets_a_reply(sandbox: Sandbox) -> None:
    node, plain = Node(sandbox), context.socket(zmq.REQ)
    plain.linger, plain.rcvtimeo = 0, PATIENCE_MS
    plain.connect(read_text(sandbox.dir, "n1.conf").split("listen = ")[1].split()[0])
    for requests in plain, node.operator.socket:
        for size in (5 << 20) + 100, 6000001, 40 << 20:
            requests.send(msgpack.packb({"verb": "put", "req": 7, "body": bytes(size)}))
            reply = msgpack.unpackb(requests.recv())
            check((reply["error"], reply["req"]) == ("E_LIMIT", 7) and "4 MiB" in reply["detail"], "%r" % reply)
        requests.send(b'{"verb": "head"}')
        check("msgpack map" in msgpack.unpackb(requests.recv())["detail"], "JSON is not explained")
        requests.send(msgpack.packb({"verb": "hello", "padding": bytes(1 << 20)}))
        check(msgpack.unpackb(requests.recv())["verb"] == "hello_is", "the connection is unusable")


def test_a_client_with_a_certificate_learns_why_it_is_denied(sandbox: Sandbox) -> None:
    node = Node(sandbox)
    tenant = sign(node, "coke", "--read", "coke/*")
    reply = tenant.exchange({"verb": "head"})
    check(reply["error"] == "E_DENIED" and "repeat hello" in reply["detail"], "%r" % reply)
    hello = tenant.ask("hello")
    check("stream" not in hello and "--read '*'" in hello["no_stream"], "%r" % hello)
    check("no_stream" not in Client(node, "operator").ask("hello"), "an operator has no stream")
    with tenant.connect(zmq.SUB, node.stream):
        wait_for("the warning", lambda: "event=stream_denied client=coke" in read_text(sandbox.dir, "n1.log"))


@long_only
def test_a_client_that_leaves_during_its_handshake_is_not_reported(sandbox: Sandbox) -> None:
    """The first warning counts all connections that were rejected in the seconds after the first one."""
    node = Node(sandbox)
    greeting = (b"\xff" + bytes(8) + b"\x7f\x03\x01CURVE").ljust(64, b"\0")
    for endpoint in node.api, node.stream:
        for sent in b"GET / HTTP/1.1\r\n\r\n", b"", greeting, greeting:
            with socket.create_connection(("127.0.0.1", int(endpoint.rpartition(":")[2])), 10) as connection:
                connection.sendall(sent)
                with contextlib.suppress(ConnectionResetError):
                    connection.recv(64)

    def warnings() -> list[str]:
        return re.findall("strangers_refused.*", read_text(sandbox.dir, "n1.log"))
    wait_for("a warning for each port", lambda: len(warnings()) == 2)
    check(all(" count=1 " in line and "socket type" in line for line in warnings()), "%s" % warnings())
    check("info process=api event=handshakes_abandoned port=stream" in read_text(sandbox.dir, "n1.log"), "no notice")
