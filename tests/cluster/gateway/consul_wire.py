"""What all routes under /v1/ share: tokens, parameters and errors; and the routes that describe the server."""
import re

from kit.consul import Consul
from kit.gateway import node_and_gateway
from kit.harness import check


def test_consul_routes_describe_the_server(sandbox):
    _, gateway = node_and_gateway(sandbox, "--consul-datacenter", "east")
    consul = Consul(gateway)
    gateway.write({"data": "a leader exists"})
    leader = consul.json("GET", "status/leader")
    check(re.fullmatch(r"127\.0\.0\.1:\d+", leader) and consul.json("GET", "status/peers") == [leader], leader)
    check(consul.json("GET", "catalog/datacenters") == ["east"], "the datacenters")
    agent = consul.json("GET", "agent/self")
    check(agent["Config"] == {"Datacenter": "east", "NodeName": "changeagent", "Version": "1.15.0"}, str(agent))
    check(agent["Member"]["Addr"] == "127.0.0.1", str(agent))
    check(consul.json("GET", "status/leader?dc=east") == leader, "its own datacenter")
    consul.fails("GET", "kv/a?dc=dc1", 500, "No path to datacenter")
