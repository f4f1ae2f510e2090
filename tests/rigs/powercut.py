#!/usr/bin/python3
"""Power cuts on disks that drop what was not synced, until the count is reached or a promise is broken.

  powercut.py cluster --cuts N [--seed S]   real clusters of three nodes: one, two or all of them are cut
  powercut.py storage --cuts N [--seed S]   one storage process under a scripted consensus (drive.c)
  powercut.py erasure --cuts N [--seed S]   one storage process, cut before the calls of an erasure (erasure.py); from
                                            N = 1000 on, before each of them. `cluster` includes this
  powercut.py quick                         a few of each

Writes are in flight at every cut, large ones among them, and cuts come alone and in pairs. Segments are short, so
that files begin, are sealed and are truncated all the time. A cut drops all that is volatile, or leaves a random part
of its 4 KiB blocks or its sectors; before two of three cuts the kernel is first made to write what is dirty, without
one sync coming to its end.
Ends with `N passed, N failed`; without root, FUSE or loop devices, `quick` is skipped and the others fail.
"""
import argparse
import collections
import concurrent.futures
import os
import random
import shutil
import signal
import subprocess
import sys
import time

sys.dont_write_bytecode = True
HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path[:0] = [HERE, os.path.join(ROOT, "tests", "cluster")]
from kit import harness, retention  # noqa: E402
from kit.erased_bytes import files_with  # noqa: E402
from kit.keys import scan_values, try_put  # noqa: E402
import erasure  # noqa: E402
import powerdisk  # noqa: E402
import stage  # noqa: E402

EVENTS = ("segment_begun", "segment_sealed", "segment_removed", "segment_dropped", "log_cut", "index_rebuilt",
          "snapshot_begun", "snapshot_resumed", "snapshot_installed", "tail_carried", "segment_cut", "erasure_rewrites",
          "history_erased")
MODES = ("none", "pages", "sectors")
ROUND = 25  # cuts of one cluster between two judgements
LIFE_ROUNDS = 4  # judgements before a new cluster
ERASURE_CALLS, ERASURE_CUTS_FOR_ALL = ("write", "sync", "unlink", "rename", "truncate"), 1000
KEYS = 10  # of each client
LARGE_BYTES, LARGE_PER_S = 300000, 5  # writes of many pages: a cut leaves a part of one behind the end of the WAL


class Tally:
    """What was done, for the last line."""

    def __init__(self):
        self.begin, self.cuts, self.volatile, self.kept = time.monotonic(), {}, 0, 0
        self.events = {}

    def add(self, what, counts):
        self.cuts[what] = self.cuts.get(what, 0) + 1
        self.volatile += sum(count[0] for count in counts)
        self.kept += sum(count[1] for count in counts)

    def look_at(self, log):
        """Counts what storage says that it did between the cuts."""
        with open(log, errors="replace") as file:
            for line in file:
                for event in EVENTS:
                    if event in line:
                        self.events[event] = self.events.get(event, 0) + 1

    def total(self):
        return sum(self.cuts.values())

    def say(self):
        cuts = ", ".join("%d %s" % (count, what) for what, count in sorted(self.cuts.items()))
        print("%d cuts (%s) in %.0f s; %d volatile sectors, %d of them had reached the disk" % (
            self.total(), cuts, time.monotonic() - self.begin, self.volatile, self.kept))
        print("meanwhile: %s" % (", ".join("%s %d" % event for event in sorted(self.events.items())) or "nothing"), flush=True)


def cut(disks, chance, held_s=0.02):
    """All of these lose their power at the same moment, as nearly as can be. Gives their counts."""
    mode = chance.choice(MODES)
    if chance.random() < 0.67:
        for disk in disks:
            disk.hold()
        time.sleep(chance.uniform(0, held_s))
    return [disk.cut(mode, chance.getrandbits(60)) for disk in disks]


# ---- one storage process ----------------------------------------------------------------------------------


class Storage(stage.Stage):
    """Storage on a disk of its own."""

    def __init__(self, base, seed):
        super().__init__(base, seed)
        self.disk = powerdisk.PowerDisk(self.dir, "storage", os.path.dirname(self.data))

    def open(self):
        self.disk.open()
        self.open_drive()

    def cut(self, chance):
        counts = cut([self.disk], chance)
        self.ask("halt")
        self.kill()
        self.disk.on()
        return counts

    def close(self, failed):
        self.kill()
        self.disk.close()
        super().close(failed)


def verify(data):
    """Also checks the departures, and compares them with the log while that is whole."""
    done = subprocess.run([os.path.join(harness.tool.BIN, "changeagent"), "verify", data], capture_output=True,
                          text=True, check=False)
    harness.check(done.returncode == 0, "verify of %s: %s" % (data, done.stdout[-400:] + done.stderr))


