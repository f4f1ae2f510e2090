"""The staged releases of one seed, and the invariants of README.md."""
import itertools
import json
import os
import pathlib
import random
import signal
import time
from typing import Callable, Optional

from kit.commands import output_of
from kit.disks import Filler
from kit.files import text_of
from kit.gate import Gate
from kit.harness import ask, check
from kit.keys import expect, scan_at, trim
from kit.stages import Files, Fleet, Machine, version
from server import Server

ROUNDS = 2
STAGES = ["*.canary,100%", "*.canary,50%,100%", "*.canary,2,100%"]


class StagedScenario:
    def __init__(self, server: Server, seed: int) -> None:
        self.server, self.random, self.name = server, random.Random(seed), "s%d" % seed
        self.fleet = Fleet(server.sandbox, server.node, self.name)
        self.home, self.disk = self.fleet.home, self.fleet.home / "disk"
        self.filler = Filler(self.disk)
        self.notes: list[str] = []
        self.successes: list[bool] = []
        self.versions: dict[str, Files] = {"v0": version("v0")}
        self.published = {"v0"}  # the versions that the prefix has had, also before a restore
        self.promoted: set[str] = set()
        self.releases: dict[str, str] = {}  # the version of each release id
        self.members: dict[str, list[set[str]]] = {}  # the machines that each stage of a version adds
        self.previous = self.candidate = "v0"
        self.events: list[str] = []  # of this round
        self.disturbed: set[Machine] = set()

    # ---- events ----

    def pick(self) -> Machine:
        machine = self.random.choice([self.fleet.machines[0], *self.fleet.machines])
        self.notes[-1] += " " + machine.name
        self.disturbed.add(machine)
        return machine

    def crash_machine(self) -> None:
        (machine := self.pick()).end(signal.SIGKILL)
        machine.start()

    def restart_machine(self) -> None:
        (machine := self.pick()).end(signal.SIGTERM)
        machine.start()

    def kill_machine(self) -> None:
        self.pick().end(signal.SIGKILL)

    def pause_machine(self) -> None:
        if process := self.pick().process:
            process.send_signal(signal.SIGSTOP)

    def fill_disk(self) -> None:
        self.disturbed.add(self.fleet.machines[0])
        self.filler.fill()

    def trim_log(self) -> None:
        self.read_log()
        self.fleet.run("put", "x", "--key", ".release/%sother" % self.fleet.prefix)
        trim(self.server.node)

    def restart_node(self) -> None:
        self.server.restart()

    def restore(self) -> None:
        self.read_log()
        self.server.restore()

    def back_up_and_restore(self) -> None:
        self.server.back_up()
        self.restore()

    def write_prefix(self) -> None:
        self.fleet.run("put", self.candidate, "--key", self.fleet.prefix + "note")

    def abort(self) -> None:
        if self.fleet.release("abort", code=None).returncode == 0:
            self.events.append("aborted")

    def draw_events(self) -> list[Callable[[], None]]:
        weights: dict[Callable[[], None], float] = {
            self.crash_machine: 4, self.restart_machine: 2, self.kill_machine: 1, self.pause_machine: 1,
            self.fill_disk: 3, self.trim_log: 2, self.restart_node: 0.5, self.restore: 1, self.back_up_and_restore: 1,
            self.write_prefix: 1.5, self.abort: 1.5}
        return self.random.choices(list(weights), list(weights.values()), k=self.random.choice([0, 1, 1, 2]))

    # ---- what the cluster has ----

    def read_log(self) -> None:
        for name in "0-first", "z-last":
            self.published |= {value.decode().strip() for value in self.fleet.log(self.fleet.prefix + name)}
        for plan in map(json.loads, self.fleet.log(self.fleet.plan_key)):
            name = self.releases.setdefault(plan["id"], self.candidate)
            if plan["state"] == "running":
                self.members[name] = [set(names) for names in plan["members"]]
            elif plan["state"] == "promoted":
                self.promoted.add(name)

    def files_at(self, point: int) -> Files:
        reply, state = scan_at(self.server.node, prefix=self.fleet.prefix, id=point)
        check(state is not None, "the state at %d: %r" % (point, reply))
        return {key.removeprefix(self.fleet.prefix): data for key, data in state.items()}

    def head(self) -> int:
        return int(expect(self.server.node, "head", consistency="linearizable")["id"])

    def complete_files(self) -> Files:
        """Checks invariant 5, and returns the last complete state."""
        files = self.files_at(self.head())
        if base := json.loads(files.pop("/incomplete", b"{}")).get("base"):
            files = self.files_at(base)
            files.pop("/incomplete", None)
        rest = {name: data for name, data in files.items() if name != "note"}
        check(rest in self.versions.values(), "a partial state with %d files counts as complete" % len(files))
        return files

    # ---- releases ----

    def gate_after(self, count: int) -> Gate:
        """Holds the publisher when it has seen the log grow this many times."""
        heads = {self.head()}

        def should_hold() -> bool:
            if reply := ask(self.server.node.places()["api"], "head", 5):
                heads.add(reply.get("id", 0))
            return len(heads) > count
        return Gate(self.server.keyed, should_hold)

    def draw_candidate(self, name: str) -> tuple[list[str], bool]:
        """Returns the flags of its release, and whether it is good on all machines."""
        fault = self.random.choice([""] * 14 + ["fails-check", "fails-reload", "fails-health", "one machine"])
        is_large = self.random.random() < 0.2
        self.previous, self.candidate, self.events, self.disturbed = self.current(), name, [], set()
        self.versions[name] = version(name, *[fault] * fault.startswith("fails"), is_large=is_large)
        if fault == "one machine":
            (self.random.choice(self.fleet.machines[:-1]).home / ("fails-health-" + name)).touch()
        flags = ["--stages", self.random.choice(STAGES), "--bake", self.random.choice(["0s", "0s", "1s"]),
                 "--expect", str(len(self.fleet.machines) - 1), "--large"]
        self.notes.append("%s: %d files, %s %s" % (name, len(self.versions[name]), " ".join(flags), fault))
        return flags, not fault

    def current(self) -> str:
        return (self.fleet.value(self.fleet.prefix + "0-first") or b"").decode().strip()

    def note_exit(self, command: str, code: int, output: str) -> int:
        self.notes.append("%s: exit code %d: %s" % (command, code, " | ".join(output.splitlines()[-4:])[-500:]))
        return code

    def take_over(self, flags: list[str]) -> Optional[int]:
        """Continues after the death of the publisher. Returns the exit code, or None after an abort."""
        action = self.random.choice(["resume", "resume", "publish", "abort"])
        if action == "abort":
            self.notes.append("abort")
            self.abort()
            return None
        if action == "resume":
            done = self.fleet.release("resume", *self.release_id(), code=None)
        else:
            if self.fleet.document(self.fleet.plan_key).get("state") != "running" or self.events:
                self.events.append("second release")
            done = self.fleet.publish(self.versions[self.candidate], *flags, code=None)
        return self.note_exit(action, done.returncode, done.stdout + done.stderr)

    def release_id(self) -> list[str]:
        """After a restore, the plan may be that of the previous version."""
        self.read_log()
        ids = [id for id, name in self.releases.items() if name == self.candidate]
        return ["--id", ids[-1] if ids else "0" * 16]

    def release(self, flags: list[str], is_good: bool) -> Optional[int]:
        events, is_killed = self.draw_events(), self.random.random() < 0.35
        flags = [*flags, "--wait", "3s" if events else "60s"]
        if self.restore in events:
            self.server.back_up()
        steps = self.random.randint(*((2, 10) if len(self.versions[self.candidate]) > 3 else (1, 4)))
        gate, delay_s = self.gate_after(steps), self.random.choice([0, 0.02, 0.1, 0.3])
        publisher = self.fleet.start_publisher(self.versions[self.candidate], *flags, gate=gate)
        try:
            is_held = gate.wait_held(publisher)
            self.notes.append("the publisher is held after %d writes" % steps if is_held else "the publisher is done")
            self.complete_files()
            time.sleep(delay_s)  # lets the machines get to a different step
            for event in events:
                self.notes.append(event.__name__)
                self.events.append(event.__name__)
                event()
            if is_killed and is_held:
                self.notes.append("the publisher is killed")
                publisher.kill()
                gate.close()
                code = self.take_over(flags)
            else:
                gate.open()
                code = self.note_exit("publish", publisher.wait(100), text_of(self.home / "publisher.log"))
        finally:
            publisher.kill()
            publisher.wait()
            gate.close()
        check(code in (None, 0, 1, 3, 4, 10), "an undocumented exit code")
        if not events and code is not None and (steps > 1 or not is_killed):  # the second write is the body
            check(code == (0 if is_good else 1), "a wrong exit code, although nothing has interfered")
        return code

    def was_restored(self) -> bool:
        return any("restore" in event for event in self.events)

    def settle(self, before: Files) -> None:
        """Ends the release, and repairs the machines. Invariant 4: all of them get to the state of the prefix."""
        self.abort()
        self.read_log()
        if self.fleet.value(self.fleet.marker_key) is not None:
            is_promoted = self.candidate in self.promoted
            self.notes.append("the marker is cleared; promoted: %s" % is_promoted)
            self.fleet.publish(self.versions[self.candidate if is_promoted else self.previous], "--large")
            self.read_log()
        files = self.complete_files()
        for machine in self.fleet.machines:
            (machine.home / ("fails-health-" + self.candidate)).unlink(missing_ok=True)
            if machine.process:
                machine.process.send_signal(signal.SIGCONT)
            else:
                machine.start()
        if files == before:
            self.fleet.machines[0].wait_live(files)  # a revert needs no free space
        pathlib.Path(self.filler.path).unlink(missing_ok=True)
        for machine in self.fleet.machines:
            machine.wait_live(files)

    # ---- invariants ----

    def check_prefix(self, code: Optional[int]) -> None:
        """Invariant 1."""
        is_published = self.candidate in self.published
        check(not is_published or self.candidate in self.promoted, "the prefix has had it without a promotion")
        check(is_published or code != 0, "exit code 0, but the prefix has not had it")
        if not self.was_restored() and "second release" not in self.events:
            check(not is_published or "aborted" not in self.events, "the prefix has had it after an abort")
        self.successes.append(is_published)

    def check_stages(self) -> None:
        """Invariant 2: a machine gets a version only after the members of all earlier stages were healthy with it."""
        stages = self.members.get(self.candidate, [])
        healthy: set[str] = set()
        for machine, event, name in self.fleet.events():
            check(name in self.versions, "%s has seen the partial version %s" % (machine, name))
            if (event, name) == ("healthy", self.candidate):
                healthy.add(machine)
            elif (event, name) == ("reload", self.candidate) and "second release" not in self.events:
                earlier = list(itertools.takewhile(lambda members: machine not in members, stages))
                check(len(earlier) < len(stages) or name in self.published, "%s is no member, but tried it" % machine)
                missing = set().union(*earlier) - healthy
                check(not missing, "%s has loaded it before %s were healthy" % (machine, sorted(missing)))
        check(self.candidate not in self.published or healthy >= set().union(*stages), "promoted without health")

    def check_reloads(self) -> None:
        """Invariants 3 and 4: at most one trial, and no second reload for the promotion."""
        is_published = self.candidate in self.published
        has_reasons = self.was_restored() or {"write_prefix", "second release"} & set(self.events)
        for machine in self.fleet.machines:
            reloads = machine.noted("reload")
            loads = [name for name, _ in itertools.groupby(reloads)].count(self.candidate)
            limit = is_published + machine.has_health * (1 + ("second release" in self.events))
            check(loads <= limit, "%s has reloaded %s" % (machine.name, reloads))
            if is_published and not has_reasons and machine not in self.disturbed:
                check(reloads.count(self.candidate) == 1, "%s has reloaded %s" % (machine.name, reloads))

    # ---- the seed ----

    def start_fleet(self) -> None:
        fleet, plans = self.fleet, ".release/" + self.fleet.prefix
        reads = ["--read-keys", fleet.prefix, "--read-keys", plans]
        self.server.sign(self.name, *reads)
        self.server.sign(self.name + "ci", *reads, "--write-keys", fleet.prefix, "--write-keys", plans)
        fleet.endpoint, fleet.credentials = self.server.keyed, self.server.connection(self.name + "ci")[2:]
        fleet.machine_connection = self.server.connection(self.name)
        fleet.publish(self.versions["v0"])
        self.server.sandbox.mount_tmpfs(str(self.disk), "64m")
        fleet.add(self.name + ".canary", self.disk / "canary")
        for number in range(self.random.randint(1, 3)):
            fleet.add("%s.m%d" % (self.name, number))
        fleet.add(self.name + ".plain").has_health = False
        for machine in [machine.start() for machine in fleet.machines]:
            machine.check_reloads("v0")

    def play(self) -> None:
        self.start_fleet()
        for number in range(1, ROUNDS + 1):
            before, code = self.complete_files(), self.release(*self.draw_candidate("v%d" % number))
            self.settle(before)
            self.check_prefix(code)
            self.check_stages()
            self.check_reloads()

    def close(self) -> None:
        for machine in self.fleet.machines:
            machine.end(signal.SIGKILL)
        if os.path.ismount(self.disk):
            output_of("umount", "--lazy", self.server.sandbox.mounts.pop())
