"""SIGSTOP: who is paused is replaced if it matters, and nobody else is disturbed."""
import contextlib
import glob
import os
import signal
import subprocess
import threading
import time

import msgpack
from kit.commands import command_at as command
from kit.disks import mount_disk
from kit.harness import (Skipped, alone_when_long, ask, ask_until, check, dump, has_figures, has_long_form, leads,
                         log_of, percentile, probe_status, put_until_done, run_tool, status, tool, wait_for,
                         wait_leader)
from kit.nodes import PAUSE_S, Paused, has_written as is_written


def wait_another(sandbox, others):
    """How soon is said here, on a machine that may be busy; how soon it must be, the simulator knows (`sim --scenarios`)."""
    begin = time.monotonic()
    wait_for("another leader", lambda: any(probe_status(node, 1).get("role") == "leader" for node in others),
             seconds=PAUSE_S)
    sandbox.say("another leader after %.2f s" % (time.monotonic() - begin))


def another_leads(sandbox, name):
    cluster = sandbox.cluster()
    load = sandbox.load(cluster.nodes, rate=150)
    load.wait_progress()
    leader = wait_leader(cluster.nodes)
    others = [node for node in cluster.nodes if node is not leader]
    with Paused([leader.processes()[name]]) as pause:
        wait_another(sandbox, others)
        pause.rest()
    wait_leader(cluster.nodes)
    load.wait_progress()
    sandbox.judge(cluster, load.stop(least=100))


def test_an_open_write_goes_on_under_its_name(sandbox):
    node = sandbox.cluster(1).nodes[0]
    put_until_done(node.places()["api"], "before")
    with Paused([node.processes()["consensus"]]):
        code, _, text = run_tool(node, "put", "once", "--timeout", "500")
    check(code == 5 and "--write " in text, "a put without a reply: %d %s" % (code, text))
    name = text.split("--write ")[1].split()[0]
    said = [run_tool(node, "put", "once", "--write", name, "-o", "ndjson") for _ in range(2)]
    check(said[0][0] == 0 and said[0] == said[1], "the same again: %r" % said)
    check([row["data"] for row in dump(node)].count("once") == 1, "it took effect twice")
    code, _, text = run_tool(node, "put", "something else", "--write", name)
    check(code == 1 and "E_TXID_REUSED" in text, "other data under its name: %d %s" % (code, text))


def test_the_leaders_consensus_paused(sandbox):
    another_leads(sandbox, "consensus")


def test_the_leaders_storage_paused(sandbox):
    another_leads(sandbox, "storage")


@contextlib.contextmanager
def frozen(place):
    """A file system that takes nothing as long as the block lasts."""
    subprocess.run(["fsfreeze", "--freeze", place], check=True)
    try:
        yield
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", place], check=True)


def test_the_leaders_disk_frozen(sandbox):
    disk = os.path.join(sandbox.dir, "c0", "n1")
    if os.geteuid() != 0 or not mount_disk(sandbox, disk):
        raise Skipped("no disk here that can be frozen")
    cluster = sandbox.cluster(extra={"storage": {"disk_low_mib": 32, "ballast_mib": 4}}, start=False)
    leader, others = cluster.nodes[0], cluster.nodes[1:]
    leader.log = os.path.join(sandbox.dir, "log.txt")  # what it says goes elsewhere
    cluster.up()
    wait_for("n1 to lead", lambda: command(cluster.nodes, "leader", "transfer", "n1")[0] == 0 and leads(leader))
    load = sandbox.load(cluster.nodes, rate=150)
    load.wait_progress()
    with frozen(disk):
        wait_another(sandbox, others)
    load.wait_progress()
    sandbox.judge(cluster, load.stop(least=100))


def told_of_storage(node):
    """(its counters, how old they are in ms); false if no status came."""
    row = probe_status(node)
    return row and (row["processes"]["storage"], row["processes"]["api"]["storage_age_ms"])


def test_a_paused_storage_is_told_of_as_it_was(sandbox):
    node = sandbox.cluster(count=1).nodes[0]
    wait_leader([node])

    def told_while_paused():
        """It must be asked before it is silent for a second, when its link is given up; a slow machine tries again."""
        wait_for("its counters of now", lambda: (told_of_storage(node) or ({}, 0))[0].get("segments"))
        with Paused([node.processes()["storage"]]):
            told = told_of_storage(node)
        return told and told[0].get("segments") and told[1] >= 300
    wait_for("counters of before the pause", told_while_paused)
    wait_for("those of now",
             lambda: (lambda told: told and told[0].get("segments") and told[1] < 100)(told_of_storage(node)))


def test_a_dead_storage_counts_nothing(sandbox):
    node = sandbox.cluster(count=1).nodes[0]
    wait_leader([node])
    wait_for("its counters", lambda: (told_of_storage(node) or ({}, 0))[0].get("segments"))
    with Paused([node.processes()["supervisor"]]):  # nobody starts another one
        check(tool.send_signal(node.processes()["storage"], signal.SIGKILL), "it was gone before")
        wait_for("no counters of its life", lambda: (told_of_storage(node) or ({"segments": 1}, 0))[0] == {})
    wait_for("those of the next one", lambda: (told_of_storage(node) or ({}, 0))[0].get("segments"))


