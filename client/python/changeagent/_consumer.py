"""A follower with a consumer name. It runs a follower of the log or of the state while this process has the name
(_seat.py), and a new one after each takeover. The caller passes in the current time."""
from __future__ import annotations

import copy
from typing import Callable, Optional, Union

from ._engine import Engine
from ._follow import ALL_FOREIGN, STEP_MS, Follower, Start, Stream
from ._seat import Seat
from ._state_follow import StateFollower
from .errors import Error, Refused
from .types import StateEvent, Token

STANDBY_MS = 250  # how soon a standby notices that its connection has ended


class Consumer:
    """See Follower for the meanings of the public members."""

    def __init__(self, engine: Engine, stream: Stream, start: Start, work: Callable[[], object]) -> None:
        self._engine, self._stream, self._start, self._work = engine, stream, start, work
        self.wake: Callable[[], None] = lambda: None
        self._seat = Seat(engine, start.consumer, work, lambda: self.wake(), bool(start.checkpoint))
        self._core: Union[Follower, StateFollower, None] = None
        self.undo: Union[Follower, StateFollower, None] = None
        self._error: Optional[Error] = None  # is raised when the name has been given up
        self._cluster_losses = engine.cluster_losses
        self.is_stopped, self.has_manual_ack = False, start.acks is not None

    @property
    def log(self) -> Optional[Follower]:
        return self._core.log if isinstance(self._core, StateFollower) else self._core

    def _step(self, now_ms: int) -> None:
        seat = self._seat
        seat.step(now_ms)
        if self._core is not None and seat.start_over():
            core, self._core = self._core, None
            core.cancel()
            if self._start.acks is not None:
                self._start.acks.restart()
            seat.step(now_ms)
        if seat.error is not None:
            raise seat.error
        if self._core is None and self._engine.cluster_losses != self._cluster_losses:
            raise Refused("E_HISTORY", ALL_FOREIGN)
        if self._core is None and seat.is_active and not self.is_stopped:
            args = self._engine, self._stream, self._start._replace(seat=seat), self._work, now_ms
            self._core = StateFollower(*args) if self._start.checkpoint else Follower(*args)
            self._core.wake = lambda: self.wake()

    def _flush(self, now_ms: int) -> None:
        if self.log is not None and self.log.place is not None:
            self.log.place.finish(now_ms)

    def next(self, now_ms: int) -> Optional[StateEvent]:
        if self._error is None:
            try:
                if now_ms >= self._seat.due_ms:
                    self._step(now_ms)
                core = self._core
                if core is None:
                    return None
                core.undo, self.undo = None, core
                return core.next(now_ms)
            except Error as error:
                self._error = copy.copy(error)
                self._seat.leave(lambda: self._flush(now_ms), now_ms)
        if self._seat.is_open():
            return None
        raise copy.copy(self._error)  # raise a copy: a traceback on the stored error would keep the client alive

    def more(self, now_ms: int) -> Optional[StateEvent]:
        return self._core.more(now_ms) if self._core is not None else None

    def take_back(self) -> None:
        if self.undo is not None:
            self.undo.take_back()
        self.undo = None

    def cursor(self) -> str:
        return self._core.cursor() if self._core is not None else ""

    def ack(self, now_ms: int, token: Optional[Token] = None) -> None:
        if self._core is not None:
            self._core.ack(now_ms, token)

    def is_waiting(self) -> bool:
        if self._error is not None:
            return self._seat.is_open()
        return self._core is None or self._core.is_waiting()

    def next_ms(self, now_ms: int) -> int:
        if self._core is None or self._error is not None:
            return now_ms + STANDBY_MS
        return self._core.next_ms(now_ms) if self._seat.may_deliver else now_ms + STEP_MS

    def stop(self, now_ms: int) -> None:
        core = self._core
        if self.is_stopped:
            return
        self.is_stopped = True
        self._seat.leave(lambda: None if core is None else core.stop(now_ms), now_ms)
        if core is not None and not core.is_stopped:
            core.cancel()
        self.wake()

    def is_finished(self) -> bool:
        return self.is_stopped and not self._seat.is_open()

    def cancel(self) -> None:
        self.is_stopped = True
        self._seat.cancel()
        if self._core is not None:
            self._core.cancel()
        self.wake()
