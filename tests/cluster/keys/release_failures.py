"""What a staged release and a large publish do when a machine, the publisher or the cluster fails."""
import itertools
import json
import os
import re
import signal
import subprocess
import sys
from typing import Any

import msgpack
from kit.backups import restore_in_place
from kit.commands import CHANGEAGENT, command
from kit.copies import Copies
from kit.files import text_of
from kit.gate import Gate
from kit.harness import ROOT, TESTS, Sandbox, check, long_only, tool, wait_for
from kit.node_library import need_library
from kit.nodes import cluster_and_leader, wait_level
from kit.releases import LEVEL
from kit.stages import HOOK, Fleet, Machine, staged, start_fleet, version

V1, V2, V3 = version("v1"), version("v2"), version("v3")


def start_trial(fleet: Fleet, name: str = "v2") -> subprocess.Popen[bytes]:
    """Returns the publisher of a release that stays on the canary."""
    publisher = fleet.start_publisher(version(name), *staged(bake="1h"))
    fleet.machines[0].wait_event("healthy", name)
    return publisher


def kill_publisher_at_canary(fleet: Fleet, name: str, *flags: str) -> None:
    canary = fleet.machines[0]
    (hold := canary.home / ("holds-health-" + name)).touch()
    publisher = fleet.start_publisher(version(name), *staged(), *flags)
    canary.wait_event("holds-health", name)
    publisher.kill()
    publisher.wait()
    hold.unlink()


def check_reloads(fleet: Fleet, canary: str, others: str) -> None:
    for machine in fleet.machines:
        machine.check_reloads(*(canary if machine is fleet.machines[0] else others).split())


def test_a_failed_check_reload_or_health_stops_a_release_at_the_canary(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox)
    for step in "check", "reload", "health":
        done = fleet.publish(version("bad-" + step, "fails-" + step), *staged(), code=1)
        lines = (done.stdout + done.stderr).splitlines()
        check(any("edge.canary" in line and "the %s of bad-%s has" % (step, step) in line for line in lines), lines)
        check(fleet.document(fleet.plan_key)["state"] == "aborted", "the release is not aborted")
        fleet.machines[0].wait_live(V1)
    fleet.publish(V2, *staged(), "--wait-for", "edge.*")
    check_reloads(fleet, "v1 bad-reload v1 bad-health v1 v2", "v1 v2")
    fleet.check_published("v1", "v2")


def test_a_sync_that_stops_or_crashes_in_a_trial_reverts(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox)
    canary, publisher = fleet.machines[0], start_trial(fleet)
    canary.end(signal.SIGTERM)
    check(canary.files() == V1 and canary.noted("reload") == ["v1", "v2", "v1"], "it has exited without a revert")
    canary.start()
    check("edge.canary" in fleet.finish(publisher, 1), "the canary is not named")

    publisher = start_trial(fleet, "v3")
    canary.end(signal.SIGKILL)
    check(canary.files() == V3, "the trial has ended before the crash")
    fleet.node.kill()
    canary.start().wait_live(V1)
    fleet.node.start()
    check("edge.canary" in fleet.finish(publisher, 1), "the canary is not named")
    check_reloads(fleet, "v1 v2 v1 v3 v1", "v1")
    fleet.check_published("v1")


RELAY = """import signal, sys
from kit.python_library import proxy
relay = proxy.Relay(sys.argv[1], int(sys.argv[2]), 0, 0)
signal.pause()
"""


def start_trial_without_a_majority(sandbox: Sandbox) -> Machine:
    """Returns a canary whose publisher is gone, and whose node still answers, but with stale data."""
    cluster, node = cluster_and_leader(sandbox, 2)
    fleet = Fleet(sandbox, wait_level(node, LEVEL), "lonely")
    fleet.interval = "1s"
    fleet.publish(V1)
    canary = fleet.add("edge.canary").start()
    canary.check_reloads("v1")
    publisher = fleet.start_publisher(V2, *staged(1, bake="1h"))
    canary.wait_event("healthy", "v2")
    publisher.kill()
    next(other for other in cluster.nodes if other is not node).kill()
    return canary


