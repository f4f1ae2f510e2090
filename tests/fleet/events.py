"""The steps that happen to machines and servers."""
import os
import signal
import subprocess
import time

import certificates
from fleet import Fleet
from machine import Machine
from programs import require, run
from service import OBSTACLES


class MachineEvents:
    """The first word of each step names the machine."""

    def __init__(self, fleet: Fleet) -> None:
        self.fleet = fleet

    def edit(self, machine: Machine, name: str, content: str, *words: str) -> None:
        """With `load`, it is a hotfix, and otherwise a draft."""
        self.fleet.settle(25 if "later" in words else 0)
        machine.edit(name, content, "in-place" in words)
        if "load" in words:
            machine.reload_by_hand()
        self.fleet.expect_edit_to_stay(machine)

    def mend(self, machine: Machine) -> None:
        """Takes back all edits by hand."""
        files = machine.files()
        source = self.fleet.sources.get(files.get("app.conf", ""), files)
        for name in sorted(files.keys() | source.keys()):
            if files.get(name) != source.get(name):
                machine.edit(name, source.get(name, "gone"), True)
        self.fleet.kept_edits.pop(machine, None)

    def stray(self, machine: Machine) -> None:
        """The service writes a file that --audit-ignore names."""
        if machine.live.exists():
            (machine.live / "service.pid").write_text("1\n")
            os.utime(machine.live / "service.pid")

    def fault(self, machine: Machine, name: str) -> None:
        """Turns a fault on or off."""
        path = machine.home / name
        if path.exists():
            path.unlink()
        elif name not in OBSTACLES or machine.has(name.partition("-")[0]):
            path.touch()

    def start(self, machine: Machine) -> None:
        self.fleet.kept_edits.pop(machine, None)
        machine.start()

    def stop(self, machine: Machine) -> None:
        was_in_trial = machine.is_running() and machine.is_in_trial()
        machine.end(signal.SIGTERM)
        if was_in_trial and machine.has("reload") and not machine.service.has(*OBSTACLES):
            require(machine.loaded().version == machine.version() and not machine.is_in_trial(),
                    "stop-leaves-a-trial", machine)

    def kill(self, machine: Machine) -> None:
        machine.end(signal.SIGKILL)

    def crash(self, machine: Machine) -> None:
        """Raises the signal of a failed assertion. Nothing restarts the process, but a trial must not go on."""
        machine.pause(False)
        was_in_trial = machine.is_running() and machine.is_in_trial()
        machine.send(signal.SIGABRT)
        time.sleep(1)
        if was_in_trial:
            require(not machine.is_in_trial(), "crash-leaves-a-trial", machine)
        self.fleet.kept_edits.pop(machine, None)
        if machine.process is not None and machine.process.poll() is not None:
            machine.process = None

    def restart(self, machine: Machine, *words: str) -> None:
        """With `upgrade`, an earlier `sync` is replaced by this one."""
        if not self.fleet.is_releasing:
            self.fleet.settle(45)
        files, count = self.fleet.cluster.files(), len(machine.service.loads())
        is_current = machine.is_current(files) and not self.fleet.is_releasing
        is_idle = is_current and not machine.is_edited()
        machine.end(signal.SIGKILL if "killed" in words else signal.SIGTERM)
        if "upgrade" in words:
            machine.traits.discard("earlier")
        self.start(machine)
        if is_idle:
            time.sleep(12)
            require(len(machine.service.loads()) == count or files != self.fleet.cluster.files(), "restart-reloads",
                    machine)
        elif is_current:
            time.sleep(12)
            require(not machine.is_edited(), "restart-keeps-an-edit", machine)

    def once(self, machine: Machine) -> None:
        if not machine.has("astray"):
            machine.end(signal.SIGTERM)
            self.fleet.kept_edits.pop(machine, None)
            machine.fetch_once()
            machine.start()

    def pause(self, machine: Machine) -> None:
        machine.pause(not machine.is_paused)

    def cut(self, machine: Machine) -> None:
        machine.cut(not machine.is_cut)

    def reinstall(self, machine: Machine) -> None:
        machine.end(signal.SIGKILL)
        machine.erase()
        self.start(machine)

    def revoke(self, machine: Machine) -> None:
        if machine.has("own-certificate") and not machine.has("revoked"):
            run("authority", "revoke", "ca", machine.name)
            machine.traits.add("revoked")

    def retire(self, machine: Machine) -> None:
        machine.end(signal.SIGTERM)
        time.sleep(1)
        run("consumer", "remove", machine.name, check=False)
        self.fleet.kept_edits.pop(machine, None)
        self.fleet.has_retired = True
        del self.fleet.machines[machine.home.name]

    def renew(self, machine: Machine, kind: str) -> None:
        certificates.publish(machine, kind)

    def clone(self, machine: Machine, name: str) -> None:
        """Starts another host under the same consumer name."""
        clone = self.fleet.machines[name] = Machine(name, machine.traits | {"clone"})
        clone.name = machine.name
        clone.start()

    def discard(self, machine: Machine) -> None:
        """Unlike `retire`, it leaves the consumer alone."""
        machine.end(signal.SIGKILL)
        machine.cut(False)
        self.fleet.kept_edits.pop(machine, None)
        del self.fleet.machines[machine.home.name]

    def repair(self, machine: Machine) -> None:
        for name in (*OBSTACLES, "hung"):
            (machine.home / name).unlink(missing_ok=True)
        machine.pause(False)
        machine.cut(False)
        if not machine.is_running():
            self.start(machine)


class FleetEvents:
    def __init__(self, fleet: Fleet) -> None:
        self.fleet, self.cluster = fleet, fleet.cluster

    def join(self, name: str, *traits: str) -> None:
        machine = Machine(name, set(traits))
        for member in (trait[3:] for trait in traits if trait.startswith("at-")):
            machine.environment["CHANGEAGENT_ENDPOINTS"] = self.cluster.addresses[self.cluster.node_named(member)]
        if machine.has("renewing"):
            certificates.enroll(machine)
        self.fleet.machines[name] = machine
        machine.start()

    def outage(self, seconds: str, *names: str) -> None:
        for name in set(map(self.cluster.node_named, names)) & self.cluster.processes.keys():
            self.cluster.kill(name)
        time.sleep(float(seconds))
        self.cluster.start()

    def lose(self, name: str, how: str, *users: str) -> None:
        """The member stays `killed`, `paused` or `hidden` until `recover`. These machines must be connected to it."""
        name = self.cluster.node_named(name)
        connections = subprocess.check_output(["ss", "-Htnp", "dst", self.cluster.addresses[name]], text=True)
        for user in users:
            process = self.fleet.machines[user].process
            require(process and "pid=%d," % process.pid in connections, "error", "%s does not use %s" % (user, name))
        self.cluster.lose(name, how)

    def recover(self) -> None:
        self.cluster.recover()

    def trim(self) -> None:
        self.cluster.trim()

    def backup(self) -> None:
        self.cluster.back_up()

    def restore(self) -> None:
        if os.path.exists("backup"):
            self.cluster.restore()
            self.fleet.undoable = None
            self.fleet.kept_edits.clear()
