"""Corruption and salvage on a single node whose log is trimmed, and whose outcomes have expired."""
import contextlib
import json
import os
import pathlib
import sqlite3
from typing import Any

from kit.clocks import DAY, set_clock, start_with_clock
from kit.commands import CHANGEAGENT, command, execute
from kit.disks import flip, sealed_files
from kit.harness import Sandbox, ask, check, log_of, run_tool, wait_for, wait_leader
from kit.keys import Model, expect, set_settings, trim, try_put
from kit.nodes import count_rows, has_written, one_node, wait_level
from kit.retention import segments


def query_state(node: Any, sql: str) -> Any:
    with contextlib.closing(sqlite3.connect(f"file:{node.data}/state.db?mode=ro", uri=True)) as state:
        return state.execute(sql).fetchone()[0]


def fill_segment(node: Any) -> None:
    """These puts fail, so that dumps stay small."""
    for _ in range(18):
        reply = try_put(node, {"changes": [{"data": bytes(1000000)}] * 4, "expect": [{"key": "kept", "id": 0}]})
        check(reply.get("error") == "E_PRECONDITION", repr(reply))


def trimmed_node(sandbox: Sandbox) -> tuple[Any, int]:
    """Returns a node whose first segment is deleted, and its last trimmed id."""
    node, model = sandbox.cluster(1, start=False).nodes[0], Model()
    start_with_clock(node, 0)
    wait_level(wait_leader([node]))
    model.put(node, [("kept", bytes(3000))])
    model.put(node, [(f"gone/{number}", bytes(500)) for number in range(200)])
    wait_for("the flush", lambda: has_written(node))
    model.put(node, [(f"gone/{number}", None) for number in range(200)])
    first = segments(node)[0]
    fill_segment(node)
    model.put(node, [("a", b"1")])
    model.put(node, [("a", b"2")])
    first_id = trim(node)
    wait_for("the deletion of a segment", lambda: segments(node)[0] != first)
    return node, first_id - 1


def use_features(sandbox: Sandbox, node: Any) -> None:
    source = pathlib.Path(sandbox.dir, "source")
    source.mkdir()
    points = []
    for number in range(3):
        (source / "main").write_text(str(number) * 3000)
        (source / f"file{number}").write_text("x")
        command(node, "publish", str(source), "app/", "--delete")
        (source / f"file{number}").unlink()
        points.append(expect(node, "head")["id"])
    command(node, "rollback", "app/", "--to", str(points[1]), "--yes")
    command(node, "put", "--key", "lease", "--ttl", "1s", "--tag", "leases", "x")
    wait_for("the expiry", lambda: run_tool(node, "get", "--key", "lease")[0] != 0)
    command(node, "lock", "-e", node.places()["api"], "lock", "--", "true")
    command(node, "delete", "a")


def check_salvage(node: Any, since: int, dumped: str) -> list[Any]:
    done = execute(CHANGEAGENT, "salvage", node.data)
    rows = [json.loads(line) for line in done.stdout.splitlines()]
    check([row for row in rows if not 0 < row.get("id", 0) <= since] ==
          [json.loads(line) for line in dumped.splitlines()], "salvage differs from the dump: " + done.stderr)
    return rows


def test_salvage_of_a_trimmed_log_knows_every_feature(sandbox: Sandbox) -> None:
    node, since = trimmed_node(sandbox)
    set_settings(node, deleted_s=1, min_records=1000)
    use_features(sandbox, node)
    wait_for("forgotten deletions", lambda: count_rows(node, "keys", "tombstones") < 100)
    dumped = command(node, "dump", "--since", str(since))
    node.stop()
    rows = check_salvage(node, since, dumped)
    live = {key for key, row in {row["key"]: row for row in rows}.items() if not row.get("delete")}
    check(live == {"kept", "app/main", "app/file1"}, f"salvage has these keys: {live}")


def test_salvage_takes_ids_from_a_snapshot_that_is_older_than_the_log(sandbox: Sandbox) -> None:
    node, since = trimmed_node(sandbox)
    use_features(sandbox, node)
    check(run_tool(node, "put", "rejected", "--key", "kept", "--if-absent")[0] == 10, "the condition held")
    command(node, "node", "backup", os.path.join(sandbox.dir, "backup"))
    wait_for("the flush", lambda: has_written(node))
    oldest, newest = "SELECT min(first) FROM outcomes", query_state(node, "SELECT max(first) FROM outcomes")
    first = segments(node)[0]
    fill_segment(node)
    command(node, "put", "x")
    dumped = command(node, "dump", "--since", str(since))
    trim(node)
    wait_for("the deletion of a segment", lambda: segments(node)[0] != first)
    fill_segment(node)  # the next seal removes the saved runs of the deleted segment
    wait_for("a sealed file", lambda: any(os.path.basename(first) not in path for path in sealed_files(node)))
    set_clock(node, 9 * DAY)
    wait_for("expired outcomes", lambda: run_tool(node, "put", "x")[0] == 0 and query_state(node, oldest) > newest)
    dumped += command(node, "dump", "--since", str(since + dumped.count("\n")))
    node.stop()
    done = execute(CHANGEAGENT, "salvage", node.data)
    found, wanted = ([dict(json.loads(line), hash="") for line in text.splitlines()] for text in (done.stdout, dumped))
    check([row for row in found if not 0 < row.get("id", 0) <= since] == wanted, "salvage differs: " + done.stderr)


def test_the_file_that_a_repair_has_kept_is_trimmed_with_its_segment(sandbox: Sandbox) -> None:
    node, model = one_node(sandbox), Model()
    model.put(node, [("kept", b"1")])
    fill_segment(node)
    sealed = wait_for("a sealed file", lambda: sealed_files(node))[0]
    pathlib.Path(sealed + ".damaged").touch()
    model.put(node, [("kept", b"2")])
    trim(node)
    wait_for("the deletion of the segment", lambda: not os.path.exists(sealed))
    check(not os.path.exists(sealed + ".damaged"), "the corrupt file remains")


def test_an_old_index_is_rebuilt(sandbox: Sandbox) -> None:
    node, since = trimmed_node(sandbox)
    use_features(sandbox, node)
    fill_segment(node)
    index = pathlib.Path(wait_for("a sealed file", lambda: sealed_files(node))[0] + ".index")
    oldest = "SELECT min(first) FROM outcomes"
    first = query_state(node, oldest)
    set_clock(node, 9 * DAY)
    wait_for("expired outcomes", lambda: run_tool(node, "put", "x")[0] == 0 and query_state(node, oldest) > first)
    dumped = command(node, "dump", "--since", str(since))
    one_hash = bytes.fromhex(json.loads(dumped.splitlines()[3])["hash"])

    def is_repaired() -> bool:
        ask(node.places()["api"], "get", id=since + 4)  # a failed read starts the scrub
        check("event=state_lost" not in log_of(node), "the node gave up its state")
        return bool(index.exists() and one_hash in index.read_bytes() and index.read_bytes().startswith(b"SQLite"))

    for damage in (lambda: flip(index, index.read_bytes().index(one_hash)), lambda: flip(index, 0), index.unlink):
        node.stop()
        damage()
        if not index.exists():
            check_salvage(node, since, dumped)
        start_with_clock(node, 9 * DAY)
        wait_for("the repair", is_repaired)
        check(command(node, "dump", "--since", str(since)) == dumped, "the log differs")
