"""The exceptions of the client. There is one class for each way in which a program can react to a failure."""
from __future__ import annotations

from typing import Any, Mapping, Optional, Tuple, Type

from .types import Write

__all__ = ["Error", "Refused", "UsageError", "TimedOut", "OutcomeOpen", "NoLeader", "Truncated", "Conflict"]


class Error(Exception):
    """The base class of all client errors. A failed write has not taken effect, unless the error is OutcomeOpen."""

    name: str                           # the error of the protocol, such as "E_NO_LEADER"
    detail: str                         # a sentence with advice
    write: Optional[Write]              # the id of the failed write, for outcome() or for a retry
    first_id: int                       # Truncated: the oldest change that is still in the log
    earliest_id: int                    # Truncated, for a read with `at`: the earliest point that is available
    checkpoint: Optional[Mapping[str, Any]]  # Truncated: describes a checkpoint to restart from, if one exists
    history: str                        # E_HISTORY: the id of the log's current history; a restore starts a new one
    parent: str                         # E_HISTORY: the history from which the current history was forked
    fork_id: int                        # E_HISTORY: the last change that is known to have survived, or 0
    unmet: int                          # Conflict: the number of the failed condition, counting from 1
    current: int                        # Conflict: newest change id of the condition's key, tag or prefix, or 0

    def __init__(self, name: str, detail: str, write: Optional[Write] = None,
                 reply: Optional[Mapping[str, Any]] = None) -> None:
        super().__init__("%s: %s" % (name, detail))
        more = reply or {}
        self.name, self.detail, self.write = name, detail, write
        self.first_id, self.checkpoint = more.get("first_id") or 0, more.get("checkpoint")
        self.history, self.parent = more.get("history") or "", more.get("parent") or ""
        self.fork_id, self.unmet = more.get("fork_id") or 0, more.get("unmet") or 0
        self.current, self.earliest_id = more.get("current") or 0, more.get("earliest_id") or 0

    def __reduce__(self) -> Tuple[Any, ...]:
        """Lets pickle and copy bypass __init__, which they would otherwise call with `args`."""
        return _restore, (type(self), self.args), self.__dict__


def _restore(kind: Type[Error], args: Tuple[Any, ...]) -> Error:
    error = kind.__new__(kind)
    error.args = args
    return error


class Refused(Error):
    """The cluster rejected the request, and a retry does not help. `name` says why."""


class UsageError(Error, ValueError):
    """An argument is wrong. Nothing was sent."""

    def __init__(self, detail: str, name: str = "E_BAD_REQUEST") -> None:
        super().__init__(name, detail)


class TimedOut(Error, TimeoutError):
    """No node completed the request in time. If it was a write, it has not taken effect and never will."""


class OutcomeOpen(Error):
    """The write may have taken effect, or may still do so. Call outcome(error.write) to find out."""


class NoLeader(Error):
    """The cluster had no leader until the request timed out. If it was a write, it has not taken effect."""


class Truncated(Error):
    """The requested changes were trimmed. The log now begins at `first_id`."""


class Conflict(Error):
    """A condition of the write does not hold, so nothing was written."""
