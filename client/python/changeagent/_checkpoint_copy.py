"""Copies a checkpoint from a directory or a web server into a temporary file, and verifies it. These calls block."""
from __future__ import annotations

import base64
import contextlib
import errno
import hashlib
import http.client
import os
import socket
import ssl
import stat
import tempfile
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from typing import Any, Callable, Dict, Iterator, NamedTuple, Optional

from . import _s3, _s3_process
from .errors import Refused

BUFFER_BYTES, FAILURES_MAX, RESTARTS_MAX, REDIRECTS_MAX, PAUSE_S = 1 << 20, 3, 3, 5, 0.5


class Checkpoint(NamedTuple):
    """A checkpoint as the cluster lists it."""

    url: str
    cursor: str
    size: int
    sha256: bytes


class Rejected(Exception):
    """This checkpoint cannot be used now, but another checkpoint may work."""


class Interrupted(Rejected):
    """The server sent only part of the file. Resuming the download later is better than falling back to an older
    checkpoint."""


def _no_room(error: OSError) -> Refused:
    return Refused("E_NOSPACE" if error.errno in (errno.ENOSPC, errno.EDQUOT) else "E_IO",
                   "cannot write a copy of the checkpoint: %s; TMPDIR, or else /var/tmp, must have room for it" % error)


