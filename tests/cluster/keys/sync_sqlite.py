"""`changeagent sync --sqlite`: the tables, and the readers of the file."""
import contextlib
import os
import shutil
import sqlite3
import subprocess
import sys

from kit.files import text_of
from kit.harness import check, wait_for
from kit.keys import expect, node_and_model, try_put
from kit.nodes import wait_level
from kit.sync import Target, files_at, put_files

READER = """import sqlite3, sys
print(sqlite3.connect(sys.argv[1], timeout=60).execute("SELECT count(*) FROM changes").fetchone()[0])"""


def query(path, sql):
    with contextlib.closing(sqlite3.connect(path, timeout=60, isolation_level=None)) as db:
        return db.execute(sql).fetchall()


def count_without_write_permission(target):
    """Root reads as another user, and any other user takes its own permissions away."""
    is_root = os.geteuid() == 0
    os.chmod(target.sandbox.dir, 0o755)
    os.chmod(target.parent, 0o555)
    os.chmod(target.path, 0o644 if is_root else 0o444)
    done = subprocess.run([sys.executable, "-c", READER, target.path], capture_output=True, text=True, check=False,
                          timeout=100, cwd="/", **({"user": 65534, "group": 65534} if is_root else {}))
    os.chmod(target.parent, 0o755)
    os.chmod(target.path, 0o644)
    check(done.returncode == 0, done.stderr)
    return int(done.stdout)


def test_sync_writes_the_tables_of_a_checkpoint(sandbox):
    _, node, _ = node_and_model(sandbox)
    target = Target(sandbox, node, "flags.db", sqlite=True)
    ts = try_put(node, {"changes": [
        {"key": "app/../text", "data": b"on", "type": 7, "tags": ["t"], "headers": {"h": "v"}, "ctype": "text/plain"},
        {"key": "app/binary", "data": b"\0\xff"}, {"key": "other", "data": b""}]})["ts"]
    target.once(umask=0o077)
    rows = query(target.path, "SELECT * FROM changes")
    check(rows == [(1, "app/../text", ts, 7, '["t"]', '{"h":"v"}', "text/plain", None, "on"),
                   (2, "app/binary", ts, 0, "[]", None, None, None, b"\0\xff")], "%r" % rows)
    about, cursor = dict(query(target.path, "SELECT * FROM about")), expect(node, "head")["cursor"]
    _, cluster, history, _, hash = cursor.split(".")
    check(about == {"cluster": cluster, "history": history, "scope": "*", "prefix": "app/", "id": 3, "ts": ts,
                    "hash": hash, "cursor": cursor, "rows": 2, "checksum": about["checksum"],
                    "secure_delete": cursor}, "%r" % about)
    check("INDEX" in query(target.path, "EXPLAIN QUERY PLAN SELECT data FROM changes WHERE key = 'x'")[0][3], "index")
    check(os.stat(target.path).st_mode & 0o777 == 0o644, "the umask was applied")
    target.once("--mode", "0640", prefix="other")
    check(query(target.path, "SELECT key FROM changes") == [("other",)], "keys of the old prefix are left")
    check(os.stat(target.path).st_mode & 0o777 == 0o640, "--mode was not applied")
    target.once("--reload", "true", code=2)

    target.node = node_and_model(sandbox)[1]
    check("restore a backup. To start over" in target.once(code=1, prefix="other"), "another cluster is accepted")
    os.unlink(target.path)
    query(target.path, "CREATE TABLE mine (a)")
    check("not created by sync" in target.once(code=1), "a foreign database is accepted")
    check(query(target.path, "SELECT name FROM sqlite_master") == [("mine",)], "a foreign database was changed")


def test_sync_names_the_cause_if_the_file_is_not_as_it_has_left_it(sandbox):
    _, node, _ = node_and_model(sandbox)
    target = Target(sandbox, node, "flags.db", sqlite=True)
    target.once()
    for edit, cause in ("PRAGMA user_version = 7", "user_version 7"), ("DELETE FROM about", "not created by sync"):
        query(target.path, edit)
        check(cause in target.once(code=1), "the error after %r" % edit)


