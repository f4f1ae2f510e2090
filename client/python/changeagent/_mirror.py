"""Mirrors: read-only mappings that a background thread keeps equal to the keys under a prefix.

A "state" is a consistent copy of these keys as of one change in the log. A mirror advances from one state to the
next."""
from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import inspect
import math
import os
import sys
import threading
import weakref
from types import TracebackType
from typing import (TYPE_CHECKING, Any, Callable, FrozenSet, ItemsView, Iterator, KeysView, List, Mapping, Optional,
                    Tuple, Type, TypeVar, Union, ValuesView)

from ._calls import check_consumer
from ._codec import KEY_BYTES_MAX, check_number, check_text, cursor_parse
from ._engine import NEVER, Engine
from ._options import Access
from ._report import Consumer
from ._session import Session
from ._sockets import clock_ms
from ._state import Snapshot, State
from ._updater import Abandoned, Callback, Origin, Updater, close_all
from .errors import Error, Refused, TimedOut, UsageError
from .types import Change

Path = Union[str, "os.PathLike[str]"]
C = TypeVar("C", bound=Callback)
M = TypeVar("M", bound="_Mirror")
READS = ("get", "__getitem__", "__contains__")
IN_CALLBACK = "wait_for: the mirror does not advance while on_change runs; wait in another %s"
POLL_S = 0.1  # the poll interval while a callback waits for its event loop


def _check_path(file: Any) -> str:
    if not isinstance(file, (str, os.PathLike)) or not os.fspath(file) or "\0" in os.fsdecode(file):
        raise UsageError("file: a path is expected, not %.60r" % (file,))
    if sys.platform == "win32":
        raise UsageError("file: the file of a mirror is not supported on Windows")
    return os.path.realpath(os.fsdecode(file))  # absolute, because the program may call chdir()


def _check_timeout(timeout: Any) -> Optional[float]:
    if timeout is not None and (not isinstance(timeout, (int, float)) or not timeout >= 0):
        raise UsageError("timeout: None or a number of seconds is expected, not %.60r" % (timeout,))
    return None if timeout is None else min(float(timeout), threading.TIMEOUT_MAX)


