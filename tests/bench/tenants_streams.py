"""Users of many tenants, each with a signed token and a copy through GET /follow. One thread serves all of them."""
import json
import os
import random
import selectors
import time
from collections import Counter

from fleet_processes import PATIENCE_S
from table import harness
from tenants_node import PUT_CHANGES, Node
from kit import gateway as http
from kit.issuer import Issuer
from kit.keys import try_put

KEYS_EACH, PUTS_PER_S, STAY_S, TOKEN_S, OPENING_MAX = 10, 20, 200, 300, 100
State = dict[str, str]


class User:
    def __init__(self, tenant: int, version: int) -> None:
        self.tenant, self.version = tenant, version  # the copy must never show an earlier state of the tenant
        self.copy: State = {}
        self.id, self.came = "", time.monotonic()


class Stream:
    def __init__(self, gateway: http.Gateway, user: User, headers: dict[str, str]) -> None:
        self.user, self.buffer, self.has_head, self.has_ended = user, b"", False, False
        self.socket = http.send(gateway, "/follow?current=true", headers)


class Users:
    def __init__(self, node: Node, tenants: int, count: int) -> None:
        self.node, self.count, self.issuer, self.random = node, count, Issuer(node.sandbox), random.Random(1)
        line = self.issuer.line("app/{tenant}", "--read", "shop/{tenant}/*")
        self.gateway = http.Gateway(node.sandbox, [node.node], *http.token_flags(node.sandbox, line),
                                    "--connections", str(max(1024, count)))
        self.states: list[list[State]] = [[{}] for _ in range(tenants)]  # all that each tenant has had
        self.streams: list[Stream] = []
        self.opening: set[Stream] = set()  # until their first `live`
        self.selector = selectors.DefaultSelector()
        self.counts: Counter[str] = Counter()
        self.waits_s: list[float] = []  # of each new user, for a complete copy
        for first in range(0, tenants, PUT_CHANGES // KEYS_EACH):
            self.put(range(first, min(tenants, first + PUT_CHANGES // KEYS_EACH)), range(KEYS_EACH))

    def put(self, tenants: range, keys: range) -> None:
        changes = []
        for tenant in tenants:
            values = {"shop/t%d/%d" % (tenant, key): os.urandom(49).hex() for key in keys}
            self.states[tenant].append(self.states[tenant][-1] | values)
            changes += [{"key": key, "tags": ["shop/t%d/data" % tenant], "data": json.dumps(value).encode()}
                        for key, value in values.items()]
        reply = try_put(self.node.node, {"changes": changes})
        harness.check(reply["verb"] == "put_done", "put: %r" % reply)
        self.counts["puts"] += 1

    def connect(self, user: User, token_s: float) -> Stream:
        headers = http.EVENTS | self.issuer.headers(token_s, tenant="t%d" % user.tenant)
        stream = Stream(self.gateway, user, headers | ({"Last-Event-ID": user.id} if user.id else {}))
        self.selector.register(stream.socket, selectors.EVENT_READ, stream)
        self.opening.add(stream)
        return stream

    def disconnect(self, stream: Stream) -> None:
        self.selector.unregister(stream.socket)
        self.opening.discard(stream)
        stream.socket.close()

    def arrive(self) -> Stream:
        """The user has logged in earlier, so that tokens do not expire together."""
        tenant = self.random.randrange(len(self.states))
        self.counts["users"] += 1
        return self.connect(User(tenant, len(self.states[tenant]) - 1), self.random.uniform(TOKEN_S / 10, TOKEN_S))

    def take_event(self, stream: Stream, fields: dict[str, str]) -> None:
        user, kind = stream.user, fields.get("event")
        states, user.id = self.states[user.tenant], fields.get("id", user.id)
        if kind == "reset":
            harness.check(not user.copy, "a copy of t%d was reset without a reason" % user.tenant)
        elif kind == "live":
            harness.check(user.copy in states[user.version:], "a copy of t%d is wrong: %r" % (user.tenant, user.copy))
            user.version = states.index(user.copy)
            self.opening.discard(stream)
            self.counts["comparisons"] += 1
            if user.came:
                self.waits_s.append(time.monotonic() - user.came)
                user.came = 0
        elif kind:
            harness.check(kind == "end" and "expired" in fields["data"], "a stream has got %r" % fields)
            stream.has_ended = True
        elif "data" in fields:
            change = json.loads(fields["data"])
            harness.check(change["key"] in states[-1], "t%d has got %r" % (user.tenant, change))
            user.copy[change["key"]] = change["data"]

    def read(self, stream: Stream) -> None:
        data = stream.socket.recv(1 << 16)
        harness.check(data, "a stream has closed without `end`: %r" % stream.buffer)
        stream.buffer += data
        if not stream.has_head and b"\r\n\r\n" in stream.buffer:
            harness.check(stream.buffer.split()[1] == b"200", "a stream was rejected: %r" % stream.buffer)
            stream.buffer, stream.has_head = stream.buffer.partition(b"\r\n\r\n")[2], True
        *events, stream.buffer = stream.buffer.split(b"\n\n")
        for event in events:
            self.take_event(stream, dict(line.partition(": ")[::2] for line in event.decode().split("\n")))
        if stream.has_ended:
            self.disconnect(stream)
            self.streams[self.streams.index(stream)] = self.connect(stream.user, TOKEN_S)
            self.counts["renewals"] += 1

    def read_all(self) -> None:
        time.sleep(0.01)  # reading in batches leaves the processors to the servers
        for key, _ in self.selector.select(0):
            self.read(key.data)

    def fill(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while len(self.streams) < self.count or self.opening:
            harness.check(time.monotonic() < deadline, "%d streams have not become live" % len(self.opening))
            while len(self.streams) < self.count and len(self.opening) < OPENING_MAX:
                self.streams.append(self.arrive())
            self.read_all()

    def come_and_go(self, seconds: float) -> None:
        """A user stays for STAY_S on average, and is then replaced by one of any tenant."""
        begin, before = time.monotonic(), self.counts.copy()
        while (elapsed_s := time.monotonic() - begin) < seconds:
            if self.counts["puts"] - before["puts"] < elapsed_s * PUTS_PER_S:
                tenant, key = self.random.randrange(len(self.states)), self.random.randrange(KEYS_EACH - 1)
                self.put(range(tenant, tenant + 1), range(key, key + 2))
            while self.counts["users"] - before["users"] < elapsed_s * self.count / STAY_S:
                place = self.random.randrange(self.count)
                self.counts["left early"] += self.streams[place] in self.opening
                self.disconnect(self.streams[place])
                self.streams[place] = self.arrive()
            self.read_all()

    def wait_until_exact(self) -> None:
        def are_exact() -> bool:
            self.read_all()
            return all(stream.user.version == len(self.states[stream.user.tenant]) - 1 for stream in self.streams)
        harness.wait_for("all copies to be current", lambda: are_exact() and not self.opening, seconds=60)

    def close(self) -> None:
        for stream in self.streams:
            self.disconnect(stream)
