"""The C library and the node's end of a connection on slow links, through the command line."""
import os
import time

import msgpack
import zmq

from kit.buffering_proxy import BufferingProxy
from kit.commands import CHANGEAGENT, cli, command, endpoints_of, execute
from kit.files import text_of, write_file, write_files
from kit.harness import Sandbox, check, has_long_form, log_of, long_only, tool, wait_for
from kit.nodes import Paused, one_node, wait_level
from kit.slow_link import SlowLink
from kit.stalls import excused_if, repeated_if_disturbed
from kit.sync import read_tree

OVERHEAD = 1.3


def near_nodes(link: SlowLink, count: int) -> list[tool.Node]:
    return [wait_level(node) for node in link.near_cluster(count).nodes]


def random_tree(sandbox: Sandbox, count: int, size: int) -> str:
    files = {"file%d" % number: os.urandom(size) for number in range(count)}
    return str(write_files(os.path.join(sandbox.dir, "source"), files))


def start_far(sandbox: Sandbox, link: SlowLink, nodes: list[tool.Node], *words: str) -> str:
    """Returns the path of the file that receives the command's output."""
    path = os.path.join(sandbox.dir, "output")
    with open(path, "wb") as output:
        sandbox.run(link.command(CHANGEAGENT, *words, "--endpoints", endpoints_of(nodes)), stdout=output)
    return path


def count_in(path: str, word: bytes) -> int:
    with open(path, "rb") as file:
        return file.read().count(word)


