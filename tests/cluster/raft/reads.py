"""Linearizable reads: what was acknowledged before is seen on every node, or nothing is answered."""
import json
import os
import re
import signal
import subprocess
import time

from kit.harness import (PATIENCE_S, ask, ask_until, check, has_figures, has_long_form, must_stay, now_us, percentile,
                         put_map, put_until_done, run_tool, status, tool, wait_for, wait_leader)
from kit.nodes import LINEAR, readers_of


def finish(sandbox, cluster, load, readers, least):
    """All reads against all writes."""
    try:
        wait_for("%d answered reads" % least, lambda: sum(len(reader.rows) for reader in readers) >= least)
    finally:
        rows = [row for reader in readers for row in reader.stop()]
    times = [row["answered"] - row["asked"] for row in rows]
    sandbox.say("%d linearizable reads, p50 %.1f ms, p99 %.1f ms, refused: %s" % (
        len(rows), percentile(times, .5) / 1000, percentile(times, .99) / 1000,
        [reader.refused for reader in readers]))
    for reader in readers:
        check(set(reader.refused) <= {"E_NO_QUORUM", "E_NOT_READY", "E_BEHIND", "E_TIMEOUT", "silence"},
              "refused for other reasons: %s" % reader.refused)
    sandbox.judge(cluster, load.stop(least=100), reads=rows)


@has_long_form
def test_a_linearizable_read_sees_what_was_acknowledged(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=150)
    readers = readers_of(cluster.nodes)
    for turn in range(sandbox.times(2, 10)):
        leader = wait_leader(cluster.nodes)
        load.wait_progress(bytes_more=20000)
        if turn % 2 == 0:
            leader.kill()
            wait_leader([node for node in cluster.nodes if node is not leader])
            load.wait_progress(bytes_more=20000)
            leader.start()
        else:
            with_paused_leader(load, leader)
    wait_leader(cluster.nodes)
    load.wait_progress()
    finish(sandbox, cluster, load, readers, least=500)


def with_paused_leader(load, leader):
    """A whole node that stands still for longer than an election, and then goes on as if nothing were."""
    processes = list(leader.processes().values())
    for process in processes:
        check(tool.send_signal(process, signal.SIGSTOP), "it was gone before")
    try:
        load.wait_progress(bytes_more=20000)
    finally:
        for process in processes:
            tool.send_signal(process, signal.SIGCONT)


