"""Processes and nodes killed with SIGKILL under load: nothing acknowledged is lost, nothing is there twice."""
import itertools
import os
import signal
import subprocess
import sys

from kit.commands import endpoints_of, output_of
from kit.distant import voters_apart
from kit.harness import (PATIENCE_S, ROOT, Failed, check, dump, has_figures, has_long_form, long_only, longest_gap,
                         now_us, put, put_until_done, status, tool, wait_for, wait_leader, wait_up)
from kit.node_library import NODE_LIBRARY, need_library
from kit.nodes import counter, kill_process, wait_caught_up
from kit.python_library import LIBRARY

IN_FLIGHT = 4096


@has_long_form
def test_each_process_and_each_node_killed_in_turn(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=150)
    sandbox.follow(cluster.nodes)
    load.wait_progress()
    kills = 0
    for _ in range(sandbox.times(1, 4)):
        for node, name in itertools.product(cluster.nodes, tool.CHILDREN + ("supervisor",)):
            kill_process(node, name)
            load.wait_progress()
            kills += 1
        for node in cluster.nodes:
            node.kill()
            load.wait_progress()
            node.start()
            wait_leader(cluster.nodes)
    sandbox.say("%d processes and %d nodes killed" % (kills, 3 * sandbox.times(1, 4)))
    sandbox.judge(cluster, load.stop(least=100))


@has_long_form
def test_all_three_nodes_killed_at_once(sandbox):
    cluster = sandbox.cluster()
    for _ in range(sandbox.times(2, 10)):
        load = sandbox.load(cluster.nodes, rate=200)
        load.wait_progress(bytes_more=20000)
        for node in cluster.nodes:
            tool.send_signal(node.processes()["supervisor"], signal.SIGKILL)
        for node in cluster.nodes:
            node.kill()
        cluster.up()
        load.wait_progress()
        load.stop()
    sandbox.judge(cluster, [line for load in sandbox.loads for line in load.history()], least=100)


