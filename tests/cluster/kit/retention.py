"""Trims the log, and sets rules for tags."""
import os

import msgpack
from kit.changes import must_put, write
from kit.harness import (PATIENCE_S, Failed, ask, ask_until, check, probe_status, put_map, put_until_done, status,
                         wait_for)


def configure(endpoint, settings):
    """Sets them; the answer."""
    return put_map(endpoint, settings, settings=True)


def settings_of(node):
    return ask_until(node.places()["api"], "settings", "settings_are")["settings"]


def put_large(endpoint, count, size=4000000):
    """Puts of four changes each, so that a segment (64 MiB) is soon full; the last one's answer."""
    born, done = ask_until(endpoint, "hello", "hello_is")["born"], None
    data = os.urandom(size // 4)
    for _ in range(count):
        body = msgpack.packb({"changes": [{"tags": ["big"], "data": data}] * 4}, use_bin_type=True)
        done = ask_until(endpoint, "put", "put_done", txid=os.urandom(16), born=born, attempt=1, body=body)
    return done


def first_ids(nodes):
    return [status(node)["first_id"] for node in nodes]


def wait_first_id(nodes, test, what, seconds=PATIENCE_S):
    """All nodes agree on a first id that passes; it."""
    def level():
        ids = set(first_ids(nodes))
        return ids.pop() if len(ids) == 1 and test(max(ids)) else None
    try:
        return wait_for(what, level, every=0.05, seconds=seconds)
    except Failed as failed:
        raise Failed("%s; first ids: %r" % (failed, first_ids(nodes))) from failed


def segments(node):
    return sorted(name for name in os.listdir(os.path.join(node.dir, "data", "log")) if name.endswith(".db"))


def check_below(node, first_id):
    """No ask that begins below the first kept change gets anything but the error, by name."""
    api = node.places()["api"]
    for fields in ({"since": 0}, {"since": first_id - 2}, {"since": 0, "tags": ["big"]}, {"since": 0, "limit": 1}):
        answer = ask(api, "list", **fields)
        check(answer["verb"] == "failed" and answer["error"] == "E_TRUNCATED" and answer["first_id"] == first_id and
              answer["remedy"], "%s, list %r: %r" % (node.name, fields, answer))
    answer = ask(api, "get", id=first_id - 1)
    check(answer["verb"] == "failed" and answer["error"] == "E_TRUNCATED", "get below the cut: %r" % answer)
    page = ask_until(api, "list", "list_is", since=first_id - 1, limit=2, bytes=1)
    check(page["changes"][0]["id"] == first_id and not page.get("at_start") and page["first_id"] == first_id,
          "the first page: %r" % {key: page[key] for key in page if key != "changes"})


def check_truncated(node, least):
    """As above, at the first id of this moment: a write that came in between may have moved the cut on."""
    ask_until(node.places()["api"], "list", "list_is", last=True, limit=1)  # who starts has a status before it is read
    for _ in range(5):
        first_id = status(node)["first_id"]
        check(first_id >= least, "%s: the first id went back: %d, %d" % (node.name, first_id, least))
        try:
            return check_below(node, first_id)
        except Failed:
            if status(node)["first_id"] == first_id:
                raise
    raise Failed("%s: the first id does not rest" % node.name)


def wait_kept(nodes):
    """All that these have applied is in their states, twice: a file that could go for it is gone."""
    def indexes():
        return [probe_status(node).get("processes", {}).get("storage", {}) for node in nodes]
    for _ in range(2):
        put_until_done(nodes[0].places()["api"], "one more")
        applied = [counters.get("applied_index")
                   for counters in wait_for("counters", lambda: all(indexes()) and indexes())]
        wait_for("states that are written", lambda: all(
            counters.get("written_index", 0) >= index for counters, index in zip(indexes(), applied)), every=0.05)


def set_rule(endpoint, tag, **says):
    """Sets what a rule says, or with nothing removes it; the answer."""
    return put_map(endpoint, dict({"tag": tag}, **says), rule=True)


def rules_of(node):
    """tag -> what the rule says, as applied on the node."""
    rows = ask_until(node.places()["api"], "rules", "rules_are")["rules"]
    return {row["tag"]: (row["keep_s"], row["changes_s"], row["bytes_s"]) for row in rows}


def over_quota(node):
    return status(node)["processes"]["api"]["puts_over_quota"]


def cut_log(node, keep):
    must_put(node.places()["api"], {"retention.min_records": keep}, settings=True)


def trim_past(node, position):
    cut_log(node, 10)
    return wait_first_id([node], lambda first: first > position + 1, "a trim past %d" % position)


def trim_with_noise(node, past):
    """Writes changes with the tag `noise` until the change `past` is trimmed. Returns the first retained id."""
    api = node.places()["api"]
    for _ in range(3):
        write(node, *[{"tags": ["noise"], "data": "x"}] * 10)
    check(configure(api, {"retention.min_records": 20})["verb"] == "put_done", "the retention is set")
    wait_for("a trim past %d" % past, lambda: status(node)["first_id"] > past + 1)
    check(configure(api, {"retention.min_records": 0})["verb"] == "put_done", "the retention is removed")
    return status(node)["first_id"]
