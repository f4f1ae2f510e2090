"""Holds back the requests of one client, so that a test can act between two of its steps."""
import contextlib
import socket
import subprocess
import threading
from typing import Callable

from kit.harness import tool, wait_for


class Gate:
    """A relay to an endpoint. It asks `should_hold` before it passes on any bytes of the client, and holds once."""

    def __init__(self, endpoint: str, should_hold: Callable[[], object]) -> None:
        self.target, self.should_hold = ("127.0.0.1", int(endpoint.rpartition(":")[2])), should_hold
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = "tcp://127.0.0.1:%d" % self.listener.getsockname()[1]
        self.has_held, self.is_open, self.is_closed = False, threading.Event(), False
        self.pending = b""  # the bytes about which `should_hold` is asked
        self.reply_bytes = 0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with self.listener, contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError), socket.create_connection(self.target) as node:
            for each in client, node:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.pass_replies, args=(node, client), daemon=True).start()
            while data := client.recv(1 << 20):
                self.pending = data
                if not self.admits():
                    break
                node.sendall(data)
            node.shutdown(socket.SHUT_RDWR)

    def pass_replies(self, node: socket.socket, client: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 20):
                self.reply_bytes += len(data)
                self.on_reply(data)
                client.sendall(data)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)

    def on_reply(self, data: bytes) -> None:
        """Runs before the client gets these bytes."""

    def admits(self) -> bool:
        if not self.is_open.is_set() and (self.has_held or self.should_hold()):
            self.has_held = True
            self.is_open.wait()
        return not self.is_closed

    def wait_held(self, client: subprocess.Popen[bytes]) -> bool:
        """Returns False if the client has exited first."""
        wait_for("the client to reach the gate", lambda: self.has_held or client.poll() is not None, every=0.01,
                 seconds=100)
        return client.poll() is None

    def open(self) -> None:
        self.is_open.set()

    def close(self) -> None:
        """Drops what is held."""
        self.is_closed = True
        self.is_open.set()
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)


class Failover(Gate):
    """Leads to `old` until the first request for changes, which the client must then repeat at `new`."""

    def __init__(self, old: tool.Node, new: tool.Node, on_switch: Callable[[], object] = lambda: None) -> None:
        self.new, self.on_switch, self.has_switched = new, on_switch, False
        super().__init__(old.places()["api"], lambda: False)

    def switch(self) -> None:
        self.target, self.has_switched = ("127.0.0.1", int(self.new.places()["api"].rpartition(":")[2])), True
        self.on_switch()

    def admits(self) -> bool:
        if self.has_switched or b"list" not in self.pending:
            return True
        self.switch()
        return False
