"""What programs give and get."""
from __future__ import annotations

import dataclasses
import datetime
import json
from typing import Any, List, Mapping, NamedTuple, Optional, Sequence, Union

__all__ = ["Change", "Count", "Expect", "Head", "Page", "Reset", "Result", "StateEvent", "Status", "Synced",
           "WatchEvent", "Write"]

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
TTL_HEADER = "changeagent-ttl"


def to_datetime(ts: int) -> datetime.datetime:
    """Log time, without its last three digits."""
    return EPOCH + datetime.timedelta(microseconds=ts // 1000)


class Write(NamedTuple):
    """The identity of a write. Sent again under it, even by another process, a write takes effect only once."""

    txid: bytes  # 16 bytes
    born: int


class Expect(NamedTuple):
    """A condition of a write: the newest change of this key, or of this tag, has this id; 0: there is none.
    With `prefix`: no key that begins with it has changed after this id.
    A `cursor` takes the place of the id, and also makes the write fail if a restore has discarded that position."""

    key: Optional[str] = None
    tag: Optional[str] = None
    id: int = 0
    prefix: Optional[str] = None
    cursor: Optional[str] = None


class Change:
    """One change. Those that are read also have an id, a time and a hash."""

    __slots__ = ("data", "key", "tags", "type", "ctype", "headers", "delete",
                 "id", "ts", "hash", "writer", "size", "_position")

    data: bytes
    key: Optional[str]       # what it is about: get(key=…) finds the newest change of a key
    tags: Sequence[str]      # what readers can select by
    type: int                # a number of your own
    ctype: str               # content type of the data
    headers: Mapping[str, str]
    delete: bool             # the key is deleted
    id: int                  # 1, 2, 3 … without gaps, the same on every node
    ts: int                  # log time, nanoseconds since 1970
    hash: bytes              # covers the log up to this change: equal hashes, equal logs
    writer: bytes            # first half of the writer's public key; empty: it had none
    size: int                # bytes of the data, also where it was left out

    def __init__(self, data: Union[bytes, str] = b"", key: Optional[str] = None, tags: Sequence[str] = (),
                 type: int = 0, ctype: str = "", headers: Optional[Mapping[str, str]] = None,
                 delete: bool = False, ttl: Optional[float] = None) -> None:
        self.data = data.encode() if isinstance(data, str) else data
        self.key, self.tags, self.type, self.ctype = key, tags, type, ctype
        self.headers, self.delete = headers or {}, delete
        if ttl is not None and isinstance(self.headers, Mapping):  # both are checked when the change is written
            seconds = int(ttl) if isinstance(ttl, float) and ttl.is_integer() else ttl
            self.headers = {**self.headers, TTL_HEADER: str(seconds)}
        self.id = self.ts = 0
        self.hash = self.writer = b""
        self.size = len(self.data) if isinstance(self.data, bytes) else 0
        self._position = ""

    @property
    def cursor(self) -> str:
        """The position after this change: a follower that starts there continues at any node, in any language."""
        return "%s.%d.%s" % (self._position, self.id, self.hash.hex()) if self._position else ""

    @property
    def time(self) -> datetime.datetime:
        """`ts` in UTC."""
        return to_datetime(self.ts)

    @property
    def ttl(self) -> Optional[int]:
        """The key expires this many seconds after the time of the change. None: the change has no TTL."""
        text = self.headers.get(TTL_HEADER, "")
        return int(text) if text.isascii() and text.isdigit() and len(text) <= 20 else None

    def text(self) -> str:
        """The data as text. UnicodeDecodeError: it is not UTF-8."""
        return self.data.decode()

    def json(self) -> Any:
        """The data, read as JSON. ValueError: it is none."""
        return json.loads(self.data)

    def __reduce_ex__(self, protocol: Any) -> Any:
        """By default, pickle protocols 0 and 1 reject a class with slots."""
        return super().__reduce_ex__(2)

    def __repr__(self) -> str:
        shown = self.data if len(self.data) <= 40 else self.data[:40] + b"..."
        return "Change(id=%d, key=%r, tags=%r, data=%r)" % (self.id, self.key, list(self.tags), shown)


@dataclasses.dataclass(frozen=True)
class Reset:
    """Discard your copy and its cursor. The full state follows."""

    id: int = 0  # from a follower: the state is that at this change; from a watch: 0


class Synced(NamedTuple):
    """An event of a watch: your copy equals the state of the cluster at change `id`."""

    id: int
    cursor: str      # store it with the copy; watch(prefix, cursor) continues from here
    stale: bool      # the node has no leader or has fallen behind it, so the cluster may have newer changes


WatchEvent = Union[Reset, Change, Synced]
StateEvent = Union[Reset, Change]


class Result(NamedTuple):
    """What became of a write."""

    id: int          # of its first change; 0 with ack="sent", which has only the identity
    last_id: int     # of its last one
    ts: int
    hash: bytes
    history: str
    cursor: str      # the position after it
    ack: str         # what was reached: "quorum", "sent" or "all"
    write: Write

    @property
    def time(self) -> datetime.datetime:
        """`ts` in UTC."""
        return to_datetime(self.ts)


class Page(NamedTuple):
    """Some changes in the order of the log, and where the pages around them are."""

    changes: List[Change]
    next: str          # list(cursor=…) continues after this page; scan(after=…) and history(before=int(…)) likewise
    prev: str          # list(before=…) gives the page before this one
    at_start: bool     # nothing before this page matches
    at_end: bool       # nothing after it does; a page may be short, or empty, and not at the end
    first_id: int      # the first change that is kept
    last_id: int       # the newest change of that node; with scan(at=…), the id of that point
    scanned_to: int    # no match up to this id is missing


@dataclasses.dataclass(frozen=True)
class Count:
    """How many changes match."""

    count: int       # always exact
    bytes: int       # as list() would transfer them
    exact: bool      # `bytes` is exact, too; else it is estimated from a sample
    first_id: int
    last_id: int


class Head(NamedTuple):
    """The end of the log, as one node knows it."""

    id: int
    ts: int
    hash: bytes
    cursor: str
    stale: bool      # the node has no contact with a leader: it may lag


class Status(NamedTuple):
    """One node."""

    node: str
    name: str
    role: str
    leader: str
    ready: bool          # for new work
    term: int
    first_id: int
    last_id: int
    cluster: str
    history: str
    waits_for: str       # in words; empty: nothing
    fields: Mapping[str, Any]  # all that docs/internals/protocol.md lists, by the names there
