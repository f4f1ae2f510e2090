"""The rule for mirrors and `sync`, which publish whole states instead of events: each one is a state that the cluster
had. The oracle does no input or output."""
from model import Change
from oracle import Fault
from watch_oracle import WatchOracle


def only_data(change):
    return Change(0, change.key, (), change.data, False)


class CopyOracle(WatchOracle):
    """`cursor` is the path of what the program has stored. The program is given it at its next start."""

    def started(self):
        self.copy = None  # nothing is published yet
        self.reached = 0, 0  # (restores, id). A start can go back, because a mirror saves its file with a delay.

    def on_state(self, line):
        self.view = only_data if line.get("only_data") else lambda change: change
        self.copy = {row["key"]: Change.of_line(row) for row in line["state"]}
        self.cursor, position = line["store"], line["id"]
        self.check_sum(position)
        if position is None:
            self.check_any_point()
            return
        points = [(restores, position) for restores, log in enumerate(reversed(self.logs()))
                  if position <= log.head and log.end_of_put(position) == position and
                  not self.wrong_keys(log, position)]
        if not points:
            self.check_copy(self.newest_log(), position)
            raise Fault("watch: wrong id", "a state was published for %d, which is after the head" % position)
        if points[-1] < self.reached:
            raise Fault("watch: state went back", "from %r to %r (restores, id)" % (self.reached, points[-1]))
        self.reached, self.position = min(point for point in points if point >= self.reached), position

    def check_any_point(self):
        for log in self.logs():
            ends = [log.head, *(start - 1 for start in reversed(log.put_starts))]
            if any(not self.wrong_keys(log, end) for end in ends):
                return
        raise Fault("watch: wrong copy", "the cluster never had this state of %s" % sorted(self.copy))

    def awaited(self):
        if self.copy is None:
            return "a first state"
        wrong = self.wrong_keys(self.newest_log(), self.newest_log().head)
        return "the current state of %s" % wrong if wrong else None
