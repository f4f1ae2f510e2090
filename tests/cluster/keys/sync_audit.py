"""What `changeagent sync` reports about its machine: health, edits, releases and certificates."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

from kit.commands import CHANGEAGENT, execute
from kit.credentials import Node
from kit.files import text_of, write_file, write_files
from kit.harness import check, wait_for
from kit.keys import expect, node_and_model
from kit.machine import isolate
from kit.nodes import wait_level
from kit.sync import PREFIX, Target

PRESENCE, ONCE, UNHEALTHY, REGRESSED, EDITED, TRYING, REVERTING = (1 << bit for bit in range(7))
# It fails for a bad version and while `sick` exists, and waits for as long as `hang` does.
HEALTH = """echo run >> runs; while [ -e hang ]; do touch hanging; sleep 0.05; done
if [ -e sick ] || grep -q bad $CHANGEAGENT_DIR/a; then echo 'error 500'; exit 1; fi"""
WITH_HEALTH = ("--health", HEALTH, "--health-interval", "50ms")
FILES = {"a": "1", "b": "two", "d/c": "three", "d.e": "four"}


class Machine(Target):
    def __init__(self, sandbox, *flags, audit="100ms"):
        _, node, _ = node_and_model(sandbox)
        super().__init__(sandbox, wait_level(node), "live")
        self.home, self.live = pathlib.Path(sandbox.dir), pathlib.Path(self.path)
        self.flags = ("--consumer", "edge.1", "--audit-interval", audit, *flags)
        self.publish(FILES)
        self.start(*self.flags)
        self.wait()

    def command(self, *words, code=0):
        done = execute(CHANGEAGENT, *words, "-e", self.node.places()["api"], code=code)
        return done.stderr + done.stdout

    def publish(self, files, *flags, code=0):
        shutil.rmtree(self.home / "source", ignore_errors=True)
        source = str(write_files(self.home / "source", files))
        return self.command("publish", source, PREFIX, "--delete", *flags, code=code)

    def deliver(self, files, code=0):
        return self.publish(files, "--wait-for", "edge.*", "--wait", "30s", code=code)

    def wait(self):
        self.command("rollout", PREFIX, "--consumers", "edge.*", "--expect", "1", "--wait", "30s")

    def row(self):
        return next(row for row in expect(self.node, "consumer_page")["consumers"] if row["name"] == "edge.1")

    def status(self):
        row = self.row()
        return row.get("flags", 0) & ~PRESENCE, row.get("detail") or ""

    def wait_status(self, flags, detail=None):
        def has_it():
            check(self.process.poll() is None, "it has exited: " + text_of(self.log)[-500:])
            status = self.status()
            return status[0] == flags and detail in (None, status[1])
        wait_for("the flags %d and the detail %r" % (flags, detail), has_it, every=0.05)

    def restart(self):
        self.kill()
        self.start(*self.flags)

    def wait_runs(self, count):
        runs = text_of(self.home / "runs").count("run")
        wait_for("health runs", lambda: text_of(self.home / "runs").count("run") >= runs + count)

    def wait_hanging(self):
        wait_for("a health run that hangs", (self.home / "hanging").exists)

    def check_discarded(self, *edits):
        for edit in edits:
            check("discarding an edit: " + edit in text_of(self.log), "%r: %s" % (edit, text_of(self.log)))


def test_a_regression_lasts_until_the_health_command_passes(sandbox):
    machine = Machine(sandbox, *WITH_HEALTH, audit="0")
    check("error 500" in machine.deliver(FILES | {"a": "bad"}, code=1), "the reason is missing")
    check(machine.status() == (UNHEALTHY | REGRESSED, "health: error 500") and not machine.row().get("failure"),
          "%r" % machine.row())
    machine.restart()
    machine.deliver(FILES | {"a": "bad too"}, code=1)
    machine.deliver(FILES)
    check(machine.status() == (0, ""), "%r" % machine.row())


def test_a_machine_that_was_unhealthy_has_not_regressed(sandbox):
    machine = Machine(sandbox, *WITH_HEALTH, "--reload", "true")
    write_file(machine.home / "sick", "")
    machine.wait_status(UNHEALTHY, "health: error 500")
    check("no machine is healthy" in machine.deliver(FILES | {"a": "2"}, code=1), "the rollout is confirmed")
    check(machine.status()[0] == UNHEALTHY, "%r" % machine.row())


def test_health_recovers_without_audits(sandbox):
    machine = Machine(sandbox, *WITH_HEALTH, audit="0")
    write_file(machine.home / "sick", "")
    machine.deliver(FILES | {"a": "2"}, code=1)
    os.unlink(machine.home / "sick")
    machine.wait_status(0)


def test_health_that_flaps_is_reported_once(sandbox):
    health = "echo run >> runs; [ ! -e flaps ] || rm failed || ! touch failed"
    machine = Machine(sandbox, "--health", health, "--health-interval", "50ms")
    write_file(machine.home / "flaps", "")
    machine.wait_status(UNHEALTHY)
    before = machine.row()
    machine.wait_runs(20)
    check(machine.row() == before, "%r, then %r" % (before, machine.row()))


def test_a_new_state_or_plan_ends_the_health_run_of_an_audit(sandbox):
    health = "if rm hang 2>/dev/null; then touch hanging; trap '' TERM; sleep 600; fi"
    machine = Machine(sandbox, "--health", health, "--health-interval", "50ms", "--command-timeout", "10m")
    for value, flags in ("2", ()), ("3", ("--stages", "100%", "--bake", "0s")):
        write_file(machine.home / "hang", "")
        machine.wait_hanging()
        os.unlink(machine.home / "hanging")
        machine.publish(FILES | {"a": value}, *flags, "--wait-for", "edge.*", "--wait", "30s")
    check("unhealthy" not in text_of(machine.log), text_of(machine.log))


def test_a_busy_prefix_with_a_minimum_interval_is_acknowledged(sandbox):
    machine = Machine(sandbox, "--health", "true", "--health-interval", "500ms", "--min-interval", "1s")
    first, values = machine.row()["position"], iter(range(10000))
    wait_for("a report", lambda: machine.command("put", str(next(values)), "--key", PREFIX + "a") and
             machine.row()["position"] > first, every=0.05)


def edit_in_every_way(machine):
    (machine.live / "b").write_text("TWO")
    machine.wait_status(EDITED, "b")
    (machine.live / "d" / "c").unlink()
    (machine.live / "d" / "new").write_text("")
    (machine.live / "d.e").chmod(0o755)
    os.utime(machine.live / "a", (1, 1))
    machine.wait_status(EDITED, "b and 3 more")
    return "b was changed", "d/c was deleted", "d/new was added", "d.e has another mode"


def test_edits_are_reported_and_logged_when_they_are_discarded(sandbox):
    machine = Machine(sandbox, "--audit-ignore", "*.pid", "--audit-ignore", "cache", "--mode", "0640")
    write_files(machine.live, {"d/app.pid": "", "cache/x/y": ""})
    edits = edit_in_every_way(machine)
    check((machine.live / "b").read_text() == "TWO", "the edit was undone")
    machine.deliver(FILES | {"a": "2"})
    check(machine.status() == (0, ""), "%r" % machine.row())
    machine.check_discarded(*edits)
    check(text_of(machine.log).count("discarding") == len(edits), text_of(machine.log))


def test_a_swap_file_does_not_hide_the_name_of_the_edited_one(sandbox):
    machine = Machine(sandbox)
    write_files(machine.live, {".b.swp": "", "b": "TWO"})
    machine.wait_status(EDITED, "b and 1 more")


def test_an_edit_that_keeps_size_and_time_is_found(sandbox):
    machine = Machine(sandbox)
    machine.deliver(FILES | {"a": "2"})
    for name, written in ("b", "b"), ("d/c", "d/c.new"):
        before = (machine.live / name).stat()
        (machine.live / written).write_text(FILES[name].upper())
        os.utime(machine.live / written, ns=(before.st_atime_ns, before.st_mtime_ns))
        os.rename(machine.live / written, machine.live / name)
    machine.wait_status(EDITED, "b and 1 more")
    machine.command("put", "3", "--key", PREFIX + "a")
    machine.wait()
    check((machine.files()["b"], machine.files()["d/c"]) == (b"two", b"three"), "the edits were kept")


def test_an_edit_of_a_file_that_several_versions_have_linked_is_found(sandbox):
    machine = Machine(sandbox)
    for value in "234":
        machine.deliver(FILES | {"a": value})
    before = (machine.live / "b").stat()
    (machine.live / "b").write_text("TWO")
    os.utime(machine.live / "b", ns=(before.st_atime_ns, before.st_mtime_ns))
    machine.wait_status(EDITED, "b")
    machine.deliver(FILES)
    check(machine.files()["b"] == b"two", "the edit was kept")


def test_links_of_other_versions_do_not_make_it_read_the_files(sandbox):
    machine = Machine(sandbox, "--keep-old", "1s", "--health", "echo run >> runs", "--health-interval", "50ms")
    files = FILES | {"big": "x" * 900000}
    machine.deliver(files)

    def bytes_read():
        machine.wait_runs(3)
        return int(text_of("/proc/%d/io" % machine.process.pid).split()[1])
    machine.command("put", "2", "--key", PREFIX + "a")
    machine.wait()
    before = bytes_read()
    wait_for("the removal of old versions", lambda: len(machine.versions()) == 1)
    check(bytes_read() - before < len(files["big"]), "it has read an unchanged file")


def test_edits_are_found_on_a_disk_that_has_become_read_only(sandbox):
    isolate()
    machine = Machine(sandbox)
    machine.process.send_signal(signal.SIGSTOP)
    (machine.live / "b").write_text("TWO")
    versions = os.path.join(machine.state, "versions")
    execute("mount", "--bind", "-o", "ro", versions, versions, code=0)
    sandbox.mounts.insert(0, versions)
    machine.process.send_signal(signal.SIGCONT)
    machine.wait_status(EDITED, "b")


def test_a_trial_shares_large_files(sandbox):
    machine = Machine(sandbox, *WITH_HEALTH)
    files = FILES | {"big": "x" * 2000000}
    machine.publish(files, "--large", "--wait-for", "edge.*")
    machine.publish(files | {"a": "2"}, "--large", "--stages", "100%", "--bake", "0s", "--no-promote")
    links = [(machine.live / name).stat().st_nlink for name in ("b", "big")]
    check(links == [1, 2], "%r" % links)


def test_edits_of_rendered_files_are_logged_by_a_restart(sandbox):
    machine = Machine(sandbox, "--render", "cd $CHANGEAGENT_DIR; cp -r $CHANGEAGENT_SOURCE/. .; ln -s a link")
    edits = edit_in_every_way(machine)
    (machine.live / "link").unlink()
    (machine.live / "link").symlink_to("b")
    machine.restart()
    machine.wait_log("switched", 2)
    machine.wait_status(0)
    machine.check_discarded(*edits, "link was changed")


def test_edits_are_found_after_a_restart_that_cannot_undo_them(sandbox):
    machine = Machine(sandbox, "--check", "! grep bad $CHANGEAGENT_DIR/a")
    machine.deliver(FILES | {"a": "bad"}, code=1)
    machine.kill()
    (machine.live / "b").write_text("TWO")
    machine.start(*machine.flags)
    machine.wait_status(EDITED, "b")


def test_an_edit_that_is_published_is_no_longer_one(sandbox):
    machine = Machine(sandbox)
    (machine.live / "b").write_text("hotfix")
    machine.wait_status(EDITED, "b")
    machine.deliver(FILES | {"b": "hotfix"})
    (machine.live / "d").chmod(0o700)
    machine.wait_status(EDITED, "d")
    machine.live.unlink()
    machine.live.mkdir()
    machine.wait_status(EDITED, "the directory was removed or replaced")


def test_an_edit_does_not_reach_the_next_version(sandbox):
    machine = Machine(sandbox, audit="0")
    machine.publish(FILES | {"key": "secret"}, "--private", "key", "--wait-for", "edge.*")
    (machine.live / "key").chmod(0o644)
    (machine.live / "d.e").chmod(0o755)
    (machine.live / "b").write_text("TWO")
    os.utime(machine.live / "b", (1, 1))
    machine.command("put", "2", "--key", PREFIX + "a")
    machine.wait()
    found = [(machine.live / name).stat().st_mode & 0o777 for name in ("key", "d.e")], (machine.live / "b").read_text()
    check(found == ([0o600, 0o644], "two"), "%r" % (found,))


def test_an_edit_during_a_trial_does_not_reach_the_revert(sandbox):
    machine = Machine(sandbox, *WITH_HEALTH, "--reload", "cat $CHANGEAGENT_DIR/a $CHANGEAGENT_DIR/b >> reloads")
    time = (machine.live / "b").stat().st_mtime_ns
    machine.publish(FILES | {"a": "2"}, "--stages", "100%", "--bake", "0s", "--no-promote")
    check((machine.live / "b").stat().st_mtime_ns == time, "an unchanged file has a new time")
    (machine.live / "b").write_text("TWO")
    machine.stop()
    check(text_of(machine.home / "reloads") == "1two2two1two", text_of(machine.home / "reloads"))
    machine.check_discarded("b was changed")


def test_a_revert_is_reported_until_the_health_command_has_run(sandbox):
    machine = Machine(sandbox, *WITH_HEALTH, "--reload", "true")
    machine.publish(FILES | {"a": "2"}, "--stages", "100%", "--bake", "0s", "--no-promote")
    machine.wait_status(TRYING)
    write_file(machine.home / "hang", "")
    machine.wait_hanging()
    machine.command("release", "abort", PREFIX)
    machine.wait_status(REVERTING)
    write_file(machine.home / "sick", "")
    os.unlink(machine.home / "hang")
    machine.wait_status(UNHEALTHY | REGRESSED, "health: error 500")
    check(machine.files()["a"] == b"1", "it has not reverted")


def test_once_says_that_it_exits(sandbox):
    machine = Machine(sandbox)
    machine.stop()
    machine.once("--consumer", "edge.1")
    check(machine.status() == (ONCE, ""), "%r" % machine.row())


def test_a_machine_is_heard_while_its_disk_hangs(sandbox):
    """A name expires unless its process keeps polling. A pipe in place of the manifest blocks like a disk."""
    machine = Machine(sandbox, "--expire", "12s", audit="0")
    manifest = os.path.realpath(machine.path) + ".files"
    os.unlink(manifest)
    os.mkfifo(manifest)
    machine.publish(FILES | {"a": "2"})
    reports = set()
    wait_for("reports", lambda: reports.add(json.dumps(machine.row())) or len(reports) > 4, every=0.2)
    check(machine.files()["a"] == b"1", "it was not blocked")
    machine.kill()


def test_a_rejected_certificate_fails_the_rollout(sandbox):
    os.chdir(sandbox.dir)
    node = Node(sandbox)
    key = execute(CHANGEAGENT, "key", "new", "host.key", code=0).stdout.strip()
    execute(CHANGEAGENT, "authority", "sign", node.authority.dir, "client", "web1", "--public-key", key,
            "--read-keys", "certs/", code=0)
    good = text_of(node.authority.file("web1"))
    write_file("host.key.cred", good)
    sandbox.run([CHANGEAGENT, "sync", "certs/", "certs", "--consumer", "web1.certs", "-e", node.api,
                 "--credentials", "certs/web1.cred", "--key-file", "host.key"], stderr="sync.log")

    def deliver(text, code):
        write_files("source", {"web1.cred": text})
        return node.run("operator", "publish", "source", "certs/", "--wait-for", "*.certs", "--expect", "1", code=code)
    deliver(good, 0)
    execute(CHANGEAGENT, "authority", "new", "ca2", "--from", node.authority.dir, code=0)
    execute(CHANGEAGENT, "authority", "sign", node.authority.dir, "--all", "--also", "ca2", code=0)
    said = deliver(text_of(node.authority.file("web1")), 1)
    check("certificate rejected: web1.cred: it names another authority" in str(said), str(said))
    deliver(good, 0)


def test_a_reload_can_wait_for_an_orphan(sandbox):
    """A subreaper inherits orphans like the first process of a container."""
    machine = Machine(sandbox)
    machine.stop()
    machine.publish(FILES | {"a": "2"})
    reload = "pid=$(sleep 600 >/dev/null 2>&1 & echo $!); kill $pid; while kill -0 $pid; do sleep 0.05; done"
    reaper = "import ctypes, os, sys; ctypes.CDLL(None).prctl(36, 1); os.execv(sys.argv[1], sys.argv[1:])"
    argv = machine.argv("--once", "--reload", reload, "--command-timeout", "10s")
    done = subprocess.run([sys.executable, "-c", reaper, *argv], capture_output=True, text=True, check=False)
    check(done.returncode == 0, done.stderr)