def test_a_change_that_cuts_the_canary_off_is_reverted(sandbox: Sandbox) -> None:
    """The revert takes 30 s, so a canary that is cut off in another way waits at the same time."""
    lonely = start_trial_without_a_majority(sandbox)
    fleet, port = start_fleet(sandbox, ["edge.b", "edge.c"]), tool.free_ports(1)[0]
    relay = sandbox.run([sys.executable, "-B", "-c", RELAY, fleet.endpoint, str(port)], cwd=TESTS)
    canary = fleet.add("edge.canary")
    canary.connection = ["--endpoints", "tcp://127.0.0.1:%d" % port]
    # The files decide whether its packets pass, like the rules of a firewall. Its health command still succeeds.
    canary.after_reload = "if [ -e live/firewall ]; then kill -STOP {0}; else kill -CONT {0}; fi".format(relay.pid)
    canary.start().check_reloads("v1")
    done = fleet.publish(version("v2", "firewall"), *staged(), "--wait", "15s", code=4)
    check("edge.canary" in done.stdout + done.stderr, "the silent canary is not named")
    canary.check_reloads("v1", "v2", "v1")
    check("cannot open a new connection" in text_of(fleet.home / "edge.canary.log"), "the revert has another cause")
    fleet.publish(V3, *staged(), "--wait-for", "edge.*")
    canary.check_reloads("v1", "v2", "v1", "v3")
    for machine in fleet.machines[:2]:
        machine.check_reloads("v1", "v3")
    fleet.check_published("v1", "v3")
    lonely.check_reloads("v1", "v2", "v1")
    check("no contact with the cluster" in text_of(lonely.fleet.home / "edge.canary.log"), "it had another cause")


