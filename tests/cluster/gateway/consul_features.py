"""Keys that are used through Consul's API are ordinary keys for sync, history, validators, rollback and publish."""
import http.client
import json
import os
import socket
from typing import Any

from kit.changes import deletion, keyed, write
from kit.commands import command
from kit.consul import Consul
from kit.files import write_files
from kit.gateway import (Gateway, Tenant, call, new_token, node_and_gateway, open_release, send, token_flags,
                         wait_consumers)
from kit.harness import Sandbox, check, tool, wait_for
from kit.nodes import wait_level
from kit.retention import trim_with_noise
from kit.shell import same
from kit.sync import Target
from kit.validators import StatusValidator, set_validator


def start(sandbox: Sandbox) -> tuple[tool.Node, Consul]:
    node, gateway = node_and_gateway(sandbox)
    return node, Consul(gateway)


def setting(key: str) -> dict[str, Any]:
    """The operation of a transaction that sets the key to `two`."""
    return {"KV": {"Verb": "set", "Key": key, "Value": "dHdv"}}


def start_query(consul: Consul, path: str, index: int) -> socket.socket:
    return send(consul.gateway, "/v1/%s&index=%d" % (path, index))


def finish_query(line: socket.socket) -> tuple[int, Any]:
    """Returns the index and the JSON of the reply."""
    with line:
        reply = http.client.HTTPResponse(line)
        reply.begin()
        check(reply.status in (200, 404), "the query got %d" % reply.status)
        return int(reply.headers["X-Consul-Index"]), json.loads(reply.read() or "null")


def publish(sandbox: Sandbox, node: tool.Node, name: str, files: dict[str, str]) -> None:
    command(node, "publish", str(write_files(os.path.join(sandbox.dir, name), files)), "app/", "--delete")


def test_consul_writes_reach_sync_and_can_be_rolled_back(sandbox: Sandbox) -> None:
    node, consul = start(sandbox)
    consul.put("app/a?flags=7", "one")
    consul.put("app/dir/b", "kept")
    first, point = consul.get("app/a"), consul.index("kv/app/?keys") - 1
    target = Target(sandbox, node, "live").start()
    target.wait_files({"a": b"one", "dir/b": b"kept"})

    consul.json("PUT", "txn", [setting("app/a"), {"KV": {"Verb": "delete-tree", "Key": "app/dir/"}}])
    target.wait_files({"a": b"two"})
    second = consul.get("app/a")

    command(node, "rollback", "app/", "--to", str(point), "--yes")
    target.wait_files({"a": b"one", "dir/b": b"kept"})
    restored = consul.get("app/a")
    same((restored["Value"], restored["Flags"]), (first["Value"], 7))
    check(restored["ModifyIndex"] > second["ModifyIndex"], "the index has not moved: %r" % restored)


def test_a_rollback_restores_no_consul_lock(sandbox: Sandbox) -> None:
    node, consul = start(sandbox)
    first, second = consul.session(), consul.session()
    consul.put("app/leader?acquire=" + first, "first")
    point = consul.get("app/leader")["ModifyIndex"] - 1
    consul.put("app/leader?release=" + first, "nobody")
    command(node, "rollback", "app/", "--to", str(point), "--yes")
    restored = consul.get("app/leader")
    same((restored["Value"], restored.get("Session")), (b"first", None))
    same(consul.put("app/leader?acquire=" + second, "second"), True)
    consul.json("PUT", "session/destroy/" + first)
    same(consul.get("app/leader")["Session"], second)


def test_history_names_the_writer_and_the_token_of_consul_writes(sandbox: Sandbox) -> None:
    tenant, rights = Tenant(sandbox), ("--read-keys", "app/", "--write-keys", "app/")
    tenant.run("authority", "sign", "ca", "client", "web", *rights)
    node = wait_level(tenant.node)
    (ann, bob), lines = zip(new_token("ann", *rights), new_token("bob", *rights))
    gateway = Gateway(sandbox, [], *tenant.flags, *token_flags(sandbox, *lines), api=tenant.api)
    Consul(gateway, ann).put("app/a", "one")
    Consul(gateway, bob).json("PUT", "txn", [setting("app/a")])
    Consul(gateway, ann).json("DELETE", "kv/app/a")

    versions = call(gateway, "GET", "/history?key=app/a", None, ann)["versions"]
    same([version["token"] for version in versions], ["ann", "bob", "ann"])
    history = command(node, "history", "app/a", "--authority", os.path.join(sandbox.dir, "ca"))
    check(sum("web" in line for line in history.splitlines()) == 3, history)


