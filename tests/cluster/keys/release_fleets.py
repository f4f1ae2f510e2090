"""How far a staged release gets in a fleet whose machines come and go, restart their service, or are harmed by it.

The tests judge by what the commands of the machines have recorded. With --long, a fleet has 50 machines.
"""
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
from typing import Sequence

from kit.commands import CHANGEAGENT, execute, output_of
from kit.gate import Gate
from kit.harness import PATIENCE_S, Sandbox, Skipped, check, has_long_form, must_stay, wait_for
from kit.machine import isolate, need_program
from kit.network import Network
from kit.nodes import cluster_and_leader, wait_level
from kit.releases import LEVEL
from kit.stages import Fleet, Machine, staged, start_fleet, version

V1, V2 = version("v1"), version("v2")


class Link(Gate):
    """The network of one machine. Its file `unplugged` stops all requests, and `filtered` only new connections."""

    def __init__(self, endpoint: str, home: pathlib.Path) -> None:
        self.home = home
        super().__init__(endpoint, lambda: False)

    def serve(self, client: socket.socket) -> None:
        if not (self.home / "filtered").exists():
            super().serve(client)
            return
        with client, contextlib.suppress(OSError):
            while client.recv(1 << 20):
                pass

    def admits(self) -> bool:
        return not (self.home / "unplugged").exists()


def add_machines(sandbox: Sandbox, count: int) -> Fleet:
    """Returns a fleet whose machines are not started yet. The first is the canary."""
    fleet = start_fleet(sandbox, [])
    fleet.interval = sandbox.times("100ms", "1s")
    for name in "canary", *("m%d" % number for number in range(1, count)):
        fleet.add("edge." + name)
    return fleet


def start_all(machines: Sequence[Machine]) -> None:
    for machine in [machine.start() for machine in machines]:
        machine.wait_event("healthy", "v1")


def having(fleet: Fleet, event: str, name: str) -> list[Machine]:
    """The machines that have noted this event for a version, in the order in which they first did."""
    by_name = {machine.name: machine for machine in fleet.machines}
    return [by_name[who] for who in dict.fromkeys(who for who, *rest in fleet.events() if rest == [event, name])]


def hold_health(machines: Sequence[Machine], name: str) -> None:
    for machine in machines:
        (machine.home / ("holds-health-" + name)).touch()


def allow_health(machines: Sequence[Machine], name: str) -> None:
    for machine in machines:
        (machine.home / ("holds-health-" + name)).unlink(missing_ok=True)


def wait_loaded(fleet: Fleet, publisher: subprocess.Popen[bytes], count: int) -> list[Machine]:
    """Waits until exactly this many machines have loaded v2, which is not promoted yet."""
    wait_for("%d machines to load v2" % count,
             lambda: len(having(fleet, "reload", "v2")) >= count or publisher.poll() is not None, every=0.05,
             seconds=100)
    if publisher.poll() is not None:
        fleet.finish(publisher)
    loaded = having(fleet, "reload", "v2")
    check(len(loaded) == count, "%d machines have loaded v2, not %d" % (len(loaded), count))
    fleet.check_published("v1")
    return loaded


# ---- good releases ----

def replace(fleet: Fleet, machines: Sequence[Machine], number: int) -> None:
    for machine in machines:
        machine.end(number)
        fleet.machines.remove(machine)
    start_all([fleet.add(machine.name + "-new") for machine in machines])


def let_pass_until(fleet: Fleet, publisher: subprocess.Popen[bytes], count: int) -> list[Machine]:
    """Lets machines pass until this many have loaded v2. The last of them still holds the stage."""
    def has_enough() -> bool:
        if len(loaded := having(fleet, "reload", "v2")) < count:
            allow_health(loaded, "v2")
        return len(loaded) >= count or publisher.poll() is not None
    wait_for("%d machines to load v2" % count, has_enough, every=0.05, seconds=200)
    return wait_loaded(fleet, publisher, count)


