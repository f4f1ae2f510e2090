"""Sends the same requests of one tenant to two clusters that differ in another's data. README.md has the options."""
import contextlib
import io
import sys
import traceback
from collections.abc import Iterator

import consul_requests
import definitions
import values
from kit import harness
from play import Play
from seeds import Result, Suite


class Isolation(Suite):
    seed_count = 1
    prints_every_seed = True

    @contextlib.contextmanager
    def prepare(self, seeds: list[int]) -> Iterator[list[int]]:
        missing = values.unclassified(definitions.client_requests(), definitions.routes())
        missing = ["values.py does not know the " + line for line in missing]
        missing += ["consul_requests.py does not know the route %s: add it to ROUTES" % route
                    for route in definitions.CONSUL_ROUTES if route not in consul_requests.ROUTES]
        if missing:
            sys.exit("\n".join("FAIL tests/isolation/" + line for line in missing))
        yield seeds

    def play(self, seed: int) -> Result:
        play, sandbox = Play(seed), harness.Sandbox("isolation-%d" % seed, False)
        try:
            play.run(sandbox)
        except harness.Failed as failed:
            play.report("the seed ended early", str(failed))
        except Exception:
            play.report("the seed ended early", traceback.format_exc())
        finally:
            with contextlib.redirect_stdout(io.StringIO()) as kept:
                sandbox.close(bool(play.findings))
        findings = [("%s\n         %s" % finding).rstrip() for finding in sorted(play.findings.items())]
        return Result(seed, not play.findings,
                      ["seed %d: %d replies compared" % (seed, play.count), *findings, kept.getvalue().strip()])
