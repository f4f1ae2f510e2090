"""The gateway before a cluster of three, beside three nodes of etcd with their own JSON gateway: writes, reads of a
key, and how late events come. The same wrk drives both, in turns. Then the gateway alone, with 1 to 1000
connections. Prints a line for each; needs wrk and etcd-server. CHANGEAGENT_BIN names another build to measure."""
import argparse
import base64
import json
import os
import re
import selectors
import shutil
import socket
import statistics
import subprocess
import sys
import threading
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "cluster"))
from kit import harness  # noqa: E402
from kit.gateway import WRK_CONNECTIONS, Gateway, wait_until_unused, wrk  # noqa: E402

VALUE = '{"color":"blue","price":%s}' % ("1" * 200)


def etcd(sandbox):
    """The client address of one node of three."""
    ports = harness.tool.free_ports(6)
    peers = ",".join("e%d=http://127.0.0.1:%d" % (turn, ports[turn]) for turn in range(3))
    for turn in range(3):
        peer, client = ("http://127.0.0.1:%d" % port for port in (ports[turn], ports[3 + turn]))
        sandbox.run(["etcd", "--name", "e%d" % turn, "--data-dir", os.path.join(sandbox.dir, "e%d" % turn),
                     "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client,
                     "--advertise-client-urls", client, "--initial-cluster", peers, "--log-level", "error"],
                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    url = "http://127.0.0.1:%d" % ports[3]

    def answers():
        try:
            return urllib.request.urlopen(url + "/health", timeout=2).status == 200
        except OSError:
            return False
    harness.wait_for("etcd", answers)
    return url


def coded(text):
    return base64.b64encode(text.encode()).decode()


def rate_of(sandbox, url, request, seconds):
    """Requests a second over 64 connections."""
    rate, trouble = wrk(sandbox, url, request, seconds, 64)
    harness.check(not trouble, trouble)
    return rate


def vary_connections(sandbox, gateway, requests, seconds):
    """Returns false if a run stalled or had errors."""
    is_clean = True
    for connections in WRK_CONNECTIONS:
        results = {}
        for name, request in requests.items():
            wait_until_unused(gateway)
            results[name] = wrk(sandbox, gateway.url, request, seconds, connections)
        cells = ["%s %7.0f/s%s" % (name, rate, trouble and " (%s)" % trouble)
                 for name, (rate, trouble) in results.items()]
        print("%4d connections:    %s" % (connections, ", ".join(cells)), flush=True)
        is_clean = is_clean and not any(trouble for _, trouble in results.values())
    return is_clean


class Watchers(threading.Thread):
    """Streams that note how late each event is; its data is the time at which it was written."""

    def __init__(self, url, request, stamp, count=100):
        super().__init__(daemon=True)
        self.late, self.stamp, self.ends, self.selector = [], stamp, False, selectors.DefaultSelector()
        host, port = url.split("//")[1].split(":")
        for _ in range(count):
            line = socket.create_connection((host, int(port)))
            line.sendall(request.encode())
            self.selector.register(line, selectors.EVENT_READ)
        self.start()

    def run(self):
        while not self.ends:
            for key, _ in self.selector.select(0.1):
                data, now = key.fileobj.recv(1 << 20), time.time()
                self.late += [now - float(found) for found in self.stamp(data)]


def post(url, body):
    request = urllib.request.Request(url, body.encode(), {"Content-Type": "application/json"})
    urllib.request.urlopen(request, timeout=10).read()


def lateness(watchers, write, seconds, rate=1000, threads=20):
    """The 99th percentile in ms."""
    time.sleep(1)
    end = time.monotonic() + seconds

    def run():
        due = time.monotonic()
        while due < end:
            write("%.6f" % time.time())
            due += threads / rate
            time.sleep(max(0, due - time.monotonic()))
    writers = [threading.Thread(target=run) for _ in range(threads)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    watchers.ends = True
    watchers.join()
    for key in list(watchers.selector.get_map().values()):
        key.fileobj.close()
    return 1000 * statistics.quantiles(watchers.late, n=100)[98]


def watch_ours(url):
    request = "GET /changes?tag=time HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
    watchers = Watchers(url, request, lambda data: re.findall(rb'"data":([\d.]+)}', data))
    return watchers, lambda now: post(url + "/changes", '{"tags":["time"],"data":%s}' % now)


def watch_etcd(url):
    body = json.dumps({"create_request": {"key": coded("time")}})
    request = "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
    watchers = Watchers(url, request, lambda data: map(base64.b64decode, re.findall(rb'"value":"([^"]+)"', data)))
    return watchers, lambda now: post(url + "/v3/kv/put", json.dumps({"key": coded("time"), "value": coded(now)}))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--pairs", type=int, default=5)
    flags = parser.parse_args()
    harness.check(shutil.which("wrk") and shutil.which("etcd"), "install wrk and etcd-server")
    print(subprocess.check_output(["etcd", "--version"], text=True).splitlines()[0])
    sandbox = harness.Sandbox("test_bench_gateway", True)
    try:
        cluster = sandbox.cluster()
        harness.wait_leader(cluster.nodes)
        gateway = Gateway(sandbox, cluster.nodes)
        ours, theirs = gateway.url, etcd(sandbox)
        post(ours + "/changes", '{"key":"k","data":%s}' % VALUE)
        put = json.dumps({"key": coded("k"), "value": coded(VALUE)})
        get = {"key": coded("k")}
        ranged = json.dumps(get)
        rows = (("writes", ("POST", "/changes", '{"key":"k","data":%s}' % VALUE), ("POST", "/v3/kv/put", put)),
                ("linearizable reads", ("GET", "/keys/k?linearizable=1", ""), ("POST", "/v3/kv/range", ranged)),
                ("local reads", ("GET", "/keys/k", ""),
                 ("POST", "/v3/kv/range", json.dumps(dict(get, serializable=True)))))
        for name, mine, other in rows:
            rates = []
            for turn in range(flags.pairs):
                both = [(ours, mine), (theirs, other)]
                got = [rate_of(sandbox, *each, flags.seconds) for each in (both if turn % 2 == 0 else both[::-1])]
                rates.append(got if turn % 2 == 0 else got[::-1])
            middle = [statistics.median(column) for column in zip(*rates)]
            ratio = statistics.median(first / second for first, second in rates)
            print("%-20s %8.0f/s, etcd %8.0f/s: %.2f times" % (name, *middle, ratio), flush=True)
        late = [lateness(*watch(url), flags.seconds) for watch, url in ((watch_ours, ours), (watch_etcd, theirs))]
        print("100 streams at 1000 writes/s: p99 %.0f ms, etcd %.0f ms" % tuple(late), flush=True)
        requests = {"health": ("GET", "/health", ""), "reads": rows[2][1], "writes": rows[0][1]}
        harness.check(vary_connections(sandbox, gateway, requests, min(flags.seconds, 3)), "a run stalled or failed")
    finally:
        sandbox.close(False)


if __name__ == "__main__":
    main()
