"""The processes that hold the watchers of a fleet, ours or those of etcd."""
import subprocess
from collections.abc import Callable
from pathlib import Path

from table import harness

PER_PROCESS, PATIENCE_S = 250, 600


class Watchers:
    def __init__(self, sandbox: harness.Sandbox, count: int, argv: Callable[[int, int], list[object]]) -> None:
        """argv(first, count) returns the command of one process."""
        self.outputs: list[Path] = []
        self.processes: list[subprocess.Popen[bytes]] = []
        for first in range(0, count, PER_PROCESS):
            output = Path(sandbox.dir, "watchers-%d.out" % first)
            self.outputs.append(output)
            self.processes.append(sandbox.run([str(word) for word in argv(first, min(PER_PROCESS, count - first))],
                                              stdout=output, stderr=output.with_suffix(".log")))

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes]

    def check_alive(self) -> None:
        for process, output in zip(self.processes, self.outputs):
            if process.poll() is not None:
                raise harness.Failed("watchers have exited: " + output.with_suffix(".log").read_text()[-500:])

    def have(self, version: int) -> bool:
        """Returns true if every watcher has received this version of the files, and has compared it."""
        self.check_alive()
        return all(str(version) in output.read_text().split() for output in self.outputs)

    def wait_for(self, version: int) -> None:
        harness.wait_for("all watchers to have version %d" % version, PATIENCE_S, lambda: self.have(version))
