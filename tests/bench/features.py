#!/usr/bin/python3
"""Times the features through their interfaces, on a small and a large input, nearby and from 100 ms away. Each line
has the median time of this build, of release 1.5.0, and of a peer. Values are JSON, and most keys are aged.

  values     put and get with the command line, beside etcdctl
  listings   scan --all, list --all and delete --prefix, beside etcdctl
  files      publish, diff, rollback and sync of one small file, beside rsync
  versions   diff and rollback of ten keys among many, beside the same among 1000
  gateway    values and listings over HTTP, beside etcd's gateway and Consul
  libraries  get, scan and follow in Python, Node and Go, beside the C library; nearby, these are CPU times
  backfill   the CPU time of the first copy of a table, in all processes

The last lines name the rows that are more than twice as slow as their peers. Run as `make bench-features`, as root,
with etcd, etcdctl, consul, rsync and curl in PATH.
"""
import argparse
import functools
import itertools
import json
import os
import random
import shutil
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from features_backfill import backfill_cpu
from features_site import BUILDS, Build, Sample, Site, document, encoded
from last_release import Run, build_release
from table import ROOT
from kit.changes import write
from kit.commands import execute
from kit.http_clients import build_go
from kit.real_consul import enter_namespace

PROGRAMS, LONG_S = Path(ROOT, "tests/bench/libraries"), 3
Measure = Callable[[], Sample]


class Bench:
    def __init__(self, options: argparse.Namespace, site: Site) -> None:
        self.options, self.site = options, site
        self.slow_rows: list[str] = []

    def scaled(self, count: int) -> int:
        return max(1, round(count * self.options.scale))

    def file(self, data: bytes) -> str:
        with tempfile.NamedTemporaryFile(dir=self.site.sandbox.dir, delete=False) as file:
            file.write(data)
        return file.name

    def show(self, what: str, measures: dict[str, Measure]) -> None:
        """The sides take turns. One that takes long is measured once."""
        samples: dict[str, list[Sample]] = {name: [] for name in measures}
        for turn in range(self.options.turns):
            for name in list(measures)[::(-1) ** turn]:
                if turn == 0 or samples[name][0].seconds < LONG_S:
                    samples[name].append(measures[name]())
        medians = {name: Sample(*map(statistics.median, zip(*found))) for name, found in samples.items()}
        line = "%-54s" % what
        for name, sample in medians.items():
            ratio = medians["this"].seconds / sample.seconds
            line += " | %s %.4g ms" % (name, 1000 * sample.seconds) if sample.seconds < 9 else (
                " | %s %.1f s" % (name, sample.seconds))
            line += ", %.0f KB" % (sample.bytes / 1000) * (sample.bytes > 0) + " (x%.2f)" % ratio * (name != "this")
            if ratio > 2 and name not in BUILDS:
                self.slow_rows.append("%s: %.1f times %s" % (what, ratio, name))
        print(line, flush=True)

    def row(self, what: str, ours: Callable[[Build], Sample], peer: str, theirs: Measure) -> None:
        for self.site.is_far in False, True:
            measures: dict[str, Measure] = {name: functools.partial(ours, build)
                                            for name, build in self.site.builds.items()}
            self.show(what + ", far" * self.site.is_far, measures | {peer: theirs})
        self.site.is_far = False

    def command(self, what: str, words: list[str], peer: str, *theirs: str) -> None:
        self.row(what, lambda build: self.site.time(*build.cli, *words), peer, lambda: self.site.time(*theirs))


def names(prefix: str, count: int) -> Iterator[str]:
    return ("%s/%03d/%07d" % (prefix, number % 1000, number) for number in range(count))


def values(bench: Bench) -> None:
    site = bench.site
    for size in 256, bench.scaled(500000):
        key, path = "value%d" % size, bench.file(document(size))

        def put(*argv: str, path: str = path) -> Sample:
            return site.time("sh", "-c", 'exec "$@" <"$0"', path, *argv)
        bench.row("put, %d bytes" % size, lambda build, key=key: put(*build.cli, "put", "--key", key), "etcd",
                  functools.partial(put, *site.etcdctl, "put", key))
        bench.command("get, %d bytes" % size, ["get", key], "etcd", *site.etcdctl, "get", key)


