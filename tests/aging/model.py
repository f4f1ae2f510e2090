"""What the cluster must contain. It takes only times, hashes and the moments of expiries from the cluster."""
import copy
import hashlib
from typing import Any, NamedTuple

from kit.harness import Failed, check
from kit.sync import PREFIX

Row = dict[str, Any]  # a change as a node returns it


class Change(NamedTuple):
    key: str
    data: bytes | None  # None deletes the key
    tags: tuple[str, ...] = ()
    ttl_s: int = 0


def change_of(row: Row) -> Change:
    return Change(row.get("key", ""), None if row.get("delete") else row.get("data", b""),
                  tuple(sorted(row.get("tags", ()))), int(row.get("headers", {}).get("changeagent-ttl", 0)))


def check_equal(what: str, found: list, wanted: list) -> None:
    if found != wanted:
        one, other = next(pair for pair in zip(found + [None], wanted + [None]) if pair[0] != pair[1])
        raise Failed("%s has %d items and the model %d; it has %.300r where the model has %.300r" % (
            what, len(found), len(wanted), one, other))


class Model:
    def __init__(self) -> None:
        self.rows: list[Row] = []
        self.live: dict[str, Row] = {}
        self.put_ends: list[int] = []
        self.releases: dict[int, frozenset[str]] = {}  # by the end of each put under PREFIX: the lines of md5sum
        self.consumers: dict[str, int] = {}
        self.rules: dict[str, int] = {}
        self.erased_id = 0  # the last change whose history is erased

    def copy(self) -> "Model":
        other = Model()
        vars(other).update({name: copy.copy(value) for name, value in vars(self).items()})
        return other

    @property
    def head(self) -> int:
        return len(self.rows)

    def state(self, point: int, prefix: str = "") -> list[Row]:
        """Returns the keys at a point, in the order of a scan."""
        newest = self.live if point == self.head else {row.get("key"): row for row in self.rows[:point]}
        keys = (key for key, row in newest.items() if key and not row.get("delete") and key.startswith(prefix))
        return [newest[key] for key in sorted(keys)]

    def deletion(self, key: str) -> Change:
        return Change(key, None, change_of(self.live[key]).tags)

    def append(self, put: list[Row]) -> None:
        for row in put:
            check(row["id"] == self.head + 1, "change %d follows change %d" % (row["id"], self.head))
            self.rows.append(row)
            if row.get("delete"):
                del self.live[row["key"]]
            elif row.get("key"):
                self.live[row["key"]] = row
        self.put_ends.append(self.head)
        if put[0].get("key", "").startswith(PREFIX):
            self.releases[self.head] = frozenset(
                "%s  %s" % (hashlib.md5(row["data"]).hexdigest(), row["key"][len(PREFIX):])
                for row in self.state(self.head, PREFIX))

    def is_expiry(self, row: Row) -> bool:
        value = self.live.get(row.get("key", ""))
        if not value or change_of(row) != self.deletion(row["key"]):
            return False
        return 0 < change_of(value).ttl_s * 10**9 <= row["ts"] - value["ts"]

    def accept(self, rows: list[Row], puts: list[list[Change]]) -> None:
        """Appends the new rows of the log. They must be these puts, and any expiries that are due."""
        while rows:
            if self.is_expiry(rows[0]):
                count = sum(row["ts"] == rows[0]["ts"] and self.is_expiry(row) for row in rows)
            else:
                check(puts, "nobody wrote %.300r" % rows[0])
                count = len(puts[0])
                check_equal("the put at %d" % rows[0]["id"], sorted(map(change_of, rows[:count])), sorted(puts[0]))
                puts = puts[1:]
            self.append(rows[:count])
            rows = rows[count:]
        check(not puts, "%d acknowledged puts are missing after change %d" % (len(puts), self.head))

    def replay(self, later: "Model", until: int) -> None:
        """Appends the changes of a later model, as `load` does: without their writers."""
        for end in later.put_ends:
            if self.head < end <= until:
                self.append([{name: value for name, value in row.items() if name != "writer"}
                             for row in later.rows[self.head:end]])
