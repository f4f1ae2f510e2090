"""Finds the newest intact checkpoint, and opens a copy of it. The work blocks, so it runs in a thread."""
from __future__ import annotations

import threading
from typing import Any, List, NamedTuple, Optional, Sequence, Union

from ._checkpoint_copy import Checkpoint, Copy, Interrupted, Rejected
from ._checkpoint_file import CheckpointFile, NewerFormat
from ._codec import cursor_parse
from ._log import Log
from .errors import Error, Refused


class Loaded(NamedTuple):
    file: CheckpointFile
    cursor: str  # the log position from which to continue after the checkpoint


def _scopes_of(tag: str) -> List[str]:
    """Returns the checkpoint scopes (tags or tag patterns) that cover a tag, narrowest first. For a/b/c, these are
    a/b/c, a/b/* and a/*."""
    return [tag, *(tag[:end] + "/*" for end in reversed(range(len(tag))) if tag[end] == "/")]


def choose(rows: Sequence[Any], tags: Sequence[str]) -> List[Checkpoint]:
    """Returns the usable checkpoints whose scope (a tag or a tag pattern) covers all of `tags`, narrowest scope first.
    Within a scope they keep the cluster's order, which is newest first."""
    above = [_scopes_of(tag) for tag in tags] or [[]]
    scopes = dict.fromkeys([*(scope for scope in above[0] if all(scope in each for each in above)), "*"])
    found = [Checkpoint(row.get("url", ""), row.get("cursor", ""), row.get("bytes", 0), row.get("sha256", b""))
             for scope in scopes for row in rows
             if isinstance(row, dict) and row.get("usable") and row.get("scope") == scope]
    return [one for one in found if tuple(map(type, one)) == (str, str, int, bytes) and cursor_parse(one.cursor)]


class Loader:
    """Loads a checkpoint in a thread. An interrupted download is kept, and the next attempt resumes it."""

    def __init__(self, tags: Sequence[str], silence_s: float, log: Log) -> None:
        self._tags, self._silence_s, self._log = tags, silence_s, log
        self._copy: Optional[Copy] = None
        self._lock, self._is_closed = threading.RLock(), False
        self.is_busy = False
        # The loaded checkpoint, or a permanent error. It stays None if an attempt failed but a later attempt may
        # succeed.
        self.result: Union[Loaded, Error, None] = None

    def start(self, checkpoints: Sequence[Checkpoint]) -> None:
        thread = threading.Thread(target=self._run, args=(checkpoints,), name="changeagent-checkpoint", daemon=True)
        self.is_busy = True
        thread.start()

    def _load(self, checkpoint: Checkpoint) -> Loaded:
        copy = self._copy = self._copy or Copy(self._silence_s)
        if self._is_closed:
            copy.cancel()
        copy.fetch(checkpoint)
        self._copy = None
        with copy.named() as path:
            return Loaded(CheckpointFile(path, self._tags), checkpoint.cursor)

    def _load_first(self, checkpoints: Sequence[Checkpoint]) -> Optional[Loaded]:
        for checkpoint in checkpoints:
            try:
                return self._load(checkpoint)
            except Rejected as error:
                if self._is_closed:
                    break
                self._log("checkpoint not loaded:", "%s: %s" % (error, checkpoint.url))
                if isinstance(error, NewerFormat) and checkpoint is checkpoints[-1]:
                    raise Refused("E_VERSION", "%s: %s" % (checkpoint.url, error)) from None
                if isinstance(error, Interrupted):
                    break
        return None

    def _run(self, checkpoints: Sequence[Checkpoint]) -> None:
        try:
            self.result = self._load_first(checkpoints)
        except Error as error:
            self.result = error.with_traceback(None)
        except Exception as error:
            self.result = Error("E_SYSTEM", "cannot load a checkpoint: %s: %s" % (type(error).__name__, error))
        with self._lock:
            self.is_busy = False
            if self._is_closed:
                self.close()

    def close(self) -> None:
        """Cancels the load and closes its files. If the loading thread is still running, this call does not wait for
        it; the thread removes the copy when it exits."""
        with self._lock:
            self._is_closed, copy = True, self._copy
            if copy is not None and self.is_busy:
                copy.cancel()
            elif copy is not None:
                copy.close()
            if not self.is_busy and isinstance(self.result, Loaded):
                self.result.file.close()
