"""What earlier releases have stored. tests/fixtures/README.md describes the archives."""
import glob
import json
import os
import pathlib
import shutil
import subprocess
import time
import types

import pytest
from kit.clocks import SHIM, set_clock, start_with_clock
from kit.commands import CHANGEAGENTD, execute
from kit.harness import ROOT, check, read_json, tool, wait_leader
from kit.nodes import wait_level

FIXTURES, SUFFIX = os.path.join(ROOT, "tests", "fixtures"), ".tar.zst"
COPIED = {"supervisor": {"place": "no"}}  # lets a node start from a copy of its directory


def untar(archive, directory):
    subprocess.run(["tar", "--zstd", "--record-size=1M", "-xpf", archive, "-C", directory], check=True)


def seconds_until(record):
    """Outcomes, holders and certificates expire, so clocks must show the time at which the fixture was written."""
    return int(record.get("time", time.time()) - time.time()) + 10


def adopt_data(cluster, node):
    """Configures the node for a data directory that has replaced its own."""
    said = execute(CHANGEAGENTD, "--data", node.data, "--show-key", code=0).stdout.split()
    places = dict(node.places(), node=said[0], key=said[1])
    with open(os.path.join(node.dir, "places.json"), "w") as file:
        json.dump(places, file)
    cluster.write_config(node, cluster.members(), COPIED)


# ---- the large data directory of each release, and its parts ----


def unpack(sandbox, archive):
    """A node of its own with the directory of the fixture. It is not started."""
    cluster = sandbox.cluster(count=1, start=False)
    node = cluster.nodes[0]
    shutil.rmtree(node.data, ignore_errors=True)
    untar(archive, node.dir)
    adopt_data(cluster, node)
    return cluster, node


def part_of(archive, part):
    return "%s-%s%s" % (archive.removesuffix(SUFFIX), part, SUFFIX)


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
    untar(part_of(archive, part), sandbox.dir)
    return directory


def record_of(archive):
    return read_json(archive.removesuffix(SUFFIX) + ".json")


def start_at_its_time(node, record):
    start_with_clock(node, seconds_until(record))


def fixtures(part=None):
    """Returns the archives of the data directories, or of those that come with this part."""
    found = [archive for archive in sorted(glob.glob(os.path.join(FIXTURES, "*[0-9]" + SUFFIX)))
             if not part or os.path.exists(part_of(archive, part))]
    check(found, "no fixture in %s" % FIXTURES)
    return found


def version_of(archive):
    return os.path.basename(archive).removesuffix(SUFFIX)


# ---- cases: small archives that each have their own node and record ----


def each_release(oldest="0.1.0"):
    """Runs a test with the argument `release`, for the version of this release and of each later one."""
    versions = [version_of(archive) for archive in fixtures()]
    return pytest.mark.parametrize("release", versions[versions.index(oldest):])


class Case:
    """Unpacks an archive of cases/ into the sandbox, which becomes the working directory. `node` has its data
    directory, if there is one, and is not started."""

    def __init__(self, sandbox, name):
        os.chdir(sandbox.dir)
        untar(os.path.join(FIXTURES, "cases", name + SUFFIX), sandbox.dir)
        self.record, self.cluster = read_json("record.json"), sandbox.cluster(count=1, start=False)
        self.node = self.cluster.nodes[0]
        if os.path.exists("data"):
            shutil.rmtree(self.node.data)
            os.rename("data", self.node.data)
            adopt_data(self.cluster, self.node)

    def use_its_time(self):
        """Sets the clock of every program that the test starts from now on."""
        set_clock(self.node, seconds_until(self.record))
        os.environ.update(LD_PRELOAD=SHIM, CLOCK_FILE=os.path.join(self.node.dir, "clock"))

    def start(self):
        """Returns the node when it serves clients."""
        self.use_its_time()
        self.node.start()
        return wait_level(wait_leader([self.node]))

    def start_keyed(self):
        """Starts the node with the authority in ca/, or else with cluster.key. The node gets `keyed`, for Client."""
        api, stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
        authority = types.SimpleNamespace(file=lambda name: os.path.abspath("ca/%s.cred" % name))
        self.node.keyed = types.SimpleNamespace(authority=authority, api=api)
        sections = {"api": {"keyed_listen": api, "keyed_stream": stream}, **COPIED}
        if os.path.exists("ca"):
            sections["node"] = {"credentials": authority.file(self.node.name)}
        else:
            sections["api"]["key_file"] = os.path.abspath("cluster.key")
        self.cluster.write_config(self.node, self.cluster.members(), sections)
        return self.start()
