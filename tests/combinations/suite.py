"""Plays seeded scenarios, each with a consumer, a writer and a cluster of its own. README.md has the options."""
import argparse
import collections
import contextlib
import io
import itertools
import os
import tempfile
import traceback
from collections.abc import Iterator

import choices
from filters import CREDENTIALS
from kit import harness
from oracle import Fault
from play import Play
from product import Product
from seeds import Result, Suite

LONG_RUN = 2500  # with this many seeds, every feasible pair must occur
SEARCHED_MAX = 50000  # seeds, for --having
Details = collections.namedtuple("Details", "kind occurred")  # kind is None if the seed passed


def name_pair(pair):
    return " with ".join("%s '%s'" % choice for choice in pair)


def report_coverage(product, results, is_long):
    """Returns whether the coverage is sufficient. An event counts only if the scenario got as far."""
    pairs = choices.pairs(choice for choice in choices.all_choices() if not choices.is_missing(product, choice))
    infeasible = collections.Counter(filter(None, (choices.conflict(*pair) for pair in pairs)))
    feasible = {pair for pair in pairs if not choices.conflict(*pair)}
    absent = feasible.difference(*(choices.pairs(result.details.occurred) for result in results))
    print("%d of %d feasible pairs of choices occurred" % (len(feasible) - len(absent), len(feasible)))
    for reason, count in sorted(infeasible.items()):
        print("     %d pairs are infeasible: %s" % (count, reason))
    for pair in sorted(absent) if is_long else ():
        print("FAIL did not occur: %s" % name_pair(pair))
    return not (is_long and absent)


def report_failures(results):
    seeds = collections.defaultdict(list)
    for result in results:
        if result.details.kind:
            seeds[result.details.kind].append(str(result.seed))
    for kind, failed in sorted(seeds.items()):
        print("%4d %s: seeds %s%s" % (len(failed), kind, " ".join(failed[:12]), " ..." if len(failed) > 12 else ""))


def has_choices(seed, wanted):
    """`wanted`: strings of the form DIMENSION=NAME."""
    scenario = choices.draw(seed)
    chosen = [*scenario.choices.items(), *(("event", event) for event, _ in scenario.steps)]
    return {"%s=%s" % choice for choice in chosen} >= set(wanted)


class Combinations(Suite):
    jobs_per_processor = 12

    @staticmethod
    def add_options(parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--checkout", help="test another built checkout")
        parser.add_argument("--nodes", help="take only the servers from another built checkout")
        parser.add_argument("--libraries", help="take only the clients from another built checkout")
        parser.add_argument("--having", nargs="+", default=[], metavar="DIMENSION=NAME",
                            choices=["%s=%s" % choice for choice in choices.all_choices()],
                            help="play the first seeds that have all these choices, such as event=sleeper")
        parser.add_argument("--patience", type=float, default=60, help="seconds to wait for the consumer")

    @contextlib.contextmanager
    def prepare(self, seeds: list[int]) -> Iterator[list[int]]:
        with tempfile.TemporaryDirectory(prefix="ca-combinations.", dir=os.environ["TEST_TMP"]) as shared:
            options = self.options
            if options.having:
                found = (seed for seed in range(options.first, options.first + SEARCHED_MAX)
                         if has_choices(seed, options.having))
                seeds = list(itertools.islice(found, len(seeds)))
                harness.check(seeds, "no seed has these choices")
            self.product = product = Product(options.checkout, options.nodes, options.libraries, shared)
            product.prepare([entry for entry in CREDENTIALS.values() if entry.client])
            if not product.add_earlier():
                print("     seeds are played without release 1.5.0, which tests/cluster/build-older builds", flush=True)
            yield seeds

    def scenario_of(self, seed: int) -> choices.Scenario:
        return choices.reduced(self.product, choices.draw(seed))

    def play(self, seed: int) -> Result:
        scenario = self.scenario_of(seed)
        play, sandbox = Play(scenario), harness.Sandbox("seed-%d" % seed, False)
        kind, outcome = None, "passed"
        try:
            play.run(self.product, sandbox, self.options.patience)
        except Fault as fault:
            kind, outcome = fault.kind, str(fault)
        except harness.Failed as failed:
            kind, outcome = "the scenario could not be played", str(failed)
        except Exception:
            kind, outcome = "the scenario could not be played", traceback.format_exc()
        finally:
            with contextlib.redirect_stdout(io.StringIO()) as kept:
                sandbox.close(kind is not None)
        chosen = "; ".join("%s: %s" % choice for choice in scenario.choices.items())
        lines = ["seed %d: %s" % (seed, outcome), chosen, *play.notes, kept.getvalue().strip()]
        return Result(seed, kind is None, lines, Details(kind, play.occurred))

    def summarize(self, results: list[Result]) -> bool:
        is_covered = bool(self.options.seed) or report_coverage(self.product, results, self.options.seeds >= LONG_RUN)
        report_failures(results)
        return is_covered
