"""The rule for watchers: at every synced event the copy equals the model at that id, and a reset has a reason. The
oracle is given the events and raises Fault. It does no input or output."""
from model import ACCOUNTS, TOTAL, balances
from oracle import Fault, brief, parse_cursor


class WatchOracle:
    """Judges one watcher through all its restarts. The application stores its copy and the cursor at each synced."""

    def __init__(self, prefix, newest_log):
        """`newest_log` is a function, because a restore replaces the log."""
        self.prefix, self.newest_log = prefix, newest_log
        self.copy, self.stored = {}, {}
        self.cursor = None  # the stored one
        self.log, self.position = newest_log(), 0  # of that cursor; without one, a lower limit of where the scan began
        self.view = lambda change: change  # what the copy keeps of a change
        self.must_reset = False
        self.is_between = False  # it has delivered something since the last synced

    def matches(self, change):
        return bool(change.key) and change.key.startswith(self.prefix)

    def logs(self):
        return self.newest_log().lineage()

    def started(self):
        self.copy, self.must_reset, self.is_between = dict(self.stored), self.cursor is None, False
        if self.cursor is None:
            self.log, self.position = self.newest_log(), 0

    # ---- events ----

    def may_reset(self):
        newest = self.newest_log()
        if self.must_reset or self.position < newest.forgotten_id:
            return True
        if self.log is newest:
            return False
        may_be_further = self.is_between or self.position + 1 < self.log.first_id  # a page of a scan can be empty
        return (self.log is not newest.parent or newest.may_fork_earlier or self.position > newest.fork_id or
                may_be_further and self.log.head > newest.fork_id)

    def on_reset(self):
        if not self.may_reset():
            newest = self.newest_log()
            raise Fault("watch: unjustified reset", "at position %d; deletions up to %d are forgotten%s" % (
                self.position, newest.forgotten_id, "; the fork is at %d" % newest.fork_id if newest.parent else ""))
        self.copy, self.stored, self.cursor = {}, {}, None
        self.must_reset, self.is_between = False, True

    def on_change(self, change):
        self.check_has_reset(brief(change))
        if not self.matches(change) or not any(change in log.changes[change.id - 1:change.id] for log in self.logs()):
            raise Fault("watch: wrong change", "%s was not written under %r" % (brief(change), self.prefix))
        if self.cursor and change.id <= self.position:
            raise Fault("watch: more than the difference", "%s came after synced %d" % (brief(change), self.position))
        self.is_between = True
        if change.delete:
            self.copy.pop(change.key, None)
        else:
            self.copy[change.key] = change

    def on_synced(self, position, cursor):
        self.check_has_reset("synced %d" % position)
        history, cursor_id = parse_cursor(cursor)
        log = next((log for log in self.logs() if log.history == history), None)
        is_earlier = self.cursor and log in self.log.lineage()[1:]
        if log is None or cursor_id != position or position > log.head or is_earlier:
            raise Fault("watch: wrong cursor", "synced %d came with %s" % (position, cursor))
        if self.cursor and position < self.position:
            raise Fault("watch: synced went back", "from %d to %d" % (self.position, position))
        self.check_copy(log, position)
        self.stored, self.cursor, self.log, self.position = dict(self.copy), cursor, log, position
        self.is_between = False

    # ---- checks ----

    def check_has_reset(self, what):
        if self.must_reset:
            raise Fault("watch: no reset at the start", "%s came first" % what)

    def check_sum(self, position):
        held = balances(self.copy)
        if held and sum(held.values()) != TOTAL:
            raise Fault("watch: half of a put", "at synced %s, %s has %s" % (position, ACCOUNTS, held))

    def wrong_keys(self, log, position):
        wanted = {key: self.view(change) for key, change in log.state(self.matches, position).items()}
        return sorted(key for key in {*wanted, *self.copy} if wanted.get(key) != self.copy.get(key))

    def check_copy(self, log, position):
        self.check_sum(position)
        if position <= log.head and log.end_of_put(position) != position:
            raise Fault("watch: half of a put", "synced %d is inside a put" % position)
        if wrong := self.wrong_keys(log, position):
            raise Fault("watch: wrong copy", "at synced %d, these keys differ: %s" % (position, wrong))

    def awaited(self):
        """What the watcher has yet to deliver; None if it has caught up."""
        log = self.newest_log()
        if self.cursor is None or self.is_between or self.log is not log:
            return "a synced event in the current log"
        change = log.first_match(self.matches, self.position)
        return change and brief(change)
