"""Staged releases together with other features, and with what happens to a publisher in CI."""
import signal
import subprocess

from kit.commands import CHANGEAGENT, execute
from kit.consumers import report
from kit.credentials import Node
from kit.files import write_files
from kit.gate import Gate
from kit.harness import Sandbox, check, wait_for
from kit.keys import set_settings, trim, try_put
from kit.retention import configure
from kit.stages import Fleet, staged, start_fleet, version


def kill_after_claim(fleet: Fleet, name: str) -> None:
    gate = Gate(fleet.endpoint, lambda: fleet.value(fleet.marker_key))
    publisher = fleet.start_publisher(version(name, "a", "b", "c"), *staged(1), "--large", gate=gate)
    check(gate.wait_held(publisher), "publish has exited")
    publisher.kill()
    gate.close()
    check(fleet.value(fleet.marker_key) == b"{}", "there is no claim")


def start_baking(fleet: Fleet, name: str) -> subprocess.Popen[bytes]:
    publisher = fleet.start_publisher(version(name), *staged(1, "1h"))
    fleet.machines[0].wait_event("healthy", name)
    return publisher


def forget_deletions(fleet: Fleet, after: int) -> None:
    fleet.run("put", "", "--key", "last")
    trim(fleet.node)
    set_settings(fleet.node, deleted_s=1)
    body = {"expect": [{"prefix": "unused/", "id": after}], "changes": [{"data": "x"}]}
    wait_for("a forgotten deletion", lambda: try_put(fleet.node, body).get("error") == "E_PRECONDITION", every=0.2)


