"""A model of the keys, and the requests of watches and of the past, without a library."""
import os
import time

import msgpack
from kit.harness import ask, ask_until, check, status, wait_for
from kit.nodes import cluster_and_leader, count_rows
from kit.retention import configure, segments

LARGE_SIZE, SEGMENT_VALUES = 1000000, 68  # the number of values that fills a segment


def request(node, verb, **fields):
    """Returns the first reply that is not a retryable error."""
    def final():
        reply = ask(node.places()["api"], verb, 30, **fields)
        return reply if reply is not None and not reply.get("retryable") else None
    return wait_for("a reply to " + verb, final, every=0.02)


def expect(node, verb, **fields):
    reply = request(node, verb, **fields)
    check(reply["verb"] != "failed", "%s %r: %r" % (verb, fields.keys(), reply))
    return reply


def try_put(node, body, **more):
    born = ask_until(node.places()["api"], "hello", "hello_is")["born"]
    return request(node, "put", txid=os.urandom(16), born=born, attempt=1, body=msgpack.packb(body), **more)


def set_settings(node, **settings):
    named = {"retention." + name: value for name, value in settings.items()}
    wait_for("the settings", lambda: (configure(node.places()["api"], named) or {}).get("verb") == "put_done")


def trim(node, keep=1):
    """Trims all but the last puts, and stops trimming. Returns the first id."""
    last = expect(node, "head", consistency="linearizable")["id"]
    set_settings(node, min_records=keep)
    wait_for("a trim", lambda: status(node).get("first_id", 0) > last - keep)
    set_settings(node, min_records=0)
    return expect(node, "settings")["first_id"]


class Model:
    """Writes changes and remembers them. A value of None deletes its key."""

    def __init__(self):
        self.changes, self.put_ends, self.times = [], [0], {}

    def put(self, node, values, tags=()):
        changes = [dict({"delete": True} if value is None else {"data": value}, tags=list(tags),
                        **({"key": key} if key else {})) for key, value in values]
        reply = try_put(node, {"changes": changes})
        check(reply.get("id") == len(self.changes) + 1, "put: %r" % reply)
        self.changes += values
        self.put_ends.append(reply["last_id"])
        self.times[reply["last_id"]] = reply["ts"]
        return reply["last_id"]

    def fill_segment(self, node):
        for _ in range(17):
            self.put(node, [("", bytes(1000000))] * 4)

    def state(self, point=None, prefix=""):
        state = dict(self.changes[:point])
        return {key: value for key, value in state.items() if key and value is not None and key.startswith(prefix)}

    def ids(self, matches):
        return [id for id, (key, _) in enumerate(self.changes, 1) if key and matches(key)]


class Watcher:
    def __init__(self, prefix, **options):
        self.prefix, self.options = prefix, options
        self.copy, self.position, self.id, self.resets, self.received, self.stale = {}, {}, None, 0, 0, False

    def step(self, node, **more):
        """Takes one page. Returns True if it was synced."""
        page = expect(node, "watch_keys", prefix=self.prefix, **self.position, **self.options, **more)
        if page["reset"]:
            self.copy, self.id = {}, None
            self.resets += 1
        for change in page["changes"]:
            self.received += 1
            self.copy.pop(change["key"], None)
            if not change.get("delete"):
                self.copy[change["key"]] = change["data"]
        self.position = {"cursor": page["cursor"]} if page["synced"] else {"resume": page["resume"]}
        if page["synced"]:
            check(self.id is None or page["id"] >= self.id, "the id fell from %r to %r" % (self.id, page["id"]))
            self.id, self.stale = page["id"], page["stale"]
        return page["synced"]

    def sync(self, node, least=0):
        deadline = time.monotonic() + 100
        while not self.step(node) or self.id < least:
            check(time.monotonic() < deadline, "the watch is not synced")
        return self.copy


def scan_at(node, **fields):
    """Returns the point and the state at it, or the error and None."""
    state, after = {}, ""
    while True:
        page = request(node, "scan_at", after=after, **fields)
        if page["verb"] == "failed":
            return page, None
        state.update((change["key"], change["data"]) for change in page["changes"])
        if page["at_end"]:
            return page["id"], state
        fields, after = dict(fields, id=page["id"], time=0), page["next"]


def history(node, key, **fields):
    rows, page = [], {"at_end": False, "next": 0}
    while not page["at_end"]:
        page = expect(node, "key_history", key=key, before=page["next"], **fields)
        rows += page["changes"]
    return rows


def list_ids(node, **fields):
    ids, page = [], {"at_end": False, "scanned_to": fields.pop("since", 0)}
    while not page["at_end"]:
        page = expect(node, "list", since=page["scanned_to"], headers_only=True, **fields)
        check(all(page.get(name) == fields.get(name) for name in ("key", "prefix")), "there is no echo")
        ids += [change["id"] for change in page["changes"]]
    return ids


def count_changes(node, **fields):
    count, part = 0, {"at_end": False, "scanned_to": 0}
    while not part["at_end"]:
        part = expect(node, "estimate", since=part["scanned_to"], **fields)
        count += part["count"]
    return count


def node_and_model(sandbox):
    return *cluster_and_leader(sandbox, 1), Model()


def rows_of_keys(node):
    return count_rows(node, "keys", "tombstones")


def purge(node, model):
    """Trims up to the last change, and waits until the sealed segments are deleted. Returns its id."""
    last = model.put(node, [("", b"end")])
    trim(node)
    wait_for("the deletion of segments", lambda: len(segments(node)) == 1)
    return last


def fill_prefix(node, model, prefix, thousands, value):
    for part in range(thousands):
        model.put(node, [("%s%03d.%d" % (prefix, number, part), value) for number in range(1000)])
    return len(model.changes)


def scan_values(node):
    """The rows of all keys, by key."""
    rows, page = {}, {"at_end": False, "next": ""}
    while not page["at_end"]:
        page = ask_until(node.places()["api"], "scan", "scan_is", after=page["next"], bytes=3 * LARGE_SIZE,
                         consistency="linearizable")
        check(sum(len(row["data"]) for row in page["changes"]) <= 3 * LARGE_SIZE, "a page is larger than requested")
        rows.update((row["key"], row) for row in page["changes"])
    return rows


def check_values(node, values):
    rows = scan_values(node)
    check({key: row["data"] for key, row in rows.items()} == values, "%s has other values" % node.name)
    for key in min(values), max(values):
        check(ask_until(node.places()["api"], "get", "get_is", key=key)["change"] == rows[key], "get differs from scan")
    return rows
