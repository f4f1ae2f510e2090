#!/usr/bin/python3
"""vectors.py: replays vectors.json with the Python library. It needs no node."""
import hashlib
import json
import os
import struct
import sys

import msgpack

sys.dont_write_bytecode = True
HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.insert(0, os.environ.get("CHANGEAGENT_PYTHON", os.path.join(HERE, "..", "..", "client", "python")))
from changeagent import Change, Expect, _codec, _filter, _rules  # noqa: E402


def check(condition, about):
    if not condition:
        sys.exit("vectors.py: %s" % (about,))


def to_change(fields):
    given = {name: value for name, value in fields.items() if name not in ("id", "ts", "hash", "data")}
    change = Change(bytes.fromhex(fields.get("data", "")), **given)
    change.id, change.ts = fields.get("id", 0), int(fields.get("ts", 0))
    return change


def change_hash(before, change):
    """As docs/internals/protocol.md defines it. The library computes no hashes."""
    def sized(data):
        return struct.pack("<Q", len(data)) + data
    kind = 0 if change.key is None else 2 if change.delete else 1
    headers = msgpack.packb(dict(change.headers)) if change.headers else b""
    tags = list(dict.fromkeys(change.tags))
    whole = (before, struct.pack("<QQQQ", change.id, change.ts, change.type, kind), sized((change.key or "").encode()),
             struct.pack("<Q", len(tags)), *(sized(tag.encode()) for tag in tags), sized(headers),
             sized(change.ctype.encode()), sized(change.data))
    return hashlib.blake2b(b"".join(whole), digest_size=32).digest()


def replay(transcript):
    rules = _rules.Rules(transcript["topics"], transcript["position"], 1000)
    calls = {"silent": rules.is_silent}
    for name, arguments, result, state, position in transcript["steps"]:
        found = calls.get(name, getattr(rules, name, None))(*arguments)
        yield (found, rules.state, rules.position) == (result, state, position)


def main():
    with open(os.path.join(HERE, "vectors.json"), encoding="utf-8") as file:
        vectors = json.load(file)
    for vector in vectors["bodies"]:
        expect = [Expect(**one) for one in vector.get("expect", [])]
        changes = [to_change(change) for change in vector["changes"]]
        check(_codec.encode_body(changes, expect, vector.get("deadline", False)).hex() == vector["body"], vector)
    for vector in vectors["cursors"]:
        cursor = _codec.cursor_parse(vector["text"])
        check((cursor.id if cursor else None) == vector.get("id"), vector)
        check(cursor is None or _codec.cursor_print(cursor) == vector["text"], vector)
    before = bytes(32)
    for vector in vectors["hashes"]:
        before = change_hash(before, to_change(vector))
        check(before.hex() == vector["hash"], vector)
    for vector in vectors["follows"]:
        terms = [vector.get(name, ()) for name in ("tags", "all_tags", "no_tags")]
        check(_filter.encode(*terms, vector.get("key", ""), vector.get("prefix", "")).hex() == vector["record"], vector)
    for vector in vectors["grown"]:
        earlier, record = bytes.fromhex(vector["earlier"]), bytes.fromhex(vector["record"])
        check(_filter.has_grown(earlier, record) == vector["has_grown"], vector)
    for number, transcript in enumerate(vectors["transcripts"], 1):
        for step, good in enumerate(replay(transcript), 1):
            check(good, "transcript %d, step %d" % (number, step))


if __name__ == "__main__":
    main()
