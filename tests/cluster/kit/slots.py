"""Limits how many cluster tests run at a time, by their groups, whichever worker of pytest they belong to.

A slot is a byte of a file. A test locks one, and the kernel releases it when the process of the test exits."""
import contextlib
import fcntl
import os
import time
from typing import NamedTuple

PRESENT = 0  # every running test shares this byte, and the slots follow it


class Slots(NamedTuple):
    path: str
    jobs: int

    def take(self, group):
        """Waits for a slot, which this process then keeps. An idle test needs none."""
        file = os.open(self.path, os.O_RDWR)
        fcntl.lockf(file, fcntl.LOCK_EX if group == "alone" else fcntl.LOCK_SH, 1, PRESENT)
        if group in ("idle", "alone"):
            return
        count = {"timed": self.jobs, "heavy": 2 * self.jobs, None: 3 * self.jobs}[group]
        fcntl.lockf(file, fcntl.LOCK_SH, 0, count + 1)  # no other test may use a slot beyond those of this group
        while True:
            for slot in range(1, count + 1):
                with contextlib.suppress(BlockingIOError, PermissionError):
                    return fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, slot)
            time.sleep(0.02)

    def wait_until_free(self):
        with open(self.path, "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX, 1, PRESENT)
