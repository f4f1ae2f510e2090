"""What the whole cluster agrees on, and how long changes are kept."""
import json
import os

import msgpack
from kit.harness import (ask_until, check, log_of, must_stay, probe_status, put, put_map, put_until_done, run_tool,
                         status, tool, wait_for, wait_leader)
from kit.members import add_node, words_to_add
from kit.nodes import kill_process
from kit.retention import (check_truncated, configure, first_ids, put_large, segments, set_rule, settings_of,
                           wait_first_id, wait_kept)


def wait_settings(nodes, wanted):
    """All nodes have applied these."""
    wait_for("%r on all nodes" % wanted,
             lambda: all(wanted.items() <= settings_of(node).items() for node in nodes), every=0.05)


def test_settings_are_the_same_everywhere_and_hide_nothing(sandbox):
    cluster = sandbox.cluster()
    wait_leader(cluster.nodes)
    first, second = cluster.nodes[0].places()["api"], cluster.nodes[1].places()["api"]
    long_one = put_until_done(first, "x" * 5000)
    for wrong, error in (({"limits.tags": 65}, "E_LIMIT"), ({"no.such": 1}, "E_BAD_REQUEST"), ({}, "E_BAD_REQUEST"),
                         ({"limits.tags": "3"}, "E_BAD_REQUEST"), ({"limits.tags": 3, "limits.changes": 0}, "E_LIMIT")):
        answer = configure(second, wrong)
        check(answer["verb"] == "failed" and answer["error"] == error, "%r: %r" % (wrong, answer))
    before = settings_of(cluster.nodes[2])
    check(before["limits.tags"] == 64, "a refused setting was taken: %r" % before)
    done = configure(second, {"limits.change_bytes": 1024})
    check(done["verb"] == "put_done" and done.get("id", 0) == 0, "set: %r" % done)
    wait_settings(cluster.nodes, {"limits.change_bytes": 1024})
    refused = put(first, "x" * 5000)
    check(refused["verb"] == "failed" and "limits.change_bytes" in refused["detail"], "a put over it: %r" % refused)
    for node in cluster.nodes:
        node.kill()
    cluster.up()
    wait_settings(cluster.nodes, {"limits.change_bytes": 1024, "limits.tags": 64})
    for node in cluster.nodes:
        row = ask_until(node.places()["api"], "get", "get_is", id=long_one["id"])["change"]
        check(len(row["data"]) == 5000, "a long change was hidden by a lowered limit")


LONG = "x" * 1048000  # with what is around it, all that a change may have by default


def check_long(node, ids):
    """It shows them whole, once it has them."""
    api = node.places()["api"]
    wait_for("the long changes on %s" % node.name, lambda: status(node).get("last_id", 0) >= ids[-1])
    check(all(len(ask_until(api, "get", "get_is", id=one)["change"]["data"]) == len(LONG) for one in ids),
          "%s does not show a change that is longer than the limit now" % node.name)


def test_changes_over_a_lowered_limit_are_read_and_replicated(sandbox):
    cluster = sandbox.cluster(extra={"consensus": {"catchup_entries": 10}})
    leader = wait_leader(cluster.nodes)
    api, away = leader.places()["api"], next(node for node in cluster.nodes if node is not leader)
    away.kill()
    ids = [put_until_done(api, LONG)["id"] for _ in range(3)]  # a leader that starts anew holds fewer in memory
    check(configure(api, {"limits.change_bytes": 1024})["verb"] == "put_done", "set")
    check("limits.change_bytes" in put(api, LONG)["detail"], "the limit is not lower")
    away.start()
    check_long(away, ids)
    check("snapshot_begun" not in log_of(away), "it was to get entries")
    for _ in range(10):
        put_until_done(api, "a short one")
    for node in cluster.nodes:
        kill_process(node, "consensus")
    newcomer = add_node(cluster)
    code, _, said = run_tool(wait_leader(cluster.nodes[:3]), "member", *words_to_add(newcomer), "--block", "20000")
    check(code == 0 and "snapshot_installed" in log_of(newcomer), "it was to get a snapshot: %d %s" % (code, said))
    for node in cluster.nodes:
        check_long(node, ids)