def test_validators_check_consul_writes(sandbox: Sandbox) -> None:
    node, consul = start(sandbox)
    write(node, keyed("tagged", "prices"))
    validator, session = StatusValidator(), consul.session()
    set_validator(node, "keys", url=validator.url, prefix="prices/", timeout_ms=3000)
    set_validator(node, "tags", url=validator.url, tag="prices", timeout_ms=3000)
    wait_for("the validator process", lambda: consul.ask("PUT", "kv/prices/7", "1").status == 200)

    validator.status = 422
    before = consul.json("GET", "kv/?recurse")
    for path in ("kv/prices/7", "kv/prices/7?acquire=" + session, "kv/tagged"):
        consul.fails("PUT", path, 400, "too cheap", "0")
    consul.fails("PUT", "txn", 400, "too cheap", [setting("other"), setting("prices/7")])
    for path in ("kv/prices/7", "kv/prices?recurse"):
        consul.fails("DELETE", path, 400, "too cheap")
    same(consul.json("GET", "kv/?recurse"), before)


def test_a_blocking_query_sees_a_publish_as_a_whole(sandbox: Sandbox) -> None:
    node, consul = start(sandbox)
    publish(sandbox, node, "first", {"a": "1", "gone": "1"})
    index = consul.index("kv/app/?recurse")
    query = start_query(consul, "kv/app/?recurse", index)
    wait_consumers(consul.gateway, 1)
    publish(sandbox, node, "second", {"a": "2", "new": "2"})
    later, entries = finish_query(query)
    same([(row["Key"], row["Value"]) for row in entries], [("app/a", "Mg=="), ("app/new", "Mg==")])
    check(later > index, "the index went from %d to %d" % (index, later))


def test_a_blocking_query_misses_no_deletion_across_a_trim(sandbox: Sandbox) -> None:
    node, consul = start(sandbox)
    consul.put("app/gone")
    consul.put("app/kept")
    indexes = {path: consul.index(path) for path in ("kv/app/?keys", "kv/app/gone?raw")}
    trim_with_noise(node, write(node, deletion("app/gone")))
    for client in (consul, Consul(Gateway(sandbox, [node], name="later"))):
        for (path, index), wanted in zip(indexes.items(), (["app/kept"], None)):
            later, found = finish_query(start_query(client, path, index))
            check(later > index and found == wanted, "%s after %d: %d %r" % (path, index, later, found))


def test_consul_clients_see_no_keys_of_releases_and_sessions(sandbox: Sandbox) -> None:
    def stored_keys() -> set[str]:
        return {json.loads(line)["key"] for line in command(node, "scan", "--all", "-o", "ndjson").splitlines()}
    node, consul = start(sandbox)
    consul.put("web/a?acquire=" + consul.session(), "old")
    open_release(sandbox, node, consul.gateway, "app/", {"a": "new", "b": "new"})
    hidden = stored_keys() - {"web/a"}
    check({".release", "_consul"} <= {key.partition("/")[0] for key in hidden}, "the keys are %r" % hidden)

    same(consul.json("GET", "kv/?keys"), ["web/a"])
    same(consul.json("GET", "kv/?keys&separator=/"), ["web/"])
    same([row["Value"] for row in consul.json("GET", "kv/?recurse")], ["b2xk"])
    results = consul.json("PUT", "txn", [{"KV": {"Verb": "get-tree", "Key": first}} for first in "._w"])["Results"]
    same([row["KV"]["Key"] for row in results], ["web/a"])
    for key in hidden:
        consul.json("PUT", "txn", [{"KV": {"Verb": "check-not-exists", "Key": key}}])
        consul.fails("PUT", "txn", 403, "reserved", [setting(key)])
        if "//" in key:  # such a path is redirected
            continue
        same(consul.get(key), None)
        check(consul.ask("PUT", "kv/" + key, "x").status in (400, 403), "%s can be written" % key)

    consul.json("DELETE", "kv/?recurse")
    same(stored_keys(), {key for key in hidden if not key.startswith("_consul/held/")})