class _StatusError(OSError):
    """The server replied with an error."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status = status


class _Redirects(urllib.request.HTTPRedirectHandler):
    max_redirections = REDIRECTS_MAX
    was_used = False

    def redirect_request(self, *arguments: Any, **options: Any) -> Optional[urllib.request.Request]:
        self.was_used = True
        return super().redirect_request(*arguments, **options)


def _tls_context(url: str) -> Optional[ssl.SSLContext]:
    """Returns a TLS context with AWS_CA_BUNDLE for a trusted server, or None to use the default context."""
    bundle = os.environ.get("AWS_CA_BUNDLE", "")
    is_used = os.access(bundle, os.R_OK) and _s3.is_trusted(url, os.environ)
    return ssl.create_default_context(cafile=bundle) if is_used else None


def _open(url: str, offset: int, signature: Dict[str, str], redirects: _Redirects, timeout_s: float) -> Any:
    """Sends a GET request. Only HTTP and HTTPS are allowed, even after a redirect. The target of a redirect gets no
    credentials."""
    opener = urllib.request.OpenerDirector()
    for handler in (urllib.request.ProxyHandler(), urllib.request.UnknownHandler(), urllib.request.HTTPHandler(),
                    urllib.request.HTTPSHandler(context=_tls_context(url)), urllib.request.HTTPDefaultErrorHandler(),
                    redirects, urllib.request.HTTPErrorProcessor()):
        opener.add_handler(handler)
    parts = urllib.parse.urlsplit(url)
    user, _, host = parts.netloc.rpartition("@")
    request = urllib.request.Request(parts._replace(netloc=host).geturl(),
                                     headers={"Range": "bytes=%d-" % offset} if offset else {})
    if user:
        secret = base64.b64encode(urllib.parse.unquote_to_bytes(user)).decode()
        request.add_unredirected_header("Authorization", "Basic " + secret)
    for name, value in signature.items():
        request.add_unredirected_header(name, value)
    return opener.open(request, timeout=timeout_s)


def _read_error(error: urllib.error.HTTPError) -> bytes:
    with contextlib.closing(error), contextlib.suppress(OSError, http.client.HTTPException):
        return error.read(_s3.BODY_MAX)
    return b""


def _request(url: str, offset: int, timeout_s: float, cancelled: threading.Event) -> Any:
    """Requests `url` from `offset` on, and returns the response. If an S3 store requires a signature, the request is
    signed and sent again. Raises _StatusError or _s3_process.Failed."""
    read = _s3.Read(url, os.environ)
    while True:
        redirects = _Redirects()
        try:
            return _open(read.url, offset, read.headers(time.time()), redirects, timeout_s)
        except urllib.error.HTTPError as error:
            body = _read_error(error)
            if not read.retry(error.code, body, redirects.was_used):
                raise _StatusError(error.code, _s3.describe(error.code, body, read.advice)) from None
        if read.command:
            read.set_keys(_s3_process.run(read.command, cancelled))


class Copy:
    """The temporary copy of a checkpoint. One thread uses it, and another may call cancel(). A failure of the temporary
    file raises Refused."""

    def __init__(self, silence_s: float) -> None:
        self._silence_s, self._directory = silence_s, os.environ.get("TMPDIR") or "/var/tmp"
        self._path = ""  # empty for an unnamed file, which vanishes even if the process is killed
        self._checkpoint: Optional[Checkpoint] = None
        self._size, self._hash = 0, hashlib.sha256()
        self._connection: Optional[socket.socket] = None
        self._cancelled = threading.Event()
        try:
            fd = self._create()
        except OSError as error:
            raise _no_room(error) from None
        self._file = open(fd, "wb", buffering=0)

    def _create(self) -> int:
        if hasattr(os, "O_TMPFILE") and os.path.isdir("/proc/self/fd"):
            with contextlib.suppress(OSError):
                return os.open(self._directory, os.O_TMPFILE | os.O_RDWR, 0o600)
        fd, self._path = tempfile.mkstemp(prefix="changeagent-", dir=self._directory)
        return fd

    @contextlib.contextmanager
    def named(self) -> Iterator[str]:
        """Yields a path at which the copy can be opened. The copy is closed and the path is removed when the `with`
        block ends."""
        if not self._path:
            path, fd = os.path.join(self._directory, "changeagent-" + os.urandom(8).hex()), self._file.fileno()
            try:
                os.link("/proc/self/fd/%d" % fd, path, src_dir_fd=fd)  # src_dir_fd makes os.link() follow the symlink
            except OSError as error:
                raise _no_room(error) from None
            self._path = path
        try:
            yield os.path.abspath(self._path)
        finally:
            self.close()

    def close(self) -> None:
        path, self._path = self._path, ""
        self._file.close()
        if path:
            with contextlib.suppress(OSError):
                os.unlink(path)

    def cancel(self) -> None:
        self._cancelled.set()
        connection = self._connection
        if connection is not None:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def _clear(self) -> None:
        self._size, self._hash = 0, hashlib.sha256()
        try:
            self._file.truncate(self._file.seek(0))
        except OSError as error:
            raise _no_room(error) from None

    def _append(self, read: Callable[[int], bytes], size: int) -> None:
        """Appends data from `read` until the copy has `size` bytes or the source ends. Further bytes are not read."""
        while self._size < size and not self._cancelled.is_set():
            data, done = read(min(BUFFER_BYTES, size - self._size)), 0
            if not data:
                return
            try:
                while done < len(data):
                    done += self._file.write(data[done:])
            except OSError as error:
                raise _no_room(error) from None
            self._hash.update(data)
            self._size += len(data)

    def _from_directory(self, checkpoint: Checkpoint) -> None:
        self._clear()
        path = urllib.parse.unquote_to_bytes(checkpoint.url[len("file://"):])
        try:
            with open(path, "rb", buffering=0, opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK)) as file:
                info = os.fstat(file.fileno())
                if not stat.S_ISREG(info.st_mode) or info.st_size != checkpoint.size:
                    raise Rejected("the file does not have the size that was listed")
                self._append(file.read, checkpoint.size)
        except (OSError, ValueError) as error:
            raise Rejected(getattr(error, "strerror", None) or str(error)) from None

    def _receive(self, checkpoint: Checkpoint) -> bool:
        """Downloads as much as possible over one connection. Returns False if the server cannot continue where the copy
        ends."""
        try:
            response = _request(checkpoint.url, self._size, self._silence_s, self._cancelled)
        except _StatusError as error:
            if error.status in (404, 410):
                raise Rejected(str(error)) from None
            if error.status == 416 and self._size:
                return False
            raise
        with response:
            if self._size and not response.headers.get("Content-Range", "").startswith("bytes %d-" % self._size):
                return False
            if not response.isclosed():
                with socket.socket(fileno=os.dup(response.fileno())) as self._connection:
                    # Keep the duplicate non-blocking. It shares that flag with the response's socket, and the timeout
                    # of that socket works only in non-blocking mode.
                    self._connection.setblocking(False)
                    self._append(response.read1, checkpoint.size)
        return True

    def _from_server(self, checkpoint: Checkpoint) -> None:
        """Downloads the rest of the file. After a connection that delivered some bytes, it reconnects without a
        pause."""
        failures = restarts = 0
        has_new = False
        while self._size < checkpoint.size and not self._cancelled.wait(PAUSE_S if failures > 1 else 0):
            before, reason, is_final = self._size, "the server sent only a part of the file", False
            try:
                if not self._receive(checkpoint):
                    restarts, reason = restarts + 1, "the server cannot resume a download"
                    self._clear()
            except _s3_process.Failed as error:
                reason, is_final = str(error), True
            except (OSError, ValueError, http.client.HTTPException) as error:
                reason = str(error) or type(error).__name__
                is_silent = isinstance(getattr(error, "reason", error), socket.timeout) and self._size == before
                is_final = is_silent or (isinstance(error, _StatusError) and error.status in (400, 401, 403))
            has_new, failures = has_new or self._size > before, 1 if self._size > before else failures + 1
            if is_final or failures > FAILURES_MAX or restarts > RESTARTS_MAX:
                raise Interrupted(reason) if has_new else Rejected(reason)

    def fetch(self, checkpoint: Checkpoint) -> None:
        """Copies and verifies the checkpoint, resuming an earlier download of the same file. Raises Rejected on
        failure."""
        if self._checkpoint is None or self._checkpoint.sha256 != checkpoint.sha256:
            self._clear()
        self._checkpoint, is_resumed = checkpoint, self._size > 0
        (self._from_directory if checkpoint.url.startswith("file://") else self._from_server)(checkpoint)
        if self._size == checkpoint.size and self._hash.digest() == checkpoint.sha256:
            return
        self._clear()
        if not is_resumed or self._cancelled.is_set():
            raise Rejected("the file does not have the SHA-256 that was listed")
        self.fetch(checkpoint)
