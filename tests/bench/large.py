"""Measures the background jobs of a node that has millions of keys like shop/TENANT/order/UUID, with values of 200
bytes and 5001 tags. Run it as `make bench-large LARGE="10m"`. Missing keys are inserted first. The steps run in this
order, in which a single node checks its state.db only once, and the nodes that join become the three voters:

  steady   only the other clients, whose cost is part of the rows below
  erase    erase-history, and a search of all files for the erased values
  backup   node backup
  trim     a trim of the whole log, which is first extended to a tenth as many changes as there are keys
  current  the first request for current values, and further requests during five trims
  bulk     updates at full speed, with retention.max_bytes of 200 MiB
  join     a new replica, while the log is trimmed
  voters   the same as `erase`, with three voters

Beside a job, one client updates 1000 keys a second, and another reads 20. A row has the CPU time, the written bytes
and the peaks of memory and disk of each node, and the slowest requests of these clients. The exit code is 1 if

  - a request fails, a put beside a job takes more than 2 s, or a node uses 600 MB;
  - an erased value is left in a file;
  - the first request for current values writes more than three times its index, or a trim causes a second build;
  - the log exceeds its limit by more than three files;
  - a new node needs more than one snapshot.
"""
import argparse
import signal
import sys
import tempfile
from pathlib import Path

import large_current
import large_erasure
import large_log
from large_cluster import Cluster
from large_compare import compare
from large_meters import Report
from table import ROOT, harness

STEPS = {"fill": large_log.fill, "steady": large_log.steady, "erase": large_erasure.erase, "backup": large_log.backup,
         "trim": large_log.trim, "current": large_current.current, "bulk": large_log.bulk, "join": large_log.join,
         "voters": large_erasure.voters}


def count(text: str) -> int:
    return int(float(text.rstrip("km")) * {"k": 1e3, "m": 1e6}.get(text[-1:], 1))


def absolute(text: str) -> Path:
    return Path(text).resolve()


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("keys", type=count, nargs="?", default="1m", help="such as 100k or 10m; default 1m")
    parser.add_argument("steps", nargs="*", help="default: all; `fill` only inserts the keys")
    parser.add_argument("--dir", type=absolute, help="keep the data here, for later runs; may be a copy")
    parser.add_argument("--bin", type=absolute, default=harness.tool.BIN, help="the programs of another release")
    parser.add_argument("--order", choices=("random", "time"), default="random", help="UUIDs of version 4, or 7")
    parser.add_argument("--seconds", type=int, default=600, help="of the step bulk; default 600")
    parser.add_argument("--save", type=absolute, metavar="FILE", help="append the rows to this file, as JSON")
    parser.add_argument("--compare", type=absolute, nargs=2, metavar=("SMALL", "LARGE"),
                        help="run nothing, but list the jobs of two saved runs that grow faster than the data")
    parser.add_argument("--load", default=ROOT + "/build/plain/tests/bench/large_load", help=argparse.SUPPRESS)
    flags = parser.parse_intermixed_args()
    if unknown := set(flags.steps) - set(STEPS):
        parser.error(f"there is no step {min(unknown)}; the steps are {', '.join(STEPS)}")
    if flags.keys < 10000 or flags.seconds < 1:
        parser.error("give at least 10k keys, and at least one second")
    return flags


def check_directory(base: Path, flags: argparse.Namespace) -> None:
    filled, in_time_order = large_log.count_filled(base), base / "in-time-order"
    if filled == 0 and flags.order == "time":
        in_time_order.touch()
    harness.check(filled <= flags.keys, f"{base} has {filled} keys; give at least as many")
    harness.check(in_time_order.exists() == (flags.order == "time"), f"the keys in {base} have the other --order")


def run(base: Path, flags: argparse.Namespace) -> list[str]:
    """Returns what was missed."""
    base.mkdir(parents=True, exist_ok=True)
    check_directory(base, flags)
    cluster = Cluster(flags, base)
    report = Report(cluster)
    try:
        try:
            cluster.open()
            for name, step in STEPS.items():
                if name in ("fill", *(flags.steps or STEPS)):
                    step(cluster, report)
        finally:
            cluster.close()
    except harness.Failed as failure:
        report.missed.append(f"the run ended early: {failure}")
    return report.missed


def main() -> int:
    flags = parse_flags()
    if flags.compare:
        compare(*flags.compare)
        return 0
    harness.tool.BIN = str(flags.bin)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="changeagent-large.") as temporary:
        missed = run(flags.dir or absolute(temporary), flags)
    print("Missed:", *missed or ["nothing"], sep="\n    ")
    return int(bool(missed))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except harness.Failed as error:
        sys.exit(f"large.py: {error}")
