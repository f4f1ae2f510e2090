"""The network namespace of fleet.py, and what it measures from outside: bytes, CPU time and memory."""
import contextlib
import ctypes
import os
import re
import resource
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from table import harness
from kit.commands import execute

LIBC, CLONE_NEWNET = ctypes.CDLL(None), 0x40000000
PROCESSORS = len(os.sched_getaffinity(0))
UNLIMITED = "rate 1000gbit burst 1g cburst 1g quantum 200000"  # never reached, so the class only counts
Pids = dict[str, list[int]]  # by kind of process


class Usage(NamedTuple):
    seconds: float
    sent: int  # bytes from the servers to their clients
    cpu_s: dict[str, float]

    def describe_cpu(self) -> str:
        return "CPU seconds: " + ", ".join("%s %.2f" % pair for pair in self.cpu_s.items() if pair[1] >= 0.005)


def enter_namespace() -> None:
    """Moves this thread into a new network namespace, whose loopback has the packet size of Ethernet."""
    harness.check(LIBC.unshare(CLONE_NEWNET) == 0, "cannot create a network namespace; run this as root")
    execute("ip", "link", "set", "lo", "up", "mtu", "1500", code=0)
    Path("/proc/sys/net/core/somaxconn").write_text("65535")
    tc("qdisc add dev lo root handle 1: htb direct_qlen 100000")
    tc("class add dev lo parent 1: classid 1:1 htb " + UNLIMITED)
    tc("qdisc add dev lo parent 1:1 pfifo limit 100000")


def tc(words: str) -> str:
    return execute("tc", *words.split(), code=0).stdout


@contextlib.contextmanager
def link(gbit: int) -> Iterator[None]:
    """All bytes that are counted share this rate; 0 is unlimited. The queue is so long that it drops nothing."""
    change = "class change dev lo parent 1: classid 1:1 htb "
    tc(change + ("rate %dgbit burst 1m cburst 1m quantum 200000" % gbit if gbit else UNLIMITED))
    try:
        yield
    finally:
        tc(change + UNLIMITED)


def count_bytes_from(ports: Iterable[int]) -> None:
    for port in ports:
        tc("filter add dev lo parent 1: protocol ip u32 match ip sport %d 0xffff flowid 1:1" % port)


def bytes_sent() -> int:
    """Includes the Ethernet, IP and TCP headers of each segment, acknowledgements, and retransmissions."""
    return int(re.findall(r"Sent (\d+) bytes", tc("-s class show dev lo"))[0])


def process_cpu_s(pid: int) -> float:
    clock = ctypes.c_int()
    harness.check(LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)) == 0, "process %d has exited" % pid)
    return time.clock_gettime(clock.value)


def cpu_seconds(pids: Pids) -> Counter[str]:
    """The programs that have exited, such as `publish` and `ab`, count as commands."""
    used: Counter[str] = Counter({kind: sum(map(process_cpu_s, group)) for kind, group in pids.items()})
    used["commands"] = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    return used


def peak_mb(pids: Iterable[int]) -> float:
    """The sum of the peaks, which is at least the peak of the sum. Shared libraries count once for each process."""
    return sum(int(re.findall(r"VmHWM:\s*(\d+)", Path("/proc/%d/status" % pid).read_text())[0])
               for pid in pids) * 1024 / 1e6


def proportional_mb(pids: Iterable[int]) -> float:
    """The current memory of these processes. A page that several share is divided among them."""
    return sum(int(re.findall(r"Pss:\s*(\d+)", Path("/proc/%d/smaps_rollup" % pid).read_text())[0])
               for pid in pids) * 1024 / 1e6


def count_connections(endpoints: Iterable[str]) -> int:
    ports = " or ".join("sport = :" + endpoint.rsplit(":", 1)[1] for endpoint in endpoints)
    return len(execute("ss", "-Htn", "state", "established", ports, code=0).stdout.splitlines())


class Meter:
    """Measures from its creation on. A process that starts later counts from its start."""

    def __init__(self, pids: Pids) -> None:
        self.sent, self.cpu_s, self.begin = bytes_sent(), cpu_seconds(pids), time.monotonic()

    def read(self, pids: Pids) -> Usage:
        return Usage(time.monotonic() - self.begin, bytes_sent() - self.sent, dict(cpu_seconds(pids) - self.cpu_s))
