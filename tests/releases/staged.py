"""The staged releases of one seed, and the invariants of README.md."""
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import random
import signal
import time
from collections.abc import Iterator
from typing import Callable, Optional

from kit.commands import CHANGEAGENT, output_of
from kit.disks import Filler
from kit.files import text_of
from kit.gate import Gate
from kit.harness import ask, check, wait_for
from kit.keys import expect, scan_at, trim
from kit.releases import older_programs
from kit.stages import Files, Fleet, Machine, version
from server import Server
from staged_trace import Trace, stage_sizes

ROUNDS = 2
STAGES = ["*.canary,100%", "*.canary,50%,100%", "*.canary,2,100%"]
FAULTS = ["fails-check", "fails-reload", "fails-health"]  # of a version, on every machine

# The link `good` exists only during a trial.
NOTE_TRIAL = "[ ! -L .live.sync/good ] || note trial"
RENDER = 'read -r v <"$CHANGEAGENT_SOURCE/0-first"; [ ! -e "fails-render-$v" ] || exit 1; '
RENDER_ALL = RENDER + 'cp -R "$CHANGEAGENT_SOURCE/." "$CHANGEAGENT_DIR"'
RENDER_V0 = RENDER + 'cd "$CHANGEAGENT_DIR" && echo v0 >0-first && echo v0 >z-last'


def mixes_releases(seed: int) -> bool:
    """Returns true if the seed also uses the programs of release 1.5.0."""
    return seed % 4 == 0


def name_release(program: str) -> str:
    return " (1.5.0)" * (program != CHANGEAGENT)


def is_affected(machine: Machine) -> bool:
    return RENDER_V0 not in machine.flags


