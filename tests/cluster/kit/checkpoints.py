"""Runs the checkpointer, reads what it has listed, and consumes from checkpoints."""
import hashlib
import json
import os
import signal
import sqlite3

from kit.changes import must_put, write
from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.files import read_bytes, read_text, write_file
from kit.harness import PATIENCE_S, ask_until, check, put_map, tool, wait_for

CHECKPOINTER = os.path.join(tool.BIN, "changeagent-checkpointer")
URL = "http://127.0.0.1:9/cp"  # nobody reads it: only the records are tested here


class Maker:
    """A checkpointer with a directory `work` of its own."""

    def __init__(self, sandbox, nodes, name, store, **settings):
        self.sandbox, self.dir = sandbox, os.path.join(sandbox.dir, name)
        os.makedirs(self.dir, exist_ok=True)
        self.log, self.config = os.path.join(self.dir, "log.txt"), os.path.join(self.dir, "c.zpl")
        self.settings = dict({"store": store, "work": os.path.join(self.dir, "work"), "name": name, "scope": ["*"],
                              "endpoints": [node.places()["api"] for node in nodes],
                              "every_s": 1, "takeover_s": 1, "hold_s": 600}, **settings)
        self.process = None
        self.write()

    def write(self, **changes):
        self.settings.update(changes)
        with open(self.config, "w") as file:
            file.write("checkpointer\n")
            for name, value in self.settings.items():
                for one in value if isinstance(value, list) else [value]:
                    file.write('    %s = "%s"\n' % (name, one))

    def once(self, *flags):
        """Runs it to its end. Gives the exit code and its messages."""
        argv = [CHECKPOINTER, "--config", self.config, *(flags or ("--once",))]
        done = execute(*argv)
        with open(self.log, "a") as log:
            log.write(done.stderr)
        return done.returncode, done.stderr

    def must(self, *events):
        code, said = self.once()
        check(code == 0 and all("event=" + event in said for event in events), "%d: %s" % (code, said))
        return said

    def make_next(self):
        """A run makes no checkpoint within every_s of the last one, so this repeats it."""
        wait_for("the next checkpoint", lambda: "event=checkpoint_listed" in self.must(), every=0.1)

    def start(self, env=None):
        self.process = self.sandbox.run([CHECKPOINTER, "--config", self.config], stdout=self.log, stderr=self.log,
                                        env=dict(os.environ, **env or {}))

    def end(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        return self.process.wait(timeout=PATIENCE_S)

    def said(self):
        return read_text(self.log)

    def wait_event(self, event, seconds=PATIENCE_S):
        wait_for("%s of %s" % (event, self.dir), lambda: "event=" + event in self.said(), every=0.05, seconds=seconds)


def fill_lamps(node, count, begin=0):
    """Keys that change more than once, some of them deleted, with tags that move."""
    for first in range(begin, begin + count, 100):
        write(node, *({"key": "lamp/%d" % (n * 7 % 113), "tags": ["coke/%d" % (n % 3)] if n % 4 else ["other"],
                       **({"delete": True} if n % 11 == 0 else {"data": "state %d" % n, "headers": {"n": str(n)}})}
                      for n in range(first, first + 100)))


def listed(node, scope="*"):
    """The checkpoints of a scope, the newest first."""
    rows = ask_until(node.places()["api"], "checkpoints", "checkpoints_are").get("checkpoints", [])
    return [row for row in rows if row["scope"] == scope]


def wait_listed(node, above=0, scope="*", seconds=PATIENCE_S):
    """The newest checkpoint, once it is as of a later change than this."""
    def newer():
        rows = listed(node, scope)
        return rows[0] if rows and rows[0]["id"] > above else None
    return wait_for("a checkpoint above %d" % above, newer, every=0.05, seconds=seconds)


def content(row):
    path = row["url"][len("file://"):]
    data = read_bytes(path)
    check(hashlib.sha256(data).digest() == row["sha256"] and len(data) == row["bytes"], "%s is not as listed" % path)
    return data


def state_in(data, sandbox):
    """Key -> id, as the file has them."""
    path = write_file(os.path.join(sandbox.dir, "read.sqlite"), data)
    database = sqlite3.connect(path)
    rows = dict(database.execute("SELECT key, id FROM changes ORDER BY key"))
    database.close()
    return rows


def drop(node, scope="*"):
    must_put(node.places()["api"], {"scope": scope}, checkpoint=True)


def record(node, **fields):
    return put_map(node.places()["api"], fields, checkpoint=True)


def begin_record(node, scope, change, after=0, by="one", takeover_s=60):
    return record(node, scope=scope, start=change, after=after, by=by, takeover_s=takeover_s, hold_s=600,
                  **{} if scope == "*" else {"exact": 1})


def end_record(node, scope, change, by="one", **more):
    api = node.places()["api"]
    hashed = ask_until(api, "get", "get_is", id=change)["change"]["hash"]
    fields = dict(scope=scope, end=change, by=by, hold_s=600, newest=change, url=URL, bytes=4096, rows=7,
                  sha256=bytes(range(32)), hash=hashed, history=ask_until(api, "hello", "hello_is")["history"])
    return record(node, **dict(fields, **more))


class Consumer:
    """Follows through the command line, and keeps of each key the newest change."""

    def __init__(self, sandbox, nodes, *words):
        self.path = os.path.join(sandbox.dir, "consumer%d" % len(sandbox.processes))
        with open(self.path, "w") as out, open(self.path + ".err", "w") as err:
            self.process = sandbox.run([CHANGEAGENT, "follow", "-o", "ndjson", *words,
                                        "-e", endpoints_of(nodes)], stdout=out, stderr=err)

    def lines(self):
        check(self.process.poll() is None, "the consumer ended with %s" % self.process.returncode)
        return [json.loads(line) for line in read_text(self.path).split("\n")[:-1]]

    def resets(self):
        return [line["reset"] for line in self.lines() if "reset" in line]

    def state(self):
        """Keys and ids. None: it has seen no change of the key `end` yet."""
        keys = {}
        for line in self.lines():
            if "reset" in line:
                keys = {}
            elif line.get("delete"):
                keys.pop(line["key"], None)
            elif line.get("key"):
                keys[line["key"]] = line["id"]
        return keys if "end" in keys else None

    def wait_state(self):
        return wait_for("the state of %s" % self.path, self.state, every=0.05)
