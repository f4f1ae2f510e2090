"""Two tenants on a cluster of three with a gateway: `busy` (busy_tenant.py), and `quiet`, whose requests are timed."""
import collections
import contextlib
import gc
import itertools
import json
import os
import resource
import select
import socket
import subprocess
import sys
import time

from kit import busy_tenant
from kit.busy_tenant import HttpConnection, connect, http
from kit.changes import write
from kit.credentials import Authority, fields_of
from kit.gateway import Gateway, new_token, token_flags
from kit.harness import PATIENCE_S, check, tool, wait_leader
from kit.nodes import wait_serving
from kit.retention import set_rule
from kit.validators import set_validator
import msgpack
import zmq

SERIES = ("write", "read", "gateway write", "gateway read")
REPLY_S = 20  # a request without a reply by then has failed


class Tenants:
    """Both tenants and the gateway use the leader, so that they compete for the same processes."""

    def __init__(self, sandbox, gateway_limits=()):
        files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
        self.sandbox, self.authority = sandbox, Authority(sandbox, "n1", "n2", "n3")
        self.cluster, endpoints = sandbox.cluster(3, start=False), {}
        for node in self.cluster.nodes:
            endpoints[node.name], stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
            self.cluster.write_config(node, self.cluster.members(), {
                "node": {"credentials": self.authority.file(node.name)},
                "api": {"keyed_listen": endpoints[node.name], "keyed_stream": stream}})
        self.cluster.up()
        self.leader = wait_leader(self.cluster.nodes)
        self.endpoint = endpoints[self.leader.name]
        wait_serving(self.cluster.nodes)
        self.credentials, self.tokens, lines = {}, {}, []
        for name in ("busy", "quiet"):
            self.credentials[name] = fields_of(self.authority.client(name, [name + "/*"], [name + "/*"]))
            header, line = new_token(name, "--read", name + "/*", "--write", name + "/*")
            self.tokens[name] = header["Authorization"]
            lines.append(line)
        self.fill()
        self.restrict()
        own = self.authority.client("gateway", ["*"], ["*"], gateway_limits)
        self.gateway = Gateway(sandbox, [], "--credentials", own, *token_flags(sandbox, *lines), api=self.endpoint)

    def fill(self):
        """Enough for the largest pages, and many tags below the paths of the most expensive filter."""
        for first in range(0, busy_tenant.PAGE_MAX, 1000):
            write(self.leader, *[{"key": "busy/rows/%d" % n, "tags": ["busy/rows", busy_tenant.DEEP + str(n)],
                                  "data": "x" * 100} for n in range(first, first + 1000)])
        for first in range(0, 80, 16):
            write(self.leader, *[{"key": "busy/blobs/%d" % n, "tags": ["busy/blobs"], "data": "x" * 65536}
                                 for n in range(first, first + 16)])

    def restrict(self):
        """Sets the quotas, uses up the one for large puts, and sets a validator that never replies."""
        for tag, rate in (("busy/limited/*", {"changes_s": 100}), ("busy/large/*", {"bytes_s": 100})):
            check(set_rule(self.leader.places()["api"], tag, **rate)["verb"] == "put_done", "the rule of %s" % tag)
        self.dead_validator = socket.create_server(("127.0.0.1", 0))
        url = "http://127.0.0.1:%d/" % self.dead_validator.getsockname()[1]
        set_validator(self.leader, url=url, tag="busy/checked/*")
        write(self.leader, {"tags": ["busy/large/a"], "data": "x" * 500000})

    @contextlib.contextmanager
    def busy(self, at_node, at_gateway, seconds, before=()):
        """Runs the busy tenant for at most `seconds`. The dictionary that it yields gets its report at the end."""
        plan = {"node": self.endpoint, "credentials": self.credentials["busy"], "gateway": self.gateway.port,
                "token": self.tokens["busy"], "at_node": at_node, "at_gateway": at_gateway, "seconds": seconds}
        process = self.sandbox.run([*before, sys.executable, "-B", busy_tenant.__file__, json.dumps(plan)],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        check(process.stdout.readline() == b"started\n", "the busy tenant did not start")
        report = {}
        yield report
        check(process.poll() is None, "the busy tenant exited early, with code %s" % process.returncode)
        report.update(json.loads(process.communicate(timeout=PATIENCE_S)[0]))


class QuietTenant:
    """Sends each request at its scheduled time, without waiting for earlier replies and without retries. Its latency
    counts from that time, so a stall shows in every request that it affects."""

    def __init__(self, tenants):
        self.port, token = tenants.gateway.port, tenants.tokens["quiet"]
        self.line, hello = connect(tenants.endpoint, tenants.credentials["quiet"])
        change = {"key": "quiet/k", "tags": ["quiet/a"], "data": "x" * 256}
        write(tenants.leader, change)
        self.put = {"verb": "put", "born": hello["born"], "attempt": 1, "body": msgpack.packb({"changes": [change]})}
        self.reads = itertools.cycle([{"verb": "get", "key": "quiet/k"},
                                      {"verb": "list", "tags": ["quiet/a"], "last": True, "limit": 10}])
        self.paths = {"gateway write": itertools.cycle([http(token, "/changes", change)]),
                      "gateway read": itertools.cycle([http(token, "/keys/quiet/k"),
                                                       http(token, "/changes?tag=quiet/a&last=1&limit=10")])}
        self.numbers, self.direct, self.through, self.idle = itertools.count(1), {}, {}, []
        self.times, self.failures = {}, []

    def send(self, name, due):
        if name in self.paths:
            connection = self.idle.pop() if self.idle else HttpConnection(self.port)
            connection.begin(next(self.paths[name]))
            self.through[connection.socket] = (connection, name, due)
            self.receive_from_gateway(connection.socket)
            return
        fields = dict(self.put, txid=os.urandom(16)) if name == "write" else next(self.reads)
        number = next(self.numbers)
        self.direct[number] = (name, due)
        self.line.send(msgpack.packb(dict(fields, req=number)))

    def finish(self, name, due, failure):
        self.times[name].append(1000 * (time.monotonic() - due))
        if failure:
            self.failures.append("%s: %s" % (name, failure))

    def receive_from_node(self):
        while self.line.get(zmq.EVENTS) & zmq.POLLIN:
            reply = msgpack.unpackb(self.line.recv())
            if reply["req"] in self.direct:
                is_empty = reply["verb"] == "list_is" and not reply["changes"]
                self.finish(*self.direct.pop(reply["req"]), reply.get("error") or is_empty and "an empty page")

    def receive_from_gateway(self, line):
        connection, name, due = self.through[line]
        status = connection.advance()
        if status is None:
            return
        del self.through[line]
        self.finish(name, due, status != "200" and status)
        if connection.must_close():
            connection.close()
        else:
            self.idle.append(connection)

    def wait(self, seconds):
        poller = select.poll()
        poller.register(self.line.get(zmq.FD), select.POLLIN)
        lines = {line.fileno(): line for line in self.through}
        for number, line in lines.items():
            poller.register(number, select.POLLIN | (select.POLLOUT if self.through[line][0].unsent else 0))
        if 0 < seconds < 0.001:  # poll would round it up
            time.sleep(min(seconds, 0.0003))
        for number, _ in poller.poll(max(0, int(1000 * seconds))):
            if number in lines:
                self.receive_from_gateway(lines[number])

    def run(self, seconds, rate, names=SERIES):
        """Sends `rate` requests a second of each series. Returns the latencies in ms by series, and the failures."""
        self.times, self.failures = {name: [] for name in names}, []
        begun, step = time.monotonic(), 1 / (rate * len(names))
        plan = collections.deque((names[n % len(names)], begun + n * step) for n in range(int(seconds / step)))
        gc.disable()
        while (plan or self.direct or self.through) and time.monotonic() < begun + seconds + REPLY_S:
            self.wait(plan[0][1] - time.monotonic() if plan else 0.1)
            while plan and plan[0][1] <= time.monotonic():
                self.send(*plan.popleft())
            self.receive_from_node()
        gc.enable()
        for *_, name, due in [*self.direct.values(), *self.through.values()]:
            self.finish(name, due, "no reply")
        self.direct, self.through, self.idle = {}, {}, []
        return self.times, self.failures
