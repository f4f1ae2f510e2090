"""The commands that write a whole prefix. None of them may free a lock that is held there."""
import json
import os
from collections.abc import Callable

from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.files import write_files
from kit.harness import Sandbox, check, tool, wait_for


class PrefixWriters:
    """Create it before the lock is first taken, so that `rollback` returns to a time without the lock."""

    def __init__(self, sandbox: Sandbox, nodes: list[tool.Node], prefix: str, may_abort: bool = False) -> None:
        self.sandbox, self.prefix, self.endpoints, self.version = sandbox, prefix, endpoints_of(nodes), 0
        self.source, self.has_machine, self.may_abort = os.path.join(sandbox.dir, "source"), False, may_abort
        self.publish()
        self.point = str(json.loads(self.run("get", prefix + "version", "-o", "ndjson"))["id"])
        self.by_name: dict[str, Callable[[], None]] = {
            "publish": self.publish, "rollback": self.rollback, "release": self.release}

    def run(self, *words: str) -> str:
        return str(execute(CHANGEAGENT, *words, "--endpoints", self.endpoints, code=0).stdout)

    def check_version(self, wanted: int) -> None:
        wait_for("version %d" % wanted, lambda: self.run("get", self.prefix + "version", "--raw") == str(wanted))

    def publish(self, *flags: str) -> None:
        """A write of the lock's key, such as a renewal by `changeagent lock`, aborts a staged release."""
        self.version += 1
        write_files(self.source, {"version": str(self.version)})
        done = execute(CHANGEAGENT, "publish", self.source, self.prefix, "--delete", *flags, "-e", self.endpoints)
        if not (self.may_abort and "was aborted: the prefix was changed" in done.stderr):
            check(done.returncode == 0, done.stderr)
            self.check_version(self.version)

    def rollback(self) -> None:
        self.run("rollback", self.prefix, "--to", self.point, "--yes")
        self.check_version(1)

    def release(self) -> None:
        if not self.has_machine:
            machine = self.sandbox.run([CHANGEAGENT, "sync", self.prefix, os.path.join(self.sandbox.dir, "live"),
                                        "--health", "true", "--consumer", "edge", "--endpoints", self.endpoints],
                                       stderr=os.path.join(self.sandbox.dir, "sync.log"))
            wait_for("the machine", lambda: "edge.release" in self.run("consumer", "list", "-o", "json") or
                     machine.poll() is not None, every=0.1)
            check(machine.poll() is None, "sync has exited")
            self.has_machine = True
        self.publish("--stages", "100%", "--bake", "1s")