def storage_life(base, cuts, chance, tally):
    storage, failed = Storage(base, chance.getrandbits(60)), True
    try:
        storage.open()
        for turn in range(cuts):
            storage.start_well()
            storage.ask("go")
            time.sleep(chance.choice((0.002, 0.02, 0.1, 0.3)) * chance.uniform(0.5, 1.5))
            tally.add("storage", storage.cut(chance))
            if turn % 50 == 49 or turn + 1 == cuts:
                storage.start_well()
                storage.ask("check")
                storage.kill()
                verify(storage.data)
        said = storage.ask("halt")
        tally.look_at(storage.log)
        failed = False
    finally:
        storage.close(failed)
    print("%s; %d cuts so far" % (said, tally.total()), flush=True)


def run_storage(base, cuts, chance):
    tally = Tally()
    try:
        while tally.total() < cuts:
            storage_life(base, min(200, cuts - tally.total()), chance, tally)
    finally:
        tally.say()


def erasure_life(base, seed, call, every, long):
    """Cuts before the calls of one kind, or before a sample of calls, and then after a finished erasure."""
    storage, chance, failed = Storage(base, seed), random.Random(seed), True
    try:
        storage.open()
        erasures = erasure.Erasures(storage, lambda code: storage.cut(chance))
        if call:
            erasures.sweep(call, "STOP", chance.randint(1, every), every)
        else:
            erasures.sample("STOP", long)
            erasures.run()
        failed = False
        return erasures.steps
    finally:
        storage.close(failed)


