"""The internal state of an asyncio client. The event loop refers to this session and not to the AsyncClient, so the
client can be freed as soon as the program drops it."""
from __future__ import annotations

import asyncio
import os
from typing import Optional

from ._context import check_descriptors
from ._engine import NEVER, Engine
from ._followers import Followers, Source
from ._options import Access
from ._request import Reply, Request
from ._sockets import Sockets, clock_ms
from .errors import UsageError

POLL_S = 0.002  # the poll interval while a consumer stores its last position


class AsyncSession:
    def __init__(self, engine: Engine, access: Access) -> None:
        self.engine, self.followers, self._access = engine, Followers(), access
        self._loop: Optional[asyncio.AbstractEventLoop] = None  # the event loop in which the client was first used
        self._sockets: Optional[Sockets] = None
        self._scheduled: Optional[asyncio.Handle] = None
        self._timer: Optional[asyncio.TimerHandle] = None
        self._timer_ms, self._closed, self._pid = NEVER, False, 0

    def check_open(self) -> None:
        if self._closed:
            raise UsageError("the client is closed", "E_CLOSED")

    def open(self) -> Sockets:
        self.check_open()
        loop = asyncio.get_running_loop()  # a child process never sees the running loop of its parent
        if self._sockets is None:
            check_descriptors(len(self.engine.nodes))
            self._sockets = Sockets(self.engine, self._access, self.work, loop.add_reader, loop.remove_reader)
            self._loop, self._pid = loop, os.getpid()
        if loop is not self._loop:
            raise UsageError("the client belongs to another event loop; create one client for each loop")
        return self._sockets

    def schedule(self) -> None:
        """Schedules work(), so that all requests started in one iteration of the event loop are sent together."""
        if self._scheduled is None and self._loop is not None:
            self._scheduled = self._loop.call_soon(self.work)

    def work(self) -> None:
        self._scheduled = None
        if self._closed or self._sockets is None or self._loop is None:
            return
        now = clock_ms()
        self.followers.stop_dropped(now)
        due = self._sockets.work(now)
        if due < self._timer_ms:
            if self._timer is not None:
                self._timer.cancel()
            self._timer_ms = due
            self._timer = self._loop.call_later(max(0, due - clock_ms()) / 1000, self._on_timer)

    def _on_timer(self) -> None:
        self._timer, self._timer_ms = None, NEVER
        self.work()

    async def ask(self, request: Request) -> Reply:
        self.open()
        assert self._loop is not None
        future: asyncio.Future[Reply] = self._loop.create_future()

        def done(request: Request, reply: Optional[Reply]) -> None:
            if future.done():
                return
            if request.error is not None:
                future.set_exception(request.error)
            else:
                future.set_result(reply or {})

        request.done = done
        self.engine.start(request, clock_ms())
        self.schedule()
        try:
            return await future
        except asyncio.CancelledError:
            self.engine.cancel(request)
            raise

    # ---- closing ----

    def _is_inherited(self) -> bool:
        """Returns True in a forked child, which shares the selector with its parent and must not touch it."""
        return self._pid not in (0, os.getpid())

    def _can_wait(self) -> bool:
        return not self._closed and asyncio.get_running_loop() is self._loop

    async def _poll(self) -> None:
        self.work()
        await asyncio.sleep(POLL_S)

    async def close_follower(self, core: Source[object]) -> None:
        """Stops a follower, and, if it is a named consumer, waits until it has stored its position in the cluster. If
        the calling task is cancelled, the position is still sent as long as the client stays open."""
        if not self._is_inherited():
            core.stop(clock_ms())
            while not core.is_finished() and self._can_wait():
                await self._poll()

    async def close(self) -> None:
        try:
            while self._can_wait() and not self.followers.stop_all(clock_ms()):
                await self._poll()
        finally:
            self.release()

    def release(self) -> None:
        """Closes without waiting for the cluster."""
        if self._closed or self._is_inherited():
            return
        self._closed = True
        self.followers.cancel_all()
        self.engine.close()
        for handle in (self._scheduled, self._timer):
            if handle is not None:
                handle.cancel()
        if self._sockets is not None:
            self._sockets.close()

    def release_soon(self) -> None:
        """Schedules release() in the event loop. It is called by a finalizer, which may run in any thread."""
        if self._loop is not None and not self._closed and not self._is_inherited():
            try:
                self._loop.call_soon_threadsafe(self.release)
            # The loop is closed. It cannot wake waiting tasks any more, so close only the sockets.
            except RuntimeError:
                assert self._sockets is not None
                self._sockets.context.close()
