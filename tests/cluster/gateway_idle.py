"""A gateway that has not written for longer than the cluster keeps outcomes."""
import clocks
from gateway import Gateway
from harness import ask_until, put_map, status, wait_for, wait_leader


def test_gateway_that_was_idle_for_a_week_can_write(sandbox):
    nodes = clocks.cluster_with_clocks(sandbox)
    leader = wait_leader(nodes)
    api = leader.places()["api"]
    gateway = Gateway(sandbox, [leader])
    gateway.write({"data": "first"})
    born = ask_until(api, "head", "head_is", min_id=1)["born"]
    for node in nodes:
        clocks.set_clock(node, 8 * clocks.DAY)

    def has_expired():
        put_map(api, {"changes": [{"data": "other"}]})
        return status(leader).get("outcome_floor", 0) > born
    wait_for("the outcomes of last week to expire", 30, has_expired, every=0.1)
    gateway.write({"data": "second"})
