"""A follower: reads the live stream of a node, reads pages to fill gaps, and moves to another node when its own is
silent. What is returned is decided in _rules.py. Pure, but for the stream that it is given."""
from __future__ import annotations

from typing import Any, Callable, Dict, List, NamedTuple, Optional, Protocol, Sequence

from . import _rules as rules
from ._codec import NO_HASH, Cursor, cursor_parse, cursor_print, decode_change, position_of
from ._engine import Engine
from ._nodes import ANSWERS
from ._place import Place
from ._replies import SENTENCES, decode
from ._request import Reply, Request
from .errors import Error, NoLeader, Refused, TimedOut, Truncated
from .types import Change

LIST_BYTES, LIST_LIMIT, BLOCK_MS = 1 << 20, 1000, 5000
STEP_MS, MOVE_MS = 50, 1000  # between two moves; before a silent node is left
LAG_MS = 50                  # between two requests to a node that lags


class Stream(Protocol):
    """A SUB socket. `open` connects it to the stream of this node, and to no other any more."""

    def open(self, slot: int, topics: Sequence[bytes]) -> None: ...
    def receive(self) -> Optional[Sequence[bytes]]: ...
    def close(self) -> None: ...


class Start(NamedTuple):
    """What to follow, and from where."""

    tags: Sequence[str] = ()
    all_tags: Sequence[str] = ()
    no_tags: Sequence[str] = ()
    since: int = 0
    cursor: str = ""
    now: bool = False
    consumer: str = ""  # the name under which the cluster keeps the place
    hold_s: int = 0


class Position:
    """What has been returned, as a cursor from which another follower can start."""

    def __init__(self, start: Start) -> None:
        cursor = cursor_parse(start.cursor) if start.cursor else None
        self.id = cursor.id if cursor else start.since
        self.hash = cursor.hash if cursor else NO_HASH if self.id == 0 and not start.now else b""  # empty: not known
        self.history = ""          # of the changes returned; empty: not known yet
        self.start = start.cursor  # sent until the first page has arrived

    def move(self, id: int, hash: bytes) -> None:
        self.id, self.hash = id, hash

    def move_to(self, next_cursor: str) -> None:
        """To the cursor of a page: beyond changes that do not match."""
        cursor = cursor_parse(next_cursor)
        if cursor and cursor.id > self.id and cursor.hash != NO_HASH:
            self.move(cursor.id, cursor.hash)

    def accepts(self, history: str) -> bool:
        """False: the log was replaced. Its changes must not be mixed with those returned before."""
        self.history = self.history or history
        return not history or history == self.history

    def print(self, engine: Engine) -> str:
        """Empty: it is not known yet."""
        history = self.history or engine.history
        if not self.hash or not engine.cluster or not history:
            return ""
        return cursor_print(Cursor(engine.cluster, history, self.id, self.hash))


