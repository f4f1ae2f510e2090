"""The files of `sync` and of mirrors keep no private value that was replaced or deleted."""
import contextlib
import json
import os
import sqlite3
import subprocess
import sys
from pathlib import Path
from typing import Any

from kit.disks import Filler
from kit.files import write_files
from kit.fixtures import Case
from kit.harness import PATIENCE_S, ROOT, check, wait_for
from kit.node_library import NODE_LIBRARY, need_library
from kit.shell import Shell, publish, same
from kit.sync import Target

PRIVATE = ("--header", "changeagent-private=true")
WARNING = "old values are not erased yet"


def files_with(root: str, text: str) -> list[str]:
    """Another process reads them, because closing a file would release the SQLite locks of this one."""
    return subprocess.run(["grep", "-rlsF", text, root], capture_output=True, text=True, check=False).stdout.split()


def wait_stored(roots: list[str], text: str) -> None:
    wait_for("%s in %s" % (text, roots), lambda: all(files_with(root, text) for root in roots), every=0.1)


def wait_erased(roots: list[str], text: str) -> None:
    wait_for("the erasure of %s in %s" % (text, roots),
             lambda: not any(files_with(root, text) for root in roots), every=0.1)


def delete(shell: Shell, key: str) -> None:
    shell.write({"key": key, "delete": True})


def wal_target(shell: Shell) -> Target:
    target = Target(shell.sandbox, shell.node, "wal.db", True)
    target.once()
    with contextlib.closing(sqlite3.connect(target.path)) as db:
        db.execute("PRAGMA journal_mode = WAL")
    return target


def leave_in_free_pages(path: str, text: str) -> None:
    """SQLite leaves such bytes by itself, but seldom if it was built with secure_delete."""
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript("PRAGMA secure_delete = OFF; PRAGMA auto_vacuum = INCREMENTAL;"
                         "CREATE TABLE old AS SELECT '%s' AS data; DROP TABLE old" % (text * 20000))
    check(files_with(path, text), "nothing is left in " + path)


def start_mirror(sandbox: Any, node: Any, language: str) -> Any:
    """Its file is in the directory with the name of the language."""
    root, programs = Path(sandbox.dir, language), os.path.join(ROOT, "tests", "combinations")
    root.mkdir(exist_ok=True)
    argv = ([sys.executable, programs + "/mirror.py"] if language == "python" else
            ["node", programs + "/mirror.mjs", NODE_LIBRARY])
    options = {"endpoints": [node.places()["api"]], "credentials": None,
               "mirror": {"prefix": "app/", "file": str(root / "cache")}}
    return sandbox.run([*argv, json.dumps(options)], stdout=subprocess.DEVNULL,
                       env=dict(os.environ, PYTHONPATH=ROOT + "/client/python"))


def test_machines_erase_replaced_and_deleted_private_values(sandbox: Any) -> None:
    need_library()
    shell = Shell(sandbox)
    shell.put("app/plain", "current")
    targets = [Target(sandbox, shell.node, "live").start("--keep-old", "1s"),
               Target(sandbox, shell.node, "journal.db", True).start(), wal_target(shell).start()]
    for language in ["python", "node"] * 2:
        start_mirror(sandbox, shell.node, language)
    roots = [target.parent for target in targets] + [sandbox.dir + "/python", sandbox.dir + "/node"]
    wait_stored(roots, "current")
    for turn, (repeats, flags) in enumerate([(1, ()), (300, PRIVATE), (2, PRIVATE)], 1):
        shell.put("app/key", "hunter%d" % turn * repeats, *flags)
        wait_stored(roots, "hunter%d" % turn)
        wait_erased(roots, "hunter%d" % (turn - 1))
    delete(shell, "app/key")
    wait_erased(roots, "hunter")
    wait_stored(roots, "current")
    for target in targets:
        target.wait_files({"plain": b"current"})


def test_sync_erases_split_files_and_aborted_releases(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"key": "hunter1\n" * 300000})
    publish(shell, source, "app/", "--private", "key", "--large")
    target = Target(sandbox, shell.node, "live").start(
        "--keep-old", "1s", "--consumer", "edge.1", "--health", '! grep -q hunter2 "$CHANGEAGENT_DIR/key"')
    target.wait_log("switched")
    publish(shell, write_files(source, {"key": "current"}), "app/")
    target.wait_files({"key": b"current"})
    wait_erased([target.parent], "hunter")
    write_files(source, {"key": "hunter2"})
    sandbox.run([*shell.argv, "publish", str(source), "app/", "--stages", "100%", "--bake", "1s", "--expect", "1"])
    target.wait_log("reverted")
    wait_erased([target.parent], "hunter")
    target.wait_files({"key": b"current"})


