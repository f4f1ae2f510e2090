"""The servers of a simulation, with credentials and a firewall, and what they store under the prefix."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time

from programs import PREFIX, PROGRAMS, require, run

CONFIG = """node
    data = "{name}"
    credentials = "ca/{name}.cred"
    address = "{address}"
    role = "{role}"
{servers}storage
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
# Each machine runs with its own group id. The kernel repeats lost packets in real time, so none may be dropped.
FIREWALL = """add table ip cuts; add set ip cuts groups { typeof meta skgid; }
add set ip cuts hidden { typeof ip daddr; }
add chain ip cuts out { type filter hook output priority 0; }
add rule ip cuts out tcp dport 7600-7604 meta skgid @groups reject with tcp reset
add rule ip cuts out tcp dport { 7603, 7604 } meta skgid < 1000 ip daddr @hidden reject with tcp reset"""
LARGE_FILE = "large.bin"
READS = ("--read-keys", PREFIX, "--read-keys", ".release/" + PREFIX, "--read-keys", "/" + PREFIX)


def prepare_network() -> None:
    """The kernel would also delay acknowledgments in real time."""
    subprocess.run(["ip", "-batch", "-"], check=True, text=True,
                   input="link set lo up\n" + "".join(
                       "route replace local %s dev lo table local quickack 1\n" % target
                       for target in ("127.0.0.1", "127.0.0.0/8")))
    subprocess.run(["nft", "-f", "-"], input=FIREWALL, text=True, check=True)


def set_cut(group: int, is_cut: bool) -> None:
    subprocess.run(["nft", "%s element ip cuts groups { %d }" % ("add" if is_cut else "delete", group)], check=True)


class Cluster:
    def __init__(self, size: int, has_replica: bool) -> None:
        self.addresses = {"n%d" % number: "127.0.0.%d" % number for number in range(1, size + 1)}
        voters = dict(self.addresses)
        if has_replica:
            self.addresses["replica"] = "127.0.0.%d" % (size + 1)
        self.lost: dict[str, str] = {}  # how each member was lost
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.was_restored = False
        self.disturbed = 0.0  # when a node was last started
        prepare_network()
        run("authority", "new", "ca")
        run("authority", "sign", "ca", "server", *self.addresses)
        run("authority", "sign", "ca", "client", "edge", "cron", "other", *READS)
        os.environ.update(CHANGEAGENT_ENDPOINTS=",".join(self.addresses.values()),
                          CHANGEAGENT_CREDENTIALS=os.path.abspath("ca/operator.cred"))
        servers = "".join('    server = "%s"\n' % address for address in voters.values())
        for name, address in self.addresses.items():
            pathlib.Path(name + ".zpl").write_text(CONFIG.format(
                name=name, address=address, servers=servers, role="voter" if name in voters else "replica"))
        self.start()

    def start(self) -> None:
        for name in sorted(self.addresses.keys() - self.processes.keys()):
            self.processes[name] = subprocess.Popen([PROGRAMS / "changeagentd", "--config", name + ".zpl"],
                                                    process_group=0)
        for name in self.addresses:
            run("node", "ready", name, "--wait", "1m")
        self.disturbed = time.monotonic()

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def send(self, name: str, number: int) -> None:
        """Signals all processes of a node."""
        pid = self.processes[name].pid
        for each in [pid, *pathlib.Path("/proc/%d/task/%d/children" % (pid, pid)).read_text().split()]:
            os.kill(int(each), number)

    def node_named(self, name: str) -> str:
        """Resolves the name `leader`."""
        if name != "leader":
            return name
        return next(name for name, address in self.addresses.items() if name in self.processes and json.loads(
            run("status", "-o", "json", "--endpoints", address).stdout)["role"] == "leader")

    def lose(self, name: str, how: str) -> None:
        """The machines still reach a hidden member, but the command line and the gateway do not."""
        self.lost[name] = how
        if how == "killed":
            self.kill(name)
        elif how == "paused":
            self.send(name, signal.SIGSTOP)
        else:
            subprocess.run(["nft", "add element ip cuts hidden { %s }" % self.addresses[name]], check=True)

    def recover(self) -> None:
        subprocess.run(["nft", "flush set ip cuts hidden"], check=True)
        for name in self.processes:
            self.send(name, signal.SIGCONT)
        self.start()
        self.lost.clear()

    def back_up(self) -> None:
        shutil.rmtree("backup", ignore_errors=True)
        run("node", "backup", "backup")

    def restore(self) -> None:
        for name in self.addresses:
            self.kill(name)
        time.sleep(1)
        for name in self.addresses:
            shutil.rmtree(name)
        subprocess.run([PROGRAMS / "changeagentd", "--config", "n1.zpl", "--restore-only", "backup"], check=True)
        self.start()
        self.was_restored = True

    def trim(self) -> None:
        run("put", "noise", "x")
        run("cluster", "config", "set", "retention.min_records=1")
        time.sleep(12)
        run("cluster", "config", "set", "retention.min_records=0")

    def value(self, key: str) -> str:
        return run("get", key, "--raw", "--linearizable").stdout.strip()

    def files(self) -> dict[str, str]:
        """The files that the prefix stands for."""
        listing = run("scan", "--prefix", PREFIX, "--all", "--linearizable", "-o", "ndjson").stdout
        rows = [json.loads(line) for line in listing.splitlines()]
        return as_files({row["key"]: row.get("data", "") for row in rows if "key" in row})


def as_files(values: dict[str, str]) -> dict[str, str]:
    files = {key.removeprefix(PREFIX): value.strip() for key, value in values.items() if "//" not in key}
    require(not any(key.endswith("//incomplete") for key in values), "incomplete-state", sorted(values))
    return files | ({LARGE_FILE: "large"} if PREFIX + LARGE_FILE + "//index" in values else {})
