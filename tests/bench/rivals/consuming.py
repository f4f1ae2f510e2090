"""Runs the programs in tests/bench/libraries/ that catch up with a log, with our libraries or with those of NATS.

Each program takes the arguments ENDPOINT TAG COUNT, reads that many changes from the start of the log, and prints the
seconds and the CPU seconds that this took, including the connection. An empty tag selects all changes. NATS is read by
an ordered consumer, which sends no acknowledgments.
"""
import os
import socket
import subprocess
import sys

import msgpack
import zmq
from libraries import PROGRAMS, build_libraries, compile_program
from systems import ROOT, Nats, Ours, OtherBuild, port_of, tool

CHANGES, TENANTS, BATCH = 500_000, 10, 1000
TENANT = "t0"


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
        self.tenant_environment = {"CHANGEAGENT_CREDENTIALS": os.path.join(authority, TENANT + ".cred")}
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
        body = msgpack.packb({"changes": [{"tags": [tag], "data": os.urandom(size)} for tag in tags_of_batch()]})
        with zmq.Context.instance().socket(zmq.REQ) as client:
            client.connect(self.leader_node().places()["api"])
            for _ in range(CHANGES // BATCH):
                client.send(msgpack.packb({"verb": "put", "txid": os.urandom(16), "body": body}))
                if (reply := msgpack.unpackb(client.recv()))["verb"] != "put_done":
                    raise tool.Failed("a put has failed: %r" % reply)

    def endpoint(self, is_tenant, detour):
        node = self.leader_node()
        return "tcp://127.0.0.1:%d" % detour(self.keyed_ports[node.name] if is_tenant else port_of(node, "api"))


class OtherForConsumers(OursForConsumers, OtherBuild):
    pass


class NatsForConsumers(Nats):
    packages, tenant_environment = Nats.packages + ["libnats-dev"], {}

    def prepare(self, size, _programs):
        in_c = os.path.join(self.base, "follow")
        subprocess.run(["make", "-s", "-C", ROOT, "node-tools"], check=True)
        subprocess.run(["cc", "-O2", "-I", ROOT, os.path.join(PROGRAMS, "follow_nats.c"), "-lnats", "-o", in_c],
                       check=True)
        self.commands = {"C": [in_c], "Node": ["node", os.path.join(PROGRAMS, "follow.mjs"), "nats"]}
        batch = b"".join(b"PUB s.%s reply %d\r\n%s\r\n" % (tag.encode(), size, os.urandom(size))
                         for tag in tags_of_batch())
        with socket.create_connection(("127.0.0.1", self.leader()), timeout=60) as link, link.makefile("rb") as lines:
            link.sendall(b'CONNECT {"verbose":false}\r\nSUB reply 1\r\n')
            for _ in range(CHANGES // BATCH):
                link.sendall(b"PONG\r\n" + batch)
                for _ in range(BATCH):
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
