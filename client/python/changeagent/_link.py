"""Tracks the round-trip time and the transfer progress ("motion") of the connection to a node. Pure: time is an
argument.

A request should time out only if no data is flowing, but libzmq delivers only whole messages. The node therefore sends
a large reply in parts, and sends `working` messages while it receives a large request. Fast replies do not count as
progress: they cannot have delayed another reply, and counting them would hide that a request was lost."""
from __future__ import annotations

from typing import Dict, List, Optional

LONG_AGO = -1 << 60
# The initial and the maximum interval between unanswered hellos (handshake requests).
HELLO_MS, HELLO_MAX_MS = 500, 3000
# Round trips below NEAR_MS do not extend timeouts. Measurements above ROUND_TRIP_MAX_MS are ignored.
NEAR_MS, ROUND_TRIP_MAX_MS = 100, 4000
QUEUED_MAX_MS = 250                     # see Link.path_round_trip_ms()
SLOW_MS = 500                           # a transfer that takes longer than this can delay other requests
STALL_MS = 5000                         # a slow transfer may pause this long while TCP recovers from a loss
REMEMBER_MS = 600000                    # a link counts as slow for this long after a slow transfer
QUIET_MS, PROOF_MS = 5000, 250          # a node that was silent for QUIET_MS must answer a hello within PROOF_MS
REPLY_BYTES_MAX, PART_BYTES = 8 << 20, 16 << 10  # a reply above PART_BYTES comes in parts, except via a proxy
PAGE_BYTES_MIN, PAGE_BYTES_MAX = 32 << 10, 1 << 20
# A follower that is at least DISTANT_MS away multiplies its pages, up to the limits of the protocol.
DISTANT_MS, PAGE_ROWS, LIST_ROWS_MAX, LIST_BYTES_MAX = 10, 1000, 10000, 4 << 20


class Link:
    __slots__ = ("round_trip_ms", "moved_ms", "asked_ms", "is_doubted", "began_ms", "_slow_ms", "_hellos", "_parts",
                 "_number", "_size", "_received", "heard_ms", "answered_ms", "is_abandoned", "_least_ms")

    def __init__(self) -> None:
        self.round_trip_ms = 0
        self._least_ms = ROUND_TRIP_MAX_MS        # the least round trip of this connection
        # When any transfer last made progress, and when a slow transfer last did.
        self.moved_ms = self._slow_ms = LONG_AGO
        self.heard_ms = LONG_AGO                  # when the node was last known to be alive
        self.answered_ms = LONG_AGO               # the send time of the newest answered request
        # When the first unanswered hello was sent, and how many are unanswered.
        self.asked_ms = self._hellos = 0
        # Set if the round-trip time has risen sharply, so that another hello measures it again.
        self.is_doubted = False
        self.is_abandoned = False                 # the connection is to be replaced: see abandon()
        self._parts: List[bytes] = []
        # The start time, request number, total size and received size of the reply that is arriving in parts.
        self.began_ms = self._number = self._size = self._received = 0

    def reset(self) -> None:
        """Resets the state after the connection is lost. The round-trip time is kept, because the next connection
        probably takes the same path."""
        self.moved_ms, self._hellos, self._parts, self.is_doubted = LONG_AGO, 0, [], False
        self.is_abandoned, self._least_ms = False, ROUND_TRIP_MAX_MS

    # ---- the round trip ----

    def slack_ms(self) -> int:
        """The time to add to a timeout for a distant node: enough to retransmit a lost packet."""
        return 4 * self.round_trip_ms if self.round_trip_ms >= NEAR_MS else 0

    def path_round_trip_ms(self) -> int:
        """The round trip from which to size a window. A full window lengthens the round trip, and would thereby grow
        without end. So a round trip above the least counts only up to QUEUED_MAX_MS."""
        return min(self.round_trip_ms, max(self._least_ms, QUEUED_MAX_MS))

    def awaits_hello(self) -> bool:
        return self._hellos > 0

    def hello_sent(self, now_ms: int) -> int:
        """Records that a hello was sent. Returns when to send the next hello if there is no reply."""
        if not self._hellos:
            self.asked_ms = now_ms
        self._hellos, self.is_doubted = self._hellos + 1, False
        return now_ms + min((HELLO_MS << min(self._hellos - 1, 3)) + self.slack_ms(), HELLO_MAX_MS)

    def hello_answered(self, took_ms: int) -> None:
        """Records the reply to a hello. `took_ms` is the round-trip time, or negative if that is unknown."""
        if 0 <= took_ms <= ROUND_TRIP_MAX_MS:
            self.round_trip_ms, self.is_doubted = took_ms, took_ms >= 2 * self.round_trip_ms + NEAR_MS
            self._least_ms = min(self._least_ms, took_ms)
        self._hellos = 0

    def answered(self, sent_ms: int, now_ms: int) -> None:
        """Records a reply, successful or not, to the request that was sent at `sent_ms`."""
        self.heard_ms = now_ms
        if sent_ms > self.answered_ms:
            self.answered_ms = sent_ms

    def replied(self, took_ms: int, block_ms: int, now_ms: int) -> None:
        """Records the duration of a successful request. `block_ms` is how long the request allowed the node to wait."""
        self._least_ms = min(self._least_ms, took_ms)
        if took_ms < self.round_trip_ms:
            self.round_trip_ms = took_ms
        elif took_ms >= SLOW_MS + self.round_trip_ms + block_ms:
            self.moved_ms = now_ms

    # ---- motion ----

    def moves_slowly(self, now_ms: int) -> None:
        self.moved_ms = self._slow_ms = now_ms

    def expected_ms(self) -> int:
        """The time until which silence is expected, and does not suggest that the node has failed."""
        return self.moved_ms + self.slack_ms() + (STALL_MS if self._slow_ms == self.moved_ms else 0)

    def is_slow(self, now_ms: int) -> bool:
        return self.round_trip_ms >= NEAR_MS or now_ms - self._slow_ms < REMEMBER_MS

    def is_receiving(self) -> bool:
        return bool(self._parts)

    def abandon(self, number: int) -> None:
        """Called when request `number` moves to another node. If its reply is partly received, this marks the
        connection for replacement, so that the rest of the reply does not occupy the link."""
        if self._parts and number == self._number:
            self.is_abandoned = True

    def add_part(self, number: int, size: int, offset: int, data: bytes, now_ms: int) -> Optional[bytes]:
        """Adds one part of a reply. Returns the whole reply after the last part, and None before that. Raises
        ValueError for a part that does not continue a reply."""
        if offset == 0:
            self._parts, self._number, self._size, self._received, self.began_ms = [], number, size, 0, now_ms
        if (not data or (offset and not self._parts) or not offset + len(data) <= size <= REPLY_BYTES_MAX
                or (number, size, offset) != (self._number, self._size, self._received)):
            self._parts = []
            raise ValueError("the part does not continue a reply")
        self._parts.append(data)
        self._received += len(data)
        if now_ms - self.began_ms >= SLOW_MS:
            self.moves_slowly(now_ms)
        if self._received < size:
            return None
        parts, self._parts = self._parts, []
        return b"".join(parts)


