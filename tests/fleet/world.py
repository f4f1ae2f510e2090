"""world.py STEP…: plays these steps in the working directory. It runs under the clock, which suite.py starts."""
import sys
import time
import traceback

from events import FleetEvents, MachineEvents
from fleet import Fleet
from programs import Violation, note, run
from releases import Releases
from views import quiet
from watch import Watch
from writes import Writes

# These steps give a release no reason to fail.
HARMLESS = ("wait", "rewrite", "stray", "backup", "review", "finish", "release")


class World:
    def __init__(self, traits: list[str]) -> None:
        self.fleet = Fleet(set(traits))
        self.releases, self.machine_events = Releases(self.fleet), MachineEvents(self.fleet)
        self.others = (self.releases, Writes(self.fleet), FleetEvents(self.fleet))
        time.sleep(3)
        if "large" in traits:
            run("cluster", "config", "set", "limits.changes=8")
        self.watch = Watch(self.fleet) if "watched" in traits else None

    def play(self, name: str, *words: str) -> None:
        self.releases.is_disturbed |= name not in HARMLESS
        method = "load_file" if name == "import" else name
        if name == "wait":
            time.sleep(float(words[0]))
        elif name == "quiet":
            quiet(self.fleet)
        elif name == "compare":
            assert self.watch, "`compare` needs a watched cluster"
            self.watch.compare(dict(word.split("=") for word in words))
        elif not hasattr(self.machine_events, name):
            getattr(next(owner for owner in self.others if hasattr(owner, method)), method)(*words)
        elif words[0] in self.fleet.machines:
            getattr(self.machine_events, name)(self.fleet.machines[words[0]], *words[1:])
        if name not in (*HARMLESS, "quiet", "compare", "edit"):
            self.fleet.changed = time.monotonic()
        self.fleet.check_edits()
        if self.watch:
            self.watch.end_step()


def main() -> int:
    try:
        note(sys.argv[1])
        world = World(sys.argv[1].split()[1:])
        for step in sys.argv[2:]:
            note(step)
            world.play(*step.split())
    except Violation as violation:
        print("FAILED: %s" % violation)
        return 1
    except Exception:
        print("FAILED: error: " + traceback.format_exc())
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
