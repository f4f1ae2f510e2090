"""The programs of release 1.5.0, which ../build-older builds."""
import os
import re
import signal
import subprocess

from kit.commands import execute
from kit.files import read_text
from kit.harness import ROOT, TESTS, Skipped, tool, wait_leader
from kit.machine import outer_network

OLDER = os.path.join(ROOT, "build", "version1.5")
OLDER_LEVEL = 15


def level_of(checkout):
    """The newest feature level that this source tree knows."""
    return int(re.search(r"#define SETTINGS_FEATURE_LEVEL (\d+)", read_text(checkout, "protocol/tables/settings.h"))[1])


LEVEL = level_of(ROOT)


def older_programs():
    """Builds the release if it is missing. That time does not count against the limit of the test."""
    if not os.path.exists(os.path.join(OLDER, "done")):
        left_s = signal.alarm(0)
        with outer_network():
            subprocess.run([os.path.join(TESTS, "build-older")], check=True)
        signal.alarm(left_s)
    if not os.path.exists(os.path.join(OLDER, "done")):
        raise Skipped("release 1.5.0 is not built; tests/cluster/build-older needs its commit, which a shallow clone "
                      "or a source archive lacks")
    return os.path.join(OLDER, "build", "bin")


def start_with(programs, nodes):
    """Starts these nodes with the programs of that directory."""
    today, tool.BIN = tool.BIN, programs
    try:
        for node in nodes:
            node.start()
    finally:
        tool.BIN = today


def run_older(*words, **more):
    return execute(os.path.join(older_programs(), "changeagent"), *words, code=0, **more).stdout


def older_node(sandbox):
    """Starts a cluster of one node with the programs of 1.5.0, and returns the node when it leads."""
    nodes = sandbox.cluster(1, start=False).nodes
    start_with(older_programs(), nodes)
    return wait_leader(nodes)
