"""The step of large.py in which tenants ask for current values, for which the node builds an index."""
import itertools
import time
from pathlib import Path

from large_cluster import Cluster, Node, wait_for
from large_log import KEPT_CHANGES, delete_first_file, trim_files
from large_meters import Report
from table import harness

WRITTEN_PER_INDEX_BYTE_MAX, TRIMS, TRIM_INTERVAL_S, ASK_INTERVAL_S = 3, 5, 10, 0.5
TENANTS = itertools.cycle(range(5000))


def ask(cluster: Cluster) -> float:
    """Returns the seconds that the next tenant has waited for its values."""
    begin = time.monotonic()
    cluster.run("list", "--current", "--tag", "shop/t%04d/*" % next(TENANTS), "--all")
    return time.monotonic() - begin


def index_bytes(node: Node) -> int:
    """Waits until the node has closed the files in which it has sorted."""
    def tag_files() -> list[Path]:
        return [link for link, name in node.unlinked_files().items() if ".tags" in Path(name).name]
    harness.wait_for("one unlinked file, with the index", lambda: len(tag_files()) == 1)
    return tag_files()[0].stat().st_size


def count_builds(node: Node) -> int:
    """Release 1.4 has no counter, but logs each complete build."""
    return node.counters().get("tag_index_builds", node.count_events("tag_index_built"))


def drop_index(node: Node) -> None:
    node.stop(seconds=120)
    node.start_and_wait()


def first_request_alone(cluster: Cluster, report: Report) -> None:
    with report.row("first request for current values, without other clients") as row:
        with report.measure(row, has_clients=False):
            ask(cluster)
        size = index_bytes(cluster.first)
        ratio = row.nodes["n1"]["written_mb"] * 1e6 / size
        row.notes.append(f"the index has {size / 1e6:.0f} MB, and {ratio:.1f} times as much was written")
        row.expect(ratio <= WRITTEN_PER_INDEX_BYTE_MAX,
                   f"it wrote {ratio:.1f} times the size of the index; the limit is {WRITTEN_PER_INDEX_BYTE_MAX}")


def ask_and_trim(cluster: Cluster) -> list[float]:
    """Trims past all changes that existed at the call. Returns the seconds of each request."""
    node, waits, end = cluster.first, [], time.monotonic() + TRIM_INTERVAL_S
    last_id = harness.status(node)["last_id"]
    while time.monotonic() < end:
        waits.append(ask(cluster))
        time.sleep(ASK_INTERVAL_S)
    with cluster.retention(min_records=KEPT_CHANGES):
        wait_for("a trim", lambda: harness.status(node)["first_id"] > last_id + 1)
    return waits + [ask(cluster)]


def requests_beside_trims(cluster: Cluster, report: Report) -> None:
    before = count_builds(cluster.first)
    with report.row(f"current values during {TRIMS} trims") as row:
        with report.measure(row):
            waits = [seconds for _ in range(TRIMS) for seconds in ask_and_trim(cluster)]
        builds = count_builds(cluster.first) - before
        row.notes.append(f"{len(waits)} requests, slowest {1000 * max(waits):.0f} ms; {builds} further builds")
        row.expect(before > 0, "the node has not counted the first build")
        row.expect(builds == 0, f"the index was built again {builds} times")


def current(cluster: Cluster, report: Report) -> None:
    delete_first_file(cluster)
    trim_files(cluster)
    drop_index(cluster.first)
    first_request_alone(cluster, report)
    drop_index(cluster.first)
    with report.row("first request for current values") as row, report.measure(row):
        ask(cluster)
    requests_beside_trims(cluster, report)
    drop_index(cluster.first)
