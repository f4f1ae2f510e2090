"""`sync` keeps one connection, and moves to another node without harm."""
import itertools
import json
import os
import signal
import struct
import time
from collections.abc import Callable

from kit.buffering_proxy import BufferingProxy
from kit.commands import cli, endpoints_of
from kit.connections import LongPolls, begin_at, connections_of, port_of
from kit.credentials import Authority
from kit.files import text_of, write_files
from kit.gate import Gate
from kit.harness import ROOT, Sandbox, check, long_only, tool, wait_for
from kit.nodes import Paused, cluster_and_leader, counter, one_node, wait_level
from kit.releases import LEVEL
from kit.slow_link import SlowLink
from kit.stages import Fleet, Machine, staged, version

SILENCE_S = 30  # after which a trial is reverted, and a machine is silent
RETURN_S = 600  # the longest time between two visits to a preferred node
STEP_S = 15  # by which the clock of sync jumps; with two long polls of 5 s, it is less than SILENCE_S
CLOCK = os.path.join(ROOT, "build/plain/tests/bench/fleet_clock.so")


def start_machine(sandbox: Sandbox, node: tool.Node, endpoints: str, name: str = "app") -> Machine:
    fleet = Fleet(sandbox, wait_level(node, LEVEL), name)
    fleet.machine_connection, fleet.interval = ["--endpoints", endpoints], "1s"
    fleet.publish(version("v1"))
    return fleet.add("edge.canary")


def node_of(machine: Machine, nodes: list[tool.Node]) -> tool.Node:
    """Waits until the machine has only one connection."""
    def only_port() -> int:
        assert machine.process
        ports = [connection.port for connection in connections_of([machine.process.pid])]
        return ports[0] if len(ports) == 1 else 0
    port = wait_for("a single connection", only_port, every=0.1)
    return next(node for node in nodes if port_of(node.places()["api"]) == port)


def test_sync_with_two_consumers_makes_one_handshake(sandbox: Sandbox) -> None:
    """`sync` rightly tries the other endpoints if the node stalls for half a second, so the best start counts.
    It first has to remove an old version, which takes long enough for its handle to connect."""
    def count_handshakes(name: str) -> int:
        node = one_node(sandbox)
        proxies = [BufferingProxy(node.places()["api"], 10 ** 8) for _ in range(3)]
        machine = start_machine(sandbox, node, ",".join(proxy.endpoint for proxy in proxies), name)
        old = write_files(machine.home / ".live.sync/versions/old", {str(number): b"" for number in range(2000)})
        os.utime(old, (0, 0))
        machine.start().check_reloads("v1")
        check(not old.exists(), "the old version is still there")
        machine.fleet.publish(version("v2"), "--wait-for", "edge.*")
        machine.end(signal.SIGKILL)
        return sum(proxy.connections for proxy in proxies)
    check(any(count_handshakes("app%d" % start) == 1 for start in range(5)), "each start made several handshakes")


def test_sync_leaves_a_node_that_has_no_long_poll_left(sandbox: Sandbox) -> None:
    cluster, leader = cluster_and_leader(sandbox)
    followers, names = [node.places()["api"] for node in cluster.nodes if node is not leader], itertools.count()
    full = [LongPolls(endpoint) for endpoint in followers]

    def deliver(endpoints: str) -> None:
        machine = start_machine(sandbox, leader, endpoints, "app%d" % next(names)).start()
        machine.check_reloads("v1")
        for name in "v2", "v3":
            for polls in full:
                polls.fill()
            machine.fleet.publish(version(name), "--wait-for", "edge.*")
        machine.end(signal.SIGKILL)  # the next attempt uses the same consumer name
    begin_at(followers, [leader.places()["api"]], deliver)


def test_sync_learns_the_new_addresses_from_a_node_that_stops(sandbox: Sandbox) -> None:
    cluster = sandbox.cluster(1, start=False)
    node, authority = cluster.nodes[0], Authority(sandbox, "unused")
    api, stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
    cli("authority", "sign", authority.dir, "server", node.name, "--public-key", node.places()["key"])
    cluster.write_config(node, cluster.members(), {"node": {"credentials": authority.file(node.name)},
                                                   "api": {"keyed_listen": api, "keyed_stream": stream}})
    old, new = Gate(api, lambda: False), Gate(api, lambda: False)
    machine = start_machine(sandbox, cluster.up(), old.endpoint)
    operator = ["--credentials", authority.file("operator")]
    machine.start(*operator).check_reloads("v1")
    cli("member", "set", node.places()["node"], "api=" + new.endpoint, "-e", node.places()["api"])
    wait_for("the node to announce it", lambda: cli("head", "-e", api, *operator) and new.pending, every=0.05)
    node.stop()
    old.close()
    node.start()
    machine.fleet.publish(version("v2"))
    machine.check_reloads("v1", "v2")


@long_only
def test_sync_tries_stale_nodes_one_after_the_other(sandbox: Sandbox) -> None:
    cluster, leader = cluster_and_leader(sandbox)
    proxies = [BufferingProxy(leader.places()["api"], 10 ** 8) for _ in range(16)]
    machine = start_machine(sandbox, leader, ",".join(proxy.endpoint for proxy in proxies)).start()
    machine.check_reloads("v1")
    for node in cluster.nodes:
        if node is not leader:
            node.kill()
    assert machine.process
    counts, pids, begin = [], [machine.process.pid], time.monotonic()
    wait_for("it to try every node", every=0.2,
             ask=lambda: counts.append(len(connections_of(pids))) or all(proxy.connections for proxy in proxies))
    time.sleep(5)  # to see that further attempts stay away, for which there is no event
    machine.end(signal.SIGKILL)
    again = (time.monotonic() - begin) // 10  # once it has tried them all, it tries one every 10 s
    check(max(counts) <= 8, counts)
    check(sum(proxy.connections for proxy in proxies) <= 17 + again, [proxy.connections for proxy in proxies])


