"""What one program writes from input at the limits, another one reads."""
import json
import os

from kit.commands import check_exit, cli, command
from kit.credentials import Node
from kit.files import read_bytes, write_file
from kit.gateway import Gateway
from kit.harness import check
from kit.nodes import one_node

LARGEST = {"key": "\x01" * 1024, "type": 2**63 - 1, "ctype": "\x01" * 128, "data": "\x01" * (1 << 20),
           "tags": ["%02d" % number + '"' * 254 for number in range(64)],
           "headers": {"h%02d" % number: "\x01" * 249 for number in range(64)}}


def node_with_the_largest_change(sandbox):
    os.chdir(sandbox.dir)
    node = one_node(sandbox)
    command(node, "import", write_file("largest", json.dumps(LARGEST)))
    return node


def test_the_largest_change_is_dumped_and_loaded(sandbox):
    source = node_with_the_largest_change(sandbox)
    for form in "binary", "ndjson":
        command(source, "dump", "--file", form, "--format", form)
        command(source, "put", "later")
        command(source, "dump", "--file", form, "--format", form)  # it reads the file to continue it
        cli("verify", form)
        target = one_node(sandbox)
        command(target, "load", form)
        check(command(target, "dump") == command(source, "dump"), "the %s dump has another log" % form)


def test_the_largest_change_is_archived_and_loaded(sandbox):
    source, target = node_with_the_largest_change(sandbox), one_node(sandbox)
    command(source, "archive", "archive")
    command(source, "put", "later")
    command(source, "archive", "archive")
    cli("verify", "archive")
    command(target, "load", "archive")
    check(command(target, "dump") == command(source, "dump"), "the archive has another log")


def test_the_largest_change_is_listed_and_imported(sandbox):
    node = node_with_the_largest_change(sandbox)
    command(node, "import", write_file("listed", command(node, "list", "-o", "ndjson")))
    command(node, "import", write_file("served", Gateway(sandbox, [node]).ask("GET", "/changes/1")[2]))
    rows = [json.loads(line) for line in command(node, "list", "--all", "-o", "ndjson").splitlines()]
    check([{name: row[name] for name in LARGEST} for row in rows] == [LARGEST] * 3, "a copy differs")


def test_the_deepest_json_that_a_gateway_serves_is_imported_and_posted(sandbox):
    os.chdir(sandbox.dir)
    node, deepest = one_node(sandbox), "[" * 512 + "]" * 512
    gateway = Gateway(sandbox, [node])
    command(node, "put", deepest)
    served = write_file("served", gateway.ask("GET", "/changes/1")[2])
    check_exit(node, "import", served)
    gateway.json("POST", "/changes", b'{"changes":[%s]}' % read_bytes(served))
    check([command(node, "get", id, "--raw") for id in "23"] == [deepest] * 2, "a copy differs")


def test_an_error_is_not_cut_inside_a_character(sandbox):
    node, name = Node(sandbox), "n" * 100
    cli("authority", "sign", node.authority.dir, "client", name, "--write", "€" * 40, "--write-keys", "€" * 39 + "/")
    for size in 126, 127, 128:
        check("E_DENIED: key" in node.run(name, "put", "k" * size, "x", "--timeout", "20s", code=1), size)
    for start in "", "x", "xx":
        said = node.run("operator", "member", "add", "tcp://127.0.0.1:1", start + "€" * 100, code=1)
        check("E_BAD_REQUEST" in said, said)
