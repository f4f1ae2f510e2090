"""One of the two clusters: a node that requires certificates, and two gateways."""
import os
import time

import msgpack
import names
import zmq
from kit.changes import write
from kit.commands import cli
from kit.credentials import Authority, Client, fields_of
from kit.gateway import Gateway, new_token, token_flags
from kit.harness import check, status, tool, wait_for
from kit.nodes import wait_level
from kit.releases import OLDER_LEVEL
from kit.retention import configure
from zmq.utils import z85

SEGMENT_MIB = 64
# With a share of the CPU, the length of a page would depend on the load.
LIMITS = ["cpu_percent=100"]


def report_flags(name):
    """With the default rate, whether a report is rejected would depend on the speed of the machine."""
    return ["--report-as", name, "--limit", "report_rate=100000"]


class Credentials:
    """Both clusters use the same keys and tokens, so that `writer` and the certificates are equal."""

    def __init__(self, sandbox):
        self.authority, self.headers, lines = Authority(sandbox, "n1"), {}, []
        clients = {"south": (names.A_READ, names.A_WRITE, names.A_READ_KEYS + names.A_RELEASE_KEYS,
                             names.A_WRITE_KEYS + names.A_RELEASE_KEYS),
                   **dict.fromkeys(names.B_CLIENTS, (names.B_TERMS, names.B_TERMS, names.B_PATHS, names.B_PATHS))}
        permissions = ["--read", "--write", "--read-keys", "--write-keys"]
        for name, granted in clients.items():
            flags = [word for flag, terms in (*zip(permissions, granted), ("--limit", LIMITS))
                     for term in terms for word in (flag, term)]
            cli("authority", "sign", self.authority.dir, "client", name, *flags)
            self.headers[name], line = new_token(name, *flags, *report_flags(name))
            lines.append(line)
        self.writers = {name: z85.decode(fields_of(self.authority.file(name))["public-key"])[:16]
                        for name in ["operator", *clients]}
        self.token_flags = token_flags(sandbox, *lines)


class World:
    def __init__(self, sandbox, credentials, name):
        self.credentials, self.authority = credentials, credentials.authority
        self.api, self.stream = ["tcp://127.0.0.1:%d" % port for port in tool.free_ports(2)]
        self.node = sandbox.cluster(1, {"node": {"credentials": self.authority.file("n1")},
                                        "api": {"keyed_listen": self.api, "keyed_stream": self.stream}}).nodes[0]
        self.plain = self.node.places()["api"]
        wait_level(self.node, OLDER_LEVEL)
        self.clients = {client: Client(self, client) for client in ["operator", "south", *names.B_CLIENTS]}
        self.hello = self.operator("hello")
        self.born = self.hello["born"]  # of all writes
        self.rows = [{"ts": self.born, "hash": bytes(32)}]  # by id, including trimmed changes
        self.has_full_segment = False
        self.sessions = {"A": [], "B": []}  # their IDs
        self.gateways = {
            "south": Gateway(sandbox, [], "--credentials", self.authority.file("south"), api=self.api,
                             name=name + "-south"),
            "operator": Gateway(sandbox, [], "--credentials", self.authority.file("operator"),
                                *credentials.token_flags, api=self.api, name=name + "-operator")}
        for gateway in self.gateways.values():
            wait_for("a gateway", lambda: gateway.ask("GET", "/ready?write=1")[0] == 200)
        self.identity = self.find_identity()

    def find_identity(self):
        """The strings in which any two clusters differ, and what stands for them in a comparison."""
        found = {name: self.hello[name] for name in ("cluster", "history", "node")}
        found["key"] = self.operator("members")["members"][0]["key"]
        places = self.node.places()
        addresses = {"api": self.api, "stream": self.stream, "plain": self.plain, "peer": places["peer"],
                     **{name: gateway.url for name, gateway in self.gateways.items()}}
        found.update({name: address.partition("//")[2] for name, address in addresses.items()})
        return {text: "<%s>" % name for name, text in found.items()}

    def add_session(self, tenant, session):
        self.identity[session] = "<session %d of %s>" % (len(self.sessions[tenant]), tenant)
        self.sessions[tenant].append(session)

    def operator(self, verb, **fields):
        return self.clients["operator"].ask(verb, **fields)

    def put(self, client, body, txid=None, /, **flags):
        """Retries a put that is above a rate."""
        fields = dict(flags, txid=txid or os.urandom(16), born=self.born, body=msgpack.packb(body))
        for attempt in range(1, 100):
            reply = self.clients[client].ask("put", attempt=attempt, **fields)
            if not reply.get("retryable"):
                break
            time.sleep(reply.get("retry_after_ms", 0) / 1000)
        return reply

    def write(self, client, changes, txid=None):
        reply = self.put(client, {"changes": changes}, txid)
        check(reply["verb"] == "put_done", "a put of %s failed: %r" % (client, reply))

    @property
    def last_id(self):
        return len(self.rows) - 1

    def read_new_rows(self):
        page = {}
        while not page.get("at_end"):
            page = self.operator("list", since=self.last_id, headers_only=True)
            check(page["verb"] == "list_is", "the operator cannot read: %r" % page)
            self.rows += page["changes"]

    def wait_for_id(self, last_id):
        wait_for("change %d" % last_id, lambda: self.operator("head").get("id", 0) >= last_id, every=0.02)

    def cursor(self, position, digest=bytes(32)):
        return "ca1.%s.%s.%d.%s" % (self.hello["cluster"], self.hello["history"], position, digest.hex())

    def subscribe(self, client):
        """Subscribes to all topics of the live stream."""
        self.clients[client].ask("head")
        stream = self.clients[client].connect(zmq.SUB, self.stream)
        for topic in ["", "a", "c", "h", *("t%s\0" % tag for tag in names.A_TAGS + names.B_NAMES)]:
            stream.subscribe(topic)
        return stream

    def wait_gateway_status(self):
        def is_current():
            shown = self.gateways["south"].json("GET", "/status")
            return shown["lastId"] == self.last_id == max([0] + [change["_id"] for change in shown["changes"]])
        wait_for("the status of the gateway", is_current, every=0.05)

    def fill_segment(self):
        for _ in range(SEGMENT_MIB // 3 + 2):
            write(self.node, *[{"tags": ["filler"], "data": bytes(1 << 20)}] * 3)
        self.has_full_segment = True
        self.read_new_rows()

    def start_trim(self, first_id):
        hold = {"name": "trim", "from": first_id, "for_s": 3600}
        check(self.put("operator", hold, holder=True)["verb"] == "put_done", "the holder was rejected")
        check(configure(self.plain, {"retention.min_records": 1})["verb"] == "put_done", "the setting was rejected")

    def wait_trim(self, first_id):
        wait_for("a trim up to %d" % first_id, lambda: status(self.node)["first_id"] == first_id)
        if self.has_full_segment:
            wait_for("the deletion of a segment", lambda: status(self.node)["processes"]["storage"]["segments_cut"])
