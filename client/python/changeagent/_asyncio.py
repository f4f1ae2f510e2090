"""The client for asyncio. It watches the sockets itself, which is four times as fast as zmq.asyncio."""
from __future__ import annotations

import asyncio
import os
import weakref
from types import TracebackType
from typing import Any, AsyncIterator, Mapping, Optional, Sequence, Type, TypeVar, Union

from ._calls import (Call, Calls, Expects, Time, check_follow, check_query, check_seconds, first_page, next_page,
                     result_of)
from ._dropped import Dropped
from ._engine import NEVER, Engine
from ._follow import Follower as Core
from ._log import Log
from ._options import find_endpoints, find_keys, find_max_lag
from ._request import Reply, Request
from ._sockets import Sockets, Subscription, clock_ms
from .errors import Refused, UsageError
from .types import Change, Count, Head, Page, Result, Status, Write

T = TypeVar("T")
END_MS = 1000  # for the place of a consumer
YIELD_EVERY = 100  # changes of a follower, after which other tasks get their turn


class AsyncClient:
    """As Client, for one event loop: each call is awaited, and cancelling its task ends it at once. A put that was sent
    may still be done then: draw its `write` before, and ask for the outcome."""

    def __init__(self, *endpoints: str, timeout: float = 30.0, linearizable: bool = False,
                 max_lag: Optional[float] = None, server_key: Optional[str] = None, public_key: Optional[str] = None,
                 secret_key: Optional[str] = None, credentials: Union[str, "os.PathLike[str]", None] = None) -> None:
        self._engine = Engine(find_endpoints(endpoints), check_seconds("timeout", timeout, 86400), 1500, Log(clock_ms))
        self._keys = find_keys(self._engine, server_key, public_key, secret_key, credentials)
        self._credentials = credentials
        self._calls = Calls(self._engine, linearizable, find_max_lag(max_lag))
        self._loop: Optional[asyncio.AbstractEventLoop] = None  # that of the first call
        self._sockets: Optional[Sockets] = None
        self._followers: weakref.WeakSet[AsyncFollower] = weakref.WeakSet()
        self._dropped = Dropped()
        self._scheduled: Optional[asyncio.Handle] = None
        self._timer: Optional[asyncio.TimerHandle] = None
        self._timer_ms, self._closed = NEVER, False

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                        trace: Optional[TracebackType]) -> None:
        await self.close()

    async def close(self) -> None:
        """Ends all calls and followers, and leaves no socket."""
        if self._closed:
            return
        for follower in list(self._followers):
            await follower.close()
        if self._closed:
            return
        self._closed = True
        self._engine.close()
        for handle in (self._scheduled, self._timer):
            if handle is not None:
                handle.cancel()
        if self._sockets is not None:
            self._sockets.close()

    # ---- waiting ----

    def _open(self) -> Sockets:
        if self._closed:
            raise UsageError("the client is closed", "E_CLOSED")
        loop = asyncio.get_running_loop()
        if self._sockets is None:
            self._loop = loop
            self._sockets = Sockets(self._engine, self._keys, self._credentials, self._work, loop.add_reader,
                                    loop.remove_reader)
        if loop is not self._loop:
            raise UsageError("the client belongs to another event loop; make one for each")
        return self._sockets

    def _schedule(self) -> None:
        """What several tasks begin in one turn of the loop is sent together."""
        if self._scheduled is None and self._loop is not None:
            self._scheduled = self._loop.call_soon(self._work)

    def _work(self) -> None:
        self._scheduled = None
        if self._closed or self._sockets is None or self._loop is None:
            return
        self._dropped.end()
        self._sockets.work()
        due = self._engine.next_ms()
        if due < self._timer_ms:
            if self._timer is not None:
                self._timer.cancel()
            self._timer_ms = due
            self._timer = self._loop.call_later(max(0, due - clock_ms()) / 1000, self._on_timer)

    def _on_timer(self) -> None:
        self._timer, self._timer_ms = None, NEVER
        self._work()

    async def _ask(self, request: Request) -> Reply:
        self._open()
        future: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()

        def done(request: Request, reply: Optional[Reply]) -> None:
            if future.done():
                return
            if request.error is not None:
                future.set_exception(request.error)
            else:
                future.set_result(reply or {})

        request.done = done
        self._engine.start(request, clock_ms())
        self._schedule()
        try:
            return await future
        except asyncio.CancelledError:
            self._engine.cancel(request)
            raise

    async def _run(self, call: Call[T]) -> T:
        try:
            request = next(call)
            while True:
                try:
                    reply = await self._ask(request)
                except Refused as error:
                    request = call.throw(error)
                else:
                    request = call.send(reply)
        except StopIteration as result:
            value: T = result.value
            return value

    # ---- writing ----

    async def put(self, data: Union[bytes, str] = b"", key: Optional[str] = None, tags: Sequence[str] = (),
                  type: int = 0, ctype: str = "", headers: Optional[Mapping[str, str]] = None, expect: Expects = None,
                  deadline: Optional[float] = None, ack: str = "quorum", write: Optional[Write] = None) -> Result:
        """See Client.put."""
        return await self.put_many([Change(data, key, tags, type, ctype, headers)], expect, deadline, ack, write)

    async def put_many(self, changes: Sequence[Change], expect: Expects = None, deadline: Optional[float] = None,
                       ack: str = "quorum", write: Optional[Write] = None) -> Result:
        """See Client.put_many."""
        put = self._calls.put(changes, expect, deadline, ack, write)
        return result_of(put, await self._ask(put))

    async def delete(self, key: str, tags: Sequence[str] = (), expect: Expects = None) -> Result:
        """See Client.delete."""
        return await self.put_many([Change(key=key, tags=tags, delete=True)], expect)

    async def new_write(self) -> Write:
        """See Client.new_write."""
        return await self._run(self._calls.new_write())

    async def outcome(self, write: Write, abort: bool = False) -> Result:
        """See Client.outcome."""
        return await self._run(self._calls.outcome(write, abort))

    # ---- reading ----

    async def get(self, id: Optional[int] = None, *, key: Optional[str] = None) -> Optional[Change]:
        """See Client.get."""
        return await self._run(self._calls.get(id, key))

    def list(self, tags: Optional[Sequence[str]] = None, *, all_tags: Optional[Sequence[str]] = None,
             no_tags: Optional[Sequence[str]] = None, since: Optional[int] = None, cursor: Optional[str] = None,
             before: Optional[str] = None, until: Optional[int] = None, since_time: Optional[Time] = None,
             until_time: Optional[Time] = None, at_time: Optional[Time] = None, now: bool = False, last: bool = False,
             reverse: bool = False, latest: bool = False, headers_only: bool = False, limit: int = 0,
             block: Optional[float] = None) -> "AsyncChanges":
        """See Client.list; to be used with `async for`, or `await …page()`."""
        given = {name: value for name, value in locals().items() if name != "self"}
        return AsyncChanges(self, check_query(given))

    def scan(self, prefix: str = "", *, after: str = "", limit: int = 0) -> "AsyncChanges":
        """See Client.scan."""
        return AsyncChanges(self, check_query({"prefix": prefix, "after": after, "limit": limit}))

    async def count(self, tags: Optional[Sequence[str]] = None, *, all_tags: Optional[Sequence[str]] = None,
                    no_tags: Optional[Sequence[str]] = None, since: Optional[int] = None, until: Optional[int] = None,
                    since_time: Optional[Time] = None, until_time: Optional[Time] = None) -> Count:
        """See Client.count."""
        given = {name: value for name, value in locals().items() if name != "self"}
        return await self._run(self._calls.count(check_query(given)))

    async def head(self) -> Head:
        """See Client.head."""
        return await self._run(self._calls.head())

    async def status(self, endpoint: Optional[str] = None) -> Status:
        """See Client.status."""
        return await self._run(self._calls.status(endpoint))

    # ---- following ----

    def follow(self, tags: Optional[Sequence[str]] = None, *, all_tags: Optional[Sequence[str]] = None,
               no_tags: Optional[Sequence[str]] = None, since: Optional[int] = None, cursor: Optional[str] = None,
               now: bool = False, consumer: Optional[str] = None, hold: Optional[float] = None) -> "AsyncFollower":
        """See Client.follow; to be used with `async for`."""
        start = check_follow(consumer, hold, tags=tags, all_tags=all_tags, no_tags=no_tags, since=since, cursor=cursor,
                             now=now)
        stream = Subscription(self._open())
        core = Core(self._engine, stream, start, clock_ms())
        follower = AsyncFollower(self, core, stream)
        self._followers.add(follower)
        self._dropped.watch(follower, core)
        return follower


