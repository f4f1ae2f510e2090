"""The processes that hold the watchers of a fleet or the clients of a control, and the other writers."""
import subprocess
from collections.abc import Callable
from pathlib import Path

from table import harness

PER_PROCESS, WAVE, PATIENCE_S = 250, 500, 600


def shares(count: int, size: int) -> list[tuple[int, int]]:
    """Divides `count` clients among processes. Returns the first client of each, and its number of clients."""
    return [(first, min(size, count - first)) for first in range(0, count, size)]


class Watchers:
    def __init__(self, sandbox: harness.Sandbox, count: int, argv: Callable[[int, int], list[object]],
                 per_process: int = PER_PROCESS, in_waves: bool = False) -> None:
        """argv(first, count) returns the command of one process. With `in_waves`, a process starts only when the
        watchers of all but the last few have printed `synced`."""
        self.outputs: list[Path] = []
        self.processes: list[subprocess.Popen[bytes]] = []
        for first, share in shares(count, per_process):
            if in_waves:
                harness.wait_for("the first states of the watchers",
                                 lambda: self.check_alive() or self.count_lines("synced") >= first - WAVE, every=0.05,
                                 seconds=PATIENCE_S)
            output = Path(sandbox.dir, "watchers-%d.out" % first)
            self.outputs.append(output)
            self.processes.append(sandbox.run([str(word) for word in argv(first, share)],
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

    def count_lines(self, line: str) -> int:
        return sum(output.read_text().splitlines().count(line) for output in self.outputs)

    def wait_for(self, version: int) -> None:
        harness.wait_for("all watchers to have version %d" % version, lambda: self.have(version), seconds=PATIENCE_S)


class Writer:
    """A process of fleet_writer."""

    def __init__(self, sandbox: harness.Sandbox, argv: list[object], output: Path) -> None:
        self.output, self.skipped = output, 0
        output.write_text("")
        self.process = sandbox.run(argv, stdout=output)

    def times_ms(self) -> list[int]:
        harness.check(self.process.poll() is None, "the other client has exited")
        return [int(word) for word in self.output.read_text().split()]

    def skip_first(self) -> None:
        """Waits for the first put, which will not count."""
        harness.wait_for("the first put of the other client", self.times_ms)
        self.skipped = 1

    def finish(self) -> float:
        """Waits for the put that is in flight, stops the process, and returns the seconds of the slowest put."""
        done = len(self.times_ms())
        harness.wait_for("a put of the other client", lambda: len(self.times_ms()) > done, seconds=PATIENCE_S)
        slowest_ms = max(self.times_ms()[self.skipped:])
        self.process.kill()
        self.process.wait()
        return slowest_ms / 1000
