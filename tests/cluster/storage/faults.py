"""Damage: a wiped voter, a full disk, a list of servers that comes late."""
import os
import signal

from kit.disks import Filler, node_on_small_disk
from kit.harness import (SILENT_S, ask, check, dump, leads, log_of, must_stay, put, put_map, put_until_done, status,
                         tool, wait_for, wait_leader, wait_up)
from kit.nodes import has_written, is_ready, wipe
from kit.stalls import excused_if, repeated_if_disturbed


def test_a_wiped_voter_does_not_vote(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    wiped, blind = [node for node in cluster.nodes if node is not leader]
    blind.kill()  # it will not have the write
    answer = put_until_done(leader.places()["api"], "acknowledged by two")
    leader.kill()
    wiped.kill()
    wipe(wiped)
    for node in (wiped, blind):
        node.start()
    # They are a majority by number; together they know nothing of the write.
    must_stay(SILENT_S, lambda: not leads(wiped) and not leads(blind), "one leads by the vote of a wiped voter")
    leader.start()
    new = wait_leader([leader, blind])
    wait_for("the write on both",
             lambda: all(status(node).get("last_id", 0) >= answer["id"] for node in (leader, blind)))
    for node in (leader, blind):
        check(dump(node)[answer["id"] - 1]["data"] == "acknowledged by two", "the write is lost on %s" % node.name)
    put_until_done(new.places()["api"], "goes on")


def write(api, prefix):
    """Changes whose tags and keys are written to state.db half a second later. The newest id."""
    names = ["%s/%d" % (prefix, i) for i in range(500)]
    answer = put_map(api, {"changes": [{"type": 1, "data": b"x", "key": name, "tags": [name]} for name in names]})
    check(answer is not None and answer["verb"] == "put_done", "%r" % answer)
    return answer["last_id"]


def check_all_there(node, last):
    wait_for("all that was written", lambda: status(node).get("last_id", 0) >= last)
    check(len(dump(node)) == status(node)["last_id"], "changes are missing")


@repeated_if_disturbed
def test_a_full_disk_refuses_writes_and_returns(sandbox):
    node = node_on_small_disk(sandbox, "128m")  # quickly filled, because storage is paused for that time
    filler, api, before = Filler(node.data), node.places()["api"], node.processes()
    write(api, "a")
    wait_for("all of it in state.db", lambda: has_written(node))
    last = write(api, "b")
    tool.send_signal(before["storage"], signal.SIGSTOP)  # a commit on its way may fail, and that would end it
    filler.fill()
    tool.send_signal(before["storage"], signal.SIGCONT)
    wait_for("readiness to show it", lambda: not is_ready(node))

    def only_reads():
        filler.fill()
        refusal = put(api, "more")
        check(refusal is not None and refusal.get("error") == "E_NOSPACE", "a write was answered %r" % refusal)
        check(ask(api, "get", id=last)["verb"] == "get_is", "reads do not go on")
        return node.processes() == before and not is_ready(node)
    # After a second without storage, the node reads only once it is elected again, and a vote needs space.
    with excused_if(lambda: "event=link_down neighbour=storage reason=silence" in log_of(node)):
        must_stay(SILENT_S, only_reads, "a process ended, or the node calls itself ready")
    filler.free()
    put_until_done(api, "goes on")
    wait_for("the node to be ready", lambda: is_ready(node))
    check(node.processes() == before, "a process was started anew")
    node.kill()
    node.start()
    check_all_there(node, last + 1)


def test_a_start_on_a_full_disk_waits_for_room(sandbox):
    node = node_on_small_disk(sandbox)
    filler, api = Filler(node.data), node.places()["api"]
    last = write(api, "a")
    node.kill()
    for name in ("state.db-shm", "ballast"):  # each start needs the first; the second would make room for it
        os.remove(os.path.join(node.data, name))
    filler.fill()
    node.launch()
    more = 7  # deaths within a minute; of any other reason six stop the node for good
    wait_for("%d starts in vain" % more, lambda: log_of(node).count("event=child_died child=storage") >= more)
    filler.free()
    wait_up(node)
    check(put_until_done(api, "goes on")["id"] == last + 1, "changes are lost")
    check_all_there(node, last + 1)


def test_a_list_that_is_filled_later_forms_the_cluster(sandbox):
    cluster = sandbox.cluster(3, start=False)
    watched = os.path.join(sandbox.dir, "servers")
    members = cluster.members()
    for node in cluster.nodes:
        cluster.write_config(node, [], {"consensus": {"expect": 3}, "discovery": {"file": watched, "look_ms": 100}})
        node.launch()
    for node in cluster.nodes:
        wait_up(node)
    must_stay(2, lambda: not any(map(leads, cluster.nodes)), "one leads a cluster that nobody named")
    with open(watched, "w") as file:
        file.write("# servers\nnonsense\n%s\n" % "\n".join(members))
    leader = wait_leader(cluster.nodes)
    put_until_done(leader.places()["api"], "formed")