class AsyncChanges:
    """The changes that a query finds. They are read while you iterate."""

    def __init__(self, client: AsyncClient, fields: Mapping[str, Any]) -> None:
        self._client, self._fields = client, fields

    async def page(self) -> Page:
        """The first page, of `limit` changes or 100."""
        return await self._client._run(self._client._calls.page(self._fields))

    async def __aiter__(self) -> AsyncIterator[Change]:
        left = self._fields.get("limit") or 0
        fields: Optional[Mapping[str, Any]] = first_page(self._fields, left)
        while fields is not None:
            page = await self._client._run(self._client._calls.page(fields))
            for change in page.changes:
                yield change
            if left and len(page.changes) >= left:
                return
            left -= len(page.changes) if left else 0
            fields = next_page(first_page(fields, left), page)


class AsyncFollower:
    """See Follower. A cancelled task ends the wait for a change, not the follower: it goes on where it was."""

    def __init__(self, client: AsyncClient, core: Core, stream: Subscription) -> None:
        self._client, self._core, self._closed, self._given = client, core, False, 0
        self._wait: Optional[asyncio.Future[None]] = None
        this = weakref.ref(self)  # else it could not be dropped

        def wake() -> None:
            follower = this()
            if follower is not None:
                follower._wake()

        stream.wake = core.wake = wake

    @property
    def cursor(self) -> str:
        """See Follower.cursor."""
        return self._core.position.print(self._client._engine)

    def _wake(self) -> None:
        if self._wait is not None and not self._wait.done():
            self._wait.set_result(None)

    def __aiter__(self) -> "AsyncFollower":
        return self

    async def __anext__(self) -> Change:
        loop, core = asyncio.get_running_loop(), self._core
        while not self._closed:
            self._wait = loop.create_future()
            now = clock_ms()
            change = core.next(now)
            if change is not None:
                self._given += 1
                if self._given % YIELD_EVERY == 0:
                    await asyncio.sleep(0)
                return change
            if core.is_waiting():
                self._client._schedule()
                timer = loop.call_later((core.next_ms(now) - now) / 1000, self._wake)
                try:
                    await self._wait
                finally:
                    timer.cancel()
        raise StopAsyncIteration

    def ack(self) -> None:
        """See Follower.ack."""
        self._core.ack()

    async def close(self) -> None:
        """Ends it, also while a task waits for its next change. The place of a consumer is sent first."""
        if not self._closed:
            self._closed = True
            end = clock_ms() + END_MS
            while not self._core.finish(clock_ms()) and clock_ms() < end:
                self._client._schedule()
                await asyncio.sleep(0.005)
            self._core.cancel()
            self._wake()
            self._client._followers.discard(self)

    async def __aenter__(self) -> "AsyncFollower":
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                        trace: Optional[TracebackType]) -> None:
        await self.close()
