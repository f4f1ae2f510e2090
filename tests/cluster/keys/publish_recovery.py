"""publish and conditions on prefixes, after a restore, after deletions were forgotten, and with many keys."""
import os
import re

from kit.backups import backup, restore_in_place
from kit.consumers import check_states, report
from kit.files import write_files
from kit.gateway import Gateway
from kit.harness import check, wait_for
from kit.keys import Model, fill_prefix, request, set_settings, trim, try_put
from kit.nodes import wait_level
from kit.shell import Shell, head, publish


def test_a_report_from_before_a_restore_does_not_confirm_a_rollout(sandbox):
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"a": "good"})
    node, saved = wait_level(shell.node), os.path.join(sandbox.dir, "backup")
    sync = ("sync", "app/", sandbox.dir + "/live", "--once", "--consumer", "edge")
    good = publish(shell, source, "app/")
    shell.run(*sync)
    report(node, "follower", position=good)
    report(node, "failing", prefix="app/", failure="no", failed_at=good)
    backup(node, saved)
    shell.put("app/a", "bad")
    shell.run(*sync)
    restore_in_place(sandbox, node, saved)
    shell.fails(4, "0 of 1", "publish", source, "app/", "--wait-for", "edge", "--wait", "1s")
    check_states(node, good, edge="behind", follower="behind", failing="behind")
    shell.run(*sync)
    publish(shell, source, "app/", "--wait-for", "edge")


def advised_base(shell):
    return re.search(r"--base (ca1\S+)", shell.err).group(1)


def test_a_cursor_as_base_detects_a_restore(sandbox):
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"a": "1"})
    saved = os.path.join(sandbox.dir, "backup")
    kept = shell.rows("publish", source, "app/")[-1]["cursor"]
    check(shell.rows("publish", source, "app/", "--base", kept)[-1]["cursor"] == kept, "nothing was to be written")
    backup(shell.node, saved)
    lost = shell.rows("publish", write_files(source, {"a": "2"}), "app/", "--base", kept)[-1]["cursor"]
    restore_in_place(sandbox, shell.node, saved)
    shell.fails(10, "was restored", "publish", source, "app/", "--base", lost)
    shell.run("publish", source, "app/", "--base", kept, "--dry-run")
    edit = shell.put("app/a", "an edit with the id of the lost change")
    shell.fails(2, "takes a cursor", "publish", source, "app/", "--base", "ca1.x")
    shell.fails(10, "another cluster", "publish", source, "app/", "--base", "ca1." + "0" * 32 + kept[36:])
    shell.fails(10, "wrote app/a", "publish", source, "app/", "--base", kept)
    shell.fails(10, "was restored", "publish", source, "app/", "--base", lost)
    check(publish(shell, source, "app/", "--base", advised_base(shell)) == edit + 1, "more was written")


def forget_a_deletion(shell, key):
    before = head(shell)
    shell.run("delete", key)
    shell.put("last", "")
    trim(shell.node)
    set_settings(shell.node, deleted_s=1)
    body = {"expect": [{"prefix": "unused/", "id": before}], "changes": [{"data": "x"}]}
    wait_for("a forgotten deletion", lambda: try_put(shell.node, body).get("error") == "E_PRECONDITION", every=0.2)


def test_a_forgotten_deletion_elsewhere_is_not_a_conflict(sandbox):
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"a": "1"})
    shell.put("other", "")
    shell.put("back/a", "1")
    shell.put("back/a", "2")
    base = publish(shell, source, "app/")
    code, _ = shell.ask_on_terminal(["rollback", "back/", "--to", "2"], b"y\n",
                                    lambda: forget_a_deletion(shell, "other"))
    publish(shell, write_files(source, {"a": "2", "new": "3"}), "app/", "--base", base)
    check(code == 0, "rollback exited with %d" % code)
    shell.put("quiet/a", "1", "--if-prefix", "quiet/=%d" % base)
    shell.fails(10, "has changed", "put", "2", "--key", "quiet/a", "--if-prefix", "quiet/=%d" % base)


def test_a_base_older_than_the_known_deletions_brings_no_key_back(sandbox):
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"a": "1", "b": "1"})
    publish(shell, source, "quiet/")
    base, model = publish(shell, source, "app/"), Model()
    model.changes = [None] * base
    model.fill_segment(shell.node)
    forget_a_deletion(shell, "app/b")
    wait_for("the deletion of the index", lambda: request(shell.node, "list", since=base, prefix="quiet/").get(
        "error") == "E_TRUNCATED", every=0.1)
    write_files(source, {"a": "2"})
    publish(shell, source, "quiet/", "--base", base)
    shell.fails(10, "wrote quiet/a", "publish", source, "quiet/", "--base", base)
    shell.fails(10, "no longer has a record", "put", "1", "--key", "app/b", "--if-prefix", "app/=%d" % base)
    status, _, body = Gateway(sandbox, [shell.node]).ask("PUT", "/keys/app/b?if-prefix=app/=%d" % base, "1")
    check(status == 412 and b"deletions that the cluster remembers" in body, "%d: %r" % (status, body))
    for flags in ["--dry-run"], []:
        shell.fails(10, "no longer has a record", "publish", source, "app/", "--base", base, *flags)
    publish(shell, source, "app/", "--base", advised_base(shell))


def test_the_commands_accept_a_prefix_with_many_keys(sandbox):
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"a": "1"})
    base = fill_prefix(shell.node, Model(), "app/", 21, b"x")
    publish(shell, source, "app/", "--base", base)
    status, _, body = Gateway(sandbox, [shell.node]).ask("GET", "/rollback?prefix=app/&to=%d" % base)
    check(status == 200, "%d: %r" % (status, body))
    shell.run("rollback", "app/", "--to", base, "--yes")
    shell.run("delete", "--prefix", "app/", "--in-parts", "--yes")
    check(publish(shell, source, "app/") == 2 * base + 3, "not all keys were deleted")
