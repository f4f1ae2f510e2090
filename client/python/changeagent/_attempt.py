"""The retries of one request, and what is known about its outcome. Pure: time is an argument.

Every retry of a write uses the same write id. A rejection applies to one send, not to the write as a whole: while any
other send has no definite reply, the outcome is unknown ("open")."""
from __future__ import annotations

from typing import Any, Mapping, NamedTuple, Set

PAUSE_MS, PAUSE_MAX_MS = 20, 500
# How long to keep asking for the outcome of a write whose deadline passed without a reply. This allows for an election.
SETTLE_MS = 1000
# The maximum number of sends whose transfer progress can extend a request's timeout. Without this limit, a repeatedly
# interrupted transfer could postpone the timeout forever.
MOVING_SENDS_MAX = 5

READY, SENT, PAUSED, DONE, FAILED = "ready", "sent", "paused", "done", "failed"


class Refusal(NamedTuple):
    """The fields of a `failed` reply that control retries."""

    error: str
    retryable: bool = False
    # "none": this send had no effect. "open": the outcome is unknown. "final": no send of the write has taken effect
    # or ever will.
    outcome: str = "none"
    retry_after_ms: int = 0

    @classmethod
    def of(cls, reply: Mapping[str, Any]) -> Refusal:
        return cls(reply.get("error") or "E_BAD_MESSAGE", reply.get("retryable") or False,
                   reply.get("outcome") or "none", reply.get("retry_after_ms") or 0)


