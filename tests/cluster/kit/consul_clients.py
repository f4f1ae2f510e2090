"""Scenarios for Debian's Python client and npm's Node client for Consul, at a gateway or a real Consul."""
import os
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

from kit.commands import execute
from kit.harness import PATIENCE_S, TESTS, Failed, Skipped, check
from kit.shell import same


def python_library() -> Any:
    try:
        import consul
    except ImportError as error:
        raise Skipped("python3-consul is not installed") from error
    return consul


def check_raises(kind: type[Exception], text: str, call: Callable[[], object]) -> None:
    try:
        result = call()
    except kind as error:
        check(text in str(error), "%r does not say %r" % (error, text))
    else:
        raise Failed("%r instead of %s" % (result, kind.__name__))


def use_keys(kv: Any) -> None:
    name = "py/a b?#%+ü"
    same(kv.get(name)[1], None)
    same([kv.put(name, data, cas=0, flags=2**64 - 1) for data in (b"\0\xff", b"late")], [True, False])
    index, entry = kv.get(name, consistency="consistent")
    same((entry["Key"], entry["Value"], entry["Flags"]), (name, b"\0\xff", 2**64 - 1))
    same([kv.put(name, data, cas=index) for data in ("two", "late")], [True, False])
    same(kv.get(name)[1]["CreateIndex"], entry["CreateIndex"])

    kv.put("py/dir/empty", None)
    same([entry["Value"] for entry in kv.get("py", recurse=True, consistency="stale")[1]], [b"two", None])
    same(kv.get("py/", keys=True, separator="/")[1], [name, "py/dir/"])
    same([kv.delete(name, cas=index), kv.delete("py/", recurse=True)], [False, True])
    same(kv.get("py/", recurse=True)[1], None)


def elect_leaders(library: Any, port: int) -> None:
    client, waiter = (library.Consul(port=port) for _ in range(2))
    kv, session = client.kv, client.session
    first, second = session.create("first", ttl=60, lock_delay=0), session.create()
    same([kv.put("leader", holder, acquire=holder) for holder in (first, second)], [True, False])
    same(session.renew(first)["Name"], "first")
    same({row["ID"] for row in session.list()[1]}, {first, second})

    index, entry = kv.get("leader")
    same((entry["Session"], entry["LockIndex"]), (first, 1))
    with ThreadPoolExecutor() as pool:
        query = pool.submit(waiter.kv.get, "leader", index=index, wait="60s")
        session.destroy(first)
        same(query.result()[1].get("Session"), None)
    same(session.info(first)[1], None)
    check_raises(library.NotFound, first, lambda: session.renew(first))
    check_raises(library.ConsulException, "invalid session", lambda: kv.put("leader", "", acquire=first))
    same([kv.put("leader", "", acquire=second), kv.put("leader", "", release=second)], [True, True])
    same(kv.get("leader")[1]["LockIndex"], 2)
    session.destroy(second)


def run_python_client(port: int) -> None:
    library = python_library()
    client = library.Consul(port=port)
    same(client.catalog.datacenters(), ["dc1"])
    check(client.status.leader() in client.status.peers(), "the leader is not among the peers")
    use_keys(client.kv)
    elect_leaders(library, port)


def run_node_client(port: int) -> None:
    program = os.path.join(TESTS, "kit", "consul_clients.mjs")
    same(execute("node", program, str(port), code=0, timeout=PATIENCE_S).stdout, "passed\n")
