"""The rows of fleet.py for the connections of watchers: how many there are, where they go, and when they move."""
import contextlib
import hashlib
import os
import struct
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from fleet_files import PREFIX
from fleet_meters import tc
from fleet_run import Run
from table import harness
from kit.commands import CHANGEAGENT, cli, endpoints_of
from kit.connections import Connection, LongPolls, connections_of, port_of
from kit.nodes import wait_level
from kit.releases import LEVEL

VALUE, PER_PROCESS, GIVEN = "on", 20, 3
RETURN_S = 600  # every watcher has returned to its first member by then
UNUSED_S = 17  # a long poll, and then the time until an unused connection is closed
IDLE_S = 40


class Site:
    """Nodes with default settings, and watchers that have certificates and are given the first three."""

    def __init__(self, run: Run, sandbox: harness.Sandbox, members: int) -> None:
        self.run, self.sandbox, self.home = run, sandbox, Path(sandbox.dir)
        cluster, authority = sandbox.cluster(members, start=False), run.credentials.authority
        addresses = ["tcp://127.0.0.1:%d" % port for port in harness.tool.free_ports(2 * members)]
        self.nodes, self.endpoints = cluster.nodes, addresses[:members]
        for node, api, stream in zip(self.nodes, addresses, addresses[members:]):
            cli("authority", "sign", str(authority), "server", node.name, "--public-key", node.places()["key"])
            cluster.write_config(node, cluster.members(), {"node": {"credentials": authority / (node.name + ".cred")},
                                                           "api": {"keyed_listen": api, "keyed_stream": stream}})
        wait_level(cluster.up(), LEVEL)
        for node, api in zip(self.nodes, self.endpoints):  # members from a fixed list do not announce it
            cli("member", "set", node.places()["node"], "api=" + api, "-e", endpoints_of(self.nodes))
        self.processes: list[subprocess.Popen[bytes]] = []
        self.outputs: list[Path] = []
        self.clocks: list[Path] = []
        self.count = 0

    def start_watchers(self, count: int) -> None:
        """Each process has a clock of its own."""
        tools, digest = self.run.options.tools, hashlib.sha256(VALUE.encode()).hexdigest()
        self.run.credentials.sign_up_to(count)
        self.count = count
        for first in range(0, count, PER_PROCESS):
            output, clock = self.home / ("%d.out" % first), self.home / ("%d.clock" % first)
            clock.write_bytes(struct.pack("q", 0))
            argv = [tools / "fleet_watchers", "single", first, min(PER_PROCESS, count - first), digest,
                    self.run.credentials.watchers, *self.endpoints[:GIVEN]]
            self.processes.append(self.sandbox.run(
                list(map(str, argv)), stdout=output, stderr=output.with_suffix(".log"),
                env=dict(os.environ, LD_PRELOAD=str(tools / "fleet_clock.so"), CLOCK_FILE=str(clock))))
            self.outputs.append(output)
            self.clocks.append(clock)
        harness.wait_for("the first states", lambda: self.lines("synced") == count, seconds=120)

    def start_sync(self, name: str, *flags: str) -> int:
        """Returns its pid when it has the files."""
        authority = self.run.credentials.authority
        cli("authority", "sign", str(authority), "client", name, "--read-keys", PREFIX,
            "--read-keys", ".release/" + PREFIX)
        process = self.sandbox.run(
            [CHANGEAGENT, "sync", PREFIX, str(self.home / name), "--consumer", name, *flags, "--credentials",
             str(authority / (name + ".cred")), "-e", ",".join(self.endpoints[:GIVEN])], stderr=self.home / "sync.log")
        harness.wait_for("the files of " + name, (self.home / name).exists)
        return process.pid

    def lines(self, word: str) -> int:
        return sum(output.read_text().split().count(word) for output in self.outputs)

    def connections(self) -> list[Connection]:
        return connections_of(process.pid for process in self.processes)

    def change(self, seconds: float = 60) -> int:
        """Returns how many watchers have got the change in this time."""
        before, end = self.lines("value"), time.monotonic() + seconds
        cli("put", VALUE, "--key", PREFIX + "flag", "-e", endpoints_of(self.nodes))
        while self.lines("value") < before + self.count and time.monotonic() < end:
            time.sleep(0.02)
        return self.lines("value") - before

    def check_change(self) -> None:
        harness.check(self.change() == self.count, "some watchers have not got the change")

    def busiest(self) -> tuple[float, str]:
        """Returns its share of the connections in percent, and the counts of all members."""
        counts = Counter(connection.port for connection in self.connections())
        return 100 * max(counts.values()) / counts.total(), "connections: " + " ".join(
            str(counts[port_of(endpoint)]) for endpoint in self.endpoints)


