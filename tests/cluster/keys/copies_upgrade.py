"""Machines are upgraded long after their servers, or before them: `sync` and mirrors across releases."""
import contextlib
import os
import shutil
import sqlite3

from kit.backups import backup, launch
from kit.commands import command
from kit.copies import Copies
from kit.fixtures import extract, fixtures, record_of, start_at_its_time, unpack
from kit.harness import ROOT, Sandbox, check, tool, wait_for, wait_leader
from kit.keys import Model, trim, try_put
from kit.node_library import need_library
from kit.nodes import feature_level, wait_level
from kit.releases import LEVEL, OLDER, older_node
from kit.shell import same
from kit.sync import PREFIX, Target, files_at, put_files
from kit.sync_tables import read_tables


def wait_reports(node: tool.Node, id: int) -> None:
    command(node, "rollout", str(id), "--consumers", "copy.*", "--expect", "4", "--wait", "30s")


def roll_out(copies: Copies, model: Model, node: tool.Node, files: dict[str, bytes | None]) -> None:
    id = put_files(model, node, files)
    copies.wait_files(files_at(model))
    wait_reports(node, id)


def start_release(sandbox: Sandbox) -> tuple[tool.Node, Model, list[str]]:
    need_library()
    node = older_node(sandbox)
    wait_level(node)
    return node, Model(), [node.places()["api"]]


def test_earlier_copies_follow_an_upgrade_a_trim_and_a_restore(sandbox: Sandbox) -> None:
    node, model, endpoints = start_release(sandbox)
    copies = Copies(sandbox, OLDER, endpoints)
    roll_out(copies, model, node, {"a": b"1", "b": b"2" * 3000, "c": b"3"})
    node.stop()
    node.start()
    wait_for("the newest feature level", lambda: feature_level(node) == LEVEL)
    roll_out(copies, model, node, {"a": None, "d": b"4"})
    copies.stop()
    put_files(model, node, {"c": None})
    saved_id, saved = put_files(model, node, {"e": b"5"}), os.path.join(sandbox.dir, "backup")
    trim(node)
    check(backup(node, saved)[0] == 0, "the backup failed")
    copies = Copies(sandbox, OLDER, endpoints)
    roll_out(copies, model, node, {"b": None, "lost": b"6"})
    node.stop()
    shutil.rmtree(node.data)
    sandbox.clusters[0].write_config(node, [])
    launch(sandbox, node, "--restore", saved)
    del model.changes[saved_id:]
    copies.wait_files(files_at(model))
    roll_out(copies, model, node, {"f": b"7"})


def test_copies_are_upgraded_before_their_servers(sandbox: Sandbox) -> None:
    node, model, endpoints = start_release(sandbox)
    for checkout, files in ((OLDER, {"a": b"1", "b": b"2" * 3000}), (ROOT, {"a": None, "c": b"3"})):
        copies = Copies(sandbox, checkout, endpoints)
        roll_out(copies, model, node, files)
        copies.stop()


def test_the_copies_of_every_release_open_and_continue(sandbox: Sandbox) -> None:
    need_library()
    for archive in fixtures("copies"):
        record, node = record_of(archive), unpack(sandbox, archive)[1]
        files = {name: text.encode() for name, text in record["files"].items()}
        directory = extract(sandbox, archive, "copies")
        unchanged = os.path.join(directory, "tree", "large")
        inode = os.stat(unchanged).st_ino
        copies = Copies(sandbox, ROOT, [node.places()["api"]])
        copies.wait_files(files)  # the node is not running yet
        start_at_its_time(node, record)
        wait_leader([node])
        done = try_put(node, {"changes": [{"key": PREFIX + "new", "data": b"1"},
                                          {"key": PREFIX + "version", "delete": True}]})
        del files["version"]
        copies.wait_files(dict(files, new=b"1"))
        wait_reports(node, done["last_id"])
        check(os.stat(unchanged).st_ino == inode, "sync wrote an unchanged file again")
        copies.stop()


def test_the_tables_of_every_release_continue(sandbox: Sandbox) -> None:
    """Without the stored pattern, the table would be named `acme`."""
    for archive in fixtures("tables"):
        node = unpack(sandbox, archive)[1]
        target = Target(sandbox, node, "shop.db", True, extract(sandbox, archive, "tables"))
        start_at_its_time(node, record_of(archive))
        wait_leader([node])
        try_put(node, {"changes": [{"key": "shop/acme/price/1", "delete": True},
                                   {"key": "shop/acme/price/3", "data": b'{"id": 3, "eur": 4.25}'}]})
        same(target.once(prefix="shop/"), "")
        with contextlib.closing(sqlite3.connect(target.path)) as db:
            same(read_tables(db), {"price": [{"id": 2, "eur": 2.5}, {"id": 3, "eur": 4.25}]})
            same(db.execute("SELECT * FROM total").fetchall(), [(6.75,)])
            same(db.execute("SELECT name FROM pragma_index_info('by_eur')").fetchall(), [("eur",)])
        node.stop()
