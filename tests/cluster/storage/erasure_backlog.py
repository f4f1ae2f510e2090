"""Writers continue while an erasure rewrites state.db, and their changes wait in memory."""
import os
import pathlib
from typing import Any

from kit.commands import CHANGEAGENT, cli
from kit.credentials import start_keyed_nodes
from kit.disks import Filler, node_on_small_disk, verify, wait_for_flush
from kit.erasure import Values, leader_first, order, start_filled, start_with_faults, wait_finished
from kit.files import text_of
from kit.harness import Sandbox, check, has_long_form, log_of, long_only, status, wait_for
from kit.nodes import counter

BACKLOG_KEYS = 24000  # twice as many as may wait for an ordinary flush


def begin_slow_rewrite(sandbox: Sandbox, nodes: list[Any], values: Values,
                       fast: Any = None) -> tuple[list[Any], int, pathlib.Path]:
    """Orders an erasure. Each page of its rewrite takes more than a second, until the returned file is removed,
    except on the node `fast`."""
    slow = pathlib.Path(sandbox.dir, "slow")
    slow.touch()
    for number in range(12):  # more than the cache of SQLite
        values.put(nodes[0], {f"app/large{number}": 1000000})
    for node in nodes:
        node.stop()
    for node in nodes:
        start_with_faults(node, FAULT_DIR=os.path.join(node.data, "etilqs"), FAULT_CALL="write:1:HANG+",
                          FAULT_ARMED=str(slow) + (".never" if node is fast else ""))
    nodes = leader_first(nodes)
    ts = order(nodes[0])
    wait_for("the rewrites", lambda: all("event=erasure_rewrites" in log_of(node) for node in nodes), every=0.1)
    return nodes, ts, slow


def write_backlog(nodes: list[Any], values: Values, size: int = 40) -> None:
    flushes = [counter(node, "storage", "flushes") for node in nodes]
    for first in range(0, BACKLOG_KEYS, 500):
        values.put(nodes[0], {f"app/{number}": size for number in range(first, first + 500)})
    for node in nodes:
        values.check_current(node)
    check(flushes == [counter(node, "storage", "flushes") for node in nodes], "the rewrite has ended too early")


@long_only
def test_three_voters_accept_writes_during_their_rewrites(sandbox: Sandbox) -> None:
    nodes, values = start_filled(sandbox, 3)
    nodes, ts, slow = begin_slow_rewrite(sandbox, nodes, values)
    write_backlog(nodes, values)
    slow.unlink()
    wait_finished(nodes, ts)
    values.check_erased(*nodes)


@has_long_form
def test_a_backlog_survives_a_crash(sandbox: Sandbox) -> None:
    nodes, values = start_filled(sandbox, sandbox.times(1, 3))
    nodes, ts, _ = begin_slow_rewrite(sandbox, nodes, values)
    write_backlog(nodes, values)
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    wait_finished(nodes, ts)
    values.check_erased(*nodes)
    for node in nodes:
        node.stop()
        check(verify(node.data) == 0, f"{node.name} is corrupt")


def test_a_backlog_outlasts_a_full_disk(sandbox: Sandbox) -> None:
    node, = leader_first([node_on_small_disk(sandbox)])
    values, filler = Values().fill(node), Filler(node.data)
    _, ts, slow = begin_slow_rewrite(sandbox, [node], values)
    write_backlog([node], values)
    filler.fill()
    wait_for("the release of the ballast", lambda: "event=ballast_released" in log_of(node), every=0.1)
    filler.fill()  # the rewrite would fit into that space
    slow.unlink()
    wait_for("the rewrite to fail", lambda: "event=erasure_waits" in log_of(node), every=0.1)
    filler.free()
    wait_finished([node], ts)
    values.check_erased(node)
    check("event=keeper_failed" not in log_of(node), "storage has stopped")


@long_only
def test_the_wal_of_a_large_backlog_is_truncated(sandbox: Sandbox) -> None:
    (node,), values = start_filled(sandbox, 1)
    _, ts, slow = begin_slow_rewrite(sandbox, [node], values)
    write_backlog([node], values, size=6000)
    slow.unlink()
    wait_finished([node], ts)
    wait_for_flush(node)
    wait_for("a short WAL", lambda: os.path.getsize(node.data + "/state.db-wal") < 128 << 20, every=0.5, seconds=90)
    check(os.path.getsize(node.data + "/state.db") > 128 << 20, "the backlog was too small to show anything")


@long_only
def test_the_command_waits_while_the_erasure_advances_on_other_members_than_its_endpoint(sandbox: Sandbox) -> None:
    """With credentials, the command learns the addresses of the other members."""
    authority, nodes = start_keyed_nodes(sandbox, 3)
    cli("authority", "sign", authority.dir, "operator", "operator")
    nodes = leader_first(nodes)
    at_leader = ["-e", nodes[0].keyed.api, "--credentials", authority.file("operator")]
    for node in nodes:
        cli("member", "set", status(node)["node"], "api=" + node.keyed.api, *at_leader)
    values = Values().fill(nodes[0])
    _, _, slow = begin_slow_rewrite(sandbox, nodes, values, fast=nodes[0])
    job = sandbox.run([CHANGEAGENT, "cluster", "erase-history", "--yes", *at_leader],
                      stderr=(log := sandbox.dir + "/erase.log"))
    wait_for("the eighth notice about both members, after 160 s",
             lambda: job.poll() is not None or text_of(log).count("has not finished") >= 16, every=1, seconds=220)
    slow.unlink()
    check(job.wait(60) == 0, text_of(log))
    values.check_erased(*nodes)
