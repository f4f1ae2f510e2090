#!/usr/bin/python3
"""Compares a consumer without a rival with that of release 1.5.0: its rate through a backlog, the delay of a new
change, and the entries that it writes meanwhile. Each build has its own nodes, gateway and libraries.

  nearby   all on one machine
  distant  the program is 200 ms from the node and the gateway
  replica  the program and the gateway are at a replica, 200 ms from the leader
  narrow   500 kbit/s to the program, which takes 20 ms for a change
  tokens   nearby, with signed tokens of 10 s

The Java example has no library, and reads the same stream as Go. The exit code is 1 if a target was missed.
Run as `make bench-lone`, as root.
"""
import argparse
import contextlib
import functools
import os
import select
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from last_release import RELEASE, Run, build_release
from table import ROOT, harness
from kit.changes import write
from kit.commands import command
from kit.distant import start_replica, wait_last_id
from kit.files import write_file
from kit.gateway import Gateway, token_flags
from kit.issuer import Issuer
from kit.nodes import wait_level
from kit.releases import level_of, start_with
from kit.slow_link import SlowLink
from kit.workers import KINDS, Workers, order

PUT_CHANGES, TOKEN_S = 1000, 10


class Row(NamedTuple):
    backlog: int
    rtt_ms: int = 0
    kbit: int = 0
    work_ms: int = 0
    is_at_replica: bool = False
    has_tokens: bool = False


ROWS = {"nearby": Row(500000), "distant": Row(100000, rtt_ms=200), "replica": Row(500000, 200, is_at_replica=True),
        "narrow": Row(20000, kbit=500, work_ms=20), "tokens": Row(1000000, has_tokens=True)}


