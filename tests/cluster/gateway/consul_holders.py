"""Locks as the commands that hold them see them: the real `consul lock`, and `changeagent lock`. `make consul-test`."""
import concurrent.futures
import time

from kit.commands import command
from kit.harness import PATIENCE_S, Sandbox, check, long_only, must_stay, wait_leader
from kit.lock_site import MACHINES, PREFIX, SERVERS, ConsulSite, Contender, GatewaySite, NativeSite
from kit.lock_writers import PrefixWriters
from kit.real_consul import enter_namespace


def compare_overlaps(sandbox: Sandbox, fault: str) -> None:
    enter_namespace()
    sites = [GatewaySite(sandbox), ConsulSite(sandbox), NativeSite(sandbox)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ours, consuls, native = pool.map(lambda site: site.overlap_s(fault), sites)
    sandbox.say("%s: two commands ran for %.1f s at gateways, %.1f s at Consul's agents, and %.1f s under "
                "changeagent lock" % (fault, ours, consuls, native))
    check(ours <= consuls, "the commands overlapped for longer than with Consul")
    check(native == 0, "the commands of changeagent lock overlapped")


@long_only
def test_holders_overlap_no_longer_than_with_consul_if_a_machine_is_cut_off(sandbox: Sandbox) -> None:
    compare_overlaps(sandbox, "cut off")


@long_only
def test_holders_overlap_no_longer_than_with_consul_if_a_node_loses_the_majority(sandbox: Sandbox) -> None:
    compare_overlaps(sandbox, "minority")


@long_only
def test_holders_overlap_no_longer_than_with_consul_if_a_gateway_is_paused(sandbox: Sandbox) -> None:
    compare_overlaps(sandbox, "paused")


def write_the_prefix(sandbox: Sandbox, site: NativeSite, may_abort: bool) -> None:
    for name, write in PrefixWriters(sandbox, site.nodes, PREFIX, may_abort).by_name.items():
        with site.lock_kept(name):
            write()


@long_only
def test_holders_of_consul_lock_outlast_the_writers_of_their_prefix(sandbox: Sandbox) -> None:
    enter_namespace()
    write_the_prefix(sandbox, GatewaySite(sandbox), may_abort=False)


@long_only
def test_holders_of_changeagent_lock_outlast_the_writers_of_their_prefix(sandbox: Sandbox) -> None:
    enter_namespace()
    write_the_prefix(sandbox, NativeSite(sandbox), may_abort=True)


@long_only
def test_holders_of_consul_lock_outlast_an_election(sandbox: Sandbox) -> None:
    enter_namespace()
    site = GatewaySite(sandbox)
    with site.lock_kept("an election"):
        site.cut_off(site.leader())
        time.sleep(50)  # longer than a session and its lock delay


@long_only
def test_holders_learn_of_a_loss_although_the_node_of_their_gateway_is_behind(sandbox: Sandbox) -> None:
    """The gateway reaches all nodes, so it has a leader, but it must stop following the node that has none."""
    enter_namespace()
    site = GatewaySite(sandbox)
    for node in site.nodes:
        holder = Contender(site, 0)
        holder.wait_running()
        site.network.part([node.name], [name for name in SERVERS if name != node.name])
        command(wait_leader([other for other in site.nodes if other is not node]), "delete", PREFIX + ".lock")
        holder.process.wait(PATIENCE_S)  # its blocking query would last 5 minutes
        site.network.heal()
        wait_leader(site.nodes)


def lose_the_validator(site: NativeSite) -> None:
    """While the validator of the lock is dead, the lock cannot pass on, even if its holder is cut off."""
    holder = Contender(site, 0)
    holder.wait_running()
    url = "http://%s:9000/" % site.network.address(MACHINES[0])  # it is lost together with that machine
    site.cut_off(MACHINES[0])
    site.operate("validator", "set", "dead", "--url", url, "--prefix", PREFIX)
    waiter = Contender(site, 1)
    must_stay(site.pause_s, lambda: not waiter.beats(), "the validator was bypassed")
    check(holder.has_exited(), "the holder has not noticed")
    site.operate("validator", "remove", "dead")
    waiter.wait_running()
    waiter.finish()


@long_only
def test_holders_take_over_when_a_dead_validator_is_removed(sandbox: Sandbox) -> None:
    enter_namespace()
    sites = [GatewaySite(sandbox), NativeSite(sandbox)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lose_the_validator, sites))
