"""Keeps the file of a mirror current. It has its own thread, so a slow disk does not delay the mirror."""
from __future__ import annotations

import math
import os
import threading
import time
from typing import FrozenSet, Optional, Set

from ._codec import cursor_parse
from ._log import Log
from ._mirror_file import PRIVATE_MARK, Header, MirrorFile, Unusable, distance
from ._sockets import clock_ms
from ._state import Rows, State, Update

PAUSE_S, BUSY_S, RETRY_S = 0.2, 0.05, 1.0  # the pauses after a write, after finding the file locked, and after an error
REST_FACTOR = 9                            # erasing pauses this many times as long as a rewrite has taken
LAST_TRIES = 40                            # attempts at the final save if the file is locked
# The file records when a node last confirmed its data. If that time is more than this many seconds in the future, the
# age of the data is treated as unknown.
CLOCK_SLACK_S = 5


class Saver:
    """Saves a mirror's state to a file that other processes may also advance. `_dirty` has the keys that changed after
    the cursor `_base`. Appending them brings the file up to date from any position between `_base` and the state's
    cursor."""

    def __init__(self, path: str, prefix: str, state: State, log: Log) -> None:
        self._file, self._state, self._log = MirrorFile(path, prefix), state, log
        self.path = path
        self._base = ""                   # a cursor, or empty if the changed keys are unknown, as after a reset
        self._dirty: Set[str] = set()
        self._is_due = False
        self._must_erase = False          # the file may have a private value that is no longer current
        self._rest_s = self._erase_at = 0.0  # the pause after a rewrite, and the end of the current one
        self._inode = 0                   # changes when any process rewrites the file
        self._wake, self._stop = threading.Event(), threading.Event()

    def load(self) -> None:
        """Loads the file into the mirror's in-memory state. A missing or unusable file is ignored."""
        update, began = Update(True), time.monotonic()
        try:
            header, update.written, has_private = self._file.load()
        except FileNotFoundError:
            return
        except (OSError, Unusable) as error:
            self._log("mirror ignores its file %s:" % self.path, str(error))
            return
        cursor, age = cursor_parse(header.cursor), time.time() - header.confirmed
        assert cursor is not None
        self._rest_s = REST_FACTOR * (time.monotonic() - began)  # an estimate, for the rewrites of other processes
        with State.lock:
            self._state.publish(update, frozenset(), cursor.id, header.cursor)
            self._state.confirmed_ms = clock_ms() - max(age, 0) * 1000 if age > -CLOCK_SLACK_S else -math.inf
            self._base = header.cursor
            self._is_due = self._must_erase = has_private and header.length > header.rewritten

    def note(self, update: Update, changed: FrozenSet[str]) -> None:
        """Records an update that is about to be applied to the in-memory state. The caller holds State.lock."""
        # Appending leaves old values in the file, so the file is rewritten if the old or the new value of a changed key
        # is marked private. The new value counts because it may replace a secret that was not marked.
        for details in self._state.rows.details, update.written.details:
            self._must_erase |= any(PRIVATE_MARK in details[key] for key in details.keys() & changed)
        if update.is_reset:
            self._base, self._dirty = "", set()
        elif self._base:
            self._dirty.update(update.written.values, update.deleted)
        self._is_due = True
        self._wake.set()

    def _can_append(self, found: Header) -> bool:
        ahead = distance(self._base, found.cursor)
        return (ahead is not None and ahead >= 0 and distance(found.cursor, self._state.cursor) is not None
                and not found.is_bloated())

    def _erases(self, found: Header) -> bool:
        """Returns True if the file must be rewritten now to erase old private values. If the file is ahead of our
        state, the rewrite waits until we have caught up."""
        behind = distance(found.cursor, self._state.cursor) or 0
        if behind <= 0 and found.length == found.rewritten:  # another process has rewritten the file
            self._must_erase = False
        return self._must_erase and behind >= 0 and (time.monotonic() >= self._erase_at or self._stop.is_set())

    def _note_rewrite(self) -> None:
        """Begins a pause if any process has rewritten the file, so that those which share it also share the pause."""
        inode = os.stat(self.path).st_ino
        if inode != self._inode:
            self._inode, self._erase_at = inode, time.monotonic() + self._rest_s

    def _save(self, found: Optional[Header]) -> None:
        state, began = self._state, time.monotonic()
        if found is not None:
            self._note_rewrite()
        with State.lock:
            header = Header(state.cursor, time.time() - (clock_ms() - state.confirmed_ms) / 1000)
            if found is not None and self._erases(found):
                found = None
            elif found is not None and found.cursor == state.cursor:
                self._base, self._dirty = state.cursor, set()
            elif found is not None and not self._can_append(found):
                found = None
            self._must_erase &= found is not None
            keys, self._dirty, self._base, self._is_due = self._dirty, set(), state.cursor, False
            rows = state.rows.copy() if found is None else Rows(
                *({key: own[key] for key in keys if key in own} for own in state.rows))
        if found is None:
            self._file.rewrite(header, rows)
            self._rest_s, self._inode = REST_FACTOR * (time.monotonic() - began), 0
            self._note_rewrite()
        elif (distance(found.cursor, header.cursor) or 0) >= 0:
            confirmed = max(header.confirmed, found.confirmed if found.confirmed <= time.time() else -math.inf)
            self._file.append(found._replace(cursor=header.cursor, confirmed=confirmed), keys, rows)

    def _try_to_save(self) -> float:
        """Tries once to save the state. Returns how many seconds to wait before the next attempt."""
        began = time.monotonic()
        try:
            with self._file.locked():
                try:
                    found = self._file.read_header()
                except Unusable as error:
                    self._log("mirror replaces its file %s:" % self.path, str(error))
                    found = None
                self._save(found)
        except BlockingIOError:
            return BUSY_S
        except OSError as error:
            self._log("mirror cannot write its file %s, and keeps trying:" % self.path, str(error))
            with State.lock:
                self._base, self._dirty, self._is_due = "", set(), True
                self._must_erase = True
            # Wait longer after a slow attempt, so that retrying a large file on a full disk does not keep a CPU busy.
            return RETRY_S + 10 * (time.monotonic() - began)
        return PAUSE_S

    def run(self) -> None:
        """Keeps saving the state until stop() is called, and then saves it one last time."""
        while not self._stop.is_set():
            if self._is_due:
                self._stop.wait(self._try_to_save())
            elif self._wake.wait(max(self._erase_at - time.monotonic(), PAUSE_S) if self._must_erase else None):
                self._wake.clear()
            else:
                self._is_due = True
        for _ in range(LAST_TRIES):
            if not (self._is_due or self._must_erase) or self._try_to_save() != BUSY_S:
                return
            time.sleep(BUSY_S)

    def stop(self) -> None:
        self._stop.set()
        self._wake.set()

    def after_fork(self) -> None:
        self._file.drop_lock()
        self._wake, self._stop = threading.Event(), threading.Event()
