"""Draws the steps of a seed for --watched: rounds of events, after each of which the views are compared."""
import itertools
import random

KINDS = ["sync"] * 8 + ["sync earlier"] * 3 + ["cron", "renewing", "renewing", "python", "node", "python earlier",
                                               "node earlier"]
EDITS = ("static.conf v7", "sub/static.conf hotfix", "sub/added x", "added empty", "static.conf gone",
         "sub/static.conf gone")
# Consecutive seeds take turns, so that a few cover all of them.
OUTAGES = ("restore", "outage 0 leader", "restore", "outage 0 n1 n2 n3 replica")
LOSSES = ("replica hidden", "leader killed", "replica killed", "replica hidden", "replica paused")


class WatchedPlanner:
    def __init__(self, seed: int, uses_earlier: bool) -> None:
        self.seed, self.random = seed, random.Random(seed)
        self.kinds = [kind if uses_earlier else kind.removesuffix(" earlier") for kind in KINDS]
        self.machines: dict[str, set[str]] = {}  # the kind of each
        self.machine_numbers, self.versions = itertools.count(), itertools.count(2)
        self.has_trial = False

    def one(self, *choices: str) -> str:
        return self.random.choice(choices)

    def names(self, *kinds: str) -> list[str]:
        return [name for name, kind in self.machines.items() if not kind.isdisjoint(kinds)]

    def machine(self, *kinds: str) -> str:
        return self.one(*self.names(*kinds or ("sync", "renewing", "python", "node")))

    def join(self, kind: str) -> str:
        name, traits = "m%d" % next(self.machine_numbers), ["check", "reload", "turned"]
        if "sync" in kind and (not self.machines or self.random.random() < 0.8):
            traits.append("health")
            if self.random.random() < 0.3:
                traits += ["health-interval", "audit-interval"]
        self.machines[name] = set(kind.split())
        return " ".join(["join", name, *traits, *(word for word in kind.split() if word != "sync")])

    def content(self, *kinds: str) -> str:
        return "%s%d" % (self.one(*kinds), next(self.versions))

    def publish(self, *kinds: str) -> list[str]:
        self.has_trial = False
        return ["publish " + self.content(*kinds)]

    def absence(self) -> list[str]:
        return ["%s %s" % (self.one("kill", "kill", "stop", "pause", "pause", "cut", "cut"), self.machine())]

    def restart(self) -> list[str]:
        name = self.machine()
        return ["kill " + name, "start " + name]

    def edit(self) -> list[str]:
        return ["edit %s %s in-place" % (self.machine("sync"), self.one(*EDITS))]

    def hang(self) -> list[str]:
        return ["fault %s hung" % self.machine("sync")]

    def obstacle(self) -> list[str]:
        fault = self.one("check-fails", "reload-fails")
        name = self.machine("sync", *["python", "node"] * (fault == "check-fails"))
        return ["fault %s %s" % (name, fault), *self.publish("v")]

    def long_reload(self) -> list[str]:
        return ["fault %s long-reload" % self.machine("sync"), *self.publish("v")]

    def change(self) -> list[str]:
        return self.publish("v", "v", "bad")

    def trial(self) -> list[str]:
        self.has_trial = True
        return ["trial " + self.content("v", "v", "v", "bad", "fatal")]

    def conclude(self) -> list[str]:
        self.has_trial = False
        return ["conclude " + self.one("abort", "abort", "promote")]

    def renew(self) -> list[str]:
        return ["renew %s %s" % (self.machine("renewing"), self.one("good", "shorter", "foreign"))]

    def clone(self) -> list[str]:
        """A brief clone writes the last report, which must not hide the fault of the original."""
        original = self.machine("sync", "python", "node")
        name = "m%d" % next(self.machine_numbers)
        steps = ["clone %s %s" % (original, name), "wait 8"]
        if self.random.random() < 1 / 3:
            return ["fault %s hung" % original, "wait 25", *steps, "discard " + name]
        self.machines[name] = self.machines[original] | {"clone"}
        return steps

    def repair(self, name: str) -> list[str]:
        if "clone" in self.machines[name]:
            del self.machines[name]
            return ["discard " + name]
        return ["mend " + name] * ("sync" in self.machines[name]) + ["repair " + name]

    def on_cluster(self, step: str) -> list[str]:
        """A member is lost while a `sync` uses it."""
        if not step.startswith("lose "):
            return [step]
        join = self.join("sync at-" + step.split()[1])
        return [join, "wait 12", "%s %s" % (step, join.split()[1])]

    def event(self) -> list[str]:
        weights = {self.absence: 5, self.restart: 1, self.edit: 4, self.hang: 2, self.obstacle: 2, self.long_reload: 2,
                   self.change: 2, self.trial: 3, self.clone: 1.5, self.conclude: 6 * self.has_trial,
                   self.renew: 5 * bool(self.names("renewing"))}
        return ["wait " + self.one("0", "1", "3"), *self.random.choices(list(weights), list(weights.values()))[0]()]

    def steps(self) -> list[str]:
        steps = ["cluster three-nodes replica watched", "publish v1"]
        steps += [self.join(kind) for kind in ["sync", *self.random.choices(self.kinds, k=self.random.randint(5, 7))]]
        steps += ["wait 12"]
        turn = self.seed - 1
        rounds = [[OUTAGES[turn % len(OUTAGES)]], ["lose " + LOSSES[turn % len(LOSSES)]], []]
        self.random.shuffle(rounds)
        self.random.choice(rounds).insert(0, "trim")
        for number, cluster_steps in enumerate(rounds):
            steps += ["recover"] + ["backup"] * ("restore" in cluster_steps)
            for name in self.names("sync", "renewing", "python", "node"):
                steps += self.repair(name) if number > 0 and self.random.random() < 0.6 else []
            for _ in range(self.random.randint(6, 9)):
                steps += self.event()
            steps += [each for step in cluster_steps for each in self.on_cluster(step)] + ["compare"]
        return steps
