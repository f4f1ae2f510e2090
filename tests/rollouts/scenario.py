"""The events and rollouts of one seed, and the checks of README.md."""
import json
import pathlib
import random
import shutil
import signal
from typing import Any, Callable, Optional

from kit.commands import CHANGEAGENT, execute
from kit.harness import check, wait_for
from machine import Machine
from server import Server

ROUNDS, MACHINES_MAX = 3, 6


class Scenario:
    def __init__(self, server: Server, seed: int) -> None:
        self.server, self.random, self.name = server, random.Random(seed), "s%d" % seed
        self.home = pathlib.Path(server.sandbox.dir, self.name)
        self.prefix, self.wrong_prefix = self.name + "/", "/%s/" % self.name
        self.shared, self.other, self.publisher = (self.name + suffix for suffix in ("-a", "-b", "ci"))
        self.limit = self.random.choice([64] * 6 + [2, 3])  # of the shared certificate
        self.machines: list[Machine] = []
        self.files: dict[str, bytes] = {}
        self.versions = 0
        self.since_restore: Optional[set[str]] = None  # the versions; None: there was no restore
        self.has_backup = self.is_revoked = False
        self.notes: list[str] = []
        self.successes: list[bool] = []

    # ---- events ----

    def pick(self, event: str, among: Optional[list[Machine]] = None) -> Machine:
        machine = self.random.choice(among or self.machines)
        self.notes.append("%s: %s" % (machine.name, event))
        return machine

    def can_connect(self, machine: Machine) -> bool:
        return not (self.is_revoked and machine.certificate == self.other)

    def start_fresh(self, machine: Machine) -> None:
        machine.start()
        wait_for("the first hook of " + machine.name, lambda: machine.seen() or not machine.is_running())

    def join(self, is_ordinary: bool = False) -> None:
        kind = "" if is_ordinary else self.random.choice(
            [""] * 6 + ["wrong prefix"] * 2 + ["wrong name", "check-hangs", "check-fails"])
        certificate = self.random.choice([self.shared, self.shared, self.other])
        if len(self.machines) == MACHINES_MAX:
            return
        name = "%s.m%d" % (self.name + "-c" if kind == "wrong name" else certificate, len(self.machines))
        machine = Machine(name, self.wrong_prefix if kind == "wrong prefix" else self.prefix, certificate,
                          self.random.random() < 0.4 and self.server.can_render, self.home / name,
                          self.server.connection(certificate))
        self.notes.append("%s: joins %s" % (name, kind))
        self.machines.append(machine)
        machine.set_fault(kind if kind.startswith("check") else "")
        self.start_fresh(machine)

    def break_hook(self) -> None:
        fault = self.random.choice(["render-fails", "check-fails", "check-hangs", "reload-fails"])
        self.pick(fault).set_fault(fault)

    def end_machine(self) -> None:
        number = self.random.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
        self.pick(number.name).end(number)

    def restart_machine(self) -> None:
        machine = self.pick("is killed and restarted")
        machine.end(signal.SIGKILL)
        machine.start()

    def reinstall(self) -> None:
        fault = self.random.choice(["", "check-hangs", "check-fails", "reload-fails"])
        machine = self.pick("is reinstalled " + fault)
        if self.can_connect(machine):
            machine.end(signal.SIGKILL)
            machine.erase()
            machine.set_fault(fault)
            self.start_fresh(machine)

    def repair(self) -> None:
        self.notes.append("all hooks are repaired, and all machines run")
        for machine in self.machines:
            machine.set_fault("")
            if not machine.is_running():
                machine.start()

    def revoke(self) -> None:
        if not self.is_revoked:
            self.notes.append("%s is revoked" % self.other)
            self.server.revoke(self.other)
            self.is_revoked = True

    def restart_node(self) -> None:
        self.notes.append("the node is killed and restarted")
        self.server.restart()

    def restore(self) -> None:
        self.notes.append("the node is restored")
        self.server.restore()
        self.since_restore = set()

    def draw_events(self, is_first: bool) -> None:
        weights: dict[Callable[[], None], float] = {
            self.join: 6, self.break_hook: 6, self.end_machine: 2, self.restart_machine: 2, self.reinstall: 2,
            self.revoke: 0.7, self.restart_node: 0.4, self.restore: 5 * self.has_backup}
        if not is_first and self.random.random() < 0.6:
            self.repair()
        for event in self.random.choices(list(weights), list(weights.values()), k=self.random.choice([0, 1, 1, 2])):
            event()

    # ---- rollouts ----

    def write_version(self) -> None:
        self.versions += 1
        names = self.random.sample(["a.conf", "b.conf", "d/c.conf", "d/e/f"], self.random.randint(0, 3))
        self.files = {name: b"%d" % self.random.randrange(2) for name in names} | {"version": b"v%d\n" % self.versions}
        shutil.rmtree(self.home / "source", ignore_errors=True)
        for name, data in self.files.items():
            (self.home / "source" / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / "source" / name).write_bytes(data)
        if self.since_restore is not None:
            self.since_restore.add("v%d" % self.versions)

    def publish(self, *flags: str, code: Optional[int] = None) -> Any:
        return execute(CHANGEAGENT, "publish", str(self.home / "source"), self.prefix, "--delete", "-o", "ndjson",
                       *flags, *self.server.connection(self.random.choice([self.publisher, "operator"])), code=code)

    def has_reached(self, machine: Machine) -> bool:
        return bool(machine.seen() if self.since_restore is None else machine.seen() & self.since_restore)

    def is_healthy(self) -> bool:
        return sum(machine.certificate == self.shared for machine in self.machines) <= self.limit and all(
            machine.is_running() and not machine.fault and self.can_connect(machine)
            and machine.name.startswith(machine.certificate) for machine in self.machines)

    def check_success(self, report: dict[str, Any], reached: list[Machine]) -> None:
        counted = {row["name"] for row in report["consumers"]}
        named = {row["name"].partition("@")[0] for row in report.get("not_counted", ())}
        check(counted and counted <= {machine.name for machine in self.machines}, "green for %r" % sorted(counted))
        for machine in self.machines:
            if machine.name in counted:
                difference = machine.difference(self.files)
                check(not difference, "green, but %s %s" % (machine.name, difference))
            elif machine in reached and machine.is_running():
                check(machine.name in named and machine.prefix != self.prefix, "green without " + machine.name)

    def roll_out(self, is_new: bool) -> None:
        if is_new:
            self.write_version()
        must_succeed, reached = is_new and self.is_healthy(), list(filter(self.has_reached, self.machines))
        done = self.publish("--wait-for", self.name + "-*", "--expect", "1", "--wait", "60s" if must_succeed else "2s")
        last_line = done.stdout.rstrip().rpartition("\n")[2]
        self.notes.append("publish v%d: exit code %d: %s %s" % (self.versions, done.returncode, last_line, done.stderr))
        self.successes.append(done.returncode == 0)
        check(done.returncode in (0, 1, 3, 4) and '"result"' in last_line, "publish has no result")
        check(done.returncode == 0 or not must_succeed, "not green, although there is no fault")
        if done.returncode == 0:
            self.check_success(json.loads(last_line), reached)

    def play(self) -> None:
        reads = ["--read-keys", self.prefix, "--read-keys", self.wrong_prefix]
        self.server.sign(self.shared, *reads, "--limit", "consumers=%d" % self.limit)
        self.server.sign(self.other, *reads)
        self.server.sign(self.publisher, *reads, "--write-keys", self.prefix)
        self.notes.append("%s may have %d consumers" % (self.shared, self.limit))
        self.write_version()
        self.publish(code=0)
        for count in range(self.random.randint(2, 4)):
            self.join(count == 0)
        for count in range(ROUNDS):
            if not self.has_backup and self.random.random() < 0.12:
                self.notes.append("a backup is made")
                self.server.back_up()
                self.has_backup = True
            self.draw_events(count == 0)
            self.roll_out(self.random.random() < 0.75)
        self.repair()
        self.roll_out(True)

    def close(self) -> None:
        for machine in self.machines:
            machine.set_fault("")
            machine.end(signal.SIGKILL)
