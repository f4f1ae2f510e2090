#!/usr/bin/python3
"""conditions.py [--keys N] [--turns N] [--seconds S]: what a condition on a key costs a put, on a cluster of three.

First the p99 of plain puts, 500 a second and at 64 outstanding: alone, and beside 500 other puts a second. Then writes
a second at 64 outstanding, in turns with a condition and without: on keys that were written a moment ago, and on any of
N keys. Each figure is a median of the turns. Run as `make bench-conditions`.
"""
import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile

from table import ROOT, harness, leader_first, run_bench

PROGRAM = os.path.join(ROOT, "build", "plain", "tests", "bench", "conditions_bench")
LEAST = {"recent": 0.8, "random": 0.3}


class Load:
    """The program, which remembers the newest change of each key."""

    def __init__(self, node, keys):
        self.process = subprocess.Popen([PROGRAM, node.places()["api"], str(keys)], text=True, bufsize=1,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == "ready\n"

    def begin(self, kind, seconds, rate=0):
        self.process.stdin.write("%s %s %d\n" % (kind, seconds, rate))

    def result(self):
        row = json.loads(self.process.stdout.readline())
        assert row["refused"] == 0, row
        return row

    def run(self, kind, seconds):
        self.begin(kind, seconds)
        return self.result()["acked_per_s"]

    def close(self):
        self.process.stdin.close()
        self.process.wait()


def compare(load, kind, control, turns, seconds):
    """Whether puts of this kind are fast enough beside those to the same keys without a condition, and both rates."""
    rates = {control: [], kind: []}
    for turn in range(turns):
        for one in rates if turn % 2 == 0 else reversed(rates):
            rates[one].append(load.run(one, seconds))
    ratios = [one / other for one, other in zip(rates[kind], rates[control])]
    middle, conditional, usual = (statistics.median(values) for values in (ratios, rates[kind], rates[control]))
    print("%-7s %.0f writes/s, %.0f without a condition: %.2f times (%s); must be %.1f" % (
        kind, conditional, usual, middle, " ".join("%.2f" % one for one in ratios), LEAST[kind]), flush=True)
    return middle >= LEAST[kind], conditional, usual


def ratios(load, turns, seconds):
    """Any key comes last: its rows keep the disk busy for a while, which would slow down what follows."""
    is_recent_fast, _, few_keys = compare(load, "recent", "plain", turns, seconds)
    is_random_fast, random, _ = compare(load, "random", "any", turns, seconds)
    print("        that is %.2f times the puts to few keys" % (random / few_keys), flush=True)
    return is_recent_fast and is_random_fast


def beside(load, leader, pace, turns, seconds):
    """`pace`: the flags of the plain puts."""
    def p99_ms(kind):
        if kind != "alone":
            load.begin(kind, seconds, 500)
        row = run_bench([leader], *pace, "--warm", "0", "--seconds", str(seconds))
        if kind != "alone":
            load.result()
        return row["p99_us"] / 1e3
    p99 = {"alone": [], "plain": [], "recent": [], "random": []}
    for turn in range(turns):
        for kind in p99 if turn % 2 == 0 else reversed(p99):
            p99[kind].append(p99_ms(kind))
    alone, plain, recent, random = (statistics.median(times) for times in p99.values())
    print("p99 with %s: %.1f ms alone; beside 500 puts a second %.1f ms, with a condition on recent keys %.1f ms "
          "(at most 1.5 times), on any key %.1f ms" % (" ".join(pace), alone, plain, recent, random), flush=True)
    return recent <= 1.5 * alone


def main(argv):
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--keys", type=int, default=2000000)
    parser.add_argument("--turns", type=int, default=7)
    parser.add_argument("--seconds", type=int, default=4)
    args = parser.parse_args(argv)
    base, cluster = tempfile.mkdtemp(prefix="changeagent-conditions."), None
    try:
        cluster = harness.tool.Cluster(base)
        cluster.make(3)
        cluster.up()
        leader = leader_first(cluster.nodes)[0]
        load = Load(leader, args.keys)
        kept = [beside(load, leader, pace, args.turns, 2) for pace in (("--rate", "500"), ("--outstanding", "64"))]
        kept.append(ratios(load, args.turns, args.seconds))
        load.close()
        return 0 if all(kept) else 1
    finally:
        if cluster is not None:
            cluster.kill_all()
        shutil.rmtree(base, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
