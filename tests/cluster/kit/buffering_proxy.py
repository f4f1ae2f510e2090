"""A slow TCP proxy on loopback, which needs no root."""
import math
import queue
import socket
import threading
import time


class BufferingProxy:
    """Takes all bytes immediately, as a tunnel does, and passes them on at `rate` bytes per second, each read
    after `delay_s`."""

    def __init__(self, endpoint: str, rate: int, port: int = 0, delay_s: float = 0) -> None:
        host, target_port = endpoint.removeprefix("tcp://").rsplit(":", 1)
        self.target, self.rate, self.connections, self.passed = (host, int(target_port)), rate, 0, 0
        self.first_used, self.delay_s = math.inf, delay_s
        self.listener = socket.create_server(("127.0.0.1", port))
        self.endpoint = "tcp://127.0.0.1:%d" % self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client = self.listener.accept()[0]
            self.first_used, node = min(self.first_used, time.monotonic()), socket.create_connection(self.target)
            self.connections += 1
            for source, sink in ((client, node), (node, client)):
                parts: queue.Queue[bytes] = queue.Queue()
                threading.Thread(target=self.take, args=(source, parts), daemon=True).start()
                threading.Thread(target=self.give, args=(sink, parts, client), daemon=True).start()

    def take(self, source: socket.socket, parts: queue.Queue[bytes]) -> None:
        try:
            while part := source.recv(8192):
                parts.put(part)
        except OSError:
            pass
        with parts.mutex:
            parts.queue.clear()
        parts.put(b"")

    def give(self, sink: socket.socket, parts: queue.Queue[bytes], client: socket.socket) -> None:
        try:
            while part := parts.get():
                time.sleep(self.delay_s)
                self.passed += len(part)
                sink.sendall(part)
                time.sleep(len(part) / self.rate)
            client.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass
