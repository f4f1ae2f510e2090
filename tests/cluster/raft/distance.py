"""Servers that are far apart or behind a slow link. `make links` has the long scenarios."""
from kit.distant import flood, peak_mib, start_replica, voters_apart, wait_last_id
from kit.harness import Sandbox, check, log_of, put_until_done, status, wait_for, wait_leader
from kit.nodes import counter, wait_caught_up
from kit.retention import put_large
from kit.slow_link import SlowLink


def test_voters_260_ms_apart_elect_a_leader_and_replace_it(sandbox: Sandbox) -> None:
    cluster, _ = voters_apart(sandbox, 260)
    leader = wait_leader(cluster.nodes)
    others = [node for node in cluster.nodes if node is not leader]
    first = put_until_done(others[0].places()["api"], "forwarded")
    leader.kill()
    wait_leader(others)
    second = put_until_done(others[1].places()["api"], "after the election")
    check(second["last_id"] > first["last_id"], "%r follows %r" % (second, first))


def test_a_slow_replica_gets_a_large_value_once_and_keeps_its_leader(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox)
    cluster = link.near_cluster()
    leader = cluster.nodes[0]
    replica = start_replica(link, cluster, leader)
    wait_for("the replica to join", lambda: "event=joined" in log_of(replica))
    link.set(kbit=2000)
    roles, before = log_of(replica).count("event=role "), link.counters()
    put_large(leader.places()["api"], 1, 600000)
    wait_last_id(replica, status(leader)["last_id"], 60)
    check((link.counters() - before).down < 1100000, "600000 bytes took %s" % ((link.counters() - before),))
    check(log_of(replica).count("event=role ") == roles, "the replica lost its leader meanwhile")


def test_a_snapshot_is_sent_once_over_a_slow_link(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox, kbit=2000)
    cluster = link.near_cluster(extra={"consensus": {"catchup_entries": 5}})
    leader = cluster.nodes[0]
    put_large(leader.places()["api"], 20, 200000)
    leader.restart()  # so that most entries are no longer in memory
    replica = start_replica(link, cluster, leader)
    wait_for("a part of the snapshot", lambda: link.counters().down > 900000, every=0.1)
    link.set(kbit=0)
    wait_for("the snapshot", lambda: "event=snapshot_installed" in log_of(replica), every=0.1)
    sent = counter(leader, "consensus", "slice_bytes")
    size = int(log_of(replica).split("event=snapshot_begun")[1].split("bytes=")[1].split()[0])
    check(size <= sent <= size + (256 << 10), "%d bytes were sent for a snapshot of %d" % (sent, size))


def test_handshakes_without_a_key_take_little_memory(sandbox: Sandbox) -> None:
    cluster = sandbox.cluster()
    node, other = cluster.nodes[:2]
    before = peak_mib(node)["consensus"]
    other.kill()
    connections = flood(node.places()["peer"], 5 << 20)
    grown = peak_mib(node)["consensus"] - before
    sandbox.say("consensus grew by %d MiB" % grown)
    check(grown < 100, "consensus grew by %d MiB" % grown)
    cluster.nodes[2].kill()
    other.start()
    put_until_done(node.places()["api"], "needs the peer that has just connected")
    wait_caught_up([node, other])
    for connection in connections:
        connection.close()
