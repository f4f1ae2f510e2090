"""What the scenarios share: servers with credentials, links to them, and curl as the control."""
import contextlib
import http.server
import json
import os
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from kit.commands import CHANGEAGENT, CHANGEAGENTD, execute
from kit.credentials import Authority
from kit.files import text_of
from kit.harness import Sandbox, check, wait_for
from kit.slow_link import SlowLink

LINKS: dict[str, dict[str, Any]] = {
    "fast": {},
    "lossy": {"rtt_ms": 600, "kbit": 1000, "loss": 0.01},
    "distant": {"rtt_ms": 1500, "kbit": 2000},
    "narrow": {"rtt_ms": 50, "kbit": 200},
}
BYTES_OF_CURL_MAX = 1.3
WAIT_S = 150
PREFIX = "app/"


class Cost(NamedTuple):
    seconds: float
    wire_bytes: int  # in both directions, with TCP/IP headers and retransmissions
    overflow_bytes: int  # not among them: TCP loses these at the router while it probes for bandwidth

    def __str__(self) -> str:
        return "%.1f s, %d kB (+%d dropped)" % (self.seconds, self.wire_bytes // 1000, self.overflow_bytes // 1000)


class Meter:
    """Measures what a link carries from now on."""

    def __init__(self, link: SlowLink) -> None:
        self.link, self.before, self.began = link, link.counters(), time.monotonic()
        self.overflow = link.overflow()

    def read(self) -> Cost:
        overflow = self.link.overflow() - self.overflow
        return Cost(time.monotonic() - self.began, (self.link.counters() - self.before).total - overflow, overflow)


class Control(http.server.BaseHTTPRequestHandler):
    """GET /N returns N random bytes, and PUT takes any."""

    def do_GET(self) -> None:
        self.reply(os.urandom(int(self.path[1:])))

    def do_PUT(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(b"")

    def reply(self, body: bytes) -> None:
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        with contextlib.suppress(ConnectionError):  # the scenario has failed, and has ended curl
            self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


class Curl(threading.Thread):
    """Moves `size` bytes in the background, over a link of its own with the same settings."""

    def __init__(self, stage: "Stage", kind: str, size: int, uploads: bool = False) -> None:
        super().__init__(daemon=True)
        self.sandbox, self.kind, self.size, self.link = stage.sandbox, kind, size, stage.link(kind)
        server = http.server.HTTPServer((self.link.near, 0), Control)
        threading.Thread(target=server.handle_request, daemon=True).start()
        self.argv = ["curl", "-sSf", "--noproxy", "*", "-o", os.devnull,
                     "http://%s:%d/%d" % (self.link.near, server.server_port, size)]
        if uploads:
            self.argv += ["-H", "Expect:", "-T", stage.random_file(size)]
        self.cost: Cost | None = None
        self.start()

    def run(self) -> None:
        meter = Meter(self.link)
        if self.sandbox.run(self.link.command(*self.argv)).wait() == 0:
            self.cost = meter.read()

    def compare(self, what: str, cost: Cost, most: float = BYTES_OF_CURL_MAX) -> None:
        self.join()
        check(self.cost is not None, "curl failed")
        assert self.cost is not None
        ratio = cost.wire_bytes / self.cost.wire_bytes
        self.sandbox.say("%s, %d kB, %s link: %s; curl %s; %.2f times its bytes" % (
            what, self.size // 1000, self.kind, cost, self.cost, ratio))
        check(ratio <= most, "%s took %.2f times the bytes of curl" % (what, ratio))


class Server:
    """A server with credentials and default settings, on the far side of `link`."""

    def __init__(self, stage: "Stage", name: str, link: SlowLink, flags: list[str]) -> None:
        self.link, self.endpoint = link, "tcp://%s:7603" % link.far
        self.log = stage.path(name + ".log")
        self.argv = link.command(CHANGEAGENTD, "--data", stage.path(name), "--credentials",
                                 stage.authority.file(name), *flags)
        self.sandbox = stage.sandbox
        self.process = self.sandbox.run(self.argv, stderr=self.log)

    def restart(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.process = self.sandbox.run(self.argv, stderr=self.log)

    def count_events(self, event: str) -> int:
        return text_of(self.log).count("event=%s " % event)


class Stage:
    """Voters on fast links. Each further link leads to a site for clients or a replica."""

    def __init__(self, sandbox: Sandbox, voters: int = 1, config: str = "") -> None:
        self.sandbox = sandbox
        self.homes = [SlowLink(sandbox)]
        self.homes += [self.link("fast") for _ in range(voters - 1)]
        names = ["n%d" % (slot + 1) for slot in range(voters)]
        self.authority = Authority(sandbox, "replica", *names)
        self.flags = ["--server=" + home.far for home in self.homes]
        with open(self.path("voter.conf"), "w") as file:
            file.write(config)
        self.voters = [Server(self, name, home, [*self.flags, "--config", file.name])
                       for name, home in zip(names, self.homes)]
        self.wait_ready(*self.voters)

    def path(self, name: str) -> str:
        return os.path.join(self.sandbox.dir, name)

    def link(self, kind: str) -> SlowLink:
        return SlowLink(self.sandbox, beside=self.homes[0], **LINKS[kind])

    def environment(self, *servers: Server) -> dict[str, str]:
        return dict(os.environ, CHANGEAGENT_CREDENTIALS=self.authority.file("operator"),
                    CHANGEAGENT_ENDPOINTS=",".join(server.endpoint for server in servers or self.voters))

    def at(self, server: Server, *words: str, code: int | None = 0) -> subprocess.CompletedProcess[str]:
        """Runs the command line beside a server, so that it does not use the link."""
        return execute(*server.link.command(CHANGEAGENT, *words), code=code, timeout=WAIT_S,
                       env=self.environment(server))

    def status(self, server: Server) -> dict[str, Any]:
        done = self.at(server, "status", "-o", "json", "--timeout", "2s", code=None)
        answer = json.loads(done.stdout or "{}")
        return answer[0] if isinstance(answer, list) else answer

    def wait_status(self, server: Server, what: str, good: Callable[[dict[str, Any]], Any]) -> None:
        wait_for(what, lambda: good(self.status(server)), every=0.5, seconds=WAIT_S)

    def wait_ready(self, *servers: Server) -> None:
        for server in servers:
            self.wait_status(server, "a server to be ready", lambda state: state.get("ready"))

    def wait_current(self, server: Server) -> None:
        last_id = self.status(self.voters[0])["last_id"]
        self.wait_status(server, "change %d" % last_id, lambda state: state.get("last_id", 0) >= last_id)

    def start_replica(self, link: SlowLink) -> Server:
        return Server(self, "replica", link, [*self.flags, "--role", "replica"])

    def random_file(self, size: int) -> str:
        with open(self.path("random-" + os.urandom(4).hex()), "wb") as file:
            file.write(os.urandom(size))
        return file.name

    def random_directory(self, size: int, count: int = 100) -> str:
        directory = self.path("files-" + os.urandom(4).hex())
        os.mkdir(directory)
        for number in range(count):
            os.rename(self.random_file(size // count), os.path.join(directory, "%03d" % number))
        return directory

    def publish(self, size: int, prefix: str = PREFIX) -> str:
        """Writes 100 incompressible files. Returns their directory."""
        directory = self.random_directory(size)
        self.at(self.voters[0], "publish", directory, prefix)
        return directory
