"""The rows of fleet.py that need no credentials: a small rollout, mirrors, and `sync`."""
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
import timeit
from pathlib import Path

from table import ROOT, cpu_s, harness

sys.path.insert(0, os.path.join(ROOT, "client", "python"))
import changeagent  # noqa: E402
from kit.commands import CHANGEAGENT  # noqa: E402
from kit.keys import try_put  # noqa: E402
from kit.nodes import feature_level  # noqa: E402

ROUNDS = 5


class Bench:
    def __init__(self, sandbox, run):
        self.sandbox, self.dir = sandbox, Path(sandbox.dir)
        self.options, self.scaled, self.show, self.state = run.options, run.scaled, run.show, run.state
        self.nodes = sandbox.cluster(3).nodes
        self.leader = harness.wait_leader(self.nodes)
        harness.wait_for("feature level 5", lambda: feature_level(self.leader) >= 5)
        self.endpoints = [node.places()["api"] for node in self.nodes]
        self.argv = [CHANGEAGENT, "-e", ",".join(self.endpoints)]

    def command(self, *words):
        done = subprocess.run(self.argv + [str(word) for word in words], capture_output=True, text=True, check=False)
        harness.check(done.returncode == 0, "%s: %.500s %.500s" % (words, done.stdout, done.stderr))

    def write(self, prefix, count, value=b"v" * 100):
        """Writes keys in directories of 100, and returns the last id."""
        for first in range(0, count, 1000):
            keys = ["%s%05d/%02d" % (prefix, *divmod(n, 100)) for n in range(first, min(count, first + 1000))]
            reply = try_put(self.leader, {"changes": [{"key": key, "data": value} for key in keys]})
            harness.check(reply["verb"] == "put_done", "put: %r" % reply)
        return reply["last_id"]

    def start_sync(self, name, prefix, *target):
        with open(self.dir / (name + ".txt"), "w") as log:
            return self.sandbox.run(self.argv + ["sync", prefix, *target, "--consumer", name], stderr=log)

    def wait_rollout(self, change, pattern, count=1):
        self.command("rollout", change, "--consumers", pattern, "--expect", count, "--wait", "20m")


def stop(process):
    harness.check(process.poll() is None, "%s has exited" % process.args[0])
    process.kill()
    process.wait()


def seconds_of(action, *arguments):
    begin = time.perf_counter()
    action(*arguments)
    return time.perf_counter() - begin


def start_watchers(bench, name, count):
    process = bench.sandbox.run([bench.options.tools / "fleet_watchers", "plain", name, str(count), name + "/",
                                 *bench.endpoints])
    bench.wait_rollout(bench.write(name + "/", 1), name + ".*", count)
    return process


def time_publishes(bench, name, count):
    source, times = bench.dir / name, []
    source.mkdir()
    for number in range(ROUNDS):
        time.sleep(1.5)  # a watcher reports at most once a second
        (source / "a.conf").write_text("version %d\n" % number)
        times.append(seconds_of(bench.command, "publish", source, name + "/", "--wait-for", name + ".*",
                                "--expect", count))
    return times


def measure_idle(bench):
    """Returns the log entries a second, and the CPU of the busiest node in percent of a core."""
    def sample():
        index = harness.status(bench.leader)["commit_index"]
        return index, [cpu_s([node]) for node in bench.nodes], time.monotonic()
    time.sleep(2)
    entries, cpu, begin = sample()
    time.sleep(bench.scaled(30, least=2))
    entries_after, cpu_after, end = sample()
    busiest = max(after - before for before, after in zip(cpu, cpu_after))
    return (entries_after - entries) / (end - begin), 100 * busiest / (end - begin)