def check_command(endpoint, last):
    """changeagent count: for programs and for people; what it cannot count by is refused."""
    def run(*words):
        return subprocess.run([os.path.join(tool.BIN, "changeagent"), "count", "--endpoints", endpoint, *words],
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    told = json.loads(run("-o", "json", "--since", "10").stdout)
    check(told["count"] == last - 10 and told["exact"] and told["last_id"] == last and told["bytes"] > 0, "%r" % told)
    check(run().stdout.startswith("%d changes, " % last), "count: %r" % run().stdout)
    check(json.loads(run("-o", "json", "--tag", "never").stdout)["count"] == 0, "a tag without a change")
    for words, code in ((("two", "words"), 2), (("--limit", "5"), 2), (("--since", "x"), 2), (("--since", str(last + 1)), 1),
                        (("--tag", ""), 2)):
        done = run(*words, "--timeout", "600000")  # it must not wait for this
        check(done.returncode == code and done.stderr != "", "count %s: %r" % (words, done))


def check_cli_lag(endpoint, last):
    for lag, code in (("500", 0), ("3600001", 1)):
        done = subprocess.run([os.path.join(tool.BIN, "changeagent"), "head", "--max-lag", lag, "-o", "json", "--endpoints", endpoint],
                              capture_output=True, text=True, check=False, timeout=PATIENCE_S)
        check(done.returncode == code and (code or json.loads(done.stdout)["id"] == last), "--max-lag %s: %r" % (lag, done))


@has_figures
def test_every_form_of_read_is_linearizable_at_the_other_nodes(sandbox):
    cluster = sandbox.cluster()
    wait_leader(cluster.nodes)
    local_lags = 0
    for number in range(60):
        writer = cluster.nodes[number % 3]
        done = put_until_done(writer.places()["api"], "text %d" % number)
        for node in cluster.nodes:
            if node is writer:
                continue
            endpoint, text = node.places()["api"], b"text %d" % number
            if number % 4 == 0:
                local_lags += ask_until(endpoint, "head", "head_is").get("id", 0) < done["id"]
                check(ask_until(endpoint, "head", "head_is", consistency=LINEAR)["id"] >= done["id"], "head is old")
            elif number % 4 == 1:
                got = ask_until(endpoint, "get", "get_is", id=done["id"], consistency=LINEAR)
                check(got["change"]["data"] == text, "get: %r" % got)
            elif number % 4 == 2:
                count = ask_until(endpoint, "estimate", "estimate_is", consistency=LINEAR)
                check(count["count"] == done["id"] and count["exact"] and count["at_end"], "estimate: %r" % count)
            else:
                page = ask_until(endpoint, "list", "list_is", since=done["id"] - 1, consistency=LINEAR)
                check([row["data"] for row in page["changes"]] == [text], "list: %r" % page)
    sandbox.say("%d of 30 local reads did not see the write yet" % local_lags)
    endpoint = cluster.nodes[0].places()["api"]
    wrong = ask(endpoint, "head", consistency="sometimes")
    check(wrong["error"] == "E_BAD_REQUEST" and "linearizable" in wrong["detail"], "%r" % wrong)
    wrong = ask(endpoint, "head", consistency=LINEAR, max_lag_ms=5)
    check(wrong["error"] == "E_BAD_REQUEST" and "max_lag_ms" in wrong["detail"], "%r" % wrong)
    check_cli_lag(endpoint, done["id"])
    check_command(endpoint, done["id"])
    begin = time.monotonic()
    ahead = ask(endpoint, "list", since=done["id"] + 1)
    check(ahead["error"] == "E_AHEAD", "%r" % ahead)
    check("change %d does not exist yet; the newest change is %d" % (done["id"] + 1, done["id"]) == ahead["detail"],
          "%r" % ahead)
    sandbox.figure("refusal of a position that nobody can have seen", time.monotonic() - begin, "s", 1)


def test_what_a_page_leaves_out_is_read_page_by_page(sandbox):
    """S10: a node looks at a few MB for one page, and ends it there, also if it shows nothing yet."""
    node = sandbox.cluster(1).nodes[0]
    wait_leader([node])
    changes = {"changes": [{"key": "counter", "data": os.urandom(10 ** 6)}] * 4}
    for _ in range(6):
        done = put_map(node.places()["api"], changes)
        check(done is not None and done["verb"] == "put_done", "%r" % done)
    page = ask_until(node.places()["api"], "list", "list_is", latest=True, limit=10000)
    check(not page["changes"] and not page["at_end"] and 0 < page["scanned_to"] < 23, "no short page: %r" % page)
    for words in ((), ("--all",), ("--last", "5"), ("--reverse",)):
        code, told, _ = run_tool(node, "list", "--latest", "--headers-only", "-o", "ndjson", *words)
        ids = [json.loads(line)["id"] for line in told.splitlines()]
        check(code == 0 and ids == [24], "list %s: %d %r" % (words, code, ids))
    code, told, _ = run_tool(node, "list", "--headers-only", "--all", "-o", "ndjson")
    check([json.loads(line)["id"] for line in told.splitlines()] == list(range(1, 25)), "not each once: %s" % told)
    keys = ["a\0b", "a\0c", "counter"]
    put_map(node.places()["api"], {"changes": [{"key": key} for key in keys]})
    code, told, _ = run_tool(node, "scan", "--all", "--limit", "1", "-o", "ndjson")
    check([json.loads(line)["key"] for line in told.splitlines()] == keys, "scan: %d %r" % (code, told))


def check_bounded(alone, behind):
    """Cut off, it shows what a majority confirmed a while ago to who may be so late, and nothing to who may not."""
    endpoint = alone.places()["api"]
    late = ask(endpoint, "head", consistency="bounded", max_lag_ms=600000)
    check(late is not None and late["verb"] == "head_is" and 0 < late["id"] < behind, "within its lag: %r" % late)
    answer = ask(endpoint, "head", consistency="bounded", max_lag_ms=1)
    check(answer is not None and answer.get("error") == "E_NO_QUORUM", "later than its lag: %r" % answer)


def test_an_old_leader_cut_off_answers_no_linearizable_read(sandbox):
    cluster, between = sandbox.cluster_apart()
    load = sandbox.load(cluster.nodes, rate=100)
    leader = wait_leader(cluster.nodes)
    load.wait_progress()
    readers = readers_of(cluster.nodes)
    wait_for("a read at the leader", lambda: readers[cluster.nodes.index(leader)].rows)
    rest = [node for node in cluster.nodes if node is not leader]
    between.part([leader.name], [node.name for node in rest])
    cut = now_us()
    new = wait_leader(rest)
    load.wait_progress()
    behind = status(new)["last_id"]
    local = ask_until(leader.places()["api"], "head", "head_is")
    check(local.get("id", 0) < behind, "the old leader knows what it cannot know")
    answer = ask(leader.places()["api"], "head", consistency=LINEAR)
    check(answer is not None and answer["verb"] == "failed" and answer["retryable"], "%r" % answer)
    check(answer["error"] == "E_NO_QUORUM", "%r" % answer)
    check_bounded(leader, behind)
    alone = [row for row in readers[cluster.nodes.index(leader)].rows if row["asked"] > cut]
    check(not alone, "a leader that was cut off answered: %s" % alone[:3])
    check(ask_until(new.places()["api"], "head", "head_is", consistency=LINEAR)["id"] >= behind, "head is old")
    between.heal()
    wait_leader(cluster.nodes)
    check(ask_until(leader.places()["api"], "head", "head_is", consistency=LINEAR)["id"] >= behind, "head is old")
    finish(sandbox, cluster, load, readers, least=50)


def test_a_follower_of_a_quiet_path_sleeps(sandbox):
    """A machine may have hundreds of them."""
    api = sandbox.cluster(1).nodes[0].places()["api"]
    follower = sandbox.run([os.path.join(tool.BIN, "changeagent"), "follow", "--since", "0", "--tag", "a/*", "-o",
                            "ndjson", "--endpoints", api], stdout=subprocess.PIPE)

    def wakeups_after_a_change():
        check(put_map(api, {"changes": [{"tags": ["a/b"]}]})["verb"] == "put_done", "put")
        check(follower.stdout.readline(), "it has ended")
        with open("/proc/%d/status" % follower.pid, encoding="ascii") as file:
            return int(re.search(r"\nvoluntary_ctxt_switches:\s+(\d+)", file.read()).group(1))
    before = wakeups_after_a_change()
    must_stay(1, lambda: follower.poll() is None, "it has ended")
    count = wakeups_after_a_change() - before
    check(count < 15, "it woke %d times in a second" % count)
