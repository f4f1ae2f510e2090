"""The ZeroMQ sockets of a client: a DEALER for each node, a SUB for each follower. Not thread-safe.

The descriptor of a ZeroMQ socket only says that something has changed: its events must be read after each wake-up and
after each send, or the next message goes unnoticed."""
from __future__ import annotations

import operator
import time
from typing import Any, Callable, List, Optional, Sequence, Tuple

import zmq
import zmq.backend
from zmq.utils.monitor import parse_monitor_message

from ._batches import in_batches
from ._credentials import Keys, read_credentials
from ._engine import Engine
from ._request import Request
from .errors import UsageError

UNREAD_MS = 10  # so long replies may stay unread while puts are sent

# As plain numbers: the operators of enums take longer than sending a message.
NOBLOCK, POLLIN, POLLOUT = int(zmq.NOBLOCK), int(zmq.POLLIN), int(zmq.POLLOUT)

# Attributes of a socket take more time, and have no type.
events_of: Callable[[zmq.Socket[bytes]], int] = operator.methodcaller("getsockopt", zmq.EVENTS)
fd_of: Callable[[zmq.Socket[bytes]], int] = operator.methodcaller("getsockopt", zmq.FD)

# zmq.Socket.send first looks at arguments that we do not use, which takes as long as the rest.
send_frame: Callable[[zmq.Socket[bytes], bytes, int], object] = zmq.backend.Socket.send


def clock_ms() -> int:
    return time.monotonic_ns() // 1000000


def _set_up(socket: zmq.Socket[bytes], endpoint: str, keys: Optional[Keys], server: bytes) -> None:
    socket.linger = 0
    socket.reconnect_ivl, socket.reconnect_ivl_max = 50, 1000
    socket.ipv6 = "[" in endpoint
    if keys is not None:
        socket.curve_serverkey, socket.curve_publickey, socket.curve_secretkey = server, keys.public, keys.secret


class Subscription:
    """The live stream of one node at a time. Silence is noticed in _rules.py. There are no heartbeats: if a connection
    ends while nothing is read, libzmq ends the process at the next one."""

    def __init__(self, sockets: "Sockets") -> None:
        self._sockets = sockets
        self._socket: Optional[zmq.Socket[bytes]] = None
        self.fd = -1
        self.wake: Callable[[], None] = lambda: None  # called when there may be something to receive

    def open(self, slot: int, topics: Sequence[bytes]) -> None:
        self.close()
        socket = self._socket = self._sockets.context.socket(zmq.SUB)
        endpoint = self._sockets.engine.nodes[slot].stream
        _set_up(socket, endpoint, self._sockets.keys, self._sockets.connections[slot].server)
        for topic in topics:
            socket.subscribe(topic)
        socket.connect(endpoint)
        self.fd = fd_of(socket)
        self._sockets.subscriptions.append(self)
        self._sockets.watch(self.fd, self.check)

    def receive(self) -> Optional[Sequence[bytes]]:
        if self._socket is None:
            return None
        try:
            return self._socket.recv_multipart(zmq.NOBLOCK)
        except zmq.Again:
            return None

    def check(self) -> None:
        if self._socket is not None and events_of(self._socket) & POLLIN:
            self.wake()

    def close(self) -> None:
        if self._socket is not None:
            self._sockets.unwatch(self.fd)
            self._sockets.subscriptions.remove(self)
            self._socket.close()
            self._socket = None


class Connection:
    """The DEALER to one node. With keys, it counts the handshakes in a row that failed: the node does not know the key
    of this client, or has another one than `server`."""

    MOST = 7  # for each key of the cluster: no passing problem any more, such as a node that is stopping
    FAILED = (zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
              | zmq.EVENT_HANDSHAKE_FAILED_AUTH)

    def __init__(self, context: zmq.Context[zmq.Socket[bytes]], endpoint: str, keys: Optional[Keys], server: bytes,
                 failures: int = 0) -> None:
        self.server, self.failures = server, failures
        self.awake = True  # its events must be read: a descriptor says so, or something was sent
        dealer = self.dealer = context.socket(zmq.DEALER)
        _set_up(dealer, endpoint, keys, server)
        dealer.immediate = True  # it is writable while it has a connection, and only then
        dealer.sndhwm = dealer.rcvhwm = 0
        self.fds, self._monitor = [fd_of(dealer)], None  # type: List[int], Optional[zmq.Socket[bytes]]
        if keys is not None:
            self._monitor = dealer.get_monitor_socket(self.FAILED | zmq.EVENT_HANDSHAKE_SUCCEEDED)
            self.fds.append(fd_of(self._monitor))
        dealer.connect(endpoint)

    def needs_other_key(self) -> bool:
        """True after 4, 8, 16 … failures."""
        found = False
        while self.awake and self._monitor is not None and events_of(self._monitor) & POLLIN:
            event = parse_monitor_message(self._monitor.recv_multipart(zmq.NOBLOCK))["event"]
            count = self.failures = 0 if event == zmq.EVENT_HANDSHAKE_SUCCEEDED else self.failures + 1
            found = count >= 4 and (found or count & (count - 1) == 0)
        return found

    def receive(self) -> List[bytes]:
        """All replies that have arrived. Each is one frame, as the requests are."""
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
        if self._monitor is not None:
            self.dealer.disable_monitor()
            self._monitor.close(0)
        self.dealer.close()


