"""Plays random staged releases on real processes. README.md describes the scenarios."""
import contextlib
import shutil
import sys
import traceback
from collections.abc import Iterator

from kit import harness
from kit.machine import isolate
from kit.releases import older_programs
from seeds import Result, Suite
from server import Server
from staged import StagedScenario, mixes_releases

SEEDS_FOR_SHARES = 20


class Releases(Suite):
    """The seeds of a worker share one node. After a failure, it starts another, so that the old one can be examined."""
    jobs_per_processor = 8
    seeds_per_worker = None
    sandbox: harness.Sandbox | None = None

    @contextlib.contextmanager
    def prepare(self, seeds: list[int]) -> Iterator[list[int]]:
        try:
            isolate()  # for the small disks
        except harness.Skipped as reason:
            print("skipped: staged releases: %s\n0 passed, 0 failed, 1 skipped" % reason)
            sys.exit(int(len(seeds) >= SEEDS_FOR_SHARES))  # a long run fails if it cannot run
        try:
            if any(map(mixes_releases, seeds)):
                older_programs()
        except harness.Skipped as reason:
            self.skip("staged releases", [seed for seed in seeds if mixes_releases(seed)], str(reason))
            seeds = [seed for seed in seeds if not mixes_releases(seed)]
        yield seeds

    def play(self, seed: int) -> Result:
        if self.sandbox is None:
            self.sandbox = harness.Sandbox("releases", False)
            self.server = Server(self.sandbox)
        scenario, failure = StagedScenario(self.server, seed), ""
        try:
            scenario.play()
        except harness.Failed as failed:
            failure = ": %s" % failed
        except Exception:
            failure = ": " + traceback.format_exc()
        finally:
            scenario.close()
        if failure:
            self.sandbox.close(True)
            self.sandbox = None
        else:
            shutil.rmtree(scenario.home, ignore_errors=True)
        return Result(seed, not failure, ["seed %d%s" % (seed, failure), *scenario.notes], scenario.successes)

    def stop_worker(self) -> None:
        if self.sandbox is not None:
            self.sandbox.close(False)

    def summarize(self, results: list[Result]) -> bool:
        rollouts = [success for result in results for success in result.details]
        is_balanced = len(results) < SEEDS_FOR_SHARES or len(rollouts) / 4 <= sum(rollouts) <= len(rollouts) * 0.9
        print("%s%d of %d rollouts succeeded" % ("" if is_balanced else "FAIL only 25 to 90 % may succeed: ",
                                                 sum(rollouts), len(rollouts)))
        return is_balanced