class PageSize:
    """Adapts the page size (`bytes`) that watches and followers request."""

    def __init__(self) -> None:
        self.bytes = PAGE_BYTES_MAX
        self.transfer_ms = 0  # extra time to wait for a page, because a proxy hides the progress of its transfer
        self._scale = 1

    def on_lost(self) -> None:
        self.bytes, self._scale = PAGE_BYTES_MIN, 1

    def of_follower(self) -> Dict[str, int]:
        """Returns the fields that give the size of a follower's page."""
        is_larger = self._scale > 1 and self.bytes == PAGE_BYTES_MAX
        return {"limit": min(self._scale * PAGE_ROWS, LIST_ROWS_MAX),
                "bytes": min(self._scale * self.bytes, LIST_BYTES_MAX) if is_larger else self.bytes % PAGE_BYTES_MAX}

    def on_follower_page(self, took_ms: int, round_trip_ms: int) -> None:
        """Pages grow while round trips take much of their time. So they stay small, and need little memory, if the node
        is near, the link is narrow, or either side is busy."""
        quick_ms = round_trip_ms + min(3 * round_trip_ms, SLOW_MS // 2) if round_trip_ms >= DISTANT_MS else 0
        if took_ms < quick_ms and self._scale * PAGE_ROWS < LIST_ROWS_MAX:
            self._scale *= 2
        elif took_ms >= 2 * quick_ms and self._scale > 1:
            self._scale //= 2

    def on_whole_page(self, took_ms: int) -> None:
        """Adjusts the extra waiting time after a large page has arrived in one piece."""
        self.transfer_ms = min(2 * took_ms, 2 * STALL_MS) if took_ms >= SLOW_MS else 0

    def on_full_page(self, took_ms: int, link: Link) -> None:
        """Doubles the page size if a full page arrived quickly. The size does not grow after a slow page, because a
        ZeroMQ proxy passes on a page in one piece, and the whole page must arrive before the request is retried."""
        if took_ms < SLOW_MS + 2 * link.round_trip_ms:
            self.bytes = min(2 * self.bytes, PAGE_BYTES_MAX)
