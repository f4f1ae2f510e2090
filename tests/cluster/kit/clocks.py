"""Sets the wall clocks of nodes, through clock.c."""
import os

from kit.commands import command_at
from kit.files import write_file
from kit.harness import LOAD, ask_until, check, preloadable, put_map, status, wait_for, wait_leader

SHIM = preloadable(os.path.join(os.path.dirname(LOAD), "clock.so"))
HOUR, DAY = 3600, 86400


def set_clock(node, ahead):
    """Its clock shows `ahead` seconds more than the true time, at once."""
    path = os.path.join(node.dir, "clock")
    write_file(path + ".new", str(ahead))
    os.rename(path + ".new", path)


def start_with_clock(node, ahead):
    check(os.path.exists(SHIM), "%s is not built" % SHIM)
    set_clock(node, ahead)
    os.environ.update(LD_PRELOAD=SHIM, CLOCK_FILE=os.path.join(node.dir, "clock"))
    try:
        node.start()
    finally:
        for name in ("LD_PRELOAD", "CLOCK_FILE"):
            os.environ.pop(name)


def restart_with_clock(node, ahead):
    node.kill()
    start_with_clock(node, ahead)
    wait_leader([node])


def cluster_with_clocks(sandbox, ahead=0):
    cluster = sandbox.cluster(start=False)
    for node in cluster.nodes:
        start_with_clock(node, ahead)
    return cluster.nodes


def lead(nodes, node):
    if wait_leader(nodes) is not node:
        code, said = command_at(nodes, "leader", "transfer", node.name)
        check(code == 0, "transfer: %s" % said)


def let_a_week_pass(nodes, leader):
    """Returns when the outcome of the first change has expired."""
    api = leader.places()["api"]
    born = ask_until(api, "head", "head_is", min_id=1)["born"]
    for node in nodes:
        set_clock(node, 8 * DAY)

    def has_expired():
        put_map(api, {"changes": [{"data": "other"}]})
        return status(leader).get("outcome_floor", 0) > born
    wait_for("the outcomes of last week to expire", has_expired, every=0.1)