def test_a_release_leaves_out_machines_that_are_new_offline_or_unhealthy(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary", "edge.b", "edge.offline", "edge.unhealthy"])
    canary, second, offline, unhealthy = fleet.machines
    offline.wait_event("healthy", "v1")  # a sync that is killed during its reload repeats it
    offline.end(signal.SIGKILL)
    (unhealthy.home / "fails-health-v1").touch()
    (hold := canary.home / "holds-health-v2").touch()
    publisher = fleet.start_publisher(V2, *staged(2), "--no-promote")
    canary.wait_event("holds-health", "v2")
    new = fleet.add("edge.new").start()
    new.check_reloads("v1")
    offline.start()
    hold.unlink()
    fleet.finish(publisher, 0)
    for machine in fleet.machines:
        machine.check_reloads(*(["v1", "v2"] if machine in (canary, second) else ["v1"]))
    fleet.check_published("v1")
    fleet.release("promote")
    check_reloads(fleet, "v1 v2", "v1 v2")


def test_a_stage_that_adds_no_machine_says_so(sandbox: Sandbox) -> None:
    said = start_fleet(sandbox, ["edge.canary"]).publish(V2, "--stages", "1,100%", "--bake", "0s").stderr
    check(["adds no machine" in line for line in said.splitlines() if ": stage " in line] == [False, True], said)


def test_a_release_without_its_publisher_waits_for_resume_abort_or_expiry(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox)
    kill_publisher_at_canary(fleet, "v2")
    wait_for("the canary to stay healthy", lambda: fleet.machines[0].noted("healthy").count("v2") >= 3)
    check(json.loads(fleet.release("status", "-o", "json").stdout)["state"] == "running", "the release is not open")
    fleet.publish(V3, *staged(), code=10)
    check_reloads(fleet, "v1 v2", "v1")
    fleet.release("resume")
    check_reloads(fleet, "v1 v2", "v1 v2")

    kill_publisher_at_canary(fleet, "v3")
    fleet.publish(V3, *staged())
    check_reloads(fleet, "v1 v2 v3", "v1 v2 v3")

    kill_publisher_at_canary(fleet, "aborted")
    fleet.release("abort")
    fleet.machines[0].wait_live(V3)

    kill_publisher_at_canary(fleet, "expired", "--expire", "8s")
    check_reloads(fleet, "v1 v2 v3 aborted v3 expired v3", "v1 v2 v3")
    fleet.release("resume", code=3)
    fleet.check_published("v1", "v2", "v3")


def test_resume_aborts_a_release_whose_body_is_incomplete(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox)
    gate = Gate(fleet.endpoint, lambda: fleet.value(fleet.plan_key))
    publisher = fleet.start_publisher(V2, *staged(), gate=gate)
    check(gate.wait_held(publisher), "publish has exited")
    publisher.kill()
    gate.close()
    check(fleet.value(".release/app//body/0") is None, "the body is written")
    fleet.release("resume", code=1)
    check(fleet.document(fleet.plan_key)["state"] == "aborted", "the release is not aborted")
    fleet.publish(V3, *staged(), "--wait-for", "edge.*")
    check_reloads(fleet, "v1 v3", "v1 v3")


def test_a_write_to_the_prefix_wins_over_a_release(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox)
    publisher = start_trial(fleet)
    fleet.run("put", "x", "--key", "app/note")
    fleet.finish(publisher, 10)
    for machine in fleet.machines:
        machine.wait_live(V1 | {"note": b"x"})

    publisher = start_trial(fleet, "v3")
    fleet.run("put", "x", "--key", "app/fails-check")
    fleet.finish(publisher, 10)
    fleet.machines[0].wait_live(V1 | {"note": b"x"})
    fleet.check_published("v1")


def test_a_canary_does_not_switch_to_a_release_that_was_aborted_during_its_check(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox)
    (hold := fleet.machines[0].home / "holds-check-v2").touch()
    publisher = fleet.start_publisher(V2, *staged())
    fleet.machines[0].wait_event("holds-check", "v2")
    fleet.release("abort")
    hold.unlink()
    fleet.finish(publisher, 1)
    fleet.publish(V3, *staged(), "--wait-for", "edge.*")
    check_reloads(fleet, "v1 v3", "v1 v3")


def test_a_restore_voids_an_open_release(sandbox: Sandbox) -> None:
    fleet, saved = start_fleet(sandbox), os.path.join(sandbox.dir, "backup")
    publisher = start_trial(fleet)
    command(fleet.node, "node", "backup", saved)
    restore_in_place(sandbox, fleet.node, saved)
    check_reloads(fleet, "v1 v2 v1", "v1")
    check(publisher.wait(100) != 0, "publish has succeeded")
    check(fleet.release("promote", code=None).returncode != 0, "the void release was promoted")
    fleet.publish(V3, *staged(), "--wait-for", "edge.*")
    check_reloads(fleet, "v1 v2 v1 v3", "v1 v3")
    fleet.check_published("v1", "v3")


def test_updates_wait_behind_the_marker_of_a_writer_that_has_stopped(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    v2, v3, v4, v5, v6 = (version("v%d" % number, is_large=True) for number in range(2, 7))
    fleet.kill_behind_marker(v2)
    new = fleet.add("edge.new").start()
    new.wait_live(V1)
    fleet.run("publish", *fleet.publish_words(version("other"))[1:3], code=10)
    good = fleet.publish(v2, "--large", "--wait-for", "edge.*").stdout.splitlines()[-1]

    fleet.kill_behind_marker(v3)
    fleet.run("rollback", fleet.prefix, "--to", good, "--large", "--yes")
    check(fleet.value(fleet.marker_key) is None and fleet.value("app/0-first") == b"v2\n", "it is not rolled back")

    fleet.kill_behind_marker(v4)
    fleet.publish(v5, "--large", "--wait-for", "edge.*")

    fleet.kill_behind_marker(v6, *staged(2))
    fleet.release("resume")
    fleet.publish(V1, "--large")
    for machine in fleet.machines:
        machine.wait_live(V1)
    check_reloads(fleet, "v1 v2 v5 v6 v1", "v1 v2 v5 v6 v1")


class Recorder(Gate):
    """Collects the reads that pass, of those kinds that can be linearizable."""

    def __init__(self, endpoint: str) -> None:
        self.reads: list[dict[str, Any]] = []
        super().__init__(endpoint, lambda: False)

    def admits(self) -> bool:
        data = self.pending
        for found in re.finditer(b"[\x80-\x8f]\xa4verb.(get|head|scan|list|consumer_page)", data, re.DOTALL):
            (unpacker := msgpack.Unpacker(unicode_errors="replace")).feed(data[found.start():])
            self.reads.extend(itertools.islice(unpacker, 1))
        return not self.is_closed

    def check_linearizable(self, who: object) -> None:
        reads, self.reads = self.reads, []
        check(any(read.get("key") == ".release/app//plan" for read in reads), "%s has not read the plan" % (who,))
        for read in reads:
            check(read.get("consistency") == "linearizable", "%s has sent %r" % (who, read))


def test_each_decision_rests_on_linearizable_reads(sandbox: Sandbox) -> None:
    """A node that lags could show a release as open, a prefix as unchanged, or a machine as healthy."""
    fleet = start_fleet(sandbox, [])
    machine, commands = Recorder(fleet.endpoint), Recorder(fleet.endpoint)
    fleet.endpoint, fleet.machine_connection = commands.endpoint, ["--endpoints", machine.endpoint]
    fleet.add("edge.canary").start().check_reloads("v1")
    for words in ([*fleet.publish_words(V2), *staged(1), "--no-promote"], ["release", "promote", "app/"],
                  ["rollout", "app/", "--wait", "60s"], ["rollback", "app/", "--to", "2", "--yes"]):
        fleet.run(*words)
        commands.check_linearizable(words)
    machine.check_linearizable("sync")
    for recorder in machine, commands:
        recorder.close()


@long_only
def test_readers_that_take_no_part_see_only_promoted_versions(sandbox: Sandbox) -> None:
    need_library()
    fleet = start_fleet(sandbox)
    copies = Copies(sandbox, ROOT, [fleet.endpoint])

    def check_readers(name: str) -> None:
        """A change outside the prefix shows that the readers have caught up."""
        fleet.run("rollout", fleet.run("put", "x", "--key", "other").stdout.strip(), "--consumers", "copy.*",
                  "--expect", "4", "--wait", "1m")
        copies.wait_files(version(name))
        value = fleet.run("get", "app/0-first", "--raw").stdout
        check(value == name + "\n", "get returns %r" % value)
    check_readers("v1")
    fleet.publish(version("bad", "fails-health"), *staged(), code=1)
    check_readers("v1")
    for name, action in ("aborted", "abort"), ("v2", "promote"):
        fleet.publish(version(name), *staged(), "--no-promote")
        for machine in fleet.machines:
            machine.wait_live(version(name))
        check_readers("v1")
        fleet.release(action)
    check_readers("v2")
    for mirror in "python", "node":
        states = map(json.loads, text_of(copies.path(mirror + ".out")).splitlines())
        seen = {row["data"] for state in states for row in state["state"]}
        check(seen == {"v1\n", "v2\n"}, "the mirror for %s has seen %s" % (mirror, seen))
    check(len(copies.tree.versions()) == 2, "sync has built %s" % copies.tree.versions())


@long_only
def test_an_anonymous_sync_never_switches_to_part_of_a_large_publish(sandbox: Sandbox) -> None:
    fleet, large = start_fleet(sandbox, []), version("v2", is_large=True)
    whole, below, log = fleet.add("edge.whole"), fleet.home / "below", fleet.home / "edge.log"
    fleet.publish(version("v1", "d0/0"))
    environment = dict(os.environ, MACHINE=whole.name, EVENTS=str(fleet.home / "events"))
    whole.process = sandbox.run([CHANGEAGENT, "sync", "app/", "live", "--reload", HOOK % "reload",
                                 "-e", fleet.endpoint], cwd=whole.home, stderr=log, env=environment)
    sandbox.run([CHANGEAGENT, "sync", "app/d0/", below, "-e", fleet.endpoint], stderr=log)
    whole.check_reloads("v1")
    wait_for("the subdirectory", below.exists)

    fleet.kill_behind_marker(large)
    for marker in "app//incomplete", "app/d0//incomplete":
        wait_for("sync to reject " + marker, lambda: marker in text_of(log))
    check(whole.files() == version("v1", "d0/0") and (below / "0").read_bytes() == b"", "a part is live")
    fleet.publish(large, "--large")
    whole.wait_live(large)
    whole.check_reloads("v1", "v2")
    wait_for("the subdirectory", lambda: (below / "0").read_bytes() == b"v2\n")
    check(len(os.listdir(below)) == sum(name.startswith("d0/") for name in large), "the subdirectory is incomplete")