@has_figures
def test_the_gap_after_the_leaders_node_is_killed(sandbox):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=250)
    load.wait_progress()
    windows = []
    for _ in range(sandbox.times(3, 20)):
        leader = wait_leader(cluster.nodes)
        load.wait_progress(bytes_more=50000)
        begin = now_us()
        leader.kill()
        survivors = [node for node in cluster.nodes if node is not leader]
        wait_leader(survivors)
        load.wait_progress(bytes_more=50000)
        windows.append((begin - 100000, now_us()))
        leader.start()
        wait_leader(cluster.nodes)
    history = load.stop()
    gaps = sorted(longest_gap(history, begin, end) for begin, end in windows)
    sandbox.figure("pause of writes after a kill of the leader, median", gaps[len(gaps) // 2], "ms", 500)
    sandbox.figure("pause of writes after a kill of the leader, longest", gaps[-1], "ms", 2000)
    sandbox.judge(cluster, history, least=100)


def putting_programs(sandbox):
    """The programs of tests/bench/libraries/, by their language."""
    need_library()
    folder, in_c = os.path.join(ROOT, "tests", "bench", "libraries"), os.path.join(sandbox.dir, "puts")
    library = os.path.join(ROOT, "build", "library")
    output_of("make", "-s", "-C", ROOT, "library")
    output_of("cc", "-O2", "-I", ROOT, os.path.join(folder, "puts.c"), "-L", library, "-l:libchangeagent.so.1",
              "-Wl,-rpath," + library, "-o", in_c)
    return {"C": [in_c],
            "Python": ["env", "PYTHONPATH=" + LIBRARY, sys.executable, "-B", os.path.join(folder, "puts.py")],
            "Node": ["node", os.path.join(folder, "puts.mjs"), NODE_LIBRARY]}


def kill_the_writers_node(sandbox, cluster, argv):
    """Returns the id and the microseconds of each put of the program. The id of a failed put is 0."""
    wait_leader(cluster.nodes)
    before = {node: counter(node, "api", "puts") for node in cluster.nodes}
    writer = sandbox.run(argv, stdout=subprocess.PIPE, text=True)

    def find_busy_node():
        return next((node for node in cluster.nodes if counter(node, "api", "puts") >= before[node] + IN_FLIGHT), None)
    victim = wait_for("the puts", find_busy_node, every=0.05)
    victim.kill()
    output = writer.communicate()[0]
    check(writer.returncode == 0, "the writer exited with %d" % writer.returncode)
    check(any(counter(node, "api", "puts") > before[node] for node in cluster.nodes if node is not victim),
          "the writer had finished before its node was killed")
    victim.start()
    wait_caught_up(cluster.nodes)
    return [tuple(map(int, line.split())) for line in output.splitlines()]


@long_only
@has_figures
def test_the_gap_after_a_busy_writers_node_is_killed(sandbox):
    programs = putting_programs(sandbox)
    cluster, _ = voters_apart(sandbox, 20)
    for language, program in programs.items():
        puts = kill_the_writers_node(sandbox, cluster, [
            *program, endpoints_of(cluster.nodes), "plain", language + "/", str(IN_FLIGHT), "100", "5"])
        what = "%s, %d puts in flight, servers 20 ms apart, the writer's node killed" % (language, IN_FLIGHT)
        sandbox.figure(what + ", failed", sum(id == 0 for id, _ in puts), "puts", 0)
        sandbox.figure(what + ", slowest put", max(took for _, took in puts) / 1e6, "s", 5)


def test_lines_stay_in_order_when_their_node_is_killed(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    others = [node for node in cluster.nodes if node is not leader]
    ids, lines = os.path.join(sandbox.dir, "ids"), 20000
    with open(ids, "w") as out:
        writer = sandbox.run([os.path.join(tool.BIN, "changeagent"), "put", "--lines", "--outstanding", "500",
                              "-e", ",".join(node.places()["api"] for node in [leader, *others])],
                             stdin=subprocess.PIPE, stdout=out)
    writer.stdin.write(b"".join(b"%d\n" % line for line in range(lines // 2)))
    wait_for("the first ids", lambda: os.path.getsize(ids) > 0, every=0.005)
    leader.kill()
    writer.stdin.write(b"".join(b"%d\n" % line for line in range(lines // 2, lines)))
    writer.stdin.close()
    check(writer.wait(PATIENCE_S) == 0, "put --lines ended with %s" % writer.returncode)
    wait_leader(others)
    rows = [int(row["data"]) for row in dump(others[0])]
    check(rows == list(range(lines)), "%d rows, out of order behind %s" % (
        len(rows), next((a for a, b in zip(rows, rows[1:]) if b != a + 1), None)))


@has_long_form
def test_two_of_three_always_find_a_leader(sandbox):
    cluster = sandbox.cluster()
    put_until_done(cluster.nodes[0].places()["api"], "first")
    cluster.down()
    limit_s = 10 * 1.0  # ten election timeouts of at most one second
    pairs = list(itertools.islice(itertools.cycle(itertools.combinations(cluster.nodes, 2)), sandbox.times(3, 20)))
    for pair in pairs:
        for node in pair:
            node.launch()
        for node in pair:
            wait_up(node)
        wait_leader(pair, limit_s)
        put_until_done(pair[0].places()["api"], "more")
        cluster.down()
    sandbox.say("%d starts" % len(pairs))


def test_no_majority_no_acknowledgement(sandbox):
    cluster = sandbox.cluster()
    survivor = cluster.nodes[0]
    for node in cluster.nodes[1:]:
        node.kill()
    wait_for("the leader to step down", lambda: status(survivor).get("role") != "leader")
    answer = put(survivor.places()["api"], "alone", seconds=8)
    if answer is not None and answer["verb"] == "put_done":
        raise Failed("one of three nodes acknowledged a write")
    for node in cluster.nodes[1:]:
        node.start()
    wait_leader(cluster.nodes)
    put_until_done(survivor.places()["api"], "together")
