"""Programs of the earlier releases beside those of today: nodes of both in one cluster, old clients, old sources."""
import functools
import itertools
import os
import re
import subprocess

from kit import harness
from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.disks import sealed_files
from kit.files import write_file
from kit.harness import ROOT, ask_until, check, dump, run_tool, status, tool, wait_for, wait_leader
from kit.keys import Model, scan_at, trim, try_put
from kit.nodes import cluster_and_leader, feature_level
from kit.releases import LEVEL, LEVEL5, LEVELS, PREVIOUS, each_release, older_programs, run_older, start_with
import msgpack


def delete(node, key, txid=None):
    """Deletes a key without naming tags. Returns the id and the tags of the deletion."""
    api = node.places()["api"]
    done = ask_until(api, "put", "put_done", txid=txid or os.urandom(16),
                     born=ask_until(api, "hello", "hello_is")["born"],
                     body=msgpack.packb({"changes": [{"key": key, "delete": True}]}))
    return done["id"], ask_until(api, "get", "get_is", id=done["id"], min_id=done["id"])["change"]["tags"]


@each_release()
def test_a_cluster_is_upgraded_node_by_node(sandbox, release):
    programs = older_programs(release)
    cluster = sandbox.cluster(start=False)
    start_with(programs, cluster.nodes)
    wait_leader(cluster.nodes)
    load = sandbox.load(cluster.nodes)
    sandbox.follow(cluster.nodes)
    load.wait_progress()
    for node in cluster.nodes[:2]:
        node.stop()
        node.start()
        wait_leader(cluster.nodes)
        load.wait_progress()
    leader = wait_leader(cluster.nodes)  # leadership goes from one version to the other and back
    others = [node for node in cluster.nodes if node is not leader]
    for node in others + [leader]:
        endpoints = endpoints_of(cluster.nodes)
        execute(CHANGEAGENT, "leader", "transfer", node.name, "--endpoints", endpoints, code=0)
        wait_for("%s to lead" % node.name, lambda node=node: status(node).get("role") == "leader")
        load.wait_progress()
    sandbox.judge(cluster, load.stop())
    start_again = cluster.nodes[0]  # its directory was written by both, and the older programs still open it
    start_again.stop()
    start_with(programs, [start_again])
    wait_leader(cluster.nodes)
    check(dump(start_again) == dump(cluster.nodes[2]), "the older programs read something else")
    check(feature_level(cluster.nodes[1]) == LEVELS[release], "the feature level rose beside older programs")
    for key in "first", "second", "kept":
        run_older(release, "put", "on", "--key", key, "--tag", "lamps", "--endpoints", start_again.places()["api"])
    names = {"first": os.urandom(16), "second": os.urandom(16)}
    deleted = {key: delete(node, key, names[key]) for key, node in zip(names, cluster.nodes)}
    inherited = ["lamps"] if LEVELS[release] >= 3 else []
    check(all(tags == inherited for _, tags in deleted.values()), "deletions beside older programs: %r" % deleted)
    validator = "validator", "set", "prices", "--url", "http://127.0.0.1:1/", "--tag", "none"
    code, _, error = run_tool(cluster.nodes[1], *validator)
    check(code == 0 if LEVELS[release] >= 2 else code == 1 and "cluster.feature_level is 2" in error,
          "a validator beside older programs: %s" % error)
    for node in start_again, cluster.nodes[2]:
        node.stop()
        node.start()
        wait_leader(cluster.nodes)
    wait_for("the newest feature level", lambda: all(feature_level(node) == LEVEL for node in cluster.nodes))
    for key, txid in names.items():
        check(delete(cluster.nodes[2], key, txid) == deleted[key], "a retry after the upgrade gets another result")
    check(delete(start_again, "kept")[1] == ["lamps"], "a key from before the upgrade passes on no tags")
    check(run_tool(cluster.nodes[1], *validator)[0] == 0, "a validator when all are upgraded")


@each_release(PREVIOUS)
def test_the_feature_level_rises_under_load(sandbox, release):
    """The cluster begins with both releases, at the highest level that both know."""
    cluster = sandbox.cluster(start=False)
    old, new = cluster.nodes[0], cluster.nodes[1]
    start_with(older_programs(release), [old])
    start_with(tool.BIN, cluster.nodes[1:])
    wait_leader(cluster.nodes)
    wait_for("the level of that release", lambda: feature_level(new) == LEVELS[release])
    load = sandbox.load(cluster.nodes)
    load.wait_progress()
    old.stop()
    old.start()
    wait_for("the newest feature level", lambda: feature_level(new) == LEVEL)
    load.wait_progress()
    sandbox.judge(cluster, load.stop())


