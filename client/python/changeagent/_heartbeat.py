"""Tells a node that a named mirror is running. Nothing waits for the reply, which may be queued behind a large page,
and is an error if the node is too old."""
from __future__ import annotations

import contextlib
import hashlib
import socket
from typing import Any, Dict

HEARTBEAT_MS = 5000
STATUS_LEVEL = 9  # the feature level from which a report can have `flags`
PRESENCE = 1      # in `flags`: this watcher sends heartbeats


def heartbeat_of(name: str, prefix: str) -> Dict[str, Any]:
    """Builds the heartbeat message. Its `process` field identifies the machine, so that the workers of a server can
    share a name however they start."""
    boot = b""
    with contextlib.suppress(OSError), open("/proc/sys/kernel/random/boot_id", "rb") as file:
        boot = file.read()
    digest = hashlib.sha256(boot + ("%s/%s" % (socket.gethostname(), name)).encode(errors="replace")).digest()
    return {"verb": "heartbeat", "consumer": name, "prefix": prefix, "process": int.from_bytes(digest[:6], "big")}
