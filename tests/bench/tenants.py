#!/usr/bin/python3
"""Measures what grows with the number of tenants. Each tenant has its own certificate and connection.

  idle     named followers by tag wait while another tenant puts 50 times a second: the other entries in the log, and
           the node's CPU beside NATS and etcd. Then, with the most tenants, `rollout` and `erase-history`.
  waiting  the CPU that the most tenants add while nothing is written, with the beats of C and with those of Python and
           Node, beside NATS with our heartbeat and without one.
  entries  the other entries in the log beside 2000 such followers, by tag and by key prefix, with the libraries and the
           node of this build and of --against, and while a tenant runs `rollout` every 15 s.
  asleep   half of the most tenants are stopped, and the log is trimmed past them: `doctor`, `rollout` and
           `erase-history`. Then they start again.
  restart  the node of the most tenants is killed and started, with this build and with --against: the time until each
           tenant has a new change. None may lose its name.
  start    all tenants get their 100 keys from a trimmed log without checkpoints, 750 at a time, and each copy is
           compared.
  gateway  the gateway's CPU for a change, beside an event stream with a token for each tenant.
  follow   half as many users as the most tenants keep copies through /follow for --minutes, beside a writer. They come
           and go, and renew their signed tokens. Each copy is compared at each `live`.
  poll     the node's CPU for an empty long poll by key prefix, beside 20 keys of each tenant.
  writes   the rate of three nodes against that of --against, and the rate of one node while it builds the index of
           100 keys for each of the most tenants.

Unless a row says otherwise, each system is one server with default settings. CHANGEAGENT_BIN=DIR/build/bin measures the
programs of another build, with today's followers. The first run signs the certificates, and keeps them in build/. The
exit code is 1 if a target was missed. Run as `make bench-tenants TENANTS="..."`, as root.
"""
import argparse
import contextlib
import functools
import hashlib
import itertools
import json
import resource
import shutil
import signal
import socket
import statistics
import sys
import tempfile
import time
import types
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import fleet_run
import tenants_rivals
import tenants_streams
from fleet import exit_once
from fleet_consumers import stop
from fleet_meters import enter_namespace, peak_mb, process_cpu_s
from fleet_processes import PATIENCE_S
from rivals import systems
from table import ROOT, harness
from tenants_node import CREDENTIALS, Clients, Node, link_followers, sign_up_to
from kit import gateway as http
from kit.commands import CHANGEAGENT, execute
from kit.consumers import consumer_rows
from kit.credentials import Client
from kit.keys import trim, try_put
from kit.nodes import wait_level
from kit.releases import level_of

LOG_CHANGES, PUTS_PER_S, KEYS_EACH = 200000, 50, 100
POLL_S = 5  # the long poll of a follower
DEFER_S = 300  # a follower stores its position at least this often
VACATE_S = 8  # by then, a node has freed the seats of its earlier run
ASKED_S = 15  # no follower defers for this long after a command has asked for positions
WRITES = systems.Load(outstanding=256, connections=8, size=256, seconds=2, warm=0)


class Run(fleet_run.Run):
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.is_met = options, True

    def judge(self, what: str, value: float, unit: str, target: float | None, control: str,
              at_least: bool = False) -> None:
        if target is None:
            self.state(what, value, unit, control)
        else:
            self.show(what, value, unit, target, target, control, at_least)

    @contextlib.contextmanager
    def node(self, checkout: Path | None = None) -> Iterator[Node]:
        with self.sandbox() as sandbox:
            yield Node(sandbox, checkout)


def measure(cpu_s: Callable[[], float], action: Callable[[], object]) -> tuple[float, float]:
    """Returns the seconds, and the CPU seconds."""
    begin, before = time.monotonic(), cpu_s()
    action()
    return time.monotonic() - begin, cpu_s() - before


# ---- idle -----------------------------------------------------------------------------------


