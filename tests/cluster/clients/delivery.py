"""Followers of the command line and the C library get every matching change, or an error that is justified."""
import json
import os
import shlex
import signal
import subprocess

from kit.backups import launch
from kit.changes import write_many
from kit.checkpoints import Consumer, Maker, wait_listed
from kit.clocks import cluster_with_clocks, let_a_week_pass
from kit.commands import CHANGEAGENT
from kit.consumers import place, places, wait_position
from kit.credentials import Node, follow_as
from kit.files import directory_in, text_of
from kit.harness import PATIENCE_S, ask, ask_until, check, dump, put_map, run_tool, status, wait_for, wait_leader
from kit.members import make_node
from kit.nodes import one_node
from kit.retention import trim_past


def follow(node, *words):
    """Runs `follow` to its end. Returns the exit code, the lines that it printed, and stderr."""
    code, out, said = run_tool(node, "follow", "-o", "ndjson", *words, *["--at-most-once"] * ("--consumer" in words))
    return code, [json.loads(line) for line in out.splitlines()], said


def follow_command(node, *words):
    return [CHANGEAGENT, "follow", "-e", node.places()["api"], *words]


def ids_of(lines):
    return [line["id"] for line in lines if "id" in line]


# ---- how a consumer starts ------------------------------------------------------------------


def test_a_stored_position_wins_over_the_checkpoint(sandbox):
    node = one_node(sandbox)
    write_many(node, 20, "a")
    Maker(sandbox, [node], "m1", directory_in(sandbox, "store")).must()
    listed = wait_listed(node)["id"]
    deletion = put_map(node.places()["api"], {"changes": [{"key": "k3", "tags": ["a"], "delete": True}]})["id"]
    last = write_many(node, 9, "a", key="late")
    for turn in range(12):  # the position and the checkpoint are requested from the same node
        name = "c%d" % turn
        check(place(node, name, last - 2)["verb"] == "put_done", "a position")
        code, lines, said = follow(node, "--checkpoint", "--consumer", name, "--count", "2")
        check(code == 0 and ids_of(lines) == [last - 1, last] and len(lines) == 2, "%r %s" % (lines, said))

    code, lines, _ = follow(node, "--checkpoint", "--consumer", "new", "--count", "5")
    check(code == 0 and lines[0] == {"reset": listed} and "new" not in places(node), "half a state: %r" % places(node))
    code, lines, _ = follow(node, "--checkpoint", "--consumer", "new", "--count", "21")
    check(lines[0] == {"reset": listed} and ids_of(lines)[-1] == deletion, "%r" % lines)
    check(places(node)["new"][0] == deletion, "%r" % places(node))

    check(place(node, "slow", 2)["verb"] == "put_done", "a position")
    check(place(node, "tagged", 2)["verb"] == "put_done", "a position")
    trim_past(node, 2)
    code, lines, _ = follow(node, "--checkpoint", "--consumer", "tagged", "--tag", "a", "--count", "5")
    check(lines[0] == {"reset": listed} and "tagged" not in places(node), "half a state: %r" % places(node))
    code, lines, _ = follow(node, "--checkpoint", "--consumer", "slow", "--count", "30")
    check(code == 0 and lines[0] == {"reset": listed} and ids_of(lines)[-1] == last, "%r" % lines)
    check(places(node)["slow"][0] == last, "%r" % places(node))


def test_a_consumer_that_starts_now_on_an_empty_log_stores_position_zero(sandbox):
    node = one_node(sandbox)
    consumer = Consumer(sandbox, [node], "--consumer", "c", "--now")
    wait_position(node, "c", 0)
    consumer.process.kill()
    consumer.process.wait()
    write_many(node, 3)
    code, lines, _ = follow(node, "--consumer", "c", "--now", "--count", "3")
    check(code == 0 and ids_of(lines) == [1, 2, 3], "%r" % lines)


def test_a_change_that_was_not_printed_or_whose_command_failed_is_not_finished(sandbox):
    node = one_node(sandbox)
    write_many(node, 3)
    fails_at_2 = ["--retries", "0", "--", "sh", "-c", "test $CHANGEAGENT_ID != 2"]
    for name, words, position in ("last", ["-n", "1"], 0), ("first", ["-n", "3"], 0), ("command", fails_at_2, 1):
        with open("/dev/full", "wb") as full:
            done = subprocess.run(follow_command(node, "-o", "ndjson", "--consumer", name, *words), stdout=full,
                                  stderr=subprocess.PIPE, timeout=PATIENCE_S)
        check(done.returncode != 0 and places(node)[name][0] == position, "%s: %r, %r" % (name, done, places(node)))


def test_no_reset_is_announced_without_a_state_to_follow(sandbox):
    node = one_node(sandbox)
    write_many(node, 60, "red")
    trim_past(node, 1)
    code, lines, said = follow(node, "--checkpoint")  # with a tag, it would get the current values
    check(code == 7 and lines == [] and "no checkpoint" in said, "%d %r %s" % (code, lines, said))
    last = write_many(node, 1, "blue/1")
    code, lines, said = follow(node, "--checkpoint", "--tag", "blue/*", "--count", "1")
    check(code == 0 and lines[0] == {"reset": 0} and ids_of(lines) == [last], "%d %r %s" % (code, lines, said))


