"""The seeds that share a cluster: the events of that cluster, the rounds, and the comparison with the views."""
import collections
import itertools
import random
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from fleet import Fleet
from kit.harness import Failed, Sandbox, check
from servers import Servers
from views import Reading, Views

SIZE, ROUNDS = 25, 3
AGREE_S = 90  # the promise
ROUND_S = 45  # at least: long enough for a live machine to be called silent by mistake
SAMPLE_S = 2
WHOLE_EVENTS = ["restore", "restart_leader", "restore", "restart_all"]
LOSING_EVENTS = ["hide_replica", "kill_leader", "kill_replica", "hide_replica", "pause_replica"]


def number_of(seed: int) -> int:
    return (seed - 1) // SIZE


def draw_events(number: int) -> list[list[str]]:
    """The events of the cluster in each round. Consecutive groups take turns, so that a few cover all of them."""
    rounds = [[WHOLE_EVENTS[number % len(WHOLE_EVENTS)]], [LOSING_EVENTS[number % len(LOSING_EVENTS)]], []]
    draw = random.Random(number)
    draw.shuffle(rounds)
    draw.choice(rounds).insert(0, "trim")
    return rounds


class Group:
    def __init__(self, sandbox: Sandbox, seeds: list[int]) -> None:
        self.servers, self.events = Servers(sandbox), draw_events(number_of(seeds[0]))
        self.fleets = [Fleet(self.servers, seed) for seed in seeds]
        self.views = Views(self.servers)
        self.readings: dict[str, Reading] = {}  # the last one of each view
        self.is_over = threading.Event()
        self.seen: collections.Counter[str] = collections.Counter()
        self.slowest_s = 0.0

    def playing(self) -> list[Fleet]:
        return [fleet for fleet in self.fleets if not fleet.failure]

    def attempt(self, fleet: Fleet, action: Callable[[Fleet], object]) -> None:
        try:
            action(fleet)
        except Failed as failed:
            fleet.failure = fleet.failure or str(failed)
        except Exception:
            fleet.failure = fleet.failure or traceback.format_exc()

    def in_all_fleets(self, action: Callable[[Fleet], object]) -> None:
        with ThreadPoolExecutor(SIZE) as pool:
            for fleet in self.playing():
                pool.submit(self.attempt, fleet, action)

    # ---- no live machine is ever silent ----

    def check_silence(self, fleet: Fleet, reading: Reading, excused: set[str]) -> None:
        hosts = fleet.names()
        excused = excused | {name for name, host in hosts.items() if fleet.may_be_silent(host)}
        for name in hosts.keys() - excused:
            check(reading.state_of(name) != "silent", "%s calls %s silent" % (reading.view, name))
        for prefix in {host.prefix for host in hosts.values()}:
            silent = reading.counts[prefix]["silent"]
            check(silent <= sum(hosts[name].prefix == prefix for name in excused),
                  "%s calls %d machines of %s silent" % (reading.view, silent, prefix))

    def sample(self, view: str) -> None:
        """Runs in a thread, also while events happen."""
        while not self.is_over.wait(SAMPLE_S):
            excused = {fleet: {name for name, host in fleet.names().items() if fleet.may_be_silent(host)}
                       for fleet in self.playing()}
            reading = self.readings[view] = self.views.read(view)
            for fleet, names in excused.items():
                self.attempt(fleet, lambda fleet: self.check_silence(fleet, reading, names))

    # ---- the views agree with the model ----

    def disagreement(self, fleet: Fleet, reading: Reading, allowed: dict[str, set[str]]) -> str:
        if reading.error:
            return "%s: %s" % (reading.view, reading.error)
        hosts = fleet.names()
        for name in hosts if reading.rows is not None else ():
            if reading.state_of(name) not in allowed[name]:
                return "%s shows %s as %s, not as %s: %s" % (
                    reading.view, name, reading.state_of(name), " or ".join(sorted(allowed[name])),
                    reading.rows.get(name))
        for prefix in sorted({host.prefix for host in hosts.values()}):
            choices = [sorted(allowed[name]) for name in hosts if hosts[name].prefix == prefix]
            counts = +reading.counts[prefix]
            if all(counts != collections.Counter(state for state in states if state in reading.counted)
                   for states in itertools.product(*choices)):
                return "%s counts %s for %s, but the machines are %s" % (reading.view, dict(counts), prefix, choices)
        return ""

    def compare(self, fleet: Fleet, since: float) -> str:
        allowed = {name: fleet.allowed_states(name) for name in fleet.names()}
        for view in Views.NAMES:
            reading = self.readings.get(view)
            if reading is None or reading.begin < since:
                return "%s has not answered" % view
            if text := self.disagreement(fleet, reading, allowed):
                return text
        return ""

    def settle(self) -> None:
        """Ends when all views agree with all fleets. A fleet fails if they do not when its time is over."""
        begin = time.monotonic()
        quiet_since, disagreed = dict.fromkeys(self.fleets, begin), dict.fromkeys(self.fleets, begin)

        def judge(fleet: Fleet) -> None:
            now = time.monotonic()
            if fleet.is_busy():
                check(now < begin + AGREE_S, "a reload does not end")
                quiet_since[fleet] = disagreed[fleet] = now
            elif text := self.compare(fleet, quiet_since[fleet]):
                disagreed[fleet] = now
                check(now < quiet_since[fleet] + AGREE_S, "after %d s, %s" % (AGREE_S, text))

        def is_settled() -> bool:
            return time.monotonic() > max(begin + ROUND_S, *(disagreed[fleet] + 3 * SAMPLE_S
                                                             for fleet in self.playing()), 0)
        while self.playing() and not is_settled():
            time.sleep(SAMPLE_S)
            for fleet in self.playing():
                self.attempt(fleet, judge)
        self.slowest_s = max([self.slowest_s, *(disagreed[fleet] - quiet_since[fleet] for fleet in self.playing())])

    def read_current_versions(self) -> None:
        for fleet in self.playing():
            prefixes = sorted({host.prefix for host in fleet.hosts})
            fleet.current = dict(zip(prefixes, self.servers.values([prefix + "version" for prefix in prefixes])))

    def disturb(self, event: str) -> None:
        for fleet in self.playing():
            fleet.note("the cluster: " + event.replace("_", " "))
            fleet.was_restored |= event == "restore"
        getattr(self.servers, event)()

    def note_states(self) -> None:
        reading = self.readings["machines"]
        for fleet in self.fleets:
            fleet.note("shown: " + ", ".join("%s %s" % (name, reading.state_of(name))
                                             for name in sorted(fleet.names())))
        self.seen.update(reading.state_of(name) for fleet in self.playing() for name in fleet.names())

    def play(self, rounds: int) -> None:
        self.in_all_fleets(Fleet.start)
        samplers = [threading.Thread(target=self.sample, args=(view,), daemon=True) for view in Views.NAMES]
        for sampler in samplers:
            sampler.start()
        self.in_all_fleets(lambda fleet: self.servers.run(  # so that the backup has every name
            "rollout", fleet.prefix, "--consumers", fleet.name + ".*", "--wait", "60s",
            "--expect", str(sum(host.prefix == fleet.prefix for host in fleet.hosts))))
        for count, events in enumerate(self.events[:rounds]):
            self.servers.recover()
            if "restore" in events:
                self.servers.back_up()
            self.in_all_fleets(lambda fleet: fleet.play_round(count == 0))
            for event in events:
                self.disturb(event)
            self.read_current_versions()
            self.settle()
            check(all(sampler.is_alive() for sampler in samplers), "a view is no longer read")
            self.note_states()
            for fleet in self.fleets:
                if fleet.failure and fleet.hosts:
                    fleet.notes += [host.describe() for host in fleet.hosts]
                    fleet.close()
                    fleet.hosts = []

    def close(self) -> None:
        self.is_over.set()
        for fleet in self.fleets:
            fleet.close()