def test_sync_keeps_no_old_value_in_unlinked_files(sandbox: Any) -> None:
    shell = Shell(sandbox)
    secret = "".join("hunter%d\n" % line for line in range(300000))
    source = write_files(sandbox.dir + "/source", {"key": secret})
    target = Target(sandbox, shell.node, "live").start("--keep-old", "1s")
    target.wait_log("switched")
    publish(shell, source, "app/", "--private", "key", "--large")
    target.wait_files({"key": secret.encode()})
    publish(shell, write_files(source, {"key": "current"}), "app/")
    target.wait_files({"key": b"current"})
    wait_erased([target.parent], "hunter")
    open_files = [str(path) for path in Path("/proc/%d/fd" % target.process.pid).iterdir() if path.is_file()]
    same([os.readlink(path) for path in open_files if files_with(path, "hunter")], [])


def check_slow_reader(sandbox: Any, is_killed: bool) -> None:
    shell = Shell(sandbox)
    shell.put("app/key", "hunter1", *PRIVATE)
    target = wal_target(shell)
    leave_in_free_pages(target.path, "hunter0")
    with contextlib.closing(sqlite3.connect(target.path)) as reader:
        reader.executescript("BEGIN; SELECT * FROM changes")
        shell.put("app/key", "current", *PRIVATE)
        target.start().wait_log(WARNING)
        shell.put("app/plain", "later")
        target.wait_files({"key": b"current", "plain": b"later"})
        check(files_with(target.parent, "hunter1"), "the reader has lost its value")
        if is_killed:
            target.kill()
        reader.rollback()
        if is_killed:
            target.start()
        wait_erased([target.parent], "hunter")
    target.wait_files({"key": b"current", "plain": b"later"})


def test_a_slow_reader_only_delays_the_erasure(sandbox: Any) -> None:
    check_slow_reader(sandbox, is_killed=False)


def test_sync_erases_after_a_kill_between_the_commit_and_the_rewrite(sandbox: Any) -> None:
    check_slow_reader(sandbox, is_killed=True)


def test_sync_continues_without_room_for_the_erasure(sandbox: Any) -> None:
    shell, disk = Shell(sandbox), sandbox.dir + "/disk"
    os.umask(0o022)
    sandbox.mount_tmpfs(disk, "8m")
    shell.put("app/large", "x" * 900000)
    shell.put("app/key", "hunter1", *PRIVATE)
    target, filler = Target(sandbox, shell.node, "keys.db", True, disk), Filler(disk)
    target.once()
    leave_in_free_pages(target.path, "hunter0")
    filler.fill()
    os.truncate(filler.path, os.path.getsize(filler.path) - 300000)
    delete(shell, "app/key")
    target.start().wait_log(WARNING)
    shell.put("app/plain", "later")
    target.wait_files({"large": b"x" * 900000, "plain": b"later"})
    same(os.stat(target.path).st_mode & 0o777, 0o600)
    os.unlink(filler.path)
    wait_erased([disk], "hunter")
    wait_for("the public mode", lambda: os.stat(target.path).st_mode & 0o777 == 0o644)


def test_a_public_change_causes_no_rewrite(sandbox: Any) -> None:
    shell = Shell(sandbox)
    target = Target(sandbox, shell.node, "live")
    target.once()
    leave_in_free_pages(target.state + "/keys.db", "hunter0")
    shell.put("app/plain", "1")
    target.once()
    check(files_with(target.parent, "hunter0"), "the file was rewritten")


def test_sync_rewrites_a_public_copy_after_an_earlier_release(sandbox: Any) -> None:
    target = Target(sandbox, Case(sandbox, "1.0.0-public-copy").start(), "live")
    check(files_with(target.parent, "hunter"), "the fixture has no leftovers")
    target.once()
    same((files_with(target.parent, "hunter"), target.files()), ([], {"plain": b"2"}))


def large_targets(shell: Shell) -> list[Target]:
    """A directory and a file of more than 16 MB, with leftovers that only a rewrite removes."""
    for number in range(17):
        shell.put("app/large%d" % number, "x" * 1000000)
    targets = [Target(shell.sandbox, shell.node, "live"), Target(shell.sandbox, shell.node, "keys.db", True)]
    for target in targets:
        target.once()
        leave_in_free_pages(database_of(target), "leftover")
    return targets


def database_of(target: Target) -> str:
    return target.path if target.sqlite else target.state + "/keys.db"


def test_sync_does_not_rewrite_a_large_file_for_a_private_change(sandbox: Any) -> None:
    shell = Shell(sandbox)
    os.umask(0o022)
    shell.put("app/key", "hunter1", *PRIVATE)
    directory, file = targets = large_targets(shell)
    shell.put("app/key", "current", *PRIVATE)
    for target in targets:
        target.start(*[] if target.sqlite else ["--keep-old", "1s"])
        wait_stored([database_of(target)], "current")
        wait_erased([target.parent], "hunter")
        check(files_with(target.parent, "leftover"), "%s was rewritten" % database_of(target))
    directory.stop()
    file.kill()
    for target in targets:
        target.once()
    same([bool(files_with(target.parent, "leftover")) for target in targets], [False, True])
    delete(shell, "app/key")
    file.once()
    same((files_with(file.parent, "leftover"), os.stat(file.path).st_mode & 0o777), ([], 0o644))