@long_only
def test_sync_moves_to_the_nearest_node(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox, rtt_ms=40)
    nodes = link.cluster([link.near_home, link.far_home, link.far_home]).nodes
    fleet = start_machine(sandbox, nodes[0], endpoints_of(nodes)).fleet
    for number in range(5):
        fleet.add("edge.%d" % number)
    pids = [machine.start().process.pid for machine in fleet.machines]
    near = [port_of(nodes[0].places()["api"])] * len(pids)
    wait_for("one near connection each", lambda: [each.port for each in connections_of(pids)] == near, every=0.2)


class Trial:
    """A machine in a trial that does not end. It knows three nodes."""

    def __init__(self, sandbox: Sandbox) -> None:
        cluster, leader = cluster_and_leader(sandbox)
        self.nodes, self.machine = cluster.nodes, start_machine(sandbox, leader, endpoints_of(cluster.nodes))
        self.machine.fleet.endpoint = endpoints_of(self.nodes)

    def start(self) -> tool.Node:
        """Returns the node of the machine, which has run long enough to call a machine silent."""
        begin = time.monotonic()
        self.machine.start().check_reloads("v1")
        self.machine.fleet.start_publisher(version("v2"), *staged(1, bake="1h"))
        self.machine.wait_event("healthy", "v2")
        time.sleep(max(0, begin + SILENCE_S - time.monotonic()))
        return node_of(self.machine, self.nodes)

    def state(self) -> str:
        state = json.loads(self.machine.fleet.run("machines", "-o", "json", code=None).stdout)["machines"][0]["state"]
        check(state != "silent", "the machine is silent")
        self.machine.check_reloads("v1", "v2")
        return str(state)

    def waiting_reads(self) -> int:
        """The most at one node, without the request for its status. sync has two; another client may have one."""
        return max(counter(node, "api", "waiting_reads") for node in self.nodes) - 1

    def check_undisturbed(self, left: tool.Node, step: Callable[[], object] = lambda: None) -> None:
        """The machine may come back, if another node is slow and the one that it left serves it again."""
        assert self.machine.process
        has_moved, port = False, port_of(left.places()["api"])
        for _ in range(SILENCE_S + 5):
            time.sleep(1)
            step()
            self.state()
            ports = [each.port for each in connections_of([self.machine.process.pid])]
            has_moved |= bool(ports) and port not in ports
        check(self.state() == "trying", self.state())
        check(has_moved or node_of(self.machine, self.nodes) is not left, "it has not moved")


@long_only
def test_a_trial_continues_when_its_node_is_frozen(sandbox: Sandbox) -> None:
    trial = Trial(sandbox)
    node = trial.start()
    with Paused(list(node.processes().values())):
        trial.check_undisturbed(node)


@long_only
def test_a_trial_continues_when_its_node_is_full(sandbox: Sandbox) -> None:
    trial = Trial(sandbox)
    node = trial.start()
    assert trial.machine.process
    trial.machine.process.send_signal(signal.SIGSTOP)
    polls = LongPolls(node.places()["api"])
    wait_for("the long polls of sync to end", polls.has_all, every=0.1, seconds=20)  # or the trial would end
    trial.machine.process.send_signal(signal.SIGCONT)
    trial.check_undisturbed(node, polls.fill)


@long_only
def test_a_trial_continues_when_its_node_is_killed_and_when_sync_returns_to_it(sandbox: Sandbox) -> None:
    """Only the clock of sync jumps, so sync is stopped before each jump until the node has answered its long polls.
    They would otherwise time out, and sync would search for a node instead of visiting one."""
    trial, clock = Trial(sandbox), os.path.join(sandbox.dir, "clock")
    machine = trial.machine
    with open(clock, "w+b", buffering=0) as file:
        file.write(struct.pack("q", 0))
        machine.environment, machine.flags = {"LD_PRELOAD": CLOCK, "CLOCK_FILE": clock}, ["--verbose"]
        first = trial.start()
        first.kill()
        trial.check_undisturbed(first)
        second = node_of(machine, trial.nodes)
        first.start()
        assert machine.process
        log, move = machine.fleet.home / (machine.name + ".log"), "moving to " + first.places()["api"]
        for ahead_s in range(STEP_S, 2 * RETURN_S, STEP_S):
            machine.process.send_signal(signal.SIGSTOP)
            wait_for("the end of its long polls", lambda: trial.waiting_reads() == 0, every=0.2)
            os.pwrite(file.fileno(), struct.pack("q", ahead_s), 0)
            machine.process.send_signal(signal.SIGCONT)
            wait_for("new long polls", lambda: trial.waiting_reads() >= 2, every=0.2)
            node_of(machine, trial.nodes)  # a visit has ended
            trial.state()
            if move in text_of(log):
                break
    check(move in text_of(log) and node_of(machine, trial.nodes) is first, "it has not returned")
    trial.check_undisturbed(second)
