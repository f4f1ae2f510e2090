"""The processes of one year: a cluster with credentials, a `sync`, and the clock that all of them share."""
import os
import shutil
import subprocess
import time
import types
from typing import Any

from kit import harness
from kit.clocks import DAY, SHIM, set_clock
from kit.commands import CHANGEAGENT, CHANGEAGENTD
from kit.credentials import Authority
from kit.files import text_of
from kit.harness import PATIENCE_S, Failed, check, tool, wait_for
from kit.members import empty_cluster, make_node, wait_voters
from kit.sync import PREFIX, Target
import msgpack
import zmq

FAULT_SHIM = os.path.join(os.path.dirname(os.path.dirname(harness.LOAD)), "rigs", "shim.so")
RECORD_VERSION = '(cd -P "$CHANGEAGENT_DIR" && md5sum -- * && echo) >> shown'
Node = tool.Node
Reply = dict[str, Any]


class World:
    """Changes the environment, so a process can have only one."""

    def __init__(self, sandbox: harness.Sandbox, count: int) -> None:
        self.sandbox, self.day = sandbox, 0
        self.sockets: dict[Node, zmq.Socket] = {}
        self.supervisors: dict[Node, subprocess.Popen] = {}
        set_clock(sandbox, 0)
        os.environ.update(LD_PRELOAD=SHIM, CLOCK_FILE=self.path("clock"))
        self.authority = Authority(sandbox, "n1", "n2", "n3")
        self.run("authority", "sign", self.authority.dir, "operator", "operator", "--for", "1000d")
        self.nodes = self.make_nodes(count)
        os.environ["CHANGEAGENT_ENDPOINTS"] = ",".join(node.api for node in self.nodes)
        self.target = Target(sandbox, None, "live")
        for node in self.nodes:
            self.start(node)
        self.wait_healthy()

    def path(self, name: str) -> str:
        return os.path.join(self.sandbox.dir, name)

    def make_nodes(self, count: int) -> list[Node]:
        """Configures a new cluster, and does not start it."""
        cluster, servers = empty_cluster(self.sandbox), ["127.0.0.1:%d" % port for port in tool.free_ports(count)]
        for name, server, stream in zip(("n1", "n2", "n3"), servers, tool.free_ports(count)):
            node = make_node(cluster, name, extra={
                "node": {"credentials": self.authority.file(name), "server": servers, "address": "127.0.0.1"},
                "api": {"keyed_listen": "tcp://" + server, "keyed_stream": "tcp://127.0.0.1:%d" % stream},
                "storage": {"ballast_mib": 1}})
            node.api = node.places()["api"]
            node.keyed = types.SimpleNamespace(authority=self.authority, api="tcp://" + server)
        return cluster.nodes

    def start(self, node: Node, *flags: str, **faults: str) -> None:
        """Does not wait. `faults` are variables of tests/rigs/shim.c."""
        environment = dict(os.environ, LD_PRELOAD=SHIM + " " + FAULT_SHIM, FAULT_DIR=node.data,
                           FAULT_LOW=self.path("low"), **faults)
        with open(node.log, "ab") as log:
            node.log_start = log.tell()
            self.supervisors[node] = self.sandbox.run([CHANGEAGENTD, "--config", node.config, *flags], env=environment,
                                                      stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start_restored(self, node: Node, backup: str) -> None:
        self.start(node, "--restore-only", backup)
        code = self.supervisors[node].wait(PATIENCE_S)
        check(code == 0, "the restore exited with %d: %s" % (code, text_of(node.log)[-600:]))
        self.start(node)
        self.wait_ready(node)

    def has_logged(self, node: Node, *events: str) -> bool:
        """Returns whether the node has logged one of the events since it was started."""
        log = text_of(node.log)[node.log_start:]
        return any("event=" + event in log for event in events)

    def stop(self, node: Node, crash: bool = False) -> None:
        supervisor = self.supervisors.pop(node)
        if crash:
            node.kill()
        supervisor.terminate()
        supervisor.wait(PATIENCE_S)
        self.disconnect(node)

    def wipe(self, node: Node) -> None:
        if node in self.supervisors:
            self.stop(node, crash=True)
        shutil.rmtree(node.data)

    def running(self) -> list[Node]:
        return [node for node in self.nodes if node in self.supervisors]

    def wait_ready(self, node: Node) -> None:
        wait_for(node.name + " to be ready", lambda: self.ask(node, "status").get("ready"), every=0.2)

    def wait_healthy(self) -> None:
        for node in self.nodes:
            self.wait_ready(node)
        wait_voters(self.nodes[0], self.nodes)

    def start_sync(self) -> None:
        self.target.process = self.sandbox.run(
            [CHANGEAGENT, "sync", PREFIX, self.target.path, "--consumer", "edge", "--reload", RECORD_VERSION],
            stderr=self.target.log, cwd=self.sandbox.dir)

    def now_ns(self) -> int:
        return time.time_ns() + self.day * DAY * 10**9

    def pass_days(self, days: int) -> None:
        self.day += days
        set_clock(self.sandbox, self.day * DAY)
        recently = self.now_ns() - 3600 * 10**9
        for node in self.running():
            wait_for("log time to follow the clock",
                     lambda: self.ask(node, "hello").get("born", 0) > recently, every=0.1)

    def disconnect(self, node: Node) -> None:
        if node in self.sockets:
            self.sockets.pop(node).close(0)

    def exchange(self, node: Node, verb: str, requests: list[Reply]) -> list[Reply | None]:
        """Like harness.ask, but sends the requests together and keeps the connection, which saves processor time."""
        if node not in self.sockets:
            self.sockets[node] = harness.context.socket(zmq.DEALER)
            self.sockets[node].connect(node.api)
        socket, replies = self.sockets[node], [None] * len(requests)
        for number, fields in enumerate(requests, 1):
            socket.send_multipart([b"", msgpack.packb(dict(fields, verb=verb, req=number))])
        while None in replies and socket.poll(5000):
            reply = msgpack.unpackb(socket.recv_multipart()[-1])
            replies[reply["req"] - 1] = reply
        if None in replies:
            self.disconnect(node)
        return replies

    def ask(self, node: Node, verb: str, accept: tuple[str, ...] = (), **fields: Any) -> Reply:
        """Retries as a client would. A final error fails the test, unless it is in `accept`."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            code = self.supervisors[node].poll()
            check(code is None, "%s has exited with code %s" % (node.name, code))
            reply = self.exchange(node, verb, [fields])[0]
            if reply and (reply["verb"] != "failed" or reply["error"] in accept):
                return reply
            if (reply and not reply.get("retryable")) or time.monotonic() > deadline:
                raise Failed("%s %.200r at %s: %r" % (verb, fields, node.name, reply))
            if "attempt" in fields:
                fields["attempt"] += 1
            time.sleep(0.1)

    def put(self, node: Node, *bodies: Reply, accept: tuple[str, ...] = ()) -> list[Reply]:
        born = wait_for("the log time", lambda: self.ask(node, "hello").get("born"))
        puts = [{"txid": os.urandom(16), "born": born, "attempt": 1, "body": msgpack.packb(body)} for body in bodies]
        return [reply if reply and reply.get("error") in (None, *accept)
                else self.ask(node, "put", accept, **dict(put, attempt=2))
                for put, reply in zip(puts, self.exchange(node, "put", puts))]

    def run(self, *words: object, codes: tuple[int, ...] = (0,),
            out: Any = subprocess.PIPE) -> subprocess.CompletedProcess:
        """Runs the command line, with the endpoints of all nodes."""
        argv = list(map(str, words))
        done = subprocess.run([CHANGEAGENT, *argv], stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.PIPE,
                              text=True, errors="replace", check=False, timeout=3 * PATIENCE_S)
        check(done.returncode in codes,
              "`%s` exited with %d: %s" % (" ".join(argv), done.returncode, (done.stderr or done.stdout or "")[-600:]))
        return done
