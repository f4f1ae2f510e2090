"""An erasure meets crashes, changes of the leader, corrupt files, low disks and wrong clocks."""
import json
import os
import pathlib
import re
import shutil
from typing import Any

import msgpack
import pytest
from kit.backups import restored
from kit.clocks import DAY, set_clock, start_with_clock
from kit.commands import CHANGEAGENT, command, command_at, execute
from kit.disks import LOW_MIB, flip, leave_missing, node_on_small_disk, node_with_low_mark, verify, wait_for_flush
from kit.erasure import (Values, erase, finished, leader_first, oldest_segment, order, start_filled, start_with_faults,
                         wait_finished)
from kit.files import write_files
from kit.harness import (PATIENCE_S, Sandbox, ask, check, has_long_form, log_of, long_only, status, wait_for,
                         wait_leader)
from kit.keys import expect
from kit.members import add_node, empty_cluster, member, words_to_add
from kit.nodes import count_rows, counter

# The call at which the nodes are killed, and the beginning of the name of its file.
CRASHES = (
    ("rename:1", "{segment}.index"),  # the segment is sealed
    ("unlink:1", "{segment}.cut"),  # the current values are copied, and the segment has left the log
    ("write:2", "etilqs"),  # VACUUM fills its temporary file
    ("write:20", "state.db-wal"),  # and copies it back
    ("truncate:1", "state.db-wal"),
    ("rename:1", "erased"),
)


def wait_event(node: Any, event: str) -> None:
    wait_for(f"{event} on {node.name}", lambda: f"event={event}" in log_of(node), every=0.1)


def restart_until(node: Any, call: str, name: str, note: pathlib.Path) -> None:
    """The node never gets past this call. It creates `note` when it is there."""
    node.kill()
    after = {"FAULT_AFTER": "erasure_rewrites"} if name == "state.db-wal" else {}  # recovery and flushes use it too
    start_with_faults(node, FAULT_DIR=os.path.join(node.data, name), FAULT_CALL=call + ":STUCK", FAULT_NOTE=str(note),
                      **after)


@has_long_form
def test_current_values_survive_a_crash_at_each_step(sandbox: Sandbox) -> None:
    """A single node is the harder case, because no peer can replace what it loses."""
    nodes, values = start_filled(sandbox, sandbox.times(1, 3))
    for number in range(12):  # more than the cache of SQLite
        values.put(nodes[0], {f"app/large{number}": 1000000})
    segments, ts = {node: oldest_segment(node) for node in nodes}, 0
    for step, (call, name) in enumerate(CRASHES):
        note = pathlib.Path(sandbox.dir, f"step{step}")
        for node in nodes:
            restart_until(node, call, name.format(segment=segments[node]), note)
        ts = ts or order(nodes[0])
        wait_for(f"{call} of {name}", note.exists, every=0.05)
        for node in nodes:
            node.kill()
            check("event=history_erased" not in log_of(node), f"{node.name} has finished before {call} of {name}")
    for _ in range(2):
        for node in nodes:
            node.start()
        wait_finished(nodes, ts)
        values.check_erased(*nodes)
        for node in nodes:
            node.kill()
    for node in nodes:
        check(log_of(node).count("event=history_erased") == 1, "a finished erasure was repeated")
        check(verify(node.data) == 0, f"{node.name} is corrupt")


def test_files_that_crashes_and_repairs_have_left_are_erased(sandbox: Sandbox) -> None:
    (node,), values = start_filled(sandbox, 1)
    segment = oldest_segment(node).name
    names = [f"log/mend/{segment}", f"log/mend/{segment}-wal", f"log/{segment}.damaged", f"log/{segment}-wal.damaged",
             "log/00000000-0123456789abcdef.db.index.tmp", "log/00000007-0123456789abcdef.db-wal",
             "state.damaged/state.db", "ballot.db.damaged-wal", "incoming/state.db.part", "snapshot/state.db",
             "generation-00000003/state.db"]
    write_files(node.data, {name: values.new(100) for name in names} | {"log/notes.txt": "of the operator"})
    erase(node)
    values.check_erased(node)
    check(os.path.exists(os.path.join(node.data, "log/notes.txt")), "a foreign file was deleted")


@long_only
def test_an_erasure_that_was_not_committed_erases_nothing(sandbox: Sandbox) -> None:
    (old, *others), values = start_filled(sandbox, 3)
    before, api = values.old_in(old.data), old.places()["api"]
    born = expect(old, "hello")["born"]
    for node in others:
        node.kill()
    ask(api, "put", 0.05, txid=os.urandom(16), born=born, body=b"\x80", erase=True)
    ask(api, "put", 0.5, txid=os.urandom(16), born=born, body=msgpack.packb({"changes": [{"data": values.new(2000)}]}))
    old.kill()
    sandbox.say(f"{len(values.old_in(old.data)) - len(before)} uncommitted values follow the erasure")
    for node in others:
        node.start()
    values.put(wait_leader(others), {"app/later": 2000})
    old.start()
    values.check_current(old)
    check(not status(old)["processes"]["storage"].get("erasing"), "the erasure was applied")
    expect(old, "get", id=1)
    erase(old)
    values.check_erased(old, *others)


