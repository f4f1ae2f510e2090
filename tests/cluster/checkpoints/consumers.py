"""Consumers that start from a checkpoint: they end with the same state as one that read every change."""
import os
import signal
import statistics
import time

from kit.backups import backup, cursor_of, launch, wait_history
from kit.changes import must_put
from kit.checkpoints import Consumer, Maker, listed, wait_listed
from kit.commands import check_exit
from kit.files import directory_in, read_text
from kit.harness import alone_when_long, ask, check, long_only, put_map, status, wait_for
from kit.members import make_node
from kit.nodes import cluster_and_leader
from kit.retention import cut_log, wait_first_id


def begin(sandbox, count):
    """A cluster that knows checkpoints. Gives it and a node."""
    cluster, _ = cluster_and_leader(sandbox, count)
    return cluster, cluster.nodes[0]


def write(api, count, keys=40):
    """Changes of so many keys, some of which are deleted; every second one has the tag `red`."""
    changes = [{"key": "k%d" % (i * 7 % keys), "tags": ["red"] if i % 2 else ["blue", "sky/1"],
                **({"delete": True} if i % 5 == 0 else {"data": "%d" % i})} for i in range(count)]
    return must_put(api, {"changes": changes})["last_id"]


def make_and_cut(sandbox, cluster, api):
    """Two checkpoints of each scope with changes in between, and then a log without its beginning."""
    maker = Maker(sandbox, cluster.nodes, "m1", directory_in(sandbox, "store"), scope=["*", "red"])
    maker.start()
    first = wait_listed(cluster.nodes[0], scope="red")["id"]
    write(api, 60)
    wait_listed(cluster.nodes[0], above=first, scope="red")
    wait_listed(cluster.nodes[0], above=first)
    check(maker.end() == 0, "the checkpointer ended otherwise")
    cut_log(cluster.nodes[0], 20)
    wait_first_id(cluster.nodes, lambda now: now > 100, "a cut")


def test_consumers_reach_the_same_state_after_a_cut(sandbox):
    cluster, node = begin(sandbox, 3)
    api = node.places()["api"]
    write(api, 200)
    cursor = cursor_of(node, 30)
    from_start = [Consumer(sandbox, cluster.nodes, "--since", "0", *tags) for tags in ((), ("--tag", "red"))]
    make_and_cut(sandbox, cluster, api)

    newest = listed(node)[0]
    check_exit(node, "list", "--since", "0", "-o", "json", code=7, says=[newest["url"]])

    late = [[Consumer(sandbox, cluster.nodes, "--checkpoint", *more, *tags) for more in ((), ("--cursor", cursor))]
            for tags in ((), ("--tag", "red"), ("--tag", "sky/*"))]
    put_map(api, {"changes": [{"key": "end", "tags": ["red", "sky/2"]}]})
    for whole, consumers in zip(from_start, late):
        for consumer in consumers:
            check(consumer.wait_state() == whole.wait_state(), "%s: %r, not %r" % (
                consumer.path, consumer.state(), whole.state()))
            check(len(consumer.resets()) == 1, "%r" % consumer.lines()[:3])
    check(late[2][0].wait_state() == late[2][1].wait_state(), "those of a path differ")

    path = newest["url"][len("file://"):]
    with open(path, "r+b") as file:
        file.seek(5000)
        byte = file.read(1)[0]
        file.seek(5000)
        file.write(bytes([byte ^ 1]))
    again = Consumer(sandbox, cluster.nodes, "--checkpoint")
    check(again.wait_state() == from_start[0].wait_state(), "from the older one: %r" % again.state())
    check("SHA-256" in read_text(again.path + ".err"), "nobody learns that a file is damaged")
    check(again.resets() == [listed(node)[1]["id"]], "%r of %r" % (again.resets(), listed(node)))


def test_a_consumer_ahead_of_a_restored_backup_is_reset(sandbox):
    cluster, node = begin(sandbox, 1)
    api = node.places()["api"]
    directory = os.path.join(sandbox.dir, "backup")
    write(api, 50)
    Maker(sandbox, cluster.nodes, "m1", directory_in(sandbox, "store")).must("checkpoint_listed")
    put_map(api, {"changes": [{"key": "end"}]})
    whole = Consumer(sandbox, cluster.nodes, "--since", "0").wait_state()
    code, words = backup(node, directory)
    check(code == 0, words)
    last = put_map(api, {"changes": [{"key": "lost"}, {"key": "k1"}]})["last_id"]
    ahead = cursor_of(node, last - 1)
    other = make_node(cluster, "r1")
    live = Consumer(sandbox, [node, other], "--checkpoint")
    wait_for("a live consumer", lambda: any("live" in line for line in live.lines()), every=0.05)
    node.kill()
    launch(sandbox, other, "--restore", directory)
    wait_history(other)
    for consumer, resets in (live, 2), (Consumer(sandbox, [other], "--checkpoint", "--cursor", ahead), 1):
        wait_for("%d resets" % resets, lambda: len(consumer.resets()) == resets, every=0.05)
        check(consumer.wait_state() == whole, "%r, not %r" % (consumer.state(), whole))
    check(status(other)["last_id"] < last, "nothing was lost")


def speed(node, count=3000):
    """How many changes a second are added to the log."""
    first, since = status(node)["last_id"], time.monotonic()

    def written():
        more = status(node)["last_id"] - first
        return more if more >= count else 0
    return wait_for("%d writes" % count, written, seconds=120) / (time.monotonic() - since)


def stop_at_work(node, makers):
    """Stops all checkpointers while one of them has announced a checkpoint."""
    def builds():
        return ask(node.places()["api"], "checkpoints").get("building")

    def signal_all(number):
        for maker in makers:
            maker.process.send_signal(number)

    def stop():
        if not builds():
            return False
        signal_all(signal.SIGSTOP)
        if builds():
            return True
        signal_all(signal.SIGCONT)
        return False
    wait_for("a checkpointer that is stopped at work", stop, every=0.01)


@long_only
@alone_when_long
def test_stopped_checkpointers_leave_writes_as_fast_as_before(sandbox):
    cluster, node = begin(sandbox, 3)
    write(node.places()["api"], 200)
    sandbox.load(cluster.nodes).wait_progress()
    makers = [Maker(sandbox, cluster.nodes, "m%d" % n, directory_in(sandbox, "store")) for n in range(3)]
    without, beside = [], []
    for _ in range(5):
        without.append(speed(node))
        for maker in makers:
            maker.start()
        stop_at_work(node, makers)
        beside.append(speed(node))
        for maker in makers:
            maker.end(signal.SIGKILL)
    without, beside = statistics.median(without), statistics.median(beside)
    sandbox.say("%.0f writes/s without checkpointers, %.0f beside stopped ones: %.2f" % (
        without, beside, beside / without))
    check(beside > 0.6 * without, "writes are slower")
