"""The DEALER socket to one node. This module also detects reconnects, and interprets failed handshakes."""
from __future__ import annotations

import operator
import sys
from typing import Callable, List, NamedTuple, Optional

import zmq
import zmq.backend

from ._context import Context
from ._credentials import Keys

# These are plain integers, because operations on enums take longer than sending a message.
NOBLOCK, POLLIN, POLLOUT = int(zmq.NOBLOCK), int(zmq.POLLIN), int(zmq.POLLOUT)
CONNECTED, SUCCEEDED = int(zmq.EVENT_CONNECTED), int(zmq.EVENT_HANDSHAKE_SUCCEEDED)
FAILED = int(zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
             | zmq.EVENT_HANDSHAKE_FAILED_AUTH)

# Short TCP timeouts detect a host that has vanished. Such a host sends no reset, and with the defaults TCP would wait
# for minutes.
CONNECT_MS, ACKNOWLEDGE_MS, KEEPALIVE_IDLE_S, KEEPALIVE_INTERVAL_S = 3000, 5000, 30, 5
SLOW_ACKNOWLEDGE_MS = 30000

# These call getsockopt, because the equivalent socket attributes are slower and untyped.
events_of: Callable[[zmq.Socket[bytes]], int] = operator.methodcaller("getsockopt", zmq.EVENTS)
fd_of: Callable[[zmq.Socket[bytes]], int] = operator.methodcaller("getsockopt", zmq.FD)

# Calls the backend directly. zmq.Socket.send checks optional arguments that we do not use, and those checks take as
# long as the send itself.
send_frame: Callable[[zmq.Socket[bytes], bytes, int], object] = zmq.backend.Socket.send


class Events(NamedTuple):
    """The event loop of a client. `watch` adds a descriptor, and `unwatch` removes it if it is there. `ready` is
    called when there may be work."""

    ready: Callable[[], None]
    watch: Callable[[int, Callable[[], None]], None]
    unwatch: Callable[[int], object]


class Target(NamedTuple):
    """Where a socket connects."""

    endpoint: str        # empty while the host name of the node has no address
    server: bytes = b""  # the public key that the node is expected to have
    ipv6: bool = False   # resolve a host name to IPv6; libzmq tries only one address of a name
    is_slow: bool = False  # whether the link to the node is slow

    def connect(self, socket: zmq.Socket[bytes], keys: Optional[Keys]) -> None:
        if not self.endpoint:
            return
        socket.reconnect_ivl, socket.reconnect_ivl_max = 50, 1000
        socket.connect_timeout, socket.tcp_maxrt = CONNECT_MS, SLOW_ACKNOWLEDGE_MS if self.is_slow else ACKNOWLEDGE_MS
        socket.tcp_keepalive, socket.tcp_keepalive_idle = 1, KEEPALIVE_IDLE_S
        socket.tcp_keepalive_intvl = KEEPALIVE_INTERVAL_S
        socket.ipv6 = self.ipv6 or "[" in self.endpoint
        if keys is not None:
            socket.curve_serverkey = self.server
            socket.curve_publickey, socket.curve_secretkey = keys.public, keys.secret
        endpoint = self.endpoint
        if endpoint.startswith("tcp://_"):  # libzmq accepts a leading underscore only within brackets
            endpoint = "tcp://[%s]:%s" % tuple(endpoint[len("tcp://"):].rpartition(":")[::2])
        socket.connect(endpoint)


