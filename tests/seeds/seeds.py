"""What `run` needs from a suite. The file tests/NAME/suite.py has a subclass of Suite that is called Name."""
import argparse
import contextlib
from collections.abc import Iterator
from typing import Any, NamedTuple


class Result(NamedTuple):
    seed: int
    has_passed: bool
    lines: list[str]  # the report; empty lines are left out
    details: Any = None  # for Suite.summarize


class Suite:
    seed_count = 40  # the default of --seeds
    jobs_per_processor = 1  # for the default of --jobs
    seeds_per_worker: int | None = 1  # with None, a worker process lasts for the whole run
    prints_every_seed = False  # otherwise, a seed that passes is printed only with --seed

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options

    @staticmethod
    def add_options(parser: argparse.ArgumentParser) -> None:
        """Adds the options that only this suite has."""

    @contextlib.contextmanager
    def prepare(self, seeds: list[int]) -> Iterator[list[int]]:
        """Sets up what all workers share, and yields the seeds that can be played. It passes the others to skip()."""
        yield seeds

    @staticmethod
    def skip(title: str, seeds: list[int], reason: str) -> None:
        """scripts/test requires one line for each test that counts as skipped."""
        for seed in seeds:
            print("skipped: %s: seed %d: %s" % (title, seed, reason), flush=True)

    def play(self, seed: int) -> Result:
        """Runs in a worker process."""
        raise NotImplementedError

    def groups(self, seeds: list[int]) -> list[list[int]]:
        """The seeds that one worker plays at the same time."""
        return [[seed] for seed in seeds]

    def play_group(self, seeds: list[int]) -> list[Result]:
        """Runs in a worker process. A suite with larger groups replaces it."""
        return [self.play(seed) for seed in seeds]

    def stop_worker(self) -> None:
        """Runs in a worker process before it exits."""

    def summarize(self, results: list[Result]) -> bool:
        """Prints what the run has covered. Returns false if that is too little."""
        return True
