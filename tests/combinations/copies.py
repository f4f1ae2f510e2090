"""The watchers that keep a local copy: mirrors and `sync`. read() returns the states that they have published, as
{"state": changes, "id": ID or None, "store": path}. `store` is a directory that survives a restart; None: a new one."""
import contextlib
import json
import os
import sqlite3
import tempfile
import time

import programs
from watchers import Process

POLL_S = 0.02


class Mirror(Process):
    def __init__(self, world, access, prefix, store, command):
        self.store = store or tempfile.mkdtemp(prefix="copy.", dir=world.sandbox.dir)
        super().__init__(world, access, prefix, self.store, command)

    def read(self, seconds):
        return [dict(line, store=self.store) for line in super().read(seconds)]


class Sync(Mirror):
    """It prints nothing, so the test polls its target as any reader would."""

    def read(self, seconds):
        end = time.monotonic() + seconds
        while not (states := self.new_states()) and time.monotonic() < end:
            super().read(POLL_S)  # raises a Fault if it has exited
        return [dict(state, store=self.store) for state in states]


class SyncFile(Sync):
    def __init__(self, world, access, prefix, store):
        self.last = None
        super().__init__(world, access, prefix, store, programs.sync_file)

    def new_states(self):
        path = os.path.join(self.store, "copy.db")
        if not os.path.exists(path):
            return []
        with contextlib.closing(sqlite3.connect("file:%s?mode=ro" % path, uri=True, timeout=0)) as file:
            try:
                file.execute("BEGIN")
                (position,), = file.execute("SELECT value FROM about WHERE name = 'id'")
                rows = file.execute("SELECT id, key, tags, data FROM changes").fetchall()
            except sqlite3.OperationalError as error:
                if error.sqlite_errorname in ("SQLITE_BUSY", "SQLITE_READONLY_ROLLBACK"):
                    return []  # it is being written, or `sync` has yet to roll back after a kill
                raise
        previous, self.last = self.last, {"id": position, "state": [
            {"id": id, "key": key, "tags": json.loads(tags), "data": data} for id, key, tags, data in rows]}
        return [] if previous == self.last else [self.last]


class SyncDirectory(Sync):
    """The reload command keeps each version with its id, so that polling misses none. It can outlive a `sync` that is
    killed, so each start has its own place for them."""

    def __init__(self, world, access, prefix, store):
        self.prefix, self.live, self.count = prefix, None, 0
        self.kept = tempfile.mkdtemp(prefix="reloads.", dir=world.sandbox.dir)
        reload = ('cd -P "$CHANGEAGENT_DIR" && copy=$(mktemp -d {0}/XXXXXX) && cp -al . "$copy" && '
                  'echo "$CHANGEAGENT_ID $copy" >>{0}/list').format(self.kept)
        open(os.path.join(self.kept, "list"), "w").close()
        super().__init__(world, access, prefix, store,
                         lambda *arguments: programs.sync_directory(*arguments, reload))

    def state_of(self, directory, position):
        rows = []
        for parent, _, names in os.walk(directory):
            for path in (os.path.join(parent, name) for name in names):
                with open(path) as file:
                    rows.append({"id": 0, "key": self.prefix + os.path.relpath(path, directory), "data": file.read()})
        return {"state": rows, "id": position, "only_data": True}

    def new_states(self):
        with open(os.path.join(self.kept, "list")) as file:
            reloads = [line.split() for line in file if line.endswith("\n")][self.count:]
        self.count += len(reloads)
        states = [self.state_of(copy, int(position)) for position, copy in reloads]
        link = os.path.join(self.store, "live")
        if os.path.islink(link) and (live := os.path.realpath(link)) != self.live:
            self.live = live
            states.append(self.state_of(live, None))
        return states
