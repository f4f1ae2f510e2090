"""Large values are corrupt on the leader, in a segment that the other servers have deleted."""
import os
import pathlib
import re
from typing import Any

from kit.commands import CHANGEAGENT, execute
from kit.disks import flip, sealed_files, verify
from kit.harness import Sandbox, check, log_of, run_tool, wait_for, wait_leader
from kit.keys import Model, check_values, trim
from kit.members import add_node, words_to_add
from kit.nodes import wait_level


def corrupt(path: pathlib.Path, value: bytes) -> None:
    """A page can end inside the value, and a free page can contain a copy of it."""
    content = path.read_bytes()
    for part in value[1000:1016], value[1100:1116]:
        for found in re.finditer(re.escape(part), content):
            flip(path, found.start())


def check_newcomer(cluster: Any, leader: Any, model: Model) -> None:
    newcomer = add_node(cluster)
    check(run_tool(leader, "member", *words_to_add(newcomer), "--block", "35000")[0] == 0, "the node is not added")
    for node in cluster.nodes:
        check_values(node, model.state())


def fill(sandbox: Sandbox, count: int) -> tuple[Any, Any, Model, pathlib.Path]:
    """Returns a cluster, its leader, its content, and the leader's sealed segment."""
    cluster, model = sandbox.cluster(count), Model()
    leader = wait_level(wait_leader(cluster.nodes))
    for key, size in ("a", 3000), ("b", 3000), ("c", 1 << 20):
        model.put(leader, [(key, os.urandom(size))])
    model.fill_segment(leader)
    for _ in range(2):
        model.put(leader, [("last", b"x")])
    wait_for("sealed files", lambda: all(sealed_files(node) for node in cluster.nodes))
    return cluster, leader, model, pathlib.Path(sealed_files(leader)[0])


def test_a_snapshot_with_a_corrupt_trimmed_file_is_replaced(sandbox: Sandbox) -> None:
    cluster, leader, model, path = fill(sandbox, 1)
    check(run_tool(leader, "node", "backup", os.path.join(sandbox.dir, "backup"))[0] == 0, "the backup failed")
    trim(leader)
    wait_for("the deletion of the segment", lambda: not path.exists())
    corrupt(pathlib.Path(leader.data, "snapshot", "log", path.name), model.state()["a"])
    check_newcomer(cluster, leader, model)


def test_corrupt_values_are_fetched_from_a_server_that_has_trimmed_them(sandbox: Sandbox) -> None:
    cluster, leader, model, path = fill(sandbox, 2)
    other = next(node for node in cluster.nodes if node is not leader)
    for key in "ac":
        corrupt(path, model.state()[key])

    backup, endpoints = os.path.join(sandbox.dir, "backup"), ",".join(node.places()["api"] for node in (leader, other))
    done = execute(CHANGEAGENT, "node", "backup", backup, "-e", endpoints)
    trim(leader)
    wait_for("the deletion of the corrupt segment", lambda: not path.exists())
    sandbox.say(f"{log_of(leader).count('event=value_repaired')} values came from state.db")
    check(done.returncode == 0 and verify(backup) == 0, "the backup failed: " + done.stderr)
    check_newcomer(cluster, leader, model)
    check(not list(path.parent.glob("mend/*")), "the repair has left its file")
