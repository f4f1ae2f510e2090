"""Publish, diff and rollback read only what they need of a large prefix, with the same results."""
import hashlib
import json
import os
import random

import pytest
from kit.changes import deletion, write
from kit.commands import CHANGEAGENT, check_exit, command, endpoints_of, execute
from kit.disks import wait_for_flush
from kit.files import directory_in, write_file
from kit.gateway import Gateway
from kit.harness import check
from kit.keys import expect, request, scan_at
from kit.nodes import one_node, wait_level
from kit.releases import OLDER_LEVEL, older_node
from kit.slow_link import SlowLink

PRIVATE = {"changeagent-private": "true"}
MARKER = '{"base":1,"tree":"other"}'


@pytest.fixture
def node(sandbox):
    return wait_level(one_node(sandbox))


def fill(node, count, prefix="app/", **more):
    for first in range(0, count, 500):
        last = write(node, *({"key": "%s%05d" % (prefix, number), "data": "v", **more}
                             for number in range(first, min(count, first + 500))))
    return last


def state_of(node, point=None):
    return scan_at(node, prefix="app/", id=point or expect(node, "head")["id"], limit=10000)[1]


def differing(node, *words):
    return [row["key"] for row in map(json.loads, command(node, *words, "-o", "ndjson").splitlines()) if "key" in row]


def test_a_scan_leaves_out_large_values(node):
    """A value that is alone in its put stays in the log, and the row refers to it."""
    values = {"a": os.urandom(20000), "b": os.urandom(20000), "c": os.urandom(257), "d": os.urandom(20000), "e": b""}
    write(node, *({"key": key, "data": values[key]} for key in "cde"))
    for key in "ab":
        last = write(node, {"key": key, "data": values[key]})

    def rows(**flags):
        changes = expect(node, "scan_at", id=last, **flags)["changes"]
        return {row["key"]: (row.get("size"), row.get("data")) for row in changes}
    whole = {key: (None, value) for key, value in values.items()}
    check(rows() == whole, "a plain scan")
    check(rows(headers_only=True) == {**{key: (len(values[key]), None) for key in "abcd"}, "e": whole["e"]}, "")
    check(rows(outline=True) == {**whole, "b": (20000, None), "d": (20000, None)}, "an outline")
    check(rows(digests=True) == {**whole, **{key: (20000, hashlib.blake2b(values[key], digest_size=32).digest())
                                             for key in "bd"}}, "digests")


def test_a_scan_selects_keys_by_a_list_or_a_suffix(node):
    point = fill(node, 3000)
    write(node, {"key": "app/00007", "data": "new"}, {"key": "app/7"}, {"key": "other/7"})
    wait_for_flush(node)
    for fields in {"limit": 2}, {"bytes": 1}, {"limit_us": 1}:
        found = scan_at(node, prefix="app/", id=point, keys=["other/7", "app/00009", "app/7", "app/00007", "app/00008"],
                        **fields)[1]
        check(list(found.items()) == [("app/0000%d" % number, b"v") for number in (7, 8, 9)], found)
        found = scan_at(node, prefix="app/", id=point, suffix="07", **fields)[1]
        check(found == {"app/%03d07" % number: b"v" for number in range(30)}, found)
    for wrong in {"keys": "app/"}, {"keys": [1]}, {"keys": [], "suffix": "7"}:
        check(request(node, "scan_at", id=point, **wrong).get("error") == "E_BAD_REQUEST", wrong)


@pytest.mark.parametrize("is_older", [False, True], ids=["node", "older node"])
def test_diff_and_rollback_find_each_change_among_many_keys(sandbox, is_older):
    seed = int(os.environ.get("SEED") or random.randrange(1 << 31))
    sandbox.say("SEED=%d" % seed)
    node = wait_level(older_node(sandbox), OLDER_LEVEL) if is_older else wait_level(one_node(sandbox))
    draw, points, gateway = random.Random(seed), [fill(node, 1500)], Gateway(sandbox, [node])

    def change():
        key = draw.choice(("app/%05d", "app/%05d", "app/%05d/é", "apq/%05d")) % draw.randrange(1600)
        size = draw.choice((0, 1, 300, 300, 3000, 40000) if count < 1000 else (1, 300))
        return deletion(key) if draw.random() < 0.2 else {"key": key, "data": draw.choice("ab") * size}
    for count in 400, 1, 10, 40, 250, 4500, 3:
        for _ in range(0, count, 50):
            last = write(node, *{one["key"]: one for one in [change() for _ in range(min(count, 50))]}.values())
        for point in points[-1], draw.choice(points):
            old, new = state_of(node, point), state_of(node, last)
            wanted = sorted(key for key in old | new if old.get(key) != new.get(key))
            for ends in (point, last), (last, point):
                check(differing(node, "diff", "app/", "--from", str(ends[0]), "--to", str(ends[1])) == wanted, ends)
            found, page = [], {"atEnd": False, "next": ""}
            while not page["atEnd"]:
                page = json.loads(gateway.ask("GET", "/diff?prefix=app/&limit=500&from=%d&to=%d%s" % (
                    point, last, "&after=" * bool(page["next"]) + page["next"].replace("é", "%C3%A9")))[2])
                found += [row["key"] for row in page["differences"]]
            check(found == wanted, "the gateway from %d to %d" % (point, last))
        if count < 400:
            command(node, "rollback", "app/", "--to", str(point), "--yes", "--large")
            check(state_of(node) == old, "the rollback to %d" % point)
        points.append(expect(node, "head")["id"])


