"""Servers that are far apart or behind a slow link, with default timeouts."""
import functools
import os
import pathlib
import statistics
import time
from collections.abc import Callable
from typing import Any

import msgpack
from kit.commands import run_cli
from kit.distant import peak_mib, voters_apart
from kit.files import text_of
from kit.harness import (Sandbox, ask_until, check, has_figures, log_of, probe_status, put_map, put_until_done,
                         wait_for,
                         wait_leader)
from kit.nodes import wait_caught_up
from stage import WAIT_S, Curl, Meter, Stage

MIB = 1 << 20
PEAK_MIB_MAX = 244  # 256 MB


def replica_snapshot(kind: str, sandbox: Sandbox) -> None:
    """After a restart the leader has few entries in memory, and so it sends a snapshot."""
    stage = Stage(sandbox, config="consensus\n    catchup_entries = 2\n")
    leader, link = stage.voters[0], stage.link(kind)
    for _ in range(12):
        stage.publish(200000)
    leader.restart()
    stage.wait_ready(leader)
    meter, replica = Meter(link), stage.start_replica(link)
    wait_for("the snapshot to begin", lambda: replica.count_events("snapshot_begun"), every=0.2, seconds=WAIT_S)
    size = int(text_of(replica.log).split("event=snapshot_begun")[1].split("bytes=")[1].split()[0])
    curl = Curl(stage, kind, size)
    stage.wait_current(replica)
    curl.compare("a replica joins and gets a snapshot", meter.read())
    check(replica.count_events("snapshot_installed") == 1, "it did not install exactly one snapshot")
    stage.publish(10000)
    stage.wait_current(replica)


def replica_values(kind: str, sandbox: Sandbox) -> None:
    stage = Stage(sandbox)
    leader, replica = stage.voters[0], stage.start_replica(stage.link(kind))
    stage.wait_ready(replica)
    curl, meter = Curl(stage, kind, 2 * MIB), Meter(replica.link)
    for _ in range(2):
        stage.at(leader, "put", "--key", "large", "--file", stage.random_file(MIB))
    stage.wait_current(replica)
    curl.compare("a replica receives two values", meter.read())
    delays = []
    for _ in range(5):
        meter = Meter(replica.link)
        stage.at(replica, "put", "small", "--key", "small")
        check(stage.at(replica, "get", "--key", "small", "--linearizable").stdout != "", "the key is missing")
        delays.append(meter.read().seconds)
    sandbox.say("a put and a linearizable get at the replica, %s link: %.1f s" % (kind, statistics.median(delays)))
    check(replica.count_events("peer_disconnected") == 0, "the replica has closed its connection")


def replica_forwards(sandbox: Sandbox) -> None:
    """The value crosses the link twice: to the leader, and back in its log. The replica forwards it only once, but
    the client may repeat its request at the leader, which it can reach here too."""
    stage = Stage(sandbox)
    replica = stage.start_replica(stage.link("lossy"))
    stage.wait_ready(replica)
    stage.at(replica, "put", "first")  # the name of the writer is forwarded with its first put
    curl, meter = Curl(stage, "lossy", 2 * MIB), Meter(replica.link)
    before = stage.status(replica)["processes"]["consensus"]["forwarded"]
    stage.at(replica, "put", "--key", "large", "--file", stage.random_file(MIB), "--timeout", "120s")
    cost, forwarded = meter.read(), stage.status(replica)["processes"]["consensus"]["forwarded"] - before
    curl.compare("a put of 1 MiB at a replica", cost, most=2.2)
    check(forwarded == 1, "the replica forwarded it %d times" % forwarded)


def distant_status(node: Any) -> dict[str, Any]:
    """A new connection takes seconds if one of its first packets is lost."""
    return wait_for("the status of " + node.name, lambda: probe_status(node, 20))


def appended_bytes(node: Any) -> int:
    return distant_status(node)["processes"]["consensus"]["append_bytes"]


