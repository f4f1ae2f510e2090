"""The programs that docs/zeromq.md explains: plain and with CURVE, and through the faults that lose messages."""
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable

import zmq
from kit.backups import backup, restore_in_place
from kit.changes import write
from kit.commands import cli, execute
from kit.credentials import Authority
from kit.files import read_text, text_of, write_file
from kit.harness import (PATIENCE_MS, PATIENCE_S, ROOT, Sandbox, check, context, log_of, long_only, tool, wait_for,
                         wait_leader)
from kit.machine import isolate
from kit.manual import blocks
from kit.nodes import restart_node
from kit.retention import trim_with_noise
from kit.slow_link import SlowLink

PAGE = "docs/zeromq.md"
FILES = ("writer.py", "subscriber.py", "writer.c", "subscriber.c")


def sources() -> dict[str, str]:
    """The shipped programs, and the writer with the long poll of the page in place of its last three lines."""
    programs = {name: read_text(ROOT, "client/zeromq", name) for name in FILES}
    poll, = blocks(PAGE, "python")
    return programs | {"poll.py": "".join(programs["writer.py"].splitlines(keepends=True)[:-3]) + poll}


def build(sandbox: Sandbox) -> None:
    for name, code in sources().items():
        write_file(os.path.join(sandbox.dir, name), code)
    for command in blocks(PAGE, "sh")[0].splitlines()[:2]:
        if execute("pkg-config", "--exists", "msgpack").returncode != 0:
            command = command.replace("msgpack", "msgpack-c")
        subprocess.run(command + " -Wall -Wextra -Werror", shell=True, cwd=sandbox.dir, check=True)


def both(sandbox: Sandbox, name: str, *words: str) -> list[list[str]]:
    path = os.path.join(sandbox.dir, name)
    return [[sys.executable, path + ".py", *words], [path, *words]]


class Running:
    """A program that prints changes."""

    def __init__(self, sandbox: Sandbox, argv: list[str]) -> None:
        self.argv, self.path = argv, os.path.join(sandbox.dir, "printed%d" % len(sandbox.processes))
        self.process = sandbox.run(argv, stdout=self.path, stderr=self.path + ".err")

    def lines(self) -> list[str]:
        return text_of(self.path).split("\n")[:-1]

    def expect(self, ids: list[int]) -> None:
        def has_last() -> bool:
            check(self.process.poll() is None, "%s has exited: %s" % (self.argv, text_of(self.path + ".err")))
            return "".join(self.lines()[-1:]).startswith("%d " % ids[-1])
        wait_for("change %d from %s" % (ids[-1], self.argv), has_last, every=0.05)
        check([int(line.split()[0]) for line in self.lines()] == ids, "%s has missed or repeated changes" % self.argv)

    def expect_failure(self, text: str) -> None:
        code, said = self.process.wait(PATIENCE_S), text_of(self.path + ".err")
        check(code == 1 and text in said and "Traceback" not in said, "%s: exit code %d, %r" % (self.argv, code, said))


class Site:
    """A node with plain and encrypted endpoints, and the programs, built by the commands of the page."""

    def __init__(self, sandbox: Sandbox) -> None:
        self.sandbox, self.cluster = sandbox, sandbox.cluster(1, start=False)
        self.node, self.authority = self.cluster.nodes[0], Authority(sandbox, "unused")
        cli("authority", "sign", self.authority.dir, "server", "n1", "--public-key", self.node.places()["key"])
        ports = tool.free_ports(2)
        self.keyed = "tcp://127.0.0.1:%d" % ports[0]
        self.cluster.write_config(self.node, self.cluster.members(), {
            "node": {"credentials": self.authority.file("n1")},
            "api": {"keyed_listen": self.keyed, "keyed_stream": "tcp://127.0.0.1:%d" % ports[1]}})
        self.cluster.up()
        build(sandbox)
        wait_leader([self.node])
        self.plain = self.node.places()["api"]
        self.credentials = self.authority.client("app", read=["*"], write=["*"], limits=["cpu_percent=100"])

    def both(self, name: str, *words: str) -> list[list[str]]:
        return both(self.sandbox, name, *words)

    def all_four(self, name: str, *words: str) -> list[list[str]]:
        return self.both(name, self.plain, *words) + self.both(name, self.keyed, *words, self.credentials)

    def subscribe(self) -> list[Running]:
        tenant = self.authority.client("tenant", read=["greetings"])
        return [Running(self.sandbox, argv) for argv in self.all_four("subscriber", "greetings", "0") +
                self.both("subscriber", self.keyed, "greetings", "0", tenant)]

    def greet(self, count: int, tag: str = "greetings", **fields: object) -> list[int]:
        last = write(self.node, *[{"tags": [tag], "data": "x", **fields}] * count)
        return list(range(last - count + 1, last + 1))


def while_paused(programs: list[Running], action: Callable[[], object]) -> None:
    for program in programs:
        program.process.send_signal(signal.SIGSTOP)
    action()
    for program in programs:
        program.process.send_signal(signal.SIGCONT)


def overflow(site: Site) -> list[int]:
    """The node queues 20,000 messages for a subscriber, and the kernel a few megabytes more. Returns when the last
    progress of the tag has been dropped too, so that only the topic h can reveal the loss."""
    ids = [written for _ in range(45) for written in site.greet(1000, ctype="x" * 128)]
    with context.socket(zmq.SUB) as stream:
        stream.linger, stream.rcvtimeo = 0, PATIENCE_MS
        stream.subscribe("h")
        stream.connect(site.node.places()["stream"])
        for _ in range(4):  # the welcome, the reply to the subscription, and two rounds of progress
            stream.recv_multipart()
    return ids