@contextlib.contextmanager
def dropping(port: int) -> Iterator[None]:
    """All packets to and from the port vanish."""
    tc("class add dev lo parent 1: classid 1:2 htb rate 1gbit quantum 200000")
    tc("qdisc add dev lo parent 1:2 pfifo limit 0")
    for end in "sport", "dport":
        tc("filter add dev lo parent 1: prio 1 protocol ip u32 match ip %s %d 0xffff flowid 1:2" % (end, port))
    try:
        yield
    finally:
        tc("filter del dev lo parent 1: prio 1")
        tc("class del dev lo classid 1:2")


def show_return(run: Run, site: Site) -> None:
    """The clocks advance one after the other, because a real fleet does not return at one moment."""
    site.start_watchers(run.scaled(800, least=PER_PROCESS))
    before = site.busiest()[0]
    harness.wait_for("all watchers to know all members", every=0.5, ask=lambda: site.count * (
        len(site.nodes) - GIVEN) <= sum(path.read_text().count(": another node: ") for path in site.home.glob("*.log")),
                     seconds=120)
    for clock in site.clocks:
        with open(clock, "r+b", buffering=0) as file:
            file.write(struct.pack("q", RETURN_S))
        time.sleep(0.25)
    time.sleep(UNUSED_S)
    site.check_change()
    run.show("connections of a watcher, 8 members", len(site.connections()) / site.count, "", 1.1, 1,
             "%d watchers" % site.count)
    share, counts = site.busiest()
    run.show("share of the busiest of 8 members, after the return", share, "%", 20, 15,
             "%.0f %% at the start, with %d given; %s" % (before, GIVEN, counts))


def show_idle(run: Run, site: Site) -> None:
    site.check_change()
    groups = [[process.pid for process in site.processes], [site.start_sync("plain")],
              [site.start_sync("checked", "--health", "true")]]
    time.sleep(7)  # for the reports, and the first question about the members
    before, begin = [connections_of(pids) for pids in groups], time.monotonic()
    time.sleep(IDLE_S)
    after, seconds = [connections_of(pids) for pids in groups], time.monotonic() - begin
    rates = []
    for old, new, count in zip(before, after, (site.count, 1, 1)):
        harness.check({each[:2] for each in old} == {each[:2] for each in new}, "idle connections were replaced")
        rates.append((sum(each.packets for each in new) - sum(each.packets for each in old)) / count / seconds)
    run.show("packets of an idle watcher a second", rates[0], "", 1, 0.8,
             "both directions; sync --consumer: %.2f, with --health: %.2f" % (rates[1], rates[2]))
    run.show("connections of sync --consumer --health", len(after[2]), "", 1, 1, "without --health: %d" % len(after[1]))


def show_silent_loss(run: Run, site: Site) -> None:
    """The loss follows a change, so each watcher has a whole long poll ahead of it."""
    port = port_of(site.endpoints[0])
    affected = sum(connection.port == port for connection in site.connections())
    time.sleep(2)  # a report that is held back would notice the loss earlier
    site.check_change()
    time.sleep(0.2)  # for the reports
    with dropping(port):
        begin = time.monotonic()
        site.check_change()
        run.show("next change after a silent loss of the node", time.monotonic() - begin, "s", 10, 8,
                 "the slowest of %d watchers of that node" % affected)


def show_rolling_restart(run: Run, site: Site) -> None:
    for node in site.nodes:
        node.stop()
        node.start()
        harness.wait_leader(site.nodes)
        site.check_change()
    share, counts = site.busiest()
    run.show("share of the busiest of 3, right after a rolling restart", share, "%", 85, 65, counts)


def show_full(run: Run, site: Site) -> None:
    full = [LongPolls(node.places()["api"]) for node in site.nodes[:2]]
    site.start_watchers(12)
    time.sleep(1)  # the first request at a node is no long poll
    missed = site.count - min(site.change(10), site.change(10))
    harness.check(all(polls.is_rejected() for polls in full), "the nodes are not full")
    run.show("machines that miss a change while 2 of 3 nodes are full", missed, "", 0, 0, "of %d" % site.count)
    for polls in full:
        polls.close()


def connections(run: Run) -> None:
    with run.sandbox() as sandbox:
        show_return(run, Site(run, sandbox, 8))
    with run.sandbox() as sandbox:
        site = Site(run, sandbox, 3)
        site.start_watchers(run.scaled(200, least=PER_PROCESS))
        show_idle(run, site)
        show_rolling_restart(run, site)
        show_silent_loss(run, site)
    with run.sandbox() as sandbox:
        show_full(run, Site(run, sandbox, 3))
