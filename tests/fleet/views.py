"""The step `quiet`: leaves the fleet alone, and then compares the views of its machines with the machines."""
import collections
import json
import stat
import time

from fleet import Fleet
from machine import Machine
from programs import PREFIX, Violation, note, require, run
from readings import get, start_gateway

QUIET_S = 100


def read_gateway() -> dict[str, str]:
    gateway = start_gateway()
    body = get("/machines")
    gateway.kill()
    gateway.wait()
    return {row["name"]: row["state"] for row in json.loads(body)["machines"]}


def read_views() -> dict[str, str]:
    """Returns the state of each machine, if all views agree."""
    done = run("machines", "-o", "json", check=False)
    rows = json.loads(done.stdout)["machines"]
    states = {row["name"]: row["state"] for row in rows}
    faults = collections.Counter(row["state"] for row in rows if row["prefix"] == PREFIX
                                 and row["state"] in ("silent", "failed", "unhealthy", "edited"))
    require(done.returncode == 1 if faults else done.returncode == 0 or set(states.values()) != {"ok"},
            "views-disagree", states, "exit code %d" % done.returncode)
    findings = map(json.loads, run("doctor", "-o", "ndjson", check=False).stdout.splitlines())
    found = {finding["kind"].removeprefix("machines_"): int(finding["text"].split()[0]) for finding in findings
             if finding["kind"].startswith("machines_") and finding["subject"] == PREFIX}
    require({state: found.get(state, 0) for state in ("silent", "failed", "unhealthy", "edited")}
            == {state: faults[state] for state in ("silent", "failed", "unhealthy", "edited")},
            "views-disagree", states, "doctor: %s" % found)
    console = read_gateway()
    require(console == states, "views-disagree", states, "gateway: %s" % console)
    return states


def read_settled_views(files: dict[str, str]) -> dict[str, str]:
    """A machine is behind for a moment whenever a lock is renewed. Others, such as those that cron starts, stay
    behind, so this returns the reading with the fewest machines that are behind."""
    readings: list[dict[str, str]] = []
    for remaining in reversed(range(3 if "job" in files else 1)):
        try:
            readings.append(read_views())
            if all(state != "behind" or name.startswith("cron.") for name, state in readings[-1].items()):
                return readings[-1]
        except Violation:
            if not remaining and not readings:
                raise
        if remaining:
            time.sleep(0.7)
    return min(reversed(readings), key=lambda states: list(states.values()).count("behind"))


def check_state(machine: Machine, state: str, files: dict[str, str]) -> None:
    is_audited = not machine.has("no-audit", "cron")
    if state == "ok":
        require(machine.is_connected() or machine.has("cron"), "ok-but-gone", machine)
        require(machine.has_delivered(files), "ok-but-not-loaded", machine)
        require(machine.is_well() or not (is_audited and machine.has("health")), "ok-but-sick", machine)
        require(not (is_audited and machine.is_edited()), "ok-but-edited", machine)
    require(state == "ok" or not machine.is_fine(files), "fine-but-not-ok", machine, state)
    if not machine.has("cron"):
        require((state in ("silent", "missing")) != machine.is_connected(), "wrong-state", machine, state)
    require(state != "unhealthy" or not machine.is_well(), "wrong-state", machine, state)
    require(state != "edited" or machine.is_edited(), "wrong-state", machine, state)
    if machine.is_current(files):
        require(state in ("ok", "unhealthy", "edited"), "wrong-state", machine, state)


def check_files(machine: Machine, files: dict[str, str]) -> None:
    require("patch does not fit" not in (machine.home / "log").read_text(), "patch-misfits", machine)
    if machine.is_connected() and machine.can_apply(files):
        require(machine.has_delivered(files), "not-delivered", machine, files)
    if machine.has("sqlite", "render-constant") or not machine.is_current(files):
        return
    for name in machine.original().keys() & machine.files().keys():
        info = (machine.live / name).stat()
        is_shared = name == "key.pem" and machine.has("private-group")
        mode = 0o640 if is_shared else 0o600 if name == "key.pem" else 0o640 if machine.has("mode") else 0o644
        require((info.st_gid == 77) == is_shared, "wrong-mode", machine, name, "group %d" % info.st_gid)
        require(stat.S_IMODE(info.st_mode) == mode, "wrong-mode", machine, name, oct(info.st_mode))
    versions = {path.name.partition(".")[0] for path in (machine.home / ".live.sync/versions").iterdir()}
    require(versions == {machine.version()}, "old-version-stays", machine, versions)


def quiet(fleet: Fleet) -> None:
    time.sleep(QUIET_S)
    for machine in fleet.all():
        if machine.has("cron"):
            machine.start()
            fleet.kept_edits.pop(machine, None)
    files = fleet.cluster.files()
    states = read_settled_views(files)
    note("  " + ", ".join("%s is %s" % pair for pair in sorted(states.items())))
    for machine in fleet.all():
        require(states.get(machine.name) != "ok" or not machine.has("mistyped"), "ok-without-files", machine)
    for machine in filter(Machine.is_ordinary, fleet.all()):
        check_files(machine, files)
        if not (machine.has("cron") and machine.is_cut):
            check_state(machine, states.get(machine.name, "missing"), files)
