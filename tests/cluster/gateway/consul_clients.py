"""Debian's Python client and npm's Node client for Consul work with a gateway."""
from kit.consul_clients import check_raises, python_library, run_node_client, run_python_client
from kit.gateway import Gateway, new_token, node_and_gateway, token_flags
from kit.harness import Sandbox
from kit.node_library import need_node_tools
from kit.nodes import one_node
from kit.real_consul import enter_namespace
from kit.shell import same


def test_python_client_for_consul(sandbox: Sandbox) -> None:
    enter_namespace()
    run_python_client(node_and_gateway(sandbox)[1].port)


def test_python_client_for_consul_recognizes_our_errors(sandbox: Sandbox) -> None:
    enter_namespace()
    library = python_library()
    header, line = new_token("app", "--read-keys", "app/", "--write-keys", "app/")
    port = Gateway(sandbox, [one_node(sandbox)], *token_flags(sandbox, line)).port
    client = library.Consul(port=port, token=header["Authorization"].split()[1])
    same([client.kv.put("app/a", "one"), client.kv.get("app", keys=True)[1]], [True, ["app/a"]])
    check_raises(library.ACLPermissionDenied, "Permission denied", lambda: client.kv.put("other", "one"))
    check_raises(library.ACLPermissionDenied, "ACL not found", lambda: library.Consul(port=port).kv.get("app/a"))
    check_raises(library.ConsulException, "501", lambda: client.health.service("web"))


def test_node_client_for_consul(sandbox: Sandbox) -> None:
    need_node_tools()
    enter_namespace()
    run_node_client(node_and_gateway(sandbox)[1].port)
