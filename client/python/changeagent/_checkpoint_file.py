"""Reads the changes in the SQLite file of a checkpoint."""
from __future__ import annotations

import json
import os
import sqlite3
import urllib.parse
from typing import Any, List, Optional, Sequence, Tuple

import msgpack

from ._checkpoint_copy import Rejected
from ._codec import decode_change
from ._replies import row_is_valid
from .errors import Refused
from .types import Change

APPLICATION_ID, VERSION = 0x63614350, 1
STEP_ROWS, STEP_BYTES = 1000, 4 << 20
COLUMNS = ("id", "tags", "key", "ts", "type", "ctype", "writer", "data", "headers")
ROWS = ("SELECT id, tags, key, ts, type, ctype, CAST(writer AS BLOB), CAST(data AS BLOB), headers FROM changes "
        "WHERE id > ? ORDER BY id LIMIT ?")


class NewerFormat(Rejected):
    """The checkpoint has a format that this library cannot read, so retrying does not help."""


class CheckpointFile:
    """An open checkpoint file. The constructor raises Rejected if the file is not a checkpoint. Only changes with one
    of `tags` are read, unless `tags` is empty."""

    def __init__(self, path: str, tags: Sequence[str]) -> None:
        self._tags, self._paths = frozenset(tags), tuple(tag[:-1] for tag in tags if tag.endswith("/*"))
        try:
            self._db = sqlite3.connect("file:%s?mode=ro&immutable=1" % urllib.parse.quote(os.fsencode(path)), uri=True,
                                       check_same_thread=False)
        except sqlite3.Error as error:
            raise Refused("E_IO", "the copy of the checkpoint cannot be opened: %s" % error) from None
        try:
            self._check_format()
        except BaseException:
            self.close()
            raise

    def _check_format(self) -> None:
        try:
            (application,), (version,) = (self._db.execute("PRAGMA " + name).fetchone()
                                          for name in ("application_id", "user_version"))
            if application != APPLICATION_ID:
                raise Rejected("it is not a checkpoint")
            if version != VERSION:
                raise NewerFormat("it has format %d, which this version cannot read; upgrade the library" % version)
            self._db.execute(ROWS, (0, 0))
        except sqlite3.Error as error:
            raise Rejected("it is not a checkpoint: %s" % error) from None

    def _decode(self, values: Sequence[Any]) -> Optional[Change]:
        tags = json.loads(values[1])
        if self._tags and not any(tag in self._tags or tag.startswith(self._paths) for tag in tags):
            return None
        row, headers = dict(zip(COLUMNS, values), tags=tags), values[-1]
        if headers:
            row["headers"] = json.loads(headers) if isinstance(headers, str) else msgpack.unpackb(headers)
        if not row_is_valid(row):
            raise ValueError("change %r has a column of the wrong type" % values[0])
        return decode_change(row, "")

    def read(self, after: int) -> Tuple[List[Change], int]:
        """Returns a batch of changes with ids above `after`, and the id to pass to the next call. At the end of the
        file, that id equals `after`."""
        changes, size = [], 0
        try:
            for values in self._db.execute(ROWS, (after, STEP_ROWS)):
                change, after = self._decode(values), values[0]
                if change is not None:
                    changes.append(change)
                size += len(values[7] or b"")
                if size >= STEP_BYTES:
                    break
        except (sqlite3.Error, ValueError, TypeError, AttributeError, msgpack.UnpackException) as error:
            raise Refused("E_CORRUPT", "the copy of the checkpoint cannot be read: %s" % error) from None
        return changes, after

    def close(self) -> None:
        self._db.close()
