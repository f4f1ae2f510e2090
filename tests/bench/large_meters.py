"""Measures a job of large.py from outside, prints its row, and records the limits that it has missed."""
import contextlib
import json
import re
import resource
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fleet_meters import peak_mb, process_cpu_s
from large_cluster import Cluster, Load, Node
from table import harness

PUT_MS_MAX, NODE_MB_MAX = 2000, 600
UPDATES_PER_S, KEYS_PER_PUT, GETS_PER_S = 1000, 20, 20
PUTS_IN_FLIGHT = 128  # so many that the writer keeps its rate unless a put takes longer than PUT_MS_MAX
SAMPLE_S = 0.2


def written_bytes(pid: int) -> int:
    """Counts system calls. The bytes that Linux reports for the disk include a whole folio for each modified page."""
    return int(re.findall(r"wchar: (\d+)", Path(f"/proc/{pid}/io").read_text())[0])


class NodeMeter(threading.Thread):
    """Samples the processes of a node, so that one that exits meanwhile counts too."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self.node, self.peak_mb, self.disk_bytes, self.is_over = node, 0.0, 0, threading.Event()
        self.last: dict[int, tuple[float, int]] = {}  # CPU seconds and written bytes, by pid
        for pid in node.pids().values():
            Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets the peak
        self.sample()
        self.first = dict(self.last)
        self.start()

    def sample(self) -> None:
        pids = self.node.pids()
        with contextlib.suppress(OSError, IndexError, harness.Failed):  # a process has just exited
            for name, pid in pids.items():
                if name != "supervisor":  # its bytes include those of the children that have exited
                    self.last[pid] = process_cpu_s(pid), written_bytes(pid)
            self.peak_mb = max(self.peak_mb, peak_mb(pids.values()))
            self.disk_bytes = max(self.disk_bytes, self.node.disk_bytes())

    def run(self) -> None:
        while not self.is_over.wait(SAMPLE_S):
            self.sample()

    def stop(self) -> dict[str, float]:
        self.is_over.set()
        self.join()
        self.sample()
        cpu_s, written = (sum(usage[slot] for usage in self.last.values()) -
                          sum(usage[slot] for usage in self.first.values()) for slot in (0, 1))
        return {"cpu_s": round(cpu_s, 1), "written_mb": round(written / 1e6, 1), "peak_mb": round(self.peak_mb),
                "disk_mb": round(self.disk_bytes / 1e6)}


def commands_cpu_s() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


class Row:
    def __init__(self, job: str, keys: int) -> None:
        self.job, self.keys, self.seconds, self.commands_cpu_s = job, keys, 0.0, 0.0
        self.nodes: dict[str, dict[str, float]] = {}
        self.clients: dict[str, dict[str, Any]] = {}
        self.notes: list[str] = []
        self.missed: list[str] = []

    def expect(self, holds: bool, otherwise: str) -> None:
        if not holds:
            self.missed.append(otherwise)

    def expect_no_failure(self, request: str, result: dict[str, Any]) -> None:
        self.expect(result["failed"] == 0, f"{result['failed']} {request} failed, the first with {result['error']}")

    def judge(self, put_ms_max: float) -> None:
        for name, node in self.nodes.items():
            self.expect(node["peak_mb"] < NODE_MB_MAX, f"{name} used {node['peak_mb']} MB; the limit is {NODE_MB_MAX}")
        for request, result in self.clients.items():
            self.expect_no_failure(request, result)
        if "puts" in self.clients:
            slowest_ms = self.clients["puts"]["slowest_ms"]
            self.expect(slowest_ms <= put_ms_max, f"a put took {slowest_ms} ms; the limit is {put_ms_max}")

    def lines(self) -> list[str]:
        nodes = ["%s: %.1f s of CPU, %.0f MB written, peaks of %d MB of memory and %d MB of disk" % (
            name, *node.values()) for name, node in self.nodes.items()]
        clients = ["%s: %d keys, slowest %d ms, %d failed" % (request, got["keys"], got["slowest_ms"], got["failed"])
                   for request, got in self.clients.items()]
        return nodes + ["; ".join(clients)] * bool(clients) + self.notes + ["MISSED: " + text for text in self.missed]


class Report:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.missed: list[str] = []

    def add(self, row: Row) -> None:
        self.missed += [f"{row.job}: {text}" for text in row.missed]
        print(f"{time.strftime('%H:%M:%S')} {row.job}: {row.seconds:.1f} s, {row.commands_cpu_s:.1f} s of CPU in "
              "commands", *row.lines(), sep="\n    ", flush=True)
        if self.cluster.flags.save:
            with open(self.cluster.flags.save, "a") as file:
                print(json.dumps(vars(row)), file=file)

    def start_clients(self) -> dict[str, Load]:
        return {"puts": Load(self.cluster, "update", batch=KEYS_PER_PUT, outstanding=PUTS_IN_FLIGHT,
                             rate=UPDATES_PER_S),
                "gets": Load(self.cluster, "get", rate=GETS_PER_S)}

    @contextlib.contextmanager
    def row(self, job: str) -> Iterator[Row]:
        """Prints the row at the end of the block. A failure in the block is a miss, and the run continues."""
        row = Row(job, self.cluster.keys)
        try:
            yield row
        except harness.Failed as failure:
            row.missed.append(str(failure))
        self.add(row)

    @contextlib.contextmanager
    def measure(self, row: Row, has_clients: bool = True, put_ms_max: float = PUT_MS_MAX) -> Iterator[None]:
        """The figures of a node include what the other clients cost it."""
        meters = {node.name: NodeMeter(node) for node in self.cluster.nodes}
        clients = self.start_clients() if has_clients else {}
        begin, cpu_s = time.monotonic(), commands_cpu_s()
        try:
            yield
        finally:
            row.seconds, row.commands_cpu_s = time.monotonic() - begin, commands_cpu_s() - cpu_s
            row.clients |= {request: load.stop() for request, load in clients.items()}
            row.nodes = {name: meter.stop() for name, meter in meters.items()}
            row.judge(put_ms_max)
