"""What a call can fail with. One class for each thing that a program can do about it."""
from __future__ import annotations

from typing import Any, Mapping, Optional, Tuple, Type

from .types import Write

__all__ = ["Error", "Refused", "UsageError", "TimedOut", "OutcomeOpen", "NoLeader", "Truncated", "Conflict"]


class Error(Exception):
    """The base of all others. A write that ended with any but OutcomeOpen was not done."""

    name: str                           # the error of the protocol, such as "E_NO_LEADER"
    detail: str                         # a sentence with advice
    write: Optional[Write]              # of a write: its identity, for outcome() or to send it again
    first_id: int                       # Truncated: the first change that is kept
    earliest_id: int                    # Truncated, of a read with `at`: the earliest point that is available
    checkpoint: Optional[Mapping[str, Any]]  # Truncated: where a copy of the state is, if the cluster has one
    history: str                        # E_HISTORY: the present history of the log,
    parent: str                         # the one that it continues,
    fork_id: int                        # and the last change that both have
    unmet: int                          # Conflict: which condition does not hold; 1 is the first
    current: int                        # Conflict: id of the newest change of its key, tag or prefix; 0: none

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
        """For pickle and copy, which by default call the class with `args`."""
        return _restore, (type(self), self.args), self.__dict__


def _restore(kind: Type[Error], args: Tuple[Any, ...]) -> Error:
    error = kind.__new__(kind)
    error.args = args
    return error


class Refused(Error):
    """The cluster does not do it, and a retry does not help. `name` says why."""


class UsageError(Error, ValueError):
    """An argument is wrong. Nothing was sent."""

    def __init__(self, detail: str, name: str = "E_BAD_REQUEST") -> None:
        super().__init__(name, detail)


class TimedOut(Error, TimeoutError):
    """No node did it in time. A write was not done, and will not be."""


class OutcomeOpen(Error):
    """It is not known whether the write was done, or still will be: ask outcome(error.write)."""


class NoLeader(Error):
    """The cluster had no leader for all that time. A write was not done."""


class Truncated(Error):
    """The changes asked for were removed from the log, which begins at `first_id`."""


class Conflict(Error):
    """A condition of the write does not hold. It was not done."""
