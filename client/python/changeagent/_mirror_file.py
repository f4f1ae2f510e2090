"""The file in which a mirror (a local copy of a key prefix) is saved. Several processes may share the file.

A header of fixed size has the cursor, the time at which a node last confirmed the state, and the length and checksum of
the body. The body is a series of groups of keys, in which later groups override earlier ones. A writer appends the keys
that changed, syncs them, and then overwrites the header, which fits into one disk sector. Bytes after the body are an
unfinished append. When the body has doubled, the file is rewritten under a temporary name. That temporary file is also
the writers' lock; readers take no lock."""
from __future__ import annotations

import contextlib
import hashlib
import math
import os
import stat
import struct
import sys
import time
import zlib
from itertools import islice
from typing import Collection, Iterable, Iterator, NamedTuple, Optional, Tuple

import msgpack

from ._codec import cursor_parse
from ._state import Rows

if sys.platform != "win32":
    import fcntl

MAGIC = b"ca-mirror-1\n"
# The name of the change header that marks a value as private. We search for these bytes in the msgpack-encoded metadata
# of each key.
PRIVATE_MARK = b"changeagent-private"
FIELDS = struct.Struct("<12s32s160sdQQI")
HEADER_BYTES = FIELDS.size + 4
GROUP_KEYS, READ_BYTES, SLACK_BYTES = 1000, 1 << 20, 64 << 10
VERIFY_S = 3600  # the interval between checks of a body that is too large to check at every write


class Unusable(Exception):
    """The file is corrupt, or belongs to another prefix."""


class Header(NamedTuple):
    cursor: str
    # When a node last confirmed the state, in seconds since 1970. It is minus infinity if the state has only been seen
    # on a stale node.
    confirmed: float
    length: int = 0      # the length of the body
    rewritten: int = 0   # the length after the last rewrite
    checksum: int = 0

    def is_bloated(self) -> bool:
        return self.length > 2 * self.rewritten + SLACK_BYTES


def distance(older: str, newer: str) -> Optional[int]:
    """The number of changes between two cursors, which can be negative. Returns None if they belong to different
    logs."""
    first, second = cursor_parse(older), cursor_parse(newer)
    if first is None or second is None or (first.cluster, first.history) != (second.cluster, second.history):
        return None
    return second.id - first.id


@contextlib.contextmanager
def _opened(path: str, flags: int) -> Iterator[int]:
    """Opens a raw descriptor, because with a buffered file a child could write the buffer a second time after fork().
    O_NONBLOCK keeps the open from blocking on a pipe."""
    fd = os.open(path, flags | os.O_NONBLOCK | os.O_NOFOLLOW, 0o600)
    try:
        if not flags & os.O_DIRECTORY and not stat.S_ISREG(os.fstat(fd).st_mode):
            raise OSError("%s is not a regular file" % path)
        yield fd
    finally:
        os.close(fd)


def _write(fd: int, data: bytes, offset: int) -> None:
    done = 0
    while done < len(data):
        done += os.pwrite(fd, data[done:], offset + done)


def _read_body(fd: int, header: Header) -> Iterator[bytes]:
    for done in range(0, header.length, READ_BYTES):
        yield os.pread(fd, min(READ_BYTES, header.length - done), HEADER_BYTES + done)


def _verify(fd: int, header: Header) -> None:
    checksum = 0
    for part in _read_body(fd, header):
        checksum = zlib.crc32(part, checksum)
    if checksum != header.checksum:
        raise Unusable("it is corrupt: its checksum does not match")


def _append(fd: int, header: Header, keys: Iterable[str], rows: Rows) -> Header:
    """Appends `keys` to the body, and returns the updated header. Keys that `rows` does not have are written as
    deletions."""
    length, checksum, source = header.length, header.checksum, iter(keys)
    while group := list(islice(source, GROUP_KEYS)):
        packed = msgpack.packb((group, list(map(rows.values.get, group)), list(map(rows.details.get, group))))
        _write(fd, packed, HEADER_BYTES + length)
        length, checksum = length + len(packed), zlib.crc32(packed, checksum)
    os.ftruncate(fd, HEADER_BYTES + length)
    return header._replace(length=length, checksum=checksum)


