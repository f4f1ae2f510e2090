"""One machine whose clock is wrong: a follower, a gateway, or the one that runs a command."""
import json
import os
from unittest import mock

from kit.clocks import HOUR, SHIM, cluster_with_clocks, lead, set_clock
from kit.commands import CHANGEAGENT, command, execute
from kit.consumers import consumer_rows, report
from kit.files import write_file
from kit.gateway import Gateway, ids_of
from kit.harness import check, wait_for, wait_leader
from kit.keys import expect
from kit.nodes import one_node, wait_level
from kit.stalls import excused_if, repeated_if_disturbed


def shifted(sandbox, ahead):
    write_file(os.path.join(sandbox.dir, "clock"), str(ahead))
    return {"LD_PRELOAD": SHIM, "CLOCK_FILE": os.path.join(sandbox.dir, "clock")}


def run_shifted(sandbox, node, ahead, *words):
    return execute(CHANGEAGENT, "-e", node.places()["api"], *words, env=dict(os.environ, **shifted(sandbox, ahead)))


def reject_a_change(node):
    change = int(command(node, "put", "app/a", "1"))
    report(node, "edge.good", prefix="app/", position=change)
    report(node, "edge.bad", prefix="app/", position=0, failure="check failed", failed_at=change, expire_s=600)
    return str(change)


@repeated_if_disturbed
def test_a_follower_with_a_fast_clock_hides_no_machine(sandbox):
    leader, follower, _ = nodes = cluster_with_clocks(sandbox)
    lead(nodes, leader)
    wait_level(leader)
    set_clock(follower, HOUR)
    with excused_if(lambda: wait_leader(nodes) is not leader):  # as the leader, it would set the time of the log
        change = reject_a_change(leader)
        check(len(consumer_rows(follower)) == 2, "the follower hides a name that has not expired")
        done = run_shifted(sandbox, follower, 0, "rollout", change)
        check(done.returncode == 1 and "edge.bad" in done.stdout, repr(done))


def test_a_command_with_a_wrong_clock_uses_the_time_of_the_cluster(sandbox):
    node = one_node(sandbox)
    wait_level(node)
    change = reject_a_change(node)
    done = run_shifted(sandbox, node, 3 * HOUR, "rollout", change, "--seen-within", "2h")
    check(done.returncode == 1 and "edge.bad" in done.stdout, "--seen-within: %r" % done)
    done = run_shifted(sandbox, node, -HOUR, "rollout", "now")
    check(done.returncode == 1 and "edge.bad" in done.stdout, "now: %r" % done)
    for words in ("list", "--since-time", "-10m"), ("follow", "--since-time", "-10m", "--count", "1"):
        done = run_shifted(sandbox, node, HOUR, *words, "-o", "ndjson")
        check(json.loads(done.stdout.splitlines()[0])["id"] == int(change), repr(done))
    done = run_shifted(sandbox, node, HOUR, "diff", "app/", "--from", "-10m")
    check("app/a" in done.stdout, "diff: %r" % done)
    check(expect(node, "head")["id"] == int(change), "a change was written")


def test_a_gateway_with_a_wrong_clock_uses_the_time_of_the_cluster(sandbox):
    node = one_node(sandbox)
    command(node, "put", "app/a", "1")
    with mock.patch.dict(os.environ, shifted(sandbox, HOUR)):
        gateway = Gateway(sandbox, [node])
    wait_for("the change of the last ten minutes", lambda: ids_of(gateway.json("GET", "/changes?since-time=-10m")))
