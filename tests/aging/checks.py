"""Compares the nodes, `sync` and the output of the offline tools with the model."""
import bisect
import json

from kit.credentials import Client
from kit.files import text_of
from kit.harness import PATIENCE_S, Failed, check, wait_for
from kit.sync import PREFIX
from model import Row, change_of, check_equal
from world import Node
from year import Year

TRUNCATED = ("E_TRUNCATED",)


def first_retained(year: Year) -> int:
    return 1 + bisect.bisect(range(1, year.model.head + 1), False, key=year.is_retained)


def first_id(year: Year, node: Node) -> int:
    first = max(1, year.world.ask(node, "settings").get("first_id", 1))
    check(first <= first_retained(year), "%s has trimmed change %d, which is too young" % (node.name, first - 1))
    return first


def wait_trimmed(year: Year) -> None:
    """The leader does not trim less than an eighth."""
    if year.world.day - year.loaded_day > year.plan.retention_days:
        due = first_retained(year)
        least = due - (year.model.head - due) // 7 - 1
        for node in year.world.running():
            wait_for("a trim up to %d" % least, lambda: first_id(year, node) >= least, every=0.1)


def wait_expired(year: Year) -> None:
    """Longer TTLs take 30 s of real time, whatever the clock shows. The model accepts those when they happen."""
    def have_expired() -> bool:
        year.expect()
        return not year.model.state(year.model.head, "ttl/1/")
    wait_for("keys to expire", have_expired, every=0.1)


def check_log(year: Year, node: Node) -> None:
    model = year.model
    while True:  # a trim may come between the two requests
        first = first_id(year, node)
        rows = year.read(node, "list", since=first - 1, until=model.head, accept=TRUNCATED)
        if rows is not None or first == first_id(year, node):
            return check_equal("the log of " + node.name, rows or [], model.rows[first - 1:])


def check_keys(year: Year, node: Node) -> None:
    while True:  # a key may expire meanwhile
        head, rows = year.model.head, year.read(node, "scan")
        year.expect()
        if head == year.model.head:
            return check_equal("the scan of " + node.name, rows, year.model.state(head))


def check_past(year: Year, node: Node) -> None:
    """A node may reject a point that it need not keep, but it must never return another state."""
    model, floor = year.model, max(year.past_floor, first_retained(year) - 1)
    kept = [end for end in model.put_ends if end >= floor]
    for point in (kept[0], year.random.choice(model.put_ends)):
        rows = year.read(node, "scan_at", id=point, accept=TRUNCATED if point < floor else ())
        if rows is not None:
            check_equal("the state of %s at %d" % (node.name, point), rows, model.state(point))


def check_tags(year: Year, node: Node) -> None:
    """A reader of a tag gets every change or E_TRUNCATED, and a condition sees the newest change of the tag."""
    tagged, first = [row for row in year.model.rows if len(row.get("tags", ())) == 2], first_retained(year)
    for tag in ["shop/0"] + [min(row["tags"]) for row in year.random.sample(tagged, 3)]:
        wanted = [row for row in tagged if tag in row["tags"]]
        for since in {0, first - 1}:
            rows = year.read(node, "list", since=since, tags=[tag], accept=TRUNCATED if since < first - 1 else ())
            if rows is not None:
                check_equal("tag %s after %d at %s" % (tag, since, node.name), rows,
                            [row for row in wanted if row["id"] > since])
        newest = wanted[-1]["id"] if wanted else 0
        if newest >= first or not year.plan.forgets_tags:
            body = {"expect": [{"tag": tag, "id": newest + 1}], "changes": [{"data": b"never"}]}
            reply = year.world.put(node, body, accept=("E_PRECONDITION",))[0]
            check(reply.get("current", 0) == newest, "the newest change of %s is %d: %r" % (tag, newest, reply))


def check_tables(year: Year, node: Node) -> None:
    consumers = [(row["name"], row["position"]) for row in year.world.ask(node, "consumers")["consumers"]
                 if row["name"] != "edge"]
    check_equal("the consumer table of " + node.name, sorted(consumers), sorted(year.model.consumers.items()))
    rules = [(row["tag"], row["keep_s"]) for row in year.world.ask(node, "rules")["rules"]]
    check_equal("the rule table of " + node.name, sorted(rules), sorted(year.model.rules.items()))


def check_certificates(year: Year, node: Node) -> None:
    def is_accepted(name: str) -> bool:
        client = Client(node.keyed, name)
        with client.socket:
            return client.ask("settings").get("error") != "E_DENIED"
    for name, last_day in list(year.certificates.items())[-6:]:
        is_valid = year.world.day < last_day
        wait_for("%s to %s %s" % (node.name, "accept" if is_valid else "deny", name),
                 lambda: is_accepted(name) == is_valid, every=0.2)


def check_sync(year: Year) -> None:
    """It must reach the current files, and have reloaded only whole versions, in their order."""
    world, model = year.world, year.model
    world.run("rollout", max(model.releases), "--consumers", "edge", "--expect", 1, "--wait", "%ds" % PATIENCE_S)
    world.target.wait_files({row["key"][len(PREFIX):]: row["data"] for row in model.state(model.head, PREFIX)})
    position = 0
    for number, lines in enumerate(text_of(world.path("shown")).split("\n\n")[:-1], 1):
        files = frozenset(lines.split("\n"))
        check(files in year.versions[position:], "reload %d of sync shows %s" % (
            number, "an old version" if files in year.versions else "part of a put"))
        position = year.versions.index(files, position)


def check_everything(year: Year) -> None:
    year.world.wait_healthy()
    year.expect()
    for node in year.world.nodes:
        for check_part in (check_log, check_keys, check_past, check_tags, check_tables, check_certificates):
            check_part(year, node)
    check_sync(year)


def check_dump(year: Year, what: str, text: str, needed: set[int], has_ids: bool = True) -> None:
    """Each line must be a change of the model, and the ids in `needed` must be among them. After a gap,
    hashes may be unknown, and so may ids if the outcomes in state.db are corrupt."""
    def fields(row: Row) -> tuple:
        return change_of(row), row["ts"], row.get("headers") or {}
    last, missing = 0, set(needed)
    for row in map(json.loads, text.splitlines()):
        row["data"] = row.get("data", "").encode()
        if "id" not in row:
            check(not has_ids, "%s has a change without an id: %.300r" % (what, row))
            missing -= {own["id"] for own in year.model.rows if own["ts"] == row["ts"] and fields(own) == fields(row)}
            continue
        if row["id"] > year.model.head and year.model.is_expiry(row):
            continue
        if not last < row["id"] <= year.model.head or fields(row) != fields(year.model.rows[row["id"] - 1]):
            raise Failed("%s has a wrong change after %d: %.400r" % (what, last, row))
        last = row["id"]
        check(row.get("hash") in (None, year.model.rows[last - 1]["hash"].hex()), "change %d has a wrong hash" % last)
        missing.discard(last)
    check(not missing, "%s lacks %d of %d intact changes: %s" % (what, len(missing), len(needed), sorted(missing)[:9]))
