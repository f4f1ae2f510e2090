"""The programs of the earlier releases, which ../build-older builds."""
import os
import re
import signal
import subprocess

from kit.commands import execute
from kit.files import read_text
from kit.harness import ROOT, TESTS, Skipped, tool, wait_leader

OLDER = os.path.join(ROOT, "build", "older")
PREVIOUS = os.path.join(ROOT, "build", "previous")
LEVEL5 = os.path.join(ROOT, "build", "level5")
LEVEL7 = os.path.join(ROOT, "build", "level7")
LEVEL10 = os.path.join(ROOT, "build", "level10")
VERSION_1_0 = os.path.join(ROOT, "build", "version1.0")
LEVELS = {OLDER: 1, PREVIOUS: 2, LEVEL5: 5, LEVEL7: 7, LEVEL10: 10, VERSION_1_0: 10}
LEVEL = int(re.search(r"#define SETTINGS_FEATURE_LEVEL (\d+)", read_text(ROOT, "protocol/tables/settings.h"))[1])


def older_programs(release=OLDER):
    """Builds the release if it is missing. That time does not count against the limit of the test."""
    if not os.path.exists(os.path.join(release, "done")):
        left_s = signal.alarm(0)
        subprocess.run([os.path.join(TESTS, "build-older"), os.path.basename(release)], check=True)
        signal.alarm(left_s)
    if not os.path.exists(os.path.join(release, "done")):
        raise Skipped("the release of feature level %d is not built; tests/cluster/build-older needs its commit, "
                      "which a shallow clone or a source archive lacks" % LEVELS[release])
    return os.path.join(release, "build", "bin")


def start_with(programs, nodes):
    """Starts these nodes with the programs of that directory."""
    today, tool.BIN = tool.BIN, programs
    try:
        for node in nodes:
            node.start()
    finally:
        tool.BIN = today


def run_older(release, *words, **more):
    return execute(os.path.join(older_programs(release), "changeagent"), *words, code=0, **more).stdout


def older_node(sandbox, release):
    """Starts a cluster of one node with the programs of this release, and returns the node when it leads."""
    nodes = sandbox.cluster(1, start=False).nodes
    start_with(older_programs(release), nodes)
    return wait_leader(nodes)
