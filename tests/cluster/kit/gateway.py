"""Runs gateways, and sends them requests."""
import http.client
import json
import os
import re
import selectors
import socket
import subprocess
import threading
import time
import urllib.parse

from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.files import read_text, write_file, write_files
from kit.harness import PATIENCE_S, check, tool, wait_for
from kit.nodes import one_node
from kit.releases import OLDER

EVENTS = {"Accept": "text/event-stream"}
READ_THREADS = 24  # of the gateway; each has a connection of its own
WRK_CONNECTIONS = (1, 127, 128, 129, 256, 1000)  # libmicrohttpd takes 128 events from the kernel at a time

# wrk reports no error for a request that is never answered. Each of its threads takes a sample after every 100 ms in
# which it got a reply, so the number of samples shows a stall.
WRK_PROGRESS = """
function done(summary, latency, rates)
  local intervals = 0
  for i = 1, #rates do intervals = intervals + select(2, rates(i)) end
  print("intervals: " .. intervals)
end
"""
JSON = {"Content-Type": "application/json"}


def send(gateway, path, headers=None, method="GET"):
    """Sends a request without a body and returns its socket."""
    line = socket.create_connection(("127.0.0.1", gateway.port), 20)
    fields = "".join("%s: %s\r\n" % field for field in (headers or {}).items())
    line.sendall(("%s %s HTTP/1.0\r\n%s\r\n" % (method, path, fields)).encode())
    return line


def read_until(line, end):
    """Reads until the text contains `end`."""
    text = ""
    while end not in text:
        more = line.recv(1 << 16).decode()
        check(more, "the reply ended before %r: %s" % (end, text))
        text += more
    return text


def last_event_id(text):
    """The header with which a browser resumes after it has received this."""
    ids = re.findall(r"^id: (.*)$", text, re.M)
    return {"Last-Event-ID": ids[-1]} if ids else {}


def ids_until_live(gateway, path, headers=None):
    """The ids of the changes that a new stream gets before the event `live`."""
    with send(gateway, path, dict(EVENTS, **(headers or {}))) as line:
        past = read_until(line, "event: live").partition("event: live")[0]
    return [int(found) for found in re.findall(r'^data: {"_id":(\d+)', past, re.M)]


def body_of(line):
    """The JSON with which the request on this socket is answered."""
    return json.loads(read_until(line, "}\n").partition("\r\n\r\n")[2])


def ids_of(page):
    return [change["_id"] for change in page["changes"]]


def token_flags(sandbox, *lines):
    path = write_file(os.path.join(sandbox.dir, "tokens"), "\n".join(lines))
    return "--tokens", path


def wait_consumers(gateway, count, headers=None):
    """Waits until the gateway has this many streams and long polls."""
    wait_for("%d consumers" % count, lambda: gauge(gateway, "streams", headers) == count)


def wait_until_unused(gateway):
    """Waits until the gateway has finished the requests of clients that have gone."""
    wait_for("the end of all requests", lambda: gauge(gateway, "connections") == 1)


def gauge(gateway, name, headers=None):
    """A metric of the gateway; None while it rejects the request."""
    text = gateway.ask("GET", "/metrics", None, headers)[2].decode()
    found = re.search(r"^changeagent_gateway_%s (\d+)" % name, text, re.M)
    return found and int(found.group(1))


def wrk(sandbox, url, request, seconds, connections, lua=""):
    """Repeats (method, path, body) with wrk; `lua` may vary it. Returns the requests a second, and what went wrong, if
    anything."""
    method, path, body = request
    script = os.path.join(sandbox.dir, "wrk.lua")
    with open(script, "w") as file:
        file.write("wrk.method = %s\nwrk.headers['Content-Type'] = 'application/json'\n" % json.dumps(method))
        file.write("wrk.body = [[%s]]\n" % body if body else "")
        file.write(WRK_PROGRESS + lua)
    threads = min(2, connections)
    argv = ["wrk", "-t", str(threads), "-c", str(connections), "-d", "%ds" % seconds, "-s", script]
    text = execute(*argv, url + path, code=0).stdout
    trouble = re.findall(r"(?:Non-2xx|Socket errors).*", text)
    share = int(re.search(r"intervals: (\d+)", text).group(1)) / (threads * seconds * 10)
    if share < 0.5:
        trouble.append("stalled: replies came during %.0f %% of the time" % (100 * share))
    return float(re.search(r"Requests/sec:\s+([\d.]+)", text).group(1)), "; ".join(trouble)