@has_long_form
def test_a_good_release_is_promoted_while_waiting_machines_are_replaced(sandbox: Sandbox) -> None:
    count = sandbox.times(10, 50)
    fleet, second_stage, victims = add_machines(sandbox, count), count // 2, count // 10
    first = list(fleet.machines)
    for machine in first[1::2]:
        machine.flags = ["--expire", "1h"]
    start_all(first)
    hold_health(first, "v2")
    publisher = fleet.start_publisher(V2, "--stages", "*.canary,%d,100%%" % second_stage, "--expect", str(count),
                                      "--bake", "0s", "--wait", sandbox.times("15s", "60s"))
    # A tenth crashes during the first stage, and a tenth is shut down during the second.
    for size, number in (1, signal.SIGKILL), (second_stage, signal.SIGTERM):
        loaded = let_pass_until(fleet, publisher, size)
        replace(fleet, [each for each in fleet.machines if each in first and each not in loaded][:victims], number)
    loaded = let_pass_until(fleet, publisher, count - 2 * victims)
    check(set(loaded) <= set(first), "a machine that came after the call has tried the release")
    allow_health(loaded, "v2")
    said = fleet.finish(publisher, 0)
    check(all(machine.name in said for machine in set(first) - set(loaded)), "not all who left are named: " + said)
    for machine in fleet.machines:
        machine.check_reloads("v1", "v2")
    fleet.check_published("v1", "v2")


@has_long_form
def test_a_release_is_aborted_if_half_of_the_fleet_drops_out(sandbox: Sandbox) -> None:
    fleet = add_machines(sandbox, 6)
    start_all(fleet.machines)
    hold_health(fleet.machines[:1], "v2")
    publisher = fleet.start_publisher(V2, *staged(6), "--wait", "15s")
    wait_loaded(fleet, publisher, 1)
    for machine in fleet.machines[3:]:
        machine.end(signal.SIGTERM)
    allow_health(fleet.machines, "v2")
    fleet.finish(publisher, 4)
    for machine in fleet.machines[:3]:
        machine.wait_live(V1)
    fleet.check_published("v1")


def most_restarting(fleet: Fleet) -> int:
    """A service restarts from its reload until it is healthy."""
    restarting, most = set(), 0
    for machine, event, name in fleet.events():
        if (event, name) == ("reload", "v2"):
            restarting.add(machine)
        elif (event, name) == ("healthy", "v2"):
            restarting.discard(machine)
        most = max(most, len(restarting))
    return most


@has_long_form
def test_at_once_limits_how_many_services_are_restarting(sandbox: Sandbox) -> None:
    count = sandbox.times(9, 50)
    fleet, half = add_machines(sandbox, count), (count + 1) // 2
    start_all(fleet.machines)
    hold_health(fleet.machines, "v2")
    publisher = fleet.start_publisher(V2, "--stages", "*.canary,50%,100%", "--at-once", "3", "--expect", str(count),
                                      "--bake", "1s")
    for size in *range(1, half, 3), *range(half, count, 3), count:
        *others, slowest = wait_loaded(fleet, publisher, size)
        allow_health(others, "v2")
        must_stay(1, lambda: len(having(fleet, "reload", "v2")) == size, "a round began before the last had passed")
        allow_health([slowest], "v2")
    fleet.finish(publisher, 0)
    check(most_restarting(fleet) == 3, "%d services were restarting at once" % most_restarting(fleet))
    for machine in fleet.machines:
        machine.check_reloads("v1", "v2")


# ---- changes that harm their machines ----

