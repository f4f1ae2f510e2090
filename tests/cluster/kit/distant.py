"""Servers behind slow links, the memory of a node, and handshakes that never end."""
import json
import os
import socket
import struct
from typing import Any

from kit.files import read_text, write_file
from kit.harness import Cluster, Sandbox, probe_status, tool, wait_for
from kit.releases import start_with
from kit.slow_link import SlowLink

GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"CURVE".ljust(20, b"\0") + bytes(32)
LONG_COMMAND = 6


def voters_apart(sandbox: Sandbox, rtt_ms: int, **more: Any) -> tuple[Cluster, list[SlowLink]]:
    """Three voters with default settings and `rtt_ms` between any two. They are started, but not waited for."""
    links = [SlowLink(sandbox, rtt_ms=rtt_ms / 2, **more)]
    links += [SlowLink(sandbox, rtt_ms=rtt_ms / 2, seed=seed, beside=links[0], **more) for seed in (2, 3)]
    cluster = links[0].cluster([link.far_home for link in links], start=False)
    for node in cluster.nodes:
        node.start()
    return cluster, links


def start_replica(link: SlowLink, cluster: Cluster, contact: Any, programs: str = tool.BIN) -> Any:
    """Starts a node on the far side that joins as a replica."""
    node = tool.Node(cluster.base, "n%d" % (len(cluster.nodes) + 1))
    os.makedirs(node.dir)
    place = {name: "tcp://%s:%d" % (link.far, port) for name, port in (("peer", 7602), ("api", 7600), ("stream", 7601))}
    write_file(os.path.join(node.dir, "places.json"), json.dumps(dict(place, netns=link.space)))
    cluster.write_config(node, [], {"node": {"join": contact.places()["api"], "role": "replica"},
                                    "api": {"plain": "yes"}})
    cluster.nodes.append(node)
    start_with(programs, [node])
    return node


def wait_last_id(node: Any, last_id: int, seconds: float) -> None:
    wait_for("change %d on %s" % (last_id, node.name),
             lambda: probe_status(node, 20).get("last_id", 0) >= last_id, every=0.2, seconds=seconds)


def peak_mib(node: Any) -> dict[str, int]:
    """The highest resident size that each process of the node has had."""
    texts = {name: read_text("/proc/%d/status" % process["pid"]) for name, process in node.processes().items()}
    return {name: int(text.split("VmHWM:")[1].split()[0]) >> 10 for name, text in texts.items()}


def flood(endpoint: str, frame_bytes: int, count: int = 80) -> list[socket.socket]:
    """Opens connections that each send all but the last byte of a handshake command. The caller closes them."""
    host, port = endpoint.removeprefix("tcp://").rsplit(":", 1)
    data = GREETING + struct.pack(">BQ", LONG_COMMAND, frame_bytes) + bytes(frame_bytes - 1)
    connections = [socket.create_connection((host, int(port)), 20) for _ in range(count)]
    for connection in connections:
        try:
            connection.sendall(data)
        except ConnectionError:
            pass  # the node has ended it
    return connections
