"""The steps of large.py that erase the history, and then search all files for the erased values."""
import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from large_cluster import JOB_S, Cluster, Node, wait_for
from large_log import describe_disk, join
from large_meters import Report
from table import harness
from kit.keys import try_put
from kit.members import voters as voting_peers

MARKED_KEYS, VALUE_BYTES, READ_BYTES = 300, (200, 200, 20000), 16 << 20


def write(cluster: Cluster, changes: list[dict[str, object]]) -> None:
    reply = try_put(cluster.first, {"changes": changes})
    harness.check(reply["verb"] == "put_done", f"a put of marked keys failed: {reply}")
    for node in cluster.nodes:
        node.wait_written()


def has_mark(path: Path, mark: bytes) -> bool:
    with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
        end = b""
        while piece := file.read(READ_BYTES):
            if mark in piece or mark in end + piece[:len(mark)]:
                return True
            end = piece[-len(mark):]
    return False


def files_with(node: Node, mark: bytes) -> Iterator[str]:
    names = node.all_files() | {Path(node.log): node.log}
    return (name for path, name in names.items() if path.is_file() and has_mark(path, mark))


def plant_marks(cluster: Cluster) -> bytes:
    """Spreads small and large values over the tenants, and then overwrites half of them and deletes the others.
    Returns the mark that these values consist of."""
    mark = b"erased-" + os.urandom(8).hex().encode()
    tags = ["shop/t%04d/order" % (16 * number) for number in range(MARKED_KEYS)]
    keys = [{"key": tag + "/marked", "tags": [tag]} for tag in tags]
    write(cluster, [dict(key, data=mark * (VALUE_BYTES[slot % len(VALUE_BYTES)] // len(mark)))
                    for slot, key in enumerate(keys)])
    write(cluster, [dict(key, data=b"new") for key in keys[::2]] + [dict(key, delete=True) for key in keys[1::2]])
    return mark


def erase_and_search(cluster: Cluster, report: Report, job: str) -> None:
    with report.row(job) as row:
        mark = plant_marks(cluster)
        for node in cluster.nodes:
            newest = sorted(node.file_sizes("log/*.db*"), reverse=True)
            row.expect(any(has_mark(path, mark) for path in newest), f"the search finds no mark at {node.name}")
        with report.measure(row):
            cluster.run("cluster", "erase-history", "--yes", "--force", "--wait", f"{JOB_S}s")
        left = [name for node in cluster.nodes for name in files_with(node, mark)]
        row.notes += [f"{len(left)} files have an erased value", describe_disk(cluster.first)]
        row.expect(not left, "erased values are left in " + ", ".join(left))


def erase(cluster: Cluster, report: Report) -> None:
    erase_and_search(cluster, report, "erasure")


def promote(cluster: Cluster, node: Node) -> None:
    """With the role in its configuration, the node would ask to be a replica again."""
    node.stop(seconds=120)
    config = Path(node.config)
    config.write_text(config.read_text().replace('    role = "replica"\n', ""))
    node.start_and_wait()
    cluster.run("member", "promote", node.name, "--wait", f"{JOB_S}s")


def voters(cluster: Cluster, report: Report) -> None:
    while len(cluster.nodes) < 3:
        join(cluster, report)
    for node in cluster.nodes[1:]:
        promote(cluster, node)
    wait_for("three voters", lambda: len(voting_peers(cluster.first)) == 3)
    erase_and_search(cluster, report, "erasure by three voters")
