"""One request of a client, as the engine keeps it."""
from __future__ import annotations

from typing import Any, Callable, Dict, FrozenSet, List, Optional, Tuple

from ._attempt import Attempt
from .errors import Error
from .types import Write

Reply = Dict[str, Any]
NO_SLOTS: FrozenSet[int] = frozenset()


def ignore(_: "Request", __: Optional[Reply]) -> None:
    pass


class Request:
    """`done` is called once, with the reply, or with None and `error` set."""

    __slots__ = ("verb", "fields", "done", "attempt", "patience_ms", "timeout_ms", "preferred", "pinned", "slot",
                 "numbers", "refusal", "error", "named", "deadline_ms", "reply_ms", "has_deadline", "queued",
                 "renewed", "is_plain", "start_ms", "sent_ms", "began", "too_old", "tried", "is_for_follower",
                 "is_call", "is_page", "is_pending", "was_slow", "overtaken_ms")

    def __init__(self, verb: str, fields: Reply,
                 done: Callable[["Request", Optional[Reply]], None] = ignore) -> None:
        self.verb, self.fields, self.done = verb, fields, done
        self.attempt: Attempt
        self.patience_ms = self.timeout_ms = 0   # 0: those of the client
        self.preferred, self.pinned = -1, False  # pinned: no other node may reply
        self.slot = -1                           # of the last send
        self.numbers: List[int] = []
        self.refusal: Optional[Reply] = None
        self.error: Optional[Error] = None
        self.named = False                       # the write may have been sent before, by another call
        self.began = 0                           # log time at the first send of such a write
        self.deadline_ms = self.reply_ms = 0
        self.has_deadline = self.queued = False
        self.renewed = False                     # it was denied, and tried again with another certificate
        self.is_plain = False                    # a put with all its fields, and with none of the settings above
        self.start_ms = self.sent_ms = 0         # the start of a plain put or a page's first send; the last send
        self.too_old: Tuple[int, ...] = ()       # slots of the nodes that do not support this request
        self.tried, self.is_for_follower = NO_SLOTS, False  # see _stale.py
        self.is_call = True                      # of the program, so a timeout that the program has set bounds it
        self.is_page = False                     # of a watch or a follower; the engine sets its `bytes`
        self.is_pending = False                  # the last send has no reply yet, and its connection still exists
        self.was_slow = False                    # the parts of its reply took long
        self.overtaken_ms = 0                    # when a later request was found answered; 0: none was

    def write(self) -> Write:
        """Of a put, or the one whose outcome is asked for."""
        return Write(self.fields["txid"], self.fields.get("born", 0))
