"""A copy of some tags in each language. It prints its events as JSON, and can be killed, and resumed at its cursor."""
import json
import os
import sys

from kit.commands import CHANGEAGENT
from kit.files import text_of
from kit.harness import TESTS, check, wait_for
from kit.http_clients import BROWSER_MODULE, build_go, whole_lines
from kit.node_library import NODE_LIBRARY, need_library
from kit.python_library import LIBRARY

KINDS = "c", "python", "node", "go", "browser"
PROGRAMS = os.path.join(TESTS, "kit", "copy_programs")
DEPARTED = {"changeagent-departed": "true"}


def matches(terms, tags):
    return any(tag == term or (term.endswith("/*") and tag.startswith(term[:-1])) for term in terms for tag in tags)


def build_copies(sandbox):
    """Returns the path of the Go program."""
    need_library()
    return build_go(sandbox, os.path.join(PROGRAMS, "copy.go"))


class Copy:
    """`rows` has the id of each key. The kind "worker" is `follow` without --checkpoint."""

    def __init__(self, sandbox, kind, terms, endpoints, url="", go="", credentials=None):
        self.sandbox, self.kind, self.terms, self.endpoints = sandbox, kind, terms, endpoints
        self.url, self.go, self.env = url, go, dict(os.environ, PYTHONPATH=LIBRARY)
        if credentials:
            self.env["CHANGEAGENT_CREDENTIALS"] = credentials
        self.rows, self.cursor, self.process, self.received, self.resets = {}, "", None, [], 0

    def start(self):
        tags, script = ",".join(self.terms), os.path.join(PROGRAMS, "copy.mjs")
        follow = [CHANGEAGENT, "follow", "-o", "ndjson", "-e", ",".join(self.endpoints),
                  *("--tag=" + term for term in self.terms), *(["--cursor", self.cursor] if self.cursor else [])]
        argv = {"c": [*follow, "--checkpoint"], "worker": follow,
                "python": [sys.executable, os.path.join(PROGRAMS, "tag_copy.py"), tags, self.cursor, *self.endpoints],
                "node": ["node", script, NODE_LIBRARY, tags, self.cursor, *self.endpoints],
                "go": [self.go, tags, self.cursor, self.url],
                "browser": ["node", script, BROWSER_MODULE, tags, "", self.url]}[self.kind]
        self.path, self.count = os.path.join(self.sandbox.dir, "%s.%d" % (self.kind, len(self.sandbox.processes))), 0
        self.process = self.sandbox.run(argv, stdout=self.path, stderr=self.path + ".txt", env=self.env)
        return self

    def take(self, row):
        check(all(matches(self.terms, [tag]) for tag in row["tags"]) if row.get("headers") == DEPARTED else
              matches(self.terms, row["tags"]), "%s has got a foreign tag: %r" % (self.path, row))
        check(row.get("headers") != DEPARTED or (row["delete"] and not row.get("data") and self.kind != "worker"), row)
        self.received.append(row)
        self.rows.pop(row.get("key"), None)
        if row.get("key") and not row.get("delete"):
            self.rows[row["key"]] = row["id"]

    def read(self):
        lines = whole_lines(self.path)
        for line in map(json.loads, lines[self.count:]):
            if "reset" in line:
                self.rows, self.cursor, self.resets = {}, "", self.resets + 1
            elif "tags" in line:
                self.take({"id": line.get("_id"), **line})
            self.rows, self.cursor = line.get("rows", self.rows), line.get("cursor", self.cursor) or ""
        self.count = len(lines)
        return self.rows

    def wait(self, condition):
        def holds():
            check(self.process.poll() is None, "%s has ended: %s" % (self.path, text_of(self.path + ".txt")[-500:]))
            return condition(self.read())
        wait_for("%s, which follows %s" % (self.path, self.terms), holds, every=0.02)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.read()
        self.process = None