def test_sync_rewrites_a_large_file_of_an_earlier_release_once_it_has_a_private_value(sandbox: Any) -> None:
    shell = Shell(sandbox, Case(sandbox, "1.1.0-large-copy").start())
    file = Target(sandbox, shell.node, "keys.db", True)
    file.once()
    check(files_with(file.parent, "leftover"), "a file without a private value was rewritten")
    for value, is_rewritten in ("1", True), ("2", False):
        leave_in_free_pages(file.path, "leftover")
        shell.put("app/key", value, *PRIVATE)
        file.once()
        same((value, not files_with(file.parent, "leftover")), (value, is_rewritten))


def test_sync_rewrites_a_large_private_file_that_an_earlier_release_has_changed(sandbox: Any) -> None:
    file = Target(sandbox, Case(sandbox, "1.1.0-large-private-copy").start(), "keys.db", True)
    check(files_with(file.parent, "leftover"), "the fixture has no leftovers")
    file.once()
    same(files_with(file.parent, "leftover"), [])


SLOW_MIRRORS = {
    "python": """import changeagent, os, sys, time
rename, mirror = os.rename, changeagent.Client(sys.argv[1]).mirror("app/", file="cache")
mirror.wait_ready()
os.rename = lambda *paths: (time.sleep(7 * os.path.exists("cache")), rename(*paths))
print(flush=True), sys.stdin.read()
os.rename = rename
mirror.close()""",
    "node": """const files = require("fs").promises, rename = files.rename, use = (call) => {
  files.rename = call; require("module").syncBuiltinESMExports(); };
import(process.argv[2]).then(async ({ Client }) => {
  const mirror = new Client([process.argv[1]]).mirror("app/", { file: "cache" });
  await mirror.waitReady();
  const pause = (done) => setTimeout(done, 7000 * require("fs").existsSync("cache"));
  use((...paths) => new Promise(pause).then(() => rename(...paths)));
  console.log();
  process.stdin.resume().on("end", () => { use(rename); mirror.close().then(() => process.exit(0)); });
});"""}


def test_mirrors_rest_after_a_slow_rewrite_and_erase_when_they_close(sandbox: Any) -> None:
    """A rewrite takes 7 s, so the next one is not due within the limit of a wait."""
    need_library()
    shell, mirrors = Shell(sandbox), []
    roots = [str(write_files(os.path.join(sandbox.dir, language), {"empty": ""})) for language in SLOW_MIRRORS]
    files = [root + "/cache" for root in roots]
    shell.put("app/key", "hunter1", *PRIVATE)
    for root, argv, program in zip(roots, ([sys.executable, "-c"], ["node", "-e"]), SLOW_MIRRORS.values()):
        mirrors.append(sandbox.run([*argv, program, shell.node.places()["api"], NODE_LIBRARY], cwd=root,
                                   env=dict(os.environ, PYTHONPATH=ROOT + "/client/python"),
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        mirrors[-1].stdout.readline()
    wait_stored(files, "hunter1")
    for value in "hunter2", "hunter3", "current":
        shell.put("app/key", value, *PRIVATE)
        wait_stored(files, value)
        wait_erased(files, "hunter1")
    check(all(files_with(file, "hunter3") for file in files), "a mirror has not rested")
    for mirror in mirrors:
        mirror.stdin.close()
        same(mirror.wait(PATIENCE_S), 0)
    same([files_with(root, "hunter") for root in roots], [[], []])
    wait_stored(files, "current")


def test_a_node_mirror_repeats_a_rewrite_that_has_failed(sandbox: Any) -> None:
    need_library()
    shell, root = Shell(sandbox), str(write_files(sandbox.dir + "/node", {"empty": ""}))
    shell.put("app/key", "hunter1", *PRIVATE)
    program = SLOW_MIRRORS["node"].replace("use(rename);", """use(async () => {
      use(rename); console.log("failed"); throw new Error("the disk is full"); });""")
    program = program.replace("mirror.close().then(() => process.exit(0));", "").replace("7000", "1000")
    mirror = sandbox.run(["node", "-e", program, shell.node.places()["api"], NODE_LIBRARY], cwd=root,
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    mirror.stdout.readline()
    for value in "hunter2", "current":
        wait_stored([root + "/cache"], "hunter")
        shell.put("app/key", value, *PRIVATE)
        wait_stored([root + "/cache"], value)
    mirror.stdin.close()
    shell.node.kill()
    wait_erased([root], "hunter")


def test_mirrors_erase_leftovers_at_the_start_without_a_cluster(sandbox: Any) -> None:
    need_library()
    node, roots = Case(sandbox, "1.0.0-mirrors").node, [sandbox.dir + "/python", sandbox.dir + "/node"]
    files = [root + "/cache" for root in roots]
    check(all(files_with(file, "hunter1") for file in files), "the fixture has no leftovers")
    for language in "python", "node":
        start_mirror(sandbox, node, language)
    wait_erased(roots, "hunter")
    wait_stored(files, "current")