def stays(sandbox, names):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    term = status(leader)["term"]
    load = sandbox.load(cluster.nodes, rate=100)
    load.wait_progress()
    others = [node for node in cluster.nodes if node is not leader]
    for node in [leader] + others:  # none may matter
        with Paused([node.processes()[name] for name in names]) as pause:
            load.wait_progress()
            pause.rest()
        if not sandbox.long:
            break
    check(wait_leader(cluster.nodes) is leader, "another node leads")
    check(status(leader)["term"] == term, "there was an election")
    sandbox.judge(cluster, load.stop(least=100))


@has_long_form
def test_api_discovery_and_supervisor_paused_cause_no_election(sandbox):
    stays(sandbox, ("api", "discovery", "supervisor"))


@has_figures
@alone_when_long
def test_a_slow_heartbeat_does_not_slow_writes(sandbox):
    cluster = sandbox.cluster(extra={"consensus": {
        "heartbeat_ms": 2000, "election_min_ms": 4000, "election_max_ms": 5000}}, start=False)
    cluster.up()
    leader = wait_leader(cluster.nodes)
    follower = next(node for node in cluster.nodes if node is not leader)
    put_until_done(follower.places()["api"], "warm")
    # If each of these writes waited for a heartbeat, they would need half an hour, and wait() would fail.
    history = sandbox.load([follower], clients=1, count=1000).wait()
    check(all(write["code"] == "ok" for write in history), "a write failed")
    times = [(write["answered"] - write["asked"]) / 1000.0 for write in history]
    sandbox.figure("p99 of writes through a follower with a heartbeat of 2 s", percentile(times, .99), "ms", 1000)


def cpu_ticks(node):
    """Processor time that all processes of a node have used so far."""
    total = 0
    for process in node.processes().values():
        with open("/proc/%d/stat" % process["pid"]) as file:
            fields = file.read().rsplit(")", 1)[1].split()
        total += int(fields[11]) + int(fields[12])
    return total


def shares_of_a_core(nodes, seconds):
    """What each node uses in so long, in percent."""
    before = [cpu_ticks(node) for node in nodes]
    time.sleep(seconds)
    return [100.0 * (cpu_ticks(node) - was) / os.sysconf("SC_CLK_TCK") / seconds for node, was in zip(nodes, before)]


def wakeups_of(node):
    """How often the threads of a node have slept. Unlike processor time, this hardly depends on the machine."""
    total = 0
    for process in node.processes().values():
        for path in glob.glob("/proc/%d/task/*/status" % process["pid"]):
            with open(path) as file:
                total += sum(int(line.split()[1]) for line in file if line.startswith("voluntary_ctxt_switches:"))
    return total


def sizes_of(nodes):
    return {path: os.path.getsize(path) for node in nodes for home, _, names in os.walk(node.data)
            for path in (os.path.join(home, name) for name in names)}


@has_figures
def test_an_idle_cluster_sleeps(sandbox):
    cluster = sandbox.cluster()
    wait_leader(cluster.nodes)
    put_until_done(cluster.nodes[0].places()["api"], "the last one")
    wait_for("its way into all files", lambda: all(map(is_written, cluster.nodes)))
    seconds, wakeups_max = sandbox.times((2, 300), (20, 150))  # a short look on a busy machine is a rough one
    # The start and the write have left something to do.
    wait_for("the nodes to come to rest", lambda: max(shares_of_a_core(cluster.nodes, 0.5)) < 15)
    sizes, begin = sizes_of(cluster.nodes), time.monotonic()
    wakeups = {node: wakeups_of(node) for node in cluster.nodes}
    shares = shares_of_a_core(cluster.nodes, seconds)
    per_s = max(wakeups_of(node) - count for node, count in wakeups.items()) / (time.monotonic() - begin)
    check(sizes_of(cluster.nodes) == sizes, "a file of an idle node grows")
    sandbox.figure("processor time of an idle node", max(shares), "% of a core", 3)
    sandbox.say("the busiest node wakes %d times per second" % per_s)
    check(per_s < wakeups_max, "an idle node wakes %d times per second" % per_s)
    check(max(shares) < 15, "an idle node uses %.2f %% of a core" % max(shares))  # a busy loop never sleeps


LOG_BYTES, CHANGE_BYTES = 56 << 20, 900000


def fill_log(endpoint):
    born = ask_until(endpoint, "hello", "hello_is")["born"]
    body = msgpack.packb({"changes": [{"data": b"x" * CHANGE_BYTES}]})
    for _ in range(LOG_BYTES // CHANGE_BYTES):
        check(ask(endpoint, "put", txid=os.urandom(16), born=born, attempt=1, body=body)["verb"] == "put_done",
              "no put")


def slow_down(node, done):
    """Its processes get a tenth of the time, until it is done."""
    while not done.wait(0.01):
        victims = list(node.processes().values())
        for victim in victims:
            tool.send_signal(victim, signal.SIGSTOP)
        time.sleep(0.09)
        for victim in victims:
            tool.send_signal(victim, signal.SIGCONT)


def test_a_node_with_a_tenth_of_a_core_reads_its_log(sandbox):
    """Loading then takes longer than processes may be silent."""
    node = sandbox.cluster(1).nodes[0]
    wait_leader([node])
    fill_log(node.places()["api"])
    node.kill()
    for name in glob.glob(os.path.join(node.data, "state.db*")):
        os.remove(name)  # so all of the log is read
    node.start()
    done = threading.Event()
    slow = threading.Thread(target=slow_down, args=(node, done))
    slow.start()
    try:
        wait_for("the node", lambda: status(node).get("ready"))
    finally:
        done.set()
        slow.join()
    check("reason=silence" not in log_of(node), "a busy process was taken for lost")
