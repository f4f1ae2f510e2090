"""Many watches read the same pages: they are read once, compressed, and sent a few at a time."""
import random
import socket
import zlib

import msgpack
from kit.credentials import Pipeline, expect_denied, expect_done, patient_node, sign
from kit.harness import ask_until, check, status, wait_for
from kit.keys import Watcher, node_and_model

DEFLATE = {"encodings": ["other", "deflate"], "decoded_max": 6 << 20}


def text(number):
    words = random.Random(number).choices([b"listen", b"server", b"timeout", b"443", b"on;\n"], k=800)
    return b" ".join(words)


def changes_of(page):
    if "encoding" not in page:
        return page["changes"]
    decoded = zlib.decompress(page["encoded"])
    check((page["encoding"], page["decoded_size"], page.get("changes")) == ("deflate", len(decoded), None),
          "%.200r" % page)
    return msgpack.unpackb(decoded)


def storage_reads(client):
    return client.ask("status")["processes"]["storage"]["reads"]


def test_a_shared_page_shows_each_client_only_what_it_may_read(sandbox):
    node = patient_node(sandbox)
    web, other = sign(node, "web", "--read-keys", "web/"), sign(node, "other", "--read-keys", "other/")
    files = {"web/%02d" % number: text(number) for number in range(50)}
    expect_done(node.operator.write({"changes": [{"key": key, "data": data} for key, data in files.items()]}))
    full = node.operator.ask("watch_keys", prefix="web/")["changes"]
    hidden = web.ask("watch_keys", prefix="web/")["changes"]
    check({row["key"]: row["data"] for row in full} == files and all(any(row["hash"]) for row in full), "other files")
    check(hidden == [dict(row, hash=bytes(32)) for row in full], "a client that does not ask gets another page")
    other.ask("head")
    pipelines = [Pipeline(node, client) for client in (node.operator, web, other)]
    before = storage_reads(node.operator)
    for pipeline in pipelines:
        pipeline.send([dict(DEFLATE, verb="watch_keys", req=number, prefix="web/") for number in range(60)])
    for pipeline, expected in zip(pipelines, (full, hidden, None)):
        for page in pipeline.receive(60):
            if expected is None:
                expect_denied(page)
            elif page.get("error") != "E_BUSY":
                check("encoded" in page and changes_of(page) == expected, "a page differs")
    check(storage_reads(node.operator) - before < 20, "storage has read the page for most of the requests")
    check(web.ask("watch_keys", prefix="web/", **dict(DEFLATE, decoded_max=100000))["changes"] == hidden,
          "a page above the client's limit is compressed")
    expect_done(node.operator.put(key="web/00", data="new"))
    check(changes_of(web.ask("watch_keys", prefix="web/", **DEFLATE))[0]["data"] == b"new", "the page is outdated")


def request_without_reading(endpoint, request):
    """Sends the request over a connection with a small window, which never reads the reply."""
    host, port = endpoint[len("tcp://"):].rsplit(":", 1)
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)  # the node's kernel then takes little
    connection.connect((host, int(port)))
    ready, body = b"\x05READY\x0bSocket-Type\0\0\0\x06DEALER", msgpack.packb(request)
    greeting = b"\xff" + bytes(8) + b"\x7f\x03\x00" + b"NULL".ljust(52, b"\0")
    connection.sendall(greeting + bytes([4, len(ready)]) + ready + bytes([0, len(body)]) + body)
    return connection


def test_clients_that_do_not_read_neither_fill_the_node_nor_stop_the_others(sandbox):
    _, node, model = node_and_model(sandbox)
    model.put(node, [("large/%d" % number, random.Random(number).randbytes(1000000)) for number in range(4)])
    model.put(node, [("small/a", b"a")])
    api, before = node.places()["api"], status(node)["processes"]["api"]["reads"]
    request = {"verb": "watch_keys", "req": 1, "prefix": "large/", "bytes": 4 << 20}
    stalled = [request_without_reading(api, request) for _ in range(100)]
    wait_for("the requests", 30, lambda: status(node)["processes"]["api"]["reads"] >= before + 100)
    check(ask_until(api, "watch_keys", "watch_page", prefix="small/")["synced"], "a small page has to wait")
    check(Watcher("large/").sync(node) == model.state(prefix="large/"), "the state differs")
    with open("/proc/%d/status" % node.processes()["api"]["pid"]) as file:
        peak_kb = next(int(line.split()[1]) for line in file if line.startswith("VmHWM"))
    check(peak_kb < 200000, "the api has used %d kB" % peak_kb)
    for connection in stalled:
        connection.close()
