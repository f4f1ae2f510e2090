"""What is shown for a name after one of its two processes has gone."""
import json
import signal

from kit.harness import Sandbox, wait_for
from kit.stages import start_fleet


def test_the_report_of_a_dead_clone_does_not_hide_an_edit(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.a"])

    def wait_state(state: str) -> None:
        def has_state() -> bool:
            return json.loads(fleet.run("machines", "-o", "json", code=None).stdout)["machines"][0]["state"] == state
        wait_for("edge.a to be " + state, 60, has_state, every=1)
    (fleet.machines[0].home / "live" / "hotfix").touch()
    wait_state("edited")
    clone = fleet.add("edge.a", fleet.home / "clone").start()
    wait_state("failed")
    clone.end(signal.SIGKILL)
    wait_state("edited")
