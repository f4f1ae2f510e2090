"""There is a way out of a low disk, whatever holds the space, and a lost past value affects only its key."""
import contextlib
import os
import sqlite3
from typing import Any

from kit.commands import command
from kit.disks import (LOW_MIB, MIB, leave_missing, make_low, node_with_low_mark, take_space, verify, wait_for_flush,
                       wait_for_room, write_large)
from kit.harness import Sandbox, check, log_of, put, run_tool, wait_for, wait_leader
from kit.keys import Model, purge, request, scan_at, set_settings, try_put
from kit.nodes import one_node
from kit.retention import segments


def check_only_large_values_are_lost(node: Any, model: Model, point: int) -> None:
    found = scan_at(node, prefix="small/", id=point)
    check(found == (point, model.state(point, "small/")), "the past of other keys: %.300r" % (found,))
    failed, state = scan_at(node, prefix="large/", id=point)
    check(state is None and failed["error"] == "E_TRUNCATED", "a lost value was not reported")
    check(scan_at(node, prefix="large/", id=failed["earliest_id"])[1] == {}, "the earliest point is not served")


def trimmed_values(node: Any, large: int) -> tuple[Model, int]:
    """Moves 70 MB of current values to state.db, `large` of them under large/. Returns the newest id too."""
    model = Model()
    model.put(node, [("small/old", bytes(60000)), ("small/other", bytes(60000))])
    write_large(node, model, "large/", large)
    write_large(node, model, "stays/", 70 - large)
    return model, purge(node, model)


def test_keys_expire_on_a_low_disk(sandbox: Sandbox) -> None:
    node = node_with_low_mark(sandbox)
    reply = try_put(node, {"changes": [{"key": "a", "data": b"1", "headers": {"changeagent-ttl": "3"}}]})
    check(reply["verb"] == "put_done", "%r" % reply)
    node.kill()
    leave_missing(node, 50)
    node.start()
    wait_for("the expiry", lambda: request(node, "get", key="a").get("error") == "E_NOT_FOUND")
    check(put(node.places()["api"], "data").get("error") == "E_NOSPACE", "a write was accepted")


def test_deleting_some_current_values_ends_a_low_disk(sandbox: Sandbox) -> None:
    node = node_with_low_mark(sandbox)
    model, point = trimmed_values(node, 28)
    model.put(node, [("small/old", b"2"), ("small/new", b"1")])
    set_settings(node, max_bytes=64 * MIB)
    make_low(node, 15)
    advice = run_tool(node, "doctor")[1]
    command(node, "delete", "--prefix", "large/", "--yes")
    check("changeagent delete" in advice and "max_bytes" not in advice, advice)
    wait_for_room(node)
    check_only_large_values_are_lost(node, model, point)


def test_past_values_give_way_on_a_low_disk(sandbox: Sandbox) -> None:
    node, model = node_with_low_mark(sandbox), Model()
    model.put(node, [("small/old", b"1")])
    write_large(node, model, "large/", 70)
    point = len(model.changes)
    command(node, "holder", "set", "h", "--from", str(point + 1), "--for", "1h")
    model.put(node, [("large/%d" % number, None) for number in range(35)] + [("small/old", b"2")])
    set_settings(node, min_records=1)
    wait_for("the deletion of the log file", lambda: len(segments(node)) == 1)
    model.put(node, [("large/%d" % number, None) for number in range(35, 70)] + [("small/new", b"1")])
    take_space(node, 45)  # more than either table of past values has
    wait_for_room(node)
    check_only_large_values_are_lost(node, model, point)
    node.kill()
    check(verify(node.data) == 0, "verify finds corruption")
    node.start()
    check_only_large_values_are_lost(node, model, point)


def test_a_held_log_is_trimmed_on_a_low_disk(sandbox: Sandbox) -> None:
    node, model = node_with_low_mark(sandbox), Model()
    command(node, "holder", "set", "h", "--from", "1", "--for", "1h")
    model.put(node, [("small/old", b"1")])
    write_large(node, model, "large/", 70)
    point = len(model.changes)
    model.put(node, [("small/old", b"2"), ("small/new", b"1")])
    make_low(node, 30)
    command(node, "delete", "--prefix", "large/", "--yes")
    wait_for_flush(node)
    set_settings(node, max_bytes=64 * MIB)
    wait_for_room(node)
    check_only_large_values_are_lost(node, model, point)


def test_a_trim_that_runs_out_of_space_leaves_room_for_deletions(sandbox: Sandbox) -> None:
    node, model = node_with_low_mark(sandbox), Model()
    write_large(node, model, "large/", 70)
    make_low(node, LOW_MIB - 50)
    set_settings(node, max_bytes=64 * MIB)
    wait_for("the release of the ballast", lambda: "event=ballast_released" in log_of(node))
    wait_for("the trim to use it", lambda: os.path.getsize(os.path.join(node.data, "state.db")) > 20 * MIB)
    command(node, "delete", "--prefix", "large/", "--yes")
    wait_for("the deletion of the log file", lambda: len(segments(node)) == 1)


def test_a_state_file_without_auto_vacuum_shrinks_on_a_low_disk(sandbox: Sandbox) -> None:
    node, model = node_with_low_mark(sandbox), Model()
    model.put(node, [("a", b"1"), ("b", bytes(5000)), ("c", b"1")])
    point = model.put(node, [("c", None)])
    node.stop()
    with contextlib.closing(sqlite3.connect(os.path.join(node.data, "state.db"), isolation_level=None)) as state:
        state.executescript("PRAGMA auto_vacuum = NONE; VACUUM; CREATE TABLE t AS SELECT zeroblob(40000000);"
                            "DROP TABLE t")
    node.start()
    wait_leader([node])
    take_space(node, 20)
    wait_for_room(node)
    check(scan_at(node, id=point) == (point, model.state()), "the keys differ")
    node.kill()
    check(verify(node.data) == 0, "verify finds corruption")
    with contextlib.closing(sqlite3.connect(os.path.join(node.data, "state.db"))) as state:
        check(state.execute("SELECT rowid FROM tombstones").fetchall() == [(point,)], "the rewrite changed a rowid")


def test_a_rollback_does_not_need_the_lost_values_of_other_keys(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    model, _ = trimmed_values(node, 70)
    model.fill_segment(node)  # the last values are in the second log file
    point = purge(node, model)
    model.put(node, [("small/new", b"1"), ("small/old", b"2"), ("small/other", None)] +
              [("large/%d" % number, None) for number in range(70)])
    wait_for_flush(node)
    command(node, "rollback", "small/", "--to", str(point), "--yes")
    check_only_large_values_are_lost(node, model, point)
