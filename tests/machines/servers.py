"""The cluster of one group: three voters and a replica with credentials, and a firewall in front of them."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading

from kit.commands import CHANGEAGENT, CHANGEAGENTD, cli, execute
from kit.credentials import Authority
from kit.harness import Sandbox, ask, ask_until, probe_status, put_map, status, tool, wait_for, wait_leader
from kit.machine import need_program
from kit.nodes import wait_level
from kit.releases import LEVEL

ADDRESSES = ["127.0.0.%d" % number for number in range(1, 5)]  # the last one is the replica
CONFIG = """node
    data = "{data}"
    credentials = "{credentials}"
    role = "{role}"
    server = "127.0.0.1"
    server = "127.0.0.2"
    server = "127.0.0.3"
    address = "{address}"
storage
    ballast_mib = 0
    disk_low_mib = 1
consensus
    listen = "tcp://{address}:7602"
api
    listen = "tcp://{address}:7600"
    stream = "tcp://{address}:7601"
    keyed_listen = "tcp://{address}:7603"
    keyed_stream = "tcp://{address}:7604"
"""
# Each machine runs with a group id of its own, by which the firewall knows its packets.
FIREWALL = """add table ip cuts; add set ip cuts pairs { typeof meta skgid . ip daddr; }
add chain ip cuts out { type filter hook output priority 0; }
add rule ip cuts out tcp dport { 7603, 7604 } meta skgid . ip daddr @pairs drop"""


def set_cut(group_id: int, addresses: list[str], is_cut: bool) -> None:
    pairs = ", ".join("%d . %s" % (group_id, address) for address in addresses)
    execute(need_program("nft"), "%s element ip cuts pairs { %s }" % ("add" if is_cut else "delete", pairs), code=0)


class Servers:
    """It needs a network namespace of its own."""

    def __init__(self, sandbox: Sandbox) -> None:
        execute(need_program("nft"), "-f", "-", input=FIREWALL, code=0)
        self.sandbox, self.backup = sandbox, os.path.join(sandbox.dir, "backup")
        self.authority, self.signing = Authority(sandbox, "n1", "n2", "n3", "n4"), threading.Lock()
        self.other_authority = os.path.join(sandbox.dir, "other-ca")
        cli("authority", "new", self.other_authority)
        self.connection = ["--endpoints", ",".join(ADDRESSES[:3]), "--credentials", self.authority.file("operator")]
        cluster = sandbox.cluster(0, start=False)
        self.nodes = cluster.nodes = [self.make_node(cluster.base, slot) for slot in range(4)]
        self.voters, self.replica = self.nodes[:3], self.nodes[3]
        self.is_replica_hidden = self.is_member_lost = False
        self.start_all()
        wait_level(wait_leader(self.voters), LEVEL)

    def make_node(self, base: str, slot: int) -> tool.Node:
        node, address = tool.Node(base, "n%d" % (slot + 1)), ADDRESSES[slot]
        os.makedirs(node.dir)
        pathlib.Path(node.dir, "places.json").write_text(json.dumps({"api": "tcp://%s:7600" % address}))
        pathlib.Path(node.config).write_text(CONFIG.format(
            data=node.data, credentials=self.authority.file(node.name), address=address,
            role="replica" if slot == 3 else "voter"))
        return node

    def start_all(self) -> None:
        def is_complete() -> bool:
            members = (ask(self.nodes[0].places()["api"], "members", 2) or {}).get("members", ())
            states = sorted(member["state"] for member in members if member["state"] != "removed")
            return states == ["replica"] + ["voter"] * 3 and all(probe_status(n).get("ready") for n in self.nodes)
        for node in self.nodes:
            if not node.processes():
                node.start()
        wait_for("three voters and a replica", is_complete, every=0.5, seconds=120)

    def run(self, *words: str, code: int | None = 0) -> subprocess.CompletedProcess[str]:
        return execute(CHANGEAGENT, *words, *self.connection, code=code)

    def sign(self, name: str, *flags: str, authority: str = "") -> bytes:
        with self.signing:
            cli("authority", "sign", authority or self.authority.dir, "client", name, *flags)
            return pathlib.Path(authority or self.authority.dir, name + ".cred").read_bytes()

    def leader(self) -> tool.Node:
        return wait_leader([node for node in self.voters if node.processes()])

    def values(self, keys: list[str]) -> list[str]:
        api = self.leader().places()["api"]
        replies = [ask_until(api, "get", "get_is", key=key, consistency="linearizable") for key in keys]
        return [reply["change"]["data"].decode().strip() for reply in replies]

    def back_up(self) -> None:
        shutil.rmtree(self.backup, ignore_errors=True)
        self.run("node", "backup", self.backup)

    # ---- events ----

    def recover(self) -> None:
        if self.is_replica_hidden:
            set_cut(os.getgid(), ADDRESSES[3:], False)
        for process in self.replica.processes().values():
            tool.send_signal(process, signal.SIGCONT)
        self.start_all()
        self.is_replica_hidden = self.is_member_lost = False

    def restart_leader(self) -> None:
        self.leader().kill()
        self.start_all()

    def restart_all(self) -> None:
        for node in self.nodes:
            node.kill()
        self.start_all()

    def kill_leader(self) -> None:
        self.is_member_lost = True
        self.leader().kill()

    def kill_replica(self) -> None:
        self.is_member_lost = True
        self.replica.kill()

    def pause_replica(self) -> None:
        self.is_member_lost = True
        for process in self.replica.processes().values():
            tool.send_signal(process, signal.SIGSTOP)

    def hide_replica(self) -> None:
        """The machines still reach it, but the command line and the gateway do not."""
        self.is_replica_hidden = self.is_member_lost = True
        set_cut(os.getgid(), ADDRESSES[3:], True)

    def trim(self) -> None:
        """Trims every change of every prefix."""
        leader = self.leader()
        api, last = leader.places()["api"], status(leader)["last_id"]

        def is_trimmed() -> bool:
            put_map(api, {"changes": [{"data": "noise"}] * 20})
            return probe_status(leader).get("first_id", 0) > last + 1
        self.run("cluster", "config", "set", "retention.min_records=10")
        wait_for("a trim", is_trimmed, every=0.5)
        self.run("cluster", "config", "set", "retention.min_records=0")

    def restore(self) -> None:
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            shutil.rmtree(node.data)
        execute(CHANGEAGENTD, "--config", self.nodes[0].config, "--restore-only", self.backup, code=0)
        self.start_all()
