"""Decides whether a watch may accept data from a node with a different history id, which means that the node's log was
restored. Pure.

A single node that was restored by mistake looks like a restored cluster. So before a watch accepts a page of another
history, it asks the other endpoints for the head of the log, to see whether one of them still has the old history. The
read is linearizable, so only a node with a leader can answer it."""
from __future__ import annotations

from typing import Callable, List, Optional

from ._codec import cursor_parse
from ._engine import Engine
from ._nodes import FOREIGN
from ._request import Reply, Request

SURVEY_MS = 3000  # long enough for an election, or to reconnect
RESUME_HISTORY = slice(17, 25)


def history_of(fields: Reply) -> str:
    """Returns the history of the `cursor` or `resume` in a message, or an empty string if it has neither."""
    cursor = cursor_parse(fields.get("cursor") or "")
    return cursor.history if cursor else bytes(fields.get("resume") or b"")[RESUME_HISTORY][::-1].hex()


class Survey:
    """Holds back the `page` from engine.nodes[slot], while it looks for a node that still serves `history`."""

    def __init__(self, engine: Engine, history: str, page: Reply, slot: int, wake: Callable[[], None]) -> None:
        self._engine, self._history, self._wake = engine, history, wake
        self.page, self.slot = page, slot
        self.found = -1  # the slot of a node that still serves `history`, or -1
        self._pending: List[Request] = []
        for other, node in enumerate(engine.nodes):
            if other != slot and node.state != FOREIGN and not node.is_obsolete():
                self._ask(other)

    def _ask(self, slot: int) -> None:
        request = Request("head", {"verb": "head", "consistency": "linearizable"}, self._on_head)
        request.timeout_ms = request.patience_ms = SURVEY_MS
        request.is_call = False
        self._engine.start(request, self._engine.now_ms)
        # Pin the request to its node only after start(). Given a pinned request, start() would keep the node in
        # engine.nodes forever.
        request.preferred, request.pinned = slot, True
        self._pending.append(request)

    def _on_head(self, request: Request, head: Optional[Reply]) -> None:
        if head is not None and history_of(head) == self._history:
            self.found = request.preferred
        self._pending = [other for other in self._pending if other is not request]
        self._wake()

    def is_finished(self) -> bool:
        return self.found >= 0 or not self._pending

    def cancel(self) -> None:
        for request in self._pending:
            self._engine.cancel(request)
