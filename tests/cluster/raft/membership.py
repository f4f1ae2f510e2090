"""Members come, go and move while clients write: no write is lost or refused, and nobody disturbs."""
import itertools
import json
import os
import subprocess

from kit.commands import CHANGEAGENT, execute, run_cli
from kit.connections import begin_at
from kit.files import text_of
from kit.harness import (PATIENCE_S, Failed, ask, check, has_long_form, leads, log_of, long_only, longest_gap,
                         must_stay, now_us, put, put_until_done, status, tool, wait_for, wait_leader)
from kit.members import add_node, id_of, member, rows_of, without_failures, words_to_add


def terms_of(nodes):
    return {status(node)["term"] for node in nodes}


def judge(sandbox, cluster, stay, load, least=100):
    """The nodes that stay are level and every promise is kept; no write failed."""
    history = load.stop()
    without_failures(history)
    everybody, cluster.nodes = cluster.nodes, stay
    sandbox.judge(cluster, history, least=least)
    cluster.nodes = everybody


def wait_role(node, role, seconds=PATIENCE_S):
    try:
        wait_for("%s to be %s" % (node.name, role), lambda: status(node).get("role") == role, seconds=seconds)
    except Failed as failed:
        raise Failed("%s: %s" % (failed, status(node))) from failed


def test_a_new_node_is_added_under_load(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=200)
    load.wait_progress()
    four = add_node(cluster)
    told = member(cluster.nodes[:1], *words_to_add(four))
    check(told["done"], "the answer says it is not done")
    row = rows_of(cluster.nodes[1:2])[id_of(four)]
    check(row["role"] == "voter" and row["name"] == "n4", "the new one is %s" % row)
    load.wait_progress()
    lists = [rows_of([node]).keys() for node in cluster.nodes]
    check(all(one == lists[0] for one in lists), "the nodes do not show the same members")
    again = member(cluster.nodes[:1], *words_to_add(four))
    check(again["done"] and again["index"] == told["index"], "told twice it is changed twice")
    judge(sandbox, cluster, cluster.nodes, load)
    cluster.nodes[0].kill()  # it votes: two of the other three are not enough, three are
    wait_leader(cluster.nodes[1:])
    put_until_done(four.places()["api"], "still")


