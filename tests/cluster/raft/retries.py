"""A large write that is sent again does not enter the log again, and keeps its position among other writes."""
import os
from typing import Any

import msgpack
import zmq
from kit.harness import PATIENCE_MS, Sandbox, ask_until, context, wait_for
from kit.nodes import counter, leader_and_others
from kit.shell import same


def body_of(size: int) -> bytes:
    return msgpack.packb({"changes": [{"data": bytes(size)}]})


def start(sandbox: Sandbox) -> tuple[Any, str, int]:
    node, _ = leader_and_others(sandbox, 1)
    api = node.places()["api"]
    return node, api, ask_until(api, "hello", "hello_is")["born"]


def count_proposals(node: Any) -> int:
    """A stalled node does not reply in time, or replies without the counter."""
    return int(wait_for("a proposal to be counted", lambda: counter(node, "consensus", "proposals")))


def test_a_large_retry_is_answered_without_another_entry(sandbox: Sandbox) -> None:
    node, api, born = start(sandbox)
    put = {"txid": os.urandom(16), "born": born, "body": body_of(5000)}
    first = ask_until(api, "put", "put_done", attempt=2, **put)  # as if the first attempt had been lost
    proposals = count_proposals(node)
    again = ask_until(api, "put", "put_done", attempt=3, **put)
    same((again["id"], again["hash"]), (first["id"], first["hash"]))
    same(count_proposals(node), proposals)


def test_no_put_passes_a_large_retry(sandbox: Sandbox) -> None:
    _, api, born = start(sandbox)
    ask_until(api, "put", "put_done", txid=os.urandom(16), born=born, attempt=1, body=body_of(1))
    puts = [msgpack.packb({"verb": "put", "req": number + 1, "txid": os.urandom(16), "born": born, "attempt": 2,
                           "body": body_of(size)}) for number, size in enumerate((5000, 1, 5000, 5000))]
    with context.socket(zmq.DEALER) as socket:
        socket.linger, socket.rcvtimeo = 0, PATIENCE_MS
        socket.connect(api)
        socket.send(msgpack.packb({"verb": "batch", "requests": puts}))
        replies = [msgpack.unpackb(socket.recv()) for _ in puts]
    same(sorted((reply["req"], reply.get("id")) for reply in replies), [(1, 2), (2, 3), (3, 4), (4, 5)])
