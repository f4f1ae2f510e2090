#!/usr/bin/python3
"""Delivery to a fleet, on clusters of three in a network namespace. Each figure is printed beside its control.

The nodes, the controls and all clients share the processors of this machine. A watcher is a handle of the C library,
and 250 watchers share a process. In these rows, 2000 watchers, each with its own certificate, get 200 files of 5 KB,
which have a history of 40 publishes of five files each:

  delivery  the cold start, and `publish --wait-for` of one more line in each file, beside nginx and etcd; the bytes
            sent, and the peak memory of a node. nginx serves the files compressed beforehand, and sends the update
            over open connections. Its clients do not decompress them. The update is repeated behind 1 Gbit/s.
            No other client writes during these comparisons. Both events are repeated on another cluster with two
            writers, for the bytes, the memory, and the slowest put of a client that stays connected and of one that
            connects for each put. The latter is repeated after all nodes were stopped for a second, from the moment
            that one logs its election until all watchers have confirmed another change.
  catch-up  the peak memory of a node in a cold start, while one node catches up over 500,000 changes
  idle      the bytes sent to a watcher while nothing changes
  growth    both events of `delivery` with 10,000 watchers against 1000, and the peak memory of a node
  cold-cpu  CPU of `api` in a cold start of 4000 watchers, against commit 880fe72b with its own watchers; see --before
  syncs     500 real `sync` processes with a reload command instead of the watchers: one changed file, until all have
            reloaded and confirmed; the memory and the connections of one. Their files need 1 GB in /dev/shm.

In these rows, watchers with their own certificates get one file of 5 KB:

  one-file  CPU of `api` for each watcher, 10,000 against 1000, and the peak memory of a node
  one-node  18,000 watchers on a cluster of one node, and the peak memory of `api`

These rows are about a certificate for each machine:

  signing   `authority sign` of one name among 20,000, against commit 880fe72b; see --before
  enroll    500 `enroll` processes ask at once with one ticket, and then again with their own certificates. Another
            500 send 2 KB of evidence each to a signer with --check.
  renewal   100,000 certificates are signed again and published. Three `sync` processes follow their own, and a script
            reports for the others, each with its own prefix.

The row `connections` counts the connections and packets of watchers with certificates: with 8 members once their clocks
have advanced by ten minutes, while they are idle, after a rolling restart, and when a node vanishes or is full.

These rows use no credentials:

  rollout   2000 named watchers: `publish --wait-for` of a few bytes, beside one watcher. Then the same fleet idle:
            log entries a second and CPU of the busiest node, beside no watchers.
  stages    200 `sync` processes: three stages without a bake beside `publish --wait-for`, both less health intervals
  release-bytes  the TCP payload to a machine for a release that adds a line to 900 KB, against its first download
  names     300,000 names, reported by a script: memory, disk, and the CPU of `storage` for a new name
  large-release  three stages with 100,000 machines, of which 4 are `sync` processes and scripts answer for the others:
            the TCP payload to one of those 4, the time, and the peak memory of the publisher
  reads     a read from a Python and a Node mirror of 1000 keys, beside the language's own dictionary
  switch    one changed file among 10,000, from the put until `sync` has switched, beside `cp -al` and sync(1)
  switch-cpu  CPU of `sync` for one changed file among 20,000, against `cp -al`
  long-past   CPU of a node for the 50th `publish --delete` of 2000 files, of which 200 have new names, against the 2nd
  private   a private value of 32 bytes changes once a second in a prefix of 200 MB: the bytes that both forms of `sync`
            write against 1.0.0, the failed reads of an application, and the time that each mirror spends on rewriting
  memory    peak resident memory of `sync` for a million keys and one later change, beside one key. The directory needs
            about 4 GB of disk.

So do the rows for `publish --large`:

  large-file  the bytes sent to a machine for one inserted line in a file of 100 MB, and the peak memory of `publish`
              and `sync`
  large-tree  `publish --wait-for` of 20,000 files of 1 KB against 2000
  zoneinfo    the switches of a machine while zoneinfo and a file of 100 MB are published, changed and rolled back

And so do the rows for the states of machines:

  idle-log  the bytes that 500 idle `sync` processes with `--health` add to the log in 70 minutes, which have one hourly
            report of each, against the release of feature level 7 (tests/cluster/build-older). The clocks of these
            processes advance in ten jumps, so there are fewer audits than in real time; the nodes' clocks are real.
  audit     CPU of an idle `sync` with 20,000 files, beside one with `--audit-interval 0`
  machines  `machines` against `consumer list`, while 10,000 named watchers run
  views     `machines`, and the requests of the console's overview at a new gateway, with 100,000 names against 10,000.
            A script sends their reports and heartbeats.

The exit code is 1 if a figure misses its "must". CHANGEAGENT_BIN=DIR/build/bin measures the servers and the command
line of another build. Run as `make bench-fleet FLEET="..."`, as root.
"""
import argparse
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import fleet_builds
import fleet_capacity
import fleet_certificates
import fleet_changes
import fleet_connections
import fleet_consumers
import fleet_delivery
import fleet_large
import fleet_machines
import fleet_names
import fleet_private
import fleet_stages
import fleet_syncs
from fleet_meters import enter_namespace
from fleet_run import Run
from rivals import systems
from table import ROOT