def rollout(bench):
    count = bench.scaled(2000)
    single = start_watchers(bench, "single", 1)
    control = time_publishes(bench, "single", 1)
    stop(single)
    quiet_entries, quiet_cpu = measure_idle(bench)
    fleet = start_watchers(bench, "fleet", count)
    times = time_publishes(bench, "fleet", count)
    bench.show("%d watchers: publish until all have confirmed" % count, statistics.median(times), "s", 5, 2,
               "slowest of %d: %.2f s; one watcher: %.2f s" % (ROUNDS, max(times), statistics.median(control)))
    entries, cpu = measure_idle(bench)
    stop(fleet)
    # The hourly reports are not due during the measurement, so their average rate is added.
    bench.show("%d idle watchers: log entries" % count, entries + count / 3600, "/s", 1, 1,
               "measured %.2f, plus one report each per hour; no watchers: %.2f" % (entries, quiet_entries))
    bench.show("%d idle watchers: CPU of the busiest node" % count, cpu, "%", 10, 3, "no watchers: %.2f %%" % quiet_cpu)


def python_reads(endpoint, prefix, count):
    """Returns pairs of nanoseconds, for the mirror and for a dict."""
    with changeagent.Client(endpoint) as client:
        mirror = client.mirror(prefix)
        mirror.wait_ready(timeout=60)
        plain = dict(mirror.snapshot())
        keys = list(plain)
        passes = max(1, count // len(keys))

        def nanoseconds(source):
            seconds = timeit.timeit("for key in keys: source.get(key)", number=passes,
                                    globals={"keys": keys, "source": source})
            return 1e9 * seconds / passes / len(keys)
        return [(nanoseconds(mirror), nanoseconds(plain)) for _ in range(7)]


def node_reads(endpoint, prefix, count):
    subprocess.run(["make", "-s", "-C", ROOT, "node-library"], check=True, stdout=sys.stderr)
    program, library = Path(ROOT, "tests/bench/fleet_reads.mjs"), Path(ROOT, "build/node/index.js")
    return json.loads(subprocess.check_output(["node", program, library, endpoint, prefix, str(count)]))


def reads(bench):
    bench.write("flags/", 1000)
    for language, dictionary, measure in (("Python", "dict", python_reads), ("Node", "Map", node_reads)):
        pairs = measure(bench.leader.places()["api"], "flags/", bench.scaled(5000000))
        mirror, plain = map(statistics.median, zip(*pairs))
        bench.show("a read from a %s mirror" % language, mirror / plain, "x", 5, 2,
                   "%.1f ns; %s: %.1f ns" % (mirror, dictionary, plain))


def switch(bench):
    count, live, copy = bench.scaled(10000), bench.dir / "tree", bench.dir / "copy"
    last = bench.write("tree/", count)
    process = bench.start_sync("tree", "tree/", live)
    bench.wait_rollout(last, "tree")

    def change_one(value):
        bench.write("tree/", 1, value)
        harness.wait_for("the switch", lambda: (live / "00000" / "00").read_bytes() == value, every=0.001)

    def link_all():
        subprocess.run(["cp", "-al", live.resolve(), copy], check=True)
        subprocess.run(["sync"], check=True)

    def settled(action, *arguments):
        time.sleep(0.5)
        os.sync()
        return seconds_of(action, *arguments)
    pairs = []
    for number in range(2 * ROUNDS + 1):
        pairs.append((settled(change_one, b"%d" % number), settled(link_all)))
        shutil.rmtree(copy)
    stop(process)
    ours, control = map(statistics.median, zip(*pairs))
    bench.show("one changed file among %d, until the switch" % count, ours / control, "x", 2, 1.2,
               "%.0f ms; cp -al and sync: %.0f ms" % (1000 * ours, 1000 * control))


def peak_mb(bench, name, prefix, flags):
    process = bench.start_sync(name, prefix, *flags, bench.dir / name)
    for value in (b"first", b"second"):
        bench.wait_rollout(bench.write(prefix, 1, value), name)
    peak_kb = int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/%d/status" % process.pid).read_text()).group(1))
    stop(process)
    return peak_kb * 1024 / 1e6


def memory(bench):
    count = bench.scaled(1000000)
    bench.write("many/", count)
    for kind, flags in (("directory", []), ("SQLite", ["--sqlite"])):
        control = peak_mb(bench, kind + "-one", "one/", flags)
        bench.show("memory of sync for %d keys, %s" % (count, kind), peak_mb(bench, kind + "-many", "many/", flags),
                   "MB", 64, 32, "one key: %.1f MB" % control)
