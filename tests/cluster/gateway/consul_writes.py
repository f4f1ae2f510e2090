"""PUT, DELETE and transactions under /v1/. The rules of each operation are tested in txn_ops_test.c."""
import base64
from concurrent.futures import ThreadPoolExecutor

from kit.consul import Consul
from kit.gateway import Gateway, gauge, new_token, node_and_gateway, token_flags
from kit.harness import Sandbox, check, wait_for
from kit.validators import Validator, set_validator


def op(verb: str, key: str, value: bytes = b"", **fields) -> dict:
    return {"KV": {"Verb": verb, "Key": key, "Value": base64.b64encode(value).decode(), **fields}}


def entries(consul: Consul, *ops: dict) -> list[dict]:
    return [result["KV"] for result in consul.json("PUT", "txn", list(ops))["Results"]]


def test_consul_writes_keep_metadata_and_report_their_indexes(sandbox: Sandbox) -> None:
    _, gateway = node_and_gateway(sandbox)
    consul = Consul(gateway)
    first = gateway.write({"key": "a", "tags": ["t"], "headers": {"own": "1"}, "data": 1})["_id"]
    check(not consul.put("a?cas=0", "x") and consul.put("a?flags=7&cas=%d" % (first + 1), "x"), "cas")
    check(consul.put("a?flags=7", "x"), "a write that changes nothing")
    version = gateway.json("GET", "/value?key=a")
    check((version["_id"], version["tags"], version["headers"]["own"]) == (first + 1, ["t"], "1"), str(version))

    written = entries(consul, op("set", "b", b"1"), op("set", "a", b"2"), op("get", "b"))
    read = consul.json("GET", "kv/?recurse")
    check([(each["Key"], each["CreateIndex"], each["ModifyIndex"]) for each in written[1::-1]] ==
          [(each["Key"], each["CreateIndex"], each["ModifyIndex"]) for each in read] ==
          [("a", first + 1, first + 4), ("b", first + 3, first + 3)], "%s %s" % (written, read))
    failed = consul.json("PUT", "txn", [op("delete", "a"), op("get", "none")], 409)
    check([error["OpIndex"] for error in failed["Errors"]] == [1] and entries(consul, op("get", "a")), str(failed))

    gateway.write({"key": "secret", "headers": {"changeagent-private": "true"}, "data": 1})
    check(consul.json("DELETE", "kv/secret") and consul.put("secret", "new"), "the key is created again")
    check(gateway.json("GET", "/value?key=secret")["headers"] == {"changeagent-private": "true"}, "it stays private")

    consul.fails("PUT", "kv/big", 413, "is too large", b"x" * (1 << 20) + b"x")
    consul.fails("PUT", "txn", 413, "is too large", [op("set", "big", b"x" * (1 << 20) + b"x")])
    check(len(entries(consul, op("set", "big", b"x" * (1 << 20)), op("get", "big"))[1]["Value"]) > 1 << 20, "1 MiB")
    consul.fails("PUT", "kv/_consul/alive/x", 403, "reserved")
    consul.fails("PUT", "kv/a?acquire=none", 500, "invalid session")
    consul.fails("PUT", "txn", 501, "not supported", [{"Node": {"Verb": "get"}}])


def test_consul_writes_that_are_read_together_keep_their_own_metadata(sandbox: Sandbox) -> None:
    _, gateway = node_and_gateway(sandbox)
    consul = Consul(gateway)
    kinds = ("new", "tagged", "deleted", "private")
    keys = ["%s/%d" % (kind, number) for number in range(25) for kind in kinds]
    gateway.write({"changes": [
        {"key": key, "tags": [key], "headers": {"changeagent-private": "true"} if "private" in key else {}, "data": 1}
        for key in keys if "new" not in key]})
    check(consul.json("DELETE", "kv/deleted/?recurse") and consul.json("DELETE", "kv/private/?recurse"), "deleted")
    with ThreadPoolExecutor(50) as pool:
        check(all(pool.map(lambda key: consul.put(key, key), keys)), "a write failed")
    for key in keys:
        version = gateway.json("GET", "/value?key=" + key)
        found = (version.get("tags", []), "changeagent-private" in version.get("headers", {}))
        check(found == ([key] if "tagged" in key else [], "private" in key), str(version))
    values = {each["Key"]: base64.b64decode(each["Value"]).decode() for each in consul.json("GET", "kv/?recurse")}
    check(values == {key: key for key in keys}, str(values))


