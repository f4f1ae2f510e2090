"""What all routes under /v1/ share: tokens, parameters and errors; and the routes that describe the server."""
import json
import re
import socket

from kit.consul import Consul
from kit.gateway import Gateway, new_token, node_and_gateway, read_until, token_flags
from kit.harness import check, tool
from kit.nodes import one_node


def test_consul_routes_describe_the_server(sandbox):
    _, gateway = node_and_gateway(sandbox, "--consul-datacenter", "east")
    consul = Consul(gateway)
    gateway.write({"data": "a leader exists"})
    leader = consul.json("GET", "status/leader")
    check(re.fullmatch(r"127\.0\.0\.1:\d+", leader) and consul.json("GET", "status/peers") == [leader], leader)
    check(consul.json("GET", "catalog/datacenters") == ["east"], "the datacenters")
    agent = consul.json("GET", "agent/self")
    check(agent["Config"] == {"Datacenter": "east", "NodeName": socket.gethostname(), "Version": "1.15.0"}, str(agent))
    check(agent["Member"]["Addr"] == "127.0.0.1", str(agent))
    check(consul.json("GET", "status/leader?dc=east") == leader, "its own datacenter")
    consul.fails("GET", "kv/a?dc=dc1", 500, "No path to datacenter")
    pretty = consul.ask("GET", "agent/self?pretty").body.decode()
    check(pretty == json.dumps(agent, indent=4) + "\n", pretty)


def test_consul_catalog_accepts_a_node_but_no_service(sandbox):
    consul = Consul(node_and_gateway(sandbox)[1])
    node = {"node": "web1", "address": "127.0.0.1"}
    for more in {}, {"Service": None, "Check": None, "Checks": []}:
        check(consul.json("PUT", "catalog/register", {**node, **more}) is True, "the node was not accepted")
    for more in {"Service": {"Service": "web"}}, {"Check": {"Name": "disk"}}, {"Checks": [{"Name": "disk"}]}:
        consul.fails("PUT", "catalog/register", 501, "not supported", {**node, **more})
    consul.fails("PUT", "catalog/register", 500, "Must provide node", {})
    for body in "", "[]", '{"Node": 1}':
        consul.fails("PUT", "catalog/register", 400, "decode", body)


def test_consul_routes_report_no_leader_without_a_cluster(sandbox):
    consul = Consul(Gateway(sandbox, [], api="tcp://127.0.0.1:%d" % tool.free_ports(1)[0]))
    check(consul.json("GET", "status/leader") == "" and consul.json("GET", "status/peers") == [], "a leader")


def test_consul_routes_reject_bad_requests_in_plain_text(sandbox):
    _, gateway = node_and_gateway(sandbox)
    consul = Consul(gateway)
    for path in ("", "catalog/services", "health/service/web", "acl/tokens", "event/list", "agent/self/more", "kvs"):
        consul.fails("GET", path, 501, "serves only Consul's keys and locks")
    consul.fails("POST", "kv/a", 405, "method POST not allowed")
    for method, status in (("HEAD", 405), ("OPTIONS", 200)):
        reply = consul.ask(method, "kv/a")
        check((reply.status, reply.headers["Allow"]) == (status, "OPTIONS,GET,PUT,DELETE"), "%s: %r" % (method, reply))
    for path, clean in (("a//b%20c/./?raw", "/v1/kv/a/b%20c/?raw"), ("a/b/..", "/v1/kv/a"), ("../../../", "/")):
        reply = consul.ask("PUT", "kv/" + path, "not written")
        check((reply.status, reply.headers["Location"]) == (301, clean), "%s: %s" % (path, reply.headers))
    consul.fails("PUT", "txn?index=x", 400, "Invalid index", "[]")
    consul.json("PUT", "txn?index=x", '[{"KV":{"Verb":"delete","Key":"absent"}}] ignored')
    consul.fails("GET", "kv/a?index=x", 400, "Invalid index")
    consul.fails("GET", "kv/a?max_stale=%0A%FF", 400, "Invalid max_stale value")
    consul.fails("PUT", "kv/" + "k" * 1025, 400, "1024 bytes")
    consul.fails("GET", "kv/" + "k" * 9000, 414, "8192 bytes")
    consul.fails("GET", "kv/a", 403, "Permission denied", headers={"Host": "example.com"})
    for method, path in (("PUT", "kv/a"), ("DELETE", "kv/?recurse"), ("PUT", "txn"), ("PUT", "session/create")):
        for headers in ({"Origin": "https://example.com"}, {"Sec-Fetch-Site": "cross-site"}):
            consul.fails(method, path, 403, "another origin", headers=headers)
    for path, size in (("kv/a", 1 << 20), ("session/create", 1 << 20), ("txn", 6 << 20)):
        with socket.create_connection(("127.0.0.1", gateway.port), 20) as line:  # the body is never sent
            line.sendall(b"PUT /v1/%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n" % (path.encode(), size + 1))
            check(" 413 " in read_until(line, "is too large"), path)
    consul.fails("PUT", "kv/a", 413, "is too large", iter([bytes(1 << 20), b"x"]))
    check(gateway.json("GET", "/changes")["changes"] == [], "a rejected request has written something")
    check(not any(path.startswith("/v1/") for path in gateway.json("GET", "/openapi.json")["paths"]), "OpenAPI")


def test_consul_routes_take_a_token_in_three_ways(sandbox):
    header, line = new_token("app", "--read-keys", "app/")
    token = header["Authorization"].partition(" ")[2]
    gateway = Gateway(sandbox, [one_node(sandbox)], *token_flags(sandbox, line), "--log-level", "debug")
    consul = Consul(gateway)
    for query, headers in (("", header), ("", {"X-Consul-Token": token}), ("?token=", {"X-Consul-Token": "", **header}),
                           ("?token=" + token, {"X-Consul-Token": "unknown"})):
        check(consul.ask("GET", "agent/self" + query, None, headers).status == 200, "%s %r" % (query, headers))
    for query, headers in (("", {}), ("?token=unknown", header), ("", {"X-Consul-Token": "unknown", **header})):
        consul.fails("GET", "kv/app/a" + query, 403, "ACL not found", headers=headers)
    check(consul.ask("GET", "status/leader").status == 200, "the status needs no token")
    check(gateway.ask("GET", "/token", None, {"X-Consul-Token": token})[0] == 401, "the header counts outside of /v1/")
    consul.fails("GET", "kv/%s?token=%s" % ("k" * 9000, token), 414, "bytes")
    check(token not in gateway.said(), "the token is in the log")
