"""Consul's API at a gateway before three nodes, beside the leader of three durable Consul servers. The same wrk drives
both, in turns, over 64 connections. With --before, also these and our own routes beside another build. Prints a line
for each; needs root, wrk and consul."""
import argparse
import os
import statistics
import subprocess
import sys
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "cluster"))
from consul_blocking import compare_wakes  # noqa: E402
from kit import harness  # noqa: E402
from kit.gateway import Gateway, wrk  # noqa: E402
from kit.machine import need_program  # noqa: E402
from kit.real_consul import durable_consuls, enter_namespace  # noqa: E402

Request = tuple[str, str, str]

VALUE = '{"color":"blue","price":%s}' % ("1" * 200)

# Every value differs, because a write that changes nothing does not reach our log. Each thread has its own keys.
CHANGING = """
local threads, count = 0, 0
function setup(thread) threads = threads + 1; thread:set("number", threads) end
function request()
  count = count + 1
  return wrk.format(nil, wrk.path .. (%s), nil, wrk.body .. os.time() .. number .. count)
end
"""
PUTS = (("PUT, 2000 keys", "number .. '/' .. count % 1000"),
        ("PUT, new keys", "os.time() .. '/' .. number .. '/' .. count"),
        ("PUT, one key", "'one'"))


def compare(name: str, other: str, urls: list[str], rate_at: Callable[[str], float], pairs: int) -> None:
    """Prints the median rates at our URL and at the other one, and the median of their ratios."""
    rates = []
    for turn in range(pairs):
        step = 1 if turn % 2 == 0 else -1
        rates.append([rate_at(url) for url in urls[::step]][::step])
    mine, theirs = (statistics.median(column) for column in zip(*rates))
    ratio = statistics.median(first / second for first, second in rates)
    print("%-30s %8.0f/s, %s %8.0f/s: %.2f times" % (name, mine, other, theirs, ratio), flush=True)


def load(sandbox: harness.Sandbox, request: Request, seconds: int, script: str = "") -> Callable[[str], float]:
    def rate_at(url: str) -> float:
        rate, trouble = wrk(sandbox, url, request, seconds, 64, script)
        harness.check(not trouble, "%s: %s" % (url, trouble))
        return rate
    return rate_at


def start_ours(sandbox: harness.Sandbox, programs: str, name: str) -> Gateway:
    """Starts three nodes and a gateway from a directory of programs. The leader is its first endpoint."""
    today, harness.tool.BIN = harness.tool.BIN, programs
    nodes = sandbox.cluster().nodes
    leader = harness.wait_leader(nodes)
    gateway = Gateway(sandbox, sorted(nodes, key=lambda node: node is not leader), name=name)
    harness.tool.BIN = today
    return gateway


def compare_consul_api(sandbox: harness.Sandbox, other: str, urls: list[str], flags: argparse.Namespace) -> None:
    for name, key in PUTS:
        puts = load(sandbox, ("PUT", "/v1/kv/bench/", VALUE), flags.seconds, CHANGING % key)
        compare(name, other, urls, puts, flags.pairs)
    gets = load(sandbox, ("GET", "/v1/kv/bench/one?consistent", ""), flags.seconds)
    compare("consistent GET", other, urls, gets, flags.pairs)
    compare_wakes(urls, other, flags.pairs)


def beside_consul(sandbox: harness.Sandbox, flags: argparse.Namespace) -> None:
    urls = [start_ours(sandbox, harness.tool.BIN, "gateway").url, durable_consuls(sandbox)[0].url]
    compare_consul_api(sandbox, "Consul", urls, flags)


def beside_before(sandbox: harness.Sandbox, flags: argparse.Namespace) -> None:
    urls = [start_ours(sandbox, harness.tool.BIN, "gateway").url,
            start_ours(sandbox, os.path.abspath(flags.before), "before").url]
    for name, request in (("writes", ("POST", "/changes", '{"key":"k","data":%s}' % VALUE)),
                          ("linearizable reads", ("GET", "/keys/k?linearizable=1", "")),
                          ("local reads", ("GET", "/keys/k", ""))):
        compare("own routes, " + name, "before", urls, load(sandbox, request, flags.seconds), flags.pairs)
    compare_consul_api(sandbox, "before", urls, flags)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--pairs", type=int, default=5)
    parser.add_argument("--before", metavar="DIR", help="build/bin of the commit to compare with")
    flags = parser.parse_args()
    need_program("wrk")
    need_program("consul")
    subprocess.run(["sh", "-c", "consul version | head -n 1"], check=True)
    enter_namespace()
    for part in (beside_consul, beside_before) if flags.before else (beside_consul,):
        sandbox = harness.Sandbox("test_bench_consul", True)
        try:
            part(sandbox, flags)
        finally:
            sandbox.close(False)


if __name__ == "__main__":
    try:
        main()
    except harness.Skipped as reason:
        sys.exit("cannot compare with Consul: %s" % reason)