class MirrorFile:
    """Reads and writes the file. Call append(), rewrite() and read_header() only inside locked(). These methods can
    raise OSError."""

    def __init__(self, path: str, prefix: str) -> None:
        self.path, self._prefix_hash = path, hashlib.sha256(prefix.encode()).digest()
        self._temporary, self._lock_fd = path + ".tmp", -1
        self._verify_at = -math.inf

    # ---- reading ----

    def _decode_header(self, fd: int) -> Header:
        for _ in range(3):  # retry, because another process may be overwriting the header
            data = os.pread(fd, HEADER_BYTES, 0)
            if len(data) == HEADER_BYTES and data[-4:] == struct.pack("<I", zlib.crc32(data[:-4])):
                break
        else:
            raise Unusable("it is corrupt, or is not the file of a mirror")
        magic, prefix_hash, cursor, *numbers = FIELDS.unpack_from(data)
        header = Header(cursor.rstrip(b"\0").decode("latin-1"), *numbers)
        if magic != MAGIC or cursor_parse(header.cursor) is None:
            raise Unusable("it has a format that this version cannot read")
        if prefix_hash != self._prefix_hash:
            raise Unusable("it belongs to another prefix; give each prefix its own file")
        if os.fstat(fd).st_size < HEADER_BYTES + header.length:
            raise Unusable("it is corrupt: its end is missing")
        return header

    def load(self) -> Tuple[Header, Rows, bool]:
        """Returns the header, the rows, and whether any value in the file, current or not, is private. Raises Unusable
        or OSError."""
        has_private = False
        rows, unpacker = Rows({}, {}), msgpack.Unpacker(max_buffer_size=0)
        with _opened(self.path, os.O_RDONLY) as fd:
            header = self._decode_header(fd)
            _verify(fd, header)
            for part in _read_body(fd, header):
                unpacker.feed(part)
                for keys, values, details in unpacker:
                    has_private = has_private or PRIVATE_MARK in b"".join(filter(None, details))
                    rows.values.update(zip(keys, values))
                    rows.details.update(zip(keys, details))
                    for key in [key for key, value in zip(keys, values) if value is None]:
                        rows.set(key, None, b"")
        return header, rows, has_private

    def read_header(self) -> Optional[Header]:
        """Returns the file's header, or None if there is no file that this process can append to. Raises Unusable if
        the file is corrupt or belongs to another prefix."""
        try:
            with _opened(self.path, os.O_RDWR) as fd:
                header = self._decode_header(fd)
                if header.length <= READ_BYTES or time.monotonic() >= self._verify_at:
                    _verify(fd, header)
                    self._verify_at = time.monotonic() + VERIFY_S
                return None if os.fstat(fd).st_mode & 0o077 else header
        except (FileNotFoundError, PermissionError):
            return None

    # ---- writing ----

    def _holds_lock(self) -> bool:
        try:
            return os.path.samestat(os.fstat(self._lock_fd), os.lstat(self._temporary))
        except FileNotFoundError:
            return False

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Holds the write lock. Raises BlockingIOError if another process is writing."""
        self._lock_fd = os.open(self._temporary, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            fcntl.flock(self._lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if not self._holds_lock():  # the previous lock holder has renamed or removed the temporary file
                raise BlockingIOError()
            try:
                yield
            finally:
                if self._holds_lock():
                    os.unlink(self._temporary)
        finally:
            self.drop_lock()

    def drop_lock(self) -> None:
        """Closes the lock's descriptor. A child calls this after fork(), so that its inherited descriptor does not keep
        the parent's lock held."""
        fd, self._lock_fd = self._lock_fd, -1
        if fd >= 0:
            os.close(fd)

    def _write_header(self, fd: int, header: Header) -> None:
        data = FIELDS.pack(MAGIC, self._prefix_hash, header.cursor.encode(), *header[1:])
        _write(fd, data + struct.pack("<I", zlib.crc32(data)), 0)

    def append(self, header: Header, keys: Collection[str], rows: Rows) -> None:
        """Appends `keys` and commits them. `header` is the file's current header, with the new cursor and time. If
        `keys` is empty, nothing is synced."""
        with _opened(self.path, os.O_RDWR) as fd:
            header = _append(fd, header, keys, rows)  # even without keys, this removes an unfinished append
            if keys:
                os.fsync(fd)
            self._write_header(fd, header)
            if keys:
                os.fsync(fd)

    def rewrite(self, header: Header, rows: Rows) -> None:
        fd = self._lock_fd
        if os.fstat(fd).st_uid != os.geteuid():
            raise OSError("%s belongs to another user" % self._temporary)
        os.fchmod(fd, 0o600)
        header = _append(fd, header, rows.values, rows)
        self._write_header(fd, header._replace(rewritten=header.length))
        os.fsync(fd)
        os.rename(self._temporary, self.path)
        with _opened(os.path.dirname(self.path), os.O_RDONLY | os.O_DIRECTORY) as directory:
            os.fsync(directory)