def listings(bench: Bench) -> None:
    site = bench.site

    def delete(count: int, *argv: str) -> Sample:
        site.fill(names("gone", count), 256, "etcd" * (argv[0] == site.etcdctl[0]), is_aged=False)
        return site.time(*argv)
    for count in 1000, bench.scaled(20000):
        prefix = "list%d/" % count
        site.fill(names(prefix[:-1], count), 256, "etcd")
        for what, words in (("scan", ["scan", prefix]), ("list", ["list", "--prefix", prefix, "--latest"])):
            bench.command("%s --all, %d keys" % (what, count), [*words, "--all", "-o", "ndjson"], "etcd",
                          *site.etcdctl, "get", "--prefix", prefix)
    for count in 1000, bench.scaled(50000):
        bench.row("delete --prefix, %d keys" % count, lambda build, count=count: delete(
            count, *build.cli, "delete", "--prefix", "gone/", "--in-parts", "--yes"), "etcd",
            functools.partial(delete, count, *site.etcdctl, "del", "--prefix", "gone/"))


def files_of_size(bench: Bench, count: int, size: int) -> None:
    site, prefix, what = bench.site, "files%d/" % count, "among %d of %d bytes" % (count, size)
    source = tempfile.mkdtemp(dir=site.sandbox.dir)
    for number in range(count):
        Path(source, "%03d.json" % number).write_bytes(document(size))
    mirror = "rsync", "-a", "--delete", source + "/", site.rsync + prefix

    def edit(*argv: str) -> Sample:
        Path(source, "%03d-small.json" % (count // 2)).write_bytes(document(random.randrange(1000, 2000)))
        return site.time(*argv)

    def edit_nearby(*argv: str) -> None:
        is_far, site.is_far = site.is_far, False
        edit(*argv)
        site.is_far = is_far

    def after_edit(build: Build, *words: str) -> Sample:
        point = build.head()
        edit_nearby(*build.cli, "publish", source, prefix)
        return site.time(*build.cli, *(word.replace("POINT", point) for word in words))

    def pull() -> Sample:
        edit_nearby(*mirror)
        return site.time("rsync", "-a", site.rsync + prefix, source + ".rsync")

    def sync(build: Build) -> Sample:
        return after_edit(build, "sync", prefix, "%s.%s/live" % (source, build.checkout.name), "--once")
    for build in site.builds.values():
        os.mkdir("%s.%s" % (source, build.checkout.name))
        edit(*build.cli, "publish", source, prefix, "--large")
        sync(build)
    pull()
    push = functools.partial(edit, *mirror)
    bench.row("publish a file " + what, lambda build: edit(*build.cli, "publish", source, prefix), "rsync", push)
    bench.row("diff a file " + what, lambda build: after_edit(build, "diff", prefix, "--from", "POINT"), "rsync",
              functools.partial(edit, *mirror, "--dry-run"))
    bench.row("rollback a file " + what, lambda build: after_edit(build, "rollback", prefix, "--to", "POINT", "--yes"),
              "rsync", push)
    bench.row("sync --once a file " + what, sync, "rsync", pull)


def files(bench: Bench) -> None:
    files_of_size(bench, 10, 2000)
    files_of_size(bench, bench.scaled(100), 300000)


def versions(bench: Bench) -> None:
    site, many = bench.site, bench.scaled(200000)
    keys = {count: list(names("versions%d" % count, count)) for count in (1000, many)}

    def after_edits(count: int, words: tuple[str, ...], build: Build) -> Sample:
        point = build.head()
        write(build.node, *({"key": key, "data": document(256)} for key in random.sample(keys[count], 10)))
        return site.time(*build.cli, words[0], "versions%d/" % count, words[1], point, *words[2:])
    for some in keys.values():
        site.fill(some, 256)
    for words in ("diff", "--from"), ("rollback", "--to", "--yes"):
        bench.row("%s 10 keys among %d" % (words[0], many), functools.partial(after_edits, many, words),
                  "among 1000", functools.partial(after_edits, 1000, words, site.builds["this"]))


def gateway(bench: Bench) -> None:
    site = bench.site

    def request(url: str, *flags: str) -> Sample:
        """The time on an open connection."""
        count = 2 if site.is_far else 11
        sample, output = site.run("curl", "-fsS", "-w", "%{time_total}\n", "-H", "Expect:", "-H",
                                  "Content-Type: application/json", *flags, *["-o", os.devnull, url] * count)
        return Sample(statistics.median(map(float, output.split()[1:])), sample.bytes // count)

    def body(value: object) -> tuple[str, str]:
        return "--data-binary", "@" + bench.file(json.dumps(value).encode())

    def compare(what: str, path: str, flags: tuple[str, ...], peer: str, *theirs: str) -> None:
        bench.row(what, lambda build: request(build.url + path, *flags), peer, lambda: request(*theirs))
    for size in 256, bench.scaled(500000):
        key, value = "http%d" % size, encoded(document(size))
        compare("HTTP put as Base64, %d bytes" % size, "/changes", body({"key": key, "data_base64": value}), "etcd",
                site.etcd + "/v3/kv/put", *body({"key": encoded(key), "value": value}))
        compare("HTTP get, %d bytes" % size, "/value?linearizable=1&key=" + key, (), "etcd",
                site.etcd + "/v3/kv/range", *body({"key": encoded(key)}))
    for count in 100, bench.scaled(5000):
        site.fill(names("consul%d" % count, count), 256, "consul")
        for query in "keys", "keys&separator=/", "recurse":
            path = "/v1/kv/consul%d/?%s" % (count, query)
            compare("Consul's ?%s, %d keys" % (query, count), path, (), "Consul", site.consul.url + path)


def libraries(bench: Bench) -> None:
    site, tools, this = bench.site, bench.options.tools, bench.site.builds["this"]
    go = {}
    for build, name in itertools.product(site.builds.values(), ("reads", "follow")):
        program = build_go(site.sandbox, str(PROGRAMS / (name + ".go")), str(build.checkout / "client/go"),
                           [PROGRAMS / "cpu.go"])
        go[build, name] = shutil.move(program, bench.file(b""))
        shutil.rmtree(os.path.dirname(program))

    def client(language: str, name: str, words: list[str], count: int, build: Build) -> Sample:
        library = str(build.checkout / "build/node/index.js")
        argv = {"C": [tools + "/" + name, build.api], "Go": [go[build, name], build.url],
                "Python": ["/usr/bin/python3", str(PROGRAMS / (name + ".py")), build.api],
                "Node": ["node", str(PROGRAMS / (name + ".mjs")), library, build.api]}
        repeats = 1 if name == "follow" else min(count, 3) if site.is_far else count
        output = site.run(*argv[language], *words, str(count if name == "follow" else repeats),
                          env=dict(os.environ, PYTHONPATH=str(build.checkout / "client/python")))[1]
        return Sample(float(output.split()[0 if site.is_far else 1]) / repeats)

    def compare(what: str, languages: str, name: str, words: list[str], count: int) -> None:
        for language in languages.split():
            bench.row("%s: %s" % (language, what), functools.partial(client, language, name, words, count), "C",
                      functools.partial(client, "C", name, words, count, this))
    for size, count in (256, 2000), (bench.scaled(500000), 100):
        site.fill(["get%d" % size], size)
        compare("get, %d bytes" % size, "Python Node Go", "reads", ["get", "get%d" % size], count)
    for count in 1000, bench.scaled(20000):
        site.fill(names("scan%d" % count, count), 256)
        compare("scan, %d keys" % count, "Python Node", "reads", ["scan", "scan%d/" % count], 1 + 20000 // count)
    count = bench.scaled(100000)
    site.fill(names("follow", count), 256, is_aged=False)
    compare("follow, %d changes" % count, "Python Node Go", "follow", ["follow"], count)


def backfill(bench: Bench) -> None:
    for rows, size in bench.options.tables:
        bench.show("backfill, %d rows of %d bytes" % (rows, size), {
            build: functools.partial(backfill_cpu, bench.site.sandbox, build, rows, size) for build in BUILDS})


GROUPS = {group.__name__: group for group in (values, listings, files, versions, gateway, libraries, backfill)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the large inputs")
    parser.add_argument("--tables", type=lambda text: [tuple(map(int, one.split("x"))) for one in text.split(",")],
                        default="100000x200,20000x8000", metavar="ROWSxBYTES,...", help="default: %(default)s")
    parser.add_argument("--turns", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--keep", action="store_true", help="keep the logs of the servers")
    parser.add_argument("--tools", default=ROOT + "/build/plain/tests/bench/libraries", help=argparse.SUPPRESS)
    parser.add_argument("groups", nargs="*", help="default: all")
    options = parser.parse_intermixed_args()
    if not set(options.groups) <= set(GROUPS):
        parser.error("the groups are " + ", ".join(GROUPS))
    build_release()
    enter_namespace()
    os.environ["ETCDCTL_API"] = "3"
    for argv in ("etcd", "--version"), ("consul", "version"), ("rsync", "--version"):
        print(execute(*argv, code=0).stdout.splitlines()[0])
    with Run(options).sandbox() as sandbox:
        bench = Bench(options, Site(sandbox))
        for name in options.groups or GROUPS:
            GROUPS[name](bench)
    print("More than twice as slow as the peer:", *bench.slow_rows or ["nothing"], sep="\n    ")
    return 0


if __name__ == "__main__":
    sys.exit(main())
