"""Certificates expire by the clocks of a majority, and no clock makes a revoked key valid again."""
import time

from kit.changes import must_put
from kit.clocks import DAY, lead, set_clock
from kit.credentials import Client, fields_of, start_keyed_nodes
from kit.fixtures import Case
from kit.harness import ask_until, check, must_stay, wait_for
from kit.nodes import restart_node
from zmq.utils import z85

YEAR = 365 * DAY


def may_read(node, name):
    return Client(node.keyed, name).ask("head")["verb"] == "head_is"


def revoke(node, name):
    """Uses the plain endpoint, which also works while the operator's certificate is expired."""
    key = z85.decode(fields_of(node.keyed.authority.file(name))["public-key"])
    must_put(node.places()["api"], {"writer": key[:16], "until": int(time.time()) + YEAR + DAY}, revoke=True)


def move_log_time(nodes):
    """Sets all clocks two years ahead until log time has followed."""
    for node in nodes:
        set_clock(node, 2 * YEAR)
    api = nodes[0].places()["api"]
    wait_for("log time to jump", lambda: ask_until(api, "hello", "hello_is")["born"] / 1e9 > time.time() + YEAR)


def test_certificates_work_again_when_the_clocks_are_corrected(sandbox):
    authority, nodes = start_keyed_nodes(sandbox, 3)
    for name in "app", "early", "meanwhile", "late":
        authority.client(name, ["a"])
    revoke(nodes[0], "early")
    lead(nodes, nodes[0])
    set_clock(nodes[0], 2 * YEAR)
    set_clock(nodes[1], -2 * YEAR)
    must_stay(1, lambda: all(may_read(node, "app") for node in nodes), "the clock of a minority counts")
    move_log_time(nodes)
    wait_for("the expiry", lambda: not any(may_read(node, "app") for node in nodes))
    revoke(nodes[0], "meanwhile")
    for node in nodes:
        set_clock(node, 0)
    authority.client("new", ["a"])
    wait_for("valid certificates to work",
             lambda: all(may_read(node, name) for node in nodes for name in ("app", "new", "operator")))
    revoke(nodes[0], "late")
    for name in "early", "meanwhile":
        check(not may_read(nodes[0], name), "the revoked key %s is valid again" % name)
    check(not may_read(nodes[0], "late"), "a new revocation has no effect")


def test_a_revocation_that_0_2_0_has_dropped_stays_in_force(sandbox):
    node = Case(sandbox, "0.2.0-dropped-revocation").start_keyed()
    for _ in range(2):
        check(may_read(node, "long") and not may_read(node, "dropped"), "the revoked key is valid again")
        restart_node(node)
