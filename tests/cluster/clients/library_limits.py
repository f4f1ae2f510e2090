"""The libraries accept exactly the puts that a node accepts."""
import json
import os
from typing import Any, Iterator

import msgpack
from kit.commands import CHANGEAGENT, execute
from kit.files import write_file
from kit.harness import Sandbox, check, put_map
from kit.node_library import run_short_program
from kit.nodes import wait_level
from kit.python_library import Server, changeagent

MIB = 1 << 20
Put = list[dict[str, Any]]  # the data of each change is given as its size


def encodable(put: Put) -> Put:
    return [{"type": 0, "tags": [], **change, "data": b"x" * change.get("data", 0)} for change in put]


def puts_with_excess(excess: int) -> Iterator[Put]:
    """Each is at one limit, or `excess` over it."""
    yield [{"data": MIB + excess}]
    yield [{"data": MIB + excess, "key": "k" * 1024, "headers": {"h": "v" * 16000}, "tags": ["t" * 256]}]
    yield [{"key": "é" * 512 + "k" * excess}]
    yield [{"ctype": "é" * 64 + "c" * excess}]
    yield [{"tags": ["é" * 128 + "t" * excess]}]
    yield [{"tags": ["t%d" % number for number in range(64 + excess)]}]
    yield [{"tags": ["t%d" % number for number in range(64 + excess)] + ["t0"]}]
    yield [{"headers": {"h": "v" * (16384 - 6 + excess)}}]
    yield [{}] * (1024 + excess)
    large: Put = [{"data": MIB}] * 4
    overhead = len(msgpack.packb({"changes": encodable(large)})) - 4 * MIB
    yield large[:3] + [{"data": MIB - overhead + excess}]


def with_python(client: Any, put: Put) -> str:
    try:
        client.put_many([changeagent.Change(**change) for change in encodable(put)])
    except changeagent.Error as error:
        return str(error.name)
    return "ok"


def with_c(sandbox: Sandbox, api: str, put: Put) -> str:
    path = os.path.join(sandbox.dir, "changes")
    # A line has at most 64 items in `tags`, so repeated tags are left to put_encode_test.c.
    lines = [{**change, "data": "x" * change["data"], "tags": sorted(set(change.get("tags", ())))} for change in put]
    write_file(path, "".join(json.dumps(line) + "\n" for line in lines))
    done = execute(CHANGEAGENT, "put", "--changes", path, "-e", api)
    return "ok" if done.returncode == 0 else "E_LIMIT"


def test_libraries_have_the_limits_of_the_node(sandbox: Sandbox) -> None:
    server, path = Server(sandbox), os.path.join(sandbox.dir, "puts.json")
    wait_level(server.node)
    for excess, outcome in enumerate(("ok", "E_LIMIT")):
        puts = [[{"data": 0, **change} for change in put] for put in puts_with_excess(excess)]
        write_file(path, json.dumps(puts))
        with changeagent.Client(server.api) as client:
            found = {"the node": [put_map(server.api, {"changes": encodable(put)}).get("error", "ok") for put in puts],
                     "Python": [with_python(client, put) for put in puts],
                     "Node": run_short_program("puts", server.api, path),
                     "C": [with_c(sandbox, server.api, put) for put in puts]}
        wrong = {name: outcomes for name, outcomes in found.items() if outcomes != [outcome] * len(puts)}
        check(not wrong, "%d over the limits: %r" % (excess, wrong))