def test_consul_deletes_a_tree_that_needs_several_puts(sandbox: Sandbox) -> None:
    _, gateway = node_and_gateway(sandbox)
    consul = Consul(gateway)
    for start in range(0, 2100, 700):
        gateway.write({"changes": [{"key": "t/%d" % number, "data": 1} for number in range(start, start + 700)]})
    gateway.write({"changes": [{"key": key, "data": 1} for key in ["_consul/x", *("u/%d" % n for n in range(150))]]})
    consul.fails("PUT", "txn", 413, "1024 changes", [op("delete-tree", "t/")])
    check(consul.json("DELETE", "kv/t/?recurse") and len(consul.json("GET", "kv/?keys")) == 150, "one tree")
    check(consul.json("DELETE", "kv/?recurse") and consul.json("GET", "kv/?keys") == [], "all keys")
    check(gateway.ask("GET", "/keys/_consul/x")[0] == 200, "a hidden key was deleted")


def test_consul_writers_at_two_gateways_lose_no_update(sandbox: Sandbox) -> None:
    node, gateway = node_and_gateway(sandbox)
    clients = [Consul(gateway), Consul(Gateway(sandbox, [node], name="other"))]
    entries(clients[0], op("set", "from", b"60"), op("set", "to", b"0"))

    def transfer(number: int) -> None:
        consul = clients[number % 2]
        check(consul.put("plain", str(number)), "a write without a condition failed")
        for _ in range(200):
            pair = entries(consul, op("get", "from"), op("get", "to"))
            amounts = [int(base64.b64decode(each["Value"])) for each in pair]
            check(sum(amounts) == 60, "a transaction saw two states: %s" % amounts)
            reply = consul.ask("PUT", "txn", [op("cas", each["Key"], b"%d" % (amount + step), Index=each["ModifyIndex"])
                                              for each, amount, step in zip(pair, amounts, (-1, 1))])
            check(reply.status in (200, 409), str(reply))
            if reply.status == 200:
                return
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(transfer, range(60)))
    check(base64.b64decode(entries(clients[1], op("get", "to"))[0]["Value"]) == b"60", "an update was lost")
    versions = gateway.json("GET", "/changes?key=plain&limit=1000")["changes"]
    check(len(versions) == 60, "%d versions" % len(versions))


def test_consul_writes_that_share_a_put_are_validated_one_by_one(sandbox: Sandbox) -> None:
    node, gateway = node_and_gateway(sandbox)
    consul, validator = Consul(gateway), Validator()
    set_validator(node, url=validator.url, prefix="price", timeout_ms=3000)

    def write(eur: int) -> int:
        return consul.ask("PUT", "kv/price", {"eur": eur}).status
    wait_for("the validator process", lambda: write(1) == 200)
    for prices in ([2, 3, 4, 5], [6, 7, -8, 9]):
        validator.gate.clear()
        asked = validator.asked
        with ThreadPoolExecutor(4) as pool:
            first = pool.submit(write, prices[0])
            wait_for("the first write", lambda asked=asked: validator.asked > asked)
            others = pool.map(write, prices[1:])
            wait_for("the other writes", lambda: gauge(gateway, "connections") == 5)
            validator.gate.set()
            statuses = [first.result(), *others]
        check(statuses == [200 if eur > 0 else 400 for eur in prices], str(statuses))
    versions = [change["data"]["eur"] for change in gateway.json("GET", "/changes?key=price")["changes"]]
    check(sorted(versions) == [1, 2, 3, 4, 5, 6, 7, 9], str(versions))


def test_consul_writes_need_permissions(sandbox: Sandbox) -> None:
    app, app_line = new_token("app", "--read-keys", "app/", "--write-keys", "app/")
    viewer, viewer_line = new_token("viewer", "--read-keys", "app/")
    _, gateway = node_and_gateway(sandbox, *token_flags(sandbox, app_line, viewer_line))
    writer, reader = Consul(gateway, app), Consul(gateway, viewer)
    check(writer.put("app/a", "1") and [each["Key"] for each in entries(reader, op("get-tree", "app"))] == ["app/a"],
          "its own keys")
    check(gateway.json("GET", "/value?key=app/a", None, app)["headers"] == {"http-client": "app"}, "the writer")
    for client, method, path, body in ((writer, "PUT", "kv/other", ""), (writer, "DELETE", "kv/app?recurse", None),
                                       (writer, "PUT", "txn", [op("set", "app/b"), op("check-not-exists", "other")]),
                                       (reader, "PUT", "kv/app/a", "1"), (reader, "DELETE", "kv/app/none", None)):
        client.fails(method, path, 403, "Permission denied", body)
    check(writer.json("DELETE", "kv/app/?recurse") and entries(reader, op("get-tree", "app/")) == [], "deleted")
