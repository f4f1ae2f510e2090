#!/usr/bin/python3
"""consumers.py [named|paths]: writes at 64 outstanding on a cluster of three, in turns alone and beside 1000 consumers.

named: each sends its place once a second. paths: each is a `changeagent follow` with a certificate, and waits for a
path of its own that is not written to. They stand for other machines, so they get only the processor time that the
nodes leave. Prints the median of the ratios, which must be at least 0.8."""
import contextlib
import os
import resource
import statistics
import subprocess
import sys
import threading
import time

import msgpack
import zmq
from table import CLI, ROOT, harness, leader_first, run_bench

sys.path.insert(0, os.path.join(ROOT, "tests", "conformance"))
import nodes as conformance  # noqa: E402

COUNT, PAIRS, SECONDS, LEAST = 1000, 6, 4, 0.8


def send_places(node, is_over, verbs):
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    hello = harness.ask_until(node.places()["api"], "hello", "hello_is")
    socket, begin, sent = harness.context.socket(zmq.DEALER), time.monotonic(), 0
    socket.connect(node.places()["api"])
    while not is_over.wait(begin + sent / COUNT - time.monotonic()):
        if sent % COUNT == 0:
            position = harness.status(node)["last_id"]
        body = {"name": "c%d" % (sent % COUNT), "position": position, "history": hello["history"]}
        socket.send_multipart([b"", msgpack.packb({"verb": "put", "req": 1, "txid": os.urandom(16), "consumer": True,
                                                   "born": hello["born"], "body": msgpack.packb(body)})])
        sent += 1
    verbs += [msgpack.unpackb(socket.recv_multipart()[1])["verb"] for _ in range(sent) if socket.poll(10000)]
    socket.close(0)


@contextlib.contextmanager
def named(sandbox, cluster):
    is_over, verbs, begin = threading.Event(), [], time.monotonic()
    thread = threading.Thread(target=send_places, args=(cluster.nodes[0], is_over, verbs))
    thread.start()
    try:
        yield
    finally:
        took = time.monotonic() - begin
        is_over.set()
        thread.join()
    harness.check(verbs.count("put_done") > 0.95 * COUNT * took, "%d places in %.1f s" % (len(verbs), took))


@contextlib.contextmanager
def paths(sandbox, cluster):
    conformance.sign(cluster.authority, "tenant")
    api = cluster.nodes[0].places()["api"]
    since = harness.status(cluster.nodes[0])["last_id"]
    harness.put_map(api, {"changes": [{"tags": ["cert/%d/x" % number]} for number in range(COUNT)]})
    followers = [sandbox.run([CLI, "follow", "--since", str(since), "--tag", "cert/%d/*" % number, "-o", "ndjson",
                              "--credentials", os.path.join(cluster.authority, "tenant.cred"), "--endpoints",
                              cluster.nodes[number % 3].recorded()["keyed_api"]], stdout=subprocess.PIPE)
                 for number in range(COUNT)]
    harness.check(all(follower.stdout.readline() for follower in followers), "a follower got nothing")
    for follower in followers:
        os.sched_setscheduler(follower.pid, os.SCHED_IDLE, os.sched_param(0))
    yield
    harness.check(all(follower.poll() is None for follower in followers), "a follower has ended")
    for follower in followers:
        follower.kill()
    for follower in followers:
        follower.communicate()


def compare(sandbox, cluster, consumers):
    def rate(is_beside):
        with consumers(sandbox, cluster) if is_beside else contextlib.nullcontext():
            return run_bench(leader_first(cluster.nodes)[:1], "--outstanding", "64", "--warm", "0", "--seconds",
                             str(SECONDS))["acked_per_s"]
    rate(False)
    ratios = []
    for pair in range(PAIRS):
        rates = {is_beside: rate(is_beside) for is_beside in (pair % 2 == 0, pair % 2 != 0)}
        ratios.append(rates[True] / rates[False])
    print("writes beside %d consumers, %s: %.2f x (%s); must be %.1f" % (
        COUNT, consumers.__name__, statistics.median(ratios), " ".join("%.2f" % one for one in ratios), LEAST))
    return statistics.median(ratios) >= LEAST


def main(words):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sandbox = harness.Sandbox("consumers", True)
    try:
        cluster = conformance.open_cluster(sandbox)
        kinds = [kind for kind in (named, paths) if not words or kind.__name__ in words]
        return 0 if all([compare(sandbox, cluster, kind) for kind in kinds]) else 1
    finally:
        sandbox.close(False)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
