"""Draws the steps of a seed. They depend on nothing but the seed, so a failure can be repeated and shortened."""
import random

# Publishes and edits share these, so that an edit can equal a version. The last two are not healthy.
CONTENTS = ("v1", "v2", "v3", "v1", "v2", "bad", "typo")
STAGES = ("1,100%", "1,100%", "edge.m0,2,100%", "edge.m0,approve,100%", "1")
ENDINGS = ("wait",) * 7 + ("retry", "retry", "resume", "promote", "abort", "supersede", "expire")
# The kinds of events, and the share of the seeds that have each.
KINDS = {"release": 0.7, "edit": 0.6, "lock": 0.3, "hang": 0.45, "stray": 0.3, "restart": 0.4, "once": 0.3,
         "keys": 0.4, "rewrite": 0.25, "obstacle": 0.25, "absence": 0.3, "scale": 0.15, "servers": 0.2}
STEP_COUNT = 12
MACHINES_MAX = 5


class Planner:
    def __init__(self, seed: int, uses_earlier: bool) -> None:
        self.random = random.Random(seed)
        self.uses_earlier = uses_earlier
        self.kinds = [kind for kind, share in KINDS.items() if self.random.random() < share]
        self.has_patches = seed % 2 == 1
        self.is_large = self.random.random() < 0.15
        self.is_locked = False
        self.machines: list[str] = []
        self.earlier: set[str] = set()

    def some(self, **shares: float) -> list[str]:
        return [word.replace("_", "-") for word, share in shares.items() if self.random.random() < share]

    def one(self, *choices: str) -> str:
        return self.random.choice(choices)

    def directory_traits(self) -> list[str]:
        traits = self.some(check=0.6, reload=0.9, health=0.85, allow_empty=0.2, keep_old=0.2, min_interval=0.15,
                           no_audit=0.1, url=0.1, no_hard_links=0.2, private_group=0.2)
        traits += self.one(*[""] * 8, "render", "render", "render-constant").split()
        traits += self.some(check_at_dir=0.2 * ("check" in traits), health_interval=0.3 * ("health" in traits),
                            command_timeout=0.3)
        return traits

    def join(self) -> list[str]:
        name = "m%d" % len(self.machines)
        kind = self.one(*["directory"] * 16, "sqlite", "sqlite", "cron", "cron", "astray", "misnamed", "crowded")
        kind = kind if len(self.machines) >= 2 else "directory"
        traits = self.directory_traits() if kind in ("directory", "cron") else []
        if kind == "cron":
            traits = [trait for trait in traits if not trait.startswith("health")]
        traits += [kind] if kind != "directory" else self.some(expire=0.15, own_certificate=0.1)
        traits += self.some(mode=0.2, hold=0.1 * (kind == "directory" and "own-certificate" not in traits))
        traits += self.one("", "", "", "", "config", "instance").split()
        if self.random.random() < 0.4 and self.uses_earlier:
            traits.append("earlier")
            self.earlier.add(name)
        self.machines.append(name)
        return [" ".join(["join", name, *traits])]

    def machine(self) -> str:
        return self.one(self.machines[0], *self.machines)

    def write(self, *words: str) -> list[str]:
        return [" ".join([*words, *self.some(wait=0.7)])]

    def publish(self) -> list[str]:
        return self.write("publish", self.one(*CONTENTS),
                          *self.some(large=0.5 * self.is_large, in_parts=0.2 * self.is_large, killed=0.1))

    def keys(self) -> list[str]:
        content = self.one(*CONTENTS)
        return self.write(self.one("put app.conf " + content, "put extra.conf " + content, "import " + content,
                                   "delete", "rollback", "undo", "undo", "wipe"))

    def edit(self) -> list[str]:
        return [" ".join(["edit", self.machine(), self.one("app.conf", "app.conf", "app.conf", "extra.conf"),
                          self.one(*CONTENTS), *self.some(load=0.45, in_place=0.5, later=0.5)])]

    def release(self) -> list[str]:
        words = self.some(at_once=0.15, tolerate=0.1, no_promote=0.1, include_unhealthy=0.15, policy=0.1,
                          large=0.5 * self.is_large)
        steps = self.edit() if "edit" in self.kinds and self.random.random() < 0.4 else []
        steps += [" ".join(["release", self.one(*CONTENTS, "bad"), self.one(*STAGES), *words])]
        for _ in range(self.random.choice([0, 0, 0, 1, 1, 2])):
            steps += ["wait " + self.one("0.1", "1", "4", "8", "14"), *self.event(False)]
        return steps + ["wait " + self.one("0.1", "2", "7",
                                           "16"), *self.some(review=0.1), "finish " + self.one(*ENDINGS)]

    def restart(self) -> list[str]:
        name = self.machine()
        words = self.some(killed=0.5, upgrade=0.7 * (name in self.earlier))
        if "upgrade" in words:
            self.earlier.remove(name)
        return [" ".join(["restart", name, *words])]

    def once(self) -> list[str]:
        name = self.machine()
        return [*(["stop " + name, "publish " + self.one(*CONTENTS)] * (self.random.random() < 0.6)), "once " + name]

    def lock(self) -> list[str]:
        """It is held for most of the time."""
        if self.is_locked and self.random.random() < 0.6:
            return []
        self.is_locked = not self.is_locked
        return ["lock"]

    def scale(self) -> list[str]:
        if self.random.random() < 0.5 and len(self.machines) < MACHINES_MAX:
            return self.join()
        return [self.one("retire ", "reinstall ", "revoke ") + self.machine()]

    def event(self, may_release: bool = True) -> list[str]:
        kind = self.one("publish", *(kind for kind in self.kinds for _ in range(1 + (kind in ("release", "edit")))
                                     if may_release or kind != "release"))
        name = self.machine()
        choices = {
            "rewrite": ["rewrite"], "stray": ["stray " + self.machine()],
            "hang": ["fault %s hung" % name] * 2 + ["fault %s slow" % name],
            "obstacle": ["fault %s %s" % (name, fault) for fault in (
                "render-fails", "check-fails", "check-hangs", "reload-fails")] + ["repair " + name] * 2,
            "absence": [word + " " + name for word in ("stop", "kill", "crash", "pause", "cut", "repair", "repair")],
            "servers": ["outage 1 n1", "outage 5 n2", "outage 40 n1 n2 n3", "trim", "backup", "restore", "restore"]}
        return [self.one(*choices[kind])] if kind in choices else list(getattr(self, kind)())

    def steps(self) -> list[str]:
        traits = [*self.some(three_nodes=0.1), *["large"] * self.is_large, *["patches"] * self.has_patches]
        steps = [" ".join(["cluster", *traits]), "publish v1"]
        for _ in range(self.random.choice([2, 2, 3, 3, 4])):
            steps += self.join()
        steps += ["wait 12"] + ["backup"] * ("servers" in self.kinds)
        for _ in range(STEP_COUNT):
            steps += [*self.event(), "wait " + self.one("0.1", "1", "6")]
        steps += ["quiet", *("repair " + name for name in self.machines)]
        return steps + ["publish %s wait" % self.one("v1", "v2", "v3"), "quiet"]