@has_long_form
def test_removal_of_a_follower(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    follower = [node for node in cluster.nodes if node is not leader][0]
    stay = [node for node in cluster.nodes if node is not follower]
    load = sandbox.load(stay, rate=200)
    load.wait_progress()
    member(cluster.nodes, "remove", id_of(follower))
    wait_role(follower, "removed")
    terms = terms_of(stay)
    for _ in range(sandbox.times(2, 20)):
        follower.kill()
        follower.start()
        wait_role(follower, "removed")
        load.wait_progress()
    check(terms_of(stay) == terms, "the term went from %s to %s" % (terms, terms_of(stay)))
    check(rows_of(stay)[id_of(follower)]["state"] == "removed", "the list does not say removed")
    judge(sandbox, cluster, stay, load)


def test_readers_leave_a_removed_node_that_keeps_running(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    follower = [node for node in cluster.nodes if node is not leader][0]
    own, other = follower.places()["api"], leader.places()["api"]
    readers = {"stream": ["follow"], "poll": ["follow", "--prefix", "k/"], "watch": ["watch", "k/"]}
    running = {}

    def start(name, endpoints):
        if name in running:
            running[name].kill()
        running[name] = sandbox.run([CHANGEAGENT, *readers[name], "-e", endpoints], stdout=sandbox.dir + "/" + name)
        deliver("before %d" % running[name].pid)

    def deliver(text):
        execute(CHANGEAGENT, "put", "k/a", text, "-e", other, code=0)
        for name in running:
            wait_for("the %s to get %r" % (name, text), lambda name=name: text in text_of(sandbox.dir + "/" + name))
    start("stream", own + "," + other)
    start("poll", own + "," + other)
    begin_at([own], [other], lambda endpoints: start("watch", endpoints), stays=True)
    member(cluster.nodes, "remove", id_of(follower))
    wait_role(follower, "removed")
    deliver("afterwards")
    said = execute(CHANGEAGENT, "get", "k/a", "-e", own, "--timeout", "2s")
    check(said.returncode != 0 and "was removed" in said.stderr, repr(said))


@has_long_form
def test_removal_of_the_leader(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=250)
    load.wait_progress()
    leader = wait_leader(cluster.nodes)
    stay = [node for node in cluster.nodes if node is not leader]
    begin, running, term = now_us(), leader.processes(), status(leader)["term"]
    member(cluster.nodes, "remove", id_of(leader))
    wait_role(leader, "removed")
    check(leader.processes() == running, "it does not go on running")
    answer = put(leader.places()["api"], "too late", 1.0)
    check(answer and answer.get("error") == "E_NO_LEADER" and "removed" in answer["detail"], "it said %r" % answer)
    after = wait_leader(stay)
    check(status(after)["term"] == term + 1, "more than one election")
    check("role=follower term=%d " % (term + 1) in log_of(leader).split("role=removed")[0],
          "it was removed before it had handed over: %s" % log_of(leader)[-1500:])
    load.wait_progress()
    end = now_us()
    restarts, terms = sandbox.times(10, 100), terms_of(stay)
    for turn in range(restarts):
        leader.kill()
        leader.start()
        wait_role(leader, "removed")
        check(terms_of(stay) == terms, "after %d restarts the term went from %s to %s" % (turn + 1, terms, terms_of(stay)))
        check(leads(after), "after %d restarts %s leads no more" % (turn + 1, after.name))
    took = (now_us() - end) / 1e6
    load.wait_progress()
    check(wait_leader(stay) is after and terms_of(stay) == terms, "another leader or term after all of them")
    history = load.stop()
    gap, later = longest_gap(history, begin, end), longest_gap(history, end, now_us())
    slowest = max(write["answered"] - write["asked"] for write in history if begin <= write["answered"] <= end) / 1000
    sandbox.say("longest gap around the removal: %.0f ms, slowest write: %.0f ms; during %d restarts of the removed one in "
                "%.0f s a gap of %.0f ms" % (gap, slowest, restarts, took, later))
    judge(sandbox, cluster, stay, load)


@long_only
def test_all_addresses_changed_one_by_one(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=200)
    load.wait_progress()
    for node in list(cluster.nodes):
        places = node.places()
        places["peer"] = "tcp://127.0.0.1:%d" % tool.free_ports(1)[0]
        node.stop()
        with open(os.path.join(node.dir, "places.json"), "w") as file:
            json.dump(places, file)
        member([other for other in cluster.nodes if other is not node], "set", id_of(node), "peer=%s" % places["peer"])
        cluster.write_config(node, cluster.members())
        node.start()
        wait_leader(cluster.nodes)
        load.wait_progress()
    rows = rows_of(cluster.nodes)
    check(all(rows[id_of(node)]["peer"] == node.places()["peer"] for node in cluster.nodes), "not all have moved")
    for node in cluster.nodes:  # and each still finds the others after a restart
        node.kill()
        load.wait_progress()
        node.start()
        wait_leader(cluster.nodes)
    judge(sandbox, cluster, cluster.nodes, load)


@long_only
def test_all_addresses_changed_at_once(sandbox):
    """Nothing can be committed before they have found each other: the files say where they are now."""
    cluster = sandbox.cluster()
    first = put_until_done(cluster.nodes[0].places()["api"], "before")
    cluster.down()
    for node in cluster.nodes:
        places = node.places()
        places["peer"] = "tcp://127.0.0.1:%d" % tool.free_ports(1)[0]
        with open(os.path.join(node.dir, "places.json"), "w") as file:
            json.dump(places, file)
    for node in cluster.nodes:
        cluster.write_config(node, cluster.members())
    cluster.up()
    check(put_until_done(cluster.nodes[1].places()["api"], "after")["id"] > first["id"], "the log is another")
    for node in cluster.nodes:
        member(cluster.nodes, "set", id_of(node), "peer=%s" % node.places()["peer"])
    rows = rows_of(cluster.nodes)
    check(all(rows[id_of(node)]["peer"] == node.places()["peer"] for node in cluster.nodes), "not all have moved")


@long_only
def test_two_of_three_replaced_in_one_step(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=200)
    load.wait_progress()
    leader = wait_leader(cluster.nodes)
    old = list(cluster.nodes)
    go = [leader, [node for node in old if node is not leader][0]]
    new = [add_node(cluster), add_node(cluster)]
    words = list(itertools.chain(*[words_to_add(node) + ["and"] for node in new],
                                 ["remove", id_of(go[0]), "and", "remove", id_of(go[1])]))
    member(old, *words)
    for node in go:
        wait_role(node, "removed")
    stay = [node for node in cluster.nodes if node not in go]
    wait_leader(stay)
    load.wait_progress()
    judge(sandbox, cluster, stay, load)


def test_a_dead_address_does_not_hurt(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=200)
    load.wait_progress()
    port = tool.free_ports(1)[0]
    before = member(cluster.nodes, "list")["index"]
    code, _, err = run_cli(cluster.nodes, "member", "add", "tcp://127.0.0.1:%d" % port,
                           "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7", "--timeout", "2000")
    check(code != 0 and "E_UNREACHABLE" in err, "the command said %d %s" % (code, err))
    check(member(cluster.nodes, "list")["index"] == before, "the configuration has changed")
    load.wait_progress()
    judge(sandbox, cluster, cluster.nodes, load)


def test_a_wiped_voter_is_admitted_again(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes[:2], rate=100)
    load.wait_progress()
    node = cluster.nodes[2]
    node.stop()
    for entry in os.listdir(node.data):
        if entry != "identity":
            subprocess.run(["rm", "-rf", os.path.join(node.data, entry)], check=True)
    node.start()
    wait_role(node, "outside")
    member(cluster.nodes[:2], *words_to_add(node))
    wait_for("it to follow", lambda: status(node).get("role") in ("follower", "leader"))
    judge(sandbox, cluster, cluster.nodes, load)


def test_a_removal_is_not_repeated_for_a_client_that_has_left(sandbox):
    """It may have had it done by another node, and added that member again since."""
    cluster = sandbox.cluster()
    asked, *others = cluster.nodes
    wait_leader(cluster.nodes)
    for node in others:
        node.kill()
    wait_for("no leader", lambda: status(asked).get("leader") == "")
    check(ask(asked.places()["api"], "members", 0.3, ops=["remove node=" + id_of(others[0])], wait_ms=60000) is None,
          "a reply without a leader")
    cluster.up()
    put_until_done(asked.places()["api"], "with a leader")
    must_stay(1, lambda: [row["role"] for row in rows_of([asked]).values()] == ["voter"] * 3, "it was removed")