def test_sync_serves_readers_without_write_permission_and_waits_for_a_slow_one(sandbox):
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1"})
    target = Target(sandbox, node, "flags.db", sqlite=True).start()
    target.wait_files(files_at(model))
    check("another sync" in target.once(code=1), "a second sync runs")
    with contextlib.closing(sqlite3.connect(target.path, timeout=60)) as slow:
        slow.execute("BEGIN")
        slow.execute("SELECT * FROM changes").fetchall()
        put_files(model, node, {"b": b"2"})
        target.wait_log("waiting for a reader")
        check(count_without_write_permission(target) == 1, "the state has changed under a reader")
    target.wait_files(files_at(model))
    target.kill()
    check(target.files() and count_without_write_permission(target) == 2, "it needs a running sync")
    put_files(model, node, {"a": None, "b": None})
    target.once()
    check(count_without_write_permission(target) == 0, "the keys are left")


def test_a_start_undoes_edits_of_the_rows(sandbox):
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1", "b": b"2"})
    target = Target(sandbox, node, "flags.db", sqlite=True)
    target.once()
    rows = query(target.path, "SELECT * FROM changes")
    for edits in (["UPDATE changes SET data = '3' WHERE id = 1"], ["UPDATE changes SET data = CAST(data AS BLOB)"],
                  ["DELETE FROM changes"], ["INSERT INTO changes (key, ts, type, tags) VALUES ('app/c', 0, 0, '[]')"],
                  ["DELETE FROM about WHERE name = 'checksum'", "DELETE FROM changes WHERE id = 2"]):
        for edit in edits:
            query(target.path, edit)
        said = target.once()
        check(query(target.path, "SELECT * FROM changes") == rows, "%r stays" % edits)
        check(("was edited" in said) == (len(edits) == 1) and "edited" not in target.once(), said)
    query(target.path, "DELETE FROM changes")
    target.node = node_and_model(sandbox)[1]
    check("To start over" in target.once(code=1), "an edit lets it accept another cluster")


def test_edits_of_the_rows_are_reported_until_the_next_change(sandbox):
    _, node, model = node_and_model(sandbox)
    target = Target(sandbox, wait_level(node), "flags.db", sqlite=True).start("--consumer", "edge.1")

    def details():
        return [row.get("detail") for row in expect(node, "consumer_page")["consumers"]]
    for files in {"a": b"1", "b": b"2", "c": b""}, {"a": b"3", "c": None}:
        put_files(model, node, files)
        target.wait_files(files_at(model))
    query(target.path, "CREATE TABLE mine (a)")
    target.stop()
    check("edited" not in text_of(target.log) + target.once(), "its own writes or another table count as edits")
    target.start("--consumer", "edge.1")
    put_files(model, node, {"d": b"4"})
    target.wait_files(files_at(model))
    query(target.path, "UPDATE changes SET data = 'edit' WHERE key = 'app/b'")
    wait_for("the report", lambda: details() == ["the table changes"])
    put_files(model, node, {"a": b"5"})
    target.wait_files(files_at(model))
    wait_for("the end of the report", lambda: not any(details()))
    check(query(target.path, "SELECT * FROM mine") == [], "the table of the application is changed")


def test_a_repair_downloads_the_keys_once(sandbox):
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1", "b": b"2"})
    target = Target(sandbox, node, "flags.db", sqlite=True)
    target.once()
    query(target.path, "UPDATE changes SET data = 'edit'")
    target.start().wait_files(files_at(model))
    query(target.path, "CREATE TABLE written (key)")
    query(target.path, "CREATE TRIGGER note AFTER INSERT ON changes BEGIN INSERT INTO written VALUES (new.key); END")
    put_files(model, node, {"c": b"3"})
    target.wait_files(files_at(model))
    check(query(target.path, "SELECT key FROM written") == [("app/c",)], "a change after the repair fetches all keys")


def test_an_edited_copy_that_replaces_the_file_is_repaired(sandbox):
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1", "b": b"2"})
    target = Target(sandbox, node, "flags.db", sqlite=True)
    target.once()
    query(shutil.copy(target.path, sandbox.dir + "/copy"), "UPDATE changes SET data = 'edit' WHERE key = 'app/b'")
    target.start()
    put_files(model, node, {"a": b"3"})
    target.wait_files(files_at(model))
    os.replace(sandbox.dir + "/copy", target.path)
    put_files(model, node, {"a": b"4"})
    target.wait_files(files_at(model))


def test_edits_are_reported_if_an_earlier_release_has_left_an_empty_table(sandbox):
    _, node, model = node_and_model(sandbox)
    target = Target(sandbox, node, "flags.db", sqlite=True)
    target.once()
    query(target.path, "DELETE FROM about WHERE name = 'checksum'")
    target.start()
    put_files(model, node, {"a": b"1"})
    target.wait_files(files_at(model))
    query(target.path, "DELETE FROM changes")
    target.wait_log("was edited")
