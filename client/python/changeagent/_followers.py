"""The followers and watchers of a client, including those that the program has dropped without close()."""
from __future__ import annotations

import weakref
from collections import deque
from itertools import islice
from typing import Any, Callable, Deque, List, Optional, Protocol, Set, TypeVar

from ._codec import check_number
from ._consumer import Consumer
from ._engine import Engine
from ._follow import Follower, Start, Stream
from ._state_follow import StateFollower
from .errors import UsageError
from .types import Token

Event = TypeVar("Event", covariant=True)
T = TypeVar("T")


class Source(Protocol[Event]):
    """The interface through which Client and AsyncClient drive the state machine ("core") of a follower or a watcher.
    Follower in _follow.py documents the members."""

    is_stopped: bool
    undo: Any
    wake: Callable[[], None]

    def next(self, now_ms: int) -> Optional[Event]: ...
    def take_back(self) -> None: ...
    def is_waiting(self) -> bool: ...
    def next_ms(self, now_ms: int) -> int: ...
    def stop(self, now_ms: int, /) -> None: ...
    def is_finished(self) -> bool: ...
    def cancel(self) -> None: ...


class FollowerCore(Source[Event], Protocol):
    has_manual_ack: bool

    def more(self, now_ms: int) -> Optional[Event]: ...
    def cursor(self) -> str: ...
    def ack(self, now_ms: int, token: Optional[Token] = None) -> None: ...


def open_follower(engine: Engine, stream: Stream, start: Start, work: Callable[[], object],
                  now_ms: int) -> FollowerCore[Any]:
    if start.consumer:
        return Consumer(engine, stream, start, work)
    if start.checkpoint:
        return StateFollower(engine, stream, start, work, now_ms)
    return Follower(engine, stream, start, work, now_ms)


def batch_maker(core: FollowerCore[T], count: int) -> Callable[[T, int], List[T]]:
    """Validates a call of next_batch(). Returns the function that extends the first event to a batch. That function
    never waits, and leaves a reset or an error to the next call."""
    if not core.has_manual_ack:
        raise UsageError("next_batch: follow with a consumer and manual_ack=True")
    if check_number("count", count) == 0:
        raise UsageError("count: must be at least 1")
    return lambda first, now_ms: [first, *islice(iter(lambda: core.more(now_ms), None), count - 1)]


def _of_log(core: object) -> Optional[Follower]:
    if isinstance(core, (Consumer, StateFollower)):
        return core.log
    return core if isinstance(core, Follower) else None


def note_call(core: object, timed_out_ms: Optional[int], now_ms: int) -> None:
    """See PageQueue.note_call()."""
    log = _of_log(core)
    if log is not None:
        log.note_call(timed_out_ms, now_ms)


class Followers:
    """Tracks the followers of a client. The thread that frees a dropped follower must not touch the sockets, so the
    client's next work() stops that follower."""

    def __init__(self) -> None:
        self._cores: Set[Source[object]] = set()
        self._dropped: Deque[Source[object]] = deque()

    def add(self, follower: object, core: Source[object]) -> None:
        """Registers `core`, which is stopped after the program drops `follower`. `core` must not refer to `follower`,
        or the follower would never be freed."""
        self._cores = {core, *(other for other in self._cores if not other.is_finished())}
        weakref.finalize(follower, self._dropped.append, core).atexit = False

    def stop_dropped(self, now_ms: int) -> None:
        while self._dropped:
            self._dropped.popleft().stop(now_ms)

    def stop_all(self, now_ms: int) -> bool:
        """Stops all followers. Returns False while a consumer is still storing its last position."""
        for core in self._cores:
            core.stop(now_ms)
        return all(core.is_finished() for core in self._cores)

    def cancel_all(self) -> None:
        for core in self._cores:
            core.cancel()