@long_only
def test_a_new_leader_continues_two_erasures(sandbox: Sandbox) -> None:
    (old, *others), values = start_filled(sandbox, 3)
    order(old)
    values.fill(old)
    ts = order(old)
    old.kill()
    wait_finished(others, ts)
    values.check_erased(*others)
    old.start()
    wait_finished([old], ts)
    values.check_erased(old)


@long_only
def test_a_backup_that_ends_with_the_order_is_erased_after_its_restore(sandbox: Sandbox) -> None:
    (node,), values = start_filled(sandbox, 1)
    ts, backup = order(node), os.path.join(sandbox.dir, "backup")
    command(node, "node", "backup", backup)
    node.kill()
    sandbox.say(f"the backup has {len(values.old_in(backup))} old values")
    node = restored(sandbox, empty_cluster(sandbox), backup)
    wait_finished([node], ts)
    values.check_erased(node)


def test_the_rewrite_waits_for_room(sandbox: Sandbox) -> None:
    cluster, low = sandbox.cluster(1, {"storage": {"disk_low_mib": 205}}, start=False), pathlib.Path(sandbox.dir, "low")
    start_with_faults(cluster.nodes[0], FAULT_DIR=cluster.nodes[0].data, FAULT_LOW=str(low))
    node, = leader_first(cluster.nodes)
    values = Values().fill(node)
    low.touch()
    ts = order(node)
    wait_event(node, "erasure_waits")
    check("has not finished erasing" in command(node, "status"), "status does not show the erasure")
    check(not finished(node, ts), "the node has finished without room for the rewrite")
    low.unlink()
    wait_finished([node], ts)
    values.check_erased(node)


@long_only
def test_a_replica_erases_the_snapshot_of_an_unfinished_node(sandbox: Sandbox) -> None:
    (node,), values = start_filled(sandbox, 1)
    erase(node)
    replica = add_node(sandbox.clusters[0])
    values.fill(node)
    ts = order(node)
    member([node], *words_to_add(replica, "role=replica"))
    wait_event(replica, "snapshot_installed")
    sandbox.say(f"the replica has received {len(values.old_in(replica.data))} old values")
    wait_finished([node, replica], ts)
    values.check_erased(node, replica)


def test_a_node_with_part_of_a_snapshot_has_not_finished(sandbox: Sandbox) -> None:
    """The sender may not have finished. A restored copy of the node stands in for it."""
    (node,), values = start_filled(sandbox, 1)
    earlier, backup = os.path.join(sandbox.dir, "earlier"), os.path.join(sandbox.dir, "backup")
    erase(node)
    command(node, "node", "backup", earlier)
    node.stop()
    sender = restored(sandbox, empty_cluster(sandbox), earlier)
    values.fill(sender)
    command(sender, "node", "backup", backup)
    sender.kill()
    shutil.copytree(backup, os.path.join(node.data, "incoming"), ignore=shutil.ignore_patterns("state.db"))
    node.start()
    expect(node, "head", consistency="linearizable")
    check(not finished(node, 1), "the node has finished")
    values.fill(node).fill(node)  # this makes the snapshot obsolete
    wait_finished([node], 1)


