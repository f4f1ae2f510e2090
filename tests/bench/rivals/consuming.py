"""Runs the programs in tests/bench/libraries/ that catch up with a log, with our libraries or with those of NATS.

Each program takes the arguments ENDPOINT TAG COUNT, reads that many changes from the start of the log, and prints the
seconds and the CPU seconds that this took, including the connection. An empty tag selects all changes. NATS is read by
an ordered consumer, which sends no acknowledgments. The programs in C take a number of followers as a fourth argument.
They then first print a line when each follower has a change. The ENDPOINT of the program in Go is a gateway's URL.
"""
import contextlib
import os
import re
import shutil
import socket
import statistics
import subprocess
import sys
import time
import uuid

import msgpack
import zmq
from libraries import PROGRAMS, build_libraries, compile_program
from systems import ROOT, Nats, Ours, OtherBuild, fetch, port_of, precise_cpu_seconds, tool

CHANGES, TENANTS, BATCH = 500_000, 10, 1000
TENANT = "t0"
TOGETHER, TOGETHER_CHANGES = 200, 25_000
LIVE, LIVE_PUTS, LIVE_BATCH, LIVE_PUTS_PER_S = 1000, 100, 10, 10


def tags_of_batch():
    return ["t%d" % (number % TENANTS) for number in range(BATCH)]