class Harm:
    """A release in rounds, whose version has the effect of a shell command on each machine that loads it."""

    def __init__(self, sandbox: Sandbox, command: str, *flags: str, reboots: bool = False) -> None:
        self.sandbox, self.command, self.reboots = sandbox, command, reboots
        self.fleet, self.at_once = add_machines(sandbox, sandbox.times(7, 50)), sandbox.times(2, 3)
        self.previous_id = None
        for machine in self.fleet.machines:
            machine.flags = list(flags)
            machine.after_reload = "sync=$PPID; [ ! -e live/harms-reload ] || " + command
            if "unplugged" in command:
                machine.connection = ["--endpoints", Link(self.fleet.endpoint, machine.home).endpoint]
        start_all(self.fleet.machines)

    def restart_stopped(self) -> None:
        for machine in self.fleet.machines:
            if machine.process and machine.process.poll() is not None:
                machine.start()

    def has_ended(self, publisher: subprocess.Popen[bytes]) -> bool:
        if self.reboots:
            self.restart_stopped()
        plan = self.fleet.document(self.fleet.plan_key)
        return publisher.poll() is not None or (plan.get("state") == "aborted" and plan["id"] != self.previous_id)

    def start(self, name: str, *marks: str) -> subprocess.Popen[bytes]:
        self.previous_id = self.fleet.document(self.fleet.plan_key).get("id")
        return self.fleet.start_publisher(version(name, *marks), "--stages", "100%", "--at-once", str(self.at_once),
                                          "--expect", str(len(self.fleet.machines)), "--bake", "0s",
                                          "--wait", self.sandbox.times("10s", "30s"))

    def finish(self, publisher: subprocess.Popen[bytes], name: str, limit: int) -> None:
        """Repairs the machines once the release has ended, and counts those that ever loaded it."""
        def is_repaired() -> bool:
            """A `sync` that is stopping also reloads v1, but only one that stays runs the health command afterwards."""
            self.restart_stopped()
            has_exited, last = publisher.poll() is not None, {who: rest for who, *rest in fleet.events()}
            return has_exited and all(event == ["healthy", "v1"] for event in last.values())
        fleet = self.fleet
        wait_for("the release to end", lambda: self.has_ended(publisher), every=0.05, seconds=600)
        allow_health(fleet.machines, name)
        for machine in fleet.machines:
            (machine.home / "unplugged").unlink(missing_ok=True)
        wait_for("the machines to be back", is_repaired, every=0.1, seconds=100)
        said, count = fleet.finish(publisher, 1, 4), len(having(fleet, "reload", name))
        self.sandbox.say("%s: %d of %d machines have loaded it" % (name, count, len(fleet.machines)))
        check(0 < count <= limit, "%d machines have loaded %s; the limit is %d: %s" % (count, name, limit, said))
        fleet.check_published("v1")

    def check_in_reload(self) -> None:
        """No machine passes, and none may be replaced by another, so the first round is the last."""
        self.finish(self.start("in-reload", "harms-reload"), "in-reload", self.at_once)

    def check_after_health(self) -> None:
        """The first round can pass before it is harmed. The second cannot: its health waits for that harm."""
        fleet, name = self.fleet, "after-health"
        hold_health(fleet.machines, name)
        publisher = self.start(name)

        def wait_noted(event: str, count: int) -> bool:
            wait_for("%s on %d machines" % (event, count),
                     lambda: len(having(fleet, event, name)) >= count or self.has_ended(publisher), every=0.05,
                     seconds=100)
            return not self.has_ended(publisher)
        for index in range(len(fleet.machines)):
            if not wait_noted("holds-health", index + 1):
                break
            allow_health([machine := having(fleet, "holds-health", name)[index]], name)
            wait_for("a second health run",
                     lambda: machine.noted("healthy").count(name) > 1 or self.has_ended(publisher), every=0.05,
                     seconds=100)
            if (process := machine.process) and not self.has_ended(publisher):
                execute("sh", "-c", "sync=%d; %s" % (process.pid, self.command), cwd=machine.home, code=0)
                if "kill" in self.command:
                    process.wait(PATIENCE_S)
        self.finish(publisher, name, 2 * self.at_once)

    def check(self) -> None:
        self.check_in_reload()
        self.check_after_health()


@has_long_form
def test_a_change_that_shuts_machines_down_stops_early(sandbox: Sandbox) -> None:
    Harm(sandbox, "kill -TERM $sync").check()


@has_long_form
def test_a_change_that_shuts_machines_down_and_removes_their_names_stops_early(sandbox: Sandbox) -> None:
    Harm(sandbox, "kill -TERM $sync", "--expire", "1h").check()


@has_long_form
def test_a_change_that_reboots_machines_stops_early(sandbox: Sandbox) -> None:
    Harm(sandbox, "kill -KILL $sync", reboots=True).check()


@has_long_form
def test_a_change_that_cuts_machines_off_stops_early(sandbox: Sandbox) -> None:
    Harm(sandbox, "touch unplugged").check()


