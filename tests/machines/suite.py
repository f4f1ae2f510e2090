"""Compares the views of a fleet with what is true of its machines, in real time. README.md describes the model."""
import argparse
import collections
import contextlib
import itertools
import os
import sys
import traceback
from collections.abc import Iterator

import group
from kit import harness
from kit.machine import isolate, need_program
from kit.node_library import need_library
from kit.releases import LEVEL7, older_programs
from seeds import Result, Suite
from views import STATES


class Machines(Suite):
    """A worker plays a whole group."""
    jobs_per_processor = 3

    @staticmethod
    def add_options(parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--rounds", type=int, default=group.ROUNDS, help="stop after this many rounds")

    @contextlib.contextmanager
    def prepare(self, seeds: list[int]) -> Iterator[list[int]]:
        try:
            older_programs(LEVEL7)
            need_program("nft")
            need_library()
            if os.geteuid() != 0:
                raise harness.Skipped("only root creates namespaces")
        except harness.Skipped as reason:
            print("skipped: views of machines: %s\n0 passed, 0 failed, 1 skipped" % reason)
            sys.exit(int(len(seeds) > group.SIZE))  # a long run fails if it cannot run
        yield seeds

    def groups(self, seeds: list[int]) -> list[list[int]]:
        return [list(members) for _, members in itertools.groupby(sorted(set(seeds)), group.number_of)]

    def play_group(self, seeds: list[int]) -> list[Result]:
        isolate()
        sandbox, played, failure = harness.Sandbox("machines", False), None, "it was interrupted"
        try:
            played = group.Group(sandbox, seeds)
            played.play(self.options.rounds)
            failure = ""
        except Exception:
            failure = "its group has failed: " + traceback.format_exc()
        finally:
            if played:
                played.close()
            sandbox.close(bool(failure) or any(fleet.failure for fleet in played.fleets))
        if not played:
            return [Result(seed, False, ["seed %d: %s" % (seed, failure)]) for seed in seeds]
        return [Result(fleet.seed, not (fleet.failure or failure),
                       [("seed %d: %s" % (fleet.seed, fleet.failure or failure)).rstrip(": "), *fleet.notes],
                       (played.seen, played.slowest_s) if fleet is played.fleets[0] else None)
                for fleet in played.fleets]

    def summarize(self, results: list[Result]) -> bool:
        details = [result.details for result in results if result.details]
        seen = sum((seen for seen, _ in details), collections.Counter())
        print("states at the ends of the rounds: %s; the views agreed after at most %d s" % (
            ", ".join("%d %s" % (count, state) for state, count in seen.most_common()),
            max((seconds for _, seconds in details), default=0)))
        is_whole_group = len(results) >= group.SIZE and self.options.rounds >= group.ROUNDS
        missing = set(STATES) - set(seen) if is_whole_group else set()
        if missing:
            print("FAIL no machine was", " or ".join(sorted(missing)))
        return not missing
