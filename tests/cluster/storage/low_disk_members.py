"""Space that a node must return by itself, and low disks in a cluster of three."""
import os
import shutil
from typing import Any

from kit.commands import command
from kit.disks import LOW_MIB, MIB, make_low, node_with_low_mark, take_space, wait_for_room, write_large
from kit.harness import Sandbox, check, log_of, put, put_until_done, wait_for, wait_leader
from kit.keys import Model, scan_at, set_settings, trim
from kit.nodes import count_rows, wait_level


def start_three(sandbox: Sandbox) -> list[Any]:
    """Returns the nodes, each on a small disk, with the leader first."""
    cluster = sandbox.cluster(3, {"storage": {"disk_low_mib": LOW_MIB, "ballast_mib": 16}}, start=False)
    for node in cluster.nodes:
        os.rename(node.data, node.data + ".new")
        sandbox.mount_tmpfs(node.data, "480m")
        shutil.copytree(node.data + ".new", node.data, dirs_exist_ok=True)
    cluster.up()
    leader = wait_level(wait_leader(cluster.nodes))
    return sorted(cluster.nodes, key=lambda node: node is not leader)


def test_deletions_through_a_follower_end_three_low_disks(sandbox: Sandbox) -> None:
    nodes, model = start_three(sandbox), Model()
    write_large(nodes[0], model, "large/", 70)
    take_space(nodes[2], 30)
    model.put(nodes[2], [("small", b"1")], tags=["t"])
    for node in nodes[:2]:
        take_space(node, 30)
    wait_for("a rejected put", lambda: (put(nodes[1].places()["api"], "x") or {}).get("error") == "E_NOSPACE")
    command(nodes[1], "delete", "--prefix", "large/", "--yes")
    set_settings(nodes[1], max_bytes=64 * MIB)
    for node in nodes:
        wait_for_room(node)
        point = put_until_done(node.places()["api"], "x")["id"]
        check(scan_at(node, id=point)[1] == {"small": b"1"}, "the keys differ")


def test_tags_are_forgotten_while_puts_are_rejected(sandbox: Sandbox) -> None:
    node, model = node_with_low_mark(sandbox), Model()
    for tag in "a", "b", "kept":
        model.put(node, [("", b"1")], tags=[tag])
    trim(node)
    make_low(node, 30)
    set_settings(node, tags_s=1)
    wait_for("the rows to go", lambda: count_rows(node, "tags") == 1)


def test_an_abandoned_incoming_snapshot_is_removed(sandbox: Sandbox) -> None:
    node = wait_leader(sandbox.cluster(1).nodes)
    backup, incoming = os.path.join(sandbox.dir, "backup"), os.path.join(node.data, "incoming")
    put_until_done(node.places()["api"], "x")
    command(node, "node", "backup", backup)
    put_until_done(node.places()["api"], "y")
    node.stop()
    shutil.copytree(backup, incoming, ignore=shutil.ignore_patterns("state.db"))
    node.start()
    wait_for("the removal", lambda: not os.path.exists(incoming))
    check("event=snapshot_resumed" in log_of(node), "the files were not those of a transfer")


def test_the_snapshot_of_a_backup_gives_way_on_a_low_disk(sandbox: Sandbox) -> None:
    node = node_with_low_mark(sandbox)
    write_large(node, Model(), "large/", 30)
    command(node, "node", "backup", os.path.join(sandbox.dir, "backup"))
    take_space(node, 10)
    wait_for_room(node)
