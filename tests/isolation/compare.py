"""Compares two replies, apart from the fields that the manual lists as visible to all tenants."""
import re

import definitions
from kit.harness import check

HELD_EQUAL = {"Ids", "Trims", "The cluster"}  # rows of the manual that the test keeps equal, and therefore compares
ABSENT = "<absent>"
EARLIEST_TIME = re.compile(r"(?<=\(time )[\dT:.-]+Z")  # in the error for a point that is too early
FILTER, PROCESS_BITS = re.compile(r"(?<=~)\d+(?=~\d+~\d+$)"), 40  # in the id of a worker, the low bits are random


def masked_fields():
    """A field of the manual matches the end of a path such as list_is.changes.ts; * stands for one name."""
    rows = definitions.visible_fields()
    check(HELD_EQUAL <= set(rows), "docs/guarantees.md lacks the rows %s" % sorted(HELD_EQUAL - set(rows)))
    fields = [re.escape(field).replace(r"\*", r"[^.]+") for title in set(rows) - HELD_EQUAL for field in rows[title]]
    return re.compile(r"(^|\.)(%s)$" % "|".join(fields))


MASKED = masked_fields()


def without_identity(value, world):
    if isinstance(value, bytes):  # `resume` of a watch
        history = bytes.fromhex(world.hello["history"])[::-1]
        return value.replace(bytes.fromhex(world.hello["cluster"]), b"<cluster>").replace(history, b"<history>")
    for text, placeholder in world.identity.items() if isinstance(value, str) else ():
        value = value.replace(text, placeholder)
    if not isinstance(value, str):
        return value
    return EARLIEST_TIME.sub("<time>", FILTER.sub(lambda found: str(int(found[0]) >> PROCESS_BITS), value))


def is_masked(path, *pair):
    """A mask hides a single value, but not that a field exists."""
    return MASKED.search(path) and not any(value is ABSENT or isinstance(value, (dict, list)) for value in pair)


def differences(worlds, left, right, path=""):
    """Yields the path and both values of each difference."""
    if left == right:
        return
    if isinstance(left, dict) and isinstance(right, dict):
        if left.keys() != right.keys():
            left, right = ({without_identity(name, world): value for name, value in side.items()}
                           for side, world in zip((left, right), worlds))
        for name in {**left, **right}:
            yield from differences(worlds, left.get(name, ABSENT), right.get(name, ABSENT),
                                   path + "." + name if path else name)
    elif isinstance(left, list) and isinstance(right, list) and len(left) == len(right):
        for pair in zip(left, right):
            yield from differences(worlds, *pair, path)
    elif not is_masked(path, left, right):
        left, right = map(without_identity, (left, right), worlds)
        if left != right:
            yield path, left, right
