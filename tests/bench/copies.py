#!/usr/bin/python3
"""Measures what exact copies cost, with one node, and beside release 1.5.0.

  small       puts of one change, without a key and with one of 1000 keys
  overwrites  puts of 100 random keys among --keys, which keep their tags: if all keys of a directory have the same
              tag, if they have ten different ones, and each right after a restart
  departure   the time until 2000 copies of a tag, with long polls and at the gateway, know that a key has left it,
              beside that for a deletion
  trigger     the update of a row of a published table: without a column that needs outbox-reals, with one whose
              values have fractions, and with one whose values are whole

The exit code is 1 if a target was missed. Run as `make bench-copies`.
"""
import argparse
import contextlib
import functools
import json
import random
import resource
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgpack
import zmq
from last_release import RELEASE, Run, build_release
from table import ROOT, harness
from kit.changes import write
from kit.commands import command
from kit.disks import wait_for_flush
from kit.gateway import Gateway, read_until, send
from kit.nodes import wait_level
from kit.outbox import Postgres, schema_of
from kit.releases import level_of, start_with

BUILDS = {"this": Path(ROOT), "other": RELEASE}
DIRECTORIES, COPIES, TABLE_ROWS = 1000, 2000, 1000
UPDATE = """VACUUM; BEGIN; UPDATE %s SET n = n + 1; SELECT extract(epoch FROM clock_timestamp() - now()); ROLLBACK;"""


def start(node: Any, build: str) -> Any:
    start_with(str(BUILDS[build] / "build/bin"), [node])
    return wait_level(harness.wait_leader([node]), level_of(BUILDS[build]))


def start_each(sandbox: harness.Sandbox) -> dict[str, Any]:
    return {build: start(sandbox.cluster(1, start=False).nodes[0], build) for build in BUILDS}


def compare(run: Run, what: str, measure: Callable[[str], float], unit: str, has_target: bool) -> None:
    """`measure` returns a time."""
    times = run.take_turns({build: functools.partial(measure, build) for build in BUILDS})
    run.compare(what, times["this"], times["other"], (1.05, 1) if has_target else None, unit)


def small(run: Run) -> None:
    def put_us(build: str, *flags: str) -> float:
        result = json.loads(command(nodes[build], "bench", "--seconds", "2", "--warm", "0", "-o", "json", *flags))
        return float(1e6 / result["acked_per_s"])
    with run.sandbox() as sandbox:
        nodes = start_each(sandbox)
        compare(run, "a put without a key", put_us, "us", True)
        compare(run, "a put with a key", lambda build: put_us(build, "--keys", "1000", "--tags", "1",
                                                              "--distinct-tags", "1"), "us", True)


def overwrite(run: Run, tag_count: int) -> None:
    def change(number: int) -> dict[str, Any]:
        directory = number * DIRECTORIES // run.options.keys
        return {"key": "t%04d/%08d" % (directory, number), "tags": ["t%d/%d" % (directory, number % tag_count)],
                "data": "x" * 100}

    def change_us(build: str) -> float:
        begin, count = time.monotonic(), 0
        while time.monotonic() < begin + 3:
            write(nodes[build], *map(change, random.sample(range(run.options.keys), 100)))
            count += 100
        seconds = time.monotonic() - begin
        wait_for_flush(nodes[build])  # which must not slow down the other build
        return 1e6 * seconds / count

    def restarted_us(build: str) -> float:
        nodes[build].stop()
        start(nodes[build], build)
        return change_us(build)
    with run.sandbox() as sandbox:
        nodes = start_each(sandbox)
        what = "an overwrite, %s tags in a directory" % ("mixed" if tag_count > 1 else "equal")
        for node in nodes.values():
            for first in range(0, run.options.keys, 1000):
                write(node, *map(change, range(first, first + 1000)))
        compare(run, what, change_us, "us", tag_count == 1)
        compare(run, "  right after a restart", restarted_us, "us", False)


def overwrites(run: Run) -> None:
    overwrite(run, 1)
    overwrite(run, 10)


