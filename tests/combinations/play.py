"""Plays the scenario of one seed."""
import itertools
import random

import choices
import key_reads
from copy_oracle import CopyOracle
from model import Draft
from oracle import Oracle
from reader import CannotContinue, Reader
from validator import INVALID, Validator
from watch_oracle import WatchOracle
from watching import Watching
from world import World
from writers import Library
from writing import Writing

KEYS_PER_TAG_SET = 3
LOG_VALUE_BYTES = 1100  # the value of a key stays in the log if it has this size


class Play:
    def __init__(self, scenario):
        self.scenario, chosen = scenario, scenario.choices
        self.random = random.Random("play %d" % scenario.seed)
        self.consumer = choices.CONSUMERS[chosen["consumer"]]
        self.filter = choices.FILTERS[chosen["filter"]]
        self.credentials = choices.CREDENTIALS[chosen["credentials"]]
        self.start_words = chosen["start"].split("+")
        tags = self.filter.options.get("tags", [])
        self.scope = tags[0] if len(tags) == 1 else "*"  # of the checkpoint that the consumer looks for first
        self.world = self.oracle = self.reader = self.writing = self.watching = self.key_writer = None
        self.targets = {}  # a cache of draw_target()
        self.cursors = []  # from before the start
        self.serial = 0  # makes the data of each change unique
        self.notes, self.occurred = [], list(chosen.items())

    def note(self, text):
        self.notes.append("  " + text)

    def matches(self, change):
        return self.filter.matches(change) and self.credentials.may_read(change)

    def loadable_scopes(self):
        """A client that cannot read everything cannot load the checkpoint of everything."""
        if "checkpoint" not in self.start_words:
            return None
        reads_all = self.credentials.may_read(Draft("", (), "", False))
        return [scope for scope in dict.fromkeys((self.scope, "*")) if scope != "*" or reads_all]

    def reads_current(self) -> bool:
        """Whether the consumer can get its state from a trimmed log without a checkpoint."""
        has_tags = "tags" in self.filter.options or self.scenario.choices["credentials"] == "tenant"
        return "checkpoint" in self.start_words and has_tags and self.world.product.reads_current

    # ---- writing ----

    def list_targets(self):
        """Each key and tags that a change can have, with a weight. A key usually has the tags of its group. It always
        does if checkpoints are loaded, because their scopes treat a change of tags differently."""
        groups, targets = list(enumerate(choices.TAG_SETS)), {}
        for tags in choices.TAG_SETS:
            targets[Draft("", tags, "", False)] = KEYS_PER_TAG_SET / 4
            for (group, usual), number in itertools.product(groups, range(KEYS_PER_TAG_SET)):
                if usual == tags or "checkpoint" not in self.start_words:
                    targets[Draft("k%d/%d" % (group, number), tags, "", False)] = 0.8 if usual == tags else 0.025
        return targets

    def draw_target(self, matching, keyed=False):
        """Returns None if nothing can be written that does not match."""
        if (matching, keyed) not in self.targets:
            found = {draft: weight for draft, weight in self.list_targets().items()
                     if self.matches(draft) == matching and (draft.key or not keyed)}
            self.targets[matching, keyed] = list(found), list(itertools.accumulate(found.values()))
        drafts, sums = self.targets[matching, keyed]
        return self.random.choices(drafts, cum_weights=sums)[0] if drafts else None

    def new_data(self, size=0):
        self.serial += 1
        return ("v%d" % self.serial).ljust(size or LOG_VALUE_BYTES * (self.serial % 4 == 0), "x")

    def draft(self, matching, keyed, size):
        if matching is None:
            matching = self.random.random() < 0.5 or self.draw_target(False) is None
        target = self.draw_target(matching, keyed)
        return target and target._replace(data=self.new_data(size))

    def write(self, count, matching=None, keyed=False, size=0):
        """Writes one put of changes that match, that do not match, or by default of both kinds."""
        self.put([draft for draft in (self.draft(matching, keyed, size) for _ in range(count)) if draft])

    def put(self, drafts):
        if not drafts:
            return
        self.writing.put(drafts)
        if self.reader is None:
            self.cursors.append(self.world.head_cursor())

    def put_keys(self, drafts):
        self.key_writer = self.key_writer or Library(self.world)
        self.writing.through(self.key_writer).put(drafts)

    def new_write(self, is_invalid=False, name=None, condition=None, key=None):
        """A write that the writer can send as one request. A validator rejects it if one change is invalid."""
        count = 1 if key or self.writing.writer.is_single else self.random.randint(1, 3)
        drafts = [self.draft(None, True, 0) for _ in range(count)]
        drafts[-1] = drafts[-1]._replace(data=drafts[-1].data + INVALID * is_invalid)
        if key:
            drafts[0] = drafts[0]._replace(key=key, tags=choices.TAG_SETS[int(key[1:].split("/")[0])])
        return self.writing.new_write(drafts, name, condition)

    def set_validator(self, behavior):
        self.world.set_validator(Validator(behavior, self.random.choice(("", "", "shop/*")), self.random.random()))
        self.note("the validator has the tag %r" % self.world.validator.tag)

    # ---- the scenario ----

    def start_consumer(self):
        start = {}
        for word in self.start_words:
            start |= choices.START_WORDS[word](self)
        self.reader = Reader(self, start, self.filter.options)
        self.oracle.assume(self.reader.position_in_options()[0])
        log = self.world.log
        if self.reader.name and log.head and self.random.random() < 0.4:  # an earlier run has left a position
            position = self.random.randint(log.first_id - 1, log.head)
            self.world.move_position(self.reader.name, position)
            self.oracle.assume(position)
        self.reader.launch()

    def play_event(self, event, catches_up):
        self.notes.append("%s, after change %d" % (event, self.world.log.head))
        if self.watching:
            self.watching.disturb()
        choices.EVENTS[event](self)
        self.occurred.append(("event", event))
        if self.watching and self.random.random() < 0.5:
            self.watching.catch_up()
        if self.watching and self.random.random() < 0.6:
            key_reads.check(self)
        self.reader.drain()
        if catches_up:
            self.reader.catch_up()

    def finish(self):
        self.notes.append("end")
        self.write(1, matching=True)
        if self.watching:
            self.watching.catch_up()
        self.reader.catch_up()
        if self.reader.uses_checkpoints:
            self.oracle.check_final_state()
        if self.reader.name:
            self.reader.wait_stored(self.world.log.head, "position not stored")
            self.reader.named.finish()

    def run(self, product, sandbox, patience_s):
        chosen = self.scenario.choices
        self.world = World(product, sandbox, choices.NODES[chosen["nodes"]], self.credentials.client, patience_s)
        if any(event == "rejoined server" for event, _ in self.scenario.steps):
            self.world.hide_replica()
        self.oracle = Oracle(self.world.log, self.matches, self.loadable_scopes(), self.filter.is_by_key,
                             self.reads_current())
        self.writing = Writing(self.world, choices.WRITERS[chosen["writer"]](self.world), self.note)
        if choices.VALIDATORS[chosen["validator"]]:
            self.set_validator(choices.VALIDATORS[chosen["validator"]])
        if choices.WATCHERS[chosen["watcher"]]:
            oracle = CopyOracle if chosen["watcher"] in choices.COPIES else WatchOracle
            self.watching = Watching(self, choices.WATCHERS[chosen["watcher"]], oracle)
        self.cursors.append(self.world.head_cursor())
        choices.LOGS[chosen["log"]](self)
        self.notes.append("start, with the log from %d to %d" % (self.world.log.first_id, self.world.log.head))
        try:
            self.start_consumer()
            for event, catches_up in self.scenario.steps:
                self.play_event(event, catches_up)
            self.finish()
        except CannotContinue:
            self.note("it may not load any checkpoint, so the scenario ends")