# ---- firewalls ----

RULES = """flush ruleset
table inet filter {
    chain output {
        type filter hook output priority 0; policy drop;
        ct state established,related accept
        tcp dport { %s } accept
    }
}
"""


def fleet_with_nftables(sandbox: Sandbox) -> tuple[Fleet, bytes, bytes]:
    """Each machine has a network namespace, and loads its rules. Also returns good rules and bad ones."""
    nft = need_program("nft")
    isolate()
    output_of("mount", "-t", "tmpfs", "tmpfs", "/run")  # for the names of the namespaces
    sandbox.networks.append(network := Network(3))
    network.open()
    cluster = sandbox.cluster(1, start=False)
    cluster.make(1, {"api": {"plain": "yes"}}, network.homes()[:1])
    cluster.up()
    fleet = Fleet(sandbox, wait_level(cluster.nodes[0], LEVEL))
    for name, space in zip(("edge.canary", "edge.b"), map(network.space, network.names[1:])):
        machine = fleet.add(name)
        machine.program, machine.after_reload = str(machine.home / "changeagent"), nft + " -f live/rules"
        pathlib.Path(machine.program).write_text(
            '#!/bin/sh\nexec %s netns exec %s %s "$@"\n' % (need_program("ip"), space, CHANGEAGENT))
        os.chmod(machine.program, 0o755)
    return fleet, (RULES % "22, 1024-65535").encode(), (RULES % "22").encode()


def fleet_with_relays(sandbox: Sandbox) -> tuple[Fleet, bytes, bytes]:
    fleet = Fleet(sandbox, wait_level(cluster_and_leader(sandbox, 1)[1], LEVEL))
    for machine in map(fleet.add, ("edge.canary", "edge.b")):
        machine.connection = ["--endpoints", Link(fleet.endpoint, machine.home).endpoint]
        machine.after_reload = ". live/rules"
    return fleet, b"rm -f filtered\n", b"touch filtered\n"


def test_rules_that_accept_only_established_connections_are_not_promoted(sandbox: Sandbox) -> None:
    try:
        fleet, good, bad = fleet_with_nftables(sandbox)
    except Skipped as reason:
        sandbox.say("a relay stands in for nftables: %s" % reason)
        fleet, good, bad = fleet_with_relays(sandbox)
    fleet.publish(V1 | {"rules": good})
    start_all(fleet.machines)
    canary, other = fleet.machines
    said = fleet.publish(version("locks-out") | {"rules": bad}, *staged(2), code=1).stderr
    check(any("edge.canary" in line and "connect" in line for line in said.splitlines()), said)
    canary.wait_live(V1 | {"rules": good})
    fleet.publish(V2 | {"rules": good}, *staged(2))
    canary.check_reloads("v1", "locks-out", "v1", "v2")
    other.check_reloads("v1", "v2")
    fleet.check_published("v1", "v2")


# ---- the way back ----

@has_long_form
def test_a_health_command_that_hangs_does_not_delay_an_abort(sandbox: Sandbox) -> None:
    """A hold ends after a minute with the note `healthy`, so a machine that waits for it leaves that trace."""
    fleet = add_machines(sandbox, 2)
    hanging, failing = fleet.machines
    hanging.flags = ["--command-timeout", "1h"]
    start_all(fleet.machines)
    for name in "aborted", "failed":
        hold_health(fleet.machines, name)
        publisher = fleet.start_publisher(version(name), "--stages", "100%", "--expect", "2", "--bake", "0s")
        for machine in fleet.machines:
            machine.wait_event("holds-health", name)
        if name == "aborted":
            fleet.release("abort")
        else:
            (failing.home / ("fails-health-" + name)).touch()
            allow_health([failing], name)
        fleet.finish(publisher, 1)
        check(name not in hanging.noted("healthy"), "the revert has waited for the health command")
        for machine in fleet.machines:
            last = [event for who, *event in fleet.events() if who == machine.name][-1]
            check(last == ["healthy", "v1"], "publish has exited when %s was at %s" % (machine.name, last))
    fleet.check_published("v1")
