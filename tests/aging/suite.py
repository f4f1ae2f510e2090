"""Takes real clusters through a seeded year each. README.md describes the events and the checks."""
import argparse
import collections
import contextlib
import ctypes
import io
import math
import os
import random
import time
import traceback

import checks
import corruption
import events
import steady
from kit import harness
from seeds import Result, Suite
from world import World
from year import Plan, Year

DRAWN_EVENTS = {event.__name__: event for event in events.EVENTS + corruption.EVENTS}
EVENTS = {**DRAWN_EVENTS, "erase_history": events.erase_history}
EVENTS_PER_YEAR = 5
MANY_FILES = 500  # renamed weekly, they leave more than 20,000 deleted keys under one prefix
PR_SET_CHILD_SUBREAPER = 36
Schedule = list[tuple[int, str]]  # the earliest day of each event, and its name


def draw(seed: int, only: list[str] | None) -> tuple[Plan, Schedule]:
    """Any four consecutive seeds have both sizes of cluster, with retention and without."""
    choices = random.Random(seed)
    retention_days = choices.choice((20, 45, 100)) if seed % 4 in (1, 2) else 0
    plan = Plan(nodes=1 if seed % 2 else 3, retention_days=retention_days,
                forgets_tags=bool(retention_days) and choices.random() < 0.5,
                renamed_files=MANY_FILES if seed % 38 == 11 else choices.choice((3, 20)))
    days = sorted(choices.sample(range(7, 358), EVENTS_PER_YEAR))
    names = choices.choices(only, k=len(days)) if only else choices.sample(list(DRAWN_EVENTS), len(days))
    erasures = [(choices.randrange(7, 358), "erase_history")] if not only and seed % 5 == 3 else []
    return plan, sorted([*zip(days, names), *erasures])


def live_until(year: Year, day: int) -> None:
    step = 7 if year.plan.renamed_files == MANY_FILES else 18  # less than any retention, or the model misses expiries
    year.live(max(1, math.ceil((day - year.world.day) / step)), step)
    checks.wait_trimmed(year)


def play_year(year: Year, schedule: Schedule) -> None:
    for day, name in schedule:
        live_until(year, day)
        year.note(name)
        EVENTS[name](year)
        checks.check_everything(year)
    live_until(year, 364)
    year.note("the end of the year")
    checks.wait_expired(year)
    events.verify_and_salvage(year)
    checks.check_everything(year)


def processor_seconds() -> float:
    """A process counts only after it has been reaped."""
    with contextlib.suppress(ChildProcessError, harness.Failed):
        while harness.wait_for("a killed process", lambda: os.waitpid(-1, os.WNOHANG)[0]):
            pass
    return sum(os.times()[:4])


class Aging(Suite):
    seed_count = 16
    jobs_per_processor = 4
    prints_every_seed = True

    @staticmethod
    def add_options(parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--event", nargs="+", choices=EVENTS, help="draw only from these events")
        parser.add_argument("--steady", action="store_true", help="measure the growth of a node, without events")

    def play(self, seed: int) -> Result:
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # to count the time of killed nodes too
        plan, schedule = (steady.PLAN, []) if self.options.steady else draw(seed, self.options.event)
        sandbox, began, year, failure = harness.Sandbox("aging-%d" % seed, False), time.monotonic(), None, ""
        try:
            year = Year(World(sandbox, plan.nodes), plan, seed)
            if self.options.steady:
                steady.play(year)
            else:
                play_year(year, schedule)
        except harness.Failed as failed:
            failure = str(failed)
        except Exception:
            failure = traceback.format_exc()
        finally:
            with contextlib.redirect_stdout(io.StringIO()) as kept:
                sandbox.close(bool(failure))
        lines = ["seed %d, %d s, %.1f s CPU: %s" % (seed, time.monotonic() - began, processor_seconds(), plan)]
        if year and (failure or self.options.seed):
            lines += year.notes
        if failure:
            lines += ["day %d: %s" % (year.world.day if year else 0, failure.strip()), kept.getvalue().strip()]
        return Result(seed, not failure, lines, [name for _, name in schedule])

    def summarize(self, results: list[Result]) -> bool:
        if not self.options.steady:
            played = collections.Counter(name for result in results if result.has_passed for name in result.details)
            print("events in the seeds that passed:", ", ".join("%s %d" % (name, played[name]) for name in EVENTS))
        return True
