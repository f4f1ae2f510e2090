"""A running machine restores its report after someone else has changed it."""
import json
import signal

from kit.harness import Sandbox, check, wait_for
from kit.stages import start_fleet


def test_a_machine_restores_its_report_and_an_idle_one_writes_nothing(sandbox: Sandbox) -> None:
    """The cases share one test, because each has to wait for a machine to read its row."""
    fleet = start_fleet(sandbox, ["edge.cloned", "edge.idle", "edge.moved", "edge.removed"])

    def wait_states(**wanted: str) -> None:
        def has_states() -> bool:
            machines = json.loads(fleet.run("machines", "-o", "json", code=None).stdout)["machines"]
            states = {machine["name"]: machine["state"] for machine in machines}
            return all(states.get("edge." + name) == state for name, state in wanted.items())
        wait_for("the states %s" % wanted, has_states, every=1, seconds=90)

    def idle_rows() -> list:
        listed = json.loads(fleet.run("consumer", "list", "-o", "json").stdout)
        rows = listed["consumers"] if isinstance(listed, dict) else listed
        return [(row["name"], row["acked"]) for row in rows if row["name"].startswith("edge.idle")]
    (fleet.machines[0].home / "live" / "hotfix").touch()
    wait_states(cloned="edited", idle="ok", moved="ok", removed="ok")
    before = idle_rows()
    clone = fleet.add("edge.cloned", fleet.home / "clone").start()
    wait_states(cloned="failed")
    clone.end(signal.SIGKILL)
    fleet.run("consumer", "set", "edge.moved", "--position", "0")
    fleet.run("consumer", "remove", "edge.removed")
    wait_states(cloned="edited", idle="ok", moved="ok", removed="ok")
    check(before and idle_rows() == before, "an idle machine has reported again")