def check_heals_without_state(cluster, node, first):
    """Its state is gone, and so is the log that made it: the node keeps its vote, and gets the leader's."""
    node.kill()
    home = os.path.join(node.dir, "data")
    for name in os.listdir(home):
        if name.startswith("state.db"):
            os.unlink(os.path.join(home, name))
    node.start()
    wait_first_id(cluster.nodes, lambda now: now >= first, "the state of %s" % node.name)
    leader = wait_leader(cluster.nodes)
    last = put_until_done(leader.places()["api"], "with a state again")["id"]
    wait_for("the same chain on all nodes", lambda: len({
        state["chain"] for state in map(status, cluster.nodes)}) == 1 and status(node)["last_id"] >= last)
    log = log_of(node)
    check("event=state_lost" in log and "event=snapshot_installed" in log, "it was not healed by a snapshot")
    check("directory_damaged" not in log, "it lost its vote")
    check_truncated(node, first)


def test_the_log_is_cut_at_the_same_id_everywhere(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    api = leader.places()["api"]
    put_large(api, 8)
    follower = next(node for node in cluster.nodes if node is not leader)
    follower.kill()  # in the middle of the first file, and within limits: it must come back by the log
    put_large(api, 28)
    others = [node for node in cluster.nodes if node is not follower]
    oldest = [segments(node)[0] for node in others]
    done = configure(api, {"retention.min_records": 20})
    check(done["verb"] == "put_done", "set: %r" % done)
    first = wait_first_id(others, lambda first: first > 100, "a cut")
    for node in others:
        check_truncated(node, first)
    wait_kept(others)
    check([segments(node)[0] for node in others] == oldest, "a file went that a server needs")
    follower.start()
    wait_leader(cluster.nodes)
    first = wait_first_id(cluster.nodes, lambda first: first > 100, "the same cut on all three")
    check("snapshot_installed" not in log_of(follower), "it came back by a snapshot")
    wait_for("the oldest file to go on all nodes",
             lambda: all(len(segments(node)) <= 2 for node in cluster.nodes), every=0.1)
    chain = {status(node)["chain"] for node in cluster.nodes}
    check(len(chain) == 1, "chains differ: %r" % chain)
    for node in cluster.nodes:
        node.kill()
    cluster.up()
    leader = wait_leader(cluster.nodes)
    put_until_done(leader.places()["api"], "after the restart")
    first = wait_first_id(cluster.nodes, lambda now: now >= first, "the cut after the restart")
    for node in cluster.nodes:
        check_truncated(node, first)
    sandbox.say("first id %d on all nodes; %s files left" % (first, [len(segments(node)) for node in cluster.nodes]))
    held = hold(api, "slow", first)
    check(held["verb"] == "put_done", "hold: %r" % held)
    check(set_rule(api, "kept/*", keep_s=60)["verb"] == "put_done", "a rule")
    victim = next(node for node in cluster.nodes if node is not leader)
    check_heals_without_state(cluster, victim, first)
    check([row["name"] for row in holders_of(victim)] == ["slow"], "the snapshot has no holder: %r" % holders_of(victim))
    rules = ask_until(victim.places()["api"], "rules", "rules_are")["rules"]
    check([(row["tag"], row["keep_s"]) for row in rules] == [("kept/*", 60)], "the snapshot has no rule: %r" % rules)


def follow_quiet_tag(sandbox, nodes):
    """A follower of the tag `quiet`. Gives the ids that it has printed."""
    path = os.path.join(sandbox.dir, "quiet")
    with open(path, "w") as out:
        process = sandbox.run([os.path.join(tool.BIN, "changeagent"), "follow", "--tag", "quiet", "-o", "ndjson",
                               "-e", ",".join(node.places()["api"] for node in nodes)], stdout=out)

    def ids():
        check(process.poll() is None, "the follower ended with %s" % process.returncode)
        with open(path) as file:
            return [json.loads(line)["id"] for line in file]
    return ids


def followed(nodes):
    """The nodes that somebody reads the stream of."""
    return [node for node in nodes if probe_status(node).get("processes", {}).get("api", {}).get("topics", 0) >= 2]


def test_a_follower_of_a_quiet_tag_outlives_a_cut_and_its_node(sandbox):
    cluster = sandbox.cluster()
    api = wait_leader(cluster.nodes).places()["api"]
    first = put_map(api, {"changes": [{"tags": ["quiet"]}]})["id"]
    ids = follow_quiet_tag(sandbox, cluster.nodes)
    wait_for("the first change", lambda: ids() == [first], every=0.02)
    check(configure(api, {"retention.min_records": 20})["verb"] == "put_done", "set")
    for _ in range(4):
        check(put_map(api, {"changes": [{"tags": ["loud"]}] * 50})["verb"] == "put_done", "others")
    wait_first_id(cluster.nodes, lambda now: now > first + 1, "a cut behind its position")
    node = followed(cluster.nodes)[0]
    others = [other for other in cluster.nodes if other is not node]
    reads = sum(status(other)["processes"]["api"]["reads"] for other in others)
    node.kill()
    wait_for("the follower at another node", lambda: ids() and followed(others), every=0.02)
    wait_for("a page behind the cut", lambda: ids() and sum(
        status(other)["processes"]["api"]["reads"] for other in others) > reads, every=0.02)
    node.start()
    put_until_done(wait_leader(cluster.nodes).places()["api"], "loud")
    last = put_map(api, {"changes": [{"tags": ["quiet"]}]})["id"]
    wait_for("the next change", lambda: ids() == [first, last], every=0.02)


def hold(endpoint, name, start=0, seconds=3600):
    """Sets a holder, or without a start removes it; the answer."""
    return put_map(endpoint, dict({"name": name}, **({"from": start, "for_s": seconds} if start else {})), holder=True)


def holders_of(node):
    return ask_until(node.places()["api"], "holders", "holders_are")["holders"]


def check_refusals(node):
    api = node.places()["api"]
    for fields, error, word in ((("slow", 1), "E_TRUNCATED", "first_id"), (("slow", 10**6), "E_AHEAD", "next"),
                                (("slow", 300, 2592001), "E_LIMIT", "2592000"), (("a b", 300), "E_BAD_REQUEST", "name"),
                                (("x" * 33, 300), "E_BAD_REQUEST", "name"), (("nobody",), "E_NOT_FOUND", "list")):
        answer = hold(api, *fields)
        check(answer["verb"] == "failed" and answer["error"] == error and word in answer["detail"],
              "%r: %r" % (fields, answer))
    for words, code in ((("set", "slow"), 2), (("set", "slow", "--from", "300", "--for", "never"), 2), (("list", "slow"), 2),
                        (("set", "slow", "--from", "1"), 7), (("remove", "nobody"), 3), (("set", "a b", "--from", "300"), 1)):
        done = run_tool(node, "holder", *words)
        check(done[0] == code and done[2], "holder %r: %r" % (words, done))
    code, said, _ = run_tool(node, "holder", "list", "-o", "json")
    check(code == 0 and [row["name"] for row in json.loads(said)["holders"]] == ["fast", "slow"], "list: %r" % said)


def test_the_log_is_not_cut_past_what_a_holder_needs(sandbox):
    cluster = sandbox.cluster()
    nodes = cluster.nodes
    api = wait_leader(nodes).places()["api"]
    born = ask_until(api, "hello", "hello_is")["born"]
    for _ in range(8):
        body = msgpack.packb({"changes": [{"data": "x"}] * 50}, use_bin_type=True)
        ask_until(api, "put", "put_done", txid=os.urandom(16), born=born, attempt=1, body=body)
    code, said, _ = run_tool(nodes[0], "holder", "set", "slow", "--from", "101", "--for", "1h")
    check(code == 0 and "slow" in said and "101" in said, "set: %d %r" % (code, said))
    check(hold(nodes[1].places()["api"], "fast", 201)["verb"] == "put_done", "set by another node")
    check(configure(api, {"retention.min_records": 20})["verb"] == "put_done", "set")
    wait_first_id(nodes, lambda first: first == 101, "a cut up to what the first needs")
    check_refusals(nodes[2])
    for node in nodes:
        node.kill()
    cluster.up()
    wait_leader(nodes)
    for node in nodes:
        wait_for("the holders on %s" % node.name,
                 lambda: [row["name"] for row in holders_of(node)] == ["fast", "slow"], every=0.05)
    must_stay(2.5, lambda: all(first in (None, 101) for first in first_ids(nodes)), "it was cut past a holder")
    code, said, _ = run_tool(nodes[1], "holder", "remove", "slow")
    check(code == 0 and "slow" not in said and "fast" in said, "remove: %d %r" % (code, said))
    wait_first_id(nodes, lambda first: first == 201, "a cut up to what the other needs")
    check(hold(api, "fast", 301, 4)["verb"] == "put_done", "renewed, for a while")
    wait_first_id(nodes, lambda first: first == 301, "the next cut, in its time")
    wait_first_id(nodes, lambda first: first > 301, "the end of its time")
    check(all(holders_of(node) == [] for node in nodes), "who was cut off is a holder still")
    told = [node.name for node in nodes if "event=holder_expired holder=fast from=301" in log_of(node)]
    check(told, "nobody told that a hold was over")
