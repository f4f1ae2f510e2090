"""Stands in for thousands of machines in a staged release, over a few connections."""
import contextlib
import json
import os
import re
import subprocess
from collections.abc import Callable, Sequence
from typing import Any

import msgpack
import zmq
from kit.harness import PATIENCE_MS, ask_until, check, context, tool, wait_for
from kit.keys import expect, request

UNSWITCHED, SWITCHING, GONE, BACK = 1 << 9, 1 << 10, 1 << 13, 1 << 15  # see release_answer.h
WINDOW = 500  # reports in flight on one connection


class ScriptedMachines:
    """They are ready at each call, and pass each stage. Those in `leavers` go away when they are admitted."""

    def __init__(self, nodes: Sequence[tool.Node], prefix: str, names: Sequence[str]) -> None:
        self.node, self.endpoints = nodes[0], [node.places()["api"] for node in nodes]
        self.plan_key, self.lists_key = ".release/%s/plan" % prefix, ".release/%s/members/" % prefix
        self.names, self.answered = set(names), 0
        self.leavers: set[str] = set()
        self.members: set[str] = set()
        self.report(list(names), position=0)

    def report(self, names: Sequence[str], **fields: object) -> None:
        hello = ask_until(self.endpoints[0], "hello", "hello_is")
        fields.update(prefix=self.plan_key, history=hello["history"])
        todo, poller, room = list(range(len(names))), zmq.Poller(), {}
        with contextlib.ExitStack() as stack:
            for endpoint in self.endpoints:
                client = stack.enter_context(context.socket(zmq.DEALER))
                client.linger, room[client] = 0, WINDOW
                client.connect(endpoint)
                poller.register(client, zmq.POLLIN)
            while todo or min(room.values()) < WINDOW:
                for client in room:
                    while todo and room[client] > 0:
                        number, room[client] = todo.pop(), room[client] - 1
                        body = msgpack.packb(dict(fields, name=names[number] + ".release"))
                        client.send(msgpack.packb({"verb": "put", "req": number + 1, "consumer": True, "body": body,
                                                   "txid": os.urandom(16), "born": hello["born"]}))
                ready = poller.poll(PATIENCE_MS)
                check(ready, "no reply to a report for 60 s")
                for client, _ in ready:
                    with contextlib.suppress(zmq.Again):
                        while reply := msgpack.unpackb(client.recv(zmq.NOBLOCK)):
                            room[client] += 1
                            if "error" in reply:
                                check(reply.get("retryable"), reply)
                                todo.append(reply["req"] - 1)

    def read(self, key: str) -> dict[str, Any]:
        return dict(request(self.node, "get", key=key, consistency="linearizable").get("change") or {})

    def lists(self) -> list[dict[str, Any]]:
        """Returns the lists that are stored."""
        rows: list[dict[str, Any]] = []
        page = {"at_end": False}
        while not page["at_end"]:
            page = expect(self.node, "scan", prefix=self.lists_key, after=rows[-1]["key"] if rows else "", limit=1000,
                          consistency="linearizable")
            rows += page["changes"]
        return [json.loads(row["data"]) for row in rows]

    def admitted(self, ranges: str) -> set[str]:
        roles = "-" + "".join(role * int(count or 1) for role, count in re.findall(r".(.)(\d*)", ranges))
        return {name for stored in self.lists() for name, place in stored["places"].items()
                if roles[place:place + 1] == "a"} & self.names

    def answer(self) -> None:
        """Answers the stored plan, unless it has done so."""
        change = self.read(self.plan_key)
        if change.get("id", self.answered) == self.answered:
            return
        plan, self.answered = json.loads(change["data"]), change["id"]
        about = {"position": change["id"], "detail": plan["id"]}
        if plan["state"] == "calling":
            self.members = self.members if plan["stage"] > 0 else set()
            self.report(list(self.names - self.members), flags=UNSWITCHED, **about)
        elif plan["state"] == "running" and "extension2" in plan:
            admitted = self.admitted(plan["extension2"]["ranges"])
            self.report(list(admitted & self.leavers), flags=UNSWITCHED | GONE, **about)
            self.members = admitted - self.leavers
            self.report(list(self.members), flags=SWITCHING, **about)
        elif plan["state"] == "aborted":
            self.report(list(self.members), flags=SWITCHING | BACK, **about)

    def answer_until(self, is_over: Callable[[], object], seconds: float = 100) -> None:
        def turn() -> object:
            self.answer()
            return is_over()
        wait_for("the release", turn, every=0.02, seconds=seconds)

    def serve(self, publisher: subprocess.Popen[bytes]) -> subprocess.Popen[bytes]:
        self.answer_until(lambda: publisher.poll() is not None)
        return publisher
