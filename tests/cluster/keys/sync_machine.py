"""`changeagent sync` among the other programs and users of a machine."""
import contextlib
import os
import signal
import sqlite3
import struct

from kit.files import files_in, read_bytes, text_of
from kit.fixtures import Case
from kit.harness import PATIENCE_S, Skipped, check, wait_for
from kit.keys import node_and_model, try_put
from kit.machine import isolate, libc
from kit.sync import PREFIX, Target, put_files

PRIVATE = {"changeagent-private": "true"}
SECRET = b"the secret value"
IN_MOVED_TO = 0x80


def put(node, name, data, headers):
    check("id" in try_put(node, {"changes": [{"key": PREFIX + name, "data": data, "headers": headers}]}), "no put")


def mode_of(*path):
    return os.stat(os.path.join(*path)).st_mode & 0o777


def set_default_acl(path, others):
    """The user 65534 and the group get all permissions for what is created in the directory."""
    entries = [(1, 7, -1), (2, 7, 65534), (4, 7, -1), (16, 7, -1), (32, others, -1)]
    try:
        os.setxattr(path, "system.posix_acl_default",
                    struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries))
    except OSError as error:
        raise Skipped("no ACLs here: %s" % error) from error


def check_secret_is_private(target):
    holders = [path for path in files_in(target.parent) if SECRET in read_bytes(path)]
    check(all(mode_of(path) & 0o077 == 0 for path in holders), "others can read one of %r" % holders)
    return holders


def test_sync_keeps_private_values_from_other_users(sandbox):
    _, node, model = node_and_model(sandbox)
    live, database = Target(sandbox, node, "live"), Target(sandbox, node, "db", sqlite=True)
    put_files(model, node, {"a": b"1", "key": b"public"})
    for target in live, database:
        set_default_acl(target.parent, 7)
        target.start().wait_files({"a": b"1", "key": b"public"})
    put(node, "key", SECRET, PRIVATE)
    put(node, "run", SECRET, {**PRIVATE, "mode": "0755", "not\0JSON": ""})
    for target in live, database:
        target.wait_files({"a": b"1", "key": SECRET, "run": SECRET})
        target.kill()
        target.once()
        check(check_secret_is_private(target), "the secret is in no file")
    check([mode_of(live.path, name) for name in ("a", "key", "run")] == [0o644, 0o600, 0o700], "wrong modes")
    fresh = Target(sandbox, node, "fresh", sqlite=True)
    check("only the owner" in fresh.once() and mode_of(fresh.path) == 0o600, "a new file is not private")
    live.once("--render", 'cp -r "$CHANGEAGENT_SOURCE/." "$CHANGEAGENT_DIR"; touch "$CHANGEAGENT_DIR/more"')
    check_secret_is_private(live)
    put(node, "key", b"public", {})
    put(node, "run", b"", {})
    for target in live, database:
        target.once()
        check_secret_is_private(target)
    check(mode_of(live.path, "key") == mode_of(database.path) == 0o644, "the files stay private without the mark")


def test_sync_does_not_reload_because_of_inherited_permissions(sandbox):
    _, node, model = node_and_model(sandbox)
    target, group = Target(sandbox, node, "live"), 65534 if os.geteuid() == 0 else os.getegid()
    os.chown(target.parent, -1, group)
    os.chmod(target.parent, 0o2770)
    set_default_acl(target.parent, 0)
    put_files(model, node, {"d/a": b"1"})
    target.once()
    target.once("--check", "false")
    info = os.stat(os.path.join(target.path, "d/a"))
    check((info.st_gid, info.st_mode & 0o777) == (group, 0o640), "%r" % (info,))
    put_files(model, node, {"b": b"2"})
    target.once()
    check(os.stat(os.path.join(target.path, "d/a")).st_ino == info.st_ino, "an unchanged file was copied")


