"""changeagent: a client for a replicated log of changes.

    import changeagent

    with changeagent.Client("tcp://10.0.0.1:7600", "tcp://10.0.0.2:7600") as client:
        client.put(b"on", key="lamp/7", tags=["lamps"])
        print(client.get(key="lamp/7").data)

AsyncClient has the same calls for asyncio. docs/python.md is the manual."""
from ._asyncio import AsyncClient, AsyncFollower, AsyncStateFollower, AsyncWatcher
from ._blocking import Client, Follower, StateFollower, Watcher
from ._mirror import AsyncMirror, Mirror
from ._state import Snapshot
from .errors import Conflict, Error, NoLeader, OutcomeOpen, Refused, TimedOut, Truncated, UsageError
from .types import (Change, Count, Expect, Head, Page, Reset, Result, StateEvent, Status, Synced, Token, WatchEvent,
                    Write)

__all__ = ["AsyncClient", "AsyncFollower", "AsyncMirror", "AsyncStateFollower", "AsyncWatcher", "Change", "Client",
           "Conflict", "Count", "Error", "Expect", "Follower", "Head", "Mirror", "NoLeader", "OutcomeOpen", "Page",
           "Refused", "Reset", "Result", "Snapshot", "StateEvent", "StateFollower", "Status", "Synced", "TimedOut",
           "Token", "Truncated", "UsageError", "WatchEvent", "Watcher", "Write"]
