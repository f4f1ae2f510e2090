"""A rollout does not succeed while a consumer that it should count is left out."""
import json
import os
import re
import subprocess
from typing import Any

from kit.clocks import set_clock, start_with_clock
from kit.commands import check_exit, command
from kit.consumers import NamedWatch, consumer_rows, report, report_many, try_report
from kit.credentials import expect_done, patient_node, sign
from kit.files import write_files
from kit.fixtures import Case
from kit.harness import Sandbox, check, tool, wait_for
from kit.nodes import restart_node, wait_level
from kit.shell import Shell
from kit.stored_state import as_json, check_contains


class Fleet:
    """A node with an authority, and one change under app/."""

    def __init__(self, sandbox: Sandbox) -> None:
        self.node = patient_node(sandbox)
        operator = self.node.operator
        self.history = operator.ask("hello", certificate=operator.fields["certificate"])["history"]
        self.node.run("operator", "put", "x", "--key", "app/a")

    def sign(self, name: str, *flags: str, prefix: str = "app/") -> Any:
        return sign(self.node, name, "--read-keys", prefix, *flags)

    def send(self, client: Any, name: str, **more: Any) -> Any:
        return client.write({"name": name, "history": self.history, "prefix": "app/", "position": 1, **more},
                            consumer=True)

    def run(self, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        environment = dict(os.environ, CHANGEAGENT_CREDENTIALS=self.node.authority.file(name))
        return subprocess.run([os.path.join(tool.BIN, "changeagent"), "-e", self.node.api, *words], env=environment,
                              capture_output=True, text=True, check=False, timeout=100)

    def rollout(self, code: int, *flags: str, name: str = "operator") -> str:
        done = self.run(name, "rollout", "1", "--consumers", "*edge*", *flags)
        check(done.returncode == code, "%r" % done)
        return done.stdout


def test_reports_over_the_limit_make_a_rollout_incomplete(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    edge = fleet.sign("edge")
    errors = [fleet.send(edge, "edge.%d" % number).get("error") for number in range(70)]
    check(errors == [None] * 64 + ["E_LIMIT"] * 6, "%r" % errors)
    out = fleet.rollout(4)
    check(out.startswith("64 of 70 have change 1; 6 are behind (6 cannot report)"), out)
    check("and 5 more: its client has reached the limit consumers=64" in out.splitlines()[-1], out)
    check("consumers=64" in fleet.run("operator", "doctor").stdout, "doctor does not name the limit")
    edge = fleet.sign("edge", "--limit", "consumers=70")
    for number in range(64, 70):
        expect_done(fleet.send(edge, "edge.%d" % number))
    check(fleet.rollout(0) == "70 of 70 have change 1\n", "the rejections have stayed")


def test_a_name_that_is_not_permitted_blocks_only_rollouts_of_its_prefix(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    edge, host, other = fleet.sign("edge"), fleet.sign("host"), fleet.sign("other", prefix="other/")
    expect_done(fleet.send(edge, "edge.1"))
    for prefix in "app/", "other/":
        check(fleet.send(other, "edge.2", prefix=prefix).get("error") == "E_DENIED", prefix)
    fleet.rollout(0, name="edge")
    fleet.rollout(0, "--prefix", "app/")

    check(fleet.send(host, "edge.1", position=0, move=True, sender="edge").get("error") == "E_DENIED", "forged")
    fleet.rollout(0, name="edge")
    fleet.run("host", "sync", "app/", sandbox.dir + "/live", "--once", "--consumer", "edge.3")
    check("cause at edge.3@host: its certificate does not permit" in fleet.rollout(4, name="edge"), "no cause")
    check("@host" not in fleet.run("other", "consumer", "list").stdout, "another tenant sees the rejection")
    fleet.rollout(0, "--ignore-client", "host", name="edge")
    fleet.node.run("operator", "consumer", "remove", "*@host")
    fleet.rollout(0, name="edge")


def test_the_name_of_a_revoked_machine_does_not_expire(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    revoked, gone = fleet.sign("revoked"), fleet.sign("gone")
    expect_done(fleet.send(gone, "gone.edge", position=0))
    expect_done(fleet.send(revoked, "revoked.edge", position=0, expire_s=3))
    fleet.node.run("operator", "authority", "revoke", fleet.node.authority.dir, "revoked")
    expect_done(fleet.send(gone, "gone.edge", position=0, expire_s=3))
    wait_for("gone.edge to expire", lambda: "gone.edge" not in fleet.rollout(4), every=0.3)
    check("cause at revoked.edge: its key was revoked" in fleet.rollout(4), "the cause is missing")


def test_revoke_names_the_consumers_that_rollouts_would_wait_for(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    retired, kept = fleet.sign("retired"), fleet.sign("kept")
    for name in "retired.edge1", "retired.edge2":
        expect_done(fleet.send(retired, name, position=0))
    expect_done(fleet.send(kept, "kept.edge"))
    done = fleet.run("operator", "authority", "revoke", fleet.node.authority.dir, "retired")
    names = re.findall(r"changeagent consumer remove (\S+)", done.stderr)
    check((done.returncode, done.stdout, names) == (0, "", ["retired.edge1", "retired.edge2"]), "%r" % done)
    fleet.rollout(4)
    for name in names:
        fleet.node.run("operator", "consumer", "remove", name)
    fleet.rollout(0)


def test_an_expired_name_does_not_return_when_its_key_is_revoked(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    expect_done(fleet.send(fleet.sign("host"), "host.edge"))
    expect_done(fleet.send(fleet.sign("edge"), "edge.gone", position=0, expire_s=3))
    wait_for("the name to expire", lambda: fleet.run("operator", "rollout", "1").returncode == 0, every=0.3)
    fleet.node.run("operator", "authority", "revoke", fleet.node.authority.dir, "edge")
    fleet.rollout(0)


def test_names_do_not_expire_while_the_cluster_is_down(sandbox: Sandbox) -> None:
    def restart(ahead_s: int) -> None:
        node.stop()
        start_with_clock(node, ahead_s)
        wait_level(node)

    def names() -> list[str]:
        return [row["name"] for row in consumer_rows(node)]
    node, = sandbox.cluster(1, start=False).nodes
    start_with_clock(node, 0)
    wait_level(node)
    report(node, "edge.running", prefix="app/", expire_s=3600)
    report(node, "edge.gone", prefix="app/", expire_s=600)
    set_clock(node, 1000)
    report(node, "edge.running", prefix="app/", expire_s=3600)
    restart(10000)
    check(names() == ["edge.running"], "after the outage: %r" % names())
    report(node, "other", prefix="other/")
    restart(10000)
    check(names() == ["edge.running", "other"], "after another restart: %r" % names())
    set_clock(node, 14000)
    wait_for("the name to expire", lambda: names() == ["other"], every=0.1)


def test_a_tenant_neither_clears_nor_removes_the_rows_of_another(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    edge, host, other = fleet.sign("edge"), fleet.sign("host"), fleet.sign("other", prefix="other/")
    check(fleet.send(other, "edge.1", prefix="other/").get("error") == "E_DENIED", "the name was permitted")
    expect_done(fleet.send(edge, "edge.1"))
    fleet.node.run("edge", "consumer", "remove", "edge.1")
    check("edge.1@other" in fleet.run("other", "consumer", "list").stdout, "the rejection reveals edge.1")

    expect_done(fleet.send(edge, "edge.1"))
    expect_done(fleet.send(host, "host.edge"))
    done = fleet.run("host", "consumer", "remove", "*edge*")
    check(done.returncode == 1 and "removed 1 of 2" in done.stderr and "E_DENIED" in done.stderr, "%r" % done)


def test_a_rejected_name_of_any_length_makes_its_rollout_incomplete(sandbox: Sandbox) -> None:
    fleet = Fleet(sandbox)
    host = fleet.sign("host")
    expect_done(fleet.send(host, "host.edge"))
    check(fleet.send(host, "x" * 123 + ".edge").get("error") == "E_DENIED", "the name was permitted")
    done = fleet.run("host", "rollout", "1", "--consumers", "*.edge")
    check(done.returncode == 4 and "@host" in done.stdout, "%r" % done)


def test_a_pattern_does_not_remove_the_position_of_a_follower(sandbox: Sandbox) -> None:
    shell = Shell(sandbox)
    change = shell.put("app/a", "1")
    report(shell.node, "edge.watcher", prefix="app/", position=change)
    report(shell.node, "edge.follower", position=change)
    listed = command(shell.node, "consumer", "remove", "edge.*")
    check("edge.follower" in listed and "edge.watcher" not in listed, listed)


def test_only_consumers_of_the_prefix_count_and_a_large_failure_is_short(sandbox: Sandbox) -> None:
    shell = Shell(sandbox)
    change = shell.put("app/a", "1")
    report(shell.node, "edge.right", prefix="app/", position=change)
    report(shell.node, "edge.slash", prefix="/app/", position=change)
    source = write_files(sandbox.dir + "/source", {"a": "1"})
    shell.run("publish", source, "app/", "--wait-for", "edge.*")
    check("1 of 1 has" in shell.err and "edge.slash follows /app/" in shell.err, shell.err)
    shell.run("rollout", change, "--expect", 2)
    check("outside the prefix of 1" in shell.err, shell.err)
    result = json.loads(shell.run("rollout", change, "--expect", 2, "--prefix", "app/", "-o", "json", code=4))
    check(result["not_counted"] == [{"name": "edge.slash", "prefix": "/app/"}], "%r" % result)

    for first, count, cause in (0, 200, "pid 17: lisen"), (200, 200, "pid 4: lisen"), (400, 100, "disk full"):
        report_many(shell.node, ["edge.%03d" % (first + n) for n in range(count)], prefix="app/", failure=cause,
                    failed_at=change)
    lines = shell.run("rollout", change, "--prefix", "app/", code=1).splitlines()
    check(len(lines) <= 10 and lines[-2:] == ["cause at edge.400 and 99 more: disk full",
                                              "cause at edge.000 and 399 more: pid 17: lisen"], "%r" % lines)
    check("rollback" in shell.err.splitlines()[-1], shell.err)
    shell.run("consumer", "remove", "edge.???")
    check(len(consumer_rows(shell.node)) == 2, "the pattern has not removed 500 names")
    shell.fails(3, "no consumer matches", "consumer", "remove", "edge.???")


def test_a_watch_announces_itself_keeps_its_name_alive_and_signs_off(sandbox: Sandbox) -> None:
    shell = Shell(sandbox)
    node, change = shell.node, shell.put("app/a", "1")
    report(node, "edge.1", prefix="app/", position=change)
    watch = NamedWatch(sandbox, node, "edge.1", "app/", "3600")
    watch.run(b"flush")
    check("starting" in shell.run("rollout", change, code=4), "the report of the previous process counts")
    watch.run(b"next 1", b"ack", b"flush")
    shell.run("rollout", change)
    change = shell.put("app/a", "2")
    watch.run(b"next 2", b"live 2", b"flush")
    check("at 1, with the files of 2" in shell.run("rollout", change, code=1), "the live files are not named")
    watch.run(b"off", b"ack", b"flush")
    check(consumer_rows(node) == [], "the name has stayed")

    watch = NamedWatch(sandbox, node, "edge.2", "app/", "3")
    watch.run(b"next 2", b"ack", b"flush")
    first = shell.rows("consumer", "list")
    watch.process.stdin.write(b"next 1000\n")
    watch.process.stdin.flush()
    wait_for("another report", lambda: shell.rows("consumer", "list") not in ([], first), every=0.2)
    watch.process.kill()
    wait_for("the name to expire", lambda: consumer_rows(node) == [], every=0.2)


def test_the_reports_of_0_3_0_continue(sandbox: Sandbox) -> None:
    case = Case(sandbox, "0.3.0-reports")
    node = case.start()
    check_contains(as_json(consumer_rows(node)), case.record["rows"], "rows")
    check(command(node, "rollout", "1", "--prefix", "app/") == "2 of 2 have change 1\n", "the reports do not count")
    report(node, "edge.new", prefix="app/", position=1, expire_s=3600)
    check(try_report(node, "edge.x", prefix="app/", sender="host")["error"] == "E_DENIED", "it was not rejected")
    rows = consumer_rows(node)
    restart_node(node)
    check(consumer_rows(node) == rows and len(rows) == 3, "the rows differ after a restart")
    check("edge.x@host" in check_exit(node, "rollout", "1", code=4), "the rejected name is not shown")