def test_an_aborted_release_leaves_no_claim_of_its_promotion(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    canary = fleet.machines[0]
    configure(fleet.endpoint, {"limits.changes": 4})
    kill_after_claim(fleet, "v2")
    fleet.release("abort")
    check(fleet.value(fleet.marker_key) is None, "abort leaves the claim")
    canary.wait_live(version("v1"))
    kill_after_claim(fleet, "v3")
    (canary.home / "fails-health-v3").touch()
    fleet.release("resume", code=1)
    check(fleet.value(fleet.marker_key) is None, "a failed resume leaves the claim")
    canary.wait_live(version("v1"))
    kill_after_claim(fleet, "v4")
    fleet.publish(version("v5"))
    canary.wait_live(version("v5"))
    fleet.run("put", "{}", "--key", fleet.marker_key)
    fleet.publish(version("v6"), *staged(1))
    check(fleet.value(fleet.marker_key) is None, "a new release leaves the claim")
    fleet.check_published("v1", "v5", "v6")


def test_a_write_that_overtakes_a_put_of_the_publisher_wins(sandbox: Sandbox) -> None:
    """The publisher has seen an open release and an unchanged prefix. A machine of another prefix never answers."""
    def is_promotion() -> bool:  # the rehearsal has a condition with the highest id
        return b'"promoted"' in gate.pending and b"\x7f" + 7 * b"\xff" not in gate.pending

    def is_stage() -> bool:
        return b'"running"' in gate.pending
    fleet, abort, edit = start_fleet(sandbox, ["edge.canary"]), "release abort app/", "put v1 --key app/other"
    report(fleet.node, "other.canary.release", prefix=".release/other//plan", failure="of another release")
    configure(fleet.endpoint, {"limits.changes": 4})
    for turn, (is_put, flags, command) in enumerate([
            (is_stage, [], abort), (is_promotion, [], abort), (is_promotion, ["--large"], abort),
            (is_promotion, [], edit), (is_promotion, ["--large"], edit + "2")]):
        gate = Gate(fleet.endpoint, is_put)
        files = version("v%d" % (turn + 2), *("abc" if flags else ""))
        publisher = fleet.start_publisher(files, *staged(1), *flags, gate=gate)
        check(gate.wait_held(publisher), "publish has exited")
        check("other.canary" not in fleet.release("status").stdout, "a machine of another prefix takes part")
        fleet.run(*command.split())
        gate.open()
        fleet.finish(publisher, 1, 10)
        gate.close()
        fleet.check_published("v1")


def test_a_publisher_that_was_paused_learns_how_its_replaced_release_ended(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    for name, action, code, text in ("v2", "promote", 0, "is promoted"), ("v3", "abort", 1, "release abort was run"):
        publisher = start_baking(fleet, name)
        publisher.send_signal(signal.SIGSTOP)
        fleet.release(action)
        fleet.publish(version(name + "b"), *staged(1), "--no-promote")
        publisher.send_signal(signal.SIGCONT)
        check(text in fleet.finish(publisher, code), "the end is not reported")
        fleet.release("promote")
    fleet.check_published("v1", "v2", "v2b", "v3b")


def test_an_interrupted_publisher_says_that_its_release_stays_open(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    publisher = start_baking(fleet, "v2")
    publisher.terminate()
    check("release abort app/" in fleet.finish(publisher, -signal.SIGTERM), "there is no advice")
    fleet.release("promote")
    fleet.machines[0].check_reloads("v1", "v2")


def test_a_release_survives_forgotten_deletions_unless_one_was_in_its_prefix(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    for name, key, code in ("v2", "other", 0), ("v3", "app/spare", 10):
        fleet.run("put", "x", "--key", key)
        fleet.run(*fleet.publish_words(version(name))[:-1], *staged(1), "--no-promote")
        fleet.run("delete", key)
        forget_deletions(fleet, fleet.document(fleet.plan_key)["base"])
        fleet.release("promote", code=code)
    check(fleet.value("app/0-first") == b"v2\n", "the wrong version is promoted")
    fleet.machines[0].wait_live(version("v2"))


def test_a_trial_ends_if_its_machine_has_missed_the_deletion_of_the_plan(sandbox: Sandbox) -> None:
    """The watch on the plan is reset, and no change follows. The restart drops the request that was waiting."""
    fleet = start_fleet(sandbox, ["edge.canary"])
    canary = fleet.machines[0]
    start_baking(fleet, "v2").kill()
    canary.process.send_signal(signal.SIGSTOP)
    fleet.node.restart()
    deletion = int(fleet.run("delete", "--key", fleet.plan_key).stdout)
    forget_deletions(fleet, deletion - 1)
    canary.process.send_signal(signal.SIGCONT)
    canary.check_reloads("v1", "v2", "v1")


def test_a_release_whose_prefix_has_changed_does_not_block_the_next_one(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    fleet.publish(version("v2"), *staged(1), "--no-promote")
    fleet.run("put", "x", "--key", "app/hotfix")
    check("is aborted" in fleet.publish(version("v3"), *staged(1)).stderr, "the abort is not reported")
    fleet.check_published("v1", "v3")


def test_a_tenant_needs_only_the_documented_permissions(sandbox: Sandbox) -> None:
    node, source = Node(sandbox), str(write_files(sandbox.dir + "/source", {"a": "1"}))
    reads, writes = (["--%s-keys" % kind, "app/", "--%s-keys" % kind, ".release/app/"] for kind in ("read", "write"))
    for name, flags in ("edge", reads), ("ci", reads + writes), ("plain", reads[:2] + writes[:2]):
        execute(CHANGEAGENT, "authority", "sign", node.authority.dir, "client", name, *flags, code=0)

    def connection(name: str) -> list[str]:
        return ["--endpoints", node.api, "--credentials", node.authority.file(name)]
    sandbox.run([CHANGEAGENT, "sync", "app/", "live", "--consumer", "edge.canary", "--health", "true",
                 "--health-interval", "20ms", *connection("edge")], cwd=sandbox.dir, stderr=sandbox.dir + "/sync.log")
    publish = [CHANGEAGENT, "publish", source, "app/", *staged(1), "--wait-for", "edge.*"]
    check(".release/app/" in execute(*publish, *connection("plain"), code=1).stderr, "the permission is not named")
    execute(*publish, *connection("ci"), code=0)