class Follower:
    def __init__(self, engine: Engine, stream: Stream, start: Start, now_ms: int) -> None:
        self._engine, self._stream, self._start = engine, stream, start
        terms = [*start.tags, *start.all_tags, *start.no_tags]
        self._by_pages = bool(start.all_tags or start.no_tags) or any(tag.endswith("/*") for tag in terms)
        self._topics = [b"t" + tag.encode() + b"\0" for tag in start.tags] or [b"a"]
        self._slots = {topic: slot for slot, topic in enumerate(self._topics)}
        self.position = Position(start)
        self.rules = rules.Rules(0 if self._by_pages else len(self._topics), self.position.id, now_ms)
        self._from_now = start.now
        self._slot, self._tried = -1, len(engine.nodes) - 1  # of the stream; tried last
        self._moved_ms, self._pause_ms, self._ahead_due_ms = -MOVE_MS, 0, 0
        self._request: Optional[Request] = None
        self._page: Optional[Reply] = None
        self._rows: List[Dict[str, Any]] = []
        self._next_row = 0
        self._prefix = ""
        self._truncated: Optional[Error] = None  # ends it, if its topics have a change that was cut
        self.error: Optional[Error] = None       # that ended it
        self.wake: Callable[[], None] = lambda: None  # called when a reply has arrived
        self._place: Optional[Place] = None
        if start.consumer:
            self._place = Place(engine, start.consumer, start.hold_s, self._on_place, self._fail)

    # ---- the place of a consumer ----

    def _on_place(self, id: Optional[int]) -> None:
        self.wake()
        if id is not None:
            self._from_now, self.position.start = False, ""
            self.position.move(id, b"")
            self.rules = rules.Rules(self.rules.topics, id, self._engine.now_ms)

    def _fail(self, error: Error) -> None:
        self.error = error
        self.wake()

    def ack(self) -> None:
        """All that was returned is done."""
        if self._place is not None and self._place.is_known:
            self._place.done = max(self._place.done, self.position.id)

    def finish(self, now_ms: int) -> bool:
        """Before cancel(): False while the place is not sent yet."""
        return self._place is None or self._place.finish(self.position.history, now_ms)

    # ---- what was received ----

    def _deliver(self, row: Dict[str, Any]) -> Change:
        if not self._prefix:
            self._prefix = position_of(self._engine.cluster, self.position.history or self._engine.history)
        change = decode_change(row, self._prefix)
        self.position.id, self.position.hash = change.id, change.hash
        if change.id > self._engine.seen:
            self._engine.seen = change.id
        return change

    def _from_page(self, now_ms: int) -> Optional[Change]:
        page, rows = self._page, self._rows
        assert page is not None
        while self._next_row < len(rows):
            row = rows[self._next_row]
            self._next_row += 1
            if self.rules.row(row["id"]) == rules.DELIVER:
                return self._deliver(row)
        at_end = page.get("at_end") or False
        live = self.rules.page_end(page.get("scanned_to") or 0, at_end, now_ms)
        if not live and at_end:
            self._pause_ms = now_ms + LAG_MS  # it lags behind the node of the stream
        self.position.move_to(page.get("next") or "")
        self._page, self._rows = None, []
        return None

    def _from_stream(self, now_ms: int) -> Optional[Change]:
        while self._slot >= 0 and self.rules.state != rules.CATCHING_UP and self.error is None:
            frames = self._stream.receive()
            if frames is None:
                return None
            if len(frames) != 2:
                continue  # a welcome proves the connection, not the subscription
            message = decode(frames[1])
            if message is None:
                continue
            topic = self._slots.get(frames[0], -1)
            if message["verb"] == "progress":
                self._on_progress(topic, message, now_ms)
            elif message["verb"] == "event" and topic >= 0:
                verdict = self.rules.event(topic, message["id"], message.get("prev") or 0, now_ms)
                if verdict == rules.DELIVER:
                    return self._deliver(message)
                if verdict == rules.MISSED:
                    self.error = self._truncated
        return None

    def _on_progress(self, topic: int, message: Reply, now_ms: int) -> None:
        head, prev = message.get("head") or 0, message.get("prev") or 0
        if not self.position.accepts(message.get("history") or ""):
            self.error = Refused("E_HISTORY", SENTENCES["E_HISTORY"])
        elif topic < 0:
            self.rules.heartbeat(head, message.get("contact_ms") or 0, now_ms)
        elif self.rules.progress(topic, head, prev, now_ms) == rules.MISSED:
            self.error = self._truncated

    # ---- the node of the stream ----

    def _move_to(self, slot: int, now_ms: int) -> None:
        self._stream.close()
        self._slot, self._tried, self._moved_ms = -1, slot, now_ms
        if self._engine.nodes[slot].stream:
            self._stream.open(slot, [b"h", *self._topics])
            self._slot = slot
            self.rules.moved(now_ms)
        elif self.rules.state == rules.TRUNCATED:
            self.error = self._truncated  # no stream will tell
        else:
            self._by_pages = True
            self.rules.topics = 0

    def _should_move(self, now_ms: int) -> bool:
        if self._slot < 0:
            return now_ms >= self._moved_ms + STEP_MS
        if self._engine.nodes[self._slot].state != ANSWERS:
            return self.rules.state == rules.LIVE and now_ms >= self._moved_ms + STEP_MS
        return self.rules.is_silent(now_ms) and now_ms >= self._moved_ms + MOVE_MS

    def _find_node(self, now_ms: int) -> None:
        if not self._should_move(now_ms):
            return
        nodes = self._engine.nodes
        ring = [(self._tried + step) % len(nodes) for step in range(1, len(nodes) + 1)]
        slot = next((slot for slot in ring if nodes[slot].state == ANSWERS), -1)
        if slot < 0:
            return
        if self._slot >= 0:
            self._engine.log("follower leaves silent node", nodes[self._slot].endpoint)
        self._move_to(slot, now_ms)

    # ---- pages ----

    def _list_failed(self, error: Error, now_ms: int) -> None:
        """A follower ends only with errors that a retry cannot change."""
        self._pause_ms = now_ms + LAG_MS
        if isinstance(error, Truncated) and self._start.tags and not self._by_pages:
            # What was cut may all have been of other tags. A new subscription tells.
            self._truncated = error
            self.position.start = ""
            self.rules.truncated()
            self._stream.close()
            self._slot = -1
            return
        if error.name == "E_AHEAD":  # a node that lags refuses the position that another one has shown
            self._ahead_due_ms = self._ahead_due_ms or now_ms + self._engine.timeout_ms
            if now_ms < self._ahead_due_ms:
                return
        if not isinstance(error, (TimedOut, NoLeader)):
            self.error = error

    def _request_page(self, now_ms: int) -> None:
        block_ms = min(self._engine.timeout_ms // 2, BLOCK_MS) if self.rules.state == rules.LIVE else 0
        fields: Reply = {"verb": "list", "limit": LIST_LIMIT, "bytes": LIST_BYTES, "min_id": self.rules.target}
        if self.position.start:
            fields["cursor"] = self.position.start
        else:
            fields["since"] = self.rules.position
        for name, tags in (("tags", self._start.tags), ("all_tags", self._start.all_tags),
                           ("no_tags", self._start.no_tags)):
            if tags:
                fields[name] = list(tags)
        if self._by_pages:  # the node waits for a match; it must have a leader, or it would wait for ever
            fields.update(consistency="bounded", max_lag_ms=rules.CONTACT_MS, block_ms=block_ms)
        request = self._request = Request("list", fields, self._on_page)
        request.patience_ms = self._engine.patience_ms + (block_ms if self._by_pages else 0)
        request.preferred = self._slot
        self._engine.start(request, now_ms)

    def _on_page(self, request: Request, page: Optional[Reply]) -> None:
        if self._request is not request:
            return
        self._request = None
        self.wake()
        if page is None:
            assert request.error is not None
            self._list_failed(request.error, self._engine.now_ms)
            return
        cursor = cursor_parse(page.get("next") or "")
        if cursor and not self.position.accepts(cursor.history):
            self.error = Refused("E_HISTORY", SENTENCES["E_HISTORY"])
            return
        self._page, self._rows, self._next_row = page, page.get("changes") or [], 0
        self.position.start, self._ahead_due_ms = "", 0

    def _request_head(self, now_ms: int) -> None:
        self._request = Request("head", {"verb": "head", "min_id": self._engine.seen}, self._on_head)
        self._engine.start(self._request, now_ms)

    def _on_head(self, request: Request, head: Optional[Reply]) -> None:
        if self._request is not request:
            return
        self._request = None
        self.wake()
        if head is None:
            assert request.error is not None
            self._list_failed(request.error, self._engine.now_ms)
            return
        self._from_now = False
        self.rules.position = self.rules.target = head.get("id") or 0
        self.position.move(head.get("id") or 0, head.get("hash") or NO_HASH)

    # ---- the next change ----

    def next(self, now_ms: int) -> Optional[Change]:
        """None: nothing there yet. What ended it is raised, each time."""
        if self.error is not None:
            raise self.error
        if self._place is not None:
            self.ack()
            self._place.step(self.position.history, now_ms)
            if not self._place.is_known:
                return None
        change = self._from_page(now_ms) if self._page is not None else None
        if change is None and self._page is None:
            change = self._from_stream(now_ms)
        if change is not None or self._page is not None or self.error is not None:
            return change
        if not self._by_pages:
            self._find_node(now_ms)
        if self._request is None and now_ms >= self._pause_ms:
            if self._from_now:
                self._request_head(now_ms)
            elif self.rules.state == rules.CATCHING_UP or self._by_pages:
                self._request_page(now_ms)
        return None

    def is_waiting(self) -> bool:
        """Whether only a message or time leads on; else next() is worth another call at once."""
        return self._page is None and self.error is None

    def next_ms(self, now_ms: int) -> int:
        """When next() should be called again, if nothing arrives."""
        return now_ms + (STEP_MS if self.rules.state != rules.LIVE or self._slot < 0 else 10 * STEP_MS)

    def cancel(self) -> None:
        request, self._request = self._request, None
        if request is not None:
            self._engine.cancel(request)
        if self._place is not None:
            self._place.cancel()
        self._stream.close()
