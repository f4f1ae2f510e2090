"""The servers of features.py: one node and gateway of each build, etcd, Consul and rsync, behind one link."""
import base64
import json
import os
import random
import subprocess
import time
import urllib.request
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from last_release import RELEASE
from table import ROOT, harness
from kit.changes import write
from kit.commands import execute
from kit.disks import wait_for_flush
from kit.files import write_file
from kit.gateway import Gateway
from kit.machine import need_program
from kit.nodes import wait_level
from kit.real_consul import RealConsul
from kit.releases import level_of, start_with
from kit.slow_link import SlowLink

BUILDS = {"this": Path(ROOT), "1.5.0": RELEASE}
FAR_MS, PUT_KEYS, ETCD_PORT, RSYNC_PORT = 100, 1000, 2379, 873


class Sample(NamedTuple):
    seconds: float
    bytes: int = 0  # on the link


def document(size: int) -> bytes:
    """A JSON object of about this size."""
    return json.dumps({"field%d" % number: random.randbytes(5).hex() for number in range(max(1, size // 25))}).encode()


def encoded(text: str | bytes) -> str:
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def post(url: str, body: Any, method: str = "POST") -> None:
    urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), method=method)).close()


class Build:
    def __init__(self, sandbox: harness.Sandbox, link: SlowLink, name: str) -> None:
        self.checkout, cluster = BUILDS[name], link.cluster([link.near_home], start=False)
        programs = str(self.checkout / "build/bin")
        start_with(programs, cluster.nodes)
        self.node = wait_level(harness.wait_leader(cluster.nodes), level_of(self.checkout))
        self.api = self.node.places()["api"]
        self.url = Gateway(sandbox, [self.node], "--plain=yes", name="gateway" + name, programs=programs,
                           listen=link.near + ":0").url
        self.cli = [programs + "/changeagent", "-e", self.api]

    def head(self) -> str:
        return str(harness.status(self.node)["last_id"])


class Site:
    """Call enter_namespace first."""

    def __init__(self, sandbox: harness.Sandbox) -> None:
        self.sandbox, self.link, self.is_far = sandbox, SlowLink(sandbox, rtt_ms=FAR_MS), False
        self.builds = {name: Build(sandbox, self.link, name) for name in BUILDS}
        self.etcd = "http://%s:%d" % (self.link.near, ETCD_PORT)
        self.etcdctl = [need_program("etcdctl"), "--command-timeout=60s", "--endpoints", self.etcd]
        sandbox.run([need_program("etcd"), "--data-dir", sandbox.dir + "/etcd", "--listen-client-urls", self.etcd,
                     "--advertise-client-urls", self.etcd, "--max-txn-ops", str(PUT_KEYS)],
                    stderr=sandbox.dir + "/etcd.txt")
        self.rsync = "rsync://%s:%d/files/" % (self.link.near, RSYNC_PORT)
        os.mkdir(sandbox.dir + "/rsync")
        settings = write_file(sandbox.dir + "/rsyncd.conf", "reverse lookup = no\n[files]\npath = %s/rsync\n"
                              "read only = no\nuid = 0\ngid = 0\n" % sandbox.dir)
        sandbox.run([need_program("rsync"), "--daemon", "--no-detach", "--address", self.link.near, "--config",
                     settings], stdin=subprocess.DEVNULL)
        self.consul = RealConsul(sandbox, "consul", {"bootstrap_expect": 1}, self.link.near)
        self.consul.wait_ready()
        harness.wait_for("etcd", lambda: execute(*self.etcdctl, "endpoint", "health").returncode == 0)

    def fill(self, keys: Iterable[str], size: int, peer: str = "", is_aged: bool = True) -> None:
        """Aged keys are written twice, the second time in a random order."""
        names, values = list(keys), [document(size) for _ in range(2 if size > 10000 else 100)]
        names += random.sample(names, len(names) * is_aged)
        count = min(64 if peer == "consul" else PUT_KEYS, max(1, 500000 // size), len(set(names)))
        for first in range(0, len(names), count):
            pairs = {key: random.choice(values) for key in names[first:first + count]}.items()
            for build in self.builds.values():
                write(build.node, *({"key": key, "tags": [key.split("/")[0]], "ctype": "application/json",
                                     "data": value} for key, value in pairs))
            if peer == "etcd":
                post(self.etcd + "/v3/kv/txn", {"success": [
                    {"requestPut": {"key": encoded(key), "value": encoded(value)}} for key, value in pairs]})
            elif peer == "consul":
                post(self.consul.url + "/v1/txn", [
                    {"KV": {"Verb": "set", "Key": key, "Value": encoded(value)}} for key, value in pairs], "PUT")
        for build in self.builds.values():
            wait_for_flush(build.node)

    def run(self, *argv: str, **options: Any) -> tuple[Sample, bytes]:
        """Runs a client, on the far side if `is_far`. Also returns its output."""
        before, begin = self.link.counters(), time.monotonic()
        done = subprocess.run(self.link.command(*argv) if self.is_far else argv, capture_output=True, check=False,
                              stdin=subprocess.DEVNULL, **options)
        seconds = time.monotonic() - begin
        harness.check(done.returncode == 0, "%s: %r" % (" ".join(argv), done.stderr[-500:]))
        return Sample(seconds, (self.link.counters() - before).total), done.stdout

    def time(self, *argv: str) -> Sample:
        return self.run(*argv)[0]