class _Mirror(Mapping[str, bytes]):
    """What Mirror and AsyncMirror have in common."""

    # The methods named in READS are instance attributes. Once there is a state, they are set to the methods of the
    # state's dictionary, so a read runs no Python code.
    __slots__ = ("_updater", "_state", "_engine", "__weakref__", *READS)

    if TYPE_CHECKING:
        def __getitem__(self, key: str) -> bytes: ...

    def __init__(self, updater: Updater, engine: Engine) -> None:
        self._updater, self._state, self._engine = updater, updater.state, engine
        for name in READS:
            setattr(self, name, self._first_read(name))
        weakref.finalize(self, setattr, updater, "is_stopped", True).atexit = False

    def _first_read(self, name: str) -> Any:
        updater, reference = self._updater, weakref.ref(self)

        def read(*arguments: Any) -> Any:
            method, mirror = getattr(_ready_state(updater).rows.values, name), reference()
            if mirror is not None and not updater.is_paused:
                setattr(mirror, name, method)
            return method(*arguments)
        return read

    def snapshot(self) -> Snapshot:
        """An immutable view of the current state, for reading several keys consistently. It copies nothing."""
        return _ready_state(self._updater).snapshot()

    def change(self, key: str) -> Optional[Change]:
        """The change that wrote the key, with its id, time, tags and headers. Returns None if the key is absent."""
        return self.snapshot().change(key)

    def __len__(self) -> int:
        return len(_ready_state(self._updater).rows.values)

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def keys(self) -> KeysView[str]:
        return self.snapshot().keys()

    def items(self) -> ItemsView[str, bytes]:
        return self.snapshot().items()

    def values(self) -> ValuesView[bytes]:
        return self.snapshot().values()

    @property
    def id(self) -> int:
        """The id of the change as of which the mirror equals the cluster's data. It is 0 before the first state."""
        return self._state.id

    @property
    def age(self) -> float:
        """The seconds since a node with a leader last confirmed the state, or infinity if none ever has."""
        return max(0.0, (clock_ms() - self._state.confirmed_ms) / 1000)

    @property
    def error(self) -> Optional[Error]:
        """Why the mirror is not being updated, or None."""
        return self._updater.reason()

    def _wrap(self, callback: Callback) -> Callback:
        if inspect.iscoroutinefunction(callback):
            raise UsageError("on_change: a coroutine function needs the mirror of an AsyncClient")
        return callback

    def on_change(self, callback: C, *, initial: bool = False) -> C:
        """Calls `callback(keys)` after each later state in which keys were written or deleted, with a frozenset of
        those keys. The next state is not published until the callback has returned. If the callback raises an
        exception, a mirror with a consumer name reports the failure to the cluster.

        With `initial`, the callback is first called with all keys, as soon as there is a state. Returns the callback,
        so this method can be used as a decorator."""
        if not callable(callback):
            raise UsageError("on_change: a function is expected, not %s" % type(callback).__name__)
        self._updater.add_callback(self._wrap(callback), initial)
        return callback

    def _plan_wait(self, id: int) -> Tuple[int, float]:
        """Returns the id that the mirror should actively poll for, and the earliest confirmation time that satisfies
        the wait.

        Ids from before a restore, or of another cluster, cannot be compared. If the client and the mirror have
        different cluster or history ids, either one may be out of date, so a node must confirm the state first."""
        check_number("id", id)
        cursor, engine = cursor_parse(self._state.cursor), self._engine
        if id and cursor and engine.history and (engine.cluster, engine.history) != (cursor.cluster, cursor.history):
            return NEVER, clock_ms()
        return id, -math.inf

    def _has_reached(self, id: int, confirmed_ms: float) -> bool:
        """Returns True if the state includes change `id` and was confirmed at `confirmed_ms` or later. Otherwise it
        raises the mirror's error if waiting cannot resolve that error."""
        error, state = self.error, self._state
        is_foreign = error is not None and error.name == "E_HISTORY"  # the mirror's ids belong to another cluster
        with State.lock:
            if state.cursor and state.id >= id and state.confirmed_ms >= confirmed_ms and not (id and is_foreign):
                return True
        if isinstance(error, (Refused, UsageError)):
            raise error
        return False

    def _fallback_s(self, seconds: Optional[float]) -> float:
        """Returns how long wait_ready() waits for the cluster before it falls back to the state loaded from the
        mirror's file. Returns 0 inside a callback, because the callback blocks the thread that would do the update."""
        left_s = 0 if self._updater.is_own_thread() else self._updater.fallback_s()
        return left_s if seconds is None else min(left_s, seconds)

    def _timed_out(self, id: int) -> TimedOut:
        what = "reach change %d" % id if self._state.cursor else "receive its first state"
        error = self.error
        return TimedOut("E_TIMEOUT", "the mirror did not %s in time%s" % (what, ": " + error.detail if error else ""))

    def __repr__(self) -> str:
        return "%s(%r, id=%d, keys=%d)" % (type(self).__name__, self._updater.prefix, self.id,
                                           len(self._state.rows.values))


def _ready_state(updater: Updater) -> State:
    updater.resume()
    if not updater.state.cursor:
        error = updater.reason()
        raise Error("E_NOT_READY", "the mirror of %r has no state yet; call wait_ready() first%s"
                    % (updater.prefix, " (%s)" % error if error else ""))
    return updater.state


class Mirror(_Mirror):
    """The keys under a prefix, with their values as bytes. Reads never use the network, and any thread may make them.
    Before the first state they raise Error with the name E_NOT_READY. The mirror continues in a child after fork()."""

    __slots__ = ()

    def wait_ready(self, timeout: Optional[float] = None) -> None:
        """Waits for the first state from the cluster. Raises TimedOut, or Refused if access is denied or the servers
        are too old. If a state was loaded from the mirror's file, this call waits for less than a second, and then
        falls back to the loaded state."""
        seconds, woken = self._fallback_s(_check_timeout(timeout)), threading.Event()
        if seconds > 0:
            try:
                self._updater.add_waiter(woken.set, 0)
                woken.wait(self._fallback_s(seconds))
            finally:
                self._updater.remove_waiter(woken.set)
        self.wait_for(0, timeout)

    def wait_for(self, id: int, timeout: Optional[float] = None) -> None:
        """Waits until the mirror includes the change with this id, such as the id that a put returned. Raises like
        wait_ready()."""
        seconds, woken = _check_timeout(timeout), threading.Event()
        hurry_id, confirmed_ms = self._plan_wait(id)
        if self._has_reached(id, confirmed_ms):
            return
        if self._updater.is_own_thread():
            raise UsageError(IN_CALLBACK % "thread")
        end_ms = None if seconds is None else clock_ms() + seconds * 1000
        try:
            self._updater.add_waiter(woken.set, hurry_id)
            while not self._has_reached(id, confirmed_ms):
                if not woken.wait(None if end_ms is None else (end_ms - clock_ms()) / 1000):
                    raise self._timed_out(id)
                woken.clear()
        finally:
            self._updater.remove_waiter(woken.set)

    def close(self) -> None:
        """Stops the updates, after writing the file and sending a pending report. The last state remains readable."""
        close_all([self._updater])

    def __enter__(self) -> Mirror:
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:
        self.close()


