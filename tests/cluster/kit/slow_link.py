"""A network namespace behind a link with delay, limited bandwidth and loss. The kernel's own TCP runs over it.

The test runs on the near side. It reaches the far side only over the link, and the far side reaches nothing else.

    link = SlowLink(sandbox, rtt_ms=600, kbit=1000, loss=0.01)   # raises Skipped without root
    node = link.near_cluster(1).nodes[0]                          # or listen on link.near yourself
    before = link.counters()
    subprocess.run(link.command(CHANGEAGENT, "status", "--endpoints", node.places()["api"]))
    sent, received = link.counters() - before                     # bytes of the far side, with TCP/IP headers
    link.set(kbit=200)                                            # loss=1 is a silent outage
    link.cut_connections()

For a node on the far side, pass `link.far_home` to Cluster.make(). `SlowLink(sandbox, beside=link)` adds another far
side with the same near address; packets between two far sides cross both links. The sandbox closes everything.
"""
import fcntl
import os
import struct
import subprocess
import sys
from typing import Any, NamedTuple

from kit import slow_link_relay as relay
from kit.harness import Cluster, Failed, Sandbox, Skipped
from kit.network import CLIENTS, HUB_HOST, Network, ip

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
SETTINGS = {"rtt_ms": relay.RTT_MS, "kbit": relay.KBIT, "loss": relay.LOSS, "queue_ms": relay.QUEUE_MS}


class Counters(NamedTuple):
    """Bytes of IP packets that were sent into the link, including those that it dropped."""

    up: int  # from the far side
    down: int  # to the far side

    def __sub__(self, earlier: "Counters") -> "Counters":
        return Counters(self.up - earlier.up, self.down - earlier.down)

    @property
    def total(self) -> int:
        return self.up + self.down


def open_tun(space: str, name: str) -> int:
    """Creates the device `name` in a namespace. It exists for as long as the returned descriptor is open."""
    descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    made = fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", b"ca%dt%%d" % os.getpid(), IFF_TUN | IFF_NO_PI))
    ip("link", "set", made[:16].rstrip(b"\0").decode(), "netns", space, "name", name, "txqueuelen", "10000", "up")
    return descriptor


class Sites(Network):
    """The router, and the far sides that links add to it."""

    def __init__(self) -> None:
        super().__init__(0)
        self.relays: list[subprocess.Popen[bytes]] = []

    def probe(self) -> None:
        os.close(os.open("/dev/net/tun", os.O_RDWR))

    def add_site(self, memory: int, seed: int) -> str:
        name, router = "n%d" % (len(self.names) + 1), "%s.%d" % (self.net, HUB_HOST)
        self.names.append(name)
        space = self.space(name)
        self.add_space(space)
        ends = (open_tun(self.hub, name), open_tun(space, "eth0"))
        ip("-n", self.hub, "address", "add", router, "peer", self.address(name), "dev", name)
        ip("-n", space, "address", "add", self.address(name), "peer", router, "dev", "eth0")
        ip("-n", space, "route", "add", "default", "via", router)
        self.relays.append(subprocess.Popen([sys.executable, "-IS", relay.__file__, *map(str, (*ends, memory, seed))],
                                            stdin=subprocess.PIPE, pass_fds=(*ends, memory)))
        for end in ends:
            os.close(end)
        return name

    def close(self) -> None:
        for process in self.relays:
            process.kill()
            process.communicate()
        self.relays = []
        super().close()


class SlowLink:
    """`kbit` is per second and direction, and 0 is unlimited. `loss` is the share of packets lost in each direction.
    The router drops a packet that would wait for longer than `queue_ms`, but always has room for ten."""

    def __init__(self, sandbox: Sandbox, rtt_ms: float = 0, kbit: float = 0, loss: float = 0, queue_ms: float = 300,
                 seed: int = 1, beside: "SlowLink | None" = None) -> None:
        self.sandbox = sandbox
        self.sites: Sites = beside.sites if beside else Sites()
        if beside is None:
            sandbox.networks.append(self.sites)
            self.sites.open()
        memory = os.memfd_create("slow-link")
        try:
            os.ftruncate(memory, relay.SHARED_BYTES)
            self.shared = relay.view(memory)
            self.set(rtt_ms=rtt_ms, kbit=kbit, loss=loss, queue_ms=queue_ms)
            name = self.sites.add_site(memory, seed)
        except (Failed, OSError) as failed:
            raise Skipped("no TUN devices here: %s" % failed) from failed
        finally:
            os.close(memory)
        self.space: str = self.sites.space(name)
        self.near: str = self.sites.address(CLIENTS)
        self.far: str = self.sites.address(name)
        self.near_home = {"host": self.near}
        self.far_home = {"host": self.far, "netns": self.space}

    def set(self, **settings: float) -> None:
        """Changes rtt_ms, kbit, loss or queue_ms for the packets that follow."""
        for name, value in settings.items():
            self.shared[SETTINGS[name]] = float(value)

    def counters(self) -> Counters:
        return Counters(int(self.shared[relay.UP_BYTES]), int(self.shared[relay.DOWN_BYTES]))

    def overflow(self) -> int:
        """The part of the counters that found the router's queue full, and so never used the link."""
        return int(self.shared[relay.OVERFLOW_BYTES])

    def command(self, *argv: str) -> list[str]:
        """The command line that runs `argv` on the far side, with the same pid."""
        return ["ip", "netns", "exec", self.space, *argv]

    def cut_connections(self) -> None:
        """Aborts all TCP connections over the link. The far side notices immediately, the near side by a reset."""
        subprocess.run(self.command("ss", "--kill", "--tcp", "state", "connected",
                                    "dst %s.0/24 and not dst %s" % (self.sites.net, self.far)),
                       stdout=subprocess.DEVNULL, check=True)

    def cluster(self, homes: list[dict[str, str]], extra: dict[str, dict[str, Any]] | None = None,
                start: bool = True) -> Cluster:
        """A cluster without credentials, with one node at each of `homes`."""
        cluster = Cluster(os.path.join(self.sandbox.dir, "c%d" % len(self.sandbox.clusters)))
        os.makedirs(cluster.base)
        self.sandbox.clusters.append(cluster)
        extra = extra or {}
        cluster.make(len(homes), {**extra, "api": {"plain": "yes", **extra.get("api", {})}}, homes)
        if start:
            cluster.up()
        return cluster

    def near_cluster(self, count: int = 1, extra: dict[str, dict[str, Any]] | None = None) -> Cluster:
        return self.cluster([self.near_home] * count, extra)