def test_the_advice_after_a_trim_works(sandbox):
    node = one_node(sandbox)
    write_many(node, 30, "a")
    check(place(node, "c", 1)["verb"] == "put_done", "a position")
    Maker(sandbox, [node], "m1", directory_in(sandbox, "store")).must()
    write_many(node, 30, "a")
    first = trim_past(node, 29)
    code, _, said = follow(node)
    check(code == 7 and "--oldest" in said and "first_id - 1" in said and "--checkpoint" in said, said)
    for words in (["--oldest"], ["--oldest", "--tag", "a"], ["--oldest", "--consumer", "new"]):
        check(ids_of(follow(node, *words, "--count", "1")[1]) == [first], "%r" % words)
    done = subprocess.run(follow_command(node, "--", "true"), capture_output=True, text=True, timeout=PATIENCE_S)
    check(done.returncode == 7 and "--oldest" in done.stderr and "--checkpoint" not in done.stderr, done.stderr)
    code, _, said = follow(node, "--consumer", "c", "--oldest")
    check(code == 7 and "changeagent consumer set" in said, said)
    check(run_tool(node, *said.split(": changeagent ")[-1].split())[0] == 0, said)
    code, lines, said = follow(node, "--consumer", "c", "--since-time", "-1h", "--count", "1")
    check(ids_of(lines) == [first], said)


def test_a_list_in_reverse_ends_at_a_trim(sandbox):
    node = one_node(sandbox)
    write_many(node, 10, "a/1")
    write_many(node, 50, "other")
    trim_past(node, 10)
    last = write_many(node, 1, "a/1", "b/1")
    for tag, expected in (("a/1", 7), ("a/*", 7), ("b/1", 0), ("b/*", 0)):
        code, out, said = run_tool(node, "list", "--reverse", "--all", "--tag", tag, "-o", "ndjson")
        check(code == expected and ids_of(map(json.loads, out.splitlines())) == [last], "%s: %d %s" % (tag, code, said))


# ---- quiet consumers ------------------------------------------------------------------------


def test_a_long_poll_outlives_a_trim_of_its_start(sandbox):
    node = one_node(sandbox)
    start = write_many(node, 10, "quiet/1")
    polls = status(node)["processes"]["api"].get("polls", 0)
    consumers = [Consumer(sandbox, [node], "--since", str(start), *words)
                 for words in (["--tag", "quiet/*"], ["--tag", "quiet/*", "--no-tag", "busy"])]
    wait_for("two long polls", lambda: status(node)["processes"]["api"].get("polls", 0) >= polls + 2, every=0.05)
    write_many(node, 50, "busy")
    write_many(node, 10, "quiet/2", "busy")
    expected = [list(range(start + 51, start + 61)), []]
    wait_for("the matches", lambda: ids_of(consumers[0].lines()) == expected[0], every=0.05)
    write_many(node, 50, "busy")
    trim_past(node, start + 60)
    last = write_many(node, 1, "quiet/3")
    for consumer, earlier in zip(consumers, expected):
        wait_for("the late change", lambda: ids_of(consumer.lines()) == earlier + [last], every=0.05)


def test_a_trim_of_other_tags_stops_no_reader(sandbox):
    """Also when the tag is used again afterwards, and when a restart has dropped the index of what was trimmed."""
    node = one_node(sandbox)
    write_many(node, 10, "quiet/1", "both")
    position = write_many(node, 10, "quiet/2")
    write_many(node, 100, "busy", "quiet")
    cursor = ask(node.places()["api"], "list", limit=position)["next"]
    trim_past(node, position + 50)
    last = write_many(node, 1, "quiet/1", "both")
    for restarts in (False, True):
        if restarts:
            node.stop()
            sandbox.clusters[0].up()
        for words in (["--tag", "quiet/*"], ["--tag", "quiet/1"], ["--tag", "quiet/1", "--tag", "quiet/2"],
                      ["--all-tag", "both"]):
            code, lines, said = follow(node, "--cursor", cursor, *words, "--count", "1")
            check(code == 0 and ids_of(lines) == [last], "%r: %r %s" % (words, lines, said))
        for words in (["--since", str(position - 1), "--tag", "quiet/*"], ["--since", "9", "--tag", "quiet/1"],
                      ["--cursor", cursor, "--tag", "quiet/1", "--tag", "busy"], ["--cursor", cursor]):
            code, lines, _ = follow(node, *words, "--count", "1")
            check(code == 7 and lines == [], "%r has missed a change: %d %r" % (words, code, lines))


