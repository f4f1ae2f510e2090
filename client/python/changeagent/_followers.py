"""The followers of a client, including those that the program has dropped without close(), as `break` does."""
from __future__ import annotations

import weakref
from collections import deque
from typing import Deque, Set

from ._follow import Follower


class Followers:
    """The thread that frees a follower must not touch the sockets, so the client's next work stops it."""

    def __init__(self) -> None:
        self._cores: Set[Follower] = set()
        self._dropped: Deque[Follower] = deque()

    def add(self, follower: object, core: Follower) -> None:
        """`core` must not refer to `follower`."""
        others = [other for other in self._cores if not other.is_finished()]
        for other in others:
            core.succeed(other)
        self._cores = {core, *others}
        weakref.finalize(follower, self._dropped.append, core).atexit = False

    def stop_dropped(self, now_ms: int) -> None:
        while self._dropped:
            self._dropped.popleft().stop(now_ms)

    def stop_all(self, now_ms: int) -> bool:
        """Returns false while a consumer is still storing its last position."""
        for core in self._cores:
            core.stop(now_ms)
        return all(core.is_finished() for core in self._cores)

    def cancel_all(self) -> None:
        for core in self._cores:
            core.cancel()
