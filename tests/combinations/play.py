"""Plays the scenario of one seed."""
import itertools
import random

import choices
import key_reads
import listing
from copy_oracle import CopyOracle
from filters import CREDENTIALS, FILTERS, FIRST_GRANT, TAG_SETS, has_tag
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
        self.is_gateway_copy = chosen["consumer"] == "gateway copy"
        self.uses_follow_route = chosen["consumer"] in choices.FOLLOW
        self.filter_name, self.grant = chosen["filter"], FIRST_GRANT
        self.credentials = CREDENTIALS[chosen["credentials"]]
        self.matches = self.selection(self.filter_name, self.grant)
        self.start_words = chosen["start"].split("+")
        self.earlier = None  # the clients of an earlier release, which the consumer uses at times
        self.world = self.oracle = self.reader = self.writing = self.watching = self.key_writer = None
        self.targets = {}  # a cache of draw_target()
        self.cursors = []  # from before the start
        self.serial = 0  # makes the data of each change unique
        self.notes, self.occurred = [], list(chosen.items())

    def note(self, text):
        self.notes.append("  " + text)

    # ---- what the consumer follows ----

    @property
    def filter(self):
        return FILTERS[self.filter_name]

    @property
    def scope(self):
        """That of the checkpoint that the consumer looks for first."""
        tags = self.filter.options.get("tags", [])
        return tags[0] if len(tags) == 1 else "*"

    def selection(self, filter_name, grant):
        """Returns a predicate for the changes that a consumer with this filter and certificate gets."""
        credentials, matches = self.credentials, FILTERS[filter_name].matches
        may_read = has_tag(*credentials.grants[grant]) if credentials.grants else credentials.may_read
        return lambda change: matches(change) and may_read(change)

    def possible_filters(self):
        return [name for name in FILTERS
                if not any(choices.conflict(("filter", name), choice) for choice in self.scenario.choices.items())]

    def has_tags(self) -> bool:
        return "tags" in self.filter.options or bool(self.credentials.grants)

    def has_plain_tags(self) -> bool:
        return self.has_tags() and not self.filter.is_by_key

    def loadable_scopes(self):
        """A client that cannot read everything cannot load the checkpoint of everything."""
        if "checkpoint" not in self.start_words:
            return None
        reads_all = self.selection("none", self.grant)(Draft("", (), "", False))
        return [scope for scope in dict.fromkeys((self.scope, "*")) if scope != "*" or reads_all]

    def reads_current(self) -> bool:
        """Whether the consumer can get its state from a trimmed log without a checkpoint."""
        return "checkpoint" in self.start_words and self.has_tags()

    def update_oracle(self):
        oracle = self.oracle
        oracle.matches, oracle.scopes = self.matches, self.loadable_scopes()
        oracle.is_by_key, oracle.reads_current = self.filter.is_by_key, self.reads_current()
        if self.reader.named:
            self.reader.named.on_new_filter()

    def set_filter(self, name, grant):
        """A new name takes effect at the next start."""
        self.note("its filter is %r%s" % (name, ", and it may read %s" % (self.credentials.grants[grant],)
                                          if self.credentials.grants else ""))
        if grant != self.grant:
            self.world.set_grant(grant, is_running=bool(self.reader.process))
        self.filter_name, self.grant, self.matches, self.targets = name, grant, self.selection(name, grant), {}
        self.update_oracle()

    def swap_release(self):
        """For a stopped consumer."""
        world = self.world
        world.followers = self.earlier if world.followers is world.product else world.product
        self.note("it uses %s" % ("this release" if world.followers is world.product else "the earlier release"))

    # ---- writing ----

    def list_targets(self):
        """Each key and tags that a change can have, with a weight. A key usually has the tags of its group. It always
        does if checkpoints are loaded, because their scopes treat a change of tags differently."""
        groups, targets = list(enumerate(TAG_SETS)), {}
        for tags in TAG_SETS:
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

    def write_difference(self, filter_name, grant):
        """Writes keys that only one of this filter and the present one selects."""
        other = self.selection(filter_name, grant)
        drafts = [draft for draft in self.list_targets() if draft.key and other(draft) != self.matches(draft)]
        self.put([draft._replace(data=self.new_data()) for draft in self.random.sample(drafts, min(len(drafts), 3))])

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
            drafts[0] = drafts[0]._replace(key=key, tags=TAG_SETS[int(key[1:].split("/")[0])])
        return self.writing.new_write(drafts, name, condition)

    def renew_writers(self):
        """A client that has continued in a history does not return to the one before it."""
        self.writing = Writing(self.world, choices.WRITERS[self.scenario.choices["writer"]](self.world), self.note)
        self.key_writer = None

    def set_validator(self, behavior):
        self.world.set_validator(Validator(behavior, self.random.choice(("", "", "shop/*")), self.random.random()))
        self.note("the validator has the tag %r" % self.world.validator.tag)

    # ---- the scenario ----

    def start_consumer(self):
        start = {}
        for word in self.start_words:
            start |= choices.START_WORDS[word](self)
        self.reader = Reader(self, start)
        self.oracle.assume(self.reader.position_in_options()[0])
        log = self.world.log
        if self.reader.name and log.head and self.random.random() < 0.4:  # an earlier run has left a position
            position = self.random.randint(log.first_id - 1, log.head)
            self.world.move_position(self.reader.name, position)
            self.oracle.assume(position)
        if self.earlier and self.random.random() < 0.7:
            self.swap_release()
        self.reader.launch()

    def check_listing(self):
        if self.reader.name and self.world.log.head:
            listing.check(self)
        elif self.is_gateway_copy and self.world.log.head:
            listing.check_gateway_copy(self)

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
        self.check_listing()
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
        if self.reader.listed_name:
            self.reader.wait_stored(self.world.log.head, "position not stored")
            if self.reader.named:
                self.reader.named.finish()
            if self.reader.process:
                listing.check_end(self)

    def run(self, product, sandbox, patience_s):
        chosen = self.scenario.choices
        self.world = World(product, sandbox, choices.NODES[chosen["nodes"]], self.credentials.client, patience_s)
        if any(event == "rejoined server" for event, _ in self.scenario.steps):
            self.world.hide_replica()
        self.oracle = Oracle(self.world.log, self.matches, self.loadable_scopes(), self.filter.is_by_key,
                             self.reads_current())
        self.oracle.is_always_current = self.is_gateway_copy
        self.earlier = None if chosen["release"] == "none" else product.earlier
        self.renew_writers()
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
