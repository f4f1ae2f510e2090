"""Stands before the nodes of a cluster and does to messages what networks and nodes may do.

A fault is a map with what it meets and what it does:
  on      the verb of a request, of a reply or of the stream (`put`, `put_done`, `event`); `subscribe`; `stream`: all of
          that; `any`: that and all replies
  node    1, 2 or 3; `first`: the one of the first message that is met; without it any node
  after   so many messages pass first;  count  so many are met, then no more
  share   each is met with this probability
  lacks   only requests without this field
  prefix  only requests for this prefix of keys
  topic   only topics of the stream that begin with this
  do      drop; delay (ms); duplicate (after ms); garble (no msgpack any more); shorten (the encoded rows, at a random
          byte); set (fields, and ms); remove (field); refuse (fields of `failed`, without asking the node); cut (the
          connections of that node end); kill (the node); hold (until the first request of the next write has reached
          any proxy)

Requests, replies and the stream pass as whole messages. To cut a connection inside of one, Relay passes bytes."""
import heapq
import itertools
import random
import re
import socket
import threading
import time

import msgpack
import zmq

context = zmq.Context()
HELD_POLL_MS = 10


VERB = re.compile(rb"(?:[\x80-\x8f]|\xde..)\xa4verb[\xa0-\xbf]", re.S)


def verb_of(body):
    """Nodes put it first, so a page of changes need not be read for it. None: it is not there."""
    head = VERB.match(body)
    return body[head.end():head.end() + (body[head.end() - 1] & 0x1f)].decode() if head else None


class Faults:
    """Those of one scenario, and what passed: (verb, node, fields) of each request."""

    def __init__(self, rules, seed=1, kill=None):
        self.rules = [dict(rule, passed=0, met=0) for rule in rules]
        self.requests, self.kill = [], kill
        self._random, self._lock = random.Random(seed), threading.Lock()

    def find(self, node, fields, where, topic):
        """The first fault that meets this message, or None."""
        names = (fields["verb"], where, "any" if where != "node" else "")
        with self._lock:
            for rule in self.rules:
                if rule["on"] not in names or ("lacks" in rule and fields.get(rule["lacks"])) or \
                        not topic.startswith(rule.get("topic", "").encode()):
                    continue
                if "prefix" in rule and fields.get("prefix") not in (rule["prefix"], rule["prefix"].encode()):
                    continue
                if rule.get("node") == "first":
                    rule["node"] = node
                if rule.get("node", node) != node:
                    continue
                if self._random.random() >= rule.get("share", 1) or rule["met"] >= rule.get("count", 1 << 60):
                    continue
                rule["passed"] += 1
                if rule["passed"] > rule.get("after", 0):
                    rule["met"] += 1
                    return rule
        return None

    def concern(self, verb, where):
        """False: no fault can meet such a message."""
        return any(rule["on"] in (verb, where, "any") for rule in self.rules)

    def sent(self, verb):
        with self._lock:
            return [(node, fields) for verb_sent, node, fields in self.requests if verb_sent == verb]

    def verbs_sent_to(self, node):
        with self._lock:
            return {verb for verb, number, _ in self.requests if number == node}

    def count_writes(self):
        return len({put["txid"] for _, put in self.sent("put")})


