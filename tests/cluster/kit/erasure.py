"""Writes recognizable values, erases the history, and searches files for what must be gone."""
import contextlib
import os
import pathlib
import re
import unittest.mock
from typing import Any, Optional

from kit.commands import check_exit
from kit.files import files_in, read_bytes
from kit.harness import LOAD, PATIENCE_S, Sandbox, check, preloadable, wait_for, wait_leader
from kit.keys import scan_values, try_put
from kit.members import members
from kit.nodes import wait_level

SIZES = 40, 2000, 300000  # inside a page of state.db, only in the log, and on many pages
SHIM = preloadable(os.path.join(os.path.dirname(os.path.dirname(LOAD)), "rigs", "shim.so"))
MARK = re.compile(rb"<mark\d{6}>")


def marks_in(directory: str) -> dict[bytes, str]:
    """Returns each mark in the files below the directory, with one file that has it."""
    found: dict[bytes, str] = {}
    for path in filter(os.path.isfile, files_in(directory)):
        with contextlib.suppress(FileNotFoundError):
            found.update(dict.fromkeys(MARK.findall(read_bytes(path)), path))
    return found


class Values:
    """Each value repeats a mark of its own, so that a part of it is found too."""

    def __init__(self) -> None:
        self.count = 0
        self.current: dict[str, bytes] = {}

    def new(self, size: int) -> bytes:
        self.count += 1
        return (b"<mark%06d>" % self.count).ljust(min(size // 3, 500), b".") * max(3, size // 500)

    def put(self, node: Any, sizes: dict[str, Optional[int]], is_private: bool = False) -> int:
        """Writes one put, and returns its last id. None deletes a key, and "" is a change without a key."""
        changes: list[dict[str, Any]] = []
        for key, size in sizes.items():
            if size is None:
                self.current.pop(key, None)
                changes.append({"key": key, "delete": True})
                continue
            data = self.new(size)
            headers = {"note": data[:40].decode()} | ({"changeagent-private": "true"} if is_private else {})
            changes.append({"data": data, "headers": headers} | ({"key": key} if key else {}))
            if key:
                self.current[key] = data
        reply = try_put(node, {"changes": changes})
        check(reply["verb"] == "put_done", f"the put failed: {reply}")
        return int(reply["last_id"])

    def put_in_vain(self, node: Any, size: int) -> None:
        """A put whose condition fails is in the log too."""
        reply = try_put(node, {"expect": [{"tag": "none", "id": 1}], "changes": [{"data": self.new(size)}]})
        check(reply.get("error") == "E_PRECONDITION", f"the condition did not fail: {reply}")

    def fill(self, node: Any) -> "Values":
        """Leaves current, replaced, deleted, keyless and failed values of each size."""
        for size in SIZES:
            self.put(node, {f"app/replaced{size}": size, f"app/deleted{size}": size, f"app/kept{size}": size, "": size})
            self.put(node, {f"app/replaced{size}": size})
            self.put(node, {f"app/deleted{size}": None})
            self.put_in_vain(node, size)
        return self

    def old_in(self, directory: str) -> dict[bytes, str]:
        kept = {value[:value.index(b">") + 1] for value in self.current.values()}
        return {mark: path for mark, path in marks_in(directory).items() if mark not in kept}

    def check_gone(self, directory: str) -> None:
        found = self.old_in(directory)
        check(not found, f"{len(found)} old values are in {sorted(set(found.values()))}")

    def check_current(self, node: Any) -> None:
        found = {key: row["data"] for key, row in scan_values(node).items() if key.startswith("app/")}
        check(found == self.current, f"{node.name} has other values")

    def check_erased(self, *nodes: Any) -> None:
        for node in nodes:
            self.check_gone(node.dir)
        for node in nodes:
            self.check_current(node)


def leader_first(nodes: list[Any]) -> list[Any]:
    leader = wait_leader([wait_level(node) for node in nodes])
    return sorted(nodes, key=lambda node: node is not leader)


def start_filled(sandbox: Sandbox, count: int) -> tuple[list[Any], Values]:
    """Returns the nodes, with the leader first. Each of them has old values."""
    nodes = leader_first(sandbox.cluster(count).nodes)
    values = Values().fill(nodes[0])
    wait_for("old values on each node", lambda: all(values.old_in(node.data) for node in nodes), every=0.1)
    return nodes, values


def erase(node: Any, *flags: str, code: int = 0, wait_s: int = PATIENCE_S) -> str:
    return str(check_exit(node, "cluster", "erase-history", "--yes", "--wait", f"{wait_s}s", *flags, code=code))


def order(node: Any) -> int:
    """Orders an erasure without waiting for it, and returns its log time."""
    reply = try_put(node, {}, erase=True)
    check(reply["verb"] == "put_done", f"the erasure was refused: {reply}")
    return int(reply["ts"])


def finished(node: Any, ts: int) -> set[str]:
    """Returns the peer addresses of the members that have finished."""
    return {row["peer"] for row in members(node) if row.get("erased_ts", 0) >= ts}


def wait_finished(nodes: list[Any], ts: int) -> None:
    peers = {node.places()["peer"] for node in nodes}
    wait_for("the end of the erasure", lambda: peers <= finished(nodes[0], ts), every=0.25)


def oldest_segment(node: Any) -> pathlib.Path:
    return min(pathlib.Path(node.data, "log").glob("*.db"))


def start_with_faults(node: Any, **faults: str) -> None:
    """tests/rigs/shim.c describes the faults."""
    with unittest.mock.patch.dict(os.environ, LD_PRELOAD=SHIM, **faults):
        node.start()
