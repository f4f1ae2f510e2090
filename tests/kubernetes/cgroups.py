"""Control groups of version 1 below those of this process, so that the caller's limits still apply."""
import contextlib
import os
import pathlib

from kit.harness import wait_for

MOUNTS = pathlib.Path("/sys/fs/cgroup")
NEEDED = {"cpu", "cpuacct", "cpuset", "devices", "freezer", "memory", "pids"}


def own_groups():
    """Returns the directory of this process in each mounted hierarchy, by its controllers, such as `cpu,cpuacct`."""
    rows = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    groups = {names: MOUNTS / names.removeprefix("name=") / path.lstrip("/") for _, names, path in rows if names}
    return {names: path for names, path in groups.items() if (path / "tasks").exists()}


def missing_controllers():
    return sorted(NEEDED.difference(*(names.split(",") for names in own_groups())))


def create(name):
    groups = [parent / name for parent in own_groups().values()]
    for group in groups:
        group.mkdir()
        for setting in ("cpuset.cpus", "cpuset.mems"):  # a new group has none, and accepts no process
            if (group / setting).exists():
                (group / setting).write_text((group.parent / setting).read_text())
        if (group / "cpu.shares").exists():  # or all its processes together would weigh as much as one outside
            (group / "cpu.shares").write_text("10240")
    return groups


def join(groups):
    for group in groups:
        (group / "cgroup.procs").write_text("0")


def remove(name):
    """Also removes the groups below it. A group is busy until its last process has exited."""
    def is_removed(group):
        for directory, _, _ in os.walk(group, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(directory)
        return not group.exists()
    for group in [parent / name for parent in own_groups().values()]:
        wait_for("the processes of %s to exit" % group, lambda: is_removed(group), every=0.2, seconds=120)
