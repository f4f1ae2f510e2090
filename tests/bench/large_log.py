"""The steps of large.py that write, trim and copy the data."""
import math
import shutil
import time
from pathlib import Path

from large_cluster import Cluster, Load, Node, sizes_of, wait_for
from large_meters import Report
from table import harness

FILL_KEYS, KEPT_CHANGES, LOG_BYTES_MAX, STEADY_S = 1000000, 1000, 200 << 20, 15


def describe_disk(node: Node) -> str:
    return "disk: state.db %.0f MB, its WAL %.0f MB, log %.0f MB" % tuple(
        node.bytes_of(pattern) / 1e6 for pattern in ("state.db", "state.db-wal", "log/*"))


def count_filled(base: Path) -> int:
    return int((base / "filled").read_text()) if (base / "filled").exists() else 0


def bulk_updates(cluster: Cluster, **more: int) -> Load:
    """Writes at full speed, in puts as large as those of the relay."""
    return Load(cluster, "update", batch=1000, outstanding=4, **more)


def update_until(cluster: Cluster, changes: int, files: int) -> None:
    """Makes the log at least this long."""
    def is_long() -> bool:
        status = harness.status(cluster.first)
        return bool(status["last_id"] - status["first_id"] >= changes and cluster.first.counter("segments") >= files)
    if not is_long():
        load = bulk_updates(cluster)
        wait_for("a longer log", is_long)
        load.stop()
        cluster.first.wait_written()


def trim_files(cluster: Cluster) -> None:
    """Trims the log, and waits until the files that were full are deleted."""
    node = cluster.first
    full = sorted(node.file_sizes("log/*.db"))[:node.counter("segments") - 1]  # a spare file can follow the open one
    last_id = harness.status(node)["last_id"]
    Load(cluster, "insert", range(2 * KEPT_CHANGES), batch=100, outstanding=20).wait()  # these are kept instead
    with cluster.retention(min_records=KEPT_CHANGES):
        wait_for("the trim", lambda: harness.status(node)["first_id"] > last_id and not any(map(Path.exists, full)))


def delete_first_file(cluster: Cluster) -> None:
    """Afterwards, a single node has checked its state.db, and a new node needs a snapshot."""
    if cluster.first.file_sizes("log/00000001-*.db"):
        update_until(cluster, 0, 2)
        trim_files(cluster)


def fill(cluster: Cluster, report: Report) -> None:
    for first in range(count_filled(cluster.base), cluster.keys, FILL_KEYS):
        keys = range(first, min(cluster.keys, first + FILL_KEYS))
        with report.row(f"insert keys {keys.start} to {keys.stop}") as row:
            with report.measure(row, has_clients=False, put_ms_max=math.inf):
                row.clients["puts"] = Load(cluster, "insert", keys, batch=500, outstanding=8).wait()
                cluster.first.wait_written()
            used, disk = row.nodes["n1"], cluster.first.bytes_of("state.db") + cluster.first.bytes_of("log/*")
            row.notes += [describe_disk(cluster.first), "for each key: %.0f µs of CPU, %.0f bytes written, %.0f bytes "
                          "of disk" % (used["cpu_s"] * 1e6 / len(keys), used["written_mb"] * 1e6 / len(keys),
                                       disk / keys.stop)]
        harness.check(row.clients.get("puts", {}).get("keys") == len(keys), "not all keys were inserted")
        (cluster.base / "filled").write_text(str(keys.stop))


def steady(cluster: Cluster, report: Report) -> None:
    with report.row("only the other clients") as row:
        with report.measure(row):
            time.sleep(STEADY_S)
        row.notes.append(describe_disk(cluster.first))


def backup(cluster: Cluster, report: Report) -> None:
    path = cluster.base / "backup"
    shutil.rmtree(path, ignore_errors=True)
    with report.row("backup") as row:
        with report.measure(row):
            cluster.run("node", "backup", str(path))
        row.notes.append("the backup has %.0f MB" % (sum(sizes_of(path.rglob("*")).values()) / 1e6))
    shutil.rmtree(path, ignore_errors=True)


def trim(cluster: Cluster, report: Report) -> None:
    update_until(cluster, cluster.keys // 10, 3)
    before = cluster.first.counter("segments_cut")
    with report.row("trim") as row:
        with report.measure(row):
            trim_files(cluster)
        row.notes.append("%d log files were deleted" % (cluster.first.counter("segments_cut") - before))


def largest_log_file(node: Node) -> int:
    """Returns the size of a full log file with its index, or 0."""
    sizes = node.file_sizes("log/*")
    return max((size + sizes.get(path.with_suffix(""), 0) for path, size in sizes.items() if path.suffix == ".index"),
               default=0)


def bulk(cluster: Cluster, report: Report) -> None:
    node, samples, file_bytes = cluster.first, [], 0
    delete_first_file(cluster)
    trim_files(cluster)
    with report.row("bulk updates") as row, cluster.retention(max_bytes=LOG_BYTES_MAX):
        before = node.counter("segments_cut")
        with report.measure(row, has_clients=False, put_ms_max=math.inf):
            load = bulk_updates(cluster, seconds=cluster.flags.seconds)
            while load.is_running():
                samples.append(node.bytes_of("log/*"))
                file_bytes = max(file_bytes, largest_log_file(node))
                time.sleep(1)
            row.clients["puts"] = load.wait()
        limit, deleted = LOG_BYTES_MAX + 3 * file_bytes, node.counter("segments_cut") - before
        row.notes.append("the log had at most %.0f MB in %d samples; max_bytes and three files are %.0f MB; %d files "
                         "were deleted" % (max(samples) / 1e6, len(samples), limit / 1e6, deleted))
        row.expect(max(samples) <= limit, "the log grew to %.0f MB; the limit is %.0f" % (
            max(samples) / 1e6, limit / 1e6))
        row.expect(deleted > 0 or max(samples) > limit, "no log file was deleted; give more --seconds")


def catch_up(cluster: Cluster, node: Node) -> None:
    node.start_and_wait()
    last_id = harness.status(cluster.first)["last_id"]
    wait_for(f"{node.name} to catch up", lambda: harness.probe_status(node).get("last_id", 0) >= last_id)


def join(cluster: Cluster, report: Report) -> None:
    """The log is trimmed meanwhile, and keeps as little for a server that is down as the settings allow."""
    delete_first_file(cluster)
    node = cluster.add_replica()
    with report.row(f"new node {node.name}") as row, cluster.retention(min_records=KEPT_CHANGES, peer_records=1000):
        with report.measure(row):
            catch_up(cluster, node)
        begun, installed = node.count_events("snapshot_begun"), node.count_events("snapshot_installed")
        row.notes += [f"snapshots: {begun} begun, {installed} installed", describe_disk(node)]
        row.expect(begun == installed == 1, f"it began {begun} snapshots and installed {installed}, instead of one")
