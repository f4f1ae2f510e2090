"""The types of the client's arguments and results."""
from __future__ import annotations

import dataclasses
import datetime
import json
from typing import Any, ClassVar, List, Mapping, NamedTuple, Optional, Sequence, Union

__all__ = ["Change", "Count", "Expect", "Head", "Page", "Reset", "Result", "StateEvent", "Status", "Synced", "Token",
           "WatchEvent", "Write"]

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
TTL_HEADER = "changeagent-ttl"


def to_datetime(ts: int) -> datetime.datetime:
    """Converts a log timestamp in nanoseconds to a UTC datetime, truncated to microseconds."""
    return EPOCH + datetime.timedelta(microseconds=ts // 1000)


class Write(NamedTuple):
    """The id of a write. A write that is resent with the same id, even by another process, takes effect only once."""

    txid: bytes  # 16 bytes
    born: int


class Expect(NamedTuple):
    """A condition of a write: the newest change of `key` or `tag` must have this `id`, or not exist if `id` is 0.
    With `prefix`, no key under the prefix may have changed after `id`.
    A `cursor` takes the place of the id, and also makes the write fail if a restore has discarded that position."""

    key: Optional[str] = None
    tag: Optional[str] = None
    id: int = 0
    prefix: Optional[str] = None
    cursor: Optional[str] = None


class Token(NamedTuple):
    """Names a change or a Reset for the ack() of the follower that has delivered it."""

    resets: int
    id: int


class Change:
    """One change. A change that was read from the log also has an id, a time and a hash."""

    __slots__ = ("data", "key", "tags", "type", "ctype", "headers", "delete",
                 "id", "ts", "hash", "writer", "size", "_position")

    data: bytes
    key: Optional[str]       # the key that is changed; get(key=…) finds the newest change of a key
    tags: Sequence[str]      # labels by which readers can filter
    type: int                # an application-defined number
    ctype: str               # content type of the data
    headers: Mapping[str, str]
    delete: bool             # the key is deleted
    id: int                  # 1, 2, 3 … without gaps, the same on every node
    ts: int                  # log time, nanoseconds since 1970
    hash: bytes              # the hash of the log up to this change; equal hashes mean equal logs
    writer: bytes            # first half of the writer's public key; empty if the writer had no key
    size: int                # the size of the data in bytes, even if the read omitted the data
    token: Optional[Token] = None  # the argument for Follower.ack(); None unless the follower has `manual_ack`

    def __init__(self, data: Union[bytes, str] = b"", key: Optional[str] = None, tags: Sequence[str] = (),
                 type: int = 0, ctype: str = "", headers: Optional[Mapping[str, str]] = None,
                 delete: bool = False, ttl: Optional[float] = None) -> None:
        self.data = data.encode() if isinstance(data, str) else data
        self.key, self.tags, self.type, self.ctype = key, tags, type, ctype
        self.headers, self.delete = headers or {}, delete
        if ttl is not None and isinstance(self.headers, Mapping):  # ttl and headers are validated on write
            seconds = int(ttl) if isinstance(ttl, float) and ttl.is_integer() else ttl
            self.headers = {**self.headers, TTL_HEADER: str(seconds)}
        self.id = self.ts = 0
        self.hash = self.writer = b""
        self.size = len(self.data) if isinstance(self.data, bytes) else 0
        self._position = ""

    @property
    def cursor(self) -> str:
        """The position after this change. A follower can resume from it at any node, with any client library."""
        return "%s.%d.%s" % (self._position, self.id, self.hash.hex()) if self._position else ""

    @property
    def time(self) -> datetime.datetime:
        """`ts` in UTC."""
        return to_datetime(self.ts)

    @property
    def ttl(self) -> Optional[int]:
        """The number of seconds from the time of the change until the key expires, or None if the change has no TTL."""
        text = self.headers.get(TTL_HEADER, "")
        return int(text) if text.isascii() and text.isdigit() and len(text) <= 20 else None

    def text(self) -> str:
        """The data as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return self.data.decode()

    def json(self) -> Any:
        """The data, parsed as JSON. Raises ValueError if it is not valid JSON."""
        return json.loads(self.data)

    def __reduce_ex__(self, protocol: Any) -> Any:
        """Always reduces as for pickle protocol 2, because protocols 0 and 1 reject a class with slots."""
        return super().__reduce_ex__(2)

    def __repr__(self) -> str:
        shown = self.data if len(self.data) <= 40 else self.data[:40] + b"..."
        return "Change(id=%d, key=%r, tags=%r, data=%r)" % (self.id, self.key, list(self.tags), shown)


@dataclasses.dataclass(frozen=True)
class Reset:
    """An event that tells you to discard your local copy of the keys and its cursor. The full state follows."""

    id: int = 0  # when following the log, the change id at which the new state was taken; always 0 for a watch
    token: ClassVar[Optional[Token]] = None  # as in Change; not a field, so asdict() and astuple() omit it


class Synced(NamedTuple):
    """An event of a watch: your copy equals the state of the cluster at change `id`."""

    id: int
    cursor: str      # store it with the copy; watch(prefix, cursor) continues from here
    stale: bool      # the node has no leader or lags behind the leader, so the cluster may have newer changes


WatchEvent = Union[Reset, Change, Synced]
StateEvent = Union[Reset, Change]


class Result(NamedTuple):
    """The result of a write."""

    id: int          # the id of the first change; 0 with ack="sent", where only the write id is known
    last_id: int     # the id of the last change
    ts: int
    hash: bytes
    history: str
    cursor: str      # the position after the write
    ack: str         # the acknowledgment level reached: "quorum", "sent" or "all"
    write: Write

    @property
    def time(self) -> datetime.datetime:
        """`ts` in UTC."""
        return to_datetime(self.ts)


class Page(NamedTuple):
    """A page of changes in log order, with the positions of the next and previous pages."""

    changes: List[Change]
    next: str          # for the next page, pass this to list(cursor=…), scan(after=…) or history(before=int(…))
    prev: str          # list(before=…) gives the page before this one
    at_start: bool     # nothing before this page matches
    at_end: bool       # nothing after this page matches; a short or empty page need not be the last
    first_id: int      # the oldest change that is still in the log
    last_id: int       # the newest change on the node that replied; for scan(at=…), `at` as a change id
    scanned_to: int    # the log was searched for matches up to this id


@dataclasses.dataclass(frozen=True)
class Count:
    """How many changes match."""

    count: int       # always exact
    bytes: int       # the size of the changes as list() would transfer them
    exact: bool      # True if `bytes` is exact, False if it is estimated from a sample
    first_id: int
    last_id: int


class Head(NamedTuple):
    """The end of the log, as one node knows it."""

    id: int
    ts: int
    hash: bytes
    cursor: str
    stale: bool      # the node has no contact with a leader, so its log may be behind


class Status(NamedTuple):
    """The status of one node."""

    node: str
    name: str
    role: str
    leader: str
    ready: bool          # the node is ready for new requests
    term: int
    first_id: int
    last_id: int
    cluster: str
    history: str
    waits_for: str       # describes what the node is waiting for; empty if it is not waiting
    fields: Mapping[str, Any]  # all status fields, named as in docs/internals/protocol.md
