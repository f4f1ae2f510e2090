"""Named consumers: their places are the same on all nodes, outlive a restart, and hold the log while asked to."""
import signal

from kit.consumers import place, places
from kit.harness import ask, ask_until, check, put_map, tool, wait_for, wait_leader
from kit.nodes import cluster_and_leader, wait_serving
from kit.retention import configure, wait_first_id


def check_refusals(node):
    removal = put_map(node.places()["api"], {"name": "none"}, consumer=True)
    for answer, error, word in ((place(node, "a b", 5), "E_BAD_REQUEST", "name"),
                                (place(node, "a", 9999), "E_AHEAD", "position"),
                                (place(node, "a", 5, history="0" * 16), "E_HISTORY", "restored"),
                                (place(node, "a", 5, hold_s=2592001), "E_LIMIT", "30 days"),
                                (removal, "E_NOT_FOUND", "list")):
        check(answer["verb"] == "failed" and answer["error"] == error and word in answer["detail"], "%r" % answer)


def test_consumers_keep_their_places_in_the_cluster(sandbox):
    cluster = sandbox.cluster()
    nodes = cluster.nodes
    api = wait_leader(nodes).places()["api"]
    wait_serving(nodes)
    for _ in range(8):
        check(put_map(api, {"changes": [{"data": "x"}] * 50})["verb"] == "put_done", "put")
    check(place(nodes[0], "billing", 100, hold_s=600)["verb"] == "put_done", "a place")
    check(places(nodes[0]) == {"billing": (100, 600)}, "it is not there at once")
    check(place(nodes[1], "billing", 90)["verb"] == "put_done", "an older place")
    check(place(nodes[2], "late", 300)["verb"] == "put_done", "another consumer")
    check_refusals(nodes[1])
    check(configure(api, {"retention.min_records": 20})["verb"] == "put_done", "set")
    wait_first_id(nodes, lambda first: first == 101, "a cut up to the place")
    check(place(nodes[0], "early", 50)["error"] == "E_TRUNCATED", "a place in what was cut")
    for node in nodes:
        node.kill()
    cluster.up()
    wait_leader(nodes)
    both = {"billing": (100, 600), "late": (300, 0)}
    wait_for("the places after a restart", lambda: all(places(node) == both for node in nodes), every=0.05)
    check(place(nodes[1], "billing", 200, hold_s=0)["verb"] == "put_done", "it holds no more")
    wait_first_id(nodes, lambda first: first > 101, "a cut that nothing holds")
    check(ask(api, "consumers")["first_id"] > 101, "the reply has another first id")


def test_a_linearizable_read_of_places_never_shows_an_older_one(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    late = next(node for node in cluster.nodes if node is not leader)
    wait_serving(cluster.nodes)
    check(put_map(leader.places()["api"], {"changes": [{"data": "x"}] * 9})["verb"] == "put_done", "put")
    check(place(leader, "billing", 4)["verb"] == "put_done", "a place")
    wait_for("the place at the other node", lambda: places(late) == {"billing": (4, 0)}, every=0.01)
    consensus = late.processes()["consensus"]
    tool.send_signal(consensus, signal.SIGSTOP)  # so that it learns nothing more
    try:
        check(place(leader, "billing", 9)["verb"] == "put_done", "a later place")
        answer = ask(late.places()["api"], "consumers", consistency="linearizable")
    finally:
        tool.send_signal(consensus, signal.SIGCONT)
    check(answer["verb"] == "failed" and answer["retryable"], "%r" % answer)
    rows = ask_until(late.places()["api"], "consumers", "consumers_are", consistency="linearizable")["consumers"]
    check([row["position"] for row in rows] == [9], "%r" % rows)
