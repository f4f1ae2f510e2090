"""Keeps a copy of the keys with the tag "lamps" in lamps.db, and applies each change exactly once."""
import sqlite3
import time

import changeagent

db = sqlite3.connect("lamps.db")
db.execute("create table if not exists lamps (key primary key, state)")
db.execute("create table if not exists position (id primary key, cursor)")


def apply(change: changeagent.Change) -> None:
    if change.delete:
        db.execute("delete from lamps where key = ?", (change.key,))
    elif change.key is not None:
        db.execute("replace into lamps values (?, ?)", (change.key, change.data))


def commit(cursor: str) -> str:
    db.execute("replace into position values (1, ?)", (cursor,))
    db.commit()  # stores the lamps and the cursor, atomically
    return cursor


def reload(client: changeagent.Client) -> str:
    cursor = client.head().cursor  # read before the scan, so that no change made during the scan is missed
    db.execute("delete from lamps")
    for change in client.scan():  # the newest change of each key, even if trimmed from the log
        if "lamps" in change.tags:
            apply(change)
    return commit(cursor)


def follow(client: changeagent.Client, cursor: str) -> None:
    with client.follow(tags=["lamps"], cursor=cursor) as follower:
        while True:
            end = time.monotonic() + 0.1  # apply a burst of changes in one transaction
            while time.monotonic() < end and (change := follower.next(timeout=0.1)):
                apply(change)
            if follower.cursor != cursor:  # the cursor also advances while no lamp changes
                cursor = commit(follower.cursor)


with changeagent.Client("tcp://10.0.0.1:7600") as client:
    (cursor,) = db.execute("select cursor from position").fetchone() or (None,)
    while True:
        try:
            follow(client, cursor or reload(client))
        except changeagent.Error as error:
            if error.name not in ("E_TRUNCATED", "E_HISTORY"):
                raise
            cursor = None  # the log was trimmed past the cursor, or restored