def departure(run: Run) -> None:
    def polls_ms(last: dict[str, Any]) -> float:
        since = write(node, {"key": "k", "tags": ["a"], "data": "x"})
        for line in lines:
            line.send_multipart([b"", msgpack.packb({"verb": "list", "req": since, "since": since, "tags": ["a"],
                                                     "copy": True, "ignores_start": True, "block_ms": 20000})])
            line.send_multipart([b"", msgpack.packb({"verb": "head", "req": since + 1})])
        for line in lines:  # the node has read the poll before this request
            harness.check(msgpack.unpackb(line.recv_multipart()[-1])["verb"] == "head_is", "a poll has not waited")
        begin = time.monotonic()
        write(node, last)
        for line in lines:
            harness.check(msgpack.unpackb(line.recv_multipart()[-1])["changes"][0]["delete"], "a poll")
        return 1000 * (time.monotonic() - begin)

    def streams_ms(last: dict[str, Any]) -> float:
        for change in {"key": "k", "tags": ["a"], "data": "x"}, last:
            begin = time.monotonic()
            id = write(node, change)
            for stream in streams:
                read_until(stream, '"_id":%d' % id)
        return 1000 * (time.monotonic() - begin)

    def show(what: str, measure: Callable[[dict[str, Any]], float]) -> None:
        times = run.take_turns({"departure": lambda: measure({"key": "k", "tags": ["b"], "data": "x"}),
                                "deletion": lambda: measure({"key": "k", "delete": True})})
        run.state("%d %s have a departure" % (COPIES, what), statistics.median(times["departure"]), "ms",
                  "a deletion: %.0f ms" % statistics.median(times["deletion"]))
    with run.sandbox() as sandbox, contextlib.ExitStack() as stack:
        node, context = start(sandbox.cluster(1, start=False).nodes[0], "this"), zmq.Context()
        context.set(zmq.MAX_SOCKETS, 2 * COPIES)
        lines = [stack.enter_context(context.socket(zmq.DEALER)) for _ in range(COPIES)]
        for line in lines:
            line.connect(node.places()["api"])
        show("long polls", polls_ms)
        gateway, streams = Gateway(sandbox, [node], "--connections", str(2 * COPIES)), []
        for _ in range(COPIES):
            streams.append(stack.enter_context(send(gateway, "/follow?current=true&tag=a")))
            read_until(streams[-1], "event: live")
        show("streams of the gateway", streams_ms)


def trigger(run: Run) -> None:
    def update_us(table: str, build: str) -> float:
        return 1e6 * min(map(float, servers[build].sql(UPDATE % table * 4).split())) / TABLE_ROWS
    tables = {"plain": "1::numeric(9, 2)", "fractions": "1.5::float8", "whole": "1::float8"}
    with contextlib.ExitStack() as stack:
        schemas = {build: schema_of(str(path / "build/bin/changeagent-outbox")) for build, path in BUILDS.items()}
        servers = {build: stack.enter_context(Postgres(schema=schema)) for build, schema in schemas.items()}
        for table, value in tables.items():
            for server in servers.values():
                server.sql("CREATE TABLE {0} AS SELECT id, id % 100 AS tenant, 0 AS n, {1} AS value FROM "
                           "generate_series(1, {2}) AS id; ALTER TABLE {0} ADD PRIMARY KEY (id); SELECT "
                           "changeagent.publish('{0}', '{0}/{{tenant}}/{{id}}')".format(table, value, TABLE_ROWS))
            compare(run, "an update of a row: " + table, functools.partial(update_us, table), "us", table == "plain")


ROWS = {row.__name__: row for row in (small, overwrites, departure, trigger)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=2000000, help="default: %(default)s")
    parser.add_argument("--turns", type=int, default=7, help="default: %(default)s")
    parser.add_argument("--keep", action="store_true", help="keep the logs of the servers")
    parser.add_argument("rows", nargs="*", help="default: all")
    run = Run(parser.parse_intermixed_args())
    if not set(run.options.rows) <= set(ROWS):
        parser.error("the rows are " + ", ".join(ROWS))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    build_release()
    for name in run.options.rows or ROWS:
        ROWS[name](run)
    return 0 if run.is_met else 1


if __name__ == "__main__":
    sys.exit(main())
