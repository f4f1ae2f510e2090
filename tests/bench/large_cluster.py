"""The nodes of large.py and their clients. The directory has the data of node n1 in n1/, and the number of its keys in
the file `filled`. Other nodes exist only during a run."""
import argparse
import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from table import harness
from kit.commands import execute

tool = harness.tool
JOB_S = 3600  # no job may take longer
DEFAULTS = {"min_records": 0, "max_bytes": 0, "peer_records": 1000000}


def wait_for(what: str, holds: Callable[[], Any]) -> None:
    harness.wait_for(what, holds, every=0.2, seconds=JOB_S)


def sizes_of(paths: Iterator[Path]) -> dict[Path, int]:
    """Leaves out the files that are deleted meanwhile."""
    sizes = {}
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            sizes[path] = path.stat().st_size
    return sizes


class Node(tool.Node):
    def __init__(self, base: Path, name: str, **settings: str) -> None:
        super().__init__(str(base), name)
        self.data, self.config, self.log = (str(base / name) + suffix for suffix in ("", ".conf", ".log"))
        self.api, self.stream, self.peer = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(3))
        own = "".join('    %s = "%s"\n' % pair for pair in dict(settings, name=name, data=self.data).items())
        Path(self.config).write_text(f'node\n{own}consensus\n    listen = "{self.peer}"\n'
                                     f'api\n    listen = "{self.api}"\n    stream = "{self.stream}"\n')

    def places(self) -> dict[str, str]:
        return {"api": self.api, "stream": self.stream, "peer": self.peer}

    def pids(self) -> dict[str, int]:
        return {name: process["pid"] for name, process in self.processes().items()}

    def is_ready(self) -> bool:
        harness.check(self.launched.poll() is None, f"{self.name} has exited; see {self.log}")
        return bool(harness.probe_status(self).get("ready"))

    def is_outside(self) -> bool:
        return "copied or restored" in harness.probe_status(self).get("waits_for", "")

    def start_and_wait(self) -> None:
        self.launch()
        wait_for(f"{self.name} to be ready", self.is_ready)

    def counters(self) -> dict[str, int]:
        """Returns the counters of the storage process. A busy node can leave them out of its status."""
        counters: dict[str, int] = {}

        def has_replied() -> bool:
            counters.update(harness.probe_status(self, 5).get("processes", {}).get("storage", {}))
            return "segments" in counters
        wait_for(f"the counters of {self.name}", has_replied)
        return counters

    def counter(self, name: str) -> int:
        return self.counters()[name]

    def count_events(self, event: str) -> int:
        return int(harness.log_of(self).count(f"event={event} "))

    def file_sizes(self, pattern: str) -> dict[Path, int]:
        """A node that has installed a snapshot has its files in a subdirectory."""
        data = Path(self.data)
        return sizes_of(data.glob(pattern)) | sizes_of(data.glob("generation-*/" + pattern))

    def bytes_of(self, pattern: str) -> int:
        return sum(self.file_sizes(pattern).values())

    def unlinked_files(self) -> dict[Path, str]:
        """Returns the former name of each unlinked file that the node has open, by its path in /proc."""
        found = {}
        for pid in self.pids().values():
            for link in Path(f"/proc/{pid}/fd").glob("*"):
                with contextlib.suppress(FileNotFoundError):
                    name = os.readlink(link)
                    if name.endswith(" (deleted)") and not name.startswith("/memfd:") and link.is_file():
                        found[link] = name.removesuffix(" (deleted)")
        return found

    def all_files(self) -> dict[Path, str]:
        """Returns the names of the files in the data directory and of the unlinked ones, by a path to open."""
        paths = (Path(parent, name) for parent, _, names in os.walk(self.data) for name in names)
        return {path: str(path) for path in paths} | self.unlinked_files()

    def disk_bytes(self) -> int:
        blocks = {}  # by inode, because a snapshot has hard links to the log
        for path in self.all_files():
            with contextlib.suppress(FileNotFoundError):
                facts = path.stat()
                blocks[facts.st_ino] = facts.st_blocks
        return 512 * sum(blocks.values())

    def wait_written(self) -> None:
        applied = self.counter("applied_index")
        wait_for(f"{self.name} to write state.db", lambda: self.counter("written_index") >= applied)