class Setup:
    """One build in the places of a row."""

    def __init__(self, sandbox: harness.Sandbox, row: Row, checkout: Path, seconds: float) -> None:
        self.sandbox, self.row, self.workers = sandbox, row, Workers(sandbox, checkout)
        self.seconds = max(seconds, 1.2 * TOKEN_S * row.has_tokens)
        programs, self.link = str(checkout / "build/bin"), SlowLink(sandbox)
        cluster = self.link.cluster([self.link.near_home], start=False)
        start_with(programs, cluster.nodes)
        self.leader = self.node = wait_level(harness.wait_leader(cluster.nodes), level_of(checkout))
        for _ in range(row.backlog // PUT_CHANGES):
            last = write(self.leader, *[{"data": "%100d" % row.work_ms, "ctype": "text/plain"}] * PUT_CHANGES)
        if row.is_at_replica:
            self.node = start_replica(self.link, cluster, self.leader, programs)
            wait_last_id(self.node, last, harness.PATIENCE_S)
        self.issuer = Issuer(sandbox) if row.has_tokens else None
        grants = "--read", "*", "--report-as", "w", "--claim", "sub=w", *["--history"] * (checkout == Path(ROOT))
        flags = token_flags(sandbox, self.issuer.line("app/w", *grants)) if self.issuer else []
        self.url = Gateway(sandbox, [self.node], "--plain=yes", *flags, programs=programs,
                           listen=(self.link.far if row.is_at_replica else self.link.near) + ":0",
                           before=self.link.command() if row.is_at_replica else ()).url
        self.link.set(rtt_ms=row.rtt_ms, kbit=row.kbit)
        self.token_path, self.token_due = os.path.join(sandbox.dir, "token"), 0.0

    def renew_token(self) -> None:
        if self.issuer and time.monotonic() >= self.token_due:
            os.replace(write_file(self.token_path + ".new", self.issuer.token(TOKEN_S, sub="w")), self.token_path)
            self.token_due = time.monotonic() + 1

    @contextlib.contextmanager
    def worker(self, kind: str, position: int) -> Iterator[int]:
        """Yields the descriptor of its output."""
        command(self.leader, "consumer", "set", "w", "--position", str(position))
        self.renew_token()
        before = self.link.command() if self.row.rtt_ms or self.row.kbit else []
        env = dict(self.workers.environment, **{"TOKEN_FILE": self.token_path} if self.issuer else {})
        with self.sandbox.run([*before, *self.workers.argv(kind, "w", [self.node], [self.url])],
                              stdout=subprocess.PIPE, stderr=os.path.join(self.sandbox.dir, "workers.txt"),
                              env=env) as process:
            try:
                yield process.stdout.fileno()
            finally:
                process.terminate()
                process.communicate()

    def count_lines(self, output: int) -> int:
        self.renew_token()
        harness.check(select.select([output], [], [], harness.PATIENCE_S)[0], "the worker gets nothing")
        text = os.read(output, 1 << 20)
        harness.check(text, "the worker has ended")
        return text.count(b"\n")

    def rate(self, kind: str) -> float:
        with self.worker(kind, 0) as output:
            first = count = self.count_lines(output)
            begin = time.monotonic()
            while count < self.row.backlog and time.monotonic() < begin + self.seconds:
                time.sleep(0.005)
                count += self.count_lines(output)
            return (count - first) / (time.monotonic() - begin)

    def delay_ms(self, output: int) -> float:
        begin = time.monotonic()
        order(self.leader, self.row.work_ms)
        while self.count_lines(output) == 0:
            pass
        return 1000 * (time.monotonic() - begin)

    def other_entries(self) -> int:
        status = harness.status(self.leader)
        return int(status["commit_index"] - status["last_id"])

    def measure(self, kind: str) -> tuple[float, float, int]:
        """Returns the rate, the mean delay without the slowest tenth, and the entries."""
        rate, gap_s = self.rate(kind), 0.05 + self.row.rtt_ms / 1000
        with self.worker(kind, harness.status(self.leader)["last_id"]) as output:
            for _ in range(3):
                self.delay_ms(output)
            delays, entries, begin = [], self.other_entries(), time.monotonic()
            for turn in range(1, round(self.seconds / gap_s) + 1):
                delays.append(self.delay_ms(output))
                time.sleep(max(0, begin + turn * gap_s - time.monotonic()))
            return rate, statistics.mean(sorted(delays)[:len(delays) * 9 // 10]), self.other_entries() - entries


def compare(run: Run, name: str) -> None:
    with run.sandbox() as ours, run.sandbox() as other:
        setups = {"this": Setup(ours, ROWS[name], Path(ROOT), run.options.seconds),
                  "other": Setup(other, ROWS[name], RELEASE, run.options.seconds)}
        for kind in ["go"] if ROWS[name].has_tokens else run.options.kinds:
            results = run.take_turns({build: functools.partial(setup.measure, kind) for build, setup in setups.items()})
            rates, delays, entries = zip(*(map(statistics.median, zip(*turns)) for turns in results.values()))
            what = "%s, %s: " % (name, kind)
            run.show(what + "rate", rates[0] / rates[1], "x", 0.9, 1, "%.0f/s against %.0f/s" % rates, at_least=True)
            run.show(what + "delay", delays[0] / delays[1], "x", 1.1, 1, "%.2f ms against %.2f ms" % delays)
            run.show(what + "more entries", entries[0] - entries[1], "", 1, 0, "%g against %g" % entries)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kinds", type=lambda text: text.split(","), default=",".join(sorted({*KINDS} - {"java"})),
                        help="default: %(default)s")
    parser.add_argument("--seconds", type=float, default=4, help="of a measurement; default: 4")
    parser.add_argument("--turns", type=int, default=3, help="default: 3")
    parser.add_argument("--keep", action="store_true", help="keep the logs of the servers and the clients")
    parser.add_argument("rows", nargs="*", help="default: all")
    run = Run(parser.parse_intermixed_args())
    if not set(run.options.rows) <= set(ROWS):
        parser.error("the rows are " + ", ".join(ROWS))
    build_release()
    for name in run.options.rows or ROWS:
        compare(run, name)
    return 0 if run.is_met else 1


if __name__ == "__main__":
    sys.exit(main())
