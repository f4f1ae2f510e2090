"""The place of a named consumer, which the cluster keeps. Pure: time is an argument.

It is read first, and sent at most once a second, and at the end. After a crash the changes since then come again."""
from __future__ import annotations

import os
from typing import Any, Callable, Dict, Optional

import msgpack

from ._engine import NEVER, Engine
from ._request import Reply, Request
from .errors import Error, NoLeader, TimedOut

SEND_MS, RETRY_MS = 1000, 200
FOR_EVER = ("E_UNSUPPORTED", "E_UNKNOWN_VERB", "E_DENIED", "E_LIMIT")  # the program must know if it is never stored


class Place:
    """`found` is called once, with the place; None: the consumer is new, and begins where the options say."""

    def __init__(self, engine: Engine, name: str, hold_s: int, found: Callable[[Optional[int]], None],
                 failed: Callable[[Error], None]) -> None:
        self._engine, self._name, self._hold_s, self._found, self._failed = engine, name, hold_s, found, failed
        self.is_known = False
        self.done = self._sent = 0  # all changes up to these ids
        self.request: Optional[Request] = None
        self._due_ms, self._renew_ms = 0, 0 if hold_s else NEVER

    def step(self, history: str, now_ms: int) -> None:
        """Reads the place, or sends it if that is due. `history` is that of the changes returned."""
        if self.request is not None or now_ms < self._due_ms:
            return
        if not self.is_known:
            # A node that lags may not have the last place yet, and then some changes would come again.
            self.request = Request("consumers", {"verb": "consumers", "consistency": "linearizable"}, self._on_read)
            self._engine.start(self.request, now_ms)
        elif self.done > self._sent or now_ms >= self._renew_ms:
            self.send(history, now_ms)

    def _on_read(self, request: Request, reply: Optional[Reply]) -> None:
        self.request = None
        if reply is None:
            self._due_ms = self._engine.now_ms + RETRY_MS
            if request.error is not None and not isinstance(request.error, (TimedOut, NoLeader)):
                self._failed(request.error)
            return
        rows = [row for row in reply.get("consumers") or () if isinstance(row, dict) and row.get("name") == self._name]
        self.is_known = True
        if rows:
            self.done = self._sent = rows[0].get("position") or 0
        self._found(self.done if rows else None)

    def finish(self, history: str, now_ms: int) -> bool:
        """At the end: sends what is left. True: nothing is."""
        if self.is_known and self.request is None and self.done > self._sent:
            self.send(history, now_ms)
        return not self.is_known or self.request is None

    def send(self, history: str, now_ms: int) -> None:
        self._due_ms = now_ms + SEND_MS
        history = history or self._engine.history
        if not history:
            return
        body: Dict[str, Any] = {"name": self._name, "position": self.done, "history": history}
        if self._hold_s:
            body["hold_s"] = self._hold_s
            self._renew_ms = now_ms + self._hold_s * 1000 // 3
        position, txid = self.done, os.urandom(16)

        def sent(request: Request, reply: Optional[Reply]) -> None:
            self.request = None
            if reply is not None:
                self._sent = max(self._sent, position)
            elif request.error is not None and request.error.name in FOR_EVER:
                self._failed(request.error)
            elif request.error is not None:
                self._engine.log("the place of a consumer is not stored:", request.error.detail)

        self.request = Request("put", {"verb": "put", "txid": txid, "born": self._engine.born, "consumer": True,
                                       "body": msgpack.packb(body)}, sent)
        self._engine.start(self.request, now_ms)

    def cancel(self) -> None:
        request, self.request = self.request, None
        if request is not None:
            self._engine.cancel(request)