@each_release(LEVEL5)
def test_snapshots_go_both_ways(sandbox, release):
    """Each has a sealed segment, a trimmed beginning, tags, deleted keys and values that are only in the log."""
    for sender, receiver in itertools.permutations((older_programs(release), tool.BIN)):
        options = {"catchup_entries": 16, "catchup_rate": 0}  # with a rate, a log that grows fast is sent as entries
        cluster, model = sandbox.cluster(extra={"consensus": options}, start=False), Model()
        *others, late = cluster.nodes
        start_with(sender, others)
        start_with(receiver, [late])
        wait_for("the level of that release", lambda: feature_level(late) == LEVELS[release])
        late.stop()
        leader = wait_leader(others)
        for number in range(100):
            values = [("k/%d" % number, b"v" * 30 * number), ("k/%d" % (number // 2 - 1), None)]
            model.put(leader, values, ["t/%d" % number])
        model.fill_segment(leader)
        model.put(leader, [("k/99", b"newer")])
        wait_for("a sealed segment", lambda: sealed_files(leader))
        point = trim(leader, keep=9) - 1
        start_with(receiver, [late])
        wait_for("a snapshot", lambda: "event=snapshot_installed" in harness.log_of(late), every=0.1)
        conditions = [{"tag": "t/0", "id": 2}, {"key": "k/0", "id": 0}, {"prefix": "k/", "id": len(model.changes)}]
        done = try_put(late, {"expect": conditions, "changes": [{"data": b"checked"}]})
        check(done["verb"] == "put_done", "conditions after the snapshot: %r" % done)
        for id in point, done["id"]:
            check(scan_at(late, id=id, min_id=id)[1] == model.state(id), "the state at %d differs" % id)
        late.stop()
        execute(os.path.join(receiver, "changeagent"), "verify", late.data, code=0)
        cluster.kill_all()


@each_release()
def test_older_clients_work_with_nodes_of_today(sandbox, release):
    older = functools.partial(run_older, release)
    cluster = sandbox.cluster(count=1)
    node = cluster.nodes[0]
    wait_leader([node])
    endpoint = ("--endpoints", node.places()["api"])
    older("put", "hello", "--tag", "greetings", "--key", "first", "--header", "a=b", *endpoint)
    check("hello" in older("get", "--key", "first", "-o", "json", *endpoint), "get shows something else")
    older("put", "--lines", *endpoint, input="one\ntwo\n")
    older("cluster", "config", "set", "retention.min_records=1000", *endpoint)
    older("holder", "set", "reader", "--from", "2", *endpoint)
    older("rule", "set", "audit/*", "--keep", "1d", *endpoint)
    for words in (("list",), ("scan",), ("count",), ("head",), ("status", "--all"), ("member", "list"),
                  ("holder", "list"), ("rule", "list"), ("client", "list"), ("follow", "--since", "0", "-n", "3")):
        shown = older(*words, "-o", "json", *endpoint)
        code, today, said = run_tool(node, *words, "-o", "json")
        check(code == 0 and bool(shown) == bool(today), "%r: %r and %r %s" % (words, shown, today, said))
    check(delete(node, "first")[1] == ["greetings"], "the deletion has no tags")
    path, today = os.path.join(sandbox.dir, "dump.ndjson"), run_tool(node, "dump")[1]
    untimed = functools.partial(re.sub, '"time":"[^"]*",', "")
    check(untimed(older("dump", *endpoint)) == untimed(today), "the dumps differ")
    write_file(path, today)
    check("sound: 4 changes" in older("verify", path), "a dump of today is not read")


@each_release()
def test_a_program_written_for_the_older_library_builds_and_runs(sandbox, release):
    older_programs(release)
    cluster, _ = cluster_and_leader(sandbox, count=1)
    program = os.path.join(sandbox.dir, "load")
    libraries = ["-lczmq", "-lzmq", "-lsodium", "-lsqlite3", "-lm"]
    subprocess.run(["gcc", "-std=gnu23", "-D_GNU_SOURCE", "-I", ROOT, "-pthread", "-o", program,
                    os.path.join(release, "tests", "cluster", "kit/load.c" if LEVELS[release] > 5 else "load.c"),
                    os.path.join(ROOT, "build", "plain", "libinternal.a"), *libraries], check=True)
    today, harness.LOAD = harness.LOAD, program
    try:
        load = sandbox.load(cluster.nodes, count=200)
    finally:
        harness.LOAD = today
    sandbox.judge(cluster, load.wait(), least=800)
