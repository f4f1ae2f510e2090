"""Failovers, and followers of each library that live through them."""
import os

from kit.changes import write_many
from kit.commands import CHANGEAGENT, execute
from kit.harness import ROOT, ask_until, check, load_module, status, wait_leader
from kit.members import member
from kit.node_library import need_library
from kit.nodes import wait_level
from kit.releases import LEVEL

LANGUAGES = "c", "python", "node"
NO_HASH = "0" * 64


def open_driver(sandbox, language, nodes, access=None, wrapper=()):
    """Returns the driver of one library with an open client, which logs to LANGUAGE.log. `wrapper` runs it."""
    need_library()
    run = load_module("conformance", os.path.join(ROOT, "tests", "conformance", "run"))
    driver = run.Driver(language, open(os.path.join(sandbox.dir, language + ".log"), "a"), wrapper)
    sandbox.processes.append(driver.process)
    driver.call("open", **{"timeout_ms": 10000, "endpoints": [node.places()["api"] for node in nodes],
                           **(access or {})})
    return driver


def open_followers(sandbox, nodes, count, access=None, **start):
    """Returns a driver of each library, whose follower has delivered `count` changes."""
    drivers = {}
    for language in LANGUAGES:
        drivers[language] = open_driver(sandbox, language, nodes, access)
        drivers[language].call("follow", **start)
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


def two_sites(sandbox):
    """Returns a voter and a replica that have ten changes."""
    old, new = nodes = sandbox.cluster(2).nodes
    wait_level(wait_leader(nodes), LEVEL)
    member(nodes, "set", status(new)["node"], "role=replica")
    write_many(wait_leader([old]), 10, "a", key="k")
    ask_until(new.places()["api"], "head", "head_is", min_id=10)
    return old, new


def force(node):
    execute(CHANGEAGENT, "node", "force-new-cluster", "--data", node.data, "--yes", code=0)
    node.start()
    wait_leader([node])


def cursor_at(node, id, hides_hash=False):
    cursor = ask_until(node.places()["api"], "list", "list_is", since=id - 1, limit=1)["next"]
    return cursor[:-64] + NO_HASH if hides_hash else cursor
