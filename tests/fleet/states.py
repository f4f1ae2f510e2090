"""The states in which the views may show a machine. They follow from its process, its files and its journal.

Each version must have its own content, and nobody may edit app.conf, which tells the version."""
import certificates
from fleet import Fleet
from machine import MIRRORS, Machine


def sends_heartbeats(machine: Machine) -> bool:
    return not machine.has("cron")


def is_edited(fleet: Fleet, machine: Machine) -> bool:
    if machine.has("renewing", *MIRRORS):
        return False
    try:
        files = machine.files()
    except FileNotFoundError:  # the version was replaced meanwhile
        return False
    return bool(files) and files != fleet.sources.get(files.get("app.conf", ""))


def state_of_live(fleet: Fleet, machine: Machine, current: str) -> str:
    if machine.service.has_failed(current) or machine.has("renewing") and certificates.has_rejected(machine):
        return "failed"
    if machine.has("health") and not machine.is_well():
        return "unhealthy"
    if is_edited(fleet, machine):
        return "edited"
    loaded = machine.loaded().app
    return "ok" if loaded == current else "trying" if loaded in fleet.trials else "behind"


def states_of_absent(fleet: Fleet, machine: Machine, current: str) -> set[str]:
    if sends_heartbeats(machine):  # its last report counts only while a member does not answer
        return {"unknown", "failed", "unhealthy", "edited"} if fleet.cluster.lost else {"silent"}
    is_current = machine.loaded().app in (current, *fleet.trials)
    return {"behind"} if not is_current else {"ok", "behind"} if fleet.cluster.was_restored else {"ok"}


def allowed_states(fleet: Fleet, hosts: list[Machine], current: str) -> set[str]:
    """The hosts share one name, and `current` is the content of their prefix. There are several states only where the
    cluster cannot know more."""
    live = [host for host in hosts if host.is_connected()]
    if not live:
        return states_of_absent(fleet, hosts[0], current)
    states = {state_of_live(fleet, host, current) for host in live}
    is_member_hidden = "hidden" in fleet.cluster.lost.values()  # any host may be connected to that member
    if is_member_hidden and states & {"ok", "trying", "behind"}:
        states.add("unknown")
    if len(live) > 1:
        return {"failed"} | (states if is_member_hidden else set())
    return states
