"""Erasures of one storage process (eraser.c), each with a fault at one call to the disk (shim.c).

After the fault and a restart, every current value and the state at a boundary must be intact, and the erasure must
finish. Once storage says that it has finished, no file may contain an erased value.
As a program, this runs two erasures without a fault."""
import collections
import itertools
import os
import pathlib
import re
import signal
import sys
from typing import Callable

sys.dont_write_bytecode = True
import powerdisk  # noqa: E402
import stage  # noqa: E402

STEPS = ("log and seal", "copy values", "delete segments", "rewrite", "empty WAL", "record", "finished")
MILESTONES = ("", "segment_sealed", "erasure_rewrites", "history_erased")
TEMPORARY_FILES, LARGE_BYTES = "*/etilqs_*", 800000  # with smaller values, SQLite rewrites state.db in memory
# One fault in each step: the first such call to such a file after that event.
SAMPLE = (("sync", "*/log/*", ""), ("sync", "*/state.db-wal", "segment_sealed"), ("unlink", "*.index", "segment_cut"),
          *(("write", files, "erasure_rewrites") for files in ("*/state.db-wal", "*/state.db", "*/erased*")))
LONG_SAMPLE = (*SAMPLE, ("write", TEMPORARY_FILES, ""))


def step_of(log: str, path: str) -> str:
    """Returns the step of a call to `path`, given what storage had logged until then."""
    if "history_erased" in log:
        return "finished"
    if "erasure_rewrites" in log:
        if path.endswith("state.db"):  # only a checkpoint writes there
            return "empty WAL"
        return "rewrite" if "state.db" in path or "etilqs_" in path else "record"
    if "segment_cut" in log:
        return "delete segments"
    return "copy values" if "segment_sealed" in log and "state.db" in path else "log and seal"


def describe(steps: collections.Counter[str]) -> str:
    return ", ".join("%s %d" % (step, steps[step]) for step in STEPS)


class Erasures:
    """`end` is called after each fault, with the exit code if storage has exited, and must leave it stopped."""

    def __init__(self, storage: stage.Stage, end: Callable[[int | None], object]) -> None:
        self.storage, self.end, self.version, self.log_start = storage, end, 0, 0
        self.log_before_fault = ""
        self.steps: collections.Counter[str] = collections.Counter()
        self.note, self.armed = pathlib.Path(storage.dir, "note"), pathlib.Path(storage.dir, "armed")
        storage.start_well()
        storage.live(1)
        storage.live(1)  # a batch may have only one entry, and the second entry raises the feature level
        self.write_values()
        storage.stop()

    def perform(self, command: str) -> None:
        if (code := self.storage.perform(command)) is not None:
            raise self.storage.fault("storage exited with code %d during `%s`" % (code, command))

    def write_values(self, bytes_min: int = 0) -> None:
        self.version += 1
        self.perform("write-values %d" % bytes_min)

    def log(self, end: int | None = None) -> str:
        return pathlib.Path(self.storage.log).read_bytes()[self.log_start:end].decode(errors="replace")

    def files_with_history(self) -> list[str]:
        return [path.name for path in pathlib.Path(self.storage.data).rglob("*") if path.is_file()
                and re.search(rb"secret-(?!%d-)(\d+-[A-L])\.secret-\1" % self.version, path.read_bytes())]

    def check_erased(self) -> None:
        if files := self.files_with_history():
            raise self.storage.fault("erased values are left in " + ", ".join(files))

    def set_a_file_aside(self) -> None:
        with open(os.path.join(self.storage.data, "old.damaged"), "wb", buffering=0) as file:
            file.write(b"secret-0-A." * 2)
            os.fsync(file.fileno())

    def is_stopped(self, how: str) -> bool:
        """Also ends a lasting fault if storage waits for that."""
        if "erasure_waits" in self.log() and self.note.exists():
            self.armed.unlink(missing_ok=True)
        return how == "STOP" and self.note.exists() and self.note.stat().st_size > 0

    def recover(self) -> None:
        if "history_erased" in self.log():
            self.check_erased()
        self.storage.start_well()
        for command in ("read-values", "erase", "read-values"):
            self.perform(command)
        self.storage.kill()
        self.check_erased()

    def run(self, call: str = "", number: int = 1, how: str = "", files: str = "*", after: str = "") -> bool:
        """Replaces all values and erases the history. Returns whether the fault was reached."""
        fault = "%s:%d:%s" % (call, number, how)
        self.note.unlink(missing_ok=True)
        self.storage.start_well({
            "LD_PRELOAD": os.path.join(powerdisk.RIGS, "shim.so"), "FAULT_DIR": self.storage.data, "FAULT_CALL": fault,
            "FAULT_FILE": files, "FAULT_AFTER": after,
            "FAULT_NOTE": str(self.note), "FAULT_ARMED": str(self.armed)} if call else {})
        self.write_values(LARGE_BYTES if files == TEMPORARY_FILES else 0)
        self.set_a_file_aside()
        self.log_start = os.path.getsize(self.storage.log)
        self.armed.touch()
        try:
            code = self.storage.perform("erase", lambda: self.is_stopped(how))
            self.armed.unlink(missing_ok=True)
            self.end(code)
            self.recover()
        except stage.Lost as lost:
            raise stage.Lost("%s (in an erasure with the fault %s)" % (lost, fault) if call else lost) from lost
        offset, _, path = (self.note.read_text() if self.note.exists() else "").partition(" ")
        if code is not None and not offset:
            raise self.storage.fault("storage exited with code %d without a fault" % code)
        self.log_before_fault = self.log(int(offset or 0))
        self.steps[step_of(self.log_before_fault, path) if offset else "finished"] += 1
        return bool(offset)

    def sweep(self, call: str, how: str, first: int, every: int) -> None:
        """The count starts again at each milestone, so that timing in one part does not shift the later ones."""
        for after, until in itertools.pairwise(MILESTONES):
            number = first
            while self.run(call, number, how, after=after) and until not in self.log_before_fault:
                number += every

    def sample(self, how: str, is_long: bool) -> None:
        """Each fault meets both forms, which alternate."""
        for (call, files, after), _ in itertools.product(LONG_SAMPLE if is_long else SAMPLE, range(2)):
            if not self.run(call, 1, how, files, after):
                raise self.storage.fault("the erasure has made no %s of %s" % (call, files))


def main() -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    storage = stage.Stage(os.environ.get("TEST_TMP", "/tmp"), 1)
    try:
        storage.open_drive()
        erasures = Erasures(storage, lambda code: storage.kill())
        erasures.run()
        erasures.run()
        return 0
    except stage.Lost as lost:
        print("FAILED: %s" % lost)
        return 1
    finally:
        storage.close(False)


if __name__ == "__main__":
    sys.exit(main())
