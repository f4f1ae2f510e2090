"""The process that carries the IP packets of a SlowLink between two TUN devices. It exits when its stdin closes.

Settings and counters are in shared memory, as an array of doubles. It imports nothing of the kit, to start quickly.
"""
import collections
import mmap
import os
import random
import select
import sys
import time

RTT_MS, KBIT, LOSS, QUEUE_MS, UP_BYTES, DOWN_BYTES, OVERFLOW_BYTES = range(7)
SHARED_BYTES = 7 * 8
PACKET_BYTES = 1500
QUEUE_PACKETS_MIN = 10
BATCH_PACKETS = 64


def view(descriptor: int) -> "memoryview[float]":
    return memoryview(mmap.mmap(descriptor, SHARED_BYTES)).cast("d")


class Direction:
    """A router's queue, a wire of limited bandwidth, and the time of flight."""

    def __init__(self, source: int, target: int, shared: "memoryview[float]", counter: int, seed: int) -> None:
        self.source, self.target, self.shared, self.counter = source, target, shared, counter
        self.random = random.Random(2 * seed + counter)
        self.flying: collections.deque[tuple[float, bytes]] = collections.deque()
        self.busy_until = 0.0

    def admit(self, packet: bytes, now: float) -> None:
        self.shared[self.counter] += len(packet)
        rate = self.shared[KBIT] * 125
        begin = max(now, self.busy_until) if rate else now
        if rate and begin - now > max(self.shared[QUEUE_MS] / 1000, QUEUE_PACKETS_MIN * PACKET_BYTES / rate):
            self.shared[OVERFLOW_BYTES] += len(packet)
            return
        self.busy_until = begin + (len(packet) / rate if rate else 0)
        if self.random.random() >= self.shared[LOSS]:
            self.flying.append((self.busy_until + self.shared[RTT_MS] / 2000, packet))

    def receive(self, now: float) -> None:
        for _ in range(BATCH_PACKETS):
            try:
                packet = os.read(self.source, 65536)
            except BlockingIOError:
                return
            if packet[0] >> 4 == 4:  # IPv6 would only add the kernel's router solicitations to the counters
                self.admit(packet, now)

    def deliver(self, now: float) -> None:
        while self.flying and self.flying[0][0] <= now:
            os.write(self.target, self.flying.popleft()[1])


def relay(near: int, far: int, memory: int, seed: int) -> None:
    shared = view(memory)
    ways = [Direction(far, near, shared, UP_BYTES, seed), Direction(near, far, shared, DOWN_BYTES, seed)]
    poller = select.poll()
    for descriptor in (0, near, far):
        poller.register(descriptor, select.POLLIN)
    while True:
        due = [way.flying[0][0] for way in ways if way.flying]
        ready = dict(poller.poll(max(0.0, min(due) - time.monotonic()) * 1000 if due else None))
        if 0 in ready:
            return
        now = time.monotonic()
        for way in ways:
            if way.source in ready:
                way.receive(now)
            way.deliver(now)


if __name__ == "__main__":
    relay(*map(int, sys.argv[1:]))
