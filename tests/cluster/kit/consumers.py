"""The positions and reports of named consumers."""
import os
import subprocess

import msgpack
import zmq
from kit import harness
from kit.commands import cli
from kit.credentials import Client, expect_done
from kit.harness import PATIENCE_MS, ask_until, check, context, put_map, wait_for
from kit.keys import expect, try_put
from kit.nodes import history_of


def place(node, name, position, **more):
    fields = dict({"name": name, "position": position, "history": history_of(node)}, **more)
    return put_map(node.places()["api"], fields, consumer=True)


def places(node):
    """name -> position, hold_s"""
    rows = ask_until(node.places()["api"], "consumers", "consumers_are")["consumers"]
    return {row["name"]: (row["position"], row["hold_s"]) for row in rows}


def wait_position(node, name, wanted):
    wait_for("%s to store %d" % (name, wanted), lambda: places(node).get(name, [None])[0] == wanted, every=0.05)


def try_report(node, name, **fields):
    return try_put(node, dict(name=name, history=history_of(node), **fields), consumer=True)


def report(node, name, **fields):
    expect_done(try_report(node, name, **fields))


def consumer_rows(node, **fields):
    rows, page = [], {"at_end": False}
    while not page["at_end"]:
        page = expect(node, "consumer_page", after=rows[-1]["name"] if rows else "", consistency="linearizable",
                      **fields)
        rows += page["consumers"]
    return rows


def incomplete_names(node):
    return {row["name"] for row in consumer_rows(node) if row.get("incomplete")}


def check_states(node, change, **expected):
    found = {row["name"]: row["state"] for row in consumer_rows(node, change=change, limit=2)}
    check({name: found.get(name) for name in expected} == expected, "for change %d: %r" % (change, found))


def report_many(node, names, **fields):
    """Pipelines the reports, and repeats those that fail."""
    hello = ask_until(node.places()["api"], "hello", "hello_is")
    with context.socket(zmq.DEALER) as client:
        client.linger, client.rcvtimeo = 0, PATIENCE_MS
        client.connect(node.places()["api"])
        for first in range(0, len(names), 500):
            part = names[first:first + 500]
            for number, name in enumerate(part, 1):
                body = msgpack.packb(dict(name=name, history=hello["history"], **fields))
                client.send(msgpack.packb({"verb": "put", "req": number, "consumer": True, "txid": os.urandom(16),
                                           "born": hello["born"], "body": body}))
            for reply in [msgpack.unpackb(client.recv()) for _ in part]:
                if reply["verb"] != "put_done":
                    report(node, part[reply["req"] - 1], **fields)


def start_long_polls(sockets):
    """A poll ends after a minute, so a longer test calls this again."""
    for socket in sockets:
        socket.send(msgpack.packb({"verb": "list", "now": True, "block_ms": 60000, "can_defer": True}))


def start_idle_tenants(node, count):
    """Returns the connections of tenants that each have a long poll and a stored position."""
    names, sockets = ["idle%d" % number for number in range(count)], []
    report_many(node, names, position=0)
    cli("authority", "sign", node.keyed.authority.dir, "client", *names, "--read", "idle/*")
    for name in names:
        client = Client(node.keyed, name)
        sockets.append(client.connect(zmq.DEALER, node.keyed.api))
        sockets[-1].send(msgpack.packb({"verb": "hello", "certificate": client.fields["certificate"]}))
        sockets[-1].recv()
    start_long_polls(sockets)
    return sockets


class Line:
    """A connection that sends reports, and keeps the notices that arrive."""

    def __init__(self, node, client=None):
        self.notices, self.history = [], history_of(node)
        if client:
            self.socket = client.connect(zmq.DEALER, node.keyed.api)
            self.ask(verb="hello", certificate=client.fields["certificate"])
        else:
            self.socket = context.socket(zmq.DEALER)
            self.socket.connect(node.places()["api"])
        self.socket.linger, self.socket.rcvtimeo = 0, PATIENCE_MS

    def ask(self, **fields):
        self.socket.send(msgpack.packb({"req": 7, **fields}))
        while (reply := msgpack.unpackb(self.socket.recv()))["verb"] == "claim_again":
            self.notices.append(reply)
        return reply

    def put(self, name="a", born=0, **body):
        """Returns the name of the error, or None."""
        body = dict(body, name=name, **({"history": self.history} if "position" in body else {}))
        reply = self.ask(verb="put", consumer=True, txid=os.urandom(16), born=born, body=msgpack.packb(body))
        return reply.get("error")

    def wait_notice(self):
        wait_for("claim_again", lambda: self.ask(verb="head") and self.notices)
        return self.notices.pop(0)


class NamedWatch:
    def __init__(self, sandbox, node, name, prefix, *expire_s):
        program = os.path.join(os.path.dirname(harness.LOAD), "report_client")
        self.process = sandbox.run([program, node.places()["api"], name, prefix, "0", *expire_s],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def run(self, *commands):
        for command in commands:
            self.process.stdin.write(command + b"\n")
            self.process.stdin.flush()
            answer = self.process.stdout.readline().strip()
            check(answer == b"ok", "%r: %r" % (command, answer))