def test_sync_fills_the_sqlite_file_of_an_application(sandbox):
    _, node, _ = node_and_model(sandbox)
    for name, before, after in ("empty", "", ""), ("wal", "WAL", ""), ("later", "", "WAL"):
        put(node, "a", b"1", {})
        target = Target(sandbox, node, name, sqlite=True)
        with contextlib.closing(sqlite3.connect(target.path, timeout=60, isolation_level=None)) as app:
            app.execute("PRAGMA journal_mode" + (before and " = " + before)).fetchall()
            target.once("--timeout", "30000")
            app.execute("PRAGMA journal_mode" + (after and " = " + after)).fetchall()
            check(app.execute("SELECT data FROM changes").fetchall() == [("1",)], "the first state is missing")
            put(node, "a", SECRET, PRIVATE)
            target.once("--timeout", "30000")
            check(app.execute("SELECT data FROM changes").fetchall() == [(SECRET.decode(),)], "the update is missing")
            modes = {mode_of(path) for path in files_in(target.parent)}
            check(modes == {0o600}, "%s: %r" % (name, modes))
            put(node, "a", b"", {})
            target.once("--timeout", "30000")
            check(mode_of(target.path) == 0o644 and not check_secret_is_private(target), "the secret is left")


def test_sync_ignores_folder_keys_and_removes_what_has_no_key(sandbox):
    _, node, model = node_and_model(sandbox)
    target = Target(sandbox, node, "live")
    put_files(model, node, {"": b"", "d/": b"", "d/a": b"1", "unused/": b""})
    target.once()
    target.once("--check", "false")
    for create in os.mknod, os.mkdir, lambda path: os.symlink(".", path):
        create(os.path.join(target.path, "d/added"))
        target.once()
        check(os.listdir(os.path.join(target.path, "d")) == ["a"] and target.files() == {"d/a": b"1"}, "it stays")
    put_files(model, node, {"d/a": None})
    check("--allow-empty" in target.once(code=1), "folder keys count as files")


def test_sync_wakes_a_watch_of_the_parent_and_keeps_old_versions_as_long_as_asked(sandbox):
    _, node, model = node_and_model(sandbox)
    target = Target(sandbox, node, "live")
    target.once()
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
        check(libc.inotify_add_watch(events.fileno(), target.parent.encode(), IN_MOVED_TO) > 0, "no watch")
        put_files(model, node, {"a": b"1"})
        target.once()
        check(events.read(4096)[16:].rstrip(b"\0") == b"live", "no event")
    target.age_versions(600)
    target.once("--keep-old", "1h")
    check(len(target.versions()) == 2, "the old version is gone")
    target.once("--keep-old", "5m")
    check(len(target.versions()) == 1, "the old version is left")


def test_sync_collects_orphans_as_the_first_process_of_a_container(sandbox):
    isolate()
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"1"})
    target = Target(sandbox, node, "live")
    outer = sandbox.run(["unshare", "--pid", "--kill-child", *target.argv("--reload", "sleep 0.2 & touch reloaded")],
                        stderr=target.log, cwd=sandbox.dir)

    def children(pid):
        return text_of("/proc/%s/task/%s/children" % (pid, pid)).split()
    wait_for("the reload", lambda: os.path.exists(os.path.join(sandbox.dir, "reloaded")))
    pid = int(children(outer.pid)[0])
    wait_for("the end of all children", lambda: not children(pid))
    os.kill(pid, signal.SIGTERM)
    check(outer.wait(PATIENCE_S) == 0, text_of(target.log))


def test_sync_protects_the_private_values_in_the_files_of_0_3_0(sandbox):
    node = Case(sandbox, "0.3.0-private-copies").start()
    Target(sandbox, node, "public").once("--check", "false", prefix=PREFIX + "d/")  # no new version is built
    live, database = Target(sandbox, node, "live"), Target(sandbox, node, "db", sqlite=True)
    for target, path in (live, os.path.join(live.path, "key")), (database, database.path):
        check(mode_of(path) == 0o644, "the file is private in the fixture")
        target.once()
        check(mode_of(path) == 0o600 and target.files() == {"d/a": b"1", "key": SECRET}, "%r" % target.files())