def _waker(woken: asyncio.Event) -> Callable[[], None]:
    """Returns a function with which another thread sets the event."""
    loop = asyncio.get_running_loop()

    def wake() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(woken.set)
    return wake


class AsyncMirror(_Mirror):
    """See Mirror. Reads are not awaited. A callback runs in the event loop that registered it, and may be a coroutine
    function."""

    __slots__ = ()

    def _wrap(self, callback: Callback) -> Callback:
        try:
            loop, pid, updater = asyncio.get_running_loop(), os.getpid(), self._updater
        except RuntimeError:
            raise UsageError("on_change: register the callback in the event loop that should run it") from None

        async def call(keys: FrozenSet[str]) -> None:
            updater.task = asyncio.current_task()
            result = callback(keys)
            if inspect.isawaitable(result):
                await result

        def call_in_loop(keys: FrozenSet[str]) -> None:
            if pid != os.getpid():  # the loop runs only in the parent
                return
            future = None if loop.is_closed() else asyncio.run_coroutine_threadsafe(call(keys), loop)
            while future is not None and not concurrent.futures.wait([future], POLL_S).done and not future.done():
                if updater.is_stopped or loop.is_closed():
                    future.cancel()
            if future is not None and not future.cancelled():
                return future.result()
            raise Abandoned() if updater.is_stopped else RuntimeError("its event loop has ended, or cancelled it")
        return call_in_loop

    async def wait_ready(self, timeout: Optional[float] = None) -> None:
        """See Mirror.wait_ready."""
        seconds, woken = self._fallback_s(_check_timeout(timeout)), asyncio.Event()
        if seconds > 0 and self._updater.task is not asyncio.current_task():
            wake = _waker(woken)
            try:
                self._updater.add_waiter(wake, 0)
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(woken.wait(), self._fallback_s(seconds))
            finally:
                self._updater.remove_waiter(wake)
        await self.wait_for(0, timeout)

    async def wait_for(self, id: int, timeout: Optional[float] = None) -> None:
        """See Mirror.wait_for."""
        seconds, woken = _check_timeout(timeout), asyncio.Event()
        hurry_id, confirmed_ms = self._plan_wait(id)
        if self._has_reached(id, confirmed_ms):
            return
        if self._updater.task is not None and self._updater.task is asyncio.current_task():
            raise UsageError(IN_CALLBACK % "task")
        wake = _waker(woken)

        async def reach() -> None:
            while not self._has_reached(id, confirmed_ms):
                await woken.wait()
                woken.clear()

        try:
            self._updater.add_waiter(wake, hurry_id)
            await asyncio.wait_for(reach(), seconds)
        except asyncio.TimeoutError:
            raise self._timed_out(id) from None
        finally:
            self._updater.remove_waiter(wake)

    async def close(self) -> None:
        """See Mirror.close. A callback that is still running is cancelled."""
        await close_soon([self._updater])

    async def __aenter__(self) -> AsyncMirror:
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                        trace: Optional[TracebackType]) -> None:
        await self.close()


async def close_soon(updaters: List[Updater]) -> None:
    """Closes the updaters in another thread, so that the event loop keeps running."""
    for updater in updaters:
        updater.is_stopped = not updater.is_refreshing()
    if updaters:
        await asyncio.get_running_loop().run_in_executor(None, close_all, updaters)


class Mirrors:
    """The mirrors of a client. A mirror runs until it or the client is closed, or until the program has dropped
    both."""

    def __init__(self, engine: Engine, access: Access, session: Optional[Session] = None) -> None:
        self._engine, self._access = engine, access
        self._session = None if session is None else weakref.ref(session)
        self._open: List[_Mirror] = []

    def open(self, kind: Type[M], prefix: Any, file: Any, consumer: Any, hold: Any) -> M:
        name, hold_s = check_consumer(consumer, hold)
        engine = self._engine
        endpoints = [] if engine.seeks_port else [node.endpoint for node in engine.nodes]
        origin = Origin(endpoints, engine.timeout_ms, engine.patience_ms, self._access, self._session)
        updater = Updater(origin, check_text("prefix", prefix, KEY_BYTES_MAX),
                          None if file is None else _check_path(file), Consumer(name, prefix, hold_s) if name else None)
        mirror = kind(updater, engine)
        updater.start()
        with State.lock:
            self._open = [mirror, *(other for other in self._open if not other._updater.is_stopped)]
        return mirror

    def updaters(self) -> List[Updater]:
        return [mirror._updater for mirror in self._open]