def test_a_corrupt_current_value_is_repaired_before_its_segment_goes(sandbox: Sandbox) -> None:
    nodes, values = start_filled(sandbox, 3)
    node, note = nodes[2], pathlib.Path(sandbox.dir, "sealed")
    segment = oldest_segment(node)
    restart_until(node, "rename:1", f"{segment}.index", note)
    ts = order(nodes[0])
    wait_for("the sealed segment", note.exists, every=0.05)
    node.kill()
    pathlib.Path(f"{segment}.index.tmp").rename(f"{segment}.index")
    found = list(re.finditer(values.current["app/replaced300000"][:12], segment.read_bytes()))
    flip(segment, found[len(found) // 2].start())
    wait_finished(nodes[:2], ts)
    node.start()
    wait_finished(nodes, ts)
    values.check_erased(*nodes)
    sandbox.say(f"{log_of(node).count('event=value_repaired')} values came from a peer")


def salvaged(node: Any) -> dict[str, bytes]:
    rows = map(json.loads, execute(CHANGEAGENT, "salvage", node.data).stdout.splitlines())
    return {row["key"]: row["data"].encode() for row in rows if "key" in row}


def flip_value(directory: pathlib.Path, pattern: str, value: bytes) -> None:
    for path in directory.glob(pattern):
        for found in re.finditer(re.escape(value[:12]), path.read_bytes()):
            flip(path, found.start())


@pytest.mark.parametrize("erases", [False, True])
def test_a_start_keeps_a_state_that_is_ahead_of_a_corrupt_log(sandbox: Sandbox, erases: bool) -> None:
    (node,), values = leader_first(sandbox.cluster(1).nodes), Values()
    values.put(node, {f"app/{number}": 40 for number in range(50)})
    if erases:
        erase(node)
    for key in "app/later", "app/last":
        values.put(node, {key: 40})
    node.stop()
    flip_value(pathlib.Path(node.data, "log"), "*.db*", values.current["app/last"])
    for _ in range(2):
        node.start()
        node.stop()
    check("the state is ahead of the log" in log_of(node), "the log was not truncated")
    check(salvaged(node) == values.current, "a start has lost keys")


def test_salvage_leaves_out_the_kept_state_of_an_abandoned_history(sandbox: Sandbox) -> None:
    (node,), values = leader_first(sandbox.cluster(1).nodes), Values()
    values.put(node, {"app/corrupt": 40})
    for _ in range(9):
        values.put(node, {"app/key": 40})
    node.stop()
    flip_value(pathlib.Path(node.data, "log"), "*.db*", values.current.pop("app/corrupt"))
    node.start()
    node.stop()
    execute(CHANGEAGENT, "node", "force-new-cluster", "--data", node.data, "--yes", code=0)
    node.start()
    values.put(leader_first([node])[0], {"app/key": 40})
    node.stop()
    check(os.path.exists(node.data + "/state.damaged") and salvaged(node) == values.current, "it mixes two histories")


@pytest.mark.parametrize("is_first", [True, False])
def test_a_single_node_reads_its_state_before_it_erases_the_log(sandbox: Sandbox, is_first: bool) -> None:
    """The scrub pauses for a minute after its first pass, so it does not find the corrupt row."""
    (node,), values = leader_first(sandbox.cluster(1).nodes), Values()
    if not is_first:
        erase(node)
    for first in range(0, 12000, 1000):  # more than the cache of SQLite
        values.put(node, {f"app/{number}": 900 for number in range(first, first + 1000)})
    node.restart()
    wait_for("a pass of the scrub", lambda: counter(node, "storage", "scrub_passes"), every=0.1,
             seconds=4 * PATIENCE_S)  # it pauses 15 times as long as it works, also on a busy machine
    flip_value(pathlib.Path(node.data), "state.db", values.current["app/2500"])
    command_at([node], "cluster", "erase-history", "--yes", "--wait", "1ms")
    wait_event(node, "history_erased" if is_first else "state_lost")
    if is_first:
        values.check_current(node)
    node.stop()
    check(salvaged(node) == values.current, "the erasure has deleted the last good copy")


def test_a_new_member_does_not_get_erased_entries_from_memory(sandbox: Sandbox) -> None:
    (node,), values = start_filled(sandbox, 1)
    erase(node)
    replica = add_node(sandbox.clusters[0])
    member([node], *words_to_add(replica, "role=replica"))
    values.check_erased(replica)
    check("event=snapshot_installed" in log_of(replica), "it has received the erased entries")


def test_past_values_that_a_full_disk_gave_up_are_erased(sandbox: Sandbox) -> None:
    settings = {"storage": {"disk_low_mib": 64, "ballast_mib": 0}}
    node, = leader_first([node_on_small_disk(sandbox, settings=settings)])
    values = Values().fill(node)
    erase(node)
    values.put(node, dict.fromkeys(values.current, 40))  # so small that no value waits for room to be copied
    wait_for_flush(node)
    check(count_rows(node, "replaced") > 0, "state.db has no past values")
    leave_missing(node, LOW_MIB - 28)  # the past needs 40 MiB
    ts = order(node)
    wait_event(node, "past_values_lost")
    wait_event(node, "erasure_waits")
    values.check_current(node)
    os.remove(os.path.join(node.data, "of-another-program"))
    wait_finished([node], ts)
    values.check_erased(node)


def test_an_old_snapshot_gives_way_to_the_rewrite(sandbox: Sandbox) -> None:
    node, = leader_first([node_with_low_mark(sandbox)])
    values, backup = Values().fill(node), os.path.join(sandbox.dir, "backup")
    erase(node)
    command(node, "node", "backup", backup)
    write_files(node.data, {"snapshot/as-if-it-were-large": bytes(30 << 20)})
    leave_missing(node, -8)
    erase(node)
    values.check_erased(node)


def test_an_empty_log_is_erased_after_the_clock_was_set_back(sandbox: Sandbox) -> None:
    nodes = sandbox.cluster(1, start=False).nodes
    start_with_clock(nodes[0], DAY)
    node, = leader_first(nodes)
    values = Values()
    values.put_in_vain(node, 2000)
    set_clock(node, 0)
    erase(node)
    check(values.put(node, {"app/first": 40}) == 1, "the first change has another id")
    values.check_erased(node)
