"""The programs that copy the log sync every file and directory that they write, and fail if a sync fails."""
import fnmatch
import itertools
import json
import os
import pathlib
import shutil
from typing import Callable

from kit.checkpoints import CHECKPOINTER, Maker, listed
from kit.commands import CHANGEAGENT, command, execute
from kit.erasure import SHIM
from kit.harness import Sandbox, check, put_until_done
from kit.nodes import cluster_and_leader


def check_syncs(top: pathlib.Path, argv: list[object], patterns: list[str],
                after_failure: Callable[[str], object] = lambda path: None) -> None:
    """Fails each sync below `top` in turn, each time on the files that were there at first, until the program
    succeeds. The synced paths must match `patterns`, in order."""
    note, before = top.with_name("note"), shutil.copytree(top, top.with_name("before"))
    synced: list[str] = []
    for number in itertools.count(1):
        faults = {"FAULT_DIR": str(top), "FAULT_CALL": f"sync:{number}:EIO", "FAULT_NOTE": str(note)}
        done = execute(*map(str, argv), env=dict(os.environ, LD_PRELOAD=SHIM, **faults))
        check((done.returncode != 0) == note.exists(), f"sync {number} of {argv}: {done.returncode}, {done.stderr}")
        if not note.exists():
            break
        synced.append(os.path.relpath(note.read_text().split(" ", 1)[1], top))
        note.unlink()
        after_failure(synced[-1])
        shutil.rmtree(top)
        shutil.copytree(before, top)
    shutil.rmtree(before)
    check(len(synced) == len(patterns) and all(map(fnmatch.fnmatch, synced, patterns)), f"{argv} syncs {synced}")


def test_backups_archives_dumps_and_checkpoints_are_synced_before_they_count(sandbox: Sandbox) -> None:
    cluster, node = cluster_and_leader(sandbox, 1)
    api, top = node.places()["api"], pathlib.Path(sandbox.dir, "out").resolve()
    run = [CHANGEAGENT, "-e", api]
    top.mkdir()
    put_until_done(api, "first")

    def syncs_of_backup(name: str, parent: str) -> list[str]:
        return [f"{name}/state.db", f"{name}/log/*.db", f"{name}/log", parent, f"{name}/MANIFEST.new", name]
    check_syncs(top, [*run, "node", "backup", top / "backup"], syncs_of_backup("backup", "."),
                lambda path: check((top / "backup/MANIFEST").exists() == (path == "backup"), f"complete at {path}"))

    earlier = top / "series/20010101T000000Z"
    shutil.copytree(top / "backup", earlier)
    check_syncs(top, [*run, "node", "backup", top / "series", "--keep", 1],
                [*syncs_of_backup("series/.changeagent-incomplete", "series"), "series"],
                lambda path: check((earlier / "MANIFEST").exists(), f"the earlier backup is gone at {path}"))
    check(not earlier.exists(), "the earlier backup is kept")

    def check_hold(first: int) -> None:
        holders = json.loads(command(node, "holder", "list", "-o", "json"))["holders"]
        check(all(holder["from"] == first for holder in holders), f"the hold has moved: {holders}")
    archive, dump = [*run, "archive", top / "archive", "--hold", "archive"], [*run, "dump", "--file", top / "dump"]
    check_syncs(top, archive, [".", "archive", *["archive/*.dump"] * 2], lambda _: check_hold(1))
    check_syncs(top, dump, ["dump"] * 2)
    put_until_done(api, "second")  # the run before may have been killed before its sync, so that is repeated
    check_syncs(top, archive, ["archive/*.dump"] * 3, lambda _: check_hold(2))

    (top / "store").mkdir()
    maker = Maker(sandbox, cluster.nodes, "maker", str(top / "store"))
    check_syncs(top, [CHECKPOINTER, "--config", maker.config, "--once"], ["store/*/all/.unfinished-*", "store/*/all"],
                lambda path: check(not listed(node), f"the checkpoint is listed at {path}"))
