"""The nodes that a client knows: those that the program named, and those that other nodes name in a hello. Pure."""
from __future__ import annotations

import re
from typing import Any, Iterable, List

UNKNOWN, ANSWERS, FOREIGN = "unknown", "answers", "foreign"
NODES_MAX = 64
ENDPOINT = re.compile(r"(tcp://(\[[:.%\w]+\]|\w[\w.%;*-]*):([0-9]{1,5}))|(ipc://\S{1,107})", re.ASCII)
HOST_NAME = re.compile(r"tcp://(?![0-9.]+:|\[)")


class Node:
    """An endpoint. It is used after it has replied to a hello, until it leaves a request without reply."""

    __slots__ = ("endpoint", "state", "hello_due_ms", "hello_ms", "up", "stream", "denials", "knows_batch")

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.state, self.hello_due_ms, self.up = UNKNOWN, 0, False
        self.hello_ms = 0  # when the last hello was sent
        self.stream = ""
        self.denials = 0  # of its hellos in a row
        self.knows_batch = False


def is_endpoint(text: Any) -> bool:
    match = ENDPOINT.fullmatch(text) if isinstance(text, str) else None
    return match is not None and (not match.group(3) or 0 < int(match.group(3)) < 65536)


def add_nodes(nodes: List[Node], endpoints: Iterable[Any]) -> None:
    """Those that are not known yet, while there is room."""
    for endpoint in endpoints:
        if is_endpoint(endpoint) and len(nodes) < NODES_MAX and all(node.endpoint != endpoint for node in nodes):
            nodes.append(Node(endpoint))


def describe_unreachable(nodes: Iterable[Node]) -> str:
    """The end of an error message."""
    return "".join("; %s: %s" % (node.endpoint, "another cluster" if node.state == FOREIGN else "no connection")
                   for node in nodes if not node.up or node.state == FOREIGN)


def resolve_stream(stream: str, endpoint: str) -> str:
    """A stream on all addresses of its host is at the one that we are connected to."""
    host, _, port = stream.rpartition(":")
    if host not in ("tcp://*", "tcp://0.0.0.0", "tcp://[::]"):
        return stream
    own = endpoint.rpartition(":")[0] if endpoint.startswith("tcp://") else "tcp://127.0.0.1"
    return "%s:%s" % (own, port)