def voters(sandbox: Sandbox) -> None:
    cluster, _ = voters_apart(sandbox, 260, kbit=2000, loss=0.005)
    leader = wait_leader(cluster.nodes)
    follower = next(node for node in cluster.nodes if node is not leader)
    put_until_done(follower.places()["api"], "first")
    term, delays = distant_status(leader)["term"], []
    for _ in range(10):
        began = time.monotonic()
        put_until_done(follower.places()["api"], "forwarded")
        delays.append(time.monotonic() - began)
    sandbox.say("hello and put at a follower, voters 260 ms apart: %.1f s" % statistics.median(delays))
    answer = put_map(follower.places()["api"], {"changes": [{"data": b"all"}]}, ack="all")
    check(answer.get("ack") == "all", "a put for all voters: %r" % answer)
    sent, path = appended_bytes(leader), pathlib.Path(sandbox.dir, "large")
    path.write_bytes(os.urandom(MIB))
    code, _, said = run_cli([follower], "put", "--file", str(path), "--timeout", "80s")
    check(code == 0, "a put of 1 MiB: " + said)
    wait_caught_up(cluster.nodes)
    copies = (appended_bytes(leader) - sent) / MIB
    sandbox.say("a put of 1 MiB at a follower, 2 Mbit/s: the leader sent %.1f MiB to the two others" % copies)
    check(copies < 2.5, "the value was replicated more than once")
    check(distant_status(leader)["term"] == term, "there was an election")
    code, _, said = run_cli([leader], "leader", "transfer")
    check(code == 0 and wait_leader(cluster.nodes) is not leader, "the transfer failed: " + said)


@has_figures
def silent_leader(rtt_ms: int, most_s: float, sandbox: Sandbox) -> None:
    """The packets of the leader vanish, so no connection ends."""
    cluster, links = voters_apart(sandbox, rtt_ms)
    gaps = []
    for _ in range(3):
        leader = wait_leader(cluster.nodes)
        link, others = links[cluster.nodes.index(leader)], [node for node in cluster.nodes if node is not leader]
        put_until_done(leader.places()["api"], "before")
        terms, began = [log_of(node).count("role=leader") for node in others], time.monotonic()
        link.set(loss=1)
        wait_for("another leader", functools.partial(has_led_again, others, terms))
        gaps.append(time.monotonic() - began)
        link.set(loss=0)
    sandbox.figure("replacement of a silent leader, voters %d ms apart" % rtt_ms, statistics.median(gaps), "s", most_s)


def has_led_again(nodes: list, before: list[int]) -> bool:
    return [log_of(node).count("role=leader") for node in nodes] != before


def catch_up_memory(by: str, sandbox: Sandbox) -> None:
    """A follower returns after 300 MB were written to 300,000 keys."""
    cluster = sandbox.cluster(extra={"consensus": {"catchup_entries": 10 if by == "snapshot" else 10 ** 9}})
    leader = wait_leader(cluster.nodes)
    follower = next(node for node in cluster.nodes if node is not leader)
    follower.kill()
    api, data = leader.places()["api"], os.urandom(1000)
    born = ask_until(api, "hello", "hello_is")["born"]
    for put in range(300):
        body = msgpack.packb({"changes": [{"key": "%d/%d" % (key, put), "data": data} for key in range(1000)]})
        ask_until(api, "put", "put_done", txid=os.urandom(16), born=born, attempt=1, body=body)
    follower.start()
    wait_caught_up(cluster.nodes, WAIT_S)
    check(("event=snapshot_installed" in log_of(follower)) == (by == "snapshot"), "it did not catch up by " + by)
    for role, node in (("follower", follower), ("leader", leader)):
        peaks = peak_mib(node)
        sandbox.say("catching up by %s, peak of the %s: %d MiB %s" % (by, role, sum(peaks.values()), peaks))
        check(sum(peaks.values()) <= PEAK_MIB_MAX, "the %s needs too much memory" % role)


SCENARIOS: dict[str, Callable[[Sandbox], None]] = {
    **{"%s_%s" % (scenario.__name__, kind): functools.partial(scenario, kind)
       for scenario in (replica_snapshot, replica_values) for kind in ("lossy", "distant")},
    "replica_forwards": replica_forwards,
    "voters_260_ms": voters,
    "silent_leader_fast": functools.partial(silent_leader, 0, 1.5),
    "silent_leader_260_ms": functools.partial(silent_leader, 260, 8),
}
HEAVY_SCENARIOS: dict[str, Callable[[Sandbox], None]] = {
    "memory_by_%s" % by: functools.partial(catch_up_memory, by) for by in ("log", "snapshot")}
