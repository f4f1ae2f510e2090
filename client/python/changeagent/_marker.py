"""Handles the marker key that exists while `changeagent publish --large` changes a prefix in several puts. Pure.

The marker's value is {} while the publisher has reserved the prefix but changed nothing. Once keys may have changed,
its field `base` has the id of the last complete state."""
from __future__ import annotations

import json
from typing import Optional

from ._state import State, Update
from .errors import Error

OVERDUE_MS = 60000


def base_of(marker: bytes) -> Optional[int]:
    """Returns the id of the last complete state that the marker names. Returns None if the marker has no valid `base`,
    which means that the publisher has not changed any key yet."""
    try:
        base = json.loads(marker)["base"]
    except (ValueError, TypeError, KeyError, RecursionError):
        return None
    return base if isinstance(base, int) and not isinstance(base, bool) and 0 <= base < 2 ** 64 else None


class MarkerHold:
    def __init__(self, prefix: str) -> None:
        self._prefix, self._key = prefix, prefix + "/incomplete"
        self._since_ms: Optional[int] = None
        self.base: Optional[int] = None     # the change id of the last complete state, if the marker has one
        self.error: Optional[Error] = None  # the error to report once the marker has existed for OVERDUE_MS

    def _find(self, state: State, update: Update) -> Optional[bytes]:
        key = self._key
        if not self._prefix.endswith("/"):
            return None
        is_replaced = update.is_reset or key in update.deleted or key in update.written.values
        return (update.written if is_replaced else state.rows).values.get(key)

    def holds(self, state: State, update: Update, now_ms: int) -> bool:
        """Returns True if `update` must not be applied to `state` yet, because a large publish is incomplete. Call it
        for every Synced event. A marker without `base` does not delay the update; the marker key is merely removed from
        the update."""
        marker = self._find(state, update)
        self.base = None if marker is None else base_of(marker)
        if self.base is None:
            if marker is not None:
                update.written.set(self._key, None, b"")
                update.deleted.add(self._key)
            self._since_ms = self.error = None
            return False
        if self._since_ms is None:
            self._since_ms = now_ms
        if self.error is None and now_ms >= self._since_ms + OVERDUE_MS:
            self.error = Error("E_INCOMPLETE", "a large publish has been incomplete for %d s; repeat it, or run "
                               "`changeagent rollback --large` for %s" % (OVERDUE_MS // 1000, self._prefix))
        return True
