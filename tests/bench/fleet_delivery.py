"""The rows of fleet.py in which watchers with certificates get 200 files."""
import time

import fleet_etcd
import fleet_files
import fleet_nginx
from fleet_cluster import Event
from fleet_meters import Meter, Usage
from fleet_processes import PATIENCE_S
from fleet_run import Run
from table import harness
from kit.keys import try_put

EVENTS = ("cold start", "a line is added to each file")
WATCHERS, BACKLOG_CHANGES, DAY_S = 2000, 500000, 86400


def print_usage(what: str, usage: Usage, count: int) -> None:
    print("  %s: %.2f s, %.3f MB each; %s" % (what, usage.seconds, usage.sent / count / 1e6, usage.describe_cpu()),
          flush=True)


def list_mb(peaks: list[float]) -> str:
    return ", ".join("%.0f" % peak for peak in peaks) + " MB"


def measure_events(run: Run, count: int) -> tuple[list[Event], list[float]]:
    """Returns both events, and the peak memory of each node."""
    events = []
    with run.fleet(count) as fleet:
        for name, action in zip(EVENTS, (fleet.cold_start, fleet.change)):
            events.append(action())
            print_usage("%d watchers, %s" % (count, name), events[-1].usage, count)
            print("    slowest put %.2f s; peaks of the nodes: %s" % (
                events[-1].slowest_put_s, list_mb(fleet.peaks_mb())), flush=True)
        return events, fleet.peaks_mb()


def compare_with_nginx(run: Run, events: list[Event], content: bytes, count: int) -> None:
    with run.sandbox() as sandbox:
        nginx = fleet_nginx.measure(sandbox, content, count)
    print_usage("nginx", nginx, count)
    for name, event, must, aim in zip(EVENTS, events, (1.5, 1), (0.7, 0.5)):
        run.show(name + ", until all have confirmed", event.usage.seconds / nginx.seconds, "x", must, aim,
                 "%.2f s; nginx: %.2f s" % (event.usage.seconds, nginx.seconds))


def compare_with_etcd(run: Run, events: list[Event], count: int) -> None:
    with run.sandbox() as sandbox:
        usages, peak_mb = fleet_etcd.measure(sandbox, run.options.tools, run.files, count)
    for name, event, etcd in zip(EVENTS, events, usages):
        print_usage("etcd, " + name, etcd, count)
        print("    changeagent takes %.2f times as long" % (event.usage.seconds / etcd.seconds))
    print("    peak of an etcd member: %.0f MB" % peak_mb, flush=True)


def delivery(run: Run) -> None:
    count, content = run.scaled(WATCHERS), fleet_files.joined(run.files / "0")
    print("%d files, %d bytes; zstd -3 shrinks them %.2f times" % (
        fleet_files.COUNT, len(content), fleet_files.zstd_ratio(content)), flush=True)
    events, peaks = measure_events(run, count)
    cold, change = events
    if "etcd" in run.options.controls:
        compare_with_etcd(run, events, count)
    if "nginx" in run.options.controls:
        compare_with_nginx(run, events, content, count)
    run.show("bytes sent per watcher for the added lines", change.usage.sent / count / 1e6, "MB", 0.4, 0.3,
             "cold start: %.2f MB" % (cold.usage.sent / count / 1e6))
    run.show("the slowest put of another client", max(cold.slowest_put_s, change.slowest_put_s), "s", 1, 0.25,
             "cold start: %.2f s; added lines: %.2f s" % (cold.slowest_put_s, change.slowest_put_s))
    run.show("peak memory of a node", max(peaks), "MB", 256, 150, list_mb(peaks))


def catch_up(run: Run) -> None:
    count, backlog = run.scaled(WATCHERS), run.scaled(BACKLOG_CHANGES, least=1000)
    with run.fleet(count) as fleet:
        late = next(node for node in fleet.nodes if node is not fleet.leader)
        late.stop()
        for first in range(0, backlog, 1000):
            reply = try_put(fleet.leader, {"changes": [{"key": "backlog/%d" % number, "data": b"%256d" % number}
                                                       for number in range(first, first + 1000)]})
            harness.check(reply["verb"] == "put_done", "put: %r" % reply)
        late.start()
        print_usage("%d watchers, cold start during a catch-up" % count, fleet.cold_start().usage, count)
        harness.wait_for("the node to catch up", PATIENCE_S,
                         lambda: (harness.status(late) or {}).get("last_id", 0) >= reply["last_id"], every=0.2)
        peaks = fleet.peaks_mb()
        run.show("peak memory of a node while one catches up", max(peaks), "MB", 256, 150,
                 "the one that was %d changes behind: %.0f MB" % (backlog, peaks[fleet.nodes.index(late)]))


def idle(run: Run) -> None:
    count = run.scaled(WATCHERS)
    with run.fleet(count) as fleet:
        fleet.cold_start()
        time.sleep(5)  # until the last reports are answered
        meter = Meter(fleet.pids())
        time.sleep(run.options.idle_seconds)
        usage = meter.read(fleet.pids())
        run.show("idle: bytes sent to a watcher in a day", usage.sent / count / usage.seconds * DAY_S / 1e6, "MB",
                 15, 3, "%d watchers for %.0f s; %s" % (count, usage.seconds, usage.describe_cpu()))
        fleet.change()  # watchers that had lost their nodes would be quiet too


def growth(run: Run) -> None:
    few = run.scaled(1000)
    small, large = (measure_events(run, count)[0] for count in (few, 10 * few))
    for name, before, after in zip(EVENTS, small, large):
        run.show("%d watchers against %d: %s" % (10 * few, few, name), after.usage.seconds / before.usage.seconds, "x",
                 12, 10, "%.2f s and %.2f s" % (after.usage.seconds, before.usage.seconds))
