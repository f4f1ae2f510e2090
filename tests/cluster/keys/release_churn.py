"""Machines with --expire come and go, as in an autoscaling group."""
import signal

from kit.credentials import Node
from kit.files import text_of
from kit.harness import PATIENCE_S, Sandbox, check, wait_for
from kit.stages import Fleet, Machine, staged, start_fleet, version

V2, V3 = version("v2"), version("v3")


def add(fleet: Fleet, name: str, expire: str = "1h") -> Machine:
    machine = fleet.add(name).start("--expire", expire)
    machine.check_reloads("v1")
    wait_for("it to watch the plan", lambda: name + ".release" in consumers(fleet))
    return machine


def consumers(fleet: Fleet) -> str:
    return fleet.run("consumer", "list").stdout


def test_a_machine_signs_off_before_its_first_health_check_and_is_then_forgotten(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    for step in "reload", "health":
        leaving, name = fleet.add("edge." + step).start("--expire", "1h"), "before-" + step
        wait_for("its first version", lambda: leaving.noted("reload"))
        (leaving.home / ("holds-%s-%s" % (step, name))).touch()
        publisher = fleet.start_publisher(version(name), *staged(2))
        leaving.wait_event("holds-" + step, name)
        leaving.end(signal.SIGTERM)
        said = fleet.finish(publisher, 0)
        check(leaving.name + " has signed off" in said and "failed" not in said and "left out" not in said, said)
    said = consumers(fleet)
    check(said.count("signed off") == 2 and "failed" not in said, said)


def test_a_machine_that_signs_off_stays_known_if_the_release_ends_before_it_exits(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    leaving = add(fleet, "edge.slow")
    for hold in "holds-health-v2", "holds-reload-v1":
        (leaving.home / hold).touch()
    publisher = fleet.start_publisher(V2, *staged(2))
    leaving.wait_event("holds-health", "v2")
    leaving.process.terminate()
    fleet.finish(publisher, 0)
    wait_for("the canary to keep v2", lambda: "has ended" in text_of(fleet.home / "edge.canary.log"))
    (leaving.home / "holds-reload-v1").unlink()
    check(leaving.process.wait(PATIENCE_S) == 0, "sync has failed")
    check("signed off" in consumers(fleet), consumers(fleet))


def test_an_approval_after_the_canary_was_replaced_says_what_to_do(sandbox: Sandbox) -> None:
    fleet, flags = start_fleet(sandbox, ["edge.b"]), ["--stages", "*.canary,approve,100%", "--bake", "0s"]
    for files, has_expired in (V2, False), (V3, True):
        canary = add(fleet, "edge.%d.canary" % has_expired)
        said = fleet.publish(files, *flags, "--expire", "8h").stderr
        check("within 8h," in said and "waits for release approve" in fleet.release("status").stdout, said)
        canary.end(signal.SIGTERM)
        if has_expired:
            fleet.run("consumer", "remove", canary.name)
        said = fleet.release("status").stdout
        check("cannot continue" in said and "waits for" not in said, said)
        fleet.shorten_wait(5)
        said = fleet.release("approve", code=4).stderr
        check("publish it again" in said and (has_expired or "had tried the change has signed off" in said), said)
    fleet.check_published("v1")


def test_an_approval_reports_a_canary_that_has_failed_and_stopped_meanwhile(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.b"])
    for name, number in ("v2", signal.SIGTERM), ("v3", signal.SIGKILL):
        canary = add(fleet, "edge.%s.canary" % name)
        fleet.publish(version(name), "--stages", canary.name + ",approve,100%", "--bake", "0s")
        (canary.home / ("fails-health-" + name)).touch()
        wait_for("the failure to be stored", lambda: "cannot continue" in fleet.release("status").stdout)
        canary.end(number)
        fleet.shorten_wait(5)
        said = fleet.release("approve", code=1).stderr
        check("%s: health: the health of %s has failed" % (canary.name, name) in said, said)
        fleet.run("consumer", "remove", canary.name)
    fleet.check_published("v1")


def test_consumer_remove_also_removes_the_name_for_releases(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, [])
    for name in "edge.a", "edge.b", "edge.stays":
        add(fleet, name).end(signal.SIGKILL)
    fleet.run("consumer", "remove", "edge.a")
    fleet.run("consumer", "remove", "edge.?")
    fleet.run("consumer", "remove", "edge.a", code=3)
    for name in "edge.a.release", "edge.?.release":  # as scripts for earlier releases do
        fleet.run("consumer", "remove", name)
    names = [line.split()[0] for line in consumers(fleet).splitlines()[1:]]
    check(names == ["edge.stays", "edge.stays.release"], names)


def test_the_list_of_releases_names_the_approver(sandbox: Sandbox) -> None:
    fleet, node = start_fleet(sandbox, []), Node(sandbox)
    for name in "ci", "reviewer":
        node.authority.client(name, ["*"], ["*"])
    fleet.machine_connection = ["--endpoints", node.api, "--credentials", node.authority.file("operator")]
    node.run("ci", *fleet.publish_words(version("v1")))
    fleet.add("edge.canary").start().check_reloads("v1")
    node.run("ci", *fleet.publish_words(V2), "--stages", "*.canary,approve,100%", "--bake", "0s", "--expect", "1")
    check("approver" not in node.run("ci", "release", "list", "app/", "-o", "json"), "it is not approved yet")
    node.run("reviewer", "release", "approve", "app/")
    words = node.run("ci", "release", "list", "app/").splitlines()[1].split()
    check("ci" in words and words[-1] == "reviewer", repr(words))