def start_rival(stack: contextlib.ExitStack, sandbox: harness.Sandbox, name: str,
                has_writer: bool = True) -> tuple[Clients, int]:
    """Starts the server with a full log, and its writer. Returns its clients, of which none runs yet, and its pid."""
    rival = tenants_rivals.RIVALS[name](tempfile.mkdtemp(dir=sandbox.dir))
    stack.callback(rival.stop)
    rival.start()
    rival.run(systems.Load(64, 4, 100, PATIENCE_S, 0, "preload" if name == "etcd" else "fill", LOG_CHANGES))
    if has_writer:
        stack.callback(stop, rival.begin(systems.Load(64, 1, 100, 2 * PATIENCE_S, 0, "watch", PUTS_PER_S)))
    argv = [sys.executable, "-B", tenants_rivals.__file__, name, rival.leader()]
    return Clients(sandbox, argv, per_process=2500), rival.pids()[0]


def measure_idle(run: Run, node: Node, rivals: dict[str, int], count: int) -> None:
    """All systems are measured at the same time. `rivals` has their pids."""
    def sample() -> dict[str, float]:
        status = harness.status(node.node)
        return {"time": time.monotonic(), "entries": status["commit_index"], "puts": status["last_id"],
                "ours": node.cpu_s(), **{name: process_cpu_s(pid) for name, pid in rivals.items()}}
    before = sample()
    time.sleep(run.options.seconds)
    after = sample()
    rates = {name: (after[name] - before[name]) / (after["time"] - before["time"]) for name in after}
    harness.check(rates["puts"] > 0.9 * PUTS_PER_S, "the writer has put only %.0f times a second" % rates["puts"])
    others, has_target = rates["entries"] - rates["puts"], count == 2000
    run.judge("%d idle followers: other entries in the log" % count, others + count / DEFER_S, "/s",
              15 if has_target else None,
              "measured %.1f beside %.1f puts, plus one each per %d s" % (others, rates["puts"], DEFER_S))
    run.state("%d idle followers: CPU of the node" % count, 100 * rates["ours"], "%", "")
    for name in rivals:
        run.judge("  against %s" % name, rates["ours"] / rates[name], "x", 1 if has_target and name == "nats" else None,
                  "%s: %.2f %%" % (name, 100 * rates[name]))


def time_command(run: Run, node: Node, what: str, *words: object, target_s: float | None = None) -> None:
    begin = time.monotonic()
    done = execute(CHANGEAGENT, *map(str, words), "-e", node.plain, timeout=PATIENCE_S)
    losses = done.stderr.count("loses the changes")
    run.is_met &= done.returncode == 0 and losses == 0
    run.judge(what, time.monotonic() - begin, "s", target_s, "exit code %d, %d warnings of a loss: %s" % (
        done.returncode, losses, (done.stdout or done.stderr).partition("\n")[0]))


def time_commands(run: Run, node: Node, count: int, old_change: int) -> None:
    """Each command begins while the followers may defer."""
    time_command(run, node, "rollout of a change that all have passed", "rollout", old_change, "--expect", count)
    time.sleep(ASKED_S + 1)
    time_command(run, node, "rollout --wait of the newest change", "rollout", node.head(), "--expect", count,
                 "--wait", "2m")
    time.sleep(ASKED_S + 1)
    time_command(run, node, "erase-history", "cluster", "erase-history", "--yes")


