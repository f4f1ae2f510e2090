"""The programs of the earlier releases, which ../build-older builds."""
import glob
import os
import re
import signal
import subprocess

import pytest
from kit.commands import execute
from kit.files import read_text
from kit.harness import ROOT, TESTS, Skipped, check, tool, wait_leader
from kit.machine import outer_network

OLDER = os.path.join(ROOT, "build", "older")
PREVIOUS = os.path.join(ROOT, "build", "previous")
LEVEL5 = os.path.join(ROOT, "build", "level5")
LEVEL7 = os.path.join(ROOT, "build", "level7")
LEVEL10 = os.path.join(ROOT, "build", "level10")
VERSION_1_0 = os.path.join(ROOT, "build", "version1.0")
VERSION_1_1 = os.path.join(ROOT, "build", "version1.1")
VERSION_1_2 = os.path.join(ROOT, "build", "version1.2")
VERSION_1_3 = os.path.join(ROOT, "build", "version1.3")
VERSION_1_4 = os.path.join(ROOT, "build", "version1.4")
LEVELS = {OLDER: 1, PREVIOUS: 2, LEVEL5: 5, LEVEL7: 7, LEVEL10: 10, VERSION_1_0: 10, VERSION_1_1: 11, VERSION_1_2: 13,
          VERSION_1_3: 14, VERSION_1_4: 15}
IN_CI = OLDER, VERSION_1_4
other_release = pytest.mark.other_release  # for a test that needs the programs of a release that is not in IN_CI


def level_of(checkout):
    """The newest feature level that this source tree knows."""
    header, = glob.glob("protocol/**/settings.h", root_dir=checkout, recursive=True)
    return int(re.search(r"#define SETTINGS_FEATURE_LEVEL (\d+)", read_text(checkout, header))[1])


LEVEL = level_of(ROOT)


def each_release(oldest=OLDER):
    """Runs a test with the argument `release`, once for this release and for each later one."""
    releases = list(LEVELS)
    return pytest.mark.parametrize("release", [pytest.param(each, marks=() if each in IN_CI else other_release)
                                               for each in releases[releases.index(oldest):]], ids=os.path.basename)


def older_programs(release=OLDER):
    """Builds the release if it is missing. That time does not count against the limit of the test."""
    check(release in IN_CI or "ALL_RELEASES" in os.environ or "PYTEST_CURRENT_TEST" not in os.environ,
          "CI does not build %s; mark the test with @other_release" % release)
    if not os.path.exists(os.path.join(release, "done")):
        left_s = signal.alarm(0)
        with outer_network():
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