class Sockets:
    """`watch` and `unwatch` add a descriptor to the event loop of the client, and remove it. `ready` is called when
    there may be work. `credentials` is a file, which is read again when a node refuses its certificate, or has another
    key than we expect."""

    def __init__(self, engine: Engine, keys: Optional[Keys], credentials: Any, ready: Callable[[], None],
                 watch: Callable[[int, Callable[[], None]], None], unwatch: Callable[[int], object]) -> None:
        self.engine, self.keys, self.watch, self.unwatch = engine, keys, watch, unwatch
        self._credentials, self._ready, self._renews = credentials, ready, False
        self._look_ms = 0
        engine.renew = self._note_renewal
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.subscriptions: List[Subscription] = []
        self.connections: List[Connection] = []  # to the nodes of the engine, in their order
        self._connect_all()

    # ---- connections ----

    def _connect(self, endpoint: str, server: bytes, failures: int = 0) -> Connection:
        connection = Connection(self.context, endpoint, self.keys, server, failures)

        def ready() -> None:
            connection.awake = True
            self._ready()

        for fd in connection.fds:
            self.watch(fd, ready)
        return connection

    def _disconnect(self, connection: Connection) -> None:
        for fd in connection.fds:
            self.unwatch(fd)
        connection.close()

    def _connect_all(self) -> None:
        """To the nodes that have no connection yet."""
        for node in self.engine.nodes[len(self.connections):]:
            self.connections.append(self._connect(node.endpoint, self.keys.servers[0] if self.keys else b""))

    def _connect_again(self, slot: int, server: bytes, failures: int = 0) -> None:
        self._disconnect(self.connections[slot])
        self.connections[slot] = self._connect(self.engine.nodes[slot].endpoint, server, failures)
        self.engine.lost(slot, clock_ms())  # the node must see a certificate again, before anything else

    def _use_other_key(self, slot: int, keys: Keys) -> None:
        """While the cluster replaces its key, the file has both, and each node shows one of them."""
        old = self.connections[slot]
        others = [server for server in keys.servers if server != old.server]
        if others:
            self._connect_again(slot, others[0], old.failures)

    def _check_handshakes(self, keys: Keys) -> None:
        slots = [slot for slot, connection in enumerate(self.connections) if connection.needs_other_key()]
        if slots and not self._read_again():
            for slot in slots:
                self._use_other_key(slot, self.keys or keys)
        most = Connection.MOST * len(keys.servers)
        if all(connection.failures >= most for connection in self.connections):
            self.engine.deny_all()

    # ---- the file ----

    def _note_renewal(self) -> None:
        self._renews = True

    def _read_again(self) -> bool:
        """True: it has another key of this client, and all connections were opened anew."""
        self._renews = False
        if self._credentials is None:
            return False
        try:
            found = read_credentials(self._credentials)
        except UsageError as error:
            self.engine.log("credentials not read again:", error.detail)
            return False
        self.engine.certificate = found.certificate
        before, self.keys = self.keys, found.keys
        if before is not None and before.public == found.keys.public:
            return False
        for slot in range(len(self.connections)):
            self._connect_again(slot, found.keys.servers[0])
        return True

    # ---- messages ----

    def _receive(self, slot: int, connection: Connection, now: int) -> None:
        events = events_of(connection.dealer)
        while events & POLLIN:
            for body in connection.receive():
                self.engine.receive(slot, body, now)
            events = events_of(connection.dealer)
        connection.awake = False
        self.engine.nodes[slot].up = bool(events & POLLOUT)

    def work(self) -> None:
        """Receives all that has arrived, handles timeouts, and sends."""
        now = clock_ms()
        if now >= self._look_ms:  # perhaps nobody has watched the descriptors, and no reply may be taken for missing
            self._look_ms = now + UNREAD_MS
            for connection in self.connections:
                connection.awake = True
        if self.keys is not None:
            self._check_handshakes(self.keys)
        while True:
            for slot, connection in enumerate(self.connections):
                if connection.awake:
                    self._receive(slot, connection, now)
            if self._renews:
                self._read_again()
                continue
            self._connect_all()  # a node may have named others
            if not self._send(now):
                return

    def start_puts(self, puts: Sequence[Request]) -> None:
        """Sends plain puts. Replies are only read if that has not been done for a while: work() must follow before
        anybody waits for a descriptor, since what arrives meanwhile wakes nobody."""
        now = clock_ms()
        if now >= self._look_ms:
            self.work()
        for put in puts:
            self.engine.start(put, now)
        out = self.engine.send_plain_puts(now)
        self._send_all(out, now)
        if not out:
            self.work()

    def _send(self, now: int) -> bool:
        out = self.engine.step(now)
        self._send_all(out, now)
        return bool(out)

    def _send_all(self, out: List[Tuple[int, bytes]], now: int) -> None:
        for slot, body in in_batches(out, self.engine.nodes):
            try:
                self.connections[slot].send(body)
            except zmq.Again:
                self.engine.lost(slot, now)  # just now: the next step tries another node

    def close(self) -> None:
        for subscription in list(self.subscriptions):
            subscription.close()
        while self.connections:
            self._disconnect(self.connections.pop())
        self.context.term()
