"""The controls of the rows `idle` and `waiting`: one server of NATS JetStream, and one of etcd.

They have less to do than changeagent. Their clients have no encryption and no permissions, NATS does not sync a write
before its reply, and etcd stores no positions. As a program, this file holds a connection for each idle client:

    tenants_rivals.py nats|nats-beats|etcd PORT FIRST COUNT
"""
import base64
import json
import selectors
import socket
import sys
from pathlib import Path

from rivals import systems


class Etcd(systems.Etcd):
    members = 1

    @staticmethod
    def subscribe(name: str) -> tuple[bytes, bytes]:
        """Returns a request, and what its reply contains after a success. Only the watches use the JSON gateway."""
        key, end = (base64.b64encode((name + last).encode()).decode() for last in "/0")
        body = json.dumps({"create_request": {"key": key, "range_end": end}}).encode()
        return (b"POST /v3/watch HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body),
                b'"created":true')


class Nats(systems.Nats):
    members, heartbeat_ns = 1, 0

    def command(self, number: int) -> list[str]:
        return ["nats-server", "--addr", "127.0.0.1", "--port", str(self.leader()), "--jetstream", "--store_dir", "."]

    def leader(self) -> int:
        return self.ports[0][0]

    def is_up(self) -> bool:
        return ("Server is ready" in Path(self.base, "0.log").read_text()
                and "created" in self.ask("$JS.API.STREAM.CREATE.S", json.dumps(self.stream)))

    @classmethod
    def subscribe(cls, name: str) -> tuple[bytes, bytes]:
        """A durable push consumer, which costs an idle server less than one that pulls."""
        body = json.dumps({"stream_name": "S", "config": {"durable_name": name, "filter_subject": "s.%s.>" % name,
                                                          "deliver_subject": "to." + name, "ack_policy": "explicit",
                                                          "idle_heartbeat": cls.heartbeat_ns}})
        return (('CONNECT {"verbose":false}\r\nSUB to.%s 1\r\nSUB reply.%s 2\r\n' % (name, name) +
                 "PUB $JS.API.CONSUMER.DURABLE.CREATE.S.%s reply.%s %d\r\n%s\r\n" % (name, name, len(body), body)
                 ).encode(), b'"created"')


class NatsWithBeats(Nats):
    """Its clients hear from it as often as our C followers, so that they too could notice a frozen server."""
    heartbeat_ns = 2_400_000_000


RIVALS = {"nats": Nats, "nats-beats": NatsWithBeats, "etcd": Etcd}


def receive(link: socket.socket) -> bytes:
    data = link.recv(65536)
    if not data:
        sys.exit("the server has closed a connection")
    if b"PING\r\n" in data:
        link.sendall(b"PONG\r\n")
    return data


def hold_clients(rival: type[Nats | Etcd], port: int, first: int, count: int) -> None:
    selector = selectors.DefaultSelector()
    for number in range(first, first + count):
        request, success = rival.subscribe("t%d" % number)
        link, reply = socket.create_connection(("127.0.0.1", port), 60), b""
        link.sendall(request)
        while success not in reply:
            reply += receive(link)
        selector.register(link, selectors.EVENT_READ, link)
        sys.stdout.write("t%d\n" % number)
        sys.stdout.flush()
    while True:
        for key, _ in selector.select():
            receive(key.data)


if __name__ == "__main__":
    hold_clients(RIVALS[sys.argv[1]], *map(int, sys.argv[2:]))
