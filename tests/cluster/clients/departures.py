"""A change that takes a key out of a tag reaches the copies of that tag as a deletion, and no other reader."""
import contextlib
import json
import os
import sqlite3

from kit.changes import changes_of, write
from kit.checkpoints import Maker, listed
from kit.commands import cli, command, execute, run_offline
from kit.consumers import consumer_rows, wait_position
from kit.credentials import start_keyed_nodes
from kit.erased_bytes import files_with
from kit.erasure import erase
from kit.files import directory_in, write_file
from kit.forks import LANGUAGES, open_driver
from kit.gateway import Gateway, read_until, send
from kit.harness import PATIENCE_MS, ask, check, status, wait_for
from kit.http_clients import Browser, isolate_for_browser, serve_page
from kit.keys import expect, request, set_settings, trim
from kit.nodes import count_rows, one_node, wait_level
from kit.releases import LEVEL, older_node, older_programs
from kit.tag_copies import DEPARTED, KINDS, Copy, build_copies
from kit.workers import is_active


def new_node(sandbox):
    return wait_level(one_node(sandbox), LEVEL)


def tag(node, key, *tags):
    return write(node, {"key": key, "tags": list(tags), "data": "secret", "ctype": "text/plain", "headers": {"a": "b"}})


def test_a_worker_of_orders_gets_what_it_got_from_the_last_release(sandbox):
    def play(node):
        for order in "ab":
            for state in "created", "paid", "shipped":
                tag(node, "order/" + order, state)
        write(node, {"key": "order/a", "delete": True})
        return [[{name: value for name, value in row.items() if name not in ("ts", "hash")}
                 for row in expect(node, "list", since=0, tags=tags)["changes"]]
                for tags in (["created"], ["paid"], ["shipped"], ["created", "shipped"], [])]
    node, other = new_node(sandbox), new_node(sandbox)
    check(play(node) == play(older_node(sandbox)), "the changes differ")
    row, = expect(node, "list", since=1, limit=1, tags=["created"], copy=True)["changes"]
    whole = changes_of(node)[1]
    check({name: value for name, value in row.items() if value} == {
        **{name: whole[name] for name in ("id", "ts", "hash", "key")}, "delete": True, "tags": ["created"],
        "headers": DEPARTED}, row)
    command(other, "load", write_file(os.path.join(sandbox.dir, "dump"), command(node, "dump")))
    check(status(other)["chain"] == status(node)["chain"], "a loaded dump gives another log")
    check(expect(other, "list", since=1, limit=1, tags=["created"], copy=True)["changes"] == [row], "its departure")


def test_a_key_that_moves_to_another_tenant_leaves_the_copies_of_the_first(sandbox):
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    credentials, go = authority.client("a", ["a/*"]), build_copies(sandbox)
    wait_level(node, LEVEL)
    url = Gateway(sandbox, [], "--credentials", credentials, api=node.keyed.api).url
    rows = {key: tag(node, key, "a/x", "a/y") for key in ("moved", "narrowed", "kept")}
    copies = [Copy(sandbox, kind, ["a/*"], [node.keyed.api], url, go, credentials).start() for kind in KINDS]
    worker = Copy(sandbox, "worker", ["a/*"], [node.keyed.api], credentials=credentials).start()
    for copy in *copies, worker:
        copy.wait(rows.__eq__)
    with send(Gateway(sandbox, [], "--credentials", credentials, api=node.keyed.api, name="other"),
              "/follow?consumer=a&since=3") as stream:
        read_until(stream, "event: live")
        tag(node, "moved", "b/x")
        rows = {"kept": rows["kept"], "narrowed": tag(node, "narrowed", "a/y")}
        check("moved" not in read_until(stream, "narrowed"), "a worker of the gateway has got a departure")
    for copy in copies:
        copy.wait(rows.__eq__)
        check(copy.resets <= 1, copy.path)
    worker.wait({**rows, "moved": 1}.__eq__)


def test_a_page_drops_a_key_that_has_lost_its_tag(sandbox):
    isolate_for_browser()
    node = new_node(sandbox)
    origin = serve_page('mirror({ url: query.get("url"), tags: ["a"] }, rows => say([...rows.keys()].sort().join()));')
    url = Gateway(sandbox, [node], "--cors-origins", origin).url
    tag(node, "one", "a"), tag(node, "two", "a")
    with Browser(sandbox, "%s/?url=%s" % (origin, url)) as browser:
        browser.wait_said("one,two")
        tag(node, "one", "b")
        browser.wait_said("two")


