"""The flags, output and exit codes of `publish --stages` and `release`."""
import json
import os
import select
import signal

from kit.commands import CHANGEAGENT
from kit.consumers import report
from kit.harness import PATIENCE_S, Sandbox, check, wait_for
from kit.keys import expect
from kit.stages import Fleet, staged, start_fleet, version


def hold(fleet: Fleet, name: str) -> str:
    """Returns the id of a release that has passed on the only machine, and waits for its promotion."""
    return fleet.publish(version(name), *staged(1), "--no-promote").stdout.splitlines()[-1]


def test_wrong_flags_of_a_staged_release_and_a_call_without_machines(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, [])
    for flags in (["--stages", "1,"], ["--stages", "0"], ["--stages", "101%"], ["--stages", "a b"], ["--bake", "1s"],
                  ["--no-promote"], ["--stages", "1", "--in-parts"], ["--stages", "1", "--tolerate", "100%"],
                  ["--stages", "1", "--bake", "soon"], ["--stages", "1", "--no-promote", "--wait-for", "*"]):
        fleet.publish(version("v2"), *flags, code=2)
    fleet.run("release", "status", "app", code=2)
    fleet.publish(version("v2"), "--stages", "a, 10%", "--dry-run")
    check("nothing to write" in fleet.publish(version("v1"), "--stages", "1").stderr, "an empty release")
    full = version("v2") | {str(number): b"" for number in range(1022)}
    check("--large" in fleet.publish(full, "--stages", "1", code=1).stderr, "the plan does not fit into the put")
    for action in "status", "resume", "promote", "abort":
        fleet.release(action, code=3)
    check("too few" in fleet.publish(version("v2"), "--stages", "1", "--wait", "1s", code=3).stderr, "no reason")
    check(fleet.value(".release/app//body/0") is None, "the body remains")
    fleet.check_published("v1")


def test_a_release_waits_for_its_promotion_or_for_a_plain_write(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    release = hold(fleet, "v2")
    fleet.publish(version("v3"), *staged(1), code=10)
    for action in "status", "resume", "promote", "abort":
        fleet.release(action, "--id", "0" * 16, code=10)
    fleet.publish(version("v1"), "--dry-run")
    status = json.loads(fleet.release("status", "--id", release, "-o", "json").stdout)
    check((status["id"], status["state"], status["stage"], status["passed"]) == (release, "running", 2, True), status)
    check([machine["name"] for machine in status["machines"]] == ["edge.canary"], status)
    check(fleet.release("resume").stdout.split() == [release], "resume forgets --no-promote")
    done = fleet.release("promote", "--wait-for", "edge.*")
    change = done.stdout.split()[-1]
    check("1 of 1 has change " + change in done.stderr, done.stderr)
    check(json.loads(fleet.run("rollout", change, "-o", "json").stdout)["total"] == 1, "NAME.release is counted")
    check(fleet.value(".release/app//body/0") is None, "the body remains")
    rollback = ["rollback", "app/", "--to", change, "--yes"]
    for name, words in ("v3", fleet.publish_words(version("v2"))), ("v4", rollback):
        release = hold(fleet, name)
        check(release + " is aborted" in fleet.run(*words).stderr, "%s leaves the release open" % words[0])
        fleet.machines[0].wait_live(version("v2"))
    fleet.release("abort")
    fleet.release("resume", code=1)
    fleet.check_published("v1", "v2")


def test_a_failure_after_the_bake_counts_unless_it_is_tolerated(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.a", "edge.b"])
    early, late = fleet.machines
    flags = ["--stages", "100%", "--expect", "2", "--bake", "0s"]
    (late.home / "holds-reload-v2").touch()
    publisher = fleet.start_publisher(version("v2"), *flags)
    wait_for("a pass", lambda: '"passed",' in fleet.release("status", "-o", "json", code=None).stdout)
    (early.home / "fails-health-v2").touch()
    wait_for("the abort", lambda: fleet.document(fleet.plan_key)["state"] == "aborted")
    (late.home / "holds-reload-v2").unlink()
    check("edge.a failed: health" in fleet.finish(publisher, 1), "the machine is not named")
    for machine in fleet.machines:
        machine.wait_live(version("v1"))
    (early.home / "fails-health-v3").touch()
    fleet.publish(version("v3"), *flags, "--tolerate", "50%")
    fleet.check_published("v1", "v3")


def test_a_report_counts_only_for_its_own_release_and_a_failure_outweighs_a_pass(sandbox: Sandbox) -> None:
    fleet, unaffected = start_fleet(sandbox, ["edge.canary"]), 1 << 12
    own = hold(fleet, "v2")
    fleet.machines[0].end(signal.SIGKILL)
    change = expect(fleet.node, "get", key=fleet.plan_key, consistency="linearizable")["change"]["id"]
    fleet.run("consumer", "remove", "edge.canary.release")
    for fields, state in [({"position": 0, "flags": unaffected, "detail": "0" * len(own)}, "trying"),
                          ({"position": 0, "flags": unaffected, "detail": own}, "unaffected"),
                          ({"position": change - 1}, "trying"), ({"position": change}, "passed"),
                          ({"position": change, "failure": "health", "failed_at": change}, "failed")]:
        report(fleet.node, "edge.canary.release", prefix=fleet.plan_key, **fields)
        machine, = json.loads(fleet.release("status", "-o", "json", code=None).stdout)["machines"]
        check(machine["state"] == state, "%r: %r" % (fields, machine))


def test_a_member_whose_consumer_is_removed_is_silent(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    hold(fleet, "v2")
    fleet.machines[0].end(signal.SIGKILL)
    fleet.run("consumer", "remove", "edge.canary.release")
    plan = json.dumps(fleet.document(fleet.plan_key)).replace('"wait_s": 120', '"wait_s": 1')
    fleet.run("put", plan, "--key", fleet.plan_key)
    check("edge.canary is silent" in fleet.release("promote", code=4).stderr, "the machine is not named")
    fleet.check_published("v1")


def test_a_terminal_shows_the_progress_and_a_private_file_makes_its_slice_private(sandbox: Sandbox) -> None:
    fleet, shown = start_fleet(sandbox, ["edge.canary"]), b""
    screen, terminal = os.openpty()
    publisher = sandbox.run([CHANGEAGENT, *fleet.publish_words(version("v2")), *staged(1, "1h"), "--private", "z-last",
                             "--endpoints", fleet.endpoint], stdout=terminal, stderr=terminal)
    while b"0 of 1 machines have passed stage 1" not in shown:
        check(select.select([screen], [], [], 60)[0] and len(shown) < 20000, "no progress: %r" % shown[-500:])
        shown += os.read(screen, 4096)
    change = json.loads(fleet.run("get", "--key", ".release/app//body/0", "-o", "json").stdout)
    check(change["headers"] == {"changeagent-private": "true"}, "the slice is not private")
    fleet.release("abort")
    check(publisher.wait(PATIENCE_S) == 1, "an abort by someone else")
