"""What the test has written, trimmed and restored. The oracle takes the truth from here, never from the product."""
from collections import namedtuple

# A deletion whose `tags` are None is sent without tags.
Draft = namedtuple("Draft", "key tags data delete")
Change = namedtuple("Change", "id key tags data delete")
Checkpoint = namedtuple("Checkpoint", "scope id trims")  # trims: how many trims came before it


class Log:
    """One history of the log, including the changes that were trimmed."""

    def __init__(self, history):
        self.history = history
        self.changes = []
        self.put_starts = []  # a trim never divides a put
        self.trims = []  # the first id after each trim
        self.checkpoints = []
        self.parent, self.fork_id = None, 0  # after a restore: the replaced log, and the last id that both have

    @property
    def head(self):
        return len(self.changes)

    @property
    def first_id(self):
        return self.trims[-1] if self.trims else 1

    def append(self, drafts):
        """Adds one put. A deletion without tags gets the tags of the change that it removes."""
        self.put_starts.append(self.head + 1)
        for draft in drafts:
            tags = self.state()[draft.key].tags if draft.tags is None else draft.tags
            self.changes.append(Change(self.head + 1, draft.key, tuple(sorted(tags)), draft.data, draft.delete))

    def first_match(self, matches, after, until=None):
        """The first matching change with after < id <= until, or None."""
        end = self.head if until is None else min(until, self.head)
        return next((self.changes[index] for index in range(after, end) if matches(self.changes[index])), None)

    def state(self, matches=lambda change: True, until=None):
        """Key -> its newest matching change, without the deleted keys."""
        newest = {change.key: change for change in self.changes[:until] if change.key and matches(change)}
        return {key: change for key, change in newest.items() if not change.delete}

    def restored(self, history, fork_id):
        """The log that continues a backup made at `fork_id`. No trim may have followed the backup."""
        log = Log(history)
        log.changes, log.trims = self.changes[:fork_id], list(self.trims)
        log.put_starts = [start for start in self.put_starts if start <= fork_id]
        log.parent, log.fork_id = self, fork_id
        return log
