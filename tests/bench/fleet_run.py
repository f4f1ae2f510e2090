"""What the rows of fleet.py share: options, files, credentials, and the format of a figure."""
import argparse
import contextlib
from collections.abc import Iterator
from pathlib import Path

import fleet_files
from fleet_cluster import Credentials, Fleet
from table import harness


class Run:
    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        self.options, self.files, self.is_met = options, folder / "files", True
        self.credentials = Credentials(folder)
        fleet_files.write_versions(self.files)

    def scaled(self, count: int, least: int = 1) -> int:
        return max(least, round(count * self.options.scale))

    def show(self, what: str, value: float, unit: str, must: float, aim: float, control: str) -> None:
        verdict = "aim met" if value <= aim else "must met" if value <= must else "MISSED"
        self.is_met &= value <= must
        print("%-58s %7.2f %-2s  must %-3g aim %-4g %-8s  %s" % (what, value, unit, must, aim, verdict, control),
              flush=True)

    @contextlib.contextmanager
    def sandbox(self) -> Iterator[harness.Sandbox]:
        """The logs are kept after a failure."""
        sandbox, keeps = harness.Sandbox("fleet", True), True
        try:
            yield sandbox
            keeps = self.options.keep
        finally:
            sandbox.close(keeps)

    @contextlib.contextmanager
    def fleet(self, count: int) -> Iterator[Fleet]:
        with self.sandbox() as sandbox:
            yield Fleet(sandbox, self.options.tools, self.files, self.credentials, count)
