"""The states of machines while an operator removes members, loses a site, or recovers data."""
import json
import signal

from kit.backups import backup
from kit.clocks import DAY, start_with_clock
from kit.commands import CHANGEAGENT, execute
from kit.consumers import report
from kit.credentials import expect_denied, patient_node, sign
from kit.files import write_files
from kit.harness import check, wait_for, wait_leader
from kit.nodes import wait_level
from kit.sites import Sites
from kit.stages import Fleet, start_fleet, version


def states(run):
    rows = json.loads(run("machines", "-o", "json", code=None).stdout)["machines"]
    return {row["name"]: row["state"] for row in rows}


def test_no_machine_is_silent_right_after_a_long_outage(sandbox):
    """The paused machine stands for one that has not reconnected yet."""
    node, = sandbox.cluster(1, start=False).nodes
    start_with_clock(node, 0)
    fleet = Fleet(sandbox, wait_level(wait_leader([node])))
    fleet.publish(version("v1"))
    machine = fleet.add("edge.a").start()
    report(node, "edge.http", prefix=fleet.prefix, position=2)
    wait_for("the machines", lambda: states(fleet.run) == {"edge.a": "ok", "edge.http": "ok"}, every=0.2)
    machine.process.send_signal(signal.SIGSTOP)
    node.stop()
    start_with_clock(node, DAY)
    wait_leader([node])
    check(states(fleet.run) == {"edge.a": "unknown", "edge.http": "unknown"}, states(fleet.run))
    machine.process.send_signal(signal.SIGCONT)
    wait_for("its return", lambda: states(fleet.run)["edge.a"] == "ok", every=0.2)


def test_a_name_with_dots_gives_no_rights_over_its_neighbors(sandbox):
    node = patient_node(sandbox)
    first, second = sign(node, "edge.a", "--read-keys", "web/"), sign(node, "edge.ab", "--read-keys", "db/")
    for name in "edge", "edge.ab", "edge.b", "edge.a.certs":
        first.ask("heartbeat", consumer=name, prefix="web/", process=1)
    second.ask("heartbeat", consumer="edge.ab", prefix="db/", process=2)
    expect_denied(first.ask("heartbeat", consumer="edge.a", prefix="db/", process=1))
    for client, heard in (first, [("edge.a.certs", 1)]), (second, [("edge.ab", 2)]):
        check([(row["name"], row["process"]) for row in client.ask("presence_page")["watchers"]] == heard, heard)

    def run(name, *words, code):
        return execute(CHANGEAGENT, *words, "--credentials", node.authority.file(name), "-e", node.api, code=code)
    run("edge.ab", "sync", "db/", sandbox.dir + "/db", "--once", "--allow-empty", "--consumer", "edge.ab", code=0)
    check("edge.ab" not in run("edge.a", "machines", code=0).stdout, "it sees its neighbor")
    run("edge.a", "consumer", "remove", "edge.ab", code=1)
    said = run("edge.a", "consumer", "remove", "edge.a.absent", code=3).stderr
    check("no consumer has this name" in said, said)
    run("edge.a", "sync", "web/", sandbox.dir + "/web", "--once", "--consumer", "edge.ab", code=None)
    rows = json.loads(run("operator", "machines", "-o", "json", code=None).stdout)["machines"]
    check([(row["prefix"], row["state"]) for row in rows if row["name"] == "edge.ab"] == [("db/", "ok")], rows)


def test_salvage_reads_a_log_with_statuses(sandbox):
    fleet = start_fleet(sandbox, ["edge.a"])
    fleet.run("rollout", fleet.prefix, "--wait", "60s")
    fleet.publish(version("v2", "fails-health"), "--wait-for", "edge.a", code=1)
    dump = fleet.run("dump").stdout
    backup(fleet.node, sandbox.dir + "/backup")
    fleet.node.stop()
    for directory in fleet.node.data, sandbox.dir + "/backup":
        check(execute(CHANGEAGENT, "salvage", directory, code=0).stdout == dump, "salvage differs from dump")


def test_no_machine_is_silent_when_its_member_is_removed_or_its_site_is_lost(sandbox):
    sites = Sites(sandbox, 4)
    sites.run("publish", str(write_files(sandbox.dir + "/source", {"a": b"1"})), "web/")
    for member in sites.names:
        name = "edge.%s.example.com" % member
        sites.run("authority", "sign", sites.authority.dir, "client", name, "--read-keys", "web/")
        sandbox.run([CHANGEAGENT, "sync", "web/", name, "--consumer", name, "-e", sites.endpoint(member),
                     "--credentials", sites.authority.file(name)], cwd=sandbox.dir, stderr=sandbox.dir + "/sync.log")

    def is_settled():
        found = json.loads(sites.run("machines", "-o", "json", code=None).stdout)
        check(found["counts"]["silent"] == found["counts"]["failed"] == 0, found)
        return found["counts"]["ok"] == 4 and not found["unanswered"]
    wait_for("all members to have listened", is_settled, every=1, seconds=90)
    sites.run("member", "remove", "n3")
    sites.operator["CHANGEAGENT_ENDPOINTS"] = sites.endpoints("n1", "n4")
    wait_for("the machine of n3 at another member", is_settled, every=0.2)
    sites.kill("n1", "n2", "n3")
    sites.force("n4")
    wait_for("the second site", is_settled, every=1, seconds=90)