SIGNED_ROWS = {"delivery": fleet_delivery.delivery, "catch-up": fleet_delivery.catch_up, "idle": fleet_delivery.idle,
               "growth": fleet_delivery.growth, "cold-cpu": fleet_capacity.cold_cpu,
               "one-file": fleet_capacity.one_file, "one-node": fleet_capacity.one_node, "syncs": fleet_syncs.syncs,
               "connections": fleet_connections.connections, "signing": fleet_certificates.signing,
               "renewal": fleet_certificates.renewal, "enroll": fleet_certificates.enrollment}
PLAIN_ROWS = {"rollout": fleet_consumers.rollout, "reads": fleet_consumers.reads, "switch": fleet_consumers.switch,
              "release-bytes": fleet_stages.release_bytes,
              "stages": fleet_stages.stages, "large-release": fleet_stages.large_release,
              "memory": fleet_consumers.memory, "large-file": fleet_large.large_file,
              "large-tree": fleet_large.large_tree, "zoneinfo": fleet_large.zoneinfo,
              "idle-log": fleet_machines.idle_log, "audit": fleet_machines.audit, "machines": fleet_machines.machines,
              "views": fleet_machines.views, "names": fleet_names.many_names,
              "long-past": fleet_changes.long_past, "switch-cpu": fleet_changes.switch_cpu,
              "private": fleet_private.private_change}
CONTROLS = ["nginx", "etcd"]


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of watchers, keys and reads")
    parser.add_argument("--controls", type=lambda text: [] if text == "none" else text.split(","), default=CONTROLS,
                        help="nginx, etcd, nginx,etcd (the default), or none")
    parser.add_argument("--turns", type=int, default=1,
                        help="repeats `delivery`, `cold-cpu` and `one-file` with their controls in alternating order, "
                             "and prints the median of the ratios")
    parser.add_argument("--before", type=lambda text: Path(text).resolve(), metavar="DIR",
                        help="a built checkout to compare with; default: builds 880fe72b once in build/fleet-before")
    parser.add_argument("--idle-seconds", type=float, default=300, help="how long `idle` measures; default 300")
    parser.add_argument("--real-time", action="store_true", help="`idle-log` waits, and leaves the clocks alone")
    parser.add_argument("--tools", type=lambda text: Path(text).resolve(),
                        default=Path(ROOT, "build/plain/tests/bench"),
                        help="the directory with fleet_watchers, which contains the C library of its build")
    parser.add_argument("--keep", action="store_true", help="keep the logs of the nodes and the watchers")
    parser.add_argument("rows", nargs="*", help="default: all")
    options = parser.parse_args()
    rows = [*SIGNED_ROWS, *PLAIN_ROWS]
    if not set(options.rows) <= set(rows):
        parser.error("the rows are " + ", ".join(rows))
    if not set(options.controls) <= set(CONTROLS):
        parser.error("the controls are " + ", ".join(CONTROLS))
    if options.turns < 1:
        parser.error("--turns must be at least 1")
    options.rows = options.rows or rows
    return options


def install_controls(options: argparse.Namespace) -> None:
    controls = options.controls if "delivery" in options.rows else []
    if "nginx" in controls and not (shutil.which("nginx") and shutil.which("ab")):
        sys.exit("the control nginx needs the packages nginx-light and apache2-utils")
    if "etcd" in controls and not shutil.which("etcd"):
        systems.install([systems.Etcd])
    for control in controls:
        subprocess.run(["sh", "-c", "nginx -v" if control == "nginx" else "etcd --version | head -n 1"], check=True)
    if {"cold-cpu", "signing"} & set(options.rows):
        options.before = options.before or fleet_builds.build_commit()


def exit_once(*unused: object) -> None:
    """A second signal, such as the one that make passes on, must not interrupt the stopping of the nodes."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit(1)


def main() -> int:
    options = read_options()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    signal.signal(signal.SIGTERM, exit_once)
    install_controls(options)
    enter_namespace()
    # In memory, because each file of credentials is synced.
    with tempfile.TemporaryDirectory(prefix="ca-fleet.", dir="/dev/shm") as folder:
        run = Run(options, Path(folder))
        for name in options.rows:
            begin = time.monotonic()
            if name in SIGNED_ROWS:
                SIGNED_ROWS[name](run)
            else:
                with run.sandbox() as sandbox:
                    PLAIN_ROWS[name](fleet_consumers.Bench(sandbox, run))
            print("(%s took %.0f s)" % (name, time.monotonic() - begin), flush=True)
        return 0 if run.is_met else 1


if __name__ == "__main__":
    sys.exit(main())
