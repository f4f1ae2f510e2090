"""Follows the advice of doctor after each disaster. The commands and flags are taken from its output."""
import json
import os
import re
import shlex

from kit.commands import execute
from kit.files import text_of
from kit.harness import Sandbox, check, long_only, wait_for
from kit.sites import VOTERS, Finding, Sites, quoted
from kit.sync import read_tree


def force_as_advised(sites: Sites, finding: Finding) -> str:
    """Returns the node that doctor has chosen."""
    named = re.search(r"stop (\w+), which has the most data", finding["remedy"])
    check(named, "no survivor is named: %r" % finding)
    sites.stop(named[1])
    sites.shell(quoted(finding, "changeagent node force-new-cluster", DIR=sites.data(named[1])))
    if "without the role replica" in finding["remedy"]:
        sites.drop_role(named[1])
    sites.start(named[1])
    return named[1]


def rejoin_as_advised(sites: Sites, finding: Finding, names: list[str], **values: str) -> list[str]:
    """Returns the keys that can be salvaged from the last of these nodes."""
    check("move its data directory aside" in finding["remedy"], "%r" % finding)
    sites.stop(*names)
    for name in names:
        old = sites.move_aside(name)
        sites.flags[name] = shlex.split(quoted(finding, "--join", **values))
    sites.start(*names)
    rows = map(json.loads, sites.shell(quoted(finding, "changeagent salvage", DIR=old)).splitlines())
    return [row["key"] for row in rows if "key" in row]


def restore_as_advised(sites: Sites, finding: Finding, backup: str) -> None:
    check("stop all nodes, move their data directories aside" in finding["remedy"], "%r" % finding)
    sites.stop(*sites.names)
    for name in sites.names:
        sites.move_aside(name)
    execute(*sites.command("n1"), *shlex.split(quoted(finding, "--restore-only", BACKUP=backup)), code=0)
    sites.start(*sites.names)


def test_doctor_leads_through_the_loss_of_one_disk_and_of_two(sandbox: Sandbox) -> None:
    sites = Sites(sandbox, 3)
    sites.put("a")
    sites.lose_disks("n1")
    check("start the node" in sites.wait_finding(sites.endpoint("n1"), "does not reply")["remedy"], "no advice")
    sites.wait_finding("n1 (", "the leader has not heard from it")
    said = sites.run("doctor", "--timeout", "5s", code=1).stdout
    check(len(re.findall("^bad +n1", said, re.M)) == 1, "one node is not one fault: %s" % said)
    sites.start("n1")
    sites.check_working(["a"])

    sites.lose_disks("n1", "n3")
    check("start the other nodes" in sites.wait_finding("cluster", "no node knows a leader")["remedy"], "no advice")
    sites.start("n1", "n3")
    finding = sites.wait_finding("cluster", "2 of 3 voters have lost their data")
    check("leave it running" in sites.wait_finding("n1", "has no data")["remedy"], "no advice")
    force_as_advised(sites, finding)
    sites.wait_voters(VOTERS)
    sites.check_working(["a", "last"])


@long_only
def test_doctor_chooses_the_survivor_with_the_most_data(sandbox: Sandbox) -> None:
    sites = Sites(sandbox, 4)
    sites.put("a")
    sites.stop("n1")
    sites.put("b", "n2", "n3")
    sites.wait_applied(2, "n4")
    sites.lose_disks("n2", "n3")
    sites.start(*VOTERS)
    check(force_as_advised(sites, sites.wait_finding("cluster", "have lost their data")) == "n4", "a change is lost")
    rejoin_as_advised(sites, sites.wait_finding("n1", "is retired, because force-new-cluster has continued the cluster "
                                                      "at n4"), ["n1"])
    sites.check_working(["a", "b"])


@long_only
def test_doctor_leads_through_the_loss_of_all_disks_and_a_mistaken_restore(sandbox: Sandbox) -> None:
    sites, backup = Sites(sandbox, 3), sandbox.dir + "/backup"
    sites.put("a")
    sites.wait_applied(1, "n1")
    sites.run("node", "backup", backup)
    sites.lose_disks(*VOTERS)
    sites.start(*VOTERS)
    restore_as_advised(sites, sites.wait_finding("cluster", "is new and empty"), backup)
    sites.wait_voters(VOTERS)
    sites.check_working(["a"])

    sites.stop(*VOTERS)
    sites.move_aside("n3")
    execute(*sites.command("n3"), "--restore-only", backup, code=0)
    sites.start(*VOTERS)
    finding = sites.wait_finding("cluster", "2 different histories")
    sites.put("b", "n1", "n2")  # a restore retires nothing
    rejoin_as_advised(sites, finding, ["n3"], ENDPOINT=sites.endpoint("n1"))
    sites.check_working(["a", "last", "b"])


