"""The rows of fleet.py for the number of names, and scripts that stand in for many named watchers."""
import contextlib
import os
from collections.abc import Callable, Sequence
from typing import Any

import msgpack
import zmq
from table import harness

PRESENCE = 1  # CA_REPORT_PRESENCE
WINDOW = 500  # requests in flight on one connection
Message = dict[str, Any]


def host_names(first: int, end: int, stem: str = "edge") -> list[str]:
    """Returns distinct names in a scattered order, as a fleet sends them."""
    return ["%s.host-%08x" % (stem, number * 2654435761 % 2**32) for number in range(first, end)]


def pipeline(endpoints: Sequence[str], count: int, request: Callable[[int, Message], Message]) -> None:
    """Sends request(0, hello) to request(count - 1, hello), spread over one connection to each endpoint, and repeats
    those that fail temporarily. `hello` has the history and a recent `born`."""
    hello = harness.ask_until(endpoints[0], "hello", "hello_is")
    todo, poller, room, repeats = list(range(count, 0, -1)), zmq.Poller(), {}, 0
    with contextlib.ExitStack() as stack:
        for endpoint in endpoints:
            client = stack.enter_context(harness.context.socket(zmq.DEALER))
            client.linger = 0
            client.connect(endpoint)
            poller.register(client, zmq.POLLIN)
            room[client] = WINDOW
        while todo or min(room.values()) < WINDOW:
            for client in room:
                while todo and room[client] > 0:
                    number = todo.pop()
                    client.send(msgpack.packb(dict(request(number - 1, hello), req=number)))
                    room[client] -= 1
            ready = poller.poll(60000)
            harness.check(ready, "no reply for 60 s")
            for client, _ in ready:
                with contextlib.suppress(zmq.Again):
                    while True:
                        reply = msgpack.unpackb(client.recv(zmq.NOBLOCK))
                        room[client] += 1
                        hello["born"] = max(hello["born"], reply.get("ts") or 0)
                        if "error" in reply:
                            repeats += 1
                            harness.check(reply.get("retryable") and repeats < 100000 + count, "%r" % reply)
                            todo.append(reply["req"])


def create_names(endpoints: Sequence[str], names: Sequence[str], prefix: str, position: int, **more: object) -> None:
    """Stores the report of a watcher of `prefix` for each name. `more` adds or replaces fields, such as `flags`."""
    def report(number: int, hello: Message) -> Message:
        body = {"name": names[number], "prefix": prefix, "position": position, "history": hello["history"],
                "flags": PRESENCE, **more}
        return {"verb": "put", "consumer": True, "txid": os.urandom(16), "born": hello["born"],
                "body": msgpack.packb(body)}
    pipeline(endpoints, len(names), report)


def send_heartbeats(endpoints: Sequence[str], names: Sequence[str], prefix: str) -> None:
    """Sends one heartbeat for each name, to one of the endpoints. A name is silent 30 s later."""
    pipeline(endpoints, len(names),
             lambda number, _: {"verb": "heartbeat", "consumer": names[number], "prefix": prefix, "process": 1})