@dataclasses.dataclass
class Release:
    """What was drawn for the release of one version."""
    stages: list[str]
    bake: str
    program: str
    fault: str = ""
    at_once: Optional[int] = None
    pause: str = ""  # "approve" or "no-promote": it stops after `pause_after` stages
    pause_after: int = 0
    sick: Optional[Machine] = None  # fails its health command at the call
    includes_sick: bool = False
    supersedes: bool = False
    may_lack_body: bool = False  # the publisher was killed early
    is_skipped: bool = False  # `release promote` has been run

    def flags(self, ready: int, is_first: bool) -> list[str]:
        head, rest = self.stages[:self.pause_after], self.stages[self.pause_after:]
        flags = ["--stages", ",".join([*head, *["approve"] * (self.pause == "approve"), *rest])]
        if self.pause == "no-promote" and is_first:
            flags = ["--stages", ",".join(head), "--no-promote"]
        flags += ["--bake", self.bake, "--expect", str(ready), "--large"]
        flags += ["--at-once", str(self.at_once)] * bool(self.at_once)
        return flags + ["--include-unhealthy"] * self.includes_sick + ["--supersede"] * self.supersedes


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
        self.programs = [CHANGEAGENT, older_programs() + "/changeagent"] if mixes_releases(seed) else [CHANGEAGENT]
        self.program_random = random.Random("programs %d" % seed)  # so that the events do not depend on the programs
        self.gone: list[Machine] = []  # they were replaced
        self.drawn = Release([], "", CHANGEAGENT)
        self.previous = self.candidate = "v0"
        self.events: list[str] = []  # of this round
        self.disturbed: set[Machine] = set()

    def participants(self) -> list[Machine]:
        return [machine for machine in self.fleet.machines if machine.has_health]

    def affected(self) -> list[Machine]:
        return list(filter(is_affected, self.participants()))

    def may_lack_evidence(self) -> bool:
        """A machine that is gone cannot say whether a version affects it."""
        return not self.affected() and bool(self.gone)

    def draw_program(self) -> str:
        return self.program_random.choice(self.programs)

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    @contextlib.contextmanager
    def using(self, program: str) -> Iterator[None]:
        self.fleet.program = program
        try:
            yield
        finally:
            self.fleet.program = CHANGEAGENT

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

    def stop_machine(self) -> None:
        self.pick().end(signal.SIGTERM)

    def replace(self, old: Machine, number: int) -> Machine:
        self.notes.append("%s is replaced after signal %d" % (old.name, number))
        old.end(number)
        self.fleet.machines.remove(old)
        self.gone.append(old)
        new = self.fleet.add(old.name + "r")
        new.program, new.flags, new.after_reload = old.program, old.flags, old.after_reload
        self.disturbed |= {old, new}
        return new.start()

    def replace_machine(self) -> None:
        self.replace(self.random.choice(self.participants()[1:]), self.random.choice([signal.SIGTERM, signal.SIGKILL]))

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
        """The plan may still be that of a superseded release."""
        if self.fleet.release("abort", code=None).returncode == 0:
            release = self.fleet.document(self.fleet.plan_key).get("id", "")
            if self.releases.get(release, self.candidate) == self.candidate:
                self.events.append("aborted")

    def draw_events(self) -> list[Callable[[], None]]:
        weights: dict[Callable[[], None], float] = {
            self.crash_machine: 4, self.restart_machine: 2, self.kill_machine: 1, self.pause_machine: 1,
            self.stop_machine: 2, self.replace_machine: 2,
            self.fill_disk: 3, self.trim_log: 2, self.restart_node: 0.5, self.restore: 1, self.back_up_and_restore: 1,
            self.write_prefix: 1.5, self.abort: 1.5}
        return self.random.choices(list(weights), list(weights.values()), k=self.random.choice([0, 0, 1, 1, 2]))

    # ---- what the cluster has ----

    def read_log(self) -> None:
        for name in "0-first", "z-last":
            self.published |= {value.decode().strip() for value in self.fleet.log(self.fleet.prefix + name)}
        for plan in map(json.loads, self.fleet.log(self.fleet.plan_key)):
            name = self.releases.setdefault(plan["id"], self.candidate)
            if plan["state"] == "promoted":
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

    def draw_release(self) -> Release:
        stages, bake = self.random.choice(STAGES).split(","), self.random.choice(["0s", "0s", "1s"])
        drawn = Release(stages, bake, self.draw_program())
        drawn.at_once = self.random.choice([None, None, None, 1, 2])
        drawn.pause = self.random.choice(["", "", "", "approve", "approve", "no-promote"])
        drawn.supersedes = self.chance(0.15)
        if self.chance(0.2) and self.affected() and is_affected(canary := self.fleet.machines[0]):
            drawn.sick = self.random.choice(self.affected())
            drawn.includes_sick = drawn.sick is canary or self.chance(0.6)
        drawn.pause_after = self.random.randint(1, len(drawn.stages) - 1) if drawn.pause else 0
        if self.affected():
            drawn.fault = self.random.choice([""] * 14 + FAULTS + ["one machine", "one render"])
        return drawn

    def draw_candidate(self, name: str) -> None:
        self.previous, self.candidate, self.events, self.disturbed = self.current(), name, [], set()
        self.drawn = drawn = self.draw_release()
        self.versions[name] = version(name, *{drawn.fault} & set(FAULTS), is_large=self.chance(0.2))
        if drawn.sick:
            (drawn.sick.home / ("fails-health-" + self.previous)).touch()
            self.notes.append("%s is unhealthy" % drawn.sick.name)
        if drawn.fault.startswith("one"):
            step = "render" if drawn.fault == "one render" else "health"
            machines = [machine for machine in self.ready()
                        if ("--render" in machine.flags if step == "render" else is_affected(machine))]
            if machines:
                ((machine := self.random.choice(machines)).home / ("fails-%s-%s" % (step, name))).touch()
            drawn.fault = "the %s of %s fails" % (step, machine.name) if machines else ""
        self.notes.append("%s: %d files, %s%s %s" % (name, len(self.versions[name]), " ".join(self.flags()),
                                                     name_release(drawn.program), drawn.fault))

    def ready(self) -> list[Machine]:
        return [each for each in self.participants() if each is not self.drawn.sick or self.drawn.includes_sick]

    def flags(self, is_first: bool = True) -> list[str]:
        return self.drawn.flags(len(self.ready()), is_first)

    def trace(self, name: str = "") -> Trace:
        self.read_log()
        name = name or self.candidate
        return Trace(self.fleet.events(), name, name in self.published)

    def current(self) -> str:
        return (self.fleet.value(self.fleet.prefix + "0-first") or b"").decode().strip()

    def note_exit(self, command: str, code: int, output: str) -> int:
        self.notes.append("%s: exit code %d: %s" % (command, code, " | ".join(output.splitlines()[-4:])[-500:]))
        return code

    def command(self, action: str, *flags: str) -> int:
        """Runs `publish` of the candidate, or an action of `release` on its release."""
        which = [] if action == "publish" else self.release_id()
        with self.using(program := self.draw_program()):
            done = (self.fleet.publish(self.versions[self.candidate], *flags, code=None) if action == "publish"
                    else self.fleet.release(action, *which, *flags, code=None))
        words = " ".join([action, *flags]) + name_release(program)
        return self.note_exit(words, done.returncode, done.stdout + done.stderr)

    def has_plan_without_body(self) -> bool:
        plan = self.fleet.document(self.fleet.plan_key)
        return plan.get("state") == "calling" and self.fleet.value(
            ".release/%s/body/%d" % (self.fleet.prefix, plan["slices"] - 1)) is None

    def take_over(self, flags: list[str]) -> Optional[int]:
        """Continues after the death of the publisher. Returns the exit code, or None after an abort."""
        action = self.random.choice(["resume", "resume", "publish", "abort"])
        if action == "abort":
            self.notes.append("abort")
            self.abort()
            return None
        if action == "resume":
            return self.command("resume")
        if self.fleet.document(self.fleet.plan_key).get("state") != "running" or self.events:
            self.events.append("second release")
        return self.command("publish", *flags)

    def release_id(self) -> list[str]:
        """After a restore, the plan may be that of the previous version."""
        self.read_log()
        ids = [id for id, name in self.releases.items() if name == self.candidate]
        return ["--id", ids[-1] if ids else "0" * 16]

    def open_outdated_release(self) -> None:
        """Leaves a release of other files on the canary, for --supersede or a publish of nothing to abort."""
        name, self.candidate = self.candidate, self.candidate + "-outdated"
        self.versions[self.candidate] = version(self.candidate)
        flags = ["--stages", "*.canary", "--no-promote", "--bake", "0s", "--expect", str(len(self.ready())), "--large",
                 *["--include-unhealthy"] * self.drawn.includes_sick]
        code = self.command("publish", *flags)
        check(code == 0 or (code == 3 and self.may_lack_evidence()), "the outdated release has not passed")
        self.read_log()
        self.candidate = name
        if self.chance(0.3) and self.fleet.value(self.fleet.prefix + "note") is None:
            self.notes.append("a publish with nothing to write")
            self.fleet.publish(self.versions[self.previous], "--stages", "*.canary,100%")
            for machine in self.affected():
                machine.wait_live(self.versions[self.previous])

    def release_with_churn(self) -> int:
        """A machine that still waits restarts or is replaced while the canary tries the version."""
        canary, machine = self.fleet.machines[0], self.random.choice(self.waiting_machines())
        (hold := canary.home / ("holds-health-" + self.candidate)).touch()
        with self.using(self.drawn.program):
            publisher = self.fleet.start_publisher(self.versions[self.candidate], *self.flags(), "--wait", "20s")
        wait_for("the canary", lambda: self.candidate in canary.noted("holds-health") or publisher.poll() is not None)
        self.disturbed.add(machine)
        if (number := self.random.choice([signal.SIGTERM, signal.SIGKILL, None])) is None:
            self.replace(machine, signal.SIGTERM)
        else:
            self.notes.append("%s restarts after signal %d while it waits" % (machine.name, number))
            machine.end(number)
            machine.start()
        hold.unlink()
        return self.note_exit("publish", publisher.wait(100), text_of(self.home / "publisher.log"))

    def waiting_machines(self) -> list[Machine]:
        return [machine for machine in self.affected() if machine is not self.fleet.machines[0]]

    def release_with_events(self) -> Optional[int]:
        events, is_killed = self.draw_events(), self.chance(0.35)
        flags = [*self.flags(), "--wait", "3s" if events or self.events else "60s"]
        if self.restore in events:
            self.server.back_up()
        steps = self.random.randint(*((2, 10) if len(self.versions[self.candidate]) > 3 else (1, 5)))
        gate, delay_s = self.gate_after(steps), self.random.choice([0, 0.02, 0.1, 0.3])
        with self.using(self.drawn.program):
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
                self.drawn.may_lack_body = steps <= 1 + self.drawn.supersedes or self.has_plan_without_body()
                code = self.take_over(flags)
            else:
                gate.open()
                code = self.note_exit("publish", publisher.wait(100), text_of(self.home / "publisher.log"))
        finally:
            publisher.kill()
            publisher.wait()
            gate.close()
        return code

    def check_paused(self) -> None:
        """Invariant 7."""
        trace, drawn = self.trace(), self.drawn
        limit = max(stage_sizes(drawn.stages[:drawn.pause_after], len(self.ready()) + len(self.gone)))
        check(self.candidate not in self.published, "it was promoted, although it should wait")
        check(len(trace.tried) <= limit or "second release" in self.events, "%s have not waited" % trace.tried)

    def try_to_get_past_pause(self) -> None:
        """None of these commands may continue the release."""
        rest = ["--bake", "0s", "--large", "--wait", "3s" if self.events else "60s"]
        attempt = self.random.choice(["", "resume", "other stages", "no approve"])
        if attempt == "resume":
            self.command("resume")
        elif attempt == "other stages" and not self.events:
            check(self.command("publish", "--stages", "100%", *rest) == 10, "other stages were not rejected")
        elif attempt == "no approve" and self.drawn.pause == "approve" and not self.events:
            self.command("publish", "--stages", ",".join(self.drawn.stages), *rest)

    def continue_after_pause(self) -> int:
        self.check_paused()
        self.try_to_get_past_pause()
        self.check_paused()
        staying = [self.fleet.machines[0], self.drawn.sick]
        waiting = [each for each in self.affected() if each not in staying and each.name not in self.trace().tried]
        if waiting and not self.events and not self.drawn.fault and self.chance(0.3):
            (new := self.replace(self.random.choice(waiting), signal.SIGTERM)).wait_event("reload", self.previous)
            self.disturbed.remove(new)
        if self.chance(0.2):
            self.drawn.is_skipped = True
            return self.command("promote")
        if self.drawn.pause == "approve":
            return self.command("approve")
        if self.events:
            self.events.append("second release")
        return self.command("publish", *self.flags(is_first=False), "--wait", "3s" if self.events else "60s")

    def release(self) -> Optional[int]:
        drawn = self.drawn
        if drawn.supersedes:
            self.open_outdated_release()
        is_plain = not (drawn.fault or drawn.pause or drawn.sick)
        if is_plain and is_affected(self.fleet.machines[0]) and self.waiting_machines() and self.chance(0.25):
            code: Optional[int] = self.release_with_churn()
        else:
            code = self.release_with_events()
        if drawn.pause and code == 0 and not drawn.is_skipped:
            code = self.continue_after_pause()
        self.check_exit(code)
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
            for path in machine.home.glob("fails-*"):
                path.unlink()
            if machine.process:
                machine.process.send_signal(signal.SIGCONT)
            else:
                machine.start()
        if files == before and is_affected(self.fleet.machines[0]):
            self.fleet.machines[0].wait_live(files)  # a revert needs no free space
        pathlib.Path(self.filler.path).unlink(missing_ok=True)
        for machine in self.fleet.machines:
            machine.wait_live(files if is_affected(machine) else version("v0"))

    # ---- invariants ----

    def check_exit(self, code: Optional[int]) -> None:
        """Invariants 6 and 10."""
        drawn = self.drawn
        check(code in (None, 0, 1, 3, 4, 10), "an undocumented exit code")
        if self.events or code is None or drawn.may_lack_body:
            return
        if drawn.is_skipped and drawn.fault:  # it may be on a machine that is skipped
            return
        expected = [1 if drawn.fault else 0] + [3] * self.may_lack_evidence()
        check(code in expected, "a wrong exit code, although nothing has interfered")
        if code == 1 and not drawn.sick:
            for machine in filter(lambda each: self.candidate in each.noted("reload"), self.affected()):
                last = [event for who, *event in self.fleet.events() if who == machine.name][-1]
                check(last == ["healthy", self.previous], "it has exited when %s was at %s" % (machine.name, last))

    def check_prefix(self, code: Optional[int]) -> None:
        """Invariant 1."""
        is_published = self.candidate in self.published
        check(not is_published or self.candidate in self.promoted, "the prefix has had it without a promotion")
        check(is_published or code != 0, "exit code 0, but the prefix has not had it")
        check(not is_published or self.drawn.fault not in FAULTS, "the prefix has had a version that works nowhere")
        check(self.candidate + "-outdated" not in self.published, "the prefix has had the outdated version")
        if not self.was_restored() and "second release" not in self.events:
            check(not is_published or "aborted" not in self.events, "the prefix has had it after an abort")
        self.successes.append(is_published)

    def check_stages(self) -> None:
        """Invariants 2, 3 and 8."""
        trace, drawn, canary = self.trace(), self.drawn, self.fleet.machines[0]
        for machine, _, name in self.fleet.events():
            check(name in self.versions, "%s has seen the partial version %s" % (machine, name))
        outsiders = {machine.name for machine in self.fleet.machines if machine not in self.ready()}
        check(outsiders.isdisjoint(trace.tried), "of %s, not all were ready" % trace.tried)
        check(trace.tried[:1] in ([], [canary.name]) or not is_affected(canary), "%s came first" % trace.tried[:1])
        if "second release" not in self.events:
            ready = None if self.events or self.disturbed else len(self.ready())
            trace.check_sizes(stage_sizes(drawn.stages, ready) if self.affected() == self.participants() else [1])
            trace.check_at_once(drawn.at_once)

    def check_evidence(self) -> None:
        """Invariant 9."""
        trace, drawn = self.trace(), self.drawn
        if self.candidate not in self.published:
            return
        check(trace.healthy >= set(trace.tried), "promoted without the health of all of %s" % trace.tried)
        check(trace.tried or not self.affected(), "promoted without a trial")
        if not self.events and not drawn.is_skipped:
            missing = [each.name for each in self.ready()
                       if is_affected(each) and each not in self.disturbed and each.name not in trace.tried]
            check(not missing, "promoted without a trial on %s" % missing)

    def check_superseded(self) -> None:
        """Invariant 11."""
        loaded: dict[str, str] = {}
        for machine, event, name in self.fleet.events() if not self.events else []:
            if event == "reload":
                check(name != self.candidate or name + "-outdated" not in loaded.values(),
                      "%s has loaded it while the machines had %s" % (machine, loaded))
                loaded[machine] = name

    def check_reloads(self) -> None:
        """Invariants 3 and 4: at most one trial, and no second reload for the promotion."""
        is_published = self.candidate in self.published
        has_reasons = self.was_restored() or {"write_prefix", "second release"} & set(self.events)
        for machine in self.fleet.machines:
            reloads = machine.noted("reload")
            loads = [name for name, _ in itertools.groupby(reloads)].count(self.candidate)
            limit = is_published + machine.has_health * (1 + ("second release" in self.events))
            check(loads <= limit, "%s has reloaded %s" % (machine.name, reloads))
            if not is_affected(machine):
                check(reloads == ["v0"] * len(reloads), "%s has reloaded %s" % (machine.name, reloads))
            elif is_published and not has_reasons and machine not in self.disturbed:
                check(reloads.count(self.candidate) == 1, "%s has reloaded %s" % (machine.name, reloads))

    # ---- the seed ----

    def draw_machine(self, machine: Machine, unaffected_share: float) -> None:
        machine.program, machine.after_reload = self.draw_program(), NOTE_TRIAL
        if self.chance(unaffected_share):
            machine.flags = ["--render", RENDER_V0]
        elif self.chance(0.2):
            machine.flags = ["--render", RENDER_ALL]
        if self.chance(0.4):
            machine.flags += ["--expire", "1h"]
        self.notes.append("%s:%s%s%s" % (machine.name, name_release(machine.program),
                                         " unaffected" * (not is_affected(machine)),
                                         "".join(" " + flag for flag in machine.flags if flag.startswith("--"))))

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
        unaffected_share = self.random.choice([0, 0, 0.6])
        for machine in fleet.machines:
            self.draw_machine(machine, unaffected_share)
        fleet.add(self.name + ".plain").has_health = False
        for machine in [machine.start() for machine in fleet.machines]:
            machine.check_reloads("v0")

    def play(self) -> None:
        self.start_fleet()
        for number in range(1, ROUNDS + 1):
            self.draw_candidate("v%d" % number)
            before, code = self.complete_files(), self.release()
            self.settle(before)
            self.check_prefix(code)
            self.check_stages()
            self.check_evidence()
            self.check_superseded()
            self.check_reloads()

    def close(self) -> None:
        for machine in self.fleet.machines:
            machine.end(signal.SIGKILL)
        if os.path.ismount(self.disk):
            output_of("umount", "--lazy", self.server.sandbox.mounts.pop())
