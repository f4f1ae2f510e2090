"""A named worker in each language. It sleeps for the milliseconds in a change's data, and then prints the change's id.
On SIGTERM it finishes that change, and stops."""
import os
import re

from kit import harness
from kit.changes import write
from kit.commands import CHANGEAGENT, execute
from kit.consumers import consumer_rows
from kit.files import directory_in, read_text, text_of, write_file
from kit.harness import PATIENCE_S, ROOT, TESTS, check, wait_for
from kit.http_clients import GO_MODULE, build_go, whole_lines
from kit.machine import need_program
from kit.node_library import NODE_LIBRARY, need_library
from kit.python_library import LIBRARY

KINDS = "c", "python", "asyncio", "node", "go", "java", "command"
PROGRAMS = os.path.join(TESTS, "kit", "worker_programs")
STANDBY = "standing by"
JAVA_WORK = r"""static void process(String json) {
        var ms = java.util.regex.Pattern.compile("\"data\\w*\":\"?(\\d+)").matcher(json);
        var id = java.util.regex.Pattern.compile("\"_id\":(\\d+)").matcher(json);
        if (ms.find()) java.util.concurrent.locks.LockSupport.parkNanos(1000000L * Integer.parseInt(ms.group(1)));
        json = id.find() ? id.group(1) : json;
"""


def order(node, ms=0):
    """Writes a change that takes this long to process, and returns its id."""
    return write(node, {"data": str(ms), "ctype": "text/plain"})


def is_active(node, name):
    return any(row.get("active") for row in consumer_rows(node, pattern=name))


class Worker:
    def __init__(self, sandbox, kind, argv, env):
        self.kind, self.path = kind, os.path.join(sandbox.dir, "%s.%d" % (kind, len(sandbox.processes)))
        self.process = sandbox.run(argv, stdout=self.path, stderr=self.path + ".txt", env=env)

    def ids(self):
        return [int(line) for line in whole_lines(self.path)]

    def said(self):
        return text_of(self.path + ".txt")

    def check_running(self):
        check(self.process.poll() is None, "%s has ended: %s" % (self.path, self.said()[-500:]))

    def wait_id(self, id, seconds=PATIENCE_S):
        wait_for("%s to process %d" % (self.path, id), lambda: self.check_running() or id in self.ids(),
                 seconds=seconds, every=0.02)

    def wait_standby(self):
        wait_for("%s to stand by" % self.path, lambda: self.check_running() or STANDBY in self.said(), every=0.05)

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Workers:
    """Builds the programs. The Java one is the manual's example, with another `process`. With a checkout, they use
    its libraries."""

    def __init__(self, sandbox, checkout=None):
        def part(path, default):
            return os.path.join(checkout, path) if checkout else default
        need_library()
        need_program("java")
        self.sandbox, self.node_library = sandbox, part("build/node/index.js", NODE_LIBRARY)
        self.c = os.path.join(part("build/plain/tests/cluster", os.path.dirname(harness.LOAD)), "worker")
        self.command = part("build/bin/changeagent", CHANGEAGENT)
        self.go = build_go(sandbox, os.path.join(PROGRAMS, "worker.go"), part("client/go", GO_MODULE))
        self.environment = dict(os.environ, PYTHONPATH=part("client/python", LIBRARY))
        self.classes = directory_in(sandbox, "java")
        source = read_text(ROOT, "docs/examples/Worker.java")
        write_file(self.classes + "/Worker.java", re.sub(r"static void process.*\n", lambda _: JAVA_WORK, source))
        execute(need_program("javac"), "-J-XX:TieredStopAtLevel=1", self.classes + "/Worker.java", code=0)

    def argv(self, kind, name, nodes, urls):
        endpoints = [node.places()["api"] for node in nodes]
        python = "/usr/bin/python3", os.path.join(PROGRAMS, "worker.py")
        return {
            "c": [self.c, name, *endpoints],
            "python": [*python, "blocking", name, *endpoints],
            "asyncio": [*python, "asyncio", name, *endpoints],
            "node": ["node", os.path.join(PROGRAMS, "worker.mjs"), self.node_library, name, *endpoints],
            "go": [self.go, name, *urls],
            "java": ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", self.classes,
                     "Worker", "%s/follow?consumer=%s" % (urls[0].rstrip("/"), name)],
            "command": [self.command, "follow", "-e", ",".join(endpoints), "--consumer", name, "--", "sh", "-c",
                        'read ms; [ $ms = 0 ] || sleep ${ms}e-3; echo $CHANGEAGENT_ID'],
        }[kind]

    def start(self, kind, name, nodes, urls, before=()):
        return Worker(self.sandbox, kind, [*before, *self.argv(kind, name, nodes, urls)], self.environment)

    def start_each(self, nodes, urls, before=()):
        """Starts a worker of each kind, with the kind as its name."""
        return [self.start(kind, kind, nodes, urls, before) for kind in KINDS]
