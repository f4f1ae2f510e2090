"""A node that lags does not take its own head for the state at a later time."""
from kit.commands import check_exit
from kit.harness import Sandbox, ask, check, wait_leader
from kit.keys import Model, expect, scan_at
from kit.nodes import wait_level


def test_a_lagging_follower_answers_only_for_times_that_it_has_reached(sandbox: Sandbox) -> None:
    cluster, between = sandbox.cluster_apart()
    leader, model = wait_level(wait_leader(cluster.nodes)), Model()
    follower = next(node for node in cluster.nodes if node is not leader)
    expect(follower, "head", consistency="linearizable", min_id=model.put(leader, [("a", b"1")]))
    expect(follower, "scan_at", id=1)
    between.part([follower.name], [node.name for node in cluster.nodes if node is not follower])
    later = model.times[model.put(leader, [("b", b"2")])] + 1
    for verb, field in ("scan_at", "time"), ("list", "at_time"), ("list", "until_time"), ("estimate", "until_time"):
        reply = ask(follower.places()["api"], verb, **{field: later})
        is_marked = verb != "scan_at" and reply.get("stale")
        check(is_marked or reply.get("error") == "E_NO_QUORUM", "%s with %s: %r" % (verb, field, reply))
    check(scan_at(follower, time=model.times[1]) == (1, {"a": b"1"}), "a time that it has reached needs no leader")
    between.heal()
    check(scan_at(follower, time=later) == (2, model.state()), "the state at the later time")
    for time in later, 2**64 - 1:
        check(len(expect(follower, "list", at_time=time)["changes"]) == 2, "the page that ends at %d" % time)


def test_the_log_can_be_read_until_a_time_without_a_quorum(sandbox: Sandbox) -> None:
    nodes, model = sandbox.cluster(2).nodes, Model()
    leader = wait_level(wait_leader(nodes))
    follower = next(node for node in nodes if node is not leader)
    # Unlike head, list is served only by a node that knows that it has caught up with a leader.
    expect(follower, "list", min_id=model.put(leader, [("a", b"survivor")]))
    leader.kill()
    later = model.times[1] + 3600 * 10**9
    for flag in "--until-time", "--at":
        text = check_exit(follower, "list", flag, later)
        check("survivor" in text and "stale" in text, text)
    check(expect(follower, "estimate", until_time=later).get("stale"), "a count is not marked as stale")
    reply = ask(follower.places()["api"], "scan_at", time=later)
    check(reply.get("error") == "E_NO_QUORUM", "a state that the node cannot know: %r" % reply)