def run_erasures(base, cuts, chance, long=True):
    calls = (None, *ERASURE_CALLS) if long else (None,)
    every = max(1, ERASURE_CUTS_FOR_ALL // cuts)
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        lives = [pool.submit(erasure_life, base, chance.getrandbits(60), call, every, long) for call in calls]
        steps = sum((life.result() for life in lives), collections.Counter())
    print("%d cuts in erasures: %s" % (steps.total(), erasure.describe(steps)), flush=True)


# ---- whole clusters ---------------------------------------------------------------------------------------


class Machine:
    """A node on a disk of its own."""

    def __init__(self, sandbox, cluster_dir, name):
        self.disk = powerdisk.PowerDisk(sandbox.dir, name, os.path.join(cluster_dir, name, "data"))
        self.disk.open()
        self.node = None

    def fall(self):
        """The processes of the dead machine; what they had is on the disk or gone."""
        for process in self.victims.values():
            harness.tool.send_signal(process, signal.SIGKILL)
        harness.wait_for("the end of %s" % self.node.name,
                         lambda: not any(map(harness.tool.lives, self.victims.values())))

    def note_processes(self):
        self.victims = self.node.processes()

    def close(self, failed):
        if failed:  # as much as the disk still gives
            subprocess.run(["cp", "-a", self.disk.place, self.disk.place + ".kept"], check=False, stderr=subprocess.DEVNULL)
        self.disk.close()


def cluster_of(sandbox, machines, catchup_entries):
    """`catchup_entries`: who lacks so many, and most of the log, gets a snapshot."""
    cluster = harness.tool.Cluster(os.path.join(sandbox.dir, "c0"))
    sandbox.clusters.append(cluster)
    for slot in range(3):
        machines.append(Machine(sandbox, cluster.base, "n%d" % (slot + 1)))
    cluster.make(3, {"storage": stage.LOW_DISK, "supervisor": {"budget": 63},
                     "consensus": {"catchup_entries": catchup_entries}})
    for machine, node in zip(machines, cluster.nodes):
        machine.node = node
    cluster.up()
    return cluster


def cut_once(victims, chance, tally, rest):
    for machine in victims:
        machine.note_processes()
    held_s = chance.choice((0.02, 2 / LARGE_PER_S))  # the longer one is time enough for a large write to come
    counts = cut([machine.disk for machine in victims], chance, held_s)
    for machine in victims:
        machine.fall()
    for machine in victims:
        machine.disk.on()
    tally.add(("one", "two", "all")[len(victims) - 1], counts)
    if rest is not None:
        rest()
    started = [(machine, machine.node.launch()) for machine in victims]
    for machine, process in started:
        def up(machine=machine, process=process):
            harness.check(process.poll() is None, "%s ended with code %s; see %s" % (
                machine.node.name, process.returncode, machine.node.log))
            return machine.node.is_up()
        harness.wait_for("node %s" % machine.node.name, up, seconds=120)


def cut_alone(machines, chance, tally, load):
    """Now and then one that was cut alone has no power for a while."""
    def rest():
        for _ in range(40):  # a deadline for all of it would be a test of speed
            if have_room(machines):
                load.wait_progress(bytes_more=2000)
    victims = chance.sample(machines, chance.choice((1, 1, 2, 3)))
    long = len(victims) == 1 and chance.random() < 0.2
    cut_once(victims, chance, tally, rest if long else None)


def cut_twice(sandbox, cluster, machines, chance, tally, loads):
    """The second cut finds what the first has left of a large write. It would soon be written over, so in between only
    one client writes, and not much."""
    victims = chance.sample(machines, chance.choice((1, 3, 3)))
    cut_once(victims, chance, tally, lambda: [load.signal(signal.SIGSTOP) for load in loads])
    few = sandbox.load(cluster.nodes, rate=20, clients=1, size=9000, keys=KEYS)
    few.wait_progress(bytes_more=100)
    cut_once(victims, chance, tally, lambda: [load.signal(signal.SIGCONT) for load in loads])
    few.stop()


def since_newest_cut(cluster):
    """The first id and what each node holds since, with ids that begin at 1; once more if the log was cut meanwhile."""
    while True:
        first = max(harness.status(node)["first_id"] for node in cluster.nodes)
        try:
            return first, {node.name: [dict(row, id=row["id"] - first + 1) for row in harness.dump(node, first - 1)]
                           for node in cluster.nodes}
        except harness.Failed:
            if max(harness.status(node)["first_id"] for node in cluster.nodes) == first:
                raise


def kept_of(cluster, history):
    """The history and the nodes as they are since the newest cut of the log, with ids that begin at 1."""
    first, rows = since_newest_cut(cluster)
    gone = {line["text"] for line in history if line["code"] == "ok" and line["id"] < first}
    return [dict(line, id=line["id"] - first + 1 if line["code"] == "ok" else 0)
            for line in history if line["text"] not in gone], rows


def judge_keys(cluster, history):
    """Each key has its last acknowledged value or a later one, also if that was trimmed from the log."""
    rows = [scan_values(node) for node in cluster.nodes]
    harness.check(all(other == rows[0] for other in rows), "the nodes have different keys or values")
    for line in (line for line in history if line["code"] == "ok"):
        client, number = line["text"].rsplit("-", 1)
        row = rows[0].get("%s/%d" % (client, int(number) % KEYS), {"id": 0})
        is_same = row["id"] == line["id"] and row["data"] == line["text"].ljust(line["size"], ".").encode()
        harness.check(is_same or row["id"] > line["id"], "the value %s is lost" % line["text"])


def judge(sandbox, cluster, history):
    """All nodes level, and everything acknowledged that was not cut is there, once, in order, the same everywhere."""
    def level():
        states = [harness.status(node) for node in cluster.nodes]
        return len({(s["last_id"], s["chain"], s["first_id"]) for s in states}) == 1
    try:
        harness.wait_for("all nodes to be level", level, every=0.05, seconds=120)
    except harness.Failed as failed:
        raise harness.Failed("%s: %s" % (failed, harness.describe(cluster.nodes))) from failed
    kept, rows = kept_of(cluster, history)
    faults = harness.history_check.check(kept, rows)
    sandbox.say("%d writes, %d of them judged, %d faults" % (len(history), len(kept), len(faults)))
    harness.check(not faults, "; ".join(faults[:5]))
    harness.check(any(line["code"] == "ok" for line in kept), "nothing was acknowledged")
    judge_keys(cluster, history)


def expect_sound(cluster):
    """No power cut was taken for damage, and every file is what it claims to be. The nodes end for that."""
    for node in cluster.nodes:
        with open(node.log, errors="replace") as file:
            harness.check("directory_damaged" not in file.read(), "%s took a cut for damage; see %s" % (node.name, node.log))
        node.kill()
        verify(node.data)


def have_room(machines):
    """Without retention the loads fill the disks, sooner on a machine where cuts take longer."""
    return all(usage.free > usage.total / 4 for usage in (shutil.disk_usage(each.disk.place) for each in machines))


def order_erasure(cluster, to_boundary):
    """Writes a secret, replaces it and orders an erasure. Returns the secret, and the size of each node's log."""
    secret, sizes = os.urandom(10).hex().encode(), [len(harness.log_of(node)) for node in cluster.nodes]
    replies = [try_put(cluster.nodes[0], {"changes": [{"key": "leak/%d" % copies, "data": data * copies}]})
               for data in (secret, b"replaced") for copies in (1, 1000)]
    replies.append(try_put(cluster.nodes[0], {"boundary": 0} if to_boundary else {}, erase=True))
    if to_boundary:
        replies.append(try_put(cluster.nodes[0], {"boundary": replies[-1].get("ts", 1)}, erase=True))
    harness.check(all(reply["verb"] == "put_done" for reply in replies), "the erasure was not ordered: %r" % replies)
    return secret, sizes


def judge_erasure(cluster, secret, log_sizes):
    for node, size in zip(cluster.nodes, log_sizes):
        harness.wait_for("%s to finish the erasure" % node.name,
                         lambda: "history_erased" in harness.log_of(node)[size:], every=0.2, seconds=120)
        files = files_with(node.data, [secret])
        harness.check(not files, "an erased value is left in %s" % files)
        harness.check(scan_values(node)["leak/1000"]["data"] == b"replaced" * 1000, "a current value is lost")


def cluster_life(long, cuts, chance, tally):
    sandbox, machines, failed = harness.Sandbox("powercut", long), [], True
    try:
        cluster, end = cluster_of(sandbox, machines, chance.choice((100, 100, 100000))), tally.total() + cuts
        if long and chance.random() < 0.67:
            records = chance.choice((300, 1500))  # with few, who is away for a while gets a snapshot
            kept = retention.configure(cluster.nodes[0].places()["api"], {"retention.min_records": records})
            harness.check(kept is not None and kept["verb"] == "put_done", "the retention is not set: %r" % kept)
        while tally.total() < end and have_room(machines):
            order = order_erasure(cluster, chance.random() < 0.5) if long and tally.total() // ROUND % 2 == 1 else None
            load = sandbox.load(cluster.nodes, rate=chance.choice((5, 5, 60, 300, 0)), clients=4,
                                size=chance.choice((0, 700, 1500)), keys=KEYS)
            large = sandbox.load(cluster.nodes, rate=LARGE_PER_S, clients=2, size=LARGE_BYTES, keys=KEYS)
            round_end = min(end, tally.total() + ROUND)
            while tally.total() < round_end and have_room(machines):
                load.wait_progress(bytes_more=1000)
                time.sleep(chance.uniform(0, 0.2))
                if chance.random() < 0.5:
                    cut_alone(machines, chance, tally, load)
                else:
                    cut_twice(sandbox, cluster, machines, chance, tally, (load, large))
            load.wait_progress()
            load.stop()
            large.stop()
            if order:
                judge_erasure(cluster, *order)
            judge(sandbox, cluster, [line for load in sandbox.loads for line in load.history()])
        expect_sound(cluster)
        for node in cluster.nodes:
            tally.look_at(node.log)
        failed = False
    finally:
        sandbox.close(failed)
        for machine in machines:
            machine.close(failed)
        if not failed:
            shutil.rmtree(sandbox.dir, ignore_errors=True)  # what had a disk mounted in it


def run_clusters(cuts, chance, long=True):
    tally = Tally()
    try:
        while tally.total() < cuts:
            cluster_life(long, min(ROUND * LIFE_ROUNDS, cuts - tally.total()), chance, tally)
    finally:
        tally.say()


# ---- the command ------------------------------------------------------------------------------------------


def main(argv):
    signal.signal(signal.SIGTERM, lambda *unused: sys.exit(1))  # so that disks are closed
    reader = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    reader.add_argument("what", choices=("cluster", "storage", "erasure", "quick"))
    reader.add_argument("--cuts", type=int, default=100)
    reader.add_argument("--seed", type=int, default=None)
    args = reader.parse_args(argv[1:])
    base = os.environ.get("TEST_TMP", "/tmp")
    missing = powerdisk.refusal() or powerdisk.probe(base)
    if missing:
        if args.what != "quick":
            sys.exit("powercut: cannot run: %s" % missing)
        print("skipped: rigs/powercut: %s\n0 passed, 0 failed, 1 skipped" % missing)
        return 0
    seed = args.seed if args.seed is not None else random.SystemRandom().getrandbits(32)
    print("seed %d" % seed, flush=True)
    chance = random.Random(seed)
    runs = {"cluster": [lambda: run_clusters(args.cuts, chance), lambda: run_erasures(base, args.cuts, chance)],
            "erasure": [lambda: run_erasures(base, args.cuts, chance)],
            "storage": [lambda: run_storage(base, args.cuts, chance)],
            "quick": [lambda: run_storage(base, 12, chance), lambda: run_clusters(2, chance, False),
                      lambda: run_erasures(base, 1, chance, False)]}[args.what]
    failed = 0
    for one in runs:
        try:
            one()
        except (stage.Lost, harness.Failed) as fault:
            print("FAILED: %s" % fault, flush=True)
            failed += 1
    print("%d passed, %d failed" % (len(runs) - failed, failed), flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv))