class OursForConsumers(Ours):
    """The tenant has a certificate, so its connection is encrypted."""

    def start(self):
        def sign(*words):
            subprocess.run([os.path.join(self.tool.BIN, "changeagent"), "authority", *words], check=True,
                           stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        authority, self.keyed_ports = os.path.join(self.base, "ca"), {}
        self.cluster.make(3)
        sign("new", authority)
        sign("sign", authority, "client", TENANT, "--read", TENANT)
        sign("sign", authority, "client", "live", "--read", "live/*", "--limit", "cpu_percent=100")  # for all of them
        self.tenant_environment, self.live_environment = (
            {"CHANGEAGENT_CREDENTIALS": os.path.join(authority, name + ".cred")} for name in (TENANT, "live"))
        for node in self.cluster.nodes:
            sign("sign", authority, "server", node.name, "--public-key", node.places()["key"])
            self.keyed_ports[node.name], stream = tool.free_ports(2)
            self.cluster.write_config(node, self.cluster.members(), {
                "node": {"credentials": os.path.join(authority, node.name + ".cred")},
                "api": {"keyed_listen": "tcp://127.0.0.1:%d" % self.keyed_ports[node.name],
                        "keyed_stream": "tcp://127.0.0.1:%d" % stream}})
        self.cluster.up()

    def prepare(self, size, programs):
        checkout = build_libraries(programs)
        self.commands = {
            "C": [compile_program(checkout, "follow", self.base)],
            "Python": ["env", "PYTHONPATH=" + os.path.join(checkout, "client", "python"), sys.executable, "-B",
                       os.path.join(PROGRAMS, "follow.py")],
            "Node": ["node", os.path.join(PROGRAMS, "follow.mjs"), os.path.join(checkout, "build", "node", "index.js")]}
        self.write(tags_of_batch(), size, range(CHANGES // BATCH))

    def write(self, tags, size, turns):
        """Writes a change with each of the tags, for each item of `turns`."""
        body = msgpack.packb({"changes": [{"tags": [tag], "data": os.urandom(size)} for tag in tags]})
        with zmq.Context.instance().socket(zmq.REQ) as client:
            client.connect(self.leader_node().places()["api"])
            for _ in turns:
                client.send(msgpack.packb({"verb": "put", "txid": os.urandom(16), "body": body}))
                if (reply := msgpack.unpackb(client.recv()))["verb"] != "put_done":
                    raise tool.Failed("a put has failed: %r" % reply)

    def endpoint(self, is_tenant, detour):
        node = self.leader_node()
        return "tcp://127.0.0.1:%d" % detour(self.keyed_ports[node.name] if is_tenant else port_of(node, "api"))


class OtherForConsumers(OursForConsumers, OtherBuild):
    pass


class NatsForConsumers(Nats):
    packages, tenant_environment, live_environment = Nats.packages + ["libnats-dev"], {}, {}

    def prepare(self, size, _programs):
        in_c = os.path.join(self.base, "follow")
        subprocess.run(["make", "-s", "-C", ROOT, "node-tools"], check=True)
        subprocess.run(["cc", "-O2", "-I", ROOT, os.path.join(PROGRAMS, "follow_nats.c"), "-lnats", "-pthread",
                        "-o", in_c], check=True)
        self.commands = {"C": [in_c], "Node": ["node", os.path.join(PROGRAMS, "follow.mjs"), "nats"]}
        self.write(tags_of_batch(), size, range(CHANGES // BATCH))

    def write(self, tags, size, turns):
        batch = b"".join(b"PUB s.%s reply %d\r\n%s\r\n" % (tag.encode(), size, os.urandom(size)) for tag in tags)
        with socket.create_connection(("127.0.0.1", self.leader()), timeout=60) as link, link.makefile("rb") as lines:
            link.sendall(b'CONNECT {"verbose":false}\r\nSUB reply 1\r\n')
            for _ in turns:
                link.sendall(b"PONG\r\n" + batch)
                for _ in tags:
                    if b'"error"' in (reply := next(line for line in lines if line.startswith(b"{"))):
                        raise tool.Failed("a publish has failed: %r" % reply)

    def endpoint(self, _is_tenant, detour):
        return "nats://127.0.0.1:%d" % detour(tool.wait_for("nats to have a leader", self.leader, every=0.1))


FOR_CONSUMERS = {"ours": OursForConsumers, "other": OtherForConsumers, "nats": NatsForConsumers}


def catch_up(system, language, is_tenant, detour):
    count = CHANGES // TENANTS if is_tenant else CHANGES
    output = subprocess.check_output(
        system.commands[language] + [system.endpoint(is_tenant, detour), TENANT * is_tenant, str(count)],
        env=dict(os.environ, **system.tenant_environment if is_tenant else {}), timeout=600)
    seconds, cpu_seconds = map(float, output.split())
    return {"read_per_s": round(count / seconds), "client_cpu_us": round(1e6 * cpu_seconds / count, 1)}


def build_worker(directory):
    module = os.path.join(directory, "worker")
    os.mkdir(module)
    for name in "follow.go", "cpu.go":
        shutil.copy(os.path.join(PROGRAMS, name), module)
    with open(os.path.join(module, "go.mod"), "w") as file:
        file.write("module worker\ngo 1.19\nrequire changeagent v0.0.0\nreplace changeagent => %s/client/go\n" % ROOT)
    subprocess.run(["go", "build", "."], cwd=module, env=dict(os.environ, CGO_ENABLED="0", GOPROXY="off"), check=True)
    return os.path.join(module, "worker")


@contextlib.contextmanager
def gateway_of(system, is_tenant):
    """Yields the URL and the pid. A tenant's gateway has its certificate, so the node does the same as for C."""
    address = "127.0.0.1:%d" % tool.free_ports(1)[0]
    flags = ["--credentials", system.tenant_environment["CHANGEAGENT_CREDENTIALS"], "--anonymous=yes"] * is_tenant
    with open(os.path.join(system.base, "gateway.log"), "ab") as log, subprocess.Popen(
            [os.path.join(system.tool.BIN, "changeagent-gateway"), "--listen", address, "--endpoints",
             system.endpoint(is_tenant, int), *flags], stderr=log) as gateway:
        try:
            tool.wait_for("the gateway", lambda: fetch("http://%s/ready" % address), every=0.1)
            yield "http://" + address, gateway.pid
        finally:
            gateway.kill()


def catch_up_as_worker(system, worker, is_tenant):
    """Returns the rate, and the CPU time of all processes for each change. NATS is read by its client in C."""
    def run(command, endpoint, **pids):
        before = {name: precise_cpu_seconds(each) for name, each in pids.items()}
        seconds, client_s = map(float, subprocess.check_output(
            [*command, endpoint, TENANT * is_tenant, str(count)], timeout=600,
            env=dict(os.environ, **system.tenant_environment if is_tenant else {})).split())
        used = {name: precise_cpu_seconds(each) - before[name] for name, each in pids.items()} | {"client": client_s}
        return {"read_per_s": round(count / seconds), "all_cpu_us": round(1e6 * sum(used.values()) / count, 2),
                **{name + "_cpu_us": round(1e6 * used_s / count, 2) for name, used_s in used.items()}}
    count = CHANGES // TENANTS if is_tenant else CHANGES
    in_c = run(system.commands["C"], system.endpoint(is_tenant, int), server=system.pids())
    if system.name != "ours":
        return in_c
    with gateway_of(system, is_tenant) as (url, pid):
        in_go = run([worker], url, server=system.pids(), gateway=[pid])
    return {**in_go, "c_all_cpu_us": in_c["all_cpu_us"],
            "times_cpu_of_c": round(in_go["all_cpu_us"] / in_c["all_cpu_us"], 2)}


def quiet_waits(system, process):
    """Returns how long a tenant waits for its newest change, 50 times a second, until the process ends."""
    with open(system.tenant_environment["CHANGEAGENT_CREDENTIALS"]) as file:
        fields, waits = dict(re.findall(r'^ +(\S+) = "(.*)"$', file.read(), re.M)), []
    with zmq.Context.instance().socket(zmq.REQ) as client:
        client.curve_serverkey, client.curve_publickey, client.curve_secretkey = (
            fields[name + "-key"].encode() for name in ("server", "public", "secret"))
        client.connect(system.endpoint(True, int))
        client.send(msgpack.packb({"verb": "hello", "certificate": fields["certificate"]}))
        client.recv()
        while process.poll() is None:
            begin = time.monotonic()
            client.send(msgpack.packb({"verb": "list", "tags": [TENANT], "last": True, "limit": 1}))
            if not (reply := msgpack.unpackb(client.recv())).get("changes"):
                raise tool.Failed("a read of the quiet tenant has failed: %r" % reply)
            waits.append(time.monotonic() - begin)
            time.sleep(0.02)
    return {"quiet_p50_ms": round(1e3 * statistics.median(waits), 1), "quiet_max_ms": round(1e3 * max(waits), 1)}


def catch_up_together(system):
    before, count = system.cpu_seconds(), TOGETHER * TOGETHER_CHANGES
    argv = system.commands["C"] + [system.endpoint(False, int), "", str(TOGETHER_CHANGES), str(TOGETHER)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as followers:
        quiet = quiet_waits(system, followers) if system.tenant_environment else {}
        output = followers.communicate()[0]
    if followers.returncode != 0:
        raise tool.Failed("the followers of %s have exited with code %d" % (system.name, followers.returncode))
    return {"read_per_s": round(count / float(output.split()[-2])),
            "server_cpu_us": round(1e6 * (system.cpu_seconds() - before) / count, 2), **quiet}


def paced(count, per_s):
    begin = time.monotonic()
    for number in range(count):
        time.sleep(max(0, begin + number / per_s - time.monotonic()))
        yield number


def follow_live(system, size):
    """Our followers are tenants, so they use long polls. The CPU time includes the writes."""
    tag, changes = "live/" + uuid.uuid4().hex, LIVE_PUTS * LIVE_BATCH
    system.write([tag], size, range(1))
    with subprocess.Popen(system.commands["C"] + [system.endpoint(True, int), tag, str(1 + changes), str(LIVE)],
                          env=dict(os.environ, **system.live_environment), stdout=subprocess.PIPE) as followers:
        has_started, before = followers.stdout.readline(), system.cpu_seconds()
        system.write([tag] * LIVE_BATCH, size, paced(LIVE_PUTS, LIVE_PUTS_PER_S))
        if not has_started or not followers.stdout.readline():
            raise tool.Failed("a live follower of %s has failed" % system.name)
        cpu_seconds = system.cpu_seconds() - before
    return {"read_per_cpu_s": round(LIVE * changes / cpu_seconds),
            "server_cpu_us": round(1e6 * cpu_seconds / (LIVE * changes), 2)}