def idle(run: Run) -> None:
    with run.node() as node, contextlib.ExitStack() as stack:
        most, followers, groups, pids = run.options.tenants[-1], node.followers("named"), [], {}
        node.write(range(most), max(1, LOG_CHANGES // most))
        for name in run.options.controls:
            clients, pids[name] = start_rival(stack, node.sandbox, name)
            groups.append(clients)
        node.wait_until_idle()
        node.start_writer("other", "--rate", str(PUTS_PER_S))
        for count in run.options.tenants:
            for clients in groups:
                clients.start(range(clients.count, count)).wait()
            node.check_copies(followers.start(range(followers.count, count)).wait())
            old_change = node.head()
            time.sleep(POLL_S + 1)
            measure_idle(run, node, pids, count)
            harness.check(all(clients.are_ready() for clients in [followers, *groups]), "a client is missing")
        time_commands(run, node, most, old_change)
        harness.check(followers.are_ready(), "a follower is missing")


# ---- waiting --------------------------------------------------------------------------------


def added_percent(run: Run, cpu_s: Callable[[], float], clients: Clients) -> float:
    def percent() -> float:
        time.sleep(2 * POLL_S + 1)
        seconds, used_s = measure(cpu_s, lambda: time.sleep(run.options.seconds))
        return 100 * used_s / seconds
    without = percent()
    clients.start(range(run.options.tenants[-1])).wait()
    added = percent() - without
    harness.check(clients.are_ready(), "a client is missing")
    clients.stop()
    return added


def waiting(run: Run) -> None:
    count, polls = run.options.tenants[-1], Path(__file__).with_name("tenants_polls.py")
    with run.node() as node:
        node.write(range(count), max(1, LOG_CHANGES // count))
        node.wait_until_idle()
        for beats, clients, target in (
                ("2.4", node.followers("named"), 6),
                ("5", Clients(node.sandbox, [sys.executable, "-B", polls, CREDENTIALS, node.api], 2500), 3)):
            run.judge("%d followers with beats every %s s: CPU" % (count, beats),
                      added_percent(run, node.cpu_s, clients), "%", target if count == 10000 else None, "")
    for name in run.options.controls:
        with run.sandbox() as sandbox, contextlib.ExitStack() as stack:
            clients, pid = start_rival(stack, sandbox, name, has_writer=False)
            run.state("  %s" % name, added_percent(run, functools.partial(process_cpu_s, pid), clients), "%", "")


# ---- entries --------------------------------------------------------------------------------


def count_entries(run: Run, node: Node, what: str, count: int, rollouts: bool = False) -> None:
    begin, before = time.monotonic(), harness.status(node.node)
    for turn in range(1, 3):
        if rollouts:
            execute(CHANGEAGENT, "rollout", str(node.head()), "--expect", "1", "-e", node.api, "--credentials",
                    str(CREDENTIALS / "t0.cred"), code=0)
        time.sleep(max(0, begin + turn * ASKED_S - time.monotonic()))
    after, seconds = harness.status(node.node), time.monotonic() - begin
    total, puts = ((after[name] - before[name]) / seconds for name in ("commit_index", "last_id"))
    harness.check(puts > 0.9 * PUTS_PER_S, "the writer has put only %.0f times a second" % puts)
    run.judge(what, total - puts + count / DEFER_S, "/s", 15,
              "measured %.1f beside %.1f puts, plus one each per %d s" % (total - puts, puts, DEFER_S))


def entries(run: Run) -> None:
    count, builds = 2000, [None, run.options.against] if run.options.against else [None]
    sign_up_to(count)
    if run.options.against:
        link_followers(run.options.against)
    for node_build, library, kind in itertools.product(builds, builds, ("named", "prefix")):
        with run.node(node_build) as node:
            node.write(range(count), 100000 // count)
            node.start_writer("other", "--rate", str(PUTS_PER_S))
            followers = node.followers(kind, library).start(range(count))
            node.check_copies(followers.wait())
            time.sleep(2 * POLL_S + 1)
            what = "%s node, %s library, by %s" % ("other" if node_build else "this", "other" if library else "this",
                                                   "tag" if kind == "named" else kind)
            count_entries(run, node, what, count)
            if (node_build, library, kind) == (None, None, "named"):
                count_entries(run, node, "  with a rollout every %d s" % ASKED_S, count, rollouts=True)
            harness.check(followers.are_ready(), "a follower is missing")


# ---- asleep ---------------------------------------------------------------------------------


def doctor(node: Node) -> tuple[int, list[str]]:
    """Returns the exit code, and the subjects of the findings about consumers."""
    done = execute(CHANGEAGENT, "doctor", "-o", "json", "-e", node.plain)
    return done.returncode, [finding["subject"] for finding in map(json.loads, done.stdout.splitlines())
                             if finding["kind"].startswith("consumer")]


def asleep(run: Run) -> None:
    with run.node() as node:
        count = run.options.tenants[-1]
        stopped, running = range(count // 2), range(count // 2, count)
        node.write(range(count), max(1, 100000 // count))
        written = node.head()
        node.start_writer("other", "--rate", str(PUTS_PER_S))
        sleepers = node.followers("named").start(stopped)
        node.check_copies(sleepers.wait())
        harness.wait_for("their positions", lambda: min(row["position"] for row in consumer_rows(node.node)) >= written,
                         every=1, seconds=PATIENCE_S)
        sleepers.stop()
        followers = node.followers("named").start(running)
        node.check_copies(followers.wait())
        time.sleep(2 * POLL_S + 1)
        trim(node.node, keep=20 * PUTS_PER_S)
        harness.check(doctor(node) == (0, []), "doctor: %r" % (doctor(node),))
        time_command(run, node, "doctor", "doctor")
        time_command(run, node, "rollout of the newest change", "rollout", node.head(), "--expect", count, target_s=2)
        time_command(run, node, "erase-history --set-boundary", "cluster", "erase-history", "--set-boundary")
        time_command(run, node, "erase-history --to-boundary", "cluster", "erase-history", "--to-boundary", "--yes")
        lost = try_put(node.node, {"changes": [{"tags": ["t0/data"], "data": "missed"}]})["id"]
        harness.wait_for("later changes", lambda: node.head() > lost + 20 * PUTS_PER_S, seconds=PATIENCE_S)
        trim(node.node, keep=10 * PUTS_PER_S)
        harness.check(doctor(node) == (1, ["t0"]), "doctor, after a trim of a change for t0: %r" % (doctor(node),))
        begin, woken = time.monotonic(), node.followers("named").start(stopped[1:])
        nothing = hashlib.sha256().hexdigest()
        harness.check(all(line.endswith(nothing) for line in woken.wait()), "a sleeper has received a change again")
        harness.check(followers.are_ready(), "a follower is missing")
        run.state("%d sleepers wake without an error; doctor names t0" % woken.count, time.monotonic() - begin, "s", "")


# ---- restart --------------------------------------------------------------------------------


def return_s(run: Run, build: Path | None) -> float:
    count = run.options.tenants[-1]
    with run.node(build) as node:
        wait_level(node.node, level_of(build or ROOT))
        node.write(range(count), 1)
        followers = node.followers("returning", build).start(range(count))
        node.check_copies(followers.wait())
        time.sleep(2 * POLL_S + 1)
        node.node.kill()
        followers.output.write_text("")
        begin = time.monotonic()
        node.start()
        node.write(range(count), 1)
        node.check_copies(followers.wait())
        seconds = time.monotonic() - begin
        if build is None:
            time.sleep(VACATE_S)
            active = sum(bool(row.get("active")) for row in consumer_rows(node.node))
            harness.check(active == count and followers.are_ready(), "only %d names are active" % active)
            harness.check("stand" not in followers.output.with_suffix(".log").read_text(), "a tenant has stood by")
        return seconds


def restart(run: Run) -> None:
    ours = return_s(run, None)
    run.state("%d tenants have a change from after a restart" % run.options.tenants[-1], ours, "s", "")
    if run.options.against:
        link_followers(run.options.against)
        other = return_s(run, run.options.against)
        run.judge("  against the other build", ours / other, "x", 1.5, "%.1f s" % other)


# ---- start ----------------------------------------------------------------------------------


def write_and_trim(node: Node, count: int) -> None:
    node.write(range(count), KEYS_EACH)
    try_put(node.node, {"changes": [{"data": "the only change that the trim leaves"}]})
    trim(node.node)
    node.wait_until_idle()


def measure_start(node: Node, tenants: range) -> tuple[float, float]:
    followers = node.followers("state")
    figures = measure(node.cpu_s, lambda: followers.start(tenants).wait())
    node.check_copies(followers.wait())
    followers.stop()
    return figures


def unlinked_mb(node: Node) -> float:
    """The index is a file without a name."""
    files = Path("/proc/%d/fd" % node.node.processes()["storage"]["pid"]).iterdir()
    return sum(file.stat().st_size for file in files if file.exists() and file.stat().st_nlink == 0) / 1e6


def start(run: Run) -> None:
    most, costs_ms = run.options.tenants[-1], {}
    tenth = max(1, most // 10)
    for count in sorted({*run.options.tenants, tenth}):
        with run.node() as node:
            write_and_trim(node, count)
            what = "%d tenants, %d keys: " % (count, count * KEYS_EACH)
            seconds, cpu_s = measure_start(node, range(1))
            run.state(what + "the first, with the index", seconds, "s",
                      "CPU of the node: %.2f s; index: %.1f MB" % (cpu_s, unlinked_mb(node)))
            node.wait_until_idle()
            singles = [measure_start(node, range(number, number + 1)) for number in range(count)[::-(-count // 20)]]
            seconds, costs_ms[count] = (1000 * statistics.median(each) for each in zip(*singles))
            run.state(what + "CPU of the node for one more", costs_ms[count], "ms", "it takes %.0f ms" % seconds)
            seconds, cpu_s = measure_start(node, range(count))
            run.state(what + "all, each copy exact", seconds, "s",
                      "CPU of the node for each: %.2f ms" % (1000 * cpu_s / count))
    run.judge("one start beside %d keys, against %d" % (most * KEYS_EACH, tenth * KEYS_EACH),
              costs_ms[most] / costs_ms[tenth], "x", 2, "")


# ---- gateway --------------------------------------------------------------------------------


def open_streams(stack: contextlib.ExitStack, node: Node, count: int) -> tuple[http.Gateway, list[socket.socket]]:
    tokens = [hashlib.sha256(b"%d" % number).hexdigest() for number in range(count)]
    lines = ["t%d t%d/* - %s" % (number, number, hashlib.blake2b(token.encode(), digest_size=32).hexdigest())
             for number, token in enumerate(tokens)]
    gateway = http.Gateway(node.sandbox, [node.node], *http.token_flags(node.sandbox, *lines),
                           "--connections", str(max(1024, count)))
    streams = []
    for number, token in enumerate(tokens):
        headers = dict(http.EVENTS, Authorization="Bearer " + token)
        streams.append(stack.enter_context(http.send(gateway, "/changes?tag=t%d/*" % number, headers)))
        http.read_until(streams[-1], "event: live")
    return gateway, streams


def change_us(node: Node, gateway: http.Gateway, name: str, stream: socket.socket | None) -> float:
    """The tenant `name` writes, and `stream` is its own if it has one."""
    def write() -> None:
        last, writer = node.head() + changes, node.start_writer(name, "--count", str(changes))
        if stream:
            http.read_until(stream, '{"_id":%d,' % last)
        harness.check(writer.wait() == 0 and node.head() == last, "a put has failed")
    changes = 300
    return statistics.median(measure(lambda: process_cpu_s(gateway.process.pid), write)[1]
                             for _ in range(5)) / changes * 1e6


def gateway(run: Run) -> None:
    fewest: dict[str, float] = {}
    for count in run.options.tenants:
        with run.node() as node, contextlib.ExitStack() as stack:
            server, streams = open_streams(stack, node, count)
            for what, name, stream in (("none", "other", None), ("one", "t0", streams[0])):
                cost_us = change_us(node, server, name, stream)
                run.judge("%d streams: a change for %s, against %d streams" % (count, what, run.options.tenants[0]),
                          cost_us / fewest.setdefault(what, cost_us), "x", 2 if count == 2000 else None,
                          "CPU of the gateway: %.0f us" % cost_us)


# ---- follow ---------------------------------------------------------------------------------


def follow(run: Run) -> None:
    most, count = run.options.tenants[-1], max(1, run.options.tenants[-1] // 2)
    with run.node() as node, contextlib.closing(tenants_streams.Users(node, most, count)) as users:
        pid, before, first_puts = users.gateway.process.pid, harness.status(node.node), users.counts["puts"]
        seconds, _ = measure(node.cpu_s, users.fill)
        run.state("%d streams of %d tenants: all are live" % (count, most), seconds, "s",
                  "memory of the gateway: %.0f MB" % peak_mb([pid]))
        users.waits_s.clear()
        node_s = node.cpu_s()
        seconds, gateway_s = measure(lambda: process_cpu_s(pid), lambda: users.come_and_go(60 * run.options.minutes))
        run.state("  CPU of the gateway while users come and go", 100 * gateway_s / seconds, "%",
                  "node: %.1f %%" % (100 * (node.cpu_s() - node_s) / seconds))
        users.wait_until_exact()
        run.state("  a new user has an exact copy, median", 1000 * statistics.median(users.waits_s), "ms",
                  "longest: %.1f s; %s" % (max(users.waits_s), dict(users.counts)))
        run.judge("  peak memory of the gateway", peak_mb([pid]), "MB", 400 if count <= 5000 else None, "")
        puts, added = users.counts["puts"] - first_puts, harness.status(node.node)["commit_index"]
        run.judge("  other entries in the log", added - before["commit_index"] - puts, "", 0,
                  "beside %d puts" % puts)


# ---- poll -----------------------------------------------------------------------------------


def poll_us(node: Node, client: Client, **flags: bool) -> float:
    def ask() -> None:
        page = client.ask("list", prefix="by-key/", since=head, block_ms=1, consistency="bounded", max_lag_ms=5000,
                          **flags)
        harness.check(page["verb"] == "list_is" and not page["changes"], "list: %r" % page)
    head = node.head()
    return 1e6 * statistics.median(measure(node.cpu_s, lambda: [ask() for _ in range(20)])[1] / 20 for _ in range(5))


def poll(run: Run) -> None:
    with run.node() as node:
        authority = types.SimpleNamespace(file=lambda name: CREDENTIALS / "authority" / (name + ".cred"))
        client = Client(types.SimpleNamespace(authority=authority, api=node.api), "by-key")
        try_put(node.node, {"changes": [{"key": "by-key/0", "data": "x"}]})
        for written, count in zip([0, *run.options.tenants], run.options.tenants):
            node.write(range(written, count), 20)
            node.wait_until_idle()
            run.state("an empty long poll beside %d keys: CPU of the node" % (20 * count),
                      round(poll_us(node, client, ignores_start=True)), "us",
                      "without ignores_start: %.0f us" % poll_us(node, client))


# ---- writes ---------------------------------------------------------------------------------


def write_rate(result: dict[str, Any]) -> float:
    harness.check(result["errors"] == 0, "%d writes have failed" % result["errors"])
    return float(result["acked_per_s"])


def compare_builds(run: Run) -> float:
    systems.OtherBuild.tool.BIN = str(run.options.against / "build" / "bin")
    with run.sandbox() as sandbox, contextlib.ExitStack() as stack:
        builds = systems.Ours(sandbox.dir), systems.OtherBuild(sandbox.dir)
        for build in builds:
            stack.callback(build.stop)
            build.start()
            build.run(WRITES)
        load = WRITES._replace(seconds=run.options.seconds)
        rates = run.take_turns({build.name: lambda build=build: write_rate(build.run(load)) for build in builds})
    ratios = [ours / other for ours, other in zip(*rates.values())]
    run.judge("writes, against the other build", statistics.median(ratios), "x", 0.95,
              "%.0f/s against %.0f/s; turns: %s" % (*map(statistics.median, rates.values()),
                                                    " ".join("%.2f" % ratio for ratio in ratios)), at_least=True)
    return statistics.median(ratios)


def writes(run: Run) -> None:
    ratio, most = compare_builds(run) if run.options.against else 1, run.options.tenants[-1]
    with run.node() as node:
        def rate() -> float:
            return write_rate(systems.result_of(systems.begin_load("ours", systems.port_of(node.node, "api"), WRITES)))

        def is_indexed() -> bool:
            return "event=tag_index_built" in harness.log_of(node.node)
        write_and_trim(node, most)
        before = statistics.median(rate() for _ in range(5))
        node.followers("state").start(range(1))
        begin, rates = time.monotonic(), [rate()]
        while not is_indexed() and time.monotonic() < begin + 300:
            rates.append(rate())
        during = statistics.mean(rates[:-1] or rates)  # the index was complete during the last
        run.is_met &= is_indexed()
        run.judge("writes while %d keys are indexed" % (most * KEYS_EACH), ratio * during / before, "x", 0.7,
                  "%.0f/s against %.0f/s before, times %.2f; the index is %s after %.0f s" % (
                      during, before, ratio, "complete" if is_indexed() else "INCOMPLETE",
                      time.monotonic() - begin), at_least=True)


ROWS = {row.__name__: row for row in (idle, waiting, entries, asleep, restart, start, gateway, follow, poll, writes)}


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tenants", type=lambda text: sorted(set(map(int, text.split(",")))),
                        default="20,200,2000,10000", help="default: %(default)s")
    parser.add_argument("--controls", type=lambda text: list(filter(None, text.split(","))),
                        default="nats,nats-beats,etcd", help="of `idle` and `waiting`; default: %(default)s")
    parser.add_argument("--against", type=lambda text: Path(text).resolve(),
                        help="for `entries`, `restart` and `writes`, a checkout in which `make all` has run")
    parser.add_argument("--seconds", type=int, default=10, help="of a measurement; default: 10")
    parser.add_argument("--minutes", type=float, default=10, help="of `follow`; default: 10")
    parser.add_argument("--turns", type=int, default=8, help="of `writes`; default: 8")
    parser.add_argument("--keep", action="store_true", help="keep the logs of the servers and the clients")
    parser.add_argument("rows", nargs="*", help="default: all")
    options = parser.parse_intermixed_args()
    if not set(options.rows) <= set(ROWS):
        parser.error("the rows are " + ", ".join(ROWS))
    if not set(options.controls) <= set(tenants_rivals.RIVALS):
        parser.error("the controls are " + ", ".join(tenants_rivals.RIVALS))
    if min(*options.tenants, options.seconds, options.turns) < 1 or options.minutes <= 0:
        parser.error("numbers must be positive")
    options.rows = options.rows or list(ROWS)
    return options


def main() -> int:
    run = Run(read_options())
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    signal.signal(signal.SIGTERM, exit_once)
    rivals = [tenants_rivals.RIVALS[name] for name in run.options.controls if {"idle", "waiting"} & {*run.options.rows}]
    for system in [systems.Ours, *rivals]:
        if system.program and not shutil.which(system.program):
            systems.install([system])
        print(system.version(), flush=True)
    sign_up_to(0 if run.options.rows == ["follow"] else run.options.tenants[-1])
    enter_namespace()
    for name in run.options.rows:
        begin = time.monotonic()
        ROWS[name](run)
        print("(%s took %.0f s)" % (name, time.monotonic() - begin), flush=True)
    return 0 if run.is_met else 1


if __name__ == "__main__":
    sys.exit(main())
