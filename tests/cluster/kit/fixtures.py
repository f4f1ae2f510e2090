"""The data directories of earlier releases in tests/fixtures."""
import glob
import json
import os
import pathlib
import shutil
import subprocess
import time

from kit.clocks import start_with_clock
from kit.commands import CHANGEAGENTD, execute
from kit.harness import ROOT, check, read_json

FIXTURES = os.path.join(ROOT, "tests", "fixtures")


def unpack(sandbox, archive):
    """A node of its own with the directory of the fixture. It is not started."""
    cluster = sandbox.cluster(count=1, start=False)
    node = cluster.nodes[0]
    shutil.rmtree(node.data, ignore_errors=True)
    subprocess.run(["tar", "-xzf", archive, "-C", node.dir], check=True)
    said = execute(CHANGEAGENTD, "--data", node.data, "--show-key", code=0).stdout.split()
    places = dict(node.places(), key=said[1])
    with open(os.path.join(node.dir, "places.json"), "w") as file:
        json.dump(places, file)
    cluster.write_config(node, cluster.members(), {"supervisor": {"place": "no"}})  # it is a copy, and meant to be
    return cluster, node


def part_of(archive, part):
    return archive.replace(".tar.gz", "-%s.tar.gz" % part)


def works_in(process, directory):
    try:
        return process.poll() is None and \
            pathlib.Path(os.readlink("/proc/%d/cwd" % process.pid)).is_relative_to(os.path.realpath(directory))
    except FileNotFoundError:  # it has just exited
        return False


def extract(sandbox, archive, part):
    """Returns the directory with a part that belongs to a data directory, such as its backup."""
    directory = os.path.join(sandbox.dir, part)
    for process in sandbox.processes:  # a `sync` that is left running would take the lock of the new files
        check(not works_in(process, directory), "process %d still works in %s" % (process.pid, directory))
    shutil.rmtree(directory, ignore_errors=True)
    subprocess.run(["tar", "-xpzf", part_of(archive, part), "-C", sandbox.dir], check=True)
    return directory


def record_of(archive):
    return read_json(archive.replace(".tar.gz", ".json"))


def start_at_its_time(node, record):
    """Outcomes, holders and revocations expire, so the clock shows the time at which the fixture was written."""
    start_with_clock(node, int(record.get("time", time.time()) - time.time()) + 10)


def fixtures(part=None):
    """Returns the archives of the data directories, or of those that come with this part."""
    found = [archive for archive in sorted(glob.glob(os.path.join(FIXTURES, "*[0-9].tar.gz")))
             if not part or os.path.exists(part_of(archive, part))]
    check(found, "no fixture in %s" % FIXTURES)
    return found