def test_doctor_leads_through_the_loss_of_a_site_and_its_return(sandbox: Sandbox) -> None:
    sites = Sites(sandbox, 4)
    sites.put("a")
    sites.wait_applied(1, "n4")
    sites.stop("n4")
    sites.put("only-old", *VOTERS)
    sites.wait_applied(2, *VOTERS)
    sites.kill(*VOTERS)
    sites.start("n4")
    force_as_advised(sites, sites.wait_finding("n4", "cut off"))
    sites.put("b")
    sites.start(*VOTERS)
    finding = sites.wait_finding("n3", "at n4, which lacks any changes that this node has after change 1")
    check(rejoin_as_advised(sites, finding, VOTERS) == ["a", "only-old"], "the changes of the old site are not saved")
    sites.wait_voters(sites.names)
    sites.check_working(["a", "b"])


def test_the_only_server_loses_its_directory(sandbox: Sandbox) -> None:
    sites, backup, log = Sites(sandbox, 1), sandbox.dir + "/backup", sandbox.dir + "/sync.log"
    old_machine, new_machine = sandbox.dir + "/old/app", sandbox.dir + "/new/app"
    for machine in old_machine, new_machine:
        os.mkdir(os.path.dirname(machine))
    sites.put("app/a")
    sites.run("node", "backup", backup)
    sandbox.run(["changeagent", "sync", "app/", old_machine, "--timeout", "500"], env=sites.operator, stderr=log)
    wait_for("the file", lambda: read_tree(old_machine + "/") == {"a": b"value"})
    sites.lose_disks("n1")
    wait_for("sync to wait", lambda: "waits:" in text_of(log))
    sites.start("n1")
    sites.wait_ready("n1")
    cluster = sites.status("n1")["cluster"]
    wait_for("sync to name the other cluster", lambda: "another cluster, " + cluster in text_of(log))
    said = sites.run("sync", "app/", new_machine, "--once").stderr
    check("the cluster is new and empty" in said, "a new machine says: %r" % said)
    finding = sites.wait_finding("cluster", "is new and empty")
    check("continues after" not in text_of(log), text_of(log))
    restore_as_advised(sites, finding, backup)
    sites.put("app/b")
    wait_for("the next file", lambda: sorted(read_tree(old_machine + "/")) == ["a", "b"])
    sites.check_working(["app/a", "app/b"])


@long_only
def test_doctor_saves_the_replica_when_all_voters_have_lost_their_disks(sandbox: Sandbox) -> None:
    """The voters create a new cluster, and only the replica has the data."""
    sites = Sites(sandbox, 4)
    sites.put("a")
    sites.wait_applied(1, "n4")
    sites.lose_disks(*VOTERS)
    sites.start(*VOTERS)
    finding = sites.wait_finding("cluster", "is new and empty")
    check(force_as_advised(sites, finding) == "n4", "the replica is not chosen")
    sites.stop(*VOTERS)
    for name in VOTERS:
        sites.move_aside(name)
        sites.flags[name] = shlex.split(quoted(finding, "--join"))
    sites.start(*VOTERS)
    sites.wait_voters(sites.names)
    sites.check_working(["a"])


@long_only
def test_doctor_does_not_force_a_server_that_has_missed_the_retirement(sandbox: Sandbox) -> None:
    """The forced node is lost too. Only the retired servers have the last change."""
    sites = Sites(sandbox, 4)
    sites.put("a")
    sites.wait_applied(1, *sites.names)
    sites.stop("n3")
    sites.put("b", "n1", "n2")
    sites.force("n4")
    sites.wait_role("retired", "n1", "n2")
    sites.lose_disks("n4")
    remedy = sites.wait_finding("n1", "is retired")["remedy"]
    check("keep its data" in remedy and "aside" not in remedy, "the only copy is put aside: %s" % remedy)
    said = sites.run("node", "backup", sandbox.dir + "/backup", "-e", sites.endpoint("n1")).stderr
    check("is retired" in said, "a backup of the old history says: %r" % said)
    sites.start("n3")
    wait_for("n3 to load its data", lambda: sites.status("n3").get("cluster"))
    finding = sites.wait_finding("cluster", "no node knows a leader")
    check("force-new-cluster --data" not in finding["remedy"], "%r" % finding)
    sites.shell(quoted(finding, "changeagent node reinstate", ENDPOINTS=sites.endpoints("n1", "n2")))
    sites.wait_ready(*VOTERS)
    check(sites.keys("n3") == ["a", "b"], "n3 has %r" % sites.keys("n3"))
