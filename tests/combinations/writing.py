"""The application around the writer: sends writes, and passes the answers and the log to the writers' oracle."""
import collections
import concurrent.futures
import copy

from model import Name, Write
from oracle import Fault
from write_oracle import DONE, UNKNOWN, Attempt, WriteOracle, describe

# What a writer may be told while a process is down, or when it gives up early.
OUTAGE = frozenset({UNKNOWN, "E_NO_LEADER", "E_NO_QUORUM", "E_NOT_READY", "E_TIMEOUT", "E_BUSY", "E_CLOSED",
                    "E_VALIDATOR"})
SPLIT_MAX = 4  # a writer of single changes sends a larger put as one request


class Writing:
    def __init__(self, world, writer, note):
        self.world, self.writer, self.note = world, writer, note
        self.forget_writes()

    def forget_writes(self):
        """No write from before a restore is sent again."""
        self.oracle = WriteOracle(self.world.log)
        self.written = []  # by put()

    def new_write(self, drafts, name=None, condition=None):
        return Write(drafts, name or (Name() if self.writer.is_named else None), condition)

    def attempt(self, write, excuses=frozenset(), is_patient=True):
        """Sends a write without judging the answer. Any thread may call this."""
        validator = self.world.validator
        if not is_patient or len(self.world.nodes) == 2:
            excuses |= OUTAGE
        if validator and validator.behavior.failure_rate:
            excuses |= {"E_VALIDATOR"}
        if write.condition and write.condition.kind in self.writer.may_reject:
            excuses |= {"E_BAD_REQUEST"}
        return Attempt(write, self.writer.send(write, is_patient), excuses)

    def judge(self, attempts):
        """Reads the log, which extends the model. Returns the answers."""
        unusual = [attempt for attempt in attempts if attempt.answer.outcome != DONE]
        for (outcome, error), count in collections.Counter(attempt.answer[:3:2] for attempt in unusual).items():
            self.note("%d of %d writes: %s %s" % (count, len(attempts), outcome, error))
        if any(attempt.answer.outcome == UNKNOWN for attempt in unusual):
            self.world.wait_writes_settled()
        self.oracle.judge(attempts, *self.world.read_new_changes(), self.world.validator)
        return [attempt.answer for attempt in attempts]

    def send(self, write, **circumstances):
        return self.judge([self.attempt(write, **circumstances)])[0]

    def send_together(self, lanes, meanwhile=lambda: None, **circumstances):
        """Each lane is a thread that sends its writes one after the other. Returns the attempts."""
        def send_lane(writes):
            return [self.attempt(write, **circumstances) for write in writes]
        with concurrent.futures.ThreadPoolExecutor(len(lanes)) as pool:
            futures = [pool.submit(send_lane, writes) for writes in lanes]
            meanwhile()
            attempts = [attempt for future in futures for attempt in future.result()]
        self.judge(attempts)
        return attempts

    def through(self, writer):
        """The same application with another writer, until the next restore."""
        other = copy.copy(self)
        other.writer, other.written = writer, []
        return other

    def abort(self, write):
        self.judge([Attempt(write, self.writer.abort(write), frozenset())])

    def put(self, drafts):
        """Returns when the drafts are in the log."""
        is_split = self.writer.is_single and len(drafts) <= SPLIT_MAX
        writes = [self.new_write(part) for part in ([[draft] for draft in drafts] if is_split else [drafts])]
        for _ in range(3):
            attempts = [self.attempt(write) for write in writes]
            self.judge(attempts)
            self.written += [write for write in writes if write in self.oracle.ids]
            failed = [attempt for attempt in attempts if attempt.write not in self.oracle.ids]
            if not failed:
                return
            writes = [self.new_write(attempt.write.drafts) for attempt in failed]
        raise Fault("valid write fails again and again", describe(failed[0]))