def test_only_a_stopped_copy_lags_behind_a_departure_and_is_reset_if_that_is_trimmed(sandbox):
    node = new_node(sandbox)
    first = tag(node, "k", "a")
    for language in LANGUAGES:
        driver = open_driver(sandbox, language, [node])
        for name, is_copy in (language + ".copy", True), (language + ".worker", False):
            driver.call("follow", consumer=name, tags=["a"], checkpoint=is_copy)
            driver.call("take", count=1 + is_copy, ms=PATIENCE_MS)
            driver.call("take", count=0, ms=100)
            driver.call("unfollow")
            wait_position(node, name, first)
    departure, last = tag(node, "k", "b"), tag(node, "other", "b")
    found = {row["name"]: row["position"] for row in consumer_rows(node)}
    check(found == {name + kind: id for name in LANGUAGES for kind, id in ((".copy", first), (".worker", last))}, found)
    lines = command(node, "consumer", "list", "-o", "ndjson").splitlines()
    unread = {row["name"]: row["unread"] for row in map(json.loads, lines)}
    check(unread == {name: int(name.endswith("copy")) for name in found}, unread)
    trim(node)
    check(request(node, "list", since=first, tags=["a"], copy=True).get("error") == "E_TRUNCATED", "the copy")
    expect(node, "list", since=first, tags=["a"])
    expect(node, "list", since=departure, tags=["a"], copy=True)


def test_a_copy_that_runs_through_the_upgrade_lags_behind_a_departure(sandbox):
    node = older_node(sandbox)
    first, drivers = tag(node, "k", "a"), [open_driver(sandbox, language, [node]) for language in LANGUAGES]
    for language, driver in zip(LANGUAGES, drivers):
        driver.call("follow", consumer=language, tags=["a"], checkpoint=True)
        driver.call("take", count=2, ms=PATIENCE_MS)
    node.stop()
    node.start()
    for language, driver in zip(LANGUAGES, drivers):
        wait_for("its claim", lambda: driver.call("take", count=0, ms=50) and is_active(node, language))
        driver.call("unfollow")
    tag(node, "k", "b")
    check([row["position"] for row in consumer_rows(node)] == [first] * len(drivers), consumer_rows(node))


def test_the_checkpointer_of_the_last_release_makes_no_checkpoint_of_a_tag(sandbox):
    node = new_node(sandbox)
    tag(node, "k", "a")
    maker = Maker(sandbox, [node], "old", directory_in(sandbox, "store"), scope=["a", "*"])
    done = execute(os.path.join(older_programs(), "changeagent-checkpointer"), "--config", maker.config, "--once")
    check(done.returncode != 0 and "upgrade the checkpointer" in done.stderr, done.stderr)
    check(listed(node) and not listed(node, "a"), "the checkpoints")


def test_a_put_can_take_the_most_tags_from_the_most_keys(sandbox):
    node, tags = new_node(sandbox), ["%d/%s" % (n, "x" * 250) for n in range(32)]
    for first in range(0, 1000, 100):
        last = write(node, *({"key": "k%d" % n, "tags": tags, "data": ""} for n in range(first, first + 100)))
    copy = Copy(sandbox, "c", tags[:1], [node.places()["api"]]).start()
    with send(Gateway(sandbox, [node]), "/follow?current=true&tag=a") as stream:
        copy.wait(lambda rows: last in rows.values())
        read_until(stream, "event: live")
        write(node, *({"key": "k%d" % n, "tags": ["a"], "data": ""} for n in range(1000)))
        read_until(stream, '"k999"')
    copy.wait({}.__eq__)


def test_an_erasure_removes_the_departures_of_forgotten_tags(sandbox):
    node = new_node(sandbox)
    first = tag(node, "k", "personal/name")
    tag(node, "k", "other")
    wait_for("the rows", lambda: count_rows(node, "departures") == 3)
    set_settings(node, tags_s=1)

    def is_forgotten():
        write(node, {"data": "noise"})
        trim(node)
        return count_rows(node, "departures") == 0
    wait_for("the tag to be forgotten", is_forgotten, every=0.5)
    check(request(node, "list", since=first, tags=["personal/*"], copy=True).get("error") == "E_TRUNCATED", "the copy")
    erase(node)
    check(not files_with(node.data, [b"personal/"]), files_with(node.data, [b"personal/"]))


def test_corrupt_and_missing_departures_are_found_and_made_again(sandbox):
    node = new_node(sandbox)
    tag(node, "k", "a")
    id, dump = tag(node, "k", "b"), command(node, "dump")
    for damage in ("UPDATE departures SET id = 1 WHERE term <> x''", "DELETE FROM departures"):
        wait_for("the rows", lambda: count_rows(node, "departures") == 2)
        node.stop()
        cli("verify", node.data)
        with contextlib.closing(sqlite3.connect(os.path.join(node.data, "state.db"))) as state, state:
            state.execute(damage)
        code, said, _ = run_offline("verify", node.data)
        check(code != 0 and b"BAD  state.db" in said, said)
        check(cli("salvage", node.data) == dump, "salvage differs from dump")
        if damage.startswith("UPDATE"):
            node.start()
            rows = wait_for("the repair", lambda: (ask(node.places()["api"], "list", since=0, tags=["a"], copy=True)
                                                   or {}).get("changes"), every=0.1)
            check([row["id"] for row in rows] == [1, id], rows)
