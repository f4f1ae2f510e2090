"""Packets that vanish: no connection ends, nobody is told, and the promises hold."""
import itertools

from kit.harness import check, has_figures, has_long_form, longest_gap, now_us, status, wait_for, wait_leader
from kit.network import ip

ELECTION_MAX_MS = 1000  # consensus/election_max_ms


def others_of(cluster, *nodes):
    return [node for node in cluster.nodes if node not in nodes]


def names(nodes):
    return [node.name for node in nodes]


def wait_step_down(node):
    wait_for("%s to step down" % node.name, lambda: status(node).get("role") != "leader")


def has_stalled_connection(between, nodes):
    """After a partition has healed, a connection carries nothing until TCP's next retransmission."""
    return any("backoff:" in ip("netns", "exec", between.space(source), "ss", "-tinH", "state", "established",
                                "dst", between.address(target)).stdout
               for source, target in itertools.permutations(names(nodes), 2))


@has_figures
def test_a_leader_cut_off_without_a_farewell(sandbox):
    cluster, between = sandbox.cluster_apart()
    load = sandbox.load(cluster.nodes, rate=150)
    sandbox.follow(cluster.nodes)
    gaps = []
    for _ in range(sandbox.times(2, 20)):
        leader = wait_leader(cluster.nodes)
        load.wait_progress(bytes_more=20000)
        rest = others_of(cluster, leader)
        wait_for("the other two to reach each other", lambda: not has_stalled_connection(between, rest))
        begin = now_us()
        between.part(names([leader]), names(rest))
        wait_leader(rest)
        load.wait_progress(bytes_more=20000)
        gaps.append(longest_gap(load.history(), begin - 100000, now_us()))
        wait_step_down(leader)
        between.heal()
        wait_leader(cluster.nodes)
    sandbox.figure("pause of writes after the leader is cut off, longest", max(gaps), "ms", 2 * ELECTION_MAX_MS)
    sandbox.judge(cluster, load.stop(least=100))


def test_halves_and_one_direction(sandbox):
    cluster, between = sandbox.cluster_apart()
    load = sandbox.load(cluster.nodes, rate=150)
    sandbox.follow(cluster.nodes)
    load.wait_progress()
    leader = wait_leader(cluster.nodes)
    near, far = others_of(cluster, leader)
    between.part(names([leader, near]), names([far]))  # the majority keeps its leader
    load.wait_progress(bytes_more=20000)
    check(wait_leader([leader, near]) is leader, "the majority lost its leader")
    between.heal()
    wait_leader(cluster.nodes)
    load.wait_progress()
    leader = wait_leader(cluster.nodes)
    for node in others_of(cluster, leader):  # the leader hears nobody, all hear the leader
        between.cut(node.name, leader.name)
    wait_step_down(leader)
    wait_leader(others_of(cluster, leader))
    load.wait_progress(bytes_more=20000)
    between.heal()
    leader = wait_leader(cluster.nodes)
    for node in others_of(cluster, leader):  # nobody hears the leader, it hears all
        between.cut(leader.name, node.name)
    wait_leader(others_of(cluster, leader))
    load.wait_progress(bytes_more=20000)
    between.heal()
    wait_leader(cluster.nodes)
    load.wait_progress()
    sandbox.judge(cluster, load.stop(least=100))


def test_a_bridge_between_two_that_do_not_see_each_other(sandbox):
    cluster, between = sandbox.cluster_apart()
    load = sandbox.load(cluster.nodes, rate=150)
    leader = wait_leader(cluster.nodes)
    load.wait_progress()
    lost, bridge = others_of(cluster, leader)
    between.part(names([leader]), names([lost]))
    load.wait_progress(bytes_more=20000)
    status(bridge)  # it still replies
    between.heal()
    wait_leader(cluster.nodes)
    sandbox.judge(cluster, load.stop(least=100))
