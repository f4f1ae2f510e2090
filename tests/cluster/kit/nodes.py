"""Starts nodes, observes them, waits for their states, and disturbs their processes."""
import contextlib
import os
import re
import shutil
import signal
import sqlite3
import threading
import time

from kit.files import read_text
from kit.harness import PATIENCE_S, ask, ask_until, check, now_us, probe_status, status, tool, wait_for, wait_leader

PAUSE_S = 5
SERVED_LEVEL = 15  # below this feature level, a node answers reads and puts with E_NOT_READY
LINEAR = "linearizable"


def count_rows(node, *tables):
    """A table that does not exist counts as empty."""
    path = "file:%s?mode=ro" % os.path.join(node.data, "state.db")
    with contextlib.closing(sqlite3.connect(path, uri=True, timeout=30)) as state:
        state.execute("BEGIN")
        present = {name for name, in state.execute("SELECT name FROM sqlite_schema")}
        return sum(state.execute("SELECT count(*) FROM " + name).fetchone()[0] for name in present & set(tables))


def storage_counter(node, file, name):
    """Returns a number from a file of the storage process in /proc."""
    return int(re.search(name + r":\s+(\d+)",
                         read_text("/proc/%d/%s" % (node.processes()["storage"]["pid"], file))).group(1))


def feature_level(node):
    return ask_until(node.places()["api"], "settings", "settings_are")["settings"]["cluster.feature_level"]


def wait_serving(nodes):
    for node in nodes:
        wait_level(node)


def now_at(node):
    return ask_until(node.places()["api"], "hello", "hello_is")["now"]


def history_of(node):
    return ask_until(node.places()["api"], "hello", "hello_is")["history"]


def counter(node, process, name):
    return status(node).get("processes", {}).get(process, {}).get(name, 0)


def wait_caught_up(nodes, seconds=PATIENCE_S):
    def level():
        return len({(state["last_id"], state["chain"]) for state in map(status, nodes)}) == 1
    wait_for("all nodes to be level", level, every=0.05, seconds=seconds)


def wipe(node):
    """All but the identity, as an operator would who lost the disk and kept the keys."""
    for name in os.listdir(node.data):
        if name == "identity":
            continue
        path = os.path.join(node.data, name)
        shutil.rmtree(path) if os.path.isdir(path) else os.remove(path)


def has_written(node):
    """Nothing waits for state.db."""
    counters = probe_status(node).get("processes", {}).get("storage", {})
    return counters and counters["written_index"] == counters["applied_index"] > 0


def is_ready(node):
    return probe_status(node).get("ready", False)


def kill_process(node, name):
    """Kills one process of a node and returns when the node is whole again."""
    victim = node.processes()[name]
    check(tool.send_signal(victim, signal.SIGKILL), "%s of %s was gone before" % (name, node.name))
    if name == "supervisor":
        wait_for("the end of %s" % node.name, lambda: not node.processes())
        node.start()
    else:
        wait_for("another %s on %s" % (name, node.name),
                 lambda: node.is_up() and node.processes().get(name, victim) != victim)


class Paused:
    """Processes stopped for as long as the block lasts."""

    def __init__(self, processes):
        self.processes = processes

    def __enter__(self):
        for process in self.processes:
            check(tool.send_signal(process, signal.SIGSTOP), "it was gone before")
        self.until = time.monotonic() + PAUSE_S
        return self

    def __exit__(self, *unused):
        for process in self.processes:
            tool.send_signal(process, signal.SIGCONT)

    def rest(self):
        """The pause itself is what is tested: it lasts its time."""
        time.sleep(max(0, self.until - time.monotonic()))


class Reader:
    """Asks one node for its head, again and again, and notes when and what it was told."""

    def __init__(self, node, consistency=LINEAR):
        self.node, self.consistency = node, consistency
        self.rows, self.refused = [], {}
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        endpoint = self.node.places()["api"]
        while not self.stopping.is_set():
            asked = now_us()
            answer = ask(endpoint, "head", 3, consistency=self.consistency)
            if answer is not None and answer["verb"] == "head_is":
                self.rows.append({"node": self.node.name, "asked": asked, "answered": now_us(),
                                  "id": answer.get("id", 0)})
            else:
                name = answer["error"] if answer else "silence"
                self.refused[name] = self.refused.get(name, 0) + 1
                time.sleep(0.01)

    def stop(self):
        self.stopping.set()
        self.thread.join()
        return self.rows


def readers_of(nodes):
    return [Reader(node) for node in nodes]


def wait_level(node, level=SERVED_LEVEL):
    """Waits until the node has at least this feature level, and returns it. By default, it then serves clients."""
    wait_for("feature level %d" % level, lambda: feature_level(node) >= level)
    return node


def one_node(sandbox, extra=None):
    """Starts a cluster of one node, and returns the node when all features can be used."""
    return wait_level(wait_leader(sandbox.cluster(1, extra).nodes))


def cluster_and_leader(sandbox, count=3, extra=None):
    """Starts a cluster, and returns it and its leader when all features can be used."""
    cluster = sandbox.cluster(count, extra)
    wait_serving(cluster.nodes)
    return cluster, wait_leader(cluster.nodes)


def leader_and_others(sandbox, count):
    cluster, leader = cluster_and_leader(sandbox, count)
    return leader, [node for node in cluster.nodes if node is not leader]


def restart_node(node):
    """Restarts the only node of a cluster."""
    node.stop()
    node.start()
    wait_leader([node])