def expect_all(programs: list[Running], ids: list[int]) -> None:
    for program in programs:
        program.expect(ids)


def test_the_zeromq_subscribers_miss_nothing_through_an_overflow_and_a_restart(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    ids = [int(execute(*argv, code=0).stdout) for argv in site.all_four("writer", "greetings", "hello")]
    check(ids == [1, 2, 3, 4], "the writers printed %s" % ids)
    execute(*site.both("subscriber", site.plain, "greetings", "4x")[1], code=1)
    subscribers = site.subscribe()
    neighbor = Running(sandbox, site.both("subscriber", site.plain, "greetings2", "0")[0])
    expect_all(subscribers, ids)
    neighbor.expect(site.greet(1, "greetings2"))
    ids += site.greet(1, key="k", data="\x1b\n") + site.greet(1, key="k", data="", delete=True)
    expect_all(subscribers, ids)
    for subscriber in subscribers:
        lines = subscriber.lines()
        check("hello" in lines[0] and "\x1b" not in lines[-2] and lines[-1].endswith(" deleted"), "%s" % lines)

    while_paused(subscribers, lambda: ids.extend(overflow(site)))
    expect_all(subscribers, ids)
    while_paused(subscribers, lambda: (restart_node(site.node), ids.extend(site.greet(1000))))
    expect_all(subscribers, ids)
    restart_node(site.node)
    ids += site.greet(1)
    expect_all(subscribers, ids)


def test_the_zeromq_programs_use_a_name_with_either_kind_of_address(sandbox: Sandbox) -> None:
    isolate()
    hosts = write_file(os.path.join(sandbox.dir, "hosts"), "::1 six both\n127.0.0.1 both\n")
    execute("mount", "--bind", hosts, "/etc/hosts", code=0)
    build(sandbox)
    for name, address in ("six", "[::1]"), ("both", "127.0.0.1"):
        ports = tool.free_ports(2)
        listen, stream = ("tcp://%s:%d" % (address, port) for port in ports)
        sandbox.cluster(1, {"api": {"listen": listen, "stream": stream}}, start=False).nodes[0].start()
        cli("node", "ready", "--wait", "1m", "-e", listen)
        endpoint = "tcp://%s:%d" % (name, ports[0])
        subscribers = [Running(sandbox, argv) for argv in both(sandbox, "subscriber", endpoint, "a", "0")]
        for argv in both(sandbox, "writer", endpoint, "a", "x"):
            execute(*argv, code=0)
        expect_all(subscribers, [1, 2])


def test_the_zeromq_programs_fail_with_a_message_if_their_node_falls_silent(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    subscribers, ids = site.subscribe(), site.greet(1)
    expect_all(subscribers, ids)
    for process in site.node.processes().values():
        tool.send_signal(process, signal.SIGSTOP)
    writers = [Running(sandbox, argv) for argv in site.all_four("writer", "greetings", "lost")]
    for program in subscribers + writers:
        program.expect_failure("no reply")
    site.node.kill()


@long_only
def test_the_zeromq_subscribers_fail_with_a_message_after_a_trim_or_a_restore(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    subscribers = site.subscribe()
    expect_all(subscribers, site.greet(1))
    while_paused(subscribers, lambda: (restart_node(site.node), trim_with_noise(site.node, site.greet(1)[0])))
    for subscriber in subscribers:
        subscriber.expect_failure("E_TRUNCATED")

    ids = site.greet(1)
    subscribers = [Running(sandbox, argv) for argv in site.all_four("subscriber", "greetings", str(ids[0] - 1))]
    expect_all(subscribers, ids)
    saved = os.path.join(sandbox.dir, "backup")
    check(backup(site.node, saved)[0] == 0, "the backup has failed")
    cli("authority", "sign", site.authority.dir, "server", "n1", "--new-key")
    while_paused(subscribers, lambda: restore_in_place(sandbox, site.node, saved))
    for subscriber in subscribers:
        subscriber.expect_failure("the log was replaced")


@long_only
def test_the_zeromq_subscribers_catch_up_over_a_slow_link(sandbox: Sandbox) -> None:
    """One page with all of these changes would take longer than the timeout of the socket."""
    site, link = Site(sandbox), SlowLink(sandbox, rtt_ms=100, kbit=512)
    node = wait_leader(link.cluster([link.near_home]).nodes)
    ids = [write(node, {"tags": ["greetings"], "data": "x" * 10000}) for _ in range(30)]
    for argv in site.both("subscriber", node.places()["api"], "greetings", "0"):
        Running(sandbox, link.command(*argv)).expect(ids)


def test_a_zeromq_tenant_follows_a_path_with_the_long_poll_and_learns_what_is_denied(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    tenant = site.authority.client("acme", read=["acme/*"])
    for argv in site.both("subscriber", site.keyed, "globex/a", "0", tenant):
        Running(sandbox, argv).expect_failure("E_DENIED")
    write_file(tenant + ".public", re.sub(".*secret-key.*", "", read_text(tenant)))
    for name in "writer", "subscriber":
        for argv in site.both(name, site.keyed, "acme/a", "0", tenant + ".public"):
            Running(sandbox, argv).expect_failure("secret-key: missing")
    for argv in site.both("writer", site.keyed, "acme/a", "x", tenant):
        Running(sandbox, argv).expect_failure("E_DENIED")
    poll, ids = Running(sandbox, site.both("poll", site.keyed, "acme/*", "0", tenant)[0]), []
    for _ in range(2):
        site.greet(1, "globex/a")
        ids += site.greet(150, "acme/a")
        poll.expect(ids)
    check(not re.search(" (warn|error) ", log_of(site.node)), "the node has logged a warning")
