"""A node with default settings whose tenants t0, t1 and so on each have a certificate, and their followers."""
import hashlib
import os
import shutil
import subprocess
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from fleet_meters import PROCESSORS, process_cpu_s
from fleet_processes import PATIENCE_S, PER_PROCESS, WAVE
from table import ROOT, harness, pids_of
from kit.commands import cli
from kit.keys import try_put
from kit.nodes import wait_level
from kit.releases import OLDER_LEVEL, start_with

FOLLOWERS = "build/plain/tests/bench/tenants_followers"
FOLLOWERS_SOURCE = "tests/bench/tenants_followers.c"
CREDENTIALS = Path(ROOT, "build/tenants-credentials")  # kept between runs, because each tenant takes a command
PUT_CHANGES = 1000


def sign_some(names: list[str]) -> None:
    """Uses a copy of the authority in memory, because signing syncs, and rewrites the list of all names."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        copy = shutil.copytree(CREDENTIALS / "authority", Path(folder, "authority"))
        for name in names:
            cli("authority", "sign", str(copy), "client", name, "--read", name + "/*", "--write", name + "/*",
                "--read-keys", name + "/")
            shutil.copy(copy / (name + ".cred"), CREDENTIALS)


def sign_up_to(count: int) -> None:
    authority = CREDENTIALS / "authority"
    if not (authority / "n1.cred").exists():
        shutil.rmtree(CREDENTIALS, ignore_errors=True)
        CREDENTIALS.mkdir()
        cli("authority", "new", str(authority))
        cli("authority", "sign", str(authority), "client", "by-key", "--read-keys", "by-key/")
        cli("authority", "sign", str(authority), "server", "n1")
    names = [name for name in ["other", *map("t{}".format, range(count))]
             if not (CREDENTIALS / (name + ".cred")).exists()]
    with ThreadPoolExecutor(PROCESSORS) as pool:
        list(pool.map(sign_some, (names[first:first + 100] for first in range(0, len(names), 100))))


def link_followers(checkout: Path) -> None:
    """Builds today's followers with the library of another checkout."""
    shutil.copy(Path(ROOT, FOLLOWERS_SOURCE), checkout / FOLLOWERS_SOURCE)
    subprocess.run(["make", "-s", "-C", checkout, FOLLOWERS], check=True)


class Clients:
    """Processes that get the arguments FIRST and COUNT, and print a line for each tenant that is ready."""

    def __init__(self, sandbox: harness.Sandbox, argv: list[object], per_process: int = PER_PROCESS) -> None:
        self.sandbox, self.argv, self.per_process, self.count = sandbox, argv, per_process, 0
        self.output = Path(tempfile.mkstemp(".out", "clients-", sandbox.dir)[1])
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self, numbers: range) -> "Clients":
        """Starts them in waves, because thousands of connecting clients would take the processors from the server."""
        for first in numbers[::self.per_process]:
            harness.wait_for("the earlier clients", lambda: self.are_ready(but=WAVE), seconds=PATIENCE_S)
            share = min(self.per_process, numbers.stop - first)
            self.processes.append(self.sandbox.run([str(word) for word in (*self.argv, first, share)],
                                                   stdout=self.output, stderr=self.output.with_suffix(".log")))
            self.count += share
        return self

    def are_ready(self, but: int = 0) -> bool:
        if any(process.poll() is not None for process in self.processes):
            raise harness.Failed("clients have exited: " + self.output.with_suffix(".log").read_text()[-500:])
        return self.output.read_bytes().count(b"\n") >= self.count - but

    def wait(self) -> list[str]:
        harness.wait_for("%d clients" % self.count, self.are_ready, every=0.002 if self.count == 1 else 0.1,
                         seconds=PATIENCE_S)
        return self.output.read_text().splitlines()

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


class Node:
    """`api` is the endpoint for tenants, and `plain` the one with which the benchmark writes and observes."""

    def __init__(self, sandbox: harness.Sandbox, checkout: Path | None = None) -> None:
        self.api, stream = ("tcp://127.0.0.1:%d" % port for port in harness.tool.free_ports(2))
        cluster = sandbox.cluster(1, {"node": {"credentials": CREDENTIALS / "authority" / "n1.cred"},
                                      "api": {"keyed_listen": self.api, "keyed_stream": stream}}, start=False)
        self.sandbox, self.node = sandbox, cluster.nodes[0]
        self.plain, self.programs = self.node.places()["api"], checkout / "build/bin" if checkout else harness.tool.BIN
        self.start()
        self.copies = defaultdict(hashlib.sha256)  # by tenant, as tenants_followers.c computes them

    def start(self) -> None:
        start_with(str(self.programs), [self.node])
        self.pids = pids_of(wait_level(harness.wait_leader([self.node]), OLDER_LEVEL))

    def cpu_s(self) -> float:
        return sum(map(process_cpu_s, self.pids))

    def head(self) -> int:
        return int(harness.status(self.node)["last_id"])

    def write(self, tenants: range, keys_each: int) -> None:
        """Each key gets a different value of 100 bytes."""
        keys = [("t%d" % tenant, key) for tenant in tenants for key in range(keys_each)]
        for first in range(0, len(keys), PUT_CHANGES):
            changes = [{"key": "%s/%d" % (name, key), "tags": [name + "/data"], "data": os.urandom(50).hex().encode()}
                       for name, key in keys[first:first + PUT_CHANGES]]
            reply = try_put(self.node, {"changes": changes})
            harness.check(reply["verb"] == "put_done", "put: %r" % reply)
            for number, change in enumerate(changes, reply["id"]):
                line = b"%d %s %s\n" % (number, change["key"].encode(), change["data"])
                self.copies[change["key"].partition("/")[0]].update(line)

    def wait_until_idle(self) -> None:
        def is_idle() -> bool:
            before = self.cpu_s()
            time.sleep(0.5)
            return self.cpu_s() - before < 0.025
        harness.wait_for("the node to be idle", is_idle, seconds=PATIENCE_S)

    def followers(self, kind: str, checkout: Path | None = None) -> Clients:
        """With a checkout, the followers use its library; see link_followers()."""
        return Clients(self.sandbox, [Path(checkout or ROOT, FOLLOWERS), kind, CREDENTIALS, self.api])

    def check_copies(self, lines: list[str]) -> None:
        wrong = [name for name, digest in map(str.split, lines) if digest != self.copies[name].hexdigest()]
        harness.check(not wrong, "%d copies differ from what was written, such as %s" % (len(wrong), wrong[:5]))

    def start_writer(self, name: str, *flags: str) -> "subprocess.Popen[bytes]":
        """This tenant puts one change at a time; tests/cluster/kit/load.c has the flags."""
        return self.sandbox.run([harness.LOAD, "--endpoints", self.api, "--credentials", CREDENTIALS / (name + ".cred"),
                                 "--client", name, "--tag", name + "/data", "--keys", "1000000", "--bytes", "100",
                                 *flags], stdout=subprocess.DEVNULL)
