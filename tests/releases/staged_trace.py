"""Judges the trial of one version by what the commands of the machines have recorded, in order."""
import math
from typing import Optional

from kit.harness import check


class Trace:
    def __init__(self, events: list[list[str]], name: str, is_published: bool) -> None:
        """A reload that came with the promotion is no trial, and is left out."""
        self.events = [(machine, event) for machine, event, version in events if version == name]
        self.tried = list(dict.fromkeys(
            machine for machine, event in self.events
            if event == "reload" and (not is_published or (machine, "trial") in self.events)))
        self.healthy = {machine for machine, event in self.events if event == "healthy"}

    def unproven_at(self, machine: str) -> set[str]:
        """The machines that had loaded the version before this one did, and had not yet been healthy with it."""
        before = self.events[:self.events.index((machine, "reload"))]
        return {other for other in self.tried[:self.tried.index(machine)] if (other, "healthy") not in before}

    def check_sizes(self, sizes: list[int]) -> None:
        """`sizes` has the number of machines up to the end of each stage."""
        for index, machine in enumerate(self.tried):
            earlier = self.tried[:max((size for size in sizes if size <= index), default=0)]
            missing = self.unproven_at(machine).intersection(earlier)
            check(not missing, "%s has loaded it before %s were healthy" % (machine, sorted(missing)))

    def check_at_once(self, limit: Optional[int]) -> None:
        for machine in self.tried:
            others = self.unproven_at(machine)
            check(limit is None or len(others) < limit, "%s has loaded it at once with %s" % (machine, sorted(others)))


def stage_sizes(stages: list[str], ready: Optional[int]) -> list[int]:
    """The only pattern is that of the canary. Percentages are left out if the number of ready machines is unknown."""
    sizes = []
    for stage in stages:
        if stage.startswith("*"):
            sizes.append(1)
        elif stage.isdigit():
            sizes.append(int(stage))
        elif stage.endswith("%") and ready is not None:
            sizes.append(math.ceil(ready * int(stage[:-1]) / 100))
    return sizes
