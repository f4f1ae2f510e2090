"""A cluster with a signer, and machines that enroll. All of them share one clock, and work in the sandbox."""
import json
import os
import shutil
import subprocess
import time
from typing import Any

from kit.clocks import DAY, SHIM, set_clock
from kit.commands import CHANGEAGENT, execute
from kit.credentials import fields_of, start_keyed_nodes
from kit.files import text_of, write_files
from kit.harness import PATIENCE_S, Sandbox, ask_until, check, wait_for
from kit.nodes import wait_level
from zmq.utils import z85

HOST_SHIM = os.path.join(os.path.dirname(SHIM), "host.so")
RIGHTS = "--read-keys", "nginx/", "--read-keys", ".release/nginx/"
TICKET, REQUESTS, REPLIES = "ca/edge-ticket.cred", ".enroll/edge/requests/", ".enroll/edge/replies/"
WAIT = "--wait", "%ds" % PATIENCE_S
Process = subprocess.Popen[bytes]


def random_key(start: bytes = b"") -> str:
    return z85.encode(start + os.urandom(32 - len(start))).decode()


def request_for(host: str, key: str = "", **more: object) -> str:
    return json.dumps({"host": host, "key": key or random_key(), **more})


def stop(process: Process) -> None:
    process.terminate()
    check(process.wait(PATIENCE_S) == 0, "%s exited with %d" % (process.args, process.returncode))


def wait_text(path: str, text: str, count: int = 1) -> None:
    wait_for("%r in %s" % (text, path), lambda: text_of(path).count(text) >= count, every=0.02)


class Site:
    def __init__(self, sandbox: Sandbox, count: int = 1, programs: str | None = None) -> None:
        os.chdir(sandbox.dir)
        self.sandbox, self.operator = sandbox, "ca/operator.cred"
        self.nodes = [wait_level(node) for node in start_keyed_nodes(sandbox, count, programs)[1]]
        self.endpoints = ",".join(node.keyed.api for node in self.nodes)
        self.environment = dict(os.environ, CHANGEAGENT_ENDPOINTS=self.endpoints, LD_PRELOAD=SHIM + " " + HOST_SHIM,
                                CLOCK_FILE=os.path.join(self.nodes[0].dir, "clock"))

    def run(self, *words: str, code: int | None = 0, says: str = "", **environment: str) -> str:
        """Returns the standard output. `says` must be in it or in the standard error."""
        done = execute(CHANGEAGENT, *words, code=code, env=dict(self.environment, **environment))
        check(says in done.stdout + done.stderr, "%r does not say %r: %s" % (words, says, done.stdout + done.stderr))
        return done.stdout

    def operate(self, *words: str, **options: Any) -> str:
        return self.run(*words, "--credentials", self.operator, **options)

    def start(self, log: str, *words: str, **environment: str) -> Process:
        return self.sandbox.run([CHANGEAGENT, *words], stdout=log, stderr=log,
                                env=dict(self.environment, **environment))

    def serve(self, *flags: str, group: str = "edge", folder: str = "ca", **environment: str) -> Process:
        starts = text_of("signer.log").count("signing for")
        signer = self.start("signer.log", "authority", "serve", folder, group, *RIGHTS, *flags, **environment)
        wait_text("signer.log", "signing for", starts + 1)
        return signer

    def machines(self, folder: str = "ca") -> dict[str, Any]:
        """Returns the rows of `authority list` for enrolled machines."""
        rows = json.loads(self.run("authority", "list", folder, "-o", "json"))
        return {row["name"]: row for row in rows if row["name"].count(".") == 2}

    def values(self, prefix: str) -> dict[str, str]:
        page = ask_until(self.nodes[0].places()["api"], "scan", "scan_is", prefix=prefix, consistency="linearizable")
        return {row["key"][len(prefix):]: row.get("data", b"").decode(errors="replace")
                for row in page.get("changes", ())}

    def send(self, text: str, *identity: str) -> str:
        """Writes a request without `enroll`, by default with the ticket. Returns its id."""
        id = os.urandom(16).hex()
        self.run("put", "--key", REQUESTS + id, text, *(identity or ("--credentials", TICKET)))
        return id

    def reply(self, id: str) -> str:
        return wait_for("the reply", lambda: self.values(REPLIES).get(id), every=0.02)

    def wait_request(self) -> str:
        return next(iter(wait_for("a request", lambda: self.values(REQUESTS), every=0.02)))

    def publish(self, content: str, *machines: "Machine") -> None:
        """Checks that these machines confirm the content, and have it."""
        write_files("source", {"nginx.conf": content})
        flags = ("--wait-for", "edge.*", "--expect", str(len(machines)), *WAIT) if machines else ()
        self.operate("publish", "source", "nginx/", *flags)
        check(all(machine.content() == content for machine in machines), "a machine lacks " + content)

    def set_day(self, day: int) -> None:
        """Sets all clocks ahead, and waits until the time of the log has followed."""
        for node in self.nodes:
            set_clock(node, day * DAY)
        api, least_ns = self.nodes[0].places()["api"], (time.time() + (day - 0.5) * DAY) * 1e9
        wait_for("day %d" % day, lambda: ask_until(api, "hello", "hello_is")["born"] > least_ns, every=0.02)


class Machine:
    """It boots from an image that has a copy of the ticket."""

    def __init__(self, site: Site, host: str, ticket: str = TICKET) -> None:
        self.site, self.host, self.dir = site, host, "%s-%s" % (host[:10], os.urandom(4).hex())
        self.ticket, self.key, self.file, self.log = (
            os.path.join(self.dir, name) for name in ("ticket.cred", "edge.key", "edge.key.cred", "log"))
        self.identity = "--key-file", self.key, "--credentials", self.file
        self.command = "enroll", "--ticket", self.ticket, "--key-file", self.key
        self.reloads = os.path.abspath(self.dir + "/reloads")
        os.mkdir(self.dir)
        shutil.copy(ticket, self.ticket)

    @property
    def name(self) -> str:
        return fields_of(self.file)["name"]

    @property
    def public_key(self) -> str:
        return fields_of(self.file)["public-key"]

    def enroll(self, *flags: str, **options: Any) -> str:
        """Returns the name that is printed."""
        return self.site.run(*self.command, *flags, TEST_HOST=self.host, **options).strip()

    def start_enroll(self, *flags: str, **environment: str) -> Process:
        return self.site.start(self.log, *self.command, *flags, TEST_HOST=self.host, **environment)

    def finish(self, process: Process, code: int = 0, says: str = "") -> None:
        check(process.wait(PATIENCE_S) == code and says in text_of(self.log),
              "exit code %d: %s" % (process.returncode, text_of(self.log)))

    def run(self, *words: str, **options: Any) -> str:
        return self.site.run(*words, *self.identity, TEST_HOST=self.host, **options)

    def start_sync(self, *identity: str) -> Process:
        """Starts it as the packaged unit does, so that `sync` chooses the name of its consumer."""
        return self.site.start(self.log, "sync", "--consumer", "edge.%H", "--instance", self.dir + "/edge", "nginx/",
                               self.dir + "/nginx", *(identity or self.identity), "--health", "true",
                               "--health-interval", "1s", "--reload", "echo >>" + self.reloads,
                               SYNC_CONSUMER="edge.%H", TEST_HOST=self.host)

    def content(self) -> str:
        return text_of(self.dir + "/nginx/nginx.conf")


def enrolled(site: Site, host: str, ticket: str = TICKET) -> Machine:
    machine = Machine(site, host, ticket)
    check(machine.enroll() == machine.name, "enroll has not printed the name")
    return machine
