#!/usr/bin/python3
"""driver.py [asyncio]: the driver of the Python library. `run` explains the commands."""
import asyncio
import concurrent.futures
import hashlib
import json
import os
import sys
import time

sys.dont_write_bytecode = True
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
sys.path.insert(0, os.environ.get("CHANGEAGENT_PYTHON", os.path.join(ROOT, "client", "python")))
import changeagent  # noqa: E402

RESULTS = {changeagent.Refused: "refused", changeagent.UsageError: "usage", changeagent.TimedOut: "timeout",
           changeagent.OutcomeOpen: "open", changeagent.NoLeader: "no leader", changeagent.Truncated: "truncated",
           changeagent.Conflict: "conflict"}
QUERY = ("tags", "all_tags", "no_tags", "since", "cursor", "now", "limit", "reverse")


def show(change):
    if isinstance(change, changeagent.Reset):
        return {"reset": True}
    return {"id": change.id, "ts": str(change.ts), "hash": change.hash.hex(), "type": change.type, "key": change.key,
            "tags": list(change.tags), "ctype": change.ctype, "headers": dict(change.headers),
            "delete": change.delete, "data": bytes(change.data).hex(), "cursor": change.cursor}


def delay_us(change):
    return (time.time_ns() - change.ts) // 1000


class Driver:
    """A client and one follower."""

    def __init__(self, wait):
        self.client = self.follower = self.sum = None
        self.tokens = []  # of the rows of `take`, over all followers
        self.wait = wait  # returns the result of a call; with asyncio it runs the coroutine

    def open(self, endpoints, timeout_ms=30000, keys=None, credentials=None):
        kind = changeagent.Client if self.wait is returned else changeagent.AsyncClient
        keys = dict(zip(("server_key", "public_key", "secret_key"), keys or ()))
        self.client = kind(*endpoints, timeout=timeout_ms / 1000, credentials=credentials, **keys)

    def close(self):
        self.wait(self.client.close())

    def put(self, data="", write=None, expect=None, deadline_ms=None, delete=False, **fields):
        change = changeagent.Change(bytes.fromhex(data), delete=delete, **fields)
        conditions = [changeagent.Expect(**one) for one in expect or ()]
        name = changeagent.Write(bytes.fromhex(write["txid"]), int(write["born"])) if write else None
        deadline = deadline_ms / 1000 if deadline_ms else None
        return self.done(self.wait(self.client.put_many([change], conditions, deadline, write=name)))

    def put_at_once(self, count, under_way, tags, size=0, each=""):
        """So many puts at a time: in threads, or in tasks; `each`: by put_each, of a "list" or an "iterator"."""
        numbers = iter(range(count))  # next() is atomic
        if each:
            changes = [changeagent.Change(b"x" * size, tags=tags)] * count
            for _ in self.client.put_each(changes if each == "list" else iter(changes), under_way):
                pass
            return
        if self.wait is returned:
            def put_some():
                for _ in numbers:
                    self.client.put(b"x" * size, tags=tags)
            with concurrent.futures.ThreadPoolExecutor(under_way) as pool:
                for thread in [pool.submit(put_some) for _ in range(under_way)]:
                    thread.result()  # raises what it raised
            return

        async def one():
            for _ in numbers:
                await self.client.put(b"x" * size, tags=tags)

        async def all_of_them():
            await asyncio.gather(*(one() for _ in range(under_way)))
        self.wait(all_of_them())

    def new_write(self):
        write = self.wait(self.client.new_write())
        return {"write": {"txid": write.txid.hex(), "born": str(write.born)}}

    def outcome(self, write, abort=False):
        name = changeagent.Write(bytes.fromhex(write["txid"]), int(write["born"]))
        return self.done(self.wait(self.client.outcome(name, abort)))

    @staticmethod
    def done(result):
        return {"id": result.id, "last_id": result.last_id, "cursor": result.cursor}

    def get(self, id=None, key=None):
        change = self.wait(self.client.get(id, key=key))
        return {"rows": [show(change)]} if change else {"result": "not found"}

    def all(self, changes):
        async def collect():
            return [change async for change in changes]
        return {"rows": [show(change) for change in (changes if self.wait is returned else self.wait(collect()))]}

    def list(self, **query):
        return self.all(self.client.list(**query))

    def scan(self, prefix):
        return self.all(self.client.scan(prefix))

    def count(self, tags):
        return {"is": self.wait(self.client.count(tags)).count}

    def follow(self, hold_s=None, **query):
        query["hold"] = hold_s

        async def open_follower():
            return self.client.follow(**query)
        self.sum = hashlib.sha256()
        self.follower = self.client.follow(**query) if self.wait is returned else self.wait(open_follower())

    def watch(self, prefix):
        async def open_watcher():
            return self.client.watch(prefix)
        watcher, rows = self.client.watch(prefix) if self.wait is returned else self.wait(open_watcher()), []
        try:
            while True:
                event = next(watcher) if self.wait is returned else self.wait(anext(watcher))
                if isinstance(event, changeagent.Synced):
                    return {"rows": rows}
                if not isinstance(event, changeagent.Reset):
                    rows.append(show(event))
        finally:
            self.wait(watcher.close())

    def ack(self, through=0):
        self.follower.ack(*self.tokens[through - 1:through] if through else ())

    def unfollow(self):
        self.wait(self.follower.close())

    def next(self, seconds):
        if self.wait is returned:
            return self.follower.next(seconds)

        async def wait_for_it():
            try:
                return await asyncio.wait_for(self.follower.__anext__(), seconds)
            except asyncio.TimeoutError:
                return None
        return self.wait(wait_for_it())

    def skip(self, count):
        """As take, but only counts."""
        async def skip_all():
            async for _ in self.follower:
                if next(numbers, None) is None:
                    return
        numbers = iter(range(count - 1))
        if self.wait is returned:
            for _ in zip(numbers, self.follower):
                pass
        else:
            self.wait(skip_all())

    def drain(self):
        """Skips the changes that have arrived, without waiting."""
        while self.next(0) is not None:
            pass

    def delays(self, count):
        """As take, but prints how many microseconds after its log time each change came."""
        async def of_all():
            return [delay_us(await self.follower.__anext__()) for _ in range(count)]
        if self.wait is returned:
            return {"us": [delay_us(next(self.follower)) for _ in range(count)]}
        return {"us": self.wait(of_all())}

    def digest(self, count, ms):
        """As take, but prints how many there were, and a digest of all since `follow`."""
        found, end, error = 0, time.monotonic() + ms / 1000, {}
        try:
            while found < count and (left := end - time.monotonic()) > 0:
                change = self.next(left)
                if change is not None:
                    self.sum.update(change.id.to_bytes(8, "little") + change.hash + change.data)
                    found += 1
        except changeagent.Error as failed:
            error = explain(failed)
        return {"found": found, "digest": self.sum.hexdigest(), **error}

    def take(self, count, ms):
        """So many changes, or with 0 all that come in this time."""
        rows, end, error = [], time.monotonic() + ms / 1000, {}
        try:
            while (not count or len(rows) < count) and time.monotonic() < end:
                change = self.next(max(0.001, end - time.monotonic()))
                if change is not None:
                    rows.append(show(change))
                    self.tokens.append(change.token)
        except changeagent.Error as failed:
            error = explain(failed)
        return {"rows": rows, "cursor": self.follower.cursor, **error}


def explain(error):
    return {"result": RESULTS[type(error)], "name": error.name, "detail": error.detail, "first_id": error.first_id,
            "fork_id": error.fork_id,
            "current": error.current}


def returned(result):
    return result


def main(argv):
    driver = Driver(asyncio.new_event_loop().run_until_complete if argv[1:] == ["asyncio"] else returned)
    for line in sys.stdin:
        command = json.loads(line)
        try:
            result = getattr(driver, command.pop("call"))(**command) or {}
        except changeagent.Error as error:
            result = explain(error)
        print(json.dumps({"result": "ok", **result}), flush=True)


if __name__ == "__main__":
    main(sys.argv)
