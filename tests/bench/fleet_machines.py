"""The rows of fleet.py for what it costs to know the state of each machine."""
import contextlib
import json
import os
import sqlite3
import statistics
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from fleet_consumers import ROUNDS, Bench, seconds_of, stop
from fleet_names import create_names, host_names, send_heartbeats
from fleet_processes import PER_PROCESS
from table import harness
from kit.commands import CHANGEAGENT
from kit.gateway import Gateway, call
from kit.nodes import wait_level
from kit.releases import LEVEL, LEVEL7, LEVELS, older_programs, start_with

# An idle watcher reports after 55 to 65 minutes, so this time has exactly one such report of each.
IDLE_S = 70 * 60
STEPS, STEP_REAL_S = 10, 7  # a step is longer than a long poll, so that each process notices it
SILENT_S = 30
LATEST_PUTS = 5  # that the overview shows
HEALTH = "printf . >>health-runs"


class IdleFleet:
    """Three nodes and many `sync` processes of one release."""

    def __init__(self, bench: Bench, programs: str, level: int, count: int, clock: Path) -> None:
        self.nodes, self.home = bench.sandbox.cluster(3, start=False).nodes, bench.dir / ("level-%d" % level)
        self.home.mkdir()
        start_with(programs, self.nodes)
        wait_level(harness.wait_leader(self.nodes), level)
        argv = [os.path.join(programs, "changeagent"), "-e", ",".join(node.places()["api"] for node in self.nodes)]
        subprocess.run([*argv, "put", "web/a.conf", "a"], check=True, capture_output=True)
        environment = dict(os.environ, LD_PRELOAD=str(bench.options.tools / "fleet_clock.so"), CLOCK_FILE=str(clock))
        self.processes = [bench.sandbox.run(
            [*argv, "sync", "web/", "live-%d" % number, "--consumer", "edge.%d" % number, "--reload", "true",
             "--health", HEALTH], cwd=self.home, env=environment, stderr=self.home / "log") for number in range(count)]
        subprocess.run([*argv, "rollout", "web/", "--consumers", "edge.*", "--expect", str(count), "--wait", "10m"],
                       check=True, capture_output=True)

    def commit_index(self) -> int:
        return int(harness.status(harness.wait_leader(self.nodes))["commit_index"])

    def finish(self, first: int) -> tuple[int, int]:
        """Returns the number and the bytes of the entries after `first`, as the leader has stored them."""
        leader, last = harness.wait_leader(self.nodes), self.commit_index()
        for process in self.processes:
            stop(process)
        leader.stop()
        sizes = []
        for path in Path(leader.data, "log").glob("*.db"):
            with contextlib.closing(sqlite3.connect(path)) as segment:
                sizes += [size for size, in segment.execute(
                    "SELECT length(record) FROM log WHERE idx > ? AND idx <= ?", (first, last))]
        harness.check(len(sizes) == last - first, "%d of %d entries were found" % (len(sizes), last - first))
        harness.check(len(sizes) >= len(self.processes), "the machines have made only %d reports" % len(sizes))
        return len(sizes), sum(sizes)


