"""Definite writes: what became of a write is known at every node, and a write that was aborted never appears."""
import concurrent.futures
import json
import os
import signal
import time

import msgpack
import zmq
from kit.commands import check_exit, endpoints_of
from kit.files import read_text
from kit.harness import (PATIENCE_S, ROOT, ask, ask_until, check, context, dump, has_long_form, run_tool, tool,
                         wait_for, wait_leader)
from kit.nodes import cluster_and_leader, now_at, wait_caught_up, wait_serving
from kit.stalls import Disturbed, repeated_if_disturbed


class Write:
    """A write by its name, sent by hand to any node."""

    def __init__(self, node, text, **terms):
        self.name = {"txid": os.urandom(16), "born": ask_until(node.places()["api"], "hello", "hello_is")["born"]}
        self.text = text
        self.body = msgpack.packb({**terms, "changes": [{"type": 1, "data": text.encode()}]}, use_bin_type=True)

    def put(self, node, seconds=PATIENCE_S, **more):
        return ask(node.places()["api"], "put", seconds, attempt=1, body=self.body, **self.name, **more)

    def outcome(self, node, **more):
        return ask(node.places()["api"], "outcome", **self.name, **more)


def test_a_write_with_a_deadline_is_done_in_time_or_never(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    followers = [node for node in cluster.nodes if node is not leader]
    for node in cluster.nodes:
        done = Write(node, "in time", deadline=now_at(node) + 2_000_000_000).put(node)
        check(done["verb"] == "put_done", "at %s: %r" % (node.name, done))
    again = Write(leader, "in time", deadline=now_at(leader) + 200_000_000)
    done = again.put(leader)
    wait_for("its deadline", lambda: now_at(leader) > msgpack.unpackb(again.body)["deadline"])
    for node in cluster.nodes:  # a retry after the deadline gets the outcome of the first attempt
        check(again.put(node).get("id") == done["id"], "%r, not %r" % (again.put(node), done))
    past = Write(leader, "too late", deadline=now_at(leader) - 1_000_000_000)
    check(past.put(followers[0]).get("error") == "E_ABORTED", "a deadline that has passed")
    far = Write(leader, "too far", deadline=now_at(leader) + 100_000_000_000).put(leader)
    check(far.get("error") == "E_LIMIT" and "deadline" in far["detail"], "%r" % far)
    for node in followers:
        node.stop()
    deadline = now_at(leader) + 2_000_000_000
    write = Write(leader, "never", deadline=deadline)
    said = write.put(leader)
    check(said.get("error") == "E_ABORTED", "without a majority: %r" % said)
    check(now_at(leader) >= deadline, "it was aborted before its deadline")
    for node in followers:
        node.start()
    wait_leader(cluster.nodes)
    for node in cluster.nodes:
        ended = wait_for("the end of the write", lambda node=node: (lambda a: a if a.get("error") in (
            "E_OPEN", "E_ABORTED") else None)(write.outcome(node)))
        check(ended["outcome"] in ("open", "final"), "%r" % ended)
        check([row["data"] for row in dump(node)] == ["in time"] * 4, "something else is in the log")


def test_a_write_may_be_answered_before_it_is_committed(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    node = cluster.nodes[0]
    write = Write(node, "sent")
    said = write.put(node, ack="sent")
    check((said["verb"], said["ack"], said.get("id", 0)) == ("put_done", "sent", 0), "%r" % said)

    def outcome():
        answer = write.outcome(node)
        return answer if answer["verb"] == "outcome_is" else None

    found = wait_for("its outcome", outcome)
    check(found["id"] == 1, "%r" % found)
    check(write.put(node, ack="leader")["ack"] == "quorum", "leader is answered with quorum")
    for each in cluster.nodes:
        done = Write(each, "all").put(each, ack="all")
        check(done.get("ack") == "all" and done["id"] > 1, "at %s: %r" % (each.name, done))
    check(write.put(node, ack="soon")["error"] == "E_BAD_REQUEST", "an unknown level")
    cluster.nodes[2].stop()
    began = time.monotonic()
    done = Write(node, "two").put(node, ack="all")
    check(done.get("ack") == "quorum" and time.monotonic() - began > 1.9, "with a node down: %r" % done)


def test_the_loop_on_the_protocol_page_loses_no_update(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    loop = read_text(ROOT, "docs", "internals", "protocol.md").split("```python\ndef update(")[1].split("```")[0]

    def count_up(node):
        names = {"os": os, "msgpack": msgpack, "time": time,
                 "exchange": lambda verb, **fields: ask(node.places()["api"], verb, **fields) or {"retryable": True}}
        exec("def update(" + loop, names)  # pylint: disable=exec-used
        for _ in range(10):
            names["update"]("counter", lambda old: b"%d" % (int(old or 0) + 1))

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(count_up, cluster.nodes))
    wait_caught_up(cluster.nodes)
    check(dump(cluster.nodes[0])[-1]["data"] == "30", "an update was lost")


def test_the_outcome_of_a_write_is_the_same_at_every_node(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    first, second, third = cluster.nodes
    write = Write(first, "once")
    for node in cluster.nodes:
        check(write.outcome(node).get("error") == "E_OPEN", "it is not in the log yet: %r" % write.outcome(node))
    done = write.put(first)
    check(done["verb"] == "put_done", "%r" % done)
    for node in cluster.nodes:
        for abort in False, True:  # too late for that
            found = write.outcome(node, abort=abort)
            check(found["verb"] == "outcome_is" and found["id"] == done["id"] and found["hash"] == done["hash"],
                  "%r, not %r" % (found, done))
    late = Write(second, "never")
    for node in third, first:
        ended = late.outcome(node, abort=True)
        check((ended.get("error"), ended["outcome"]) == ("E_ABORTED", "final"), "%r" % ended)
    for node in cluster.nodes:
        said = late.put(node)
        check((said.get("error"), said["outcome"]) == ("E_ABORTED", "final"), "a put after the abort: %r" % said)
    check([row["data"] for row in dump(second)] == ["once"], "what was aborted is in the log")
    check(ask(first.places()["api"], "outcome", txid=os.urandom(16))["error"] == "E_BAD_REQUEST", "without born")


def test_without_a_majority_an_outcome_is_not_known(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    write = Write(cluster.nodes[0], "x")
    check(write.put(cluster.nodes[0])["verb"] == "put_done", "it is done")
    for node in cluster.nodes[1:]:
        node.stop()
    answer = write.outcome(cluster.nodes[0])
    check(answer.get("error") in ("E_NO_QUORUM", "E_NO_LEADER"), "%r" % answer)


def test_of_those_who_expect_the_same_one_writes(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    last = 0
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        for terms in (["--if-absent"], None, ["--if-tag", "t=0"]):
            terms = terms or ["--if-key", "k=%d" % last]
            runs = list(pool.map(lambda i: run_tool(cluster.nodes[i % 3], "put", str(i), "--key", "k", *terms,
                                                    *(["--tag", "t"] if "--if-tag" in terms else [])), range(20)))
            winners = [out for code, out, _ in runs if code == 0]
            check(len(winners) == 1 and [run[0] for run in runs].count(10) == 19, "%s: %r" % (terms, runs))
            last = int(winners[0])
            check(all(" is %d\n" % last in err for code, _, err in runs if code == 10), "not its id: %r" % runs)


@has_long_form
def test_many_changes_of_one_put_are_all_there_or_none(sandbox):
    cluster = sandbox.cluster()
    path = os.path.join(sandbox.dir, "changes.ndjson")
    endpoints = endpoints_of(cluster.nodes)
    for turn in range(sandbox.times(3, 50)):
        leader = wait_leader(cluster.nodes)
        with open(path, "w", encoding="utf-8") as file:
            for number in range(500):
                file.write(json.dumps({"data": "%d-%d" % (turn, number)}) + "\n")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            put = pool.submit(run_tool, leader, "put", "--changes", path, "-e", endpoints)
            time.sleep(0.01 * (turn % 4))  # somewhere between the request and the reply
            leader.kill()
            code, out, err = put.result()
        leader.start()
        check(code == 0, "%d: %s%s" % (code, out, err))
        for node in cluster.nodes:
            rows = wait_for("its changes", lambda node=node, turn=turn: [
                row for row in dump(node) if row["data"].startswith("%d-" % turn)])
            check([row["data"] for row in rows] == ["%d-%d" % (turn, number) for number in range(500)], "not all, once")
            check(rows[-1]["id"] - rows[0]["id"] == 499 and rows[0]["id"] == int(out), "others are in between")


def test_a_name_from_the_command_line_is_the_same_write_everywhere(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    nodes = cluster.nodes
    once, never = (run_tool(nodes[0], "write", "new")[1].strip() for _ in range(2))
    check(run_tool(nodes[0], "write", "outcome", once)[0] == 5, "it was not put yet")
    ids = {run_tool(node, "put", "--write", once, "once")[:2] for node in nodes}
    ids |= {run_tool(node, "write", word, once)[:2] for node in nodes for word in ("outcome", "abort")}
    check(len(ids) == 1 and min(ids)[0] == 0, "%r" % ids)
    check_exit(nodes[1], "put", "--write", once, "twice", code=1, says=["E_TXID_REUSED"])
    check(run_tool(nodes[0], "write", "abort", never)[0] == 4, "an abort")
    for node in nodes:
        for words in ("write", "outcome", never), ("put", "--write", never, "never"):
            check(run_tool(node, *words)[0] == 4, "%s after the abort" % words[0])
    check([row["data"] for row in dump(nodes[2])] == ["once"], "another write is in the log")
    for node in nodes[1:]:
        node.kill()
    code, _, err = run_tool(nodes[0], "put", "--timeout", "1000", "open")
    check(code == 5, err)
    name = err.split("changeagent write abort ")[1].split()[0]
    check(run_tool(nodes[0], "--timeout", "1000", "write", "outcome", name)[0] == 5, "there is no majority")
    for node in nodes[1:]:
        node.start()
    wait_leader(nodes)
    code = run_tool(nodes[0], "write", "abort", name)[0]
    check((code, [row["data"] for row in dump(nodes[0])][1:]) in ((0, ["open"]), (4, [])), "%d, and the log" % code)


@has_long_form
def test_a_deadline_holds_while_leaders_die(sandbox):
    cluster = sandbox.cluster()
    endpoints = endpoints_of(cluster.nodes)
    codes = []
    for turn in range(sandbox.times(4, 20)):
        leader = wait_leader(cluster.nodes)
        wait_serving(cluster.nodes)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            put = pool.submit(run_tool, leader, "put", "--deadline", "2000", "turn %d" % turn, "-e", endpoints)
            time.sleep(0.004 * (turn % 5))
            leader.kill()
            code, _, err = put.result()
        leader.start()
        check(code in (0, 4), "%d: %s" % (code, err))
        codes.append(code)
    wait_leader(cluster.nodes)
    wanted = ["turn %d" % turn for turn, code in enumerate(codes) if code == 0] + ["last"]
    check(run_tool(cluster.nodes[0], "put", "last")[0] == 0, "no put")
    for node in cluster.nodes:
        wait_for("the last change", lambda node=node: dump(node)[-1]["data"] == "last")
        check([row["data"] for row in dump(node)] == wanted, "%r, not %r" % (dump(node), wanted))
    sandbox.say("%d of %d done" % (codes.count(0), len(codes)))


@repeated_if_disturbed
def test_disks_that_hang_end_a_write_at_its_deadline(sandbox):
    """The deadline is in log time, and the api's estimate of that lags for as long as the api was stalled."""
    cluster, leader = cluster_and_leader(sandbox)
    paused = [node.processes()["storage"] for node in cluster.nodes if node is not leader]
    for process in paused:
        tool.send_signal(process, signal.SIGSTOP)
    try:
        began = time.monotonic()
        code, _, err = run_tool(leader, "put", "--deadline", "300", "--timeout", "600000", "never")
        took = time.monotonic() - began
    finally:
        for process in paused:
            tool.send_signal(process, signal.SIGCONT)
    check(code == 4, "exit code %d after %.1f s: %s" % (code, took, err))
    if took < 0.3:
        raise Disturbed("the write was aborted after only %.3f s" % took)
    name = err.split("changeagent write outcome ")[1].split()[0]
    for node in cluster.nodes:
        wait_for("the abort record", lambda node=node: run_tool(node, "write", "outcome", name)[0] == 4)
    check(not dump(leader), "it was written")


def settle(node, names):
    """Aborts each of these numbered writes unless it is done. Returns the numbers of those that are done."""
    done, unsettled = [], dict(names)

    def ask_all():
        with context.socket(zmq.DEALER) as socket:  # a new one, so that no late reply is counted
            socket.linger = 0
            socket.connect(node.places()["api"])
            for number, name in unsettled.items():
                socket.send(msgpack.packb(dict(name, verb="outcome", abort=True, req=number + 1)))
            for _ in range(len(unsettled)):
                if not socket.poll(5000):
                    break
                said = msgpack.unpackb(socket.recv())
                if said["verb"] == "outcome_is":
                    done.append(said["req"] - 1)
                if said["verb"] == "outcome_is" or said["outcome"] == "final":
                    del unsettled[said["req"] - 1]
        return not unsettled
    wait_for("the end of %d writes" % len(names), ask_all)
    return done


@has_long_form
def test_of_writes_without_a_reply_the_outcome_agrees_with_the_log(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    count, names = sandbox.times(300, 100000), []
    sockets = [context.socket(zmq.DEALER) for _ in cluster.nodes]
    for socket, node in zip(sockets, cluster.nodes):
        socket.connect(node.places()["api"])

    def send(at, verb, **fields):
        sockets[at % 3].send_multipart([b"", msgpack.packb(dict(fields, verb=verb, req=1), use_bin_type=True)])

    for number in range(count):
        name = {"txid": os.urandom(16), "born": names[-1]["born"] if number % 100 else now_at(cluster.nodes[0])}
        body = msgpack.packb({"changes": [{"data": b"%d" % number}]}, use_bin_type=True)
        send(number, "put", attempt=1, body=body, **name)
        if number % 2:  # and the same from somebody who wants it to end
            send(number + number // 2, "outcome", abort=True, **name)
        names.append(name)
        for socket in sockets:  # whatever it says is lost
            while socket.poll(0):
                socket.recv_multipart()
    for socket in sockets:
        socket.close(linger=0)
    done, numbered = [], list(enumerate(names))
    for first in range(0, count, 1500):
        for turn, node in enumerate(cluster.nodes):
            done += map(str, settle(node, numbered[first + turn:first + 1500:3]))
    for node in cluster.nodes:
        rows = wait_for("all of them", lambda node=node: (lambda r: r if len(r) >= len(done) else None)(dump(node)))
        check(sorted(row["data"] for row in rows) == sorted(done), "the log of %s disagrees" % node.name)
    sandbox.say("%d done, %d never" % (len(done), count - len(done)))


@has_long_form
def test_money_between_accounts_is_neither_lost_nor_made(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    bank = sandbox.bank(cluster.nodes, clients=6)
    for _ in range(sandbox.times(3, 60)):
        leader = wait_leader(cluster.nodes)
        leader.kill()
        bank.wait_progress()
        leader.start()
        bank.wait_progress()
    sandbox.judge(cluster, bank.stop(), least=60)
