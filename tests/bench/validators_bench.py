"""What validators cost a put, on a cluster of three: one on another tag, and one that accepts at once, each beside the
figure without validators from the same turn; medians of all turns."""
import argparse
import json
import os
import statistics
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "cluster"))
from kit import harness  # noqa: E402
from kit.nodes import wait_level  # noqa: E402
from kit.validators import set_validator  # noqa: E402

SERVER = os.path.join(harness.ROOT, "build", "plain", "tests", "bench", "validator_server")


def bench(node, outstanding, seconds):
    code, said, error = harness.run_tool(node, "bench", "--tag", "coke/a", "--outstanding", str(outstanding),
                                         "--seconds", str(seconds), "-o", "json")
    harness.check(code == 0, error)
    row = json.loads(said)
    return row["acked_per_s"], row["p50_us"] / 1000


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--turns", type=int, default=3)
    flags = parser.parse_args()
    sandbox = harness.Sandbox("test_bench_validators", True)
    try:
        cluster = sandbox.cluster()
        leader = harness.wait_leader(cluster.nodes)
        for node in cluster.nodes:
            wait_level(node)
        server = sandbox.run([SERVER], stdout=subprocess.PIPE, text=True)
        url = "http://127.0.0.1:%d/" % int(server.stdout.readline())
        for outstanding in (1, 64):
            rates, times = {"another tag": [], "accepts": []}, {"another tag": [], "accepts": []}
            for _ in range(flags.turns):
                rate, p50 = bench(leader, outstanding, flags.seconds)
                for name, tag in (("another tag", "pepsi/*"), ("accepts", "coke/*")):
                    set_validator(leader, url=url, tag=tag)
                    with_it = bench(leader, outstanding, flags.seconds)
                    rates[name].append(with_it[0] / rate)
                    times[name].append(with_it[1] - p50)
                    set_validator(leader)
            for name, values in rates.items():
                print("%2d outstanding, %-11s %.2f times as many writes/s, p50 %+.2f ms" % (
                    outstanding, name, statistics.median(values), statistics.median(times[name])), flush=True)
    finally:
        sandbox.close(False)


if __name__ == "__main__":
    main()
