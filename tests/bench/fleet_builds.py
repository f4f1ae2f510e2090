"""The earlier build that fleet.py compares with."""
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from fleet_meters import PROCESSORS
from table import ROOT
from kit.releases import LEVEL7, LEVELS

COMMIT = "880fe72b26b3c0fc6df7adc5500933ad19e8bccb"
WATCHERS = "build/plain/tests/bench/fleet_watchers"


class Build(NamedTuple):
    programs: Path
    tools: Path  # the directory with fleet_watchers
    level: int  # the feature level to wait for


def build_commit() -> Path:
    """Builds COMMIT once. Unlike the builds of tests/cluster/build-older, this one is optimized like today's."""
    checkout = Path(ROOT, "build", "fleet-before")
    if not (checkout / WATCHERS).exists():
        archive = subprocess.run(["git", "-C", ROOT, "archive", COMMIT], capture_output=True, check=False)
        if archive.returncode != 0:
            sys.exit("this source tree has no git history with commit %s; use --before DIR" % COMMIT[:8])
        checkout.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", checkout], input=archive.stdout, check=True)
        for target in ("all", WATCHERS):
            subprocess.run(["make", "-s", "-C", checkout, "-j%d" % PROCESSORS, target], stdout=sys.stderr, check=True)
    return checkout


def earlier_build(checkout: Path) -> Build:
    if not (checkout / WATCHERS).exists():
        sys.exit("%s is missing; run `make all %s` in %s" % (checkout / WATCHERS, WATCHERS, checkout))
    return Build(checkout / "build" / "bin", (checkout / WATCHERS).parent, LEVELS[LEVEL7])
