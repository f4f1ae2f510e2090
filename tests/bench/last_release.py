"""What the benchmarks beside release 1.5.0 share."""
import argparse
import shutil
import subprocess
from pathlib import Path

import fleet_run
from fleet_meters import PROCESSORS
from table import ROOT
from kit.releases import OLDER, older_programs

RELEASE = Path(OLDER + "-optimized")
WORKER = "build/plain/tests/cluster/worker"


class Run(fleet_run.Run):
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.is_met = options, True


def build_release() -> None:
    """The tests build the release without optimization, so it is built again, with today's C worker."""
    if not RELEASE.exists():
        older_programs()
        shutil.copytree(OLDER, RELEASE, symlinks=True)
        for name in "bin", "plain":
            shutil.rmtree(RELEASE / "build" / name)
    shutil.copy(Path(ROOT, "tests/cluster/kit/worker_programs/worker.c"), RELEASE / "tests/cluster")
    rule = "%s: %%: %%.o build/plain/libinternal.a; $(LINK) $^ $(LIBS) -o $@" % WORKER
    subprocess.run(["make", "-s", "-j%d" % PROCESSORS, "-C", RELEASE, "--eval", rule, "all", WORKER], check=True)
