"""The states of machines in fleets and clusters that mix this release with that of feature level 7."""
import json
import os
import pathlib
import signal
import sys
import time

from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.connections import connections_of, port_of
from kit.copies import MIRROR
from kit.harness import ROOT, Failed, Sandbox, check, tool, wait_for, wait_leader
from kit.node_library import need_library
from kit.nodes import feature_level, wait_level
from kit.releases import LEVEL, LEVEL7, LEVELS, older_programs, other_release, start_with
from kit.stages import Fleet, staged, start_fleet, version

PAST_SILENCE_S = 40  # longer than the 30 s after which a machine is silent, and than a node's first 30 s
KINDS = ("sync", "python", "node")


class MixedFleet:
    """`sync` and both mirrors of both releases, as old.KIND and new.KIND."""

    def __init__(self, sandbox: Sandbox, nodes: list[tool.Node]) -> None:
        need_library()
        older_programs(LEVEL7)
        self.publisher = Fleet(sandbox, nodes[0])
        self.publisher.endpoint, self.processes = endpoints_of(nodes), {}
        self.publisher.publish(version("v1"))
        for age, checkout in ("old", LEVEL7), ("new", ROOT):
            for turn, kind in enumerate(KINDS):  # each uses another node; sync would choose at random
                self.start("%s.%s" % (age, kind), checkout,
                           endpoints_of((nodes[turn:] + nodes[:turn]) if turn else nodes[:1]))
        self.roll_out("v2")

    def start(self, name: str, checkout: str, endpoints: str) -> None:
        home = self.publisher.home
        options = json.dumps({"endpoints": endpoints.split(","), "credentials": None,
                              "mirror": {"prefix": "app/", "consumer": name}})
        argv = {"sync": [os.path.join(checkout, "build/bin/changeagent"), "sync", "app/", home / name, "--consumer",
                         name, "--health", "test ! -e down", "--health-interval", "1s", "-e", endpoints],
                "python": [sys.executable, "-B", MIRROR + ".py", options],
                "node": ["node", MIRROR + ".mjs", os.path.join(checkout, "build/node/index.js"), options]}
        self.processes[name] = self.publisher.sandbox.run(
            argv[name.partition(".")[2]], cwd=home, stdout=home / (name + ".log"), stderr=home / (name + ".log"),
            env=dict(os.environ, PYTHONPATH=os.path.join(checkout, "client/python")))

    def roll_out(self, name: str) -> None:
        """With the command lines of both releases."""
        for self.publisher.program, suffix in (earlier_command(), "-old"), (CHANGEAGENT, ""):
            self.publisher.publish(version(name + suffix), "--wait-for", "*", "--expect", "6", "--wait", "60s")

    def watch(self, seconds: float, *allowed: str) -> None:
        """Checks for this long that all machines are in one of these states."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            states = states_of(self.publisher)
            check(states.keys() == self.processes.keys() and set(states.values()) <= set(allowed), "%r" % states)
            time.sleep(1)


def earlier_command() -> str:
    return os.path.join(older_programs(LEVEL7), "changeagent")


def states_of(fleet: Fleet) -> dict[str, str]:
    done = execute(CHANGEAGENT, "machines", "-o", "json", "--endpoints", fleet.endpoint)
    check(done.stdout, "machines has exited with %d: %s" % (done.returncode, done.stderr))
    return {row["name"]: row["state"] for row in json.loads(done.stdout)["machines"]}


def wait_states(fleet: Fleet, expected: dict[str, str]) -> None:
    try:
        wait_for("the states %r" % expected, lambda: expected.items() <= states_of(fleet).items(), every=1, seconds=90)
    except Failed as failed:
        raise Failed("%s; they are %r" % (failed, states_of(fleet))) from failed


def start_nodes(sandbox: Sandbox, earlier: int) -> list[tool.Node]:
    """The first `earlier` of three nodes run the earlier release."""
    nodes = sandbox.cluster(3, start=False).nodes
    start_with(older_programs(LEVEL7), nodes[:earlier])
    start_with(tool.BIN, nodes[earlier:])
    wait_level(wait_leader(nodes), LEVELS[LEVEL7] if earlier else LEVEL)
    return nodes


@other_release
def test_earlier_machines_are_not_silent_at_new_nodes(sandbox: Sandbox) -> None:
    """The machines of this release that are killed show that enough time has passed."""
    fleet = MixedFleet(sandbox, start_nodes(sandbox, 0))
    for kind in KINDS:
        fleet.processes["new." + kind].kill()

    def are_silent() -> bool:
        states = states_of(fleet.publisher)
        check(all(states["old." + kind] == "ok" for kind in KINDS), "%r" % states)
        return all(states["new." + kind] == "silent" for kind in KINDS)
    wait_for("the killed machines to be silent", are_silent, every=1, seconds=90)


@other_release
def test_no_machine_is_silent_at_earlier_nodes(sandbox: Sandbox) -> None:
    fleet = MixedFleet(sandbox, start_nodes(sandbox, 3))
    fleet.watch(PAST_SILENCE_S, "ok")
    (fleet.publisher.home / "down").touch()  # level 7 cannot store this condition, and must still get the reports
    fleet.roll_out("v3")


@other_release
def test_no_machine_is_silent_in_a_cluster_of_both_releases(sandbox: Sandbox) -> None:
    nodes = start_nodes(sandbox, 1)
    fleet = MixedFleet(sandbox, nodes)
    fleet.watch(PAST_SILENCE_S, "ok")
    ports = {connection.port for connection in connections_of([fleet.processes["new.sync"].pid])}
    check(ports == {port_of(nodes[0].places()["api"])}, "sync does not use the earlier node")
    check(feature_level(nodes[1]) == LEVELS[LEVEL7], "the feature level has risen")
    fleet.roll_out("v3")


@other_release
def test_running_machines_report_their_states_after_an_upgrade_of_the_nodes(sandbox: Sandbox) -> None:
    """Nothing is published after the upgrade, and no machine is restarted."""
    nodes = start_nodes(sandbox, 3)
    fleet = MixedFleet(sandbox, nodes)
    (fleet.publisher.home / "down").touch()
    for node in nodes:
        node.restart()
        wait_leader(nodes)
        fleet.watch(1, "ok", "unknown", "unhealthy")
    wait_level(nodes[0], LEVEL)
    wait_states(fleet.publisher, dict.fromkeys(fleet.processes, "ok") | {"new.sync": "unhealthy"})


def earlier_rollout(fleet: Fleet, name: str, code: int) -> None:
    execute(earlier_command(), "rollout", "app/", "--consumers", name, "--endpoints", fleet.endpoint, code=code)


@other_release
def test_an_earlier_rollout_keeps_its_exit_codes(sandbox: Sandbox) -> None:
    """Each machine of this release has a twin of the earlier one, for which the code must be the same."""
    fleet, kinds = start_fleet(sandbox, []), ("canary", "sick", "edited", "failing", "dead")
    machines = {(age, kind): fleet.add("%s.%s" % (age, kind)) for age in ("old", "new") for kind in kinds}

    def check_codes(**codes: int) -> None:
        for (_, kind), machine in machines.items():
            earlier_rollout(fleet, machine.name, codes.get(kind, 0))
    for (age, _), machine in machines.items():
        machine.program = earlier_command() if age == "old" else CHANGEAGENT
        machine.start().check_reloads("v1")
    fleet.publish(version("trial"), "--stages", "*.canary", *staged(10)[2:], "--no-promote")
    for age in "old", "new":
        (machines[age, "sick"].home / "fails-health-v1").touch()
        pathlib.Path(machines[age, "edited"].home, "live", "hotfix").touch()
    wait_states(fleet, {"new.canary": "trying", "new.sick": "unhealthy", "new.edited": "edited"})
    check_codes()

    for age in "old", "new":
        (machines[age, "sick"].home / "fails-health-v2").touch()
        (machines[age, "failing"].home / "fails-check-v2").touch()
        machines[age, "dead"].end(signal.SIGKILL)
    fleet.program = earlier_command()
    fleet.publish(version("v2"), "--wait-for", "*.sick", "--expect", "2")
    wait_states(fleet, {"%s.%s" % (age, kind): state for age in ("old", "new")
                        for kind, state in (("canary", "ok"), ("edited", "ok"), ("failing", "failed"))})
    check_codes(failing=1, dead=4)
    earlier_rollout(fleet, "nobody", 3)
