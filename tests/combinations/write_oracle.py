"""The rule for writers: what a writer was told agrees with the log. The oracle is given the answers, the new changes of
the log and the validator's verdicts. It extends the model or raises Fault, and does no input or output."""
from collections import namedtuple

from model import LEASES, Draft
from oracle import Fault, brief

DONE, NOT_DONE, UNKNOWN = "done", "not done", "unknown"
# ids: the first and the last. current: the id that a failed condition found. is_late: the writer had time for a retry.
Answer = namedtuple("Answer", "outcome ids error detail current is_late", defaults=(None, "", "", None, False))
# excuses: the errors that the circumstances justify, and UNKNOWN if they justify that outcome.
Attempt = namedtuple("Attempt", "write answer excuses")


def describe(attempt):
    write, answer = attempt.write, attempt.answer
    told = "ids %d to %d" % answer.ids if answer.ids else " ".join(answer.detail[:300].split())
    return "%s was answered: %s %s (%s)" % (write, answer.outcome, answer.error, told)


def is_content_of(write, rows):
    """Whether the rows begin with this write. The tags that a deletion inherits are left to the consumer's oracle."""
    return len(rows) >= len(write.drafts) and all(
        (row.key, row.data, row.delete) == (draft.key, draft.data, draft.delete) and
        (draft.tags is None or row.tags == tuple(sorted(draft.tags))) for draft, row in zip(write.drafts, rows))


def is_expiry(row):
    """No writer deletes these keys."""
    return row.delete and row.key.startswith(LEASES)


def may_miss_a_copy(attempt):
    """A rejection of the first attempt says nothing about a retry that has left. A malformed write with a name may have
    been accepted earlier by a node of another version."""
    write, answer = attempt.write, attempt.answer
    if answer.error == "E_REJECTED":
        return answer.is_late and not write.name
    return write.name and answer.error == "E_BAD_REQUEST" and answer.error in attempt.excuses


