"""Reads all views of a watched cluster during its steps. The step `compare` compares them with states.py."""
import collections
import itertools
import threading
import time
import traceback

from fleet import Fleet
from machine import Machine
from programs import note, require
from readings import VIEWS, Reading, read, start_gateway
from states import allowed_states, sends_heartbeats

SAMPLE_S = 2
AGREE_S = 90  # the promise
COMPARE_S = 45  # at least: long enough for a live machine to be called silent by mistake
RESTART_S = 5  # a shorter absence is no reason to be silent
RETURN_S = 45  # a machine that has returned may be silent for this long


class Watch:
    def __init__(self, fleet: Fleet) -> None:
        self.fleet = fleet
        self.latest: dict[str, Reading] = {}
        self.unchecked: collections.deque[Reading] = collections.deque()
        self.left: dict[str, float] = {}  # when each name that has no connected process lost it
        self.returned: dict[str, float] = {}
        self.crash = ""
        start_gateway()
        for view in VIEWS:
            threading.Thread(target=self.sample, args=(view,), daemon=True).start()

    def sample(self, view: str) -> None:
        try:
            while True:
                time.sleep(SAMPLE_S)
                self.latest[view] = read(view)
                self.unchecked.append(self.latest[view])
        except Exception:
            self.crash = traceback.format_exc()

    def hosts(self) -> dict[str, list[Machine]]:
        by_name = collections.defaultdict(list)
        for machine in self.fleet.all():
            by_name[machine.name].append(machine)
        return by_name

    # ---- no live machine is ever silent ----

    def may_be_silent(self, machine: Machine, reading: Reading) -> bool:
        return sends_heartbeats(machine) and (
            machine.name in self.left or reading.begin < self.returned.get(machine.name, -RETURN_S) + RETURN_S)

    def check_silence(self, reading: Reading) -> None:
        excused: collections.Counter[str] = collections.Counter()
        for name, (machine, *_) in self.hosts().items():
            if self.may_be_silent(machine, reading):
                excused[machine.prefix] += 1
            else:
                require(reading.state_of(name) != "silent", "live-but-silent", reading.view, name)
        for prefix, counts in reading.counts.items():
            require(counts["silent"] <= excused[prefix], "live-but-silent", reading.view, prefix, dict(counts))

    def end_step(self) -> None:
        require(not self.crash, "error", self.crash)
        while self.unchecked:
            self.check_silence(self.unchecked.popleft())
        now = time.monotonic()
        for name, hosts in self.hosts().items():
            if not any(host.is_connected() for host in hosts):
                self.left.setdefault(name, now)
            elif now - self.left.pop(name, now) > RESTART_S:
                self.returned[name] = now

    # ---- the views agree with the machines ----

    def disagreement(self, reading: Reading, allowed: dict[Machine, set[str]]) -> str:
        if reading.error or reading.alarm and not self.fleet.cluster.lost:
            return reading.error or reading.alarm
        for machine, states in allowed.items():
            if reading.rows is not None and reading.state_of(machine.name) not in states:
                return "%s is not %s: %s" % (machine.name, " or ".join(sorted(states)), reading.rows.get(machine.name))
        for prefix in sorted({machine.prefix for machine in allowed}):
            choices = [sorted(states) for machine, states in allowed.items() if machine.prefix == prefix]
            counts = +reading.counts[prefix]
            if all(counts != collections.Counter(state for state in states if state in reading.counted)
                   for states in itertools.product(*choices)):
                return "it counts %s for %s, but the machines are %s" % (dict(counts), prefix, choices)
        return ""

    def first_disagreement(self, current: dict[str, str], since: float) -> str:
        allowed = {hosts[0]: allowed_states(self.fleet, hosts, current[hosts[0].prefix])
                   for hosts in self.hosts().values()}
        for view in VIEWS:
            reading = self.latest.get(view)
            if reading is None or reading.begin < since:
                return "%s has not answered" % view
            if text := self.disagreement(reading, allowed):
                return "%s: %s" % (view, text)
        return ""

    def compare(self, expected: dict[str, str]) -> None:
        """Ends when all views have agreed with the machines for a while. A story may name the expected states."""
        current = {prefix: self.fleet.cluster.value(prefix + "app.conf")
                   for prefix in {machine.prefix for machine in self.fleet.all()}}
        begin = quiet_since = disagreed = time.monotonic()
        while time.monotonic() <= max(begin + COMPARE_S, disagreed + 3 * SAMPLE_S):
            time.sleep(SAMPLE_S)
            now = time.monotonic()
            if any(machine.service.has("busy") for machine in self.fleet.all()):
                require(now < begin + AGREE_S, "reload-does-not-end")
                quiet_since = disagreed = now
            elif text := self.first_disagreement(current, quiet_since):
                disagreed = now
                require(now < quiet_since + AGREE_S, "view-is-untrue", text)
        shown = {name: self.latest["machines"].state_of(machine.name) for name, machine in self.fleet.machines.items()}
        note("  " + ", ".join("%s is %s" % pair for pair in shown.items()))
        require(expected.items() <= shown.items(), "state-differs-from-the-story", shown)
