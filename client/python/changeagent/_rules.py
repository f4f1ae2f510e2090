"""Which changes a follower returns, and when it must read the log. Pure: time is an argument.

All matching changes up to `position` have been returned. Each event of the live stream contains the id of the one
before it on its topic. If that is above `position`, something was lost, and the follower catches up by reading pages.
A lost change of one topic does not show on another: with several topics an event is only a signal that there is
something to read. Where the log was cut behind `position`, the first progress of a new subscription to each topic
shows whether a change of it was missed."""
from __future__ import annotations

from typing import Set

SILENCE_MS, CONTACT_MS, QUIET_MS = 2000, 5000, 10000
CATCHING_UP, LIVE, TRUNCATED = "catching up", "live", "truncated"
IGNORE, DELIVER, GAP, MISSED = "ignore", "deliver", "gap", "missed"


class Rules:
    """MISSED means: it was cut from the log before it was returned. That is the end."""

    __slots__ = ("state", "topics", "joined", "position", "target", "proven", "quiet_ms", "join_due_ms", "heard_ms",
                 "contact_ms", "gaps")

    def __init__(self, topics: int, position: int, now_ms: int) -> None:
        self.state = CATCHING_UP
        self.topics = topics
        self.joined: Set[int] = set()  # topics that sent their first progress
        self.position = position
        self.target = 0                # catching up ends here or later
        self.proven = -1               # truncated: topics that joined have no change up to this id; -1: all ids
        self.quiet_ms = 0              # since then the position has not moved
        self.join_due_ms = 0           # when all topics should have joined; 0: not live yet on this node
        self.heard_ms = now_ms         # when the stream last showed that the node is alive
        self.contact_ms = 0            # for how long the node had no contact with a leader then
        self.gaps = 0
        self.moved(now_ms)

    def _catch_up(self, target: int) -> str:
        self.state, self.target = CATCHING_UP, target
        return GAP

    def moved(self, now_ms: int) -> None:
        """To another node: joins the topics anew, and reads a page to cover the time in between."""
        truncated = self.state == TRUNCATED
        if not truncated:
            self._catch_up(self.position)
        self.joined.clear()
        self.proven = -1
        self.join_due_ms = now_ms + SILENCE_MS if truncated else 0
        self.contact_ms, self.heard_ms = 0, now_ms

    def is_joined(self) -> bool:
        return len(self.joined) == self.topics

    def _prove(self, topic: int, head: int, prev: int) -> str:
        """`prev` is the last change of this topic up to `head`."""
        if prev > self.position:
            return MISSED
        self.joined.add(topic)
        self.proven = head if self.proven < 0 else min(head, self.proven)
        if not self.is_joined():
            return IGNORE
        self.position = max(self.position, self.proven)
        return self._catch_up(self.position)

    def event(self, topic: int, id: int, prev: int, now_ms: int) -> str:
        self.heard_ms = now_ms
        if self.state == TRUNCATED:
            return self._prove(topic, id - 1, prev)
        if id <= self.position:
            return IGNORE
        if prev > self.position:
            self.gaps += 1
            return self._catch_up(id)
        if self.topics > 1:
            return self._catch_up(id)
        self.position, self.quiet_ms = id, now_ms
        return DELIVER

    def progress(self, topic: int, head: int, prev: int, now_ms: int) -> str:
        self.heard_ms = now_ms
        if self.state == TRUNCATED:
            return self._prove(topic, head, prev)
        first = topic not in self.joined
        self.joined.add(topic)
        if prev <= self.position:
            return IGNORE
        self.gaps += not first  # the first one only says where the topic is
        return self._catch_up(prev)

    def heartbeat(self, head: int, contact_ms: int, now_ms: int) -> None:
        """The progress of the node."""
        self.heard_ms, self.contact_ms = now_ms, contact_ms
        if self.state == LIVE and head > self.position and now_ms >= self.quiet_ms + QUIET_MS:
            self._catch_up(self.position)

    def row(self, id: int) -> str:
        """A change of a page."""
        if id <= self.position:
            return IGNORE
        self.position = id
        return DELIVER

    def truncated(self) -> None:
        """Instead of a page: it was cut. Only a new subscription leads on (moved)."""
        self.state = TRUNCATED

    def page_end(self, scanned_to: int, at_end: bool, now_ms: int) -> bool:
        """True: live from now on. False: another page is needed."""
        self.position = max(self.position, scanned_to)
        if not at_end or self.position < self.target:
            return False
        self.state = LIVE
        self.heard_ms = self.quiet_ms = now_ms  # its frames waited in the socket
        self.join_due_ms = self.join_due_ms or now_ms + SILENCE_MS
        return True

    def is_silent(self, now_ms: int, slack_ms: int = 0) -> bool:
        """Another node should be used: this one is silent, has not joined in time, or has no leader. `slack_ms` allows
        for the distance, and counts twice for joining, which takes a handshake."""
        if self.state == CATCHING_UP:
            return False
        now_ms -= slack_ms if self.is_joined() else 2 * slack_ms
        if not self.is_joined() and now_ms >= self.join_due_ms:
            return True
        return now_ms >= self.heard_ms + SILENCE_MS or self.contact_ms > CONTACT_MS