class Cluster:
    def __init__(self, flags: argparse.Namespace, base: Path) -> None:
        self.flags, self.base, self.keys = flags, base, int(flags.keys)
        self.first = Node(base, "n1")
        self.nodes = [self.first]
        self.clients: list[subprocess.Popen[str]] = []

    def open(self) -> None:
        """Starts n1, and undoes what an earlier run has left: its ports and its settings."""
        self.first.launch()
        wait_for("n1 to start", lambda: self.first.is_ready() or self.first.is_outside())
        if not self.first.is_ready():
            self.continue_from_copy()
        self.run("member", "set", "n1", "peer=" + self.first.peer, "api=" + self.first.api)
        self.set_retention(**DEFAULTS)

    def continue_from_copy(self) -> None:
        """A node does not vote on a copy of its data directory until it is forced to."""
        print("n1 is not a voter, as in a copied directory; running `node force-new-cluster`", flush=True)
        self.first.stop()
        execute(os.path.join(tool.BIN, "changeagent"), "node", "force-new-cluster", "--data", self.first.data, "--yes",
                code=0)
        self.first.start_and_wait()

    def close(self) -> None:
        for client in self.clients:
            client.kill()
            client.wait()
        try:
            if self.flags.dir:
                self.remove_others()
        finally:
            for node in self.nodes:
                node.stop(seconds=120)

    def endpoints(self) -> str:
        return ",".join(node.api for node in self.nodes if node is self.first or node.launched and node.is_up())

    def spawn(self, argv: list[str], **streams: Any) -> "subprocess.Popen[str]":
        self.clients.append(subprocess.Popen(argv, text=True, **streams))
        return self.clients[-1]

    def run(self, *words: str) -> str:
        argv = [os.path.join(tool.BIN, "changeagent"), *words, "--endpoints", self.endpoints()]
        client = self.spawn(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        output, errors = client.communicate(timeout=JOB_S)
        harness.check(client.returncode == 0, f"`{' '.join(words)}` exited with {client.returncode}: {errors[-400:]}")
        return output

    def set_retention(self, **settings: int) -> None:
        self.run("cluster", "config", "set", *("retention.%s=%d" % pair for pair in settings.items()))

    @contextlib.contextmanager
    def retention(self, **settings: int) -> Iterator[None]:
        self.set_retention(**settings)
        try:
            yield
        finally:
            self.set_retention(**{name: DEFAULTS[name] for name in settings})

    def add_replica(self) -> Node:
        """Returns a node that joins when it is started."""
        node = Node(self.base, f"n{len(self.nodes) + 1}", join=self.first.api, role="replica")
        shutil.rmtree(node.data, ignore_errors=True)
        Path(node.log).write_text("")
        self.nodes.append(node)
        return node

    def remove_others(self) -> None:
        while len(self.nodes) > 1:
            node = self.nodes[-1]
            self.run("member", "remove", node.name)
            node.kill()
            shutil.rmtree(self.nodes.pop().data)


class Load:
    """A run of large_load.c."""

    def __init__(self, cluster: Cluster, mode: str, keys: range | None = None, batch: int = 1, outstanding: int = 1,
                 rate: int = 0, seconds: int = JOB_S) -> None:
        keys = keys or range(cluster.keys)
        numbers = keys.start, keys.stop, batch, outstanding, rate, seconds
        self.process = cluster.spawn([cluster.flags.load, cluster.endpoints(), mode, cluster.flags.order,
                                      *map(str, numbers)], stdout=subprocess.PIPE)
        assert self.process.stdout
        self.output = self.process.stdout
        harness.check(self.output.readline() == "started\n", "large_load did not start")

    def is_running(self) -> bool:
        return self.process.poll() is None

    def wait(self) -> dict[str, Any]:
        line = self.output.readline()
        harness.check(self.process.wait() == 0, f"large_load exited with {self.process.returncode}")
        return dict(json.loads(line))

    def stop(self) -> dict[str, Any]:
        self.process.terminate()
        return self.wait()
