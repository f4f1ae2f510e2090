"""One of the two servers. It fills in the placeholders of requests, and makes replies comparable.

A session ID in a reply becomes its placeholder. An index becomes the number of the step in which the server reached it,
so two servers agree if their indexes move at the same steps.
"""
import bisect
import contextlib
import http.client
import json
import re
from dataclasses import dataclass, field
from typing import Any

from generator import Request

TRANSPORT_HEADERS = {"date", "content-length", "transfer-encoding", "connection", "vary"}
UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"


@dataclass
class Reply:
    status: int
    headers: dict[str, str]
    body: Any  # parsed if it is JSON
    layout: str = ""  # of JSON: "compact" or "indented"
    raw: bytes = field(default=b"", compare=False, repr=False)


class Side:
    def __init__(self, port: int) -> None:
        self.port, self.line = port, http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        self.sessions: list[str] = []
        self.entries: dict[str, dict[str, Any]] = {}
        self.marks = [1]  # the highest index after each step

    def fill(self, text: str) -> str:
        def value(found: re.Match[str]) -> str:
            if found[1] == "session":
                return self.sessions[int(found[2])]
            entry = self.entries.get(bytes.fromhex(found[2]).decode(), {})
            return str(entry.get("ModifyIndex" if found[1] == "modified" else "CreateIndex", 0))
        return re.sub(r"<(session|modified|created):(\w*)>", value, text)

    def send(self, request: Request, line: http.client.HTTPConnection) -> None:
        body = self.fill(request.body.decode("latin-1")).encode("latin-1")
        with contextlib.suppress(BrokenPipeError):  # the reply to a body that is too large can come before its end
            line.request(request.method, "/v1/" + self.fill(request.path), body or None,
                         {"Content-Type": request.content_type} if request.content_type else {})

    def receive(self, line: http.client.HTTPConnection) -> Reply:
        response = line.getresponse()
        raw = response.read()
        headers = {name.lower(): value for name, value in response.headers.items()
                   if name.lower() not in TRANSPORT_HEADERS}
        if raw and headers.get("content-type") == "application/json":
            return Reply(response.status, headers, json.loads(raw), "indented" if b"\n" in raw else "compact", raw)
        return Reply(response.status, headers, raw.decode("latin-1"), "", raw)

    def ask(self, request: Request) -> Reply:
        self.send(request, self.line)
        try:
            reply = self.receive(self.line)
        except OSError as error:
            error.add_note("the request was %s" % request)
            raise
        if request.route == "session/create" and isinstance(reply.body, dict):
            self.sessions.append(reply.body["ID"])
        return reply

    def start_query(self, request: Request, wait: str) -> http.client.HTTPConnection:
        """Sends a blocking query with the current index, on a connection of its own."""
        index = self.ask(request).headers["x-consul-index"]
        line = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        self.send(Request("GET", "%s&index=%s&wait=%s" % (request.path, index, wait)), line)
        return line

    def end_step(self) -> list[Reply]:
        """Reads all keys and sessions, and returns those replies."""
        keys, sessions = self.ask(Request("GET", "kv/?recurse")), self.ask(Request("GET", "session/list"))
        self.entries = {entry["Key"]: entry for entry in keys.body} if keys.status == 200 else {}
        self.marks.append(max(self.marks[-1], *(int(reply.headers["x-consul-index"]) for reply in (keys, sessions))))
        return [keys, sessions]

    def clear(self) -> None:
        for session in self.ask(Request("GET", "session/list")).body:
            self.ask(Request("PUT", "session/destroy/" + session["ID"]))
        self.ask(Request("DELETE", "kv/?recurse"))
        self.sessions.clear()

    def step_of(self, index: int | str) -> str:
        step = min(bisect.bisect_left(self.marks, int(index)), len(self.marks) - 1)
        return "step %d" % step if int(index) else "0"

    def name_of(self, found: re.Match[str]) -> str:
        with contextlib.suppress(ValueError):
            return "<session:%d>" % self.sessions.index(found[0])
        return found[0]

    def neutral_value(self, value: Any, name: str = "") -> Any:
        if isinstance(value, dict):
            return {key: self.neutral_value(item, key) for key, item in value.items()}
        if isinstance(value, list):
            items = [self.neutral_value(item) for item in value]
            ids = [item["ID"] for item in value if isinstance(item, dict) and "ID" in item]
            return sorted(items, key=lambda item: item["ID"]) if ids and ids == sorted(ids) else items
        if name in ("CreateIndex", "ModifyIndex"):
            return self.step_of(value)
        if not isinstance(value, str):
            return value
        value = re.sub(r"index (\d+) != (\d+)", lambda found: "index %s != %s" % (
            self.step_of(found[1]), self.step_of(found[2])), value)
        return re.sub(UUID, self.name_of, re.sub(r"^127\.0\.0\.1:\d+$", "HOST:PORT", value))

    def neutral(self, reply: Reply) -> Reply:
        """Returns the reply without what is particular to this server."""
        headers = dict(reply.headers)
        if "x-consul-index" in headers:
            headers["x-consul-index"] = self.step_of(headers["x-consul-index"])
        if "location" in headers:
            headers["location"] = self.neutral_value(headers["location"])
        if headers.get("x-consul-lastcontact", "").isdigit():
            headers["x-consul-lastcontact"] = "MILLISECONDS"
        return Reply(reply.status, headers, self.neutral_value(reply.body), reply.layout, reply.raw)
