"""The addresses of an endpoint whose host is a name.

libzmq is given only numeric addresses. Given a name, it would try only one address, would not say why a lookup failed,
and would stall all connections while a name server does not reply. This module resolves names instead, each time in a
short-lived thread."""
from __future__ import annotations

import _thread
import re
import socket
from typing import Any, List, Optional, Tuple

HOST_NAME = re.compile(r"tcp://(?![0-9.]+:|\[)[^;]*$")
PAUSE_MS, PAUSE_MAX_MS, POLL_MAX_MS = 250, 1000, 50
NO_REPLY_YET = "the name server has not replied yet"
REASONS = {socket.EAI_NONAME: "unknown host",
           socket.EAI_AGAIN: "unknown host (the name server failed or did not reply)"}

Result = Tuple[List[str], str]


def resolve(endpoint: str) -> Result:
    """Returns one numeric endpoint for each address of the host, IPv4 first, and the reason if the lookup failed."""
    host, _, port = endpoint[len("tcp://"):].rpartition(":")
    try:
        found: List[Any] = socket.getaddrinfo(host.encode(), 0, type=socket.SOCK_STREAM)
        hosts = [socket.getnameinfo(info[4], socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)[0] for info in found]
    except OSError as error:
        return [], REASONS.get(error.errno or 0, "unknown host (%s)" % error.strerror)
    hosts = sorted(dict.fromkeys(hosts), key=lambda address: ":" in address)
    return [("tcp://[%s]:%s" if ":" in address else "tcp://%s:%s") % (address, port) for address in hosts], ""


class HostName:
    """Looks the name up repeatedly for as long as poll() is called."""

    def __init__(self, endpoint: str) -> None:
        self._endpoint = endpoint
        self.due_ms = 0  # when poll() has something to do
        self._pause_ms, self._began_ms = PAUSE_MS, 0
        self._results: Optional[List[Result]] = None  # the lookup thread appends its result to this list

    def _begin(self) -> List[Result]:
        results: List[Result] = []
        try:
            _thread.start_new_thread(lambda: results.append(resolve(self._endpoint)), ())
        except RuntimeError:  # the interpreter is exiting, or has too many threads
            results.append(resolve(self._endpoint))
        return results

    def poll(self, now_ms: int) -> Optional[Result]:
        """Starts a lookup if one is due. Returns the result if a lookup has finished and its result has not been
        returned yet, and otherwise None."""
        if now_ms < self.due_ms:
            return None
        if self._results is None:
            self._results, self._began_ms = self._begin(), now_ms
        if not self._results:
            self.due_ms = now_ms + min(1 + (now_ms - self._began_ms) // 4, POLL_MAX_MS)
            return None
        result, self._results = self._results[0], None
        self.due_ms, self._pause_ms = now_ms + self._pause_ms, min(2 * self._pause_ms, PAUSE_MAX_MS)
        return result

    def reset(self) -> None:
        """Resets the state once the node is connected. The next poll() begins a new lookup."""
        self.due_ms, self._pause_ms, self._results = 0, PAUSE_MS, None
