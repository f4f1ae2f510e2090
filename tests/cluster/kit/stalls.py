"""Repeats a test whose premise a stall has broken, where the product rightly gives up after a fixed time."""
import contextlib
import functools
import os
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

from kit.harness import Failed, Sandbox

ATTEMPTS = 3


class Disturbed(Failed):
    """A failure that a stall of the machine can explain."""


class PauseMeter:
    """Measures stalls without the product: a thread sleeps briefly and syncs a small write, again and again."""
    SLEEP_S = 0.1

    def __init__(self, directory: str) -> None:
        self.round_began, self.longest, self.is_over = time.monotonic(), 0.0, threading.Event()
        threading.Thread(target=self.run, args=(directory,), daemon=True).start()

    def run(self, directory: str) -> None:
        with tempfile.TemporaryFile(dir=directory) as file:
            while not self.is_over.wait(self.SLEEP_S):
                os.pwrite(file.fileno(), b"x", 0)
                os.fdatasync(file.fileno())
                self.longest, self.round_began = self.longest_s(), time.monotonic()

    def longest_s(self) -> float:
        return max(self.longest, time.monotonic() - self.round_began - self.SLEEP_S)


@contextlib.contextmanager
def excused_if(has_stalled: Callable[[], object]) -> Iterator[None]:
    """A failure in the block becomes Disturbed if there is evidence of a stall."""
    try:
        yield
    except Failed as failed:
        if has_stalled():
            raise Disturbed(str(failed)) from failed
        raise


def repeated_if_disturbed(test: Callable[[Sandbox], None]) -> Callable[[Sandbox], None]:
    """The test still fails unless one attempt passes completely. Each attempt must start its own cluster. The
    output of pytest lists and counts the repeats."""
    @functools.wraps(test)
    def repeat(sandbox: Sandbox) -> None:
        for _ in range(ATTEMPTS - 1):
            try:
                return test(sandbox)
            except Disturbed as disturbed:
                sandbox.repeats.append(" ".join(str(disturbed).split()))
                for cluster in sandbox.clusters:
                    cluster.kill_all()
        return test(sandbox)
    return repeat