class Proxy:
    """Before one node: a ROUTER and an XPUB for the clients, a DEALER and an XSUB to the node."""

    def __init__(self, number, node_api, node_stream, ports):
        self.number, self.faults = number, Faults([])
        self.api, self.stream = ("tcp://127.0.0.1:%d" % port for port in ports)
        self._node_api, self._node_stream = node_api, node_stream
        self.clients = set()  # routing ids; a reply to any other client is dropped, and meets no fault
        self._late, self._order = [], itertools.count()
        self._held = []  # (number of writes so far, where, frames)
        self._knows_batch = False  # then the requests of a batch pass singly, and each meets its own faults
        self.start()

    def start(self):
        self._stop = context.socket(zmq.PAIR)
        self._stop.bind("inproc://stop-%d" % id(self))
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self):
        """Nobody listens any more, until the next start()."""
        self._stop.send(b"")
        self._thread.join()
        self._stop.close()

    # ---- sockets, all of them in the thread ----

    def _open(self):
        self._front, self._back = context.socket(zmq.ROUTER), context.socket(zmq.DEALER)
        self._publish, self._subscribe = context.socket(zmq.XPUB), context.socket(zmq.XSUB)
        self._publish.xpub_verboser = True  # a second subscription to a topic is passed on, too
        for one in (self._front, self._back, self._publish, self._subscribe):
            one.linger = one.sndhwm = one.rcvhwm = 0
        self._back.connect(self._node_api)
        self._subscribe.connect(self._node_stream)
        self._bind(self._front, self.api)
        self._bind(self._publish, self.stream)
        self._poller = zmq.Poller()
        for one in (self._front, self._back, self._publish, self._subscribe, self._end):
            self._poller.register(one, zmq.POLLIN)

    @staticmethod
    def _bind(one, endpoint):
        """The port is free again only when libzmq has closed the socket before it."""
        for _ in range(200):
            try:
                return one.bind(endpoint)
            except zmq.ZMQError:
                time.sleep(0.01)
        raise OSError("%s is in use" % endpoint)

    def _close(self):
        for one in (self._front, self._back, self._publish, self._subscribe):
            one.close()

    def _run(self):
        self._end = context.socket(zmq.PAIR)
        self._end.connect("inproc://stop-%d" % id(self))
        self._open()
        while True:
            wait = max(0, self._late[0][0] - time.monotonic()) * 1000 if self._late else None
            ready = dict(self._poller.poll(HELD_POLL_MS if self._held else wait))
            if self._end in ready:
                break
            self._deliver_held()
            while self._late and self._late[0][0] <= time.monotonic():
                self._deliver(*heapq.heappop(self._late)[2:])
            if not self._pass_all(ready):
                self._late.clear()
                self._held.clear()
                self._close()
                self._open()
        self._close()
        self._end.close()

    def _pass_all(self, ready):
        """False: the connections are to be cut."""
        for source, where in ((self._front, "node"), (self._back, "client"), (self._subscribe, "stream")):
            if source in ready and not self._pass(source, where):
                return False
        if self._publish in ready:
            frames = self._publish.recv_multipart()
            rule = None
            if frames[0][:1] == b"\x01":
                self.faults.requests.append(("subscribe", self.number, {}))
                rule = self.faults.find(self.number, {"verb": "subscribe"}, "node", b"")
            self._deliver_late("subscribe", frames, rule["ms"] if rule else 0)
        return True

    # ---- messages ----

    def _deliver(self, where, frames):
        sockets = {"node": self._back, "client": self._front, "stream": self._publish, "subscribe": self._subscribe}
        sockets[where].send_multipart(frames)

    def _deliver_late(self, where, frames, ms):
        heapq.heappush(self._late, (time.monotonic() + ms / 1000, next(self._order), where, frames))

    def _deliver_held(self):
        while self._held and self._held[0][0] != self.faults.count_writes():
            self._deliver(*self._held.pop(0)[1:])

    def _pass(self, source, where):
        return self._pass_message(source.recv_multipart(), where)

    def _pass_message(self, frames, where):
        if where == "node":
            self.clients.add(frames[0])
        elif where == "client" and frames[0] not in self.clients:
            return True
        verb = verb_of(frames[-1]) if where != "node" else None
        if verb is not None and verb != "hello_is" and not self.faults.concern(verb, where):
            self._deliver(where, frames)
            return True
        try:
            fields = msgpack.unpackb(frames[-1])
        except Exception:  # a welcome of the stream
            fields = None
        if not isinstance(fields, dict):
            self._deliver(where, frames)
            return True
        if fields["verb"] == "batch" and self._knows_batch:
            return all(self._pass_message(frames[:-1] + [body], where) for body in fields["requests"])
        if where == "node":
            self.faults.requests.append((fields["verb"], self.number, dict(fields, at=time.monotonic())))
        if fields["verb"] == "hello_is":
            fields["stream"], self._knows_batch = self.stream, "batch" in fields["verbs"]
            frames[-1] = msgpack.packb(fields)
        rule = self.faults.find(self.number, fields, where, frames[0])
        return self._meet(rule, where, frames, fields) if rule else self._deliver(where, frames) is None

    def _meet(self, rule, where, frames, fields):
        what = rule["do"]
        if what == "set":
            frames = frames[:-1] + [msgpack.packb({**fields, **rule["fields"]})]
        elif what == "remove":
            frames = frames[:-1] + [msgpack.packb({name: fields[name] for name in fields if name != rule["field"]})]
        if what in ("delay", "set", "remove", "duplicate"):
            self._deliver_late(where, frames, rule.get("ms", 0))
        if what == "duplicate":
            self._deliver(where, frames)
        elif what == "hold":
            self._held.append((self.faults.count_writes(), where, frames))
        elif what == "garble":
            self._deliver(where, frames[:-1] + [b"\xc1" + frames[-1][:9]])
        elif what == "shorten":
            rows = fields.get("encoded", b"")
            fields["encoded"] = rows[:random.Random(rule["met"]).randrange(1, len(rows))] if len(rows) > 1 else rows
            self._deliver(where, frames[:-1] + [msgpack.packb(fields)])
        elif what == "refuse":
            failed = {"verb": "failed", "req": fields["req"], **rule["fields"]}
            self._deliver("client", frames[:-1] + [msgpack.packb(failed)])
        elif what == "kill":
            self.faults.kill(self.number)
            return False
        return what != "cut"


class Relay:
    """Passes bytes between clients and an endpoint. The first `cuts` connections end after so many bytes of replies."""

    def __init__(self, endpoint, port, cut_after, cuts):
        self._target = ("127.0.0.1", int(endpoint.rpartition(":")[2]))
        self._cut_after, self.cuts = cut_after, cuts
        self._listener = socket.create_server(("127.0.0.1", port))
        self._open = []
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                client, _ = self._listener.accept()
                node = socket.create_connection(self._target)
            except OSError:
                return
            self._open += [client, node]
            threading.Thread(target=self._copy, args=(client, node, 0), daemon=True).start()
            left = self._cut_after if self.cuts > 0 else 0
            self.cuts -= 1
            threading.Thread(target=self._copy, args=(node, client, left), daemon=True).start()

    @staticmethod
    def _copy(source, target, left):
        """`left` bytes; 0: all of them."""
        limited = left > 0
        try:
            while not limited or left > 0:
                data = source.recv(min(left, 65536) if limited else 65536)
                if not data:
                    break
                target.sendall(data)
                left -= len(data)
        except OSError:
            pass
        for one in (source, target):
            try:
                one.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        for one in self._open:
            one.close()
