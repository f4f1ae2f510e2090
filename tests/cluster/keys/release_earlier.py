"""What the programs of the release with feature level 5 see of staged releases and large trees."""
import json
import os

from kit.copies import Copies
from kit.files import text_of
from kit.harness import Sandbox, check, wait_for
from kit.node_library import need_library
from kit.releases import LEVEL5, older_programs, run_older
from kit.stages import HOOK, staged, start_fleet, version


def test_earlier_readers_see_only_promoted_versions(sandbox: Sandbox) -> None:
    need_library()
    older_programs(LEVEL5)
    fleet = start_fleet(sandbox)
    copies = Copies(sandbox, LEVEL5, [fleet.endpoint])

    def check_readers(name: str) -> None:
        """A change outside the prefix shows that the readers have caught up."""
        fleet.run("rollout", fleet.run("put", "x", "--key", "other").stdout.strip(), "--consumers", "copy.*",
                  "--expect", "4", "--wait", "1m")
        copies.wait_files(version(name))
        value = run_older(LEVEL5, "get", "app/0-first", "--raw", "--endpoints", fleet.endpoint)
        check(value == name + "\n", "get returns %r" % value)
    check_readers("v1")
    fleet.publish(version("bad", "fails-health"), *staged(), code=1)
    check_readers("v1")
    for name, action in ("aborted", "abort"), ("v2", "promote"):
        fleet.publish(version(name), *staged(), "--no-promote")
        for machine in fleet.machines:
            machine.wait_live(version(name))
        check_readers("v1")
        fleet.release(action)
    check_readers("v2")
    for mirror in "python", "node":
        states = map(json.loads, text_of(copies.path(mirror + ".out")).splitlines())
        seen = {row["data"] for state in states for row in state["state"]}
        check(seen == {"v1\n", "v2\n"}, "the mirror for %s has seen %s" % (mirror, seen))
    check(len(copies.tree.versions()) == 2, "sync has built %s" % copies.tree.versions())


def test_an_earlier_sync_never_switches_to_part_of_a_large_publish(sandbox: Sandbox) -> None:
    earlier = os.path.join(older_programs(LEVEL5), "changeagent")
    fleet, large = start_fleet(sandbox, []), version("v2", is_large=True)
    whole, below, log = fleet.add("old.whole"), fleet.home / "below", fleet.home / "old.log"
    fleet.publish(version("v1", "d0/0"))
    environment = dict(os.environ, MACHINE=whole.name, EVENTS=str(fleet.home / "events"))
    whole.process = sandbox.run([earlier, "sync", "app/", "live", "--reload", HOOK % "reload", "-e", fleet.endpoint],
                                cwd=whole.home, stderr=log, env=environment)
    sandbox.run([earlier, "sync", "app/d0/", below, "-e", fleet.endpoint], stderr=log)
    whole.check_reloads("v1")
    wait_for("the subdirectory", 60, below.exists)

    fleet.kill_behind_marker(large)
    for marker in "app//incomplete", "app/d0//incomplete":
        wait_for("sync to reject " + marker, 60, lambda: marker in text_of(log))
    check(whole.files() == version("v1", "d0/0") and (below / "0").read_bytes() == b"", "a part is live")
    fleet.publish(large, "--large")
    whole.wait_live(large)
    whole.check_reloads("v1", "v2")
    wait_for("the subdirectory", 60, lambda: (below / "0").read_bytes() == b"v2\n")
    check(len(os.listdir(below)) == sum(name.startswith("d0/") for name in large), "the subdirectory is incomplete")