class Tenant:
    """A node that requires certificates, and the credentials of a client that may read `shop/*`."""

    def __init__(self, sandbox):
        self.dir = sandbox.dir
        self.run("authority", "new", "ca")
        self.run("authority", "sign", "ca", "server", "n1")
        self.sign("shop/*")
        self.api, stream = ["tcp://127.0.0.1:%d" % port for port in tool.free_ports(2)]
        self.node = sandbox.cluster(1, {"node": {"credentials": os.path.join(self.dir, "ca", "n1.cred")},
                                        "api": {"keyed_listen": self.api, "keyed_stream": stream}}).nodes[0]
        self.flags = ("--credentials", os.path.join(self.dir, "ca", "web.cred"))

    def run(self, *words):
        execute(CHANGEAGENT, *words, cwd=self.dir, code=0)

    def sign(self, *terms):
        flags = [word for term in terms for word in ("--read", term, "--write", term)]
        self.run("authority", "sign", "ca", "client", "web", "--force", *flags)


class Gateway:
    """One process of changeagent-gateway, on a port of its own."""

    def __init__(self, sandbox, nodes, *flags, name="gateway", listen="127.0.0.1:0", api=None, programs=None,
                 before=()):
        self.log = os.path.join(sandbox.dir, name + ".txt")
        endpoints = api or endpoints_of(nodes)
        program = os.path.join(programs or tool.BIN, "changeagent-gateway")
        self.argv = [program, "--listen", listen, "--endpoints", endpoints, *flags]
        names = {flag.split("=")[0] for flag in map(str, flags)}
        if not program.startswith(OLDER) and not names & {"--tokens", "--tls-client-ca", "--anonymous"}:
            self.argv.append("--anonymous=yes")
        self.sandbox, self.url, self.before = sandbox, "", before
        self.start()

    def start(self):
        with open(self.log, "w") as log:
            self.process = self.sandbox.run([*self.before, *self.argv], stderr=log, stdin=subprocess.DEVNULL)

        def find():
            check(self.process.poll() is None, "it ended with code %s: %s" % (self.process.returncode, self.said()))
            found = re.search(r"url=\"?(https?://\S+?)/\"?\s", self.said())
            return found and found.group(1)
        self.url = wait_for("the address of the gateway", find)
        self.port = urllib.parse.urlsplit(self.url).port
        self.argv[2] = "127.0.0.1:%d" % self.port  # the same one after a restart

    def said(self):
        return read_text(self.log)

    def ask(self, method, path, body=None, headers=None, seconds=PATIENCE_S):
        """Status, headers and body."""
        line = http.client.HTTPConnection("127.0.0.1", self.port, timeout=seconds)
        try:
            line.request(method, path, body, headers or {})
            reply = line.getresponse()
            return reply.status, reply.headers, reply.read()
        finally:
            line.close()

    def json(self, method, path, body=None, headers=None, status=200):
        got, _, text = self.ask(method, path, body, dict(JSON, **(headers or {})))
        check(got == status, "%s %s: %d %s" % (method, path, got, text[:300]))
        return json.loads(text)

    def write(self, change, **headers):
        return self.json("POST", "/changes", json.dumps(change), headers)


class Stream:
    """An event stream that is resumed as a browser does it: with the last id, at the next gateway."""

    def __init__(self, gateways, path, headers=None):
        self.gateways, self.path, self.headers, self.turn = gateways, path, headers or {}, 0
        self.last, self.ids, self.events, self.status, self.stopped = "", [], [], 0, False
        self.line, self.buffer, self.again = None, b"", 0.0
        Streams.add(self)

    def connect(self):
        gateway = self.gateways[self.turn % len(self.gateways)]
        headers = dict(self.headers, Host="localhost", Accept="text/event-stream")
        if self.last:
            headers["Last-Event-ID"] = self.last
        self.turn, self.buffer, self.again = self.turn + 1, b"", time.monotonic() + 0.2
        self.line = socket.create_connection(("127.0.0.1", gateway.port), 10)
        lines = ["GET %s HTTP/1.0" % self.path] + ["%s: %s" % header for header in headers.items()]
        self.line.sendall(("\r\n".join(lines) + "\r\n\r\n").encode())

    def take(self, data):
        """Bytes of the reply; none: it has ended."""
        self.buffer += data
        if self.buffer.startswith(b"HTTP/") and b"\r\n\r\n" in self.buffer:
            head, _, self.buffer = self.buffer.partition(b"\r\n\r\n")
            self.status = int(head.split()[1])
        while b"\n\n" in self.buffer and self.status == 200:
            event, _, self.buffer = self.buffer.partition(b"\n\n")
            fields = dict(line.split(": ", 1) for line in event.decode().split("\n") if ": " in line)
            self.last = fields.get("id", self.last)
            if "event" in fields:
                self.events.append((fields["event"], fields.get("data")))
            elif "data" in fields:
                self.ids.append(int(re.match(r'{"_id":(\d+)', fields["data"]).group(1)))

    def wait_event(self, name):
        return wait_for("the event %s" % name, lambda: [data for kind, data in self.events if kind == name])


