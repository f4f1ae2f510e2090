"""An empty node gets gigabytes while clients write: they hardly notice, it takes no memory, and nothing is sent twice."""
import statistics
import subprocess
import threading

from kit.commands import CHANGEAGENT as CLI, bench
from kit.harness import (alone_when_long, ask_until, check, has_figures, log_of, long_only, probe_status, status,
                         wait_leader)
from kit.members import add_node, id_of, rows_of, without_failures, words_to_add
from kit.nodes import counter, wait_caught_up as wait_level

PER_S, WINDOW_S, QUIET_WINDOWS, LOOK_S = 1000, 10, 3, 3  # quiet before it, and again behind it
MEMORY_MB = 250  # of one node, all its processes


# ---- load and what it costs -------------------------------------------------------------------


def fill(node, megabytes, size):
    first = status(node)["last_id"]
    while status(node)["last_id"] - first < megabytes * 1000000 // size:
        bench(node, "--outstanding", "128", "--size", str(size), "--seconds", "1")


def p99_ms(leader):
    """p99 of writes at their pace; fails where one failed."""
    return bench(leader, "--outstanding", "64", "--rate", str(PER_S), "--seconds", str(WINDOW_S))["p99_us"] / 1e3


def pss_mb(node):
    total = 0
    for process in node.processes().values():
        with open("/proc/%d/smaps_rollup" % process["pid"]) as file:
            total += sum(int(line.split()[1]) for line in file if line.startswith("Pss:"))
    return total / 1024


# ---- what happens meanwhile -------------------------------------------------------------------


class Watch:
    """Looks at sender and receiver: memory, and how far they say they are. Seldom: to count a process' pages keeps a
    processor for milliseconds, and the p99 is measured meanwhile."""

    def __init__(self, leader, empty):
        self.leader, self.empty, self.over = leader, empty, threading.Event()
        self.leader_mb, self.empty_mb, self.sent, self.applied, self.said = [], [], [], [], set()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.over.wait(LOOK_S):
            self.look()

    def look(self):
        self.leader_mb.append(pss_mb(self.leader))
        self.empty_mb.append(pss_mb(self.empty))
        state = probe_status(self.empty)
        self.said.add(state.get("waits_for", ""))
        self.applied.append(state.get("applied_index", 0))
        if counter(self.leader, "consensus", "catchup_size"):
            self.sent.append(counter(self.leader, "consensus", "catchup_taken"))

    def finish(self):
        self.over.set()
        self.thread.join()
        self.look()


def pages(node):
    """All changes of a node, in order."""
    since, at_end = 0, False
    while not at_end:
        page = ask_until(node.places()["api"], "list", "list_is", since=since, limit=10000, bytes=4 << 20)
        yield from page["changes"]
        since, at_end = (page["changes"][-1]["id"] if page["changes"] else since), page["at_end"]


def check_same(leader, node, history):
    """Each change of the one is on the other, with the same bytes, and so is what clients were told is done."""
    told = {write["id"]: write["text"] for write in history if write["code"] == "ok"}
    count = 0
    for count, (one, other) in enumerate(zip(pages(leader), pages(node)), 1):
        check(one["id"] == other["id"] == count and one["hash"] == other["hash"] and one["data"] == other["data"],
              "change %d is another one on the new node" % one["id"])
        text = told.pop(count, None)
        check(text is None or other["data"].rstrip(b".") == text.encode(), "change %d is not what was acknowledged" % count)
    check(count == status(leader)["last_id"] == status(node)["last_id"], "only %d changes can be read" % count)
    check(not told, "%d acknowledged writes are missing" % len(told))
    return count


def empty_node_comes(sandbox, size, megabytes):
    """A cluster of three with so much in it, and a fourth node beside writes. Gives the nodes, and what was seen."""
    cluster = sandbox.cluster()
    members = list(cluster.nodes)
    fill(wait_leader(members), megabytes, size)
    leader = wait_leader(members)  # on a slow disk, filling can cause an election
    load = sandbox.load(members, clients=2, rate=20)
    quiet = [p99_ms(leader) for _ in range(QUIET_WINDOWS)]
    empty, busy = add_node(cluster), []
    watch = Watch(leader, empty)
    adding = sandbox.run([CLI, "member", *words_to_add(empty), "--block", "900000", "--endpoints", leader.places()["api"]],
                         stdout=subprocess.DEVNULL)
    while adding.poll() is None:
        busy.append(p99_ms(leader))
    check(adding.returncode == 0, "member add ended with %d" % adding.returncode)
    watch.finish()
    quiet += [p99_ms(leader) for _ in range(QUIET_WINDOWS)]
    history = load.stop()
    without_failures(history)
    check(rows_of(members)[id_of(empty)]["role"] == "voter", "it is no voter")
    wait_level(cluster.nodes)
    sandbox.say("the most memory: leader %.0f MB, new node %.0f MB; it took %d windows of %d s" % (
        max(watch.leader_mb), max(watch.empty_mb), len(busy), WINDOW_S))
    calm_ms = statistics.median(quiet)
    sandbox.figure("p99 of %d writes/s while a new node gets %d MB" % (PER_S, megabytes), statistics.median(busy), "ms",
                   max(2 * calm_ms, calm_ms + 5))
    check(max(watch.leader_mb + watch.empty_mb) < MEMORY_MB, "it takes more memory than %d MB" % MEMORY_MB)
    sandbox.say("%d changes are the same on both" % check_same(leader, empty, history))
    return members, empty, watch


@long_only
@has_figures
@alone_when_long
def test_an_empty_node_gets_a_large_snapshot_under_load(sandbox):
    members, empty, watch = empty_node_comes(sandbox, 8192, 2150)
    check(sum(counter(node, "consensus", "catchups") for node in members) == 1, "more than one snapshot was sent")
    check(any(text.startswith("the leader's snapshot: ") for text in watch.said), "it said only: %s" % sorted(watch.said))
    check(log_of(empty).count("event=snapshot_installed") == 1, "not one snapshot was installed")
    check(watch.sent == sorted(watch.sent) and len(set(watch.sent)) > 20, "the leader told %s" % watch.sent)
    sandbox.say("it said, among others: %s" % sorted(watch.said)[len(watch.said) // 2])