class WriteOracle:
    def __init__(self, log):
        self.log = log
        self.ids = {}  # write -> its first and last id, if it is in the log
        self.since = {}  # write -> the head of the log when it was first sent
        self.last = {}  # write -> its last attempt

    def judge(self, attempts, rows, unchecked, validator):
        """`attempts` were concurrent. `rows` follow the model's head; `unchecked` has the ids that carry that mark."""
        done, head = {}, self.log.head
        for attempt in attempts:
            self.since.setdefault(attempt.write, head)
            self.last[attempt.write] = attempt
            if attempt.answer.outcome == DONE:
                done[attempt.answer.ids[0]] = attempt.write
        for row in rows:
            self.check_validated(row, row.id in unchecked, None if is_expiry(row) else validator)
        while rows:
            if is_expiry(rows[0]):
                self.append_expiry(rows[0])
                rows = rows[1:]
                continue
            write = self.find_write(rows, done)
            self.append(write)
            rows = rows[len(write.drafts):]
        just_done = {write for first_id, write in done.items() if first_id > head}
        for attempt in attempts:
            self.check_answer(attempt, just_done)
            if attempt.answer.error == "E_REJECTED":
                self.check_reason(attempt, attempts, validator)

    # ---- each change of the log ----

    def check_validated(self, row, is_unchecked, validator):
        is_concerned = validator and validator.concerns(row)
        if is_unchecked and not (validator and validator.on_failure == "accept"):
            raise Fault("wrongly marked as unchecked", "%s, although no validator has on_failure accept" % brief(row))
        if is_concerned and not is_unchecked and not validator.has_accepted(row):
            raise Fault("validator bypassed", "%s is in the log, but the validator did not accept it" % brief(row))

    def find_write(self, rows, done):
        """The write with which these rows begin."""
        if rows[0].id != self.log.head + 1:
            raise Fault("gap in the log", "%s follows change %d" % (brief(rows[0]), self.log.head))
        claimed = done.get(rows[0].id)
        if claimed and claimed not in self.ids and is_content_of(claimed, rows):
            return claimed
        writes = [write for write in reversed(self.last) if is_content_of(write, rows)]
        for write in writes:
            if write not in self.ids and self.last[write].answer.outcome == UNKNOWN:
                return write
        if not writes:
            raise Fault("unknown change in the log", "no write begins with %s" % brief(rows[0]))
        attempt = self.last[writes[0]]
        kind = "written twice" if writes[0] in self.ids else \
            "done with a wrong id" if attempt.answer.outcome == DONE else "not done, but in the log"
        raise Fault(kind, "%s is in the log; %s" % (brief(rows[0]), describe(attempt)))

    def append(self, write):
        if write.condition and not write.condition.holds(self.log, self.log.head):
            raise Fault("condition ignored", "the id was %d; %s" % (
                write.condition.current(self.log, self.log.head), describe(self.last[write])))
        if write.name and any(other.name is write.name for other in self.ids):
            raise Fault("name took effect twice", describe(self.last[write]))
        self.ids[write] = (self.log.head + 1, self.log.head + len(write.drafts))
        self.log.append(write.drafts)

    def append_expiry(self, row):
        log, lease = self.log, self.log.newest_of(row.key, self.log.head)
        ttl_s = log.ttls.get(lease.id)
        if not ttl_s or log.times[row.id] < log.times[lease.id] + ttl_s * 10 ** 9:
            raise Fault("unjustified expiry", "%s follows %s, whose TTL is %s" % (brief(row), brief(lease), ttl_s))
        log.append([Draft(row.key, None, "", True)])
        if row != log.changes[-1]:
            raise Fault("wrong expiry", "%s follows %s" % (brief(row), brief(lease)))

    # ---- each answer ----

    def check_answer(self, attempt, just_done):
        """A write in `just_done` may have been sent twice at the same time, and one attempt may have failed first."""
        write, answer = attempt.write, attempt.answer
        if answer.outcome == DONE:
            if self.ids.get(write) != answer.ids:
                kind = "done with a wrong id" if write in self.ids else "done, but not in the log"
                raise Fault(kind, describe(attempt))
            return
        if answer.outcome == UNKNOWN:
            if UNKNOWN not in attempt.excuses and not may_miss_a_copy(attempt):
                raise Fault("unknown without a fault", describe(attempt))
        elif write in self.ids and write not in just_done:
            raise Fault("not done, but in the log", "it has id %d; %s" % (self.ids[write][0], describe(attempt)))
        elif answer.error not in attempt.excuses and not self.is_justified(write, answer):
            raise Fault("write failed with an unjustified %s" % answer.error, describe(attempt))

    def check_reason(self, attempt, attempts, validator):
        """A rejection ends all attempts of a name that are in flight. They get its reason, or a note about it."""
        write, answer = attempt.write, attempt.answer
        reasons = validator.reasons_for(write.drafts) if validator else []
        if any(reason in answer.detail for reason in reasons):
            return
        rivals = [other.write for other in attempts if other is not attempt and write.name is other.write.name]
        may_have_retried = answer.is_late or UNKNOWN in attempt.excuses  # a lost connection causes a retry too
        rivals = (rivals if write.name else []) + ([write] if may_have_retried else [])
        of_rivals = [reason for one in rivals for reason in validator.reasons_for(one.drafts)] if validator else []
        if not of_rivals or not any(text in answer.detail for text in ["another attempt"] + of_rivals):
            raise Fault("rejected without the reason", "the validator said %s; %s" % (reasons, describe(attempt)))

    def is_justified(self, write, answer):
        if answer.error == "E_PRECONDITION" and write.condition:
            return any(not write.condition.holds(self.log, head) and
                       write.condition.current(self.log, head) == answer.current
                       for head in range(self.since[write], self.log.head + 1))
        if answer.error == "E_TXID_REUSED" and write.name:
            return any(other.name is write.name and other is not write for other in self.last)
        if answer.error == "E_ABORTED" and write.name:
            return write.name.is_aborted
        return answer.error == "E_REJECTED"