class Streams(threading.Thread):
    """One thread reads all streams."""
    one = None

    @classmethod
    def add(cls, stream):
        if cls.one is None:
            cls.one = cls(daemon=True)
            cls.one.streams, cls.one.selector = [], selectors.DefaultSelector()
            cls.one.start()
        cls.one.streams.append(stream)

    def run(self):
        while True:
            for stream in list(self.streams):
                if stream.line is None and time.monotonic() >= stream.again:
                    self.connect(stream)
            for key, _ in self.selector.select(0.05):
                self.read(key.data)

    def connect(self, stream):
        if stream.stopped or stream.status not in (0, 200):  # a browser gives up
            self.streams.remove(stream)
            return
        try:
            stream.connect()
            self.selector.register(stream.line, selectors.EVENT_READ, stream)
        except OSError:
            stream.line = None

    def read(self, stream):
        try:
            data = stream.line.recv(1 << 20)
        except OSError:
            data = b""
        stream.take(data)
        if not data or stream.stopped:
            self.selector.unregister(stream.line)
            stream.line.close()
            stream.line = None


def new_token(*words, programs=None):
    done = execute(os.path.join(programs or tool.BIN, "changeagent-gateway"), "--new-token", *words, code=0)
    token, line = done.stdout.splitlines()
    return {"Authorization": "Bearer " + token.partition(": ")[2]}, line.partition(": ")[2]


def call(gateway, method, path, body=None, headers=None, status=200):
    """Like Gateway.json, but repeats a request while the cluster is unavailable."""
    def attempt():
        got, _, text = gateway.ask(method, path, body, {"Content-Type": "application/json", **(headers or {})},
                                   PATIENCE_S)
        return got not in (503, 504) and (got, text)
    got, text = wait_for("a reply to " + path, attempt)
    check(got == status, "%s %s: %d %s" % (method, path, got, text[:300]))
    return json.loads(text)


def put_keys(gateway, values, headers=None):
    """Writes the keys in one put, deletes those with the value None, and returns the last id."""
    changes = [{"key": key, "delete": True} if value is None else {"key": key, "data": value}
               for key, value in values.items()]
    headers = {"Idempotency-Key": os.urandom(8).hex(), **(headers or {})}
    return call(gateway, "POST", "/changes", json.dumps({"changes": changes}), headers)["lastId"]


def wait_nodes(gateway, what, good):
    """Waits until the nodes of /status, by name, satisfy `good`."""
    def ask():
        rows = gateway.json("GET", "/status")["nodes"]
        nodes = {row["name"]: row for row in rows}
        return len(nodes) == len(rows) and good(nodes) and nodes
    return wait_for(what, ask, every=0.1)


def node_and_gateway(sandbox, *flags):
    node = one_node(sandbox)
    return node, Gateway(sandbox, [node], *flags)


def open_release(sandbox, node, gateway, prefix, files, *flags):
    """Starts a release that waits ten minutes for machines. Returns the publisher and the id, once all is stored."""
    source = write_files(os.path.join(sandbox.dir, "release"), files)
    publisher = sandbox.run([CHANGEAGENT, "publish", source, prefix, "--stages", "1,100%", "--wait", "10m", *flags,
                             "--endpoints", endpoints_of([node])], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def find_open():
        plan = call(gateway, "GET", "/release?prefix=" + prefix)
        return plan["state"] in ("calling", "running") and plan["id"]
    release = wait_for("the plan", find_open)
    diff = "/release/diff?prefix=%s&release=%s" % (prefix, release)
    wait_for("the body", lambda: gateway.ask("GET", diff)[0] == 200)
    return publisher, release
