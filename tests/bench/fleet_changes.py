"""The rows of fleet.py for the CPU time that a small change costs."""
import statistics

from fleet_consumers import Bench, stop
from fleet_meters import cpu_seconds
from table import pids_of
from kit.commands import CHANGEAGENT, execute
from kit.files import write_files
from kit.sync import read_tree

PUBLISHES, PREFIXES, ROUNDS = 50, 5, 5


def long_past(bench: Bench) -> None:
    """The last publishes alternate with second ones to other prefixes, so that both meet the same cluster."""
    count, renamed = bench.scaled(2000), bench.scaled(200)
    source, pids = bench.dir / "source", {"node": pids_of(bench.leader)}
    bench.argv = [CHANGEAGENT, "-e", bench.leader.places()["api"]]
    write_files(source, {"pages/%d" % n: "%99d\n" % n for n in range(count - renamed)})
    assets = write_files(source / "assets", {str(n): "%99d\n" % n for n in range(renamed)})

    def publish(prefix: str, number: int) -> float:
        nonlocal assets
        assets = assets.rename(source / ("assets-%d" % number))
        before = cpu_seconds(pids)
        bench.command("publish", source, prefix, "--delete", "--in-parts", "--stat")
        return (cpu_seconds(pids) - before)["node"]
    for number in range(1, PUBLISHES):
        publish("old/", number)
    pairs = []
    for turn in range(PREFIXES):
        publish("new-%d/" % turn, 1)
        pairs.append((publish("old/", PUBLISHES + turn), publish("new-%d/" % turn, 2)))
    late, early = map(statistics.median, zip(*pairs))
    bench.show("CPU of a node for publish %d against publish 2" % PUBLISHES, late / early, "x", 1.5, 1,
               "%.0f ms against %.0f ms; %d of %d names are new" % (1000 * late, 1000 * early, renamed, count))


def switch_cpu(bench: Bench) -> None:
    """Neither side includes the removal of its tree."""
    count, live, copy = bench.scaled(20000), bench.dir / "tree", bench.dir / "copy"
    last = bench.write("tree/", count)
    sync = bench.start_sync("tree", "tree/", live, "--keep-old", "1h")
    bench.wait_rollout(last, "tree")
    # Links to the live files would change their ctime, and `sync` would read them again.
    control = write_files(bench.dir / "control", dict.fromkeys(read_tree(live.resolve()), ""))
    pids = {"sync": [sync.pid]}
    pairs = []
    for number in range(ROUNDS):
        before = cpu_seconds(pids)
        bench.wait_rollout(bench.write("tree/", 1, b"%d" % number), "tree")
        between = cpu_seconds(pids)
        execute("cp", "-al", control, "%s-%d" % (copy, number), code=0)
        after = cpu_seconds(pids)
        pairs.append(((after - before)["sync"], (after - between)["commands"]))
    stop(sync)
    ours, theirs = map(statistics.median, zip(*pairs))
    bench.show("CPU of sync for one changed file among %d" % count, ours / theirs, "x", 1.4, 1.1,
               "%.0f ms; cp -al: %.0f ms" % (1000 * ours, 1000 * theirs))
