"""Followers of each library continue after a failover that has cost them nothing, and stop after any other."""
import concurrent.futures
import json
import os
import signal

import pytest
from kit.backups import backup, restore_in_place
from kit.changes import write, write_many
from kit.commands import CHANGEAGENT, cli, endpoints_of, execute
from kit.credentials import start_keyed_nodes
from kit.files import text_of
from kit.gateway import Gateway
from kit.harness import ROOT, ask, ask_until, check, load_module, put_map, status, tool, wait_for, wait_leader
from kit.members import member
from kit.node_library import need_library
from kit.nodes import one_node, wait_level
from kit.releases import LEVEL, LEVELS, VERSION_1_1, older_programs, other_release, start_with

LANGUAGES = "c", "python", "node"
NO_HASH = "0" * 64


def open_followers(sandbox, nodes, count, access=None, **start):
    """Returns a driver of each library, whose follower has delivered `count` changes."""
    need_library()
    run, drivers = load_module("conformance", os.path.join(ROOT, "tests", "conformance", "run")), {}
    for language in LANGUAGES:
        drivers[language] = driver = run.Driver(language, open(os.path.join(sandbox.dir, language + ".log"), "a"))
        sandbox.processes.append(driver.process)
        driver.call("open", **{"timeout_ms": 10000, "endpoints": [node.places()["api"] for node in nodes],
                               **(access or {})})
        driver.call("follow", **start)
    check_next(drivers, count)
    return drivers


def take(drivers, count, ms=50000):
    return {language: driver.call("take", count=count, ms=ms) for language, driver in drivers.items()}


def check_next(drivers, count, last_id=None):
    for language, reply in take(drivers, count).items() if count else ():
        check(len(reply["rows"]) == count and last_id in (None, reply["rows"][-1]["id"]), "%s: %r" % (language, reply))


def check_stopped(drivers, fork_id):
    for language, reply in take(drivers, 1).items():
        check(reply.get("name") == "E_HISTORY" and reply["fork_id"] == fork_id and not reply["rows"] and
              "after %d; rebuild" % fork_id in reply["detail"], "%s: %r" % (language, reply))


def two_sites(sandbox, programs=None, level=LEVEL):
    """Returns a voter and a replica that have ten changes."""
    old, new = nodes = sandbox.cluster(2, start=False).nodes
    start_with(programs or tool.BIN, nodes)
    wait_level(wait_leader(nodes), level)
    member(nodes, "set", status(new)["node"], "role=replica")
    write_many(wait_leader([old]), 10, "a", key="k")
    ask_until(new.places()["api"], "head", "head_is", min_id=10)
    return old, new


def force(node, programs=tool.BIN):
    execute(os.path.join(programs, "changeagent"), "node", "force-new-cluster", "--data", node.data, "--yes", code=0)
    start_with(programs, [node])
    wait_leader([node])


def cursor_at(node, id, hides_hash=False):
    cursor = ask_until(node.places()["api"], "list", "list_is", since=id - 1, limit=1)["next"]
    return cursor[:-64] + NO_HASH if hides_hash else cursor


def test_followers_cross_a_lossless_failover_and_ignore_the_old_site(sandbox):
    old, new = two_sites(sandbox)
    hidden = cursor_at(old, 10, hides_hash=True)
    running = open_followers(sandbox, [old, new], 10)
    old.kill()
    new.stop()
    force(new)
    check_next(running, 1, write(new, {"data": "first"}))
    new.stop()
    old.start()  # it has a leader until it is retired
    wait_leader([old])
    replies = take(running, 1, ms=6000)
    check(all(reply["result"] == "ok" and not reply["rows"] for reply in replies.values()), "%r" % replies)
    new.start()
    wait_for("the retirement", lambda: status(old)["role"] == "retired")
    check_next(running, 1, write(wait_leader([new]), {"data": "second"}))
    check_next(open_followers(sandbox, [old, new], 0, cursor=hidden), 2, 12)
    for language in LANGUAGES:
        said = text_of(os.path.join(sandbox.dir, language + ".log"))
        check(said.count("continues in a new history after change 10") == 2 and "that it has left" in said, said)


def test_a_retired_node_does_not_fail_a_write_while_the_new_site_restarts(sandbox):
    old, new = two_sites(sandbox)
    old.kill()
    new.stop()
    force(new)
    old.start()
    wait_for("the retirement", lambda: status(old)["role"] == "retired")
    drivers = open_followers(sandbox, [old, new], 0, {"timeout_ms": 50000}).values()
    for driver in drivers:
        wait_for("a put at the new site", lambda: driver.call("put", data="00")["result"] == "ok")
    new.kill()
    for driver in drivers:  # each notices the lost connection, so that the outcome of its put is not open
        driver.call("take", count=100, ms=500)
    with concurrent.futures.ThreadPoolExecutor(len(drivers)) as pool:
        puts = [pool.submit(driver.call, "put", data="01") for driver in drivers]
        concurrent.futures.wait(puts, timeout=3)  # time enough to give up
        new.start()
        replies = [put.result() for put in puts]
    check(all(reply["result"] == "ok" for reply in replies), repr(replies))


