"""The node and the authority on which one job plays its seeds."""
import os
import shutil

from kit.backups import restore_in_place
from kit.commands import cli, command
from kit.credentials import Authority
from kit.harness import Sandbox, tool, wait_leader
from kit.nodes import wait_level
from kit.releases import LEVEL, OLDER_LEVEL


class Server:
    def __init__(self, sandbox: Sandbox) -> None:
        self.sandbox, self.authority = sandbox, Authority(sandbox, "unused")
        cluster = sandbox.cluster(1, start=False)
        self.node = cluster.nodes[0]
        self.keyed, stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
        cli("authority", "sign", self.authority.dir, "server", "n1")
        cluster.write_config(self.node, cluster.members(), {
            "node": {"credentials": self.authority.file("n1")}, "storage": {"ballast_mib": 0, "disk_low_mib": 1},
            "api": {"keyed_listen": self.keyed, "keyed_stream": stream}})
        cluster.up()
        wait_level(self.node, OLDER_LEVEL if "CHANGEAGENT_BIN" in os.environ else LEVEL)
        self.backup_path = os.path.join(sandbox.dir, "backup")

    def connection(self, certificate: str) -> list[str]:
        return ["--endpoints", self.keyed, "--credentials", self.authority.file(certificate)]

    def sign(self, name: str, *flags: str) -> None:
        cli("authority", "sign", self.authority.dir, "client", name, *flags)

    def restart(self) -> None:
        self.node.kill()
        self.node.start()
        wait_leader([self.node])

    def back_up(self) -> None:
        shutil.rmtree(self.backup_path, ignore_errors=True)
        command(self.node, "node", "backup", self.backup_path)

    def restore(self) -> None:
        restore_in_place(self.sandbox, self.node, self.backup_path)
