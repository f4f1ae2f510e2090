"""The keys of a mirror in memory, and snapshots of them.

One dictionary holds the values and is updated in place, so a read is a dictionary lookup and the cost of an update is
proportional to the number of changed keys. A snapshot shares that dictionary, and is given the old value of each key
before the key is overwritten."""
from __future__ import annotations

import math
import threading
import weakref
from collections import deque
from itertools import chain
from typing import Any, Dict, FrozenSet, ItemsView, Iterator, Mapping, NamedTuple, Optional, Set, Tuple, ValuesView

import msgpack

from ._codec import decode_change, pack
from .types import Change

DETAILS = ("id", "ts", "hash", "type", "tags", "ctype", "headers", "writer")


class Rows(NamedTuple):
    """The values and the packed metadata (DETAILS) of keys. Both dictionaries have the same keys. The metadata is kept
    as msgpack bytes, because they are small and the garbage collector does not scan them."""

    values: Dict[str, bytes]
    details: Dict[str, bytes]

    def copy(self) -> Rows:
        return Rows(self.values.copy(), self.details.copy())

    def set(self, key: str, value: Optional[bytes], details: bytes) -> None:
        """Sets the value and details of the key, or removes the key if `value` is None."""
        if value is None:
            self.values.pop(key, None)
            self.details.pop(key, None)
        else:
            self.values[key], self.details[key] = value, details


class Update:
    """The events of a watch since its last Synced event."""

    def __init__(self, is_reset: bool = False) -> None:
        self.is_reset, self.written = is_reset, Rows({}, {})
        self.deleted: Set[str] = set()

    def add(self, change: Change) -> None:
        key = change.key or ""
        if change.delete:
            self.written.set(key, None, b"")
            self.deleted.add(key)
        else:
            self.written.set(key, change.data, pack((change.id, change.ts, change.hash, change.type, change.tags,
                                                     change.ctype, change.headers, change.writer)))
            self.deleted.discard(key)

    def is_empty(self) -> bool:
        return not (self.is_reset or self.written.values or self.deleted)


class State:
    """The current data of a mirror. One thread applies updates with publish(), and any number of threads read. Reading
    `rows.values` needs no lock."""

    lock = threading.RLock()  # shared by all mirrors, so that fork() can hold it; never held during I/O or a callback

    def __init__(self) -> None:
        self.rows, self.id = Rows({}, {}), 0
        self.cursor = ""               # the log position of the data; empty until the first publish()
        self.confirmed_ms = -math.inf  # clock_ms() at the last Synced event that was not stale
        self._version = 0
        self._snapshots: weakref.WeakValueDictionary[int, Snapshot] = weakref.WeakValueDictionary()

    def changed_keys(self, update: Update) -> FrozenSet[str]:
        """Returns the keys that the update changes, leaving out changes that were already applied and deletions of
        absent keys."""
        old, new = self.rows.details, update.written.details
        if not old:
            return frozenset(new)
        gone = old.keys() - new.keys() if update.is_reset else filter(old.__contains__, update.deleted)
        return frozenset(chain(gone, (key for key, details in new.items() if old.get(key) != details)))

    def publish(self, update: Update, changed: FrozenSet[str], id: int, cursor: str) -> None:
        """Applies the update, after saving the old values in all live snapshots. The caller holds the lock."""
        for snapshot in list(self._snapshots.values()):
            snapshot._preserve(changed)
        gone = [key for key in changed if key not in update.written.values] if self.rows.values else []
        for own, written in zip(self.rows, update.written):
            # No bytecode runs during this call, so the interpreter cannot switch to a reader halfway through it.
            deque(chain(map(own.update, [written]), map(own.pop, gone)), maxlen=0)
        self.id, self.cursor = id, cursor
        self._version += 1

    def snapshot(self) -> Snapshot:
        with self.lock:
            snapshot = self._snapshots.get(self._version)
            if snapshot is None:
                snapshot = self._snapshots[self._version] = Snapshot(self.rows, self.id)
            return snapshot


class Snapshot(Mapping[str, bytes]):
    """An immutable mapping: the keys of a mirror as they were at one change."""

    __slots__ = ("_values", "_details", "_id", "_length", "_old", "_copy", "__weakref__")

    def __init__(self, rows: Rows, id: int) -> None:
        self._values, self._details, self._id, self._length = rows.values, rows.details, id, len(rows.values)
        # The old value and details of each key that has changed since the snapshot.
        self._old: Dict[str, Tuple[Optional[bytes], bytes]] = {}
        self._copy: Optional[Dict[str, bytes]] = None

    def _preserve(self, keys: FrozenSet[str]) -> None:
        for key in keys:
            if key not in self._old:
                self._old[key] = self._values.get(key), self._details.get(key, b"")

    @property
    def id(self) -> int:
        """The id of the change as of which the snapshot equals the cluster's data."""
        return self._id

    # Each read looks at the shared dictionary first, and at `_old` second. This order needs no lock, because an old
    # value is saved in `_old` before it is overwritten.

    def __getitem__(self, key: str) -> bytes:
        value = self._values.get(key)
        if key in self._old:
            value = self._old[key][0]
        if value is None:
            raise KeyError(key)
        return value

    def get(self, key: str, default: Any = None) -> Any:
        value = self._values.get(key)
        if key in self._old:
            value = self._old[key][0]
        return default if value is None else value

    def __contains__(self, key: Any) -> bool:
        found = key in self._values
        return self._old[key][0] is not None if key in self._old else found

    def change(self, key: str) -> Optional[Change]:
        """The change that wrote the key, with its id, time, tags and headers. Returns None if the key is absent."""
        value, details = self._values.get(key), self._details.get(key, b"")
        value, details = self._old.get(key, (value, details))
        if value is None:
            return None
        return decode_change(dict(zip(DETAILS, msgpack.unpackb(details)), key=key, data=value), "")

    def _as_dict(self) -> Dict[str, bytes]:
        if self._copy is None:
            with State.lock:
                copy = self._values.copy()
                for key, (value, _) in self._old.items():
                    if value is None:
                        copy.pop(key, None)
                    else:
                        copy[key] = value
            self._copy = copy
        return self._copy

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[str]:
        return iter(self._as_dict())

    def items(self) -> ItemsView[str, bytes]:
        return self._as_dict().items()

    def values(self) -> ValuesView[bytes]:
        return self._as_dict().values()

    def __repr__(self) -> str:
        return "Snapshot(id=%d, keys=%d)" % (self._id, self._length)
