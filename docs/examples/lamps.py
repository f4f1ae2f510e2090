"""Keeps a copy of the keys with the tag "lamps" in lamps.db, and applies each change exactly once."""
import sqlite3
import time

import changeagent

db = sqlite3.connect("lamps.db")
db.execute("create table if not exists lamps (key primary key, state)")
db.execute("create table if not exists position (id primary key, cursor)")


def apply(event: changeagent.Change | changeagent.Reset) -> None:
    if isinstance(event, changeagent.Reset):  # at the first start, and after a trim or a restore; all lamps follow
        db.execute("delete from lamps")
    elif event.delete:  # also if the key has lost the tag
        db.execute("delete from lamps where key = ?", (event.key,))
    elif event.key is not None:
        db.execute("replace into lamps values (?, ?)", (event.key, event.data))


(cursor,) = db.execute("select cursor from position").fetchone() or (None,)
with changeagent.Client("tcp://10.0.0.1:7600") as client:
    follower = client.follow(tags=["lamps"], cursor=cursor, checkpoint=True)
    while True:
        end = time.monotonic() + 0.1  # apply a burst of changes in one transaction
        while time.monotonic() < end and (event := follower.next(timeout=0.1)):
            apply(event)
        # The cursor is empty until all lamps have arrived, and also advances while no lamp changes.
        if follower.cursor and (db.in_transaction or follower.cursor != cursor):
            cursor = follower.cursor
            db.execute("replace into position values (1, ?)", (cursor,))
            db.commit()  # stores the lamps and the cursor, atomically
