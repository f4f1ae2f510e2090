"""Simulates fleets of the real programs under a clock that jumps. README.md describes the steps and the rules."""
import argparse
import collections
import contextlib
import multiprocessing
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from kit.node_library import need_library
from plan import Planner
from programs import EARLIER, PROGRAMS, ROOT
from seeds import Result, Suite
from watched_plan import WatchedPlanner

HERE = pathlib.Path(__file__).parent
CLOCK = ROOT / "build/plain/tests/fleet"
NAMESPACES = ["unshare", "--pid", "--net", "--mount-proc", "--fork", "--kill-child"]
REAL_SECONDS_MAX = 1800


def read_stories() -> dict[str, list[str]]:
    stories = {}
    for paragraph in (HERE / "stories.txt").read_text().split("\n\n"):
        lines = [line for line in paragraph.splitlines() if not line.startswith("#")]
        if lines:
            stories[lines[0].rstrip(":")] = split_steps(";".join(lines[1:]))
    return stories


def split_steps(text: str) -> list[str]:
    return [step.strip() for step in text.split(";") if step.strip()]


def simulate(steps: list[str]) -> tuple[list[str], str | None]:
    """Returns the transcript, and after a failure the directory with the logs."""
    home = tempfile.mkdtemp(prefix="fleet.", dir=os.environ["TEST_TMP"])
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    environment |= {"FLEET_CLOCK": home + "/clock", "PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
    with open(home + "/log", "w") as log:
        done = subprocess.run([*NAMESPACES, str(CLOCK / "scheduler"), str(CLOCK / "preload.so"), sys.executable, "-BS",
                               str(HERE / "world.py"), *steps], cwd=home, env=environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=log, text=True, timeout=REAL_SECONDS_MAX)
    if done.returncode == 0 or "TEST_DROP" in os.environ:
        shutil.rmtree(home)
    return done.stdout.splitlines(), home if done.returncode != 0 else None


class Fleet(Suite):
    seeds_per_worker = None

    @staticmethod
    def add_options(parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--stories", nargs="*", metavar="NAME", help="instead of seeds, play all or some stories")
        parser.add_argument("--watched", action="store_true", help="draw the plans that test the views of machines")
        parser.add_argument("--steps", help="instead of seeds, play these steps, which are separated by semicolons")

    @contextlib.contextmanager
    def prepare(self, seeds: list[int]) -> Iterator[list[int]]:
        self.scripts = {"steps": split_steps(self.options.steps)} if self.options.steps else {}
        if self.options.stories is not None:
            stories = read_stories()
            self.scripts = {name: stories[name] for name in self.options.stories or stories}
        if self.scripts:
            seeds[:] = range(len(self.scripts))
        if subprocess.run([*NAMESPACES, "true"], capture_output=True).returncode != 0:
            self.skip("the simulated fleet", seeds, "it needs root, to create namespaces")
            yield []
            return
        playable = seeds
        for trait, is_there, reason in (
                ("earlier", (EARLIER / "done").exists(), "tests/cluster/build-older has not built release 1.5.0"),
                ("node", shutil.which("node"), "node is not installed")):
            if not is_there and (skipped := self.seeds_with(trait, playable)):
                self.skip("the simulated fleet", skipped, reason)
                playable = [seed for seed in playable if seed not in skipped]
        if self.seeds_with("node", playable):
            need_library()
        yield playable

    def seeds_with(self, trait: str, seeds: list[int]) -> list[int]:
        return [seed for seed in seeds
                if any(step.startswith("join ") and trait in step.split() for step in self.steps_of(seed))]

    def steps_of(self, seed: int) -> list[str]:
        if self.scripts:
            return list(self.scripts.values())[seed]
        planner = WatchedPlanner if self.options.watched else Planner
        return planner(seed, uses_earlier=seed % 4 == 0).steps()

    def play(self, seed: int) -> Result:
        processors = sorted(os.sched_getaffinity(os.getppid()))
        worker = int(multiprocessing.current_process().name.rpartition("-")[2])
        os.sched_setaffinity(0, [processors[worker % len(processors)]])
        steps = self.steps_of(seed)
        transcript, home = simulate(steps)
        title = list(self.scripts)[seed] if self.scripts else "seed %d" % seed
        if home is None:
            return Result(seed, True, [title, *transcript])
        failure = next((line for line in transcript if line.startswith("FAILED: ")), "FAILED: error: no transcript")
        programs = "CHANGEAGENT_BIN=%s " % PROGRAMS if "CHANGEAGENT_BIN" in os.environ else ""
        repeat = "to repeat it: %stests/seeds/run fleet --steps %s" % (programs, shlex.quote("; ".join(steps)))
        return Result(seed, False, [title, *transcript, "the logs are in " + home, repeat], failure.split(":")[1])

    def summarize(self, results: list[Result]) -> bool:
        broken = collections.defaultdict(list)
        for result in results:
            if not result.has_passed:
                broken[result.details.strip()].append(str(result.seed))
        for rule, seeds in sorted(broken.items()):
            print("%s: %s" % (rule, " ".join(seeds)))
        return True
