"""Runs real Consul servers, from PATH, in a network namespace that has only loopback."""
import http.client
import json
import os
from typing import Any

from kit.files import read_text
from kit.harness import PATIENCE_S, Sandbox, check, tool, wait_for
from kit.machine import isolate, need_program

TEST_NET = "12C6"  # 198.18, the addresses of kit/network.py, as /proc/net/route shows them


def enter_namespace() -> None:
    """Leaves this process and its future children only loopback. Call it before starting anything else."""
    isolate()
    for name in list(os.environ):
        if name.lower().endswith("_proxy") or name.startswith(("CONSUL_", "VAULT_")):
            del os.environ[name]
    os.environ["CHECKPOINT_DISABLE"] = "1"


class RealConsul:
    """One server, unless `settings` say otherwise. Without them it is a cluster of its own that keeps its data in
    memory. `host` and `netns` are a home of kit/network.py."""

    def __init__(self, sandbox: Sandbox, name: str = "changeagent", settings: dict[str, Any] | None = None,
                 host: str = "127.0.0.1", netns: str | None = None) -> None:
        routes = [line.split()[1] for line in read_text("/proc/self/net/route").splitlines()[1:]]
        is_closed = all(route.endswith(TEST_NET) for route in routes)
        check(is_closed and "CHECKPOINT_DISABLE" in os.environ, "call enter_namespace() before starting Consul")
        self.port, server, self.gossip = tool.free_ports(3)
        self.name, self.host, self.address = name, host, "%s:%d" % (host, self.port)
        self.url = "http://" + self.address
        home = os.path.join(sandbox.dir, "consul-" + name)
        os.makedirs(home)
        configuration = {
            "node_name": name, "bind_addr": host, "client_addr": host,
            "disable_update_check": True, "log_level": "warn",
            "connect": {"enabled": False}, "limits": {"http_max_conns_per_client": 10000},
            "ports": {"http": self.port, "server": server, "serf_lan": self.gossip, "serf_wan": -1, "dns": -1,
                      "grpc": -1},
            **({"data_dir": home, "server": True, **settings} if settings else {})}
        with open(home + ".json", "w") as file:
            json.dump(configuration, file)
        argv = [*(["ip", "netns", "exec", netns] if netns else []), need_program("consul"), "agent",
                *([] if settings else ["-dev"]), "-config-file", home + ".json"]
        self.process = sandbox.run(argv, stdout=home + ".log", stderr=home + ".log")

    def ask(self, method: str, path: str, body: bytes | str | None = None, headers: dict[str, str] | None = None,
            seconds: float = PATIENCE_S) -> tuple[int, http.client.HTTPMessage, bytes]:
        """Returns the status, headers and body, like Gateway.ask."""
        line = http.client.HTTPConnection(self.host, self.port, timeout=seconds)
        try:
            line.request(method, path, body, headers or {})
            reply = line.getresponse()
            return reply.status, reply.headers, reply.read()
        finally:
            line.close()

    def wait_ready(self) -> None:
        """Waits until the server has registered its own health check, which sessions need."""
        def is_ready() -> bool:
            check(self.process.poll() is None, "Consul exited with code %s" % self.process.returncode)
            try:
                return b'"passing"' in self.ask("GET", "/v1/health/node/%s?consistent" % self.name)[2]
            except OSError:
                return False
        wait_for("Consul to be ready", is_ready, every=0.1)


def one_consul(sandbox: Sandbox) -> RealConsul:
    """Starts a server that keeps its data in memory. Its node has the same name as ours."""
    consul = RealConsul(sandbox)
    consul.wait_ready()
    return consul


def durable_consuls(sandbox: Sandbox, count: int = 3) -> list[RealConsul]:
    """Starts servers that sync their logs to disk, and returns them with the leader first."""
    servers: list[RealConsul] = []
    for number in range(count):
        seeds = ["127.0.0.1:%d" % server.gossip for server in servers]
        servers.append(RealConsul(sandbox, "s%d" % number, {
            "bootstrap_expect": count, "retry_join": seeds, "retry_interval": "200ms"}))
    for server in servers:
        server.wait_ready()
    return sorted(servers, key=lambda server: (
        json.loads(server.ask("GET", "/v1/agent/self")[2])["Stats"]["consul"]["leader"] != "true"))
