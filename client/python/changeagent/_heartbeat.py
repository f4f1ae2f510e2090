"""Tells a node that a mirror with a consumer name is running. The client does not wait for the reply, because the reply
may be queued behind a large page, and an older node replies with an error."""
from __future__ import annotations

import contextlib
import hashlib
import socket
from typing import Any, Dict

HEARTBEAT_MS = 5000
STATUS_LEVEL = 9  # the feature level from which a report can have `flags`
PRESENCE = 1      # the bit in a report's `flags` that says that the mirror sends heartbeats


def heartbeat_of(name: str, prefix: str) -> Dict[str, Any]:
    """Builds the heartbeat message. Its `process` field identifies the machine rather than the process, so that the
    worker processes of one server can share a consumer name, no matter how they were started."""
    boot = b""
    with contextlib.suppress(OSError), open("/proc/sys/kernel/random/boot_id", "rb") as file:
        boot = file.read()
    digest = hashlib.sha256(boot + ("%s/%s" % (socket.gethostname(), name)).encode(errors="replace")).digest()
    return {"verb": "heartbeat", "consumer": name, "prefix": prefix, "process": int.from_bytes(digest[:6], "big")}