def test_a_moved_private_value_is_hidden_among_many_keys(node):
    fill(node, 1000)
    point = write(node, {"key": "app/00900/old", "data": "SECRET", "headers": PRIVATE})
    write(node, deletion("app/00900/old"), *({"key": "app/%s/new" % at, "data": "SECRET"} for at in ("00001", "00500")))
    said = check_exit(node, "diff", "app/", "--from", point)
    check("00001/new" in said and "00500/new" in said and "SECRET" not in said, said)


@pytest.mark.parametrize("headers", [{"changeagent-ttl": "3600"}, {}], ids=["locks", "values"])
def test_a_rollback_knows_that_an_unchanged_key_remains(node, headers):
    fill(node, 1000, "app/a", headers=headers)
    fill(node, 1, "app/b")
    write(node, {"key": "app/c", "data": "new"})
    check_exit(node, "rollback", "app/", "--to", "previous", "--yes")
    check(len(state_of(node)) == 1001, "the key was not deleted")


@pytest.mark.parametrize("directory", ["app/", "app/sub/"])
@pytest.mark.parametrize("is_written", [False, True])
def test_a_rollback_sees_a_marker_that_has_not_changed(node, directory, is_written):
    fill(node, 1000, "app/+")
    point = write(node, {"key": directory + "/incomplete", "data": "{}" if directory == "app/" else MARKER})
    if is_written:
        wait_for_flush(node)
    write(node, {"key": "app/+00900", "data": "new"})
    if directory != "app/":
        check_exit(node, "rollback", "app/", "--to", point, "--yes", code=1, says=["was incomplete"])
    else:
        check_exit(node, "rollback", "app/", "--to", point, "--yes")
        check("app//incomplete" not in state_of(node), "the claim remains")


@pytest.mark.parametrize("sizes", [[100000] * 100, [10000000]], ids=["files", "parts"])
def test_one_small_file_moves_a_hundredth_of_the_prefix(sandbox, sizes):
    link, source = SlowLink(sandbox), directory_in(sandbox, "source")
    node = wait_level(link.near_cluster().nodes[0])
    for number, size in enumerate([*sizes, 1000]):
        write_file("%s/%d" % (source, 999 - number), os.urandom(size))
    point = command(node, "publish", source, "app/", "--large").split()[-1]
    before = state_of(node)
    os.rename("%s/%d" % (source, 999 - len(sizes)), source + "/950-new")
    for words in (("publish", source, "app/", "--large", "--delete"), ("diff", "app/", "--from", point),
                  ("rollback", "app/", "--to", "previous", "--yes")):
        counters = link.counters()
        said = execute(*link.command(CHANGEAGENT, *words, "-e", endpoints_of([node])), code=0).stdout
        check("950-new" in said and (link.counters() - counters).total < 100000, (words, link.counters() - counters))
    check(state_of(node) == before, "the rollback")


def test_publish_finds_files_that_differ_only_in_their_content(sandbox, node):
    source, values = directory_in(sandbox, "source"), {}
    for changed in range(200), [7], range(0, 200, 9), range(200), []:
        for number in changed:
            values["app/%03d" % number] = value = os.urandom(9000)
            write_file("%s/%03d" % (source, number), value)
        check(differing(node, "publish", source, "app/") == ["app/%03d" % number for number in changed], changed)
        check(state_of(node) == values, changed)


def test_scattered_changes_cost_only_their_values(sandbox):
    link, source = SlowLink(sandbox), directory_in(sandbox, "source")
    node = wait_level(link.near_cluster().nodes[0])
    for step in 1, 20:
        for number in range(0, 300, step):
            write_file("%s/%03d" % (source, number), os.urandom(10000))
        counters = link.counters()
        execute(*link.command(CHANGEAGENT, "publish", source, "app/", "-e", endpoints_of([node])), code=0)
    check((link.counters() - counters).down < 400000, link.counters() - counters)
