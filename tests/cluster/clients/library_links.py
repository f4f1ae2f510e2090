"""The Python and Node libraries behind slow and distant links, with default options. Each has a link of its own."""
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from kit.changes import must_put
from kit.harness import TESTS, Sandbox, check, wait_for
from kit.node_library import NODE_LIBRARY, need_library
from kit.python_library import LIBRARY, Server, proxy
from kit.slow_link import SlowLink

PYTHON = """
import changeagent, itertools, os, queue, sys
api, action, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
with changeagent.Client(*api.split(",")) as client:
    if action == "mirror":
        mirror = client.mirror("file/")
        mirror.wait_ready()
        print(sum(map(len, mirror.values())))
    elif action == "states":
        mirror, values, value = client.mirror("file/"), queue.Queue(), ""
        mirror.on_change(lambda keys: values.put(mirror["file/0"].decode()), initial=True)
        while value != "last":
            print(value := values.get(), flush=True)
    elif action == "follow":
        print(next(size for size in itertools.accumulate(len(one.data) for one in client.follow()) if size >= count))
    elif action == "get":
        print(len(client.get(key="file/0").data))
    else:
        client.put_many([changeagent.Change(os.urandom(count // 5)) for _ in range(5)])
        print(count)
"""
PROGRAMS = {"Python": [sys.executable, "-B", "-c", PYTHON],
            "Node": ["node", os.path.join(TESTS, "clients", "library_links.mjs")]}
ENVIRONMENT = dict(os.environ, PYTHONPATH=LIBRARY, CHANGEAGENT_NODE=NODE_LIBRARY)


def move_once(sandbox: Sandbox, actions: list[str], files: int, size: int, **settings: Any) -> None:
    """Runs each action with each library, all at the same time. The data is random, so it cannot be compressed."""
    need_library()
    first = SlowLink(sandbox)
    apis = [node.places()["api"] for node in first.near_cluster(3).nodes]
    for number in range(files):
        must_put(apis[0], {"changes": [{"key": "file/%d" % number, "data": os.urandom(size // files)}]})

    def fault_of(name: str, action: str) -> str:
        link = links[name, action]
        for _ in range(3):  # a library rightly repeats a request if the machine stalls for longer than its patience
            before = link.counters()
            output = sandbox.run(link.command(*PROGRAMS[name], ",".join(apis), action, str(size)), env=ENVIRONMENT,
                                 stdout=subprocess.PIPE).communicate()[0]
            moved = max(link.counters() - before)
            check(output.split() == [b"%d" % size], "%s %s printed %r" % (name, action, output))
            if moved <= 1.5 * size:  # headers and what TCP repeats after a full queue add up to 41 %
                return ""
        return "%s %s moved %d bytes for %d" % (name, action, moved, size)

    links = {(name, action): SlowLink(sandbox, beside=first, **settings) for name in PROGRAMS for action in actions}
    with ThreadPoolExecutor(len(links)) as pool:
        faults = list(filter(None, pool.map(fault_of, *zip(*links))))
    check(not faults, "\n".join(faults))


def test_libraries_download_a_state_once_at_200_kbit(sandbox: Sandbox) -> None:
    move_once(sandbox, ["mirror", "follow"], 10, 150000, kbit=200)


def test_libraries_move_a_large_value_once_at_200_kbit(sandbox: Sandbox) -> None:
    move_once(sandbox, ["get", "put"], 1, 150000, kbit=200)


def test_library_mirrors_skip_the_states_of_a_node_that_catches_up(sandbox: Sandbox) -> None:
    """The proxy stands for a node of an earlier release, which reports these states as stale."""
    need_library()
    server = Server(sandbox)

    def put(value: str) -> int:
        return int(must_put(server.api, {"changes": [{"key": "file/0", "data": value}]})["id"])

    for name, program in PROGRAMS.items():
        put("first")
        front = server.proxy({"on": "watch_page", "do": "set", "fields": {"stale": True}})
        process = sandbox.run([*program, front.api, "states", "0"], env=ENVIRONMENT, stdout=subprocess.PIPE)
        check(process.stdout.readline() == b"first\n", "the %s mirror did not accept a stale first state" % name)
        mark = ".%d." % put("bad")
        wait_for("the next request",
                 lambda: any(mark in fields.get("cursor", "") for _, fields in front.faults.sent("watch_keys")),
                 seconds=20)
        front.faults = proxy.Faults([])
        put("last")
        rest = process.communicate()[0]
        check(rest == b"last\n", "the %s mirror showed %r" % (name, rest))