def idle_log(bench: Bench) -> None:
    count, clock = bench.scaled(500), bench.dir / "clock"
    clock.write_bytes(struct.pack("q", 0))
    fleets = [IdleFleet(bench, older_programs(LEVEL7), LEVELS[LEVEL7], count, clock),
              IdleFleet(bench, os.path.dirname(CHANGEAGENT), LEVEL, count, clock)]
    time.sleep(STEP_REAL_S)  # for the last reports of the start
    firsts, runs = [fleet.commit_index() for fleet in fleets], (fleets[1].home / "health-runs").stat().st_size
    step_real_s = IDLE_S // STEPS if bench.options.real_time else STEP_REAL_S
    with open(clock, "r+b", buffering=0) as file:
        for step in range(1, STEPS + 1):
            os.pwrite(file.fileno(), struct.pack("q", step * (IDLE_S // STEPS - step_real_s)), 0)
            time.sleep(step_real_s)
    runs = (fleets[1].home / "health-runs").stat().st_size - runs
    (old_entries, old_bytes), (entries, size) = (fleet.finish(first) for fleet, first in zip(fleets, firsts))
    bench.show("%d idle machines: log in %d minutes, against level 7" % (count, IDLE_S // 60), size / old_bytes, "x",
               1.1, 1, "%d bytes in %d entries, with %d health runs; level 7: %d bytes in %d entries" % (
                   size, entries, runs, old_bytes, old_entries))


def list_machines(bench: Bench) -> list[dict[str, object]]:
    done = subprocess.run([*bench.argv, "machines", "-o", "json"], capture_output=True, check=False)
    return list(json.loads(done.stdout)["machines"])


def cpu_seconds(pid: int) -> float:
    return sum(int(path.read_text().split()[0]) for path in Path("/proc/%d/task" % pid).glob("*/schedstat")) / 1e9


def audit(bench: Bench) -> None:
    count, live, seconds = bench.scaled(20000), bench.dir / "tree", bench.scaled(60, least=15)
    wait_level(bench.leader, LEVEL)
    last = bench.write("tree/", count)
    processes = [bench.start_sync("tree", "tree/", live),
                 bench.start_sync("control", "tree/", bench.dir / "control", "--audit-interval", "0")]
    bench.wait_rollout(last, "*", 2)
    time.sleep(5)
    before, begin = [cpu_seconds(process.pid) for process in processes], time.monotonic()
    time.sleep(seconds)
    ours, control = (100 * (cpu_seconds(process.pid) - used) / (time.monotonic() - begin)
                     for process, used in zip(processes, before))
    (live / "00000" / "00").write_text("edited")
    noticed_s = seconds_of(harness.wait_for, "the audit to find an edit", 600,
                           lambda: any(row["state"] == "edited" for row in list_machines(bench)), 1)
    for process in processes:
        stop(process)
    bench.show("CPU of an idle sync with %d files" % count, ours, "%", 1, 0.5,
               "without audits: %.2f %%; an edit showed after %.0f s" % (control, noticed_s))


def machines(bench: Bench) -> None:
    count = bench.scaled(10000)
    wait_level(bench.leader, LEVEL)
    last = bench.write("fleet/", 1)
    processes = [bench.sandbox.run([bench.options.tools / "fleet_watchers", "plain", "edge.%d" % first,
                                    str(min(PER_PROCESS, count - first)), "fleet/", *bench.endpoints])
                 for first in range(0, count, PER_PROCESS)]
    bench.wait_rollout(last, "edge.*", count)
    time.sleep(SILENT_S + 2)  # after that, only presence can keep a machine from being silent
    heard = sum(row["state"] == "ok" and row["seen_ms"] < 1000 * SILENT_S for row in list_machines(bench))
    harness.check(heard == count, "only %d of %d machines are ok and present" % (heard, count))
    pairs = [(seconds_of(bench.command, "machines"), seconds_of(bench.command, "consumer", "list"))
             for _ in range(2 * ROUNDS + 1)]
    for process in processes:
        stop(process)
    ours, control = map(statistics.median, zip(*pairs))
    bench.show("machines for %d names, against consumer list" % count, ours / control, "x", 3, 2,
               "%.0f ms; consumer list: %.0f ms" % (1000 * ours, 1000 * control))


class ScriptedFleet:
    """A cluster whose machines have the latest puts of their prefix. A script reports for them."""

    def __init__(self, bench: Bench, count: int) -> None:
        self.bench, self.names, self.heard = bench, host_names(0, count), float("-inf")
        wait_level(bench.leader, LEVEL)
        last = [bench.write("fleet/", 1) for _ in range(LATEST_PUTS)][-1]
        create_names(bench.endpoints, self.names, "fleet/", last)

    def keep_present(self) -> None:
        if time.monotonic() > self.heard + SILENT_S / 2:
            self.heard = time.monotonic()
            send_heartbeats(self.bench.endpoints, self.names, "fleet/")

    def time_machines(self) -> float:
        """The command fails if a machine is silent or unknown."""
        self.keep_present()
        return seconds_of(self.bench.command, "machines")

    def time_overview(self) -> float:
        """Sends the requests of the console's overview to a new gateway, which has cached nothing."""
        self.keep_present()
        gateway = Gateway(self.bench.sandbox, self.bench.nodes)
        begin = time.perf_counter()
        call(gateway, "GET", "/token")
        with ThreadPoolExecutor(1) as pool:
            rollouts = pool.submit(call, gateway, "GET", "/rollouts")
            harness.wait_for("the states of the machines", lambda: all(
                finding["kind"] != "machines_unknown" for finding in call(gateway, "GET", "/overview")["findings"]))
        seconds = time.perf_counter() - begin
        stop(gateway.process)
        found = [(put["has"], sum(put.get("conditions", {}).values())) for put in rollouts.result()["puts"]]
        harness.check(found == [(len(self.names), 0)] * LATEST_PUTS, "the latest rollouts are %r" % found)
        return seconds


def views(bench: Bench) -> None:
    """The two clusters take turns, so that a change of the machine's speed affects both."""
    large = ScriptedFleet(bench, bench.scaled(100000))
    small = ScriptedFleet(Bench(bench.sandbox, bench), bench.scaled(10000))
    for what, measure in (("machines", ScriptedFleet.time_machines),
                          ("the console's overview", ScriptedFleet.time_overview)):
        ours, control = map(statistics.median, zip(*[(measure(large), measure(small)) for _ in range(ROUNDS)]))
        bench.show("%s: %d names, against %d" % (what, len(large.names), len(small.names)), ours / control, "x", 12, 10,
                   "%.0f ms; with %d: %.0f ms" % (1000 * ours, len(small.names), 1000 * control))
