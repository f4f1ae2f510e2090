"""Small disks, full disks and corrupt files."""
import errno
import os
import shutil
import subprocess
from typing import Any

from kit.commands import CHANGEAGENT
from kit.harness import PATIENCE_S, Sandbox, check, put_until_done, status, wait_for
from kit.keys import Model
from kit.nodes import is_ready, wait_level

MIB = 1 << 20
LOW_MIB = 160


def sealed_files(node):
    log = os.path.join(node.dir, "data", "log")
    return sorted(os.path.join(log, name[:-len(".index")]) for name in os.listdir(log) if name.endswith(".db.index"))


def flip(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 4]))


def flip_in_first_put(path):
    """For a segment that put_large() has filled. A later entry may be a retry, which no query reads."""
    flip(path, 2001234)


def wait_mended(node, path, seconds=PATIENCE_S):
    wait_for("%s of %s to be mended" % (os.path.basename(path), node.name),
             lambda: os.path.exists(path + ".damaged") and
             status(node)["processes"]["storage"].get("segments_mended", 0) > 0, every=0.1, seconds=seconds)


def verify(path):
    done = subprocess.run([CHANGEAGENT, "verify", path], capture_output=True, check=False)
    return done.returncode


class Filler:
    """Another program on the same disk: takes what is free, also what is freed later."""

    def __init__(self, directory):
        self.path = os.path.join(directory, "of-another-program")

    def fill(self):
        with open(self.path, "ab") as file:
            for piece in (1 << 20, 4096):  # what does not fit is given back: never much at once
                while self.takes(file, piece):
                    pass

    def fill_what_is_free(self):
        """Leaves what is freed meanwhile, such as the ballast."""
        disk = os.statvfs(os.path.dirname(self.path))
        with open(self.path, "ab") as file:
            for _ in range(disk.f_bavail * disk.f_frsize >> 20):
                self.takes(file, 1 << 20)

    def takes(self, file, piece):
        disk = os.statvfs(self.path)
        if disk.f_bavail * disk.f_frsize < piece:
            return False
        try:
            os.posix_fallocate(file.fileno(), os.path.getsize(self.path), piece)
        except OSError as refusal:
            check(refusal.errno == errno.ENOSPC, "the disk is not filled: %s" % refusal)
            return False  # the node was faster
        return True

    def free(self):
        os.remove(self.path)


def node_on_small_disk(sandbox, size="256m", settings=None):
    """The one node of a cluster, on a disk of this size."""
    settings = {"storage": {"disk_low_mib": 64, "ballast_mib": 16}} if settings is None else settings
    cluster = sandbox.cluster(1, settings, start=False)
    node = cluster.nodes[0]
    identity = os.path.join(node.dir, "identity")
    shutil.copytree(os.path.join(node.data, "identity"), identity)
    shutil.rmtree(node.data)
    sandbox.mount_tmpfs(node.data, size)
    os.chmod(node.data, 0o700)
    shutil.copytree(identity, os.path.join(node.data, "identity"))
    cluster.up()
    return node


def mount_disk(sandbox, place):
    """A small ext4 of its own, so that it can be frozen. False: this machine has no loop devices."""
    os.makedirs(place, exist_ok=True)
    image = place + ".img"
    with open(image, "wb") as file:
        file.truncate(400 * MIB)
    for argv in (["mkfs.ext4", "-q", "-F", image], ["mount", "-o", "loop", image, place]):
        if subprocess.run(argv, capture_output=True, check=False).returncode != 0:
            return False
    sandbox.mounts.append(place)
    return True


def node_with_low_mark(sandbox: Sandbox) -> Any:
    return wait_level(node_on_small_disk(sandbox, "480m", {"storage": {"disk_low_mib": LOW_MIB, "ballast_mib": 16}}))


def write_large(node: Any, model: Model, prefix: str, count: int) -> None:
    for number in range(count):
        model.put(node, [("%s%d" % (prefix, number), bytes(1000000))])


def wait_for_flush(node: Any) -> None:
    index = wait_for("the status", lambda: status(node))["applied_index"]
    wait_for("the flush", lambda: status(node).get("processes", {}).get("storage", {}).get("written_index", 0) >= index)


def leave_missing(node: Any, missing_mib: int) -> None:
    """Another program takes space, until this much would be missing even with an empty WAL of state.db."""
    disk = os.statvfs(node.data)
    free = disk.f_bavail * disk.f_frsize + os.path.getsize(os.path.join(node.data, "state.db-wal"))
    with open(os.path.join(node.data, "of-another-program"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, free - (LOW_MIB - missing_mib) * MIB)


def take_space(node: Any, missing_mib: int) -> None:
    wait_for_flush(node)
    wait_for("the end of all file deletions",
             lambda: not any(name.endswith(".cut") for name in os.listdir(os.path.join(node.data, "log"))))
    leave_missing(node, missing_mib)


def make_low(node: Any, missing_mib: int) -> None:
    take_space(node, missing_mib)
    wait_for("a low disk", lambda: "room on the disk" in status(node).get("waits_for", ""))


def wait_for_room(node: Any) -> None:
    def has_room() -> bool:
        disk = os.statvfs(node.data)
        return disk.f_bavail * disk.f_frsize >= LOW_MIB * MIB and is_ready(node)
    wait_for("free space", has_room)
    put_until_done(node.places()["api"], "writes resume")
