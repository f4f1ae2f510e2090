"""Seeded stories in which keys lose their tags. Each copy and checkpoint must equal the current values of its tags."""
import os
import random
import shutil

from kit.backups import backup, restore_in_place
from kit.changes import write
from kit.checkpoints import Maker, content, listed, state_in
from kit.commands import execute
from kit.forks import force
from kit.gateway import Gateway
from kit.harness import ask_until, check, has_long_form, status, wait_for, wait_leader
from kit.keys import trim
from kit.nodes import is_ready, wait_level
from kit.releases import LEVEL, older_programs, run_older, start_with
from kit.tag_copies import DEPARTED, KINDS, Copy, build_copies, matches

TAGS = ["t/a/x", "t/a/y", "t/b/x", "u"]
FILTERS = [["t/a/x"], ["t/a/*"], ["t/b/x", "t/a/y"], ["t/*"], ["u"]]
SCOPES = ["t/a/*", "u", "*"]


class Story:
    """A cluster of 1.5.0 is upgraded node by node, fails over to its replica, and is restored from a backup."""

    def __init__(self, sandbox, seed, go):
        self.sandbox, self.chance, self.name, self.go = sandbox, random.Random(seed), "seed%d" % seed, go
        self.values, self.tags, self.log, self.copies = {}, {}, [], []  # `tags` are those of each key's newest change
        self.nodes = sandbox.cluster(2, start=False).nodes
        self.endpoints = [node.places()["api"] for node in self.nodes]
        self.store = os.path.join(sandbox.dir, self.name + "-store")
        os.mkdir(self.store)
        self.maker = Maker(sandbox, self.nodes, self.name, self.store, scope=SCOPES, hold_s=1)

    def put(self, changes):
        last = write(wait_leader(self.nodes), *changes)
        for id, change in enumerate(changes, last - len(changes) + 1):
            key = change.get("key")
            tags = change["tags"] or (self.tags.get(key, []) if change.get("delete") else [])
            self.log.append((id, tags))
            self.tags[key] = tags
            self.values.pop(key, None)
            if key and not change.get("delete"):
                self.values[key] = id
        return last

    def draw(self):
        chance = self.chance
        key = chance.choice(["k/%d" % chance.randrange(20), "d%d/%d" % (chance.randrange(20), chance.randrange(2))])
        kind, tags = chance.random(), chance.sample(TAGS, chance.choice([0, 1, 1, 1, 2, 3]))
        if kind < 0.2:
            return {"key": key, "delete": True, "tags": tags if kind < 0.07 else []}
        tags = self.tags.get(key, tags) if chance.random() < 0.3 else tags
        return {"data": "value", "tags": tags, **({"key": key} if kind < 0.95 else {})}

    def write(self, count):
        for _ in range(count):
            self.put([self.draw() for _ in range(self.chance.choice([1, 1, 2, 5]))])

    def wanted(self, terms):
        return {key: id for key, id in self.values.items() if terms == ["*"] or matches(terms, self.tags[key])}

    def upgrade(self):
        """The checkpoints of 1.5.0 are still listed, and so are followed by changes whose lost tags are unknown."""
        start_with(older_programs(), self.nodes)
        self.write(30)
        if self.chance.random() < 0.7:
            execute(os.path.join(older_programs(), "changeagent-checkpointer"), "--config", self.maker.config, "--once",
                    code=0)
        run_older("member", "set", status(self.nodes[1])["node"], "role=replica", "-e", ",".join(self.endpoints))
        for node in self.chance.sample(self.nodes, 2):
            self.write(10)
            node.stop()
            node.start()
            wait_for(node.name, lambda: is_ready(node))
        for node in self.nodes:
            wait_level(node, LEVEL)

    def make_checkpoints(self):
        def is_done():
            self.maker.must()
            return all([row["id"] for row in listed(self.nodes[0], scope)][:1] == [self.log[-1][0]] for scope in SCOPES)
        wait_for("the checkpoints", is_done, every=0.3)
        for scope in SCOPES:
            check(state_in(content(listed(self.nodes[0], scope)[0]), self.sandbox) == self.wanted([scope]), scope)

    def trim(self):
        for scope in SCOPES:
            if listed(self.nodes[0], scope):
                run_older("checkpoint", "remove", "--tag", scope, "-e", self.nodes[0].places()["api"])
        for _ in range(keep := self.chance.randint(1, 10)):
            self.put([self.draw()])
        self.wait_for_worker()
        trim(self.nodes[0], keep)

    def wait_for_worker(self):
        own = [id for id, tags in self.log if TAGS[0] in tags]
        self.worker.wait(lambda _: len(self.worker.received) >= len(own))
        check([row["id"] for row in self.worker.received] == own, "the worker has got other changes")

    def kill(self):
        node = self.chance.choice(self.nodes)
        node.kill()
        node.start()
        wait_for(node.name, lambda: is_ready(node))

    def fail_over(self):
        ask_until(self.endpoints[1], "head", "head_is", min_id=self.log[-1][0])
        self.nodes[0].kill()
        self.nodes = self.nodes[1:]
        self.nodes[0].stop()
        force(self.nodes[0])

    def restore(self):
        directory = os.path.join(self.sandbox.dir, self.name + "-backup")
        check(backup(self.nodes[0], directory)[0] == 0, "the backup")
        saved = dict(self.values), dict(self.tags), list(self.log)
        self.play_round()
        restore_in_place(self.sandbox, self.nodes[0], directory)
        self.values, self.tags, self.log = saved

    def play_round(self):
        chance = self.chance
        self.write(chance.randrange(8))
        for copy in self.copies:
            if copy.process and chance.random() < 0.2:
                copy.kill()
            elif not copy.process and chance.random() < 0.6:
                copy.cursor = copy.cursor if chance.random() < 0.8 else ""
                copy.start()
        self.write(chance.randrange(8))
        self.put([{"key": "end/%d" % chance.getrandbits(32), "data": "value", "tags": TAGS}])
        for copy in (copy for copy in self.copies if copy.process):
            copy.wait(self.wanted(copy.terms).__eq__)

    def play(self):
        self.upgrade()
        gateway = Gateway(self.sandbox, self.nodes, name=self.name + "-gateway")
        self.copies = [Copy(self.sandbox, kind, self.chance.choice(FILTERS), self.chance.sample(self.endpoints, 2),
                            gateway.url, self.go) for kind in KINDS]
        self.worker = Copy(self.sandbox, "worker", TAGS[:1], self.endpoints).start()
        events = [self.make_checkpoints, self.make_checkpoints, self.trim, self.trim, self.kill, self.fail_over]
        for event in self.chance.sample(events, len(events)):
            self.play_round()
            self.wait_for_worker()
            event()
        self.wait_for_worker()
        self.worker.kill()
        self.restore()
        self.play_round()
        self.make_checkpoints()
        self.play_round()
        for copy in (copy for copy in self.copies if copy.process):
            copy.kill()
        gateway.process.kill()
        self.nodes[0].kill()
        shutil.rmtree(os.path.dirname(self.nodes[0].dir))
        return sum(row.get("headers") == DEPARTED for copy in self.copies for row in copy.received)


@has_long_form
def test_copies_and_checkpoints_equal_the_current_values(sandbox):
    """SEED=n chooses the first story, and STORIES=n their number."""
    first, go, departures = int(os.environ.get("SEED", 1)), build_copies(sandbox), 0
    for seed in range(first, first + int(os.environ.get("STORIES", sandbox.times(1, 10)))):
        print("seed", seed, flush=True)
        departures += Story(sandbox, seed, go).play()
    print(departures, "departures")
    check(departures > 0, "no copy has got a departure")