@pytest.mark.parametrize("release", [None, pytest.param(VERSION_1_1, marks=other_release)], ids=["this", "1.1"])
def test_a_hash_proves_a_position_that_the_fork_does_not(sandbox, release):
    """A killed survivor may not know that its last changes are committed, and 1.1.0 never says so."""
    programs = older_programs(release) if release else tool.BIN
    old, new = two_sites(sandbox, programs, LEVELS.get(release, LEVEL))
    new.kill()
    shared, hidden = cursor_at(old, 10), cursor_at(old, 10, hides_hash=True)
    write(old, {"data": "lost"})
    lost = cursor_at(old, 11)
    old.kill()
    force(new, programs)
    write(new, {"data": "another"})
    fork = ask(new.places()["api"], "list", cursor=shared)
    check_next(open_followers(sandbox, [new], 0, cursor=shared), 1, 11)
    check_stopped(open_followers(sandbox, [new], 0, cursor=lost), fork.get("fork_id", 0))
    if release:
        check_stopped(open_followers(sandbox, [new], 0, cursor=hidden), 10)


def test_the_hash_of_a_tenant_proves_nothing_because_nodes_ignore_it(sandbox):
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    authority.client("acme", ["a"], [])
    write_many(wait_level(node, LEVEL), 1, "a")
    backup(node, sandbox.dir + "/backup")
    write_many(node, 2, "a")
    lost = cursor_at(node, 3)
    cli("authority", "sign", authority.dir, "server", node.name, "--new-key")
    restore_in_place(sandbox, node, sandbox.dir + "/backup")
    write_many(node, 4, "a")
    access = {"endpoints": [node.keyed.api], "credentials": authority.file("acme")}
    check_stopped(open_followers(sandbox, [], 0, access, cursor=lost, tags=["a"]), 1)


def test_a_follower_stops_if_its_client_has_written_a_lost_change(sandbox):
    old, new = two_sites(sandbox)
    followers = open_followers(sandbox, [old, new], 10, tags=["a"], prefix="k")
    named = {language: open_followers(sandbox, [old, new], 0, consumer=language)[language] for language in LANGUAGES}
    check_next(named, 5)
    new.stop()
    for driver in followers.values():
        check(driver.call("put", data="00", tags=["b"])["result"] == "ok", "a put")
    old.kill()
    force(new)
    check_stopped(followers, 10)
    check_next(named, 6, write(new, {"data": "next"}))


def test_a_fork_does_not_count_a_change_that_was_never_committed(sandbox):
    nodes = sandbox.cluster(3).nodes
    first = wait_level(wait_leader(nodes))
    others = [node for node in nodes if node is not first]
    write(first, {"key": "k", "data": "shared"})
    first.stop()  # which writes its state
    first.start()
    wait_for("it to lead", lambda: execute(CHANGEAGENT, "leader", "transfer", status(first)["node"], "-e",
                                           endpoints_of(nodes)).returncode == 0 and wait_leader(nodes) is first)
    before = status(first)["last_index"]
    for node in others:
        tool.send_signal(node.processes()["consensus"], signal.SIGSTOP)
    put_map(first.places()["api"], {"changes": [{"key": "k", "data": b"uncommitted"}]}, seconds=0.3)
    wait_for("the entry", lambda: status(first)["last_index"] > before)
    first.stop()
    for node in others:
        node.kill()
        node.start()
    write(wait_leader(others), {"key": "k", "data": "committed"})
    hidden = cursor_at(others[0], 2, hides_hash=True)
    for node in others:
        node.kill()
    force(first)
    check(ask_until(first.places()["api"], "get", "get_is", id=2)["change"]["data"] == b"uncommitted", "it is not kept")
    check_stopped(open_followers(sandbox, [first], 0, cursor=hidden), 1)
    check("do not expire" in execute(CHANGEAGENT, "doctor", "-e", endpoints_of([first])).stdout, "doctor is silent")


def test_the_gateway_judges_each_cursor_by_itself(sandbox):
    node, saved = wait_level(one_node(sandbox)), sandbox.dir + "/backup"
    gateway = Gateway(sandbox, [node])
    write_many(node, 10, "a")
    backup(node, saved)
    write(node, {"data": "lost"})
    cursors = [cursor_at(node, 10), cursor_at(node, 10, hides_hash=True), gateway.json("GET", "/changes")["next"]]
    restore_in_place(sandbox, node, saved)
    write(node, {"data": "another"})
    for cursor in cursors[:2]:
        page = gateway.json("GET", "/changes?cursor=" + cursor)
        check(len(page["changes"]) == 1 and page["next"] == cursor_at(node, 11), json.dumps(page))
    error = gateway.json("GET", "/changes?cursor=" + cursors[2], status=410)
    check((error["code"], error["forkId"]) == ("E_HISTORY", 10), "%r" % error)
