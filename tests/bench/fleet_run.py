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

    def show(self, what: str, value: float, unit: str, must: float, aim: float, control: str,
             at_least: bool = False) -> None:
        """Prints a figure with its targets. They are upper bounds, or lower bounds with `at_least`."""
        meets_must, meets_aim = (value >= bound if at_least else value <= bound for bound in (must, aim))
        verdict = "MISSED" if not meets_must else "aim met" if meets_aim else "must met"
        self.is_met &= meets_must
        sign = ">=" if at_least else ""
        self.state(what, value, unit, "must %s%-3g aim %s%-4g %-8s  %s" % (sign, must, sign, aim, verdict, control))

    def state(self, what: str, value: float, unit: str, control: str) -> None:
        """Prints a figure that has no target."""
        print("%-58s %7.*f %-2s  %s" % (what, 0 if isinstance(value, int) else 2, value, unit, control), flush=True)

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
