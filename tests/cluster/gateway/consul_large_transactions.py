"""Transactions with as many operations as Consul allows."""
import base64
from typing import Any

from kit.consul import Consul
from kit.gateway import Gateway, new_token, token_flags
from kit.harness import Sandbox
from kit.nodes import one_node, wait_level
from kit.releases import LEVEL
from kit.shell import same

KEYS = ["app/%03d/" % number + "k" * 900 for number in range(128)]
VALUE = base64.b64encode(b"v" * 2000).decode()


def test_a_transaction_can_have_128_operations_of_any_verb(sandbox: Sandbox) -> None:
    def run(operations: list[dict[str, Any]], status: int = 200) -> Any:
        return consul.json("PUT", "txn", [{"KV": operation} for operation in operations], status)

    def each(verb: str, **fields: Any) -> list[dict[str, Any]]:
        return [{"Verb": verb, "Key": key, **fields} for key in KEYS]

    def with_indexes(verb: str) -> list[dict[str, Any]]:
        return [{"Verb": verb, "Key": row["Key"], "Index": row["ModifyIndex"]}
                for row in consul.json("GET", "kv/app/?recurse")]
    token, line = new_token("app", "--read-keys", "app/", "--write-keys", "app/")
    consul = Consul(Gateway(sandbox, [wait_level(one_node(sandbox), LEVEL)], *token_flags(sandbox, line)), token)
    session = consul.session()
    run(each("check-not-exists")[1:] + each("set")[:1])
    same(len(run(each("set", Value=VALUE))["Results"]), 128)
    same([row["KV"]["Value"] for row in run(each("get"))["Results"]], [VALUE] * 128)
    outdated = with_indexes("cas")
    run(outdated)
    same(len(run(outdated, 409)["Errors"]), 128)
    run(each("lock", Session=session))
    same([row["Session"] for row in consul.json("GET", "kv/app/?recurse")], [session] * 128)
    run(each("check-session", Session=session)[:1] + each("set", Value=VALUE)[1:])
    run(each("unlock", Session=session))
    for deletions in lambda: with_indexes("delete-cas"), lambda: each("delete"), lambda: each("delete-tree"):
        run(each("set"))
        run(deletions())
        same(consul.get("app/?recurse"), None)
    same(consul.ask("PUT", "txn", [{"KV": operation} for operation in each("set") + each("get")[:1]]).status, 413)
