"""What the rows of fleet.py share: options, files, credentials, and the format of a figure."""
import argparse
import contextlib
import statistics
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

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

    def take_turns(self, measures: dict[str, Callable[[], Any]]) -> dict[str, list[Any]]:
        """Calls each function once in each turn, in alternating order. Returns the results of each."""
        results: dict[str, list[Any]] = {name: [] for name in measures}
        for turn in range(self.options.turns):
            for name in reversed(measures) if turn % 2 else measures:
                results[name].append(measures[name]())
        return results

    def compare(self, what: str, ours: list[float], theirs: list[float], targets: tuple[float, float] | None,
                unit: str = "s") -> None:
        """Prints the median of the ratios of the turns. `targets` are the must and the aim."""
        ratios = [mine / other for mine, other in zip(ours, theirs, strict=True)]
        control = "%.2f %s against %.2f %s" % (statistics.median(ours), unit, statistics.median(theirs), unit)
        if len(ratios) > 1:
            control += "; turns: " + " ".join("%.2f" % ratio for ratio in ratios)
        if targets:
            self.show(what, statistics.median(ratios), "x", *targets, control)
        else:
            self.state(what, statistics.median(ratios), "x", control)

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
    def fleet(self, count: int, kind: type[Fleet] = Fleet, **options: Any) -> Iterator[Any]:
        """Yields a fleet of this class, which also gets the options."""
        with self.sandbox() as sandbox:
            yield kind(sandbox, self.options.tools, self.files, self.credentials, count, **options)
