"""The gateway watches all members of the cluster, also those that are not among its endpoints."""
import select
import socket

from kit.commands import command, command_at
from kit.gateway import Gateway, Tenant, wait_nodes
from kit.harness import check, has_long_form, status, wait_for, wait_leader
from kit.members import id_of, make_node, member, row_of
from kit.nodes import cluster_and_leader


@has_long_form
def test_gateway_follows_members_that_come_and_go(sandbox):
    cluster, first = cluster_and_leader(sandbox, 1)
    gateway = Gateway(sandbox, [first])
    wait_nodes(gateway, "one member", lambda nodes: list(nodes) == ["n1"])
    remote = make_node(cluster, "remote", first, {"node": {"role": "replica"}})
    remote.start()
    wait_for("the replica", lambda: row_of(first, remote).get("state") == "replica", every=0.05)

    def change(*words):
        command(first, "member", *words)
    change("set", "remote", "api=" + remote.places()["api"])
    nodes = wait_nodes(gateway, "its reply", lambda nodes: nodes.get("remote", {}).get("role") == "replica")
    check(nodes["remote"]["endpoint"] == remote.places()["api"], "%r" % nodes)

    if sandbox.long:
        first.kill()
        wait_nodes(gateway, "only the replica", lambda nodes: not nodes["n1"]["up"] and nodes["remote"]["replied"])
        check(gateway.ask("GET", "/ready")[0] == 503, "/ready is about the endpoints, which serve the requests")
        first.start()
        wait_leader([first])
    remote.kill()
    change("set", "remote", "api=" + first.places()["api"].replace("127.0.0.1", "localhost"))
    nodes = wait_nodes(gateway, "the new address", lambda nodes: "localhost" in nodes["remote"]["endpoint"])
    check(not nodes["remote"]["replied"], "another node has replied for it: %r" % nodes)
    change("remove", "remote")
    wait_nodes(gateway, "its removal", lambda nodes: list(nodes) == ["n1"])


def test_gateway_without_a_key_leaves_encrypted_ports_alone(sandbox):
    tenant = Tenant(sandbox)
    node = wait_leader([tenant.node])
    with socket.create_server(("127.0.0.1", 0)) as port:
        address = "tcp://127.0.0.1:%d" % port.getsockname()[1]
        command(node, "member", "set", status(node)["node"], "api=" + address)
        gateway = Gateway(sandbox, [node])
        wait_nodes(gateway, "the node", lambda nodes: nodes.get("n1", {}).get("replied"))
        node.kill()  # its endpoint no longer stands for the member, so its address could be tried
        wait_nodes(gateway, "its end", lambda nodes: not nodes["n1"]["up"])
        check(not select.select([port], [], [], 0)[0], "the gateway has connected")


def test_a_gateway_whose_node_is_no_member_is_not_ready(sandbox):
    def codes(gateway):
        return [gateway.ask("GET", path)[0] for path in ("/ready", "/ready?write=1")]
    cluster, leader = cluster_and_leader(sandbox, 3)
    node = next(node for node in cluster.nodes if node is not leader)
    gateway = Gateway(sandbox, [node])
    wait_for("readiness", lambda: codes(gateway) == [200, 200])
    member([leader], "remove", id_of(node))
    wait_for("the removal", lambda: status(node)["role"] == "removed")
    check(not status(node).get("leader"), "a removed node names a leader")
    said = command_at([node], "doctor")[1]
    check("was removed" in said and "force-new-cluster" not in said, said)
    wait_for("the end of readiness", lambda: codes(gateway) == [503, 503])

    outsider = make_node(cluster, "outsider", node)
    node.kill()
    outsider.start()
    gateway = Gateway(sandbox, [outsider], name="second")
    wait_nodes(gateway, "its reply", lambda nodes: nodes.get("outsider", {}).get("replied"))
    check(codes(gateway) == [503, 503], "the gateway of a node that has not joined is ready")
