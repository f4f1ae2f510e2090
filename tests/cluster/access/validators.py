"""Validators: what they refuse is not in the log, and nothing else suffers when they fail."""
import concurrent.futures
import json
import os
import re
import signal
import subprocess
import sys
import threading

from kit.commands import bench
from kit.harness import (PATIENCE_S, Failed, check, dump, has_figures, has_long_form, long_only, must_stay, put,
                         run_tool, status, tool, wait_for, wait_leader)
from kit.manual import blocks
from kit.nodes import cluster_and_leader
from kit.validators import Validator, price, put_once, schema_example, set_validator


def check_schema(sandbox, node, example, lines):
    sandbox.run([sys.executable, "-c", schema_example(example, lines)], stderr=subprocess.DEVNULL)
    set_validator(node, "schema", url="http://127.0.0.1:%s/" % re.search(r"1\", (\d+)", example).group(1), tag="typed")
    wait_for("the schema", lambda: "E_REJECTED: validator schema: 'x' is not of type 'number'" in price(
        node, "x", "typed", "--timeout", "1000")[2])
    check(price(node, 3, "typed")[0] == 0, "what fits the schema")
    set_validator(node, "schema")


def test_validators_refuse_at_any_node_as_the_manual_says(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    node = next(node for node in cluster.nodes if node is not leader)
    txid = os.urandom(16)
    earlier = put_once(node, -5, txid=txid)
    port = str(tool.free_ports(1)[0])
    example, lines = blocks("docs/validators.md", "python")
    example = example.replace("9000", port)
    sandbox.run([sys.executable, "-c", example], stderr=subprocess.DEVNULL)
    url = "http://127.0.0.1:%s/" % port
    code, said, error = run_tool(node, "validator", "set", "prices", "--url", url, "--tag", "coke/*")
    check(code == 0 and url in said, said + error)

    def refused():
        code, _, error = price(node, -3)
        check(code != 0, "a wrong price was written")
        return error == "changeagent: refused: E_REJECTED: validator prices: the price must be above 0\n"
    wait_for("the validator of the manual", refused)
    again = put_once(leader, -5, txid=txid)  # as if the reply had been lost
    check((again["verb"], again["id"]) == ("put_done", earlier["id"]), "%r, not %r" % (again, earlier))
    check(len(dump(node)) == 1, "something was written")
    check(price(node, 3)[0] == 0 and price(node, -3, "other")[0] == 0, "what it accepts, or is not asked about")
    check(price(node, -3, "coke/x", "--deadline", "2000")[0] == 1, "a deadline leads around it")
    check_schema(sandbox, node, example.replace(port, str(tool.free_ports(1)[0])), lines)
    for words, limit in ((("--url", "ftp://host/"), "url"), (("--check-timeout", "10"), "timeout_ms"),
                         (("--url", "http://me@host/"), "url")):
        code, _, error = run_tool(node, "validator", "set", "prices", *words)
        check(code != 0 and limit in error, "%s: %s" % (words, error))
    for process in sandbox.processes:
        process.kill()
    check("E_VALIDATOR" in price(node, 3, "coke/x", "--timeout", "1000")[2], "a dead validator refuses")
    check(run_tool(node, "cluster", "config", "set", "limits.tags=60")[0] == 0, "settings work")
    check(run_tool(node, "validator", "remove", "prices")[0] == 0, "it can be removed")
    check(price(node, -3)[0] == 0, "nobody is asked any more")

    def gone():
        return all("validator" not in one.processes() for one in cluster.nodes)
    wait_for("no process for validators", gone)


def kill_validators(sandbox, node):
    """The process that asks them may die as often as it likes: here 20 times in a minute."""
    def others():
        return {name: process for name, process in node.processes().items() if name != "validator"}
    before = others()
    for _ in range(sandbox.times(3, 20)):
        victim = wait_for("the process", lambda: node.processes().get("validator"))
        tool.send_signal(victim, signal.SIGKILL)
        must_stay(sandbox.times(0.3, 3), lambda: others() == before, "another process of the node died")


@has_long_form
def test_validators_that_hang_stop_only_their_own_puts(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    node, term = cluster.nodes[0], status(leader)["term"]
    validator = Validator()
    set_validator(node, url=validator.url, tag="coke/*", timeout_ms=200)
    check(price(node, 3)[0] == 0 and validator.asked == 1, "it is asked")
    validator.close()
    hung = sandbox.run([sys.executable, "-c", "import socket, time; s = socket.create_server(('127.0.0.1', %s)); "
                        "print(1, flush=True); time.sleep(1000)" % validator.url[17:-1]], stdout=subprocess.PIPE)
    hung.stdout.read(1)
    load = sandbox.load(cluster.nodes, clients=2, rate=200)
    for _ in range(2):
        said = put_once(node, 3)
        check(said and said.get("error") == "E_VALIDATOR" and "prices" in said["detail"], "a hung validator: %s" % said)
    set_validator(node, on_failure=1)
    code, said, _ = price(node, 3)
    check(code == 0, "it passes while the validator hangs")
    check(json.loads(run_tool(node, "get", said.strip(), "-o", "json")[1])["unchecked"] is True, "it is not flagged")
    _, followed, _ = run_tool(node, "follow", "--since", str(int(said) - 1), "-n", "1", "-o", "ndjson")
    check(json.loads(followed)["unchecked"] is True, followed)
    wait_for("its counters", lambda: re.search(r"prices .* accept +(up|down) +\d+ +0 +[1-9]", run_tool(
        leader, "validator", "list")[1]))
    kill_validators(sandbox, leader)
    wait_for("an accepted put", lambda: price(node, 3, "coke/prices", "--timeout", "2000")[0] == 0)
    history = load.stop()
    check(all(write["code"] == "ok" for write in history), "a write of another tag failed")
    check(status(leader)["term"] == term, "there was an election")


@long_only
@has_figures
def test_validators_that_are_stopped_delay_no_other_writes(sandbox):
    cluster, leader = cluster_and_leader(sandbox)
    port, stopped = str(tool.free_ports(1)[0]), threading.Event()
    validator = sandbox.run([sys.executable, "-c", blocks("docs/validators.md", "python")[0].replace("9000", port)],
                            stderr=subprocess.DEVNULL)
    set_validator(leader, url="http://127.0.0.1:%s/" % port, tag="coke/*")
    wait_for("the validator", lambda: put_once(leader, 1)["verb"] == "put_done")
    term = status(leader)["term"]

    def write():
        while not stopped.is_set():
            put_once(leader, 1, seconds=3)
    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    rows = []
    for seconds in "30", "60":  # all writes of another tag have to succeed
        rows.append(bench(leader, "--rate", "1000", "--outstanding", "256", "--seconds", seconds))
        validator.send_signal(signal.SIGSTOP)
    stopped.set()
    writer.join(PATIENCE_S)
    sandbox.figure("p99 of writes beside a stopped validator", rows[1]["p99_us"] / 1e3, "ms",
                   2 * rows[0]["p99_us"] / 1e3)
    check(status(leader)["role"] == "leader" and status(leader)["term"] == term, "there was an election")


def test_validators_are_asked_once_about_copies_of_a_put(sandbox):
    """A client that gets no reply in time sends its put again, through another node."""
    cluster, leader = cluster_and_leader(sandbox)
    validator = Validator()
    set_validator(leader, url=validator.url, tag="coke/*", timeout_ms=3000)

    def proposals():
        return status(leader)["processes"]["consensus"]["proposals"]
    for eur, verb in (-1, "failed"), (1, "put_done"):
        asked, txid, copies = validator.asked, os.urandom(16), []
        validator.gate.clear()
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            for node in cluster.nodes:
                before = proposals()
                copies.append(pool.submit(put_once, node, eur, txid, 5))
                wait_for("a copy at the leader", lambda before=before: proposals() > before)
            validator.gate.set()
        replies = [copy.result() for copy in copies]
        check([reply["verb"] for reply in replies] == [verb] * 3, "%r" % replies)
        check(len({(reply.get("error"), reply.get("id")) for reply in replies}) == 1, "%r" % replies)
        check(validator.asked == asked + 1, "it was asked %d times" % (validator.asked - asked))
    check([row["data"] for row in dump(leader)] == ['{"eur": 1}'], "%r" % dump(leader))
    validator.close()


@has_long_form
def test_validators_judge_puts_that_wait_for_their_deadline(sandbox):
    """A validator is set while such puts are under way. None that it refuses is behind it in the log."""
    cluster, _ = cluster_and_leader(sandbox)
    validator, spans, refused, count = Validator(), [], 0, sandbox.times(20, 1000)
    set_validator(cluster.nodes[0], "other", url=validator.url, tag="other")  # so that the process that asks stays
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        for turn in range(count):
            node = cluster.nodes[turn % 3]
            puts = [pool.submit(put_once, each, -1, deadline=1) for each in cluster.nodes]
            begin = set_validator(node, url=validator.url, tag="coke/*")
            said = put_once(cluster.nodes[(turn + 1) % 3], -1, deadline=1)
            check(said is None or said.get("error") in ("E_REJECTED", "E_ABORTED"), "behind the validator: %r" % said)
            refused += sum((one.result() or {}).get("error") == "E_REJECTED" for one in puts)
            spans.append((begin, set_validator(node)))
    wrong = [row["ts"] for row in dump(cluster.nodes[0])]
    sandbox.say("a validator was set %d times beside 3 puts with a deadline: %d were written before it, %d refused" % (
        count, len(wrong), refused))
    inside = [ts for ts in wrong for begin, end in spans if begin < ts < end]
    check(not inside, "refused changes are in the log: %s" % inside[:3])
    validator.close()


@has_long_form
def test_validators_judge_all_puts_behind_them_while_leaders_die(sandbox):
    """A writer sends wrong prices all the time. Between `set` and `remove` none is in the log."""
    cluster, _ = cluster_and_leader(sandbox)
    validator, stopped, spans = Validator(), threading.Event(), []

    def write(node, eur, **terms):
        while not stopped.is_set():
            put_once(node, eur, **terms)
    writers = [threading.Thread(target=write, args=(node, eur), kwargs=terms, daemon=True)
               for node, eur, terms in zip(cluster.nodes, (-1, -1, 1), ({}, {"deadline": 1}, {}))]
    for writer in writers:
        writer.start()
    for turn in range(sandbox.times(4, 50)):
        node = cluster.nodes[turn % 3]
        begin = retry(lambda node=node: set_validator(node, url=validator.url, tag="coke/*"))
        leader = wait_leader(cluster.nodes)
        leader.kill()
        leader.start()
        wait_leader(cluster.nodes)
        asked = validator.asked
        wait_for("some puts", lambda asked=asked: validator.asked > asked + 5)
        end = retry(lambda node=node: set_validator(node))
        spans.append((begin, end))
        last = dump(node)[-1:]
        wait_for("wrong prices without a validator", lambda last=last, node=node: dump(
            node, last[0]["id"] if last else 0) != [])
    stopped.set()
    for writer in writers:
        writer.join(PATIENCE_S)
    rows = dump(wait_leader(cluster.nodes))
    wrong = [row for row in rows if json.loads(row["data"])["eur"] < 0]
    inside = [row for row in wrong for begin, end in spans if begin < row["ts"] < end]
    sandbox.say("%d changes, %d wrong ones while there was no validator, %d turns" % (
        len(rows), len(wrong), len(spans)))
    check(wrong and not inside, "refused changes are in the log: %s" % inside[:3])
    check(put(cluster.nodes[0].places()["api"], '{"eur": 1}') is not None, "the cluster works")
    validator.close()


def retry(call, seconds=PATIENCE_S):
    """Repeats a change of the table while there is no leader; it may have been done before."""
    def attempt():
        try:
            return call()
        except (Failed, TypeError, KeyError):
            return None
    return wait_for("a change of the table", attempt, seconds=seconds)
