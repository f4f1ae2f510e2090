"""The command line and the gateway, with default flags, at the far end of a slow or distant link."""
import json
import os
import socket
import subprocess
import time

from kit.commands import CHANGEAGENT, cli, command, endpoints_of, execute
from kit.credentials import Authority
from kit.files import write_file, write_files
from kit.gateway import Gateway, send
from kit.harness import Sandbox, check, has_long_form, long_only, tool, wait_for, wait_leader
from kit.nodes import one_node, wait_level
from kit.slow_link import SlowLink
from kit.sync import read_tree

OVERHEAD = 1.3


def near_nodes(link: SlowLink, count: int) -> list[tool.Node]:
    return [wait_level(node) for node in link.near_cluster(count).nodes]


def run_far(link: SlowLink, nodes: list[tool.Node], *words: str) -> tuple[str, int]:
    """Returns the output of a command that must succeed, and the bytes that have crossed the link."""
    before = link.counters()
    done = execute(*link.command(CHANGEAGENT, *words, "--endpoints", endpoints_of(nodes)), code=0, timeout=240)
    return done.stdout, (link.counters() - before).total


def random_files(sandbox: Sandbox, count: int, size: int) -> str:
    files = {"file%d" % number: os.urandom(size) for number in range(count)}
    return str(write_files(os.path.join(sandbox.dir, "source"), files))


@has_long_form
def test_commands_with_credentials_work_at_a_round_trip_of_1400_ms(sandbox: Sandbox) -> None:
    link, authority = SlowLink(sandbox), Authority(sandbox, "unused")
    cluster = link.cluster([link.near_home], start=False)
    node = cluster.nodes[0]
    cli("authority", "sign", authority.dir, "server", node.name, "--public-key", node.places()["key"])
    api, stream = ("tcp://%s:%d" % (link.near, port) for port in tool.free_ports(2))
    cluster.write_config(node, cluster.members(), {
        "node": {"credentials": authority.file(node.name)},
        "api": {"plain": "yes", "keyed_listen": api, "keyed_stream": stream}})
    cluster.up()
    flags = ["--endpoints", api, "--credentials", authority.file("operator")]
    wait_level(node)
    cli("put", "on", "--key", "app/flag", *flags)
    link.set(rtt_ms=1400)
    target = os.path.join(sandbox.dir, "live")
    commands = [["sync", "app/", target, "--once"], ["status"], ["node", "ready", node.name]]
    if sandbox.long:
        commands += [["doctor"], ["lock", "job", "--", "sleep", "12"]]
    running = [sandbox.run(link.command(CHANGEAGENT, words[0], *flags, *words[1:]), text=True, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT) for words in commands]
    for words, process in zip(commands, running):
        output = process.communicate(timeout=90)[0]
        check(process.returncode == 0, "%s: exit code %d: %s" % (words, process.returncode, output))
    check(read_tree(os.path.realpath(target)) == {"flag": b"on"}, "the files differ")


def test_publish_sends_its_files_once_and_a_timeout_still_ends_a_call(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox, rtt_ms=20, kbit=2000)
    nodes, source = near_nodes(link, 3), random_files(sandbox, 4, 500000)
    _, moved = run_far(link, nodes, "publish", source, "app/")
    check(moved <= OVERHEAD * 2000000, "%d bytes for 2 MB" % moved)
    command(wait_leader(nodes), "sync", "app/", os.path.join(sandbox.dir, "live"), "--once")
    check(read_tree(os.path.realpath(os.path.join(sandbox.dir, "live"))) == read_tree(source), "the files differ")
    execute(*link.command(CHANGEAGENT, "get", "app/file0", "--timeout", "500", "-e", endpoints_of(nodes)), code=4)


@long_only
def test_downloads_that_take_longer_than_the_default_timeout_finish(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox, rtt_ms=50, kbit=200)
    nodes, saved = near_nodes(link, 1), os.path.join(sandbox.dir, "backup")
    command(nodes[0], "publish", random_files(sandbox, 1, 900000), "app/")
    output, moved = run_far(link, nodes, "watch", "app/", "--once")
    check("synced" in output and moved <= OVERHEAD * 900000, "%d bytes: %s" % (moved, output))
    _, moved = run_far(link, nodes, "node", "backup", saved)
    cli("verify", saved)
    check(moved <= OVERHEAD * sum(map(len, read_tree(saved).values())), "%d bytes for the backup" % moved)


@long_only
def test_a_gateway_works_far_from_its_nodes(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox)
    cluster = link.cluster([link.far_home])
    node = wait_level(wait_leader(cluster.nodes))
    link.set(rtt_ms=1500, kbit=500)
    gateway, value = Gateway(sandbox, [node]), os.urandom(900000)
    code, _, body = gateway.ask("PUT", "/keys/app/large", value, {"Content-Type": "application/octet-stream"}, 120)
    check(code in (200, 201), "the write: %d %r" % (code, body))
    code, _, body = gateway.ask("GET", "/changes/1/data", seconds=120)
    check(code == 200 and body == value, "the read: %d %r" % (code, body[:200]))

    def is_healthy() -> bool:
        overview = json.loads(gateway.ask("GET", "/overview", seconds=120)[2])
        return overview["verdict"]["level"] != "bad" and any(row["replied"] for row in overview["members"])
    wait_for("a healthy overview", is_healthy, every=0.5, seconds=120)


@long_only
def test_the_gateway_keeps_a_client_that_reads_slowly(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    for number in range(8):
        command(node, "put", "--key", "app/%d" % number, "--file",
                write_file(os.path.join(sandbox.dir, "value"), os.urandom(900000)))
    with send(Gateway(sandbox, [node]), "/watch?prefix=app/") as line:
        line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 100000)
        slow_until, tail = time.monotonic() + 40, b""  # an idle connection is closed after 30 s
        while b"event: synced" not in tail:
            part = line.recv(10000)
            check(part, "the gateway has closed the stream")
            tail = tail[-20:] + part
            time.sleep(0.4 if time.monotonic() < slow_until else 0)
