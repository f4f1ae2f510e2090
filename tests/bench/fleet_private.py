"""The row of fleet.py in which a small private value changes once a second, in a prefix of 200 MB."""
import contextlib
import os
import re
import sqlite3
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from fleet_consumers import Bench, stop
from table import ROOT, harness
from kit.commands import CHANGEAGENT
from kit.keys import try_put
from kit.node_library import NODE_LIBRARY, need_library
from kit.releases import VERSION_1_0, older_programs

SYNC_CHANGES, MIRROR_CHANGES = 20, 90
MIRRORS = {"Python": [sys.executable, "-c", "import changeagent, signal, sys; mirror = changeagent.Client(sys.argv[1])"
                      ".mirror('big/', file='cache', consumer='Python'); signal.pause()"],
           "Node": ["node", "-e", "import(process.argv[2]).then(({ Client }) => { new Client([process.argv[1]])"
                    ".mirror('big/', { file: 'cache', consumer: 'Node' }); setInterval(() => {}, 60000); })"]}


def written_mb(pid: int) -> float:
    return int(re.findall(r"wchar: (\d+)", Path("/proc/%d/io" % pid).read_text())[0]) / 1e6


def change(bench: Bench) -> int:
    secret = {"key": "big/secret", "data": os.urandom(16).hex(), "headers": {"changeagent-private": "true"}}
    return int(try_put(bench.leader, {"changes": [secret]})["id"])


def run_changes(bench: Bench, name: str, process: Any, count: int, observe: Callable[[], object]) -> float:
    """Calls `observe` every 10 ms meanwhile, and returns the megabytes that the process has written."""
    def keep_observing() -> None:
        while not done.wait(0.01):
            observe()
    bench.wait_rollout(change(bench), name)
    time.sleep(5)  # the first state is being written
    done, observer, before = threading.Event(), threading.Thread(target=keep_observing), written_mb(process.pid)
    observer.start()
    for _ in range(count):
        last = change(bench)
        time.sleep(1)
    bench.wait_rollout(last, name)
    done.set()
    observer.join()
    written = written_mb(process.pid) - before
    stop(process)
    return written


def measure_sync(bench: Bench, program: str, name: str, is_sqlite: bool) -> tuple[float, list[float]]:
    """Returns the megabytes written, and the duration of each read. A read that has failed counts as infinite."""
    def read() -> None:
        begin = time.monotonic()
        try:
            with contextlib.closing(sqlite3.connect(path, timeout=1)) as db:
                db.execute("SELECT data FROM changes WHERE key = 'big/secret'").fetchall()
            waits.append(time.monotonic() - begin)
        except sqlite3.OperationalError:
            waits.append(float("inf"))
    path, waits = bench.dir / name, []
    bench.argv[0] = program
    process = bench.start_sync(name, "big/", *["--sqlite"] * is_sqlite, path)
    bench.argv[0] = CHANGEAGENT
    return run_changes(bench, name, process, SYNC_CHANGES, read if is_sqlite else lambda: None), waits


def measure_mirror(bench: Bench, name: str) -> None:
    """A rewrite shows as a temporary file that is not empty. Only whole cycles of rewrite and pause count."""
    def look() -> None:
        with contextlib.suppress(FileNotFoundError):
            samples.append((time.monotonic(),
                            any(path.stat().st_size for path in home.iterdir() if path.name != "cache")))
    home, samples = bench.dir / name, []
    home.mkdir()
    process = bench.sandbox.run([*MIRRORS[name], bench.endpoints[0], NODE_LIBRARY], cwd=home,
                                env=dict(os.environ, PYTHONPATH=os.path.join(ROOT, "client", "python")))
    written = run_changes(bench, name, process, MIRROR_CHANGES, look)
    edges = [(at, is_busy) for (_, was_busy), (at, is_busy) in zip(samples, samples[1:]) if is_busy != was_busy]
    times = [at for at, _ in edges[0 if edges and edges[0][1] else 1:]]
    starts, ends = times[::2], times[1::2]
    harness.check(len(starts) > 1, "the %s mirror has not rewritten its file twice" % name)
    busy_s = sum(end - start for start, end in zip(starts[:-1], ends))
    bench.show("time that the %s mirror spends on rewriting" % name, 100 * busy_s / (starts[-1] - starts[0]), "%",
               10, 10,
               "%d rewrites and %.0f MB in %d changes" % (len(starts), written, MIRROR_CHANGES))


def private_change(bench: Bench) -> None:
    need_library()
    earlier = os.path.join(older_programs(VERSION_1_0), "changeagent")
    for number in range(bench.scaled(400)):
        try_put(bench.leader, {"changes": [{"key": "big/%d/%d" % (number, part), "data": os.urandom(100000)}
                                           for part in range(5)]})
    for form, is_sqlite in ("directory", False), ("sqlite", True):
        ours, waits = measure_sync(bench, CHANGEAGENT, form, is_sqlite)
        theirs, _ = measure_sync(bench, earlier, form + "-earlier", is_sqlite)
        bench.show("bytes written by sync (%s), against 1.0.0" % form, ours / theirs, "x", 3, 1.5,
                   "%.1f MB against %.1f MB in %d changes" % (ours, theirs, SYNC_CHANGES))
    bench.show("reads of the SQLite file that fail after 1 s", waits.count(float("inf")), "", 0, 0,
               "the slowest of %d took %.2f s" % (len(waits), max(waits)))
    for name in MIRRORS:
        measure_mirror(bench, name)
