"""A client of each library that was connected before a restore."""
import json
import os
import shutil

from kit.backups import cursor_of, launch, restore_in_place, restored, wait_history
from kit.changes import write_many
from kit.files import text_of
from kit.gate import Failover
from kit.harness import ROOT, check, load_module, run_tool, wait_for
from kit.members import make_node
from kit.node_library import need_library
from kit.nodes import one_node
from kit.retention import trim_with_noise

LANGUAGES = "c", "python", "node"


def open_client(sandbox, language, *endpoints):
    if language == "node":
        need_library()
    driver = load_module("conformance", os.path.join(ROOT, "tests", "conformance", "run")).Driver(language)
    sandbox.processes.append(driver.process)
    driver.call("open", endpoints=list(endpoints), timeout_ms=10000)
    return driver


def open_clients(sandbox, *nodes):
    """Returns a client of each library that has written the key k."""
    endpoints = [node.places()["api"] for node in nodes]
    drivers = {language: open_client(sandbox, language, *endpoints) for language in LANGUAGES}
    for driver in drivers.values():
        check(driver.call("put", key="k", data="00")["result"] == "ok", "a put")
    return drivers


def back_up_and_continue(sandbox, node):
    """Returns the backup, and the last id in it."""
    kept = write_many(node, 10, "a", key="k")
    saved = os.path.join(sandbox.dir, "backup")
    check(run_tool(node, "node", "backup", saved)[0] == 0, "a backup")
    write_many(node, 10, "a", key="k")
    return saved, kept


def test_reads_do_not_wait_for_changes_that_a_restore_has_discarded(sandbox):
    node = one_node(sandbox)
    other = make_node(sandbox.clusters[0], "r1")
    saved, kept = back_up_and_continue(sandbox, node)
    drivers = open_clients(sandbox, node, other)
    node.kill()
    launch(sandbox, other, "--restore", saved)
    wait_history(other)
    replies = {language: driver.call("get", key="k") for language, driver in drivers.items()}
    check(all([row["id"] for row in reply.get("rows", [])] == [kept] for reply in replies.values()), "%r" % replies)


def has_connection(process):
    """Whether it has an established TCP connection."""
    folder = "/proc/%d/fd" % process.pid
    sockets = {os.path.basename(os.path.realpath(os.path.join(folder, name))) for name in os.listdir(folder)}
    rows = [line.split() for name in ("tcp", "tcp6") for line in text_of("/proc/net/" + name).splitlines()]
    return any(row[3] == "01" and "socket:[%s]" % row[9] in sockets for row in rows)


def test_an_idle_follower_notices_a_restore_at_the_same_endpoint(sandbox):
    """libzmq connects again by itself, so a program that was idle sees no lost connection."""
    node = one_node(sandbox)
    saved, _ = back_up_and_continue(sandbox, node)
    drivers = open_clients(sandbox, node)
    for driver in drivers.values():
        driver.call("follow", prefix="k")
        check(len(driver.call("take", count=23, ms=20000)["rows"]) == 23, "the whole log")
    restore_in_place(sandbox, node, saved)
    wait_for("Python to connect again", lambda: has_connection(drivers["python"].process))
    check(run_tool(node, "head")[0] == 0, "the head")  # its handshake begins after that of Python
    replies = {language: driver.call("take", count=1, ms=25000) for language, driver in drivers.items()}
    check(all(reply.get("name") == "E_HISTORY" for reply in replies.values()), "%r" % replies)


def test_an_idle_client_notices_a_restore_to_a_log_that_has_grown_since(sandbox):
    """No request fails, so only the new connection shows that the history may be another one."""
    node = one_node(sandbox)
    saved, _ = back_up_and_continue(sandbox, node)
    drivers = open_clients(sandbox, node)
    restore_in_place(sandbox, node, saved)
    write_many(node, 20, "a", key="k")
    wait_for("Python to connect again", lambda: has_connection(drivers["python"].process))
    expected = json.loads(run_tool(node, "get", "k", "-o", "json")[1])["cursor"]
    cursors = {name: drivers[name].call("get", key="k")["rows"][0]["cursor"] for name in ("python", "node")}
    check(set(cursors.values()) == {expected}, "%r instead of %s" % (cursors, expected))


# ---- a restore while a follower starts ----

class FailoverAfterTrim(Failover):
    """Leads to `new` once `old` has refused a read because of a trim."""

    def admits(self):
        return True

    def on_reply(self, data):
        if b"E_TRUNCATED" in data and not self.has_switched:
            self.switch()


def restore_and_overtake(sandbox, saved):
    """Returns a restored node whose newest changes are above all ids of the lost log, and lack its tag."""
    node = restored(sandbox, sandbox.clusters[-1], saved)
    write_many(node, 5, "a", key="k")
    write_many(node, 100, "b")
    return node


def check_restore_is_reported(sandbox, language, failover, **start):
    driver = open_client(sandbox, language, failover.endpoint)
    driver.call("follow", **start)
    reply = driver.call("take", count=1, ms=20000)
    check(failover.has_switched and reply.get("name") == "E_HISTORY" and not reply.get("rows"),
          "%s: %r" % (language, reply))


def test_a_consumer_notices_a_restore_between_reading_its_position_and_its_first_page(sandbox):
    for language in LANGUAGES:
        old = one_node(sandbox)
        saved, kept = back_up_and_continue(sandbox, old)
        check(run_tool(old, "consumer", "set", "reader", "--position", str(kept + 8))[0] == 0, "a position")
        failover = Failover(old, restore_and_overtake(sandbox, saved), old.kill)
        check_restore_is_reported(sandbox, language, failover, consumer="reader")
        shutil.rmtree(saved)


def test_a_follower_notices_a_restore_after_its_cursor_was_trimmed(sandbox):
    for language in LANGUAGES:
        old = one_node(sandbox)
        saved, kept = back_up_and_continue(sandbox, old)
        cursor = cursor_of(old, kept + 8)
        trim_with_noise(old, kept + 10)
        failover = FailoverAfterTrim(old, restore_and_overtake(sandbox, saved), old.kill)
        check_restore_is_reported(sandbox, language, failover, tags=["a"], cursor=cursor)
        shutil.rmtree(saved)
