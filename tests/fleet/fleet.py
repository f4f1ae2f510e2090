"""The state that the steps of a simulation share, and the rule that holds between all of them."""
import time
from typing import NamedTuple

from cluster import Cluster
from machine import Machine
from programs import require


class KeptEdit(NamedTuple):
    prefix_files: dict[str, str]
    files: dict[str, str]


class Undoable(NamedTuple):
    change: str  # the id that `publish` has printed
    earlier_files: dict[str, str]
    later_files: dict[str, str]


class Fleet:
    def __init__(self, traits: set[str]) -> None:
        self.cluster = Cluster(3 if "three-nodes" in traits else 1, "replica" in traits)
        self.has_subdirectory = "watched" in traits
        self.has_patches = "patches" in traits
        self.write_flags = ["--large"] if "large" in traits else []
        self.sources: dict[str, dict[str, str]] = {}  # the files that were last published with each content
        self.trials: set[str] = set()  # the contents that the step `trial` has released
        self.machines: dict[str, Machine] = {}
        self.kept_edits: dict[Machine, KeptEdit] = {}  # those that nothing has given `sync` a reason to undo
        self.is_releasing = False  # a release may be open, or its machines may still be reverting
        self.undoable: Undoable | None = None
        self.has_retired = False  # a restore may bring the name of that machine back
        self.changed = time.monotonic()  # when a step last did something that the fleet needs time for

    def all(self) -> list[Machine]:
        return list(self.machines.values())

    def settle(self, seconds: float = 25) -> None:
        time.sleep(max(0.0, self.changed + seconds - time.monotonic()))

    def expect_edit_to_stay(self, machine: Machine) -> None:
        prefix_files = self.cluster.files()
        is_idle = self.kept_edits.pop(machine, None) or time.monotonic() >= self.changed + 25
        if is_idle and machine.is_current(prefix_files) and not self.is_releasing:
            self.kept_edits[machine] = KeptEdit(prefix_files, machine.files())

    def check_edits(self) -> None:
        for machine, edit in list(self.kept_edits.items()):
            if not self.is_releasing and machine.files() != edit.files:
                require(self.cluster.files() != edit.prefix_files, "edit-undone", machine, edit.files)
                del self.kept_edits[machine]