class Connection:
    """The connection to one node. If CURVE keys are used, `failures` counts consecutive handshakes that the node
    rejected. A node rejects a handshake if it does not know this client's key, or if the node's key differs from
    `target.server`.

    A node rejects a handshake by closing the connection. A TCP forwarder does the same when the node behind it is down,
    and libzmq cannot tell the two cases apart. So after a failure we open a raw TCP connection (the probe), and count
    the failure only if the probe receives a ZMTP greeting."""

    # After this many failed handshakes for each of the cluster's public keys, we assume that the node rejects this
    # client, and rule out a transient cause such as a shutdown.
    MOST = 7

    def __init__(self, context: Context, events: Events, target: Target, keys: Optional[Keys], failures: int) -> None:
        self._context, self._events, self.target, self.failures = context, events, target, failures
        self.awake = True  # the socket's events must be read, because a descriptor fired or a message was sent
        self.down_ms = 0   # when the connection was found to be down; 0 if it is not down
        self.is_promising: Optional[bool] = None  # TCP has connected, and no handshake has failed
        self._is_new = False
        self._probe: Optional[zmq.Socket[bytes]] = None
        self._fds: List[int] = []
        dealer = self.dealer = context.open(zmq.DEALER)
        try:
            dealer.immediate = True  # the socket is writable only while it is connected
            dealer.sndhwm = dealer.rcvhwm = 0
            self._monitor = context.monitor(dealer, CONNECTED if keys is None else CONNECTED | FAILED | SUCCEEDED)
            target.connect(dealer, keys)
        except zmq.ZMQError:
            context.close_socket(dealer)
            raise
        self._fds = [fd_of(dealer), fd_of(self._monitor)]
        for fd in self._fds:
            events.watch(fd, self._ready)

    def _ready(self) -> None:
        self.awake = True
        self._events.ready()

    def needs_other_key(self) -> bool:
        """Reads the results of handshakes. Returns True when the failure count reaches 4, 8, 16 and so on, which tells
        the caller to try another server key."""
        if not self.awake:
            return False
        before = self.failures
        if self._probe is not None and self._is_greeted(self._probe):
            self.failures += 1
            self._close_probe()
        self._read_monitor()
        return self.failures > before and self.failures >= 4 and self.failures & (self.failures - 1) == 0

    def has_connected(self) -> bool:
        """Whether libzmq has made a connection since the last call. libzmq also reconnects while the program is idle,
        so we may never see the socket disconnected. Call this after reading the events of the socket: libzmq reports a
        connection before the socket becomes writable."""
        self._read_monitor()
        is_new, self._is_new = self._is_new, False
        return is_new

    def _read_monitor(self) -> None:
        handshake = 0
        while events_of(self._monitor) & POLLIN:
            frames = self._monitor.recv_multipart(NOBLOCK)
            event = int.from_bytes(frames[0][:2], sys.byteorder)
            # A single frame means that KeyboardInterrupt may have lost the frame with the event type, so assume a new
            # connection.
            if event == CONNECTED or len(frames) == 1:
                self._is_new, self.is_promising = True, self.is_promising is not False
                continue
            handshake = event
            if event == SUCCEEDED:
                self.failures = 0
            else:
                self.is_promising = False
        if handshake:
            self._close_probe()
            if handshake != SUCCEEDED:
                self._open_probe()

    def _open_probe(self) -> None:
        try:
            probe = self._probe = self._context.open(zmq.STREAM)
        except zmq.ZMQError:
            return  # there is no descriptor left; the next failure tries again
        probe.stream_notify = False
        self.target.connect(probe, None)
        self._events.watch(fd_of(probe), self._ready)
        events_of(probe)  # reading the events arms the socket's edge-triggered descriptor

    @staticmethod
    def _is_greeted(probe: zmq.Socket[bytes]) -> bool:
        while events_of(probe) & POLLIN:
            if probe.recv_multipart(NOBLOCK)[-1].startswith(b"\xff"):  # the first byte of ZMTP
                return True
        return False

    def _close_probe(self) -> None:
        probe, self._probe = self._probe, None
        if probe is not None:
            self._events.unwatch(fd_of(probe))
            self._context.close_socket(probe)

    def receive(self) -> List[bytes]:
        """Returns all replies that have arrived. Like a request, each reply is a single frame."""
        frames: List[bytes] = []
        try:
            while True:
                frames.append(self.dealer.recv(NOBLOCK))
        except zmq.Again:
            return frames

    def send(self, body: bytes) -> None:
        self.awake = True
        send_frame(self.dealer, body, NOBLOCK)

    def close(self) -> None:
        self._close_probe()
        while self._fds:
            self._events.unwatch(self._fds.pop())
        self._context.close_socket(self.dealer)
