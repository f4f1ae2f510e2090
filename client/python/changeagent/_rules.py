"""Which changes a follower returns, and when it must read the log. Pure: time is an argument.

All matching changes up to `position` have been returned. Each event of the live stream contains the id of the previous
change on its topic. If that id is above `position`, an event was lost, and the follower catches up by reading pages. An
event on one topic does not reveal a loss on another topic. So with several topics, events are not delivered directly;
they only make the follower read a page. If the log was trimmed past `position`, the follower subscribes again, and the
first progress message of each topic shows whether a change on that topic was missed."""
from __future__ import annotations

from typing import Set

SILENCE_MS, CONTACT_MS, QUIET_MS = 2000, 5000, 10000
CATCHING_UP, LIVE, TRUNCATED = "catching up", "live", "truncated"
IGNORE, DELIVER, GAP, MISSED = "ignore", "deliver", "gap", "missed"


class Rules:
    """The delivery state of one follower. Its methods return verdicts such as DELIVER or IGNORE. The verdict MISSED
    means that a matching change was trimmed from the log before it was delivered, which ends the follower."""

    __slots__ = ("state", "topics", "joined", "position", "target", "proven", "quiet_ms", "join_due_ms", "heard_ms",
                 "contact_ms", "gaps")

    def __init__(self, topics: int, position: int, now_ms: int) -> None:
        self.state = CATCHING_UP
        self.topics = topics
        self.joined: Set[int] = set()  # the topics that have "joined": their first progress message has arrived
        self.position = position
        self.target = 0                # catching up continues at least until this id
        # In the truncated state, the joined topics have no undelivered change up to this id. It is -1 until a topic has
        # joined.
        self.proven = -1
        self.quiet_ms = 0              # when the follower last went live or delivered an event
        self.join_due_ms = 0           # the deadline for all topics to join, or 0 before going live on this node
        self.heard_ms = now_ms         # when the stream last showed that the node is alive
        self.contact_ms = 0            # how long the node had been without leader contact at its last heartbeat
        self.gaps = 0
        self.moved(now_ms)

    def _catch_up(self, target: int) -> str:
        self.state, self.target = CATCHING_UP, target
        return GAP

    def moved(self, now_ms: int) -> None:
        """Called after a switch to another node. All topics must join again, and a page is read to cover the gap."""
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
        """After a trim, checks whether a change on `topic` was missed. `prev` is the topic's last change up to
        `head`."""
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
        self.gaps += not first  # the first progress message only gives the topic's position, and is not a gap
        return self._catch_up(prev)

    def heartbeat(self, head: int, contact_ms: int, now_ms: int) -> None:
        """Handles a progress message that is about the node as a whole rather than one topic."""
        self.heard_ms, self.contact_ms = now_ms, contact_ms
        if self.state == LIVE and head > self.position and now_ms >= self.quiet_ms + QUIET_MS:
            self._catch_up(self.position)

    def row(self, id: int) -> str:
        """Decides whether to deliver a change from a page."""
        if id <= self.position:
            return IGNORE
        self.position = id
        return DELIVER

    def truncated(self) -> None:
        """Called when a page cannot be read because the log was trimmed. The follower can continue only with a new
        subscription; see moved()."""
        self.state = TRUNCATED

    def page_end(self, scanned_to: int, at_end: bool, now_ms: int) -> bool:
        """Handles the end of a page. Returns True if the follower is now live, or False if it needs another page."""
        self.position = max(self.position, scanned_to)
        if not at_end or self.position < self.target:
            return False
        self.state = LIVE
        self.heard_ms = self.quiet_ms = now_ms  # the stream was not read while catching up, so that time is not silence
        self.join_due_ms = self.join_due_ms or now_ms + SILENCE_MS
        return True

    def is_silent(self, now_ms: int, slack_ms: int = 0) -> bool:
        """Returns True if the follower should switch nodes, because the node is silent, has not confirmed all topics in
        time, or has no leader. `slack_ms` allows for network latency, and counts twice until all topics have joined,
        because subscribing needs a handshake."""
        if self.state == CATCHING_UP:
            return False
        now_ms -= slack_ms if self.is_joined() else 2 * slack_ms
        if not self.is_joined() and now_ms >= self.join_due_ms:
            return True
        return now_ms >= self.heard_ms + SILENCE_MS or self.contact_ms > CONTACT_MS