def test_c_library_and_node_wait_for_bytes_in_a_proxy(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    proxy = BufferingProxy(endpoints_of([node]), 150000)
    value = write_file(os.path.join(sandbox.dir, "value"), os.urandom(600000))
    cli("put", "--key", "app/large", "--file", value, "--endpoints", proxy.endpoint)
    check(proxy.connections == 1 and proxy.passed < OVERHEAD * 600000,
          "%d bytes on %d connections" % (proxy.passed, proxy.connections))


def test_a_node_keeps_a_silent_client_whose_reply_is_in_a_proxy(sandbox: Sandbox) -> None:
    node, value = one_node(sandbox), os.urandom(900000)
    command(node, "put", "--file", write_file(os.path.join(sandbox.dir, "value"), value))
    proxy = BufferingProxy(endpoints_of([node]), 140000)
    with zmq.Context() as context, context.socket(zmq.DEALER) as client:
        client.linger = 0
        client.connect(proxy.endpoint)
        client.send(msgpack.packb({"verb": "get", "req": 1, "id": 1}))
        wait_for("the reply", lambda: client.poll(100) or proxy.connections > 1)
        check(proxy.connections == 1 and value in client.recv(), "the node has closed the connection")


@has_long_form
def test_c_library_finishes_a_download_that_is_cut_repeatedly(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox, rtt_ms=20, kbit=200 if sandbox.long else 3000)
    nodes, source = near_nodes(link, 1), random_tree(sandbox, 50, 20000)
    target = os.path.join(sandbox.dir, "live")
    command(nodes[0], "publish", source, "app/")
    before = link.counters()
    sync = sandbox.run(link.command(CHANGEAGENT, "sync", "app/", target, "--once", "-e", endpoints_of(nodes)))
    for cuts in range(1, 10):  # 20 s at 200 kbit/s are 500 KB
        limit = cuts * 500000
        wait_for("the next cut", lambda: sync.poll() is not None or (link.counters() - before).down > limit,
                 seconds=120)
        if sync.poll() is not None:
            break
        link.cut_connections()
    check(sync.poll() == 0 and cuts > 1, "exit code %s after %d cuts" % (sync.poll(), cuts))
    check(read_tree(os.path.realpath(target)) == read_tree(source), "the files differ")


@has_long_form
def test_c_library_follows_a_large_change_on_a_slow_link(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox, rtt_ms=1500 if sandbox.long else 20, kbit=1500)
    nodes = near_nodes(link, 1)
    output = start_far(sandbox, link, nodes, "follow")
    for word in ("first", "second"):  # the second one comes by the stream
        command(nodes[0], "put", word)
        wait_for("the change", lambda: count_in(output, word.encode()) > 0)
    time.sleep(12 if sandbox.long else 0)  # the stream connects later than the first pages arrive
    before = link.counters()
    command(nodes[0], "put", "--file", write_file(os.path.join(sandbox.dir, "value"), os.urandom(700000)))
    command(nodes[0], "put", "the third")
    wait_for("the large change", lambda: count_in(output, b"the third") > 0, seconds=90)
    moved = (link.counters() - before).total
    check(moved <= OVERHEAD * 700000, "%d bytes" % moved)


def count_disruptions(nodes: list[tool.Node]) -> int:
    """Counts elections, and processes that gave each other up. A watcher rightly tries another node after those."""
    return sum(log_of(node).count(event) for node in nodes for event in ("event=role ", "event=link_down "))


@has_long_form
@repeated_if_disturbed
def test_c_library_watches_with_little_idle_traffic_and_still_fails_over(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox)
    nodes = near_nodes(link, 3)
    command(nodes[0], "put", "on", "--key", "app/flag")
    output = start_far(sandbox, link, nodes, "watch", "app/")
    wait_for("the first state", lambda: count_in(output, b"synced") > 0)
    # While it starts, a watcher may try several nodes. It is idle once it has closed the spare connections.
    connections = link.command("ss", "-Htn", "state", "established")
    wait_for("a single connection", lambda: execute(*connections, code=0).stdout.count("\n") == 1, every=0.2)
    disruptions = count_disruptions(nodes)
    time.sleep(2)  # so that the next 5 s contain one reply
    before, began = link.counters(), time.monotonic()
    time.sleep(5)  # one long poll
    per_day = (link.counters() - before).down * 86400 / (time.monotonic() - began)
    with excused_if(lambda: count_disruptions(nodes) > disruptions):
        check(0 < per_day < 15e6, "%.1f MB a day" % (per_day / 1e6))
    for number, survivor in enumerate(nodes if sandbox.long else nodes[:1]):
        with Paused([node.processes()["api"] for node in nodes if node is not survivor]):
            command(survivor, "put", "on", "--key", "app/after%d" % number)
            wait_for("the change", lambda: count_in(output, b"app/after%d" % number) > 0)


@long_only
def test_c_library_sends_a_large_put_once_on_the_slowest_links(sandbox: Sandbox) -> None:
    link = SlowLink(sandbox)
    nodes = near_nodes(link, 3)
    for prefix, rtt_ms, kbit, loss in (("distant/", 1500, 2000, 0), ("narrow/", 50, 200, 0.01)):
        link.set(rtt_ms=rtt_ms, kbit=kbit, loss=loss)
        before, overflow, source = link.counters(), link.overflow(), random_tree(sandbox, 4, 500000)
        execute(*link.command(CHANGEAGENT, "publish", source, prefix, "-e", endpoints_of(nodes)), code=0, timeout=300)
        overflow = link.overflow() - overflow
        moved = (link.counters() - before).total - overflow
        sandbox.say("%s: %d bytes, and %d that TCP lost at the router" % (prefix, moved, overflow))
        check(moved <= OVERHEAD * 2000000, "%s: %d bytes for 2 MB" % (prefix, moved))


def test_c_library_keeps_its_connection_to_a_node_that_is_only_silent(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    proxies = [BufferingProxy(node.places()["api"], 10 ** 8) for _ in range(2)]
    target, log = os.path.join(sandbox.dir, "live"), os.path.join(sandbox.dir, "sync.log")
    command(node, "put", "old", "--key", "app/a")
    sync = sandbox.run([CHANGEAGENT, "sync", "app/", target, "-e", ",".join(proxy.endpoint for proxy in proxies)],
                       stderr=log)
    wait_for("the first state", lambda: os.path.exists(target))
    with Paused([node.processes()["api"]]):
        wait_for("the node to count as lost", lambda: "no reply" in text_of(log), seconds=25)
    command(node, "put", "new", "--key", "app/a")
    wait_for("the change", lambda: read_tree(target) == {"a": b"new"})
    sync.kill()
    check(max(proxy.connections for proxy in proxies) == 1, "sync has connected again")
