"""A data directory that moves to another disk, and a disk that is reverted to a snapshot."""
import os
import shutil

from kit.commands import execute
from kit.harness import Sandbox, check, wait_for
from kit.machine import isolate
from kit.manual import blocks
from kit.sites import VOTERS, Sites


def test_the_manual_moves_a_single_node_to_another_disk(sandbox: Sandbox) -> None:
    isolate()
    sites = Sites(sandbox, 1)
    sites.put("a")
    history, disk, fstab = sites.status("n1")["history"], sandbox.dir + "/large", sandbox.dir + "/fstab"
    os.mkdir(disk)
    execute("mount", "-t", "tmpfs", "tmpfs", disk, code=0)
    [steps] = [block for block in blocks("docs/operations.md", "sh") if "/mnt/large" in block]
    for printed, real in (("sudo ", ""), ("/var/lib/changeagent", sites.data("n1")), ("/mnt/large", disk),
                          ("/etc/fstab", fstab), ("systemctl", ":"), ("mount ", "mount --fstab %s " % fstab)):
        steps = steps.replace(printed, real)
    try:
        sites.stop("n1")
        sites.shell(steps)
        sites.start("n1")
        sites.wait_ready("n1")
        sites.put("b")
        check(sites.keys("n1") == ["a", "b"] and sites.status("n1")["history"] == history, sites.status("n1"))
    finally:
        execute("umount", "--lazy", sites.data("n1"), disk)


def test_a_single_node_that_was_started_on_a_copy_is_forced(sandbox: Sandbox) -> None:
    sites = Sites(sandbox, 1)
    sites.put("a")
    sites.stop("n1")
    execute("cp", "-a", sites.move_aside("n1"), sites.data("n1"), code=0)
    sites.start("n1")
    sites.wait_role("outside", "n1")
    sites.force("n1")
    sites.check_working(["a"])


def test_doctor_names_a_follower_that_was_reverted_to_a_snapshot(sandbox: Sandbox) -> None:
    sites = Sites(sandbox, 3)
    name = next(name for name in VOTERS if sites.status(name).get("role") == "follower")
    data, snapshot = sites.data(name), sandbox.dir + "/snapshot"
    sites.stop(name)
    execute("cp", "-a", data, snapshot, code=0)
    os.remove(snapshot + "/identity/place")  # a snapshot of a disk keeps the inode numbers
    sites.start(name)
    sites.put("a")
    wait_for("all to acknowledge the change", every=0.1, ask=lambda: len(
        {row.get("match") for row in (sites.ask(name, "member", "list") or {}).get("members", [])} - {None}) == 1)
    sites.stop(name)
    shutil.rmtree(data)
    os.rename(snapshot, data)
    sites.start(name)
    check("start it empty" in sites.wait_finding(name, "has lost data")["remedy"], sites.findings())
    check(not any(row["remedy"].startswith("wait") for row in sites.findings()), sites.findings())
    check(sites.status(name)["last_id"] == 0, "it has caught up")
    sites.stop(name)
    sites.move_aside(name)
    sites.start(name)
    sites.check_working(["a"])