class Attempt:
    """The retry state of a request: READY to be sent, SENT and awaiting a reply until `due_ms`, PAUSED until `due_ms`,
    DONE or FAILED."""

    __slots__ = ("state", "is_write", "other_node", "same_node", "count", "deadline_ms", "due_ms", "end_ms",
                 "reply_ms", "unsettled", "stays_open", "error", "retryable", "outcome", "has_error", "pauses",
                 "renewal_ms", "moving_send", "moving_sends", "was_in_vain", "held_ms")

    def __init__(self, is_write: bool, now_ms: int, timeout_ms: int) -> None:
        self.state = READY
        self.is_write = is_write
        self.other_node = self.same_node = False  # where the next send should go
        self.count = 0                            # sends so far, numbered from 1
        self.deadline_ms, self.due_ms = now_ms + timeout_ms, 0
        self.end_ms = self.reply_ms = 0           # see set_end()
        self.unsettled: Set[int] = set()          # sends that were not refused
        self.stays_open = False                   # if set, the outcome stays unknown even if every send is rejected
        self.error, self.retryable, self.outcome = "", False, ""
        # True if `error` is still current, meaning that no send has timed out since the error was received.
        self.has_error = False
        self.pauses = 0
        # The timeout to restart whenever a transfer makes progress, or 0 if the timeout is fixed.
        self.renewal_ms = 0
        # The number of the last send whose transfer made progress, and the count of sends that made progress.
        self.moving_send, self.moving_sends = -1, 0
        self.was_in_vain = False                  # whether any send was rejected or timed out
        self.held_ms = 0                          # the last send may continue until this time, even past the deadline

    def is_open(self) -> bool:
        """Returns True for a write with an unknown outcome: it may have taken effect, or still may."""
        return self.is_write and (self.stays_open or bool(self.unsettled))

    def fail(self, error: str, retryable: bool, outcome: str) -> None:
        self.state, self.error, self.retryable, self.outcome = FAILED, error, retryable, outcome

    def _fail_as(self, error: str, retryable: bool) -> None:
        self.fail(error, retryable, "open" if self.is_open() else "none")

    def end(self, error: str) -> None:
        """Fails the request without further retries. This is used when the caller stops waiting, no node accepts the
        client, or no node supports the request."""
        if self.state not in (DONE, FAILED):
            self._fail_as("E_OPEN" if self.is_open() and error == "E_CLOSED" else error, error == "E_CLOSED")

    def set_end(self, end_ms: int, reply_ms: int) -> None:
        """Sets the time after which the write can no longer take effect. The reply may arrive up to `reply_ms` later.
        If there is still no reply SETTLE_MS after that, the write fails with an unknown outcome."""
        self.end_ms, self.reply_ms = end_ms, reply_ms
        self.renewal_ms = 0
        self.deadline_ms = min(self.deadline_ms, end_ms + reply_ms + SETTLE_MS)

    def sent(self, now_ms: int, patience_ms: int) -> None:
        """Records a send. For a write with a deadline, the send does not time out until shortly after that deadline.
        That way only one node gets the write, and if this node replies that the write did not take effect, the reply is
        conclusive."""
        self.state = SENT
        self.count, self.held_ms = self.count + 1, 0
        self.unsettled.add(self.count)
        self.other_node = self.same_node = False
        self.due_ms = self.end_ms + self.reply_ms if now_ms < self.end_ms else now_ms + patience_ms

    def progress(self, moved_ms: int, due_ms: int) -> None:
        """Records that bytes were transferred at `moved_ms`, and postpones the next retry until `due_ms`.

        Uploading a write again after a failed send does not restart the timeout, but the upload may finish as long as
        it makes progress."""
        if self.state == SENT:
            self.due_ms = max(self.due_ms, due_ms)
        if self.moving_send != self.count:
            self.moving_send, self.moving_sends = self.count, self.moving_sends + 1
        if not self.renewal_ms or self.moving_sends > MOVING_SENDS_MAX:
            return
        if self.is_write and self.was_in_vain:
            self.held_ms = max(self.held_ms, due_ms)
        else:
            self.deadline_ms = max(self.deadline_ms, moved_ms + self.renewal_ms, due_ms)

    def resume(self) -> None:
        """Goes back to waiting for the last send, which was overdue but is making progress again."""
        self.state, self.other_node = SENT, False

    def done(self) -> None:
        self.state = DONE

    def _pause_ms(self, asked_ms: int, jitter: int) -> int:
        own = min(PAUSE_MS << min(self.pauses, 5), PAUSE_MAX_MS)
        self.pauses += 1
        pause = asked_ms or own
        return pause + jitter % (pause // 4 + 1)

    def refused(self, send: int, refusal: Refusal, now_ms: int, jitter: int) -> None:
        """Records that a node rejected `send`. `jitter` is an arbitrary number that spreads out the retries of many
        clients."""
        if self.state in (DONE, FAILED):
            return
        if refusal.outcome == "open":
            self.stays_open = True
        else:
            self.unsettled.discard(send)
        self.error, self.retryable, self.has_error = refusal.error, refusal.retryable, True
        self.was_in_vain = True
        # If the node aborted the write at its deadline but another send may have taken effect, keep retrying: the next
        # reply decides the outcome.
        unsettled = refusal.error == "E_ABORTED" and refusal.outcome == "none" and self.is_open()
        if not refusal.retryable and not unsettled:
            if not self.is_write or refusal.outcome == "final":
                self.fail(refusal.error, False, refusal.outcome)
            else:
                self._fail_as(refusal.error, False)
        # Retry only if the rejected send is the last one; otherwise the last send may still succeed.
        elif send == self.count and self.state == SENT:
            self.state = PAUSED
            self.same_node = refusal.error == "E_QUOTA"  # the same node has reserved a time slot for the retry
            self.other_node = refusal.error not in ("E_BUSY", "E_QUOTA")
            self.due_ms = now_ms + (refusal.retry_after_ms if self.same_node
                                    else self._pause_ms(refusal.retry_after_ms, jitter))

    def again(self) -> None:
        """Schedules an immediate retry on the same node. The caller must know that no earlier send can take effect."""
        self.state, self.same_node = READY, True
        self.unsettled.clear()

    def lost(self) -> None:
        """Schedules an immediate retry on another node, because the connection of the last send was lost."""
        if self.state == SENT:
            self.state, self.other_node = READY, True

    def _limit_ms(self) -> int:
        return max(self.deadline_ms, self.held_ms) if self.state == SENT else self.deadline_ms

    def tick(self, now_ms: int) -> None:
        """Handles timeouts and the end of pauses."""
        if self.state in (DONE, FAILED):
            return
        if now_ms >= self._limit_ms():
            if self.is_open():
                self.fail("E_OPEN", True, "open")
            else:  # prefer a node's error, which is more informative than a timeout
                self.fail(self.error if self.has_error else "E_TIMEOUT",
                          self.retryable if self.has_error else True, "none")
        elif self.end_ms and now_ms >= self.end_ms and self.state != SENT and not self.is_open():
            self.fail("E_ABORTED", False, "none")
        elif self.state == SENT and now_ms >= self.due_ms:
            self.state, self.other_node, self.has_error = READY, True, False
            self.was_in_vain = True
        elif self.state == PAUSED and now_ms >= self.due_ms:
            self.state = READY

    def next_ms(self) -> int:
        """Returns the time at which tick() must be called next."""
        due = min(self.due_ms, self._limit_ms()) if self.state in (SENT, PAUSED) else self.deadline_ms
        return min(due, self.end_ms) if self.end_ms and self.state != SENT else due
