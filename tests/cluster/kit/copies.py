"""The four programs of one release that keep a prefix in files: both kinds of `sync`, and both mirrors."""
import json
import os
import sys

from kit.files import text_of
from kit.harness import PATIENCE_S, ROOT, Sandbox, check, wait_for
from kit.sync import PREFIX, Target

MIRROR = os.path.join(ROOT, "tests", "combinations", "mirror")


class Copies:
    """Their files are in the directory `copies` of the sandbox. They report as the consumers copy.*."""

    def __init__(self, sandbox: Sandbox, checkout: str, endpoints: list[str]) -> None:
        self.sandbox, self.dir = sandbox, os.path.join(sandbox.dir, "copies")
        self.tree = Target(sandbox, None, "tree", parent=self.dir)
        self.table = Target(sandbox, None, "table", sqlite=True, parent=self.dir)
        sync = [os.path.join(checkout, "build", "bin", "changeagent"), "sync", PREFIX, "-e", ",".join(endpoints)]

        def options(name: str) -> str:
            mirror = {"prefix": PREFIX, "file": os.path.join(self.dir, name), "consumer": "copy." + name}
            return json.dumps({"endpoints": endpoints, "credentials": None, "mirror": mirror})
        commands = {
            "tree": [*sync, self.tree.path, "--consumer", "copy.tree"],
            "table": [*sync, "--sqlite", self.table.path, "--consumer", "copy.table"],
            "python": [sys.executable, "-B", MIRROR + ".py", options("python")],
            "node": ["node", MIRROR + ".mjs", os.path.join(checkout, "build", "node", "index.js"), options("node")]}
        environment = dict(os.environ, PYTHONPATH=os.path.join(checkout, "client", "python"))
        self.processes = {}
        for name, argv in commands.items():
            with open(self.path(name + ".out"), "wb") as out, open(self.path(name + ".log"), "wb") as log:
                self.processes[name] = sandbox.run(argv, stdout=out, stderr=log, env=environment)

    def path(self, name: str) -> str:
        return os.path.join(self.sandbox.dir, name)

    def files(self, name: str) -> dict[str, bytes] | None:
        check(self.processes[name].poll() is None, "%s has exited: %s" % (name, text_of(self.path(name + ".log"))))
        if name in ("tree", "table"):
            return getattr(self, name).files()
        lines = text_of(self.path(name + ".out")).split("\n")[:-1]
        if not lines or not os.path.exists(os.path.join(self.dir, name)):
            return None
        return {row["key"][len(PREFIX):]: row["data"].encode() for row in json.loads(lines[-1])["state"]}

    def wait_files(self, files: dict[str, bytes]) -> None:
        for name in self.processes:
            wait_for("the state in the copy '%s'" % name, lambda: self.files(name) == files, every=0.05)

    def stop(self) -> None:
        for process in self.processes.values():
            process.terminate()
            process.wait(PATIENCE_S)
