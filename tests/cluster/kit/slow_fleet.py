"""Watchers with their own certificates share one slow link to a node, and a file is published for them."""
import hashlib
import os
import shutil
import statistics
import time
from pathlib import Path
from typing import Any, NamedTuple

from kit.commands import CHANGEAGENT, cli, execute
from kit.credentials import Authority
from kit.files import directory_in, text_of, write_files
from kit.harness import ROOT, Sandbox, check, tool, wait_for
from kit.nodes import wait_level
from kit.slow_link import SlowLink

WATCHERS = os.path.join(ROOT, "build", "plain", "tests", "bench", "fleet_watchers")
API_MB_MAX, BYTES_RATIO_MAX = 256, 1.3
NAMES_PER_COMMAND, WATCHERS_PER_PROCESS = 50, 200  # a process stays below 1024 descriptors
FETCH_EVERY_S = 2


class Outcome(NamedTuple):
    """How long a machine with a fast link needs: before the fleet's download, and during it."""

    usual_s: float
    slowest_s: float


def api_peak_mb(node: Any) -> float:
    lines = text_of("/proc/%d/status" % node.processes()["api"]["pid"]).splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) * 1024 / 1e6


class Site:
    """One node on the near side of the link."""

    def __init__(self, sandbox: Sandbox, link: SlowLink) -> None:
        self.sandbox, self.link, self.dir = sandbox, link, Path(sandbox.dir)
        self.authority, cluster = Authority(sandbox, "unused"), sandbox.cluster(1, start=False)
        self.node = cluster.nodes[0]
        self.endpoint, stream = ("tcp://%s:%d" % (link.near, port) for port in tool.free_ports(2))
        self.sign("server", self.node.name, "--public-key", self.node.places()["key"])
        self.sign("client", "fast", "--read-keys", "other/")
        cluster.write_config(self.node, cluster.members(), {
            "node": {"credentials": self.authority.file(self.node.name)},
            "api": {"keyed_listen": self.endpoint, "keyed_stream": stream}})
        cluster.up()
        wait_level(self.node)

    def sign(self, *words: str) -> None:
        cli("authority", "sign", self.authority.dir, *words)

    def run(self, name: str, *words: object) -> None:
        cli(*map(str, words), CHANGEAGENT_CREDENTIALS=self.authority.file(name), CHANGEAGENT_ENDPOINTS=self.endpoint)

    def publish(self, prefix: str, data: bytes) -> None:
        self.run("operator", "publish", write_files(self.dir / ("source-" + prefix), {"file": data}), prefix)

    def start_watchers(self, count: int, data: bytes) -> list[Any]:
        for first in range(0, count, NAMES_PER_COMMAND):
            names = ["w%d" % number for number in range(first, min(count, first + NAMES_PER_COMMAND))]
            self.sign("client", *names, "--read-keys", "fleet/")
        return [self.sandbox.run(
            self.link.command(WATCHERS, "single", str(first), str(min(WATCHERS_PER_PROCESS, count - first)),
                              hashlib.sha256(data).hexdigest(), self.authority.dir, self.endpoint),
            stdout=str(self.dir / ("watchers-%d.out" % first)), stderr=str(self.dir / ("watchers-%d.log" % first)))
            for first in range(0, count, WATCHERS_PER_PROCESS)]

    def count_printed(self, word: str) -> int:
        return sum(path.read_text().count(word) for path in self.dir.glob("watchers-*.out"))

    def fetch_other_s(self, data: bytes) -> float:
        home, began = Path(directory_in(self.sandbox, "fast")), time.monotonic()
        self.run("fast", "sync", "other/", home / "live", "--once")
        seconds = time.monotonic() - began
        check((home / "live" / "file").read_bytes() == data, "the fast machine has another file")
        shutil.rmtree(home)
        return seconds


def deliver(sandbox: Sandbox, watchers: int, size: int, kbit: int) -> Outcome:
    """Checks that all get the file, and checks the memory of the api and the bytes on the link."""
    link = SlowLink(sandbox, rtt_ms=20, kbit=kbit)
    site, data, other = Site(sandbox, link), os.urandom(size), os.urandom(size)
    site.publish("other/", other)
    processes = site.start_watchers(watchers, data)

    def all_have_printed(word: str) -> bool:
        check(all(process.poll() is None for process in processes), "a process of watchers has exited")
        check(api_peak_mb(site.node) < API_MB_MAX, "the api has used %d MB" % api_peak_mb(site.node))
        return site.count_printed(word) >= watchers
    wait_for("the watchers", lambda: all_have_printed("synced"), every=0.1, seconds=120)
    usual_s = statistics.median(site.fetch_other_s(other) for _ in range(5))
    before, overflow, began = link.counters(), link.overflow(), time.monotonic()
    site.publish("fleet/", data)
    times: list[float] = []

    def is_delivered() -> bool:
        if time.monotonic() >= began + len(times) * FETCH_EVERY_S:
            times.append(site.fetch_other_s(other))
        return all_have_printed("value")
    wait_for("the file", is_delivered, every=0.1, seconds=60 + 2 * watchers * size / (kbit * 125))
    dropped = (link.overflow() - overflow) / (watchers * size)
    ratio = (link.counters() - before).total / (watchers * size) - dropped
    sandbox.say("%d watchers, %d kB, %d kbit/s: %.0f s; api %d MB; the link carried %.2f times their bytes (+%.2f "
                "dropped); another prefix usually %.2f s, meanwhile %.2f s in the median and at most %.2f s" % (
                    watchers, size // 1000, kbit, time.monotonic() - began, api_peak_mb(site.node), ratio, dropped,
                    usual_s, statistics.median(times), max(times)))
    check(site.count_printed("value") == watchers, "a watcher got the file twice")
    check(ratio <= BYTES_RATIO_MAX, "the link carried %.2f times the bytes of the fleet" % ratio)
    return Outcome(usual_s, max(times))


def deliver_to_two_sites(sandbox: Sandbox, watchers: int, size: int, kbit: int) -> Outcome:
    """A machine at a fast site, at the same distance, fetches the prefix that the slow site is downloading."""
    slow = SlowLink(sandbox, rtt_ms=20, kbit=kbit)
    fast, site, data = SlowLink(sandbox, rtt_ms=20, beside=slow), Site(sandbox, slow), os.urandom(size)

    def fetch_s() -> float:
        home, began = Path(directory_in(sandbox, "fast")), time.monotonic()
        execute(*fast.command(CHANGEAGENT, "sync", "fleet/", str(home / "live"), "--once", "--endpoints", site.endpoint,
                              "--credentials", site.authority.file("distant")), code=0)
        seconds = time.monotonic() - began
        check((home / "live" / "file").read_bytes() == data, "the fast machine has another file")
        shutil.rmtree(home)
        return seconds
    site.sign("client", "distant", "--read-keys", "fleet/")
    site.publish("fleet/", data)
    usual_s, times = statistics.median(fetch_s() for _ in range(5)), []
    site.start_watchers(watchers, data)
    wait_for("congestion", lambda: slow.overflow() > 0)

    def is_delivered() -> bool:
        times.append(fetch_s())
        delivered = site.count_printed("value")
        check(len(times) > 1 or delivered < watchers, "the fast machine has waited for the whole slow site")
        return delivered >= watchers
    wait_for("the file", is_delivered, every=FETCH_EVERY_S, seconds=60 + 2 * watchers * size / (kbit * 125))
    sandbox.say("the fast site usually needs %.2f s, meanwhile %.2f s in the median and at most %.2f s" % (
        usual_s, statistics.median(times), max(times)))
    return Outcome(usual_s, max(times))
