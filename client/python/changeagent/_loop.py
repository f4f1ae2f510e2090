"""Lets the threads of a program share the sockets of one client."""
from __future__ import annotations

import selectors
import socket
import threading
from typing import Callable, List, Optional

from ._engine import NEVER
from ._request import Reply, Request
from ._sockets import clock_ms


class Waiter:
    """A thread that waits for a reply, or for the next change."""

    __slots__ = ("ready", "lock")

    def __init__(self) -> None:
        self.ready = False
        # The thread sleeps on this lock while another thread polls the sockets.
        self.lock: Optional[threading.Lock] = None

    def rouse(self) -> None:
        if self.lock is not None and self.lock.locked():
            self.lock.release()


class Started(Waiter):
    """A request in flight. One thread waits for its reply."""

    __slots__ = ("request", "reply", "_loop")

    def __init__(self, request: Request, loop: Loop) -> None:
        self.ready, self.lock, self.request, self._loop = False, None, request, loop
        self.reply: Optional[Reply] = None
        request.done = self._done

    def _done(self, _: Request, reply: Optional[Reply]) -> None:
        self.reply = reply
        self._loop.notify(self)


class Loop:
    """Lets the threads of a program share the sockets. One waiting thread, the driver, polls the sockets for all
    threads, and hands that role over when its own wait ends. The library therefore needs no thread of its own, and a
    single-threaded program never switches threads.

    A signal handler may call wait() while its thread is already waiting. If that thread is the driver, the inner call
    polls the sockets in place of the interrupted call."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.is_entered: Callable[[], bool] = getattr(self.lock, "_is_owned")  # this thread holds the lock
        self._selector = selectors.DefaultSelector()
        self._wake_here, self._wake_there = socket.socketpair()
        self._wake_here.setblocking(False)
        self._wake_there.setblocking(False)
        self._selector.register(self._wake_here, selectors.EVENT_READ, self._woken)
        self._waiting: List[Waiter] = []
        self._driver: Optional[Waiter] = None
        self._driver_due_ms = self._driver_thread = 0
        self._closed = False

    def is_watched(self) -> bool:
        """Returns True if a thread is polling the sockets."""
        return self._driver is not None

    def watch(self, fd: int, ready: Callable[[], None]) -> None:
        self._selector.register(fd, selectors.EVENT_READ, ready)

    def unwatch(self, fd: int) -> None:
        if fd in self._selector.get_map():
            self._selector.unregister(fd)

    def _woken(self) -> None:
        try:
            while self._wake_here.recv(4096):
                pass
        except BlockingIOError:
            pass

    def _wake_driver(self) -> None:
        try:
            self._wake_there.send(b"x")
        except BlockingIOError:
            pass  # the buffer is full, so the driver will wake up anyway

    def notify(self, waiter: Waiter) -> None:
        """Marks the waiter as ready, and wakes its thread."""
        waiter.ready = True
        if waiter is self._driver:
            self._wake_driver()
        elif waiter.lock is not None:
            waiter.rouse()

    def wait(self, waiter: Waiter, due_ms: int, work: Callable[[], int]) -> None:
        """Waits until `waiter` is ready, or until `due_ms`. The caller holds the lock. `work` returns the time at which
        it must be called again."""
        outer = self._driver if self._driver is not None and self._driver_thread == threading.get_ident() else None
        try:
            while not waiter.ready and not self._closed and clock_ms() < due_ms:
                if self._driver is outer:
                    self._drive(waiter, min(due_ms, work()), work)
                else:
                    self._wait_for_driver(waiter, due_ms, work)
        except BaseException:  # a signal handler can raise between any two steps
            if not self.is_entered():
                self.lock.acquire()
            if self._driver is waiter:
                self._driver = outer
            if waiter in self._waiting:
                self._waiting.remove(waiter)
            raise
        finally:
            self._hand_over(outer is not None)

    def _wait_for_driver(self, waiter: Waiter, due_ms: int, work: Callable[[], int]) -> None:
        """Sends any pending requests, and then sleeps while another thread polls the sockets."""
        if min(work(), due_ms) < self._driver_due_ms:
            self._wake_driver()
        if waiter.ready:
            return
        sleep = waiter.lock = threading.Lock()
        sleep.acquire()
        self._waiting.append(waiter)
        self.lock.release()
        sleep.acquire(timeout=max(0, due_ms - clock_ms()) / 1000 if due_ms < NEVER else -1)
        self.lock.acquire()
        waiter.lock = None
        self._waiting.remove(waiter)

    def _hand_over(self, wake_driver: bool) -> None:
        """Makes sure that some thread polls the sockets. Waiters that are ready are skipped; they call this method
        themselves when they wake up. The newest waiter is chosen, because an older waiter's thread may be running a
        signal handler."""
        if self._driver is not None:
            if wake_driver:
                self._wake_driver()
        elif self._closed:
            self._close_now()
        else:
            for other in reversed(self._waiting):
                if not other.ready:
                    other.rouse()
                    return

    def _drive(self, waiter: Waiter, due_ms: int, work: Callable[[], int]) -> None:
        if waiter.ready:
            return
        self._driver_thread = threading.get_ident()
        outer, self._driver, self._driver_due_ms = self._driver, waiter, due_ms
        self.lock.release()
        events = self._selector.select(max(0, due_ms - clock_ms()) / 1000)
        self.lock.acquire()
        self._driver = outer
        if not self._closed:
            for key, _ in events:
                key.data()
            work()

    def rouse_all(self) -> None:
        """Makes every thread check again what it waits for."""
        for waiter in self._waiting:
            waiter.rouse()
        self._hand_over(True)

    def close(self) -> None:
        """Closes the loop. If a thread is polling the sockets, that thread closes the selector when its poll
        returns."""
        self._closed = True
        self.rouse_all()

    def _close_now(self) -> None:
        self._selector.close()
        self._wake_here.close()
        self._wake_there.close()