def test_a_trimmed_start_time_stops_only_a_reader_that_missed_a_change(sandbox):
    node = one_node(sandbox)
    api = node.places()["api"]
    write_many(node, 60, "busy")
    first_page = ask(api, "list", since_time=1, limit=10)["next"]
    later_page = ask(api, "list", since_time=1, limit=59)["next"]
    trim_past(node, 20)
    last = write_many(node, 1, "quiet")
    for query, wanted in (({"cursor": later_page}, [60, last]), ({"tags": ["quiet"]}, [last]),
                          ({"cursor": first_page, "tags": ["quiet"]}, [last])):
        page = ask(api, "list", since_time=1, **query)
        check(ids_of(page.get("changes", [])) == wanted, "%r: %r" % (query, page))
    for query in ({}, {"cursor": first_page}, {"tags": ["busy"]}, {"cursor": first_page, "tags": ["busy"]}):
        page = ask(api, "list", since_time=1, **query)
        check(page.get("error") == "E_TRUNCATED", "%r has missed a change: %r" % (query, page))


def test_a_quiet_tenant_stores_its_position(sandbox):
    node = Node(sandbox)
    node.authority.client("coke", ["coke/*"])
    for _ in range(5):
        last = node.operator.put(tags=["pepsi/a"])["id"]
    follow_as(node, "coke", os.path.join(sandbox.dir, "out"), "--consumer", "coke")
    wait_for("the position to pass the changes of others",
             lambda: [row["position"] for row in node.operator.ask("consumers")["consumers"]] == [last], every=0.05)


def test_a_follower_of_a_path_notices_a_restore_to_an_earlier_change(sandbox):
    node = one_node(sandbox)
    write_many(node, 10, "a/1")
    saved = os.path.join(sandbox.dir, "backup")
    check(run_tool(node, "node", "backup", saved)[0] == 0, "a backup")
    last = write_many(node, 10, "a/1")
    other = make_node(sandbox.clusters[0], "r1")
    consumer = Consumer(sandbox, [node, other], "--tag", "a/*")
    wait_for("all changes", lambda: last in ids_of(consumer.lines()), every=0.05)
    node.kill()
    launch(sandbox, other, "--restore", saved)
    check(consumer.process.wait(timeout=PATIENCE_S) == 1 and "E_HISTORY" in text_of(consumer.path + ".err"),
          text_of(consumer.path + ".err"))


# ---- one name, several users ----------------------------------------------------------------


def test_a_consumer_that_is_alone_logs_nothing(sandbox):
    node = one_node(sandbox)
    write_many(node, 1)
    alone = Consumer(sandbox, [node], "--consumer", "d")
    wait_position(node, "d", 1)
    wait_position(node, "d", write_many(node, 1))
    check(text_of(alone.path + ".err") == "", text_of(alone.path + ".err"))
    rows = ask_until(node.places()["api"], "consumers", "consumers_are", name="d")["consumers"]
    check([row["name"] for row in rows] == ["d"], "%r" % rows)


# ---- follow -- COMMAND ----------------------------------------------------------------------


def test_a_command_that_fails_is_not_done_whatever_the_parent_ignores(sandbox):
    node = one_node(sandbox)
    write_many(node, 1)
    done = subprocess.run(follow_command(node, "--consumer", "c", "--count", "1", "--retries", "0", "--", "false"),
                          preexec_fn=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN), capture_output=True,
                          timeout=PATIENCE_S)
    check(done.returncode == 9 and places(node).get("c", [0])[0] == 0, "%r %r" % (done, places(node)))

    status_file = os.path.join(sandbox.dir, "status")
    subprocess.run(follow_command(node, "--count", "1", "--", "cp", "/proc/self/status", status_file), env={},
                   preexec_fn=lambda: signal.signal(signal.SIGPIPE, signal.SIG_IGN), capture_output=True,
                   timeout=PATIENCE_S)
    masks = dict(line.split(":\t") for line in text_of(status_file).splitlines() if line.startswith("Sig"))
    check(masks and not int(masks["SigIgn"], 16) >> (signal.SIGPIPE - 1) & 1, "without PATH: %r" % masks)

    closed = shlex.join(follow_command(node, "--consumer", "d", "--count", "1")) + " <&- >&- 2>&-"
    check(subprocess.run(closed, shell=True, timeout=PATIENCE_S).returncode != 0, "it printed into nothing")
    check(places(node).get("d", [0])[0] == 0, "%r" % places(node))


# ---- writers --------------------------------------------------------------------------------


def test_a_client_that_was_idle_for_a_week_can_write(sandbox):
    nodes = cluster_with_clocks(sandbox)
    leader = wait_leader(nodes)
    api = leader.places()["api"]
    writer = sandbox.run([CHANGEAGENT, "put", "--lines", "-o", "json", "-e", api], stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    writer.stdin.write(b"first\n")
    writer.stdin.flush()
    let_a_week_pass(nodes, leader)
    said = writer.communicate(b"second\n", timeout=PATIENCE_S)[1]
    check(writer.returncode == 0, "%d: %r" % (writer.returncode, said))
    check([row["data"] for row in dump(leader) if row["data"] != "other"] == ["first", "second"], "%r" % dump(leader))
