"""Runs `changeagent sync`, and reads what it has written as a user would."""
import contextlib
import os
import sqlite3
import subprocess

from kit.commands import CHANGEAGENT
from kit.files import text_of
from kit.harness import PATIENCE_S, check, wait_for

PREFIX = "app/"


def put_files(model, node, files):
    """Writes files in one put. None deletes a file."""
    return model.put(node, [(PREFIX + name, data) for name, data in files.items()])


def files_at(model, point=None):
    return {key[len(PREFIX):]: data for key, data in model.state(point, PREFIX).items()}


def read_tree(root):
    files = {}
    for directory, _, names in os.walk(root):
        for name in names:
            with open(os.path.join(directory, name), "rb") as file:
                files[os.path.relpath(file.name, root)] = file.read()
    return files


class Target:
    """The directory or the SQLite file of one sync, in a parent directory of its own."""

    def __init__(self, sandbox, node, name, sqlite=False, parent=None):
        self.sandbox, self.node, self.sqlite, self.process = sandbox, node, sqlite, None
        self.parent = parent or os.path.join(sandbox.dir, name + ".parent")
        self.path, self.log = os.path.join(self.parent, name), os.path.join(sandbox.dir, name + ".log")
        self.state = os.path.join(self.parent, ".%s.sync" % name)
        os.makedirs(self.parent, exist_ok=True)

    def argv(self, *flags, prefix=PREFIX):
        place = ["--sqlite", self.path] if self.sqlite else [self.path]
        return [CHANGEAGENT, "sync", prefix, *place, *flags,
                "--endpoints", self.node.places()["api"]]

    def start(self, *flags, **more):
        self.process = self.sandbox.run(self.argv(*flags), stderr=self.log, cwd=self.sandbox.dir, **more)
        return self

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.terminate()
        check(self.process.wait(PATIENCE_S) == 0,
              "exit code %r: %s" % (self.process.returncode, text_of(self.log)[-500:]))

    def once(self, *flags, code=0, prefix=PREFIX, **more):
        """Returns what it printed."""
        done = subprocess.run(self.argv("--once", *flags, prefix=prefix), capture_output=True, text=True, check=False,
                              timeout=100, cwd=self.sandbox.dir, **more)
        check(done.returncode == code, "%r: exit code %d: %s" % (flags, done.returncode, done.stderr))
        return done.stderr

    def read(self):
        """Returns the id and the files, or None before the first state."""
        if not os.path.lexists(self.path):
            return None
        if not self.sqlite:
            version = os.path.realpath(self.path)
            return int(os.path.basename(version).split("-")[0]), read_tree(version)
        with contextlib.closing(sqlite3.connect(self.path, timeout=60)) as db:
            db.execute("BEGIN")
            about = dict(db.execute("SELECT name, value FROM about"))
            rows = db.execute("SELECT key, CAST(data AS BLOB) FROM changes").fetchall()
        check(about["rows"] == len(rows), "%d rows, but %r" % (len(rows), about))
        return about["id"], {key[len(PREFIX):]: data or b"" for key, data in rows}

    def files(self):
        return (self.read() or (0, None))[1]

    def check_complete(self, model):
        """Checks that it shows a state that the cluster had, and returns its id."""
        id, files = self.read() or (0, {})
        check(id in model.put_ends and files == files_at(model, id), "%s at %d is no state of the cluster: %r" % (
            self.path, id, {name: data[:12] for name, data in files.items()}))
        return id

    def wait_files(self, files):
        def is_equal():
            check(self.process.poll() is None, "it has exited: " + text_of(self.log)[-500:])
            return self.files() == files
        wait_for("the state in " + self.path, is_equal)

    def wait_log(self, text, count=1):
        wait_for("%r in %s" % (text, self.log), lambda: text_of(self.log).count(text) >= count)

    def versions(self):
        versions = os.path.join(self.state, "versions")
        return sorted(os.path.join(versions, name) for name in os.listdir(versions) if "." not in name)

    def age_versions(self, seconds):
        for path in self.versions():
            replaced = os.stat(path).st_mtime - seconds
            os.utime(path, (replaced, replaced))
