"""A watch of a key prefix: requests pages of changes, and turns them into events. The nodes decide what a page
contains, and when a reset is needed. This module does no I/O and reads no clock; the caller passes in the time."""
from __future__ import annotations

import copy
from typing import Callable, List, Optional

from ._codec import decode_change
from ._encodings import DECODED_MAX, ENCODINGS
from ._engine import Engine
from ._follow import BLOCK_MS, LAG_MS
from ._nodes import ANSWERS
from ._replies import REPAIR_PAUSE_MS, REPAIRABLE
from ._request import Reply, Request
from ._survey import Survey, history_of
from .errors import Error, NoLeader, TimedOut
from .types import Reset, Synced, WatchEvent


class Watcher:
    """The state of one watch. The next page is requested when all events of the previous page have been returned."""

    def __init__(self, engine: Engine, prefix: str, cursor: str, page_size: int) -> None:
        self._engine, self._prefix, self._page_size = engine, prefix, page_size
        self._position: Reply = {"cursor": cursor}  # the fields that say where the next page begins
        self._block_ms = self._pause_ms = 0
        self._slot = -1  # the index of the node for the next request, or -1 for any node
        self._request: Optional[Request] = None
        self._survey: Optional[Survey] = None
        self._events: List[WatchEvent] = []
        self._next_event = 0
        self._was_denied = False            # the last request failed with E_DENIED
        self.error: Optional[Error] = None  # the error that ended the watch
        self.damage: Optional[Error] = None  # the last error, while waiting for corrupt data to be repaired
        self.wake: Callable[[], None] = lambda: None  # called when a reply has arrived
        self.is_stopped = False
        self.undo: Optional[int] = None     # the index of the event that next() returned last, for take_back()

    def _other_node(self, slot: int) -> int:
        nodes = self._engine.nodes
        ring = ((slot + step) % len(nodes) for step in range(1, len(nodes)))
        return next((other for other in ring if nodes[other].state == ANSWERS), slot)

    def _on_error(self, error: Error) -> None:
        self._slot, self._pause_ms = -1, self._engine.now_ms + LAG_MS
        if error.name == "E_DENIED" and self._engine.certificate and not self._was_denied:
            self._was_denied = True  # retry once: the credentials file may have been given a new key pair meanwhile
        elif error.name in REPAIRABLE:
            self.damage, self._pause_ms = error, self._engine.now_ms + REPAIR_PAUSE_MS
            self._engine.log("waiting for a repair:", str(error))
        elif isinstance(error, (TimedOut, NoLeader)):
            self._engine.log_wait("watch", error)
        else:
            self.error = error

    def _on_page(self, page: Reply, slot: int) -> None:
        events: List[WatchEvent] = [Reset()] if page.get("reset") else []
        events += [decode_change(row, "") for row in page.get("changes") or ()]
        position, is_stale = {"resume": page.get("resume") or b""}, bool(page.get("stale"))
        if page.get("synced"):
            synced = Synced(page.get("id") or 0, page.get("cursor") or "", is_stale)
            events.append(synced)
            position = {"cursor": synced.cursor}
            self._block_ms = min(self._engine.timeout_ms // 2, BLOCK_MS)
            self._pause_ms = self._engine.now_ms + LAG_MS if is_stale else 0
        self._slot, self._was_denied = self._other_node(slot) if is_stale else slot, False
        self._events, self._next_event, self._position = events, 0, position

    def _on_reply(self, request: Request, page: Optional[Reply]) -> None:
        if self._request is not request:
            return
        self._request = self.damage = None
        self.wake()
        history = history_of(self._position)
        if page is None:
            assert request.error is not None
            self._on_error(request.error)
        elif history and history != history_of(page):
            self._survey = Survey(self._engine, history, page, request.slot, self.wake)
        else:
            self._on_page(page, request.slot)

    def _finish_survey(self, survey: Survey) -> None:
        self._survey, engine = None, self._engine
        survey.cancel()
        if survey.found < 0:
            engine.seen = survey.page.get("id") or 0  # the log was replaced, so reads must not wait for its old ids
            self._on_page(survey.page, survey.slot)
            return
        engine.log("watch ignores a node with another history:", engine.nodes[survey.slot].endpoint)
        self._slot = engine.current = survey.found
        self._pause_ms = engine.now_ms + LAG_MS

    def _request_page(self, now_ms: int) -> None:
        request = Request("watch_keys", {"verb": "watch_keys", "prefix": self._prefix, "limit": self._page_size,
                                         "block_ms": self._block_ms, "encodings": ENCODINGS,
                                         "decoded_max": DECODED_MAX, **self._position}, self._on_reply)
        request.is_call, request.is_page = False, True
        request.patience_ms, request.preferred = self._engine.patience_ms + self._block_ms, self._slot
        self._engine.start(request, now_ms)
        self._request = request

    def next(self, now_ms: int) -> Optional[WatchEvent]:
        """Returns the next event, or None if there is no event yet. Once the watch has failed, every call raises its
        error."""
        if self._survey is not None and self._survey.is_finished():
            self._finish_survey(self._survey)
        if self._next_event < len(self._events):
            self.undo = self._next_event
            self._next_event += 1
            return self._events[self.undo]
        self.undo = None
        if self.error is not None:
            raise copy.copy(self.error)  # raise a copy: a traceback on self.error would keep the client alive
        if self._request is None and self._survey is None and now_ms >= self._pause_ms:
            self._request_page(now_ms)
        return None

    def take(self, now_ms: int) -> List[WatchEvent]:
        """Like next(), but returns all events that have arrived."""
        first = self.next(now_ms)
        if first is None:
            return []
        events, self._events = self._events[self._next_event - 1:], []
        self.undo = None
        return events

    def hurry(self, block_ms: int) -> None:
        """Makes the next Synced event arrive soon, even if no key under the prefix changes. A request that would wait
        longer than `block_ms` for a change is replaced with one that does not wait."""
        self._block_ms, request = min(self._block_ms, block_ms), self._request
        if (request is not None and request.fields["block_ms"] > block_ms and "cursor" in request.fields
                and self._engine.may_replace(request)):
            self._request, self._block_ms = None, 0
            self._engine.cancel(request)

    def take_back(self) -> None:
        """Makes next() return its last event again, because an exception kept the application from receiving it."""
        if self.undo is not None:
            self._next_event, self.undo = self.undo, None

    def is_waiting(self) -> bool:
        """Whether next() has nothing to return until a reply arrives or time passes."""
        has_verdict = self._survey is not None and self._survey.is_finished()
        return self._next_event >= len(self._events) and self.error is None and not has_verdict

    def next_ms(self, now_ms: int) -> int:
        """When next() should be called again, if nothing arrives."""
        awaits_reply = self._request is not None or (self._survey is not None and not self._survey.is_finished())
        return now_ms + BLOCK_MS if awaits_reply else max(now_ms, self._pause_ms)

    def stop(self, _: int) -> None:
        self.cancel()

    def is_finished(self) -> bool:
        return self.is_stopped

    def cancel(self) -> None:
        self.is_stopped = True
        request, self._request, self._events = self._request, None, []
        if request is not None:
            self._engine.cancel(request)
        survey, self._survey = self._survey, None
        if survey is not None:
            survey.cancel()
        self.wake()
