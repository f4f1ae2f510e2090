"""Calls Consul's API, under /v1/, at a gateway."""
import base64
import collections
import json

from kit.harness import PATIENCE_S, check

Reply = collections.namedtuple("Reply", "status headers body")


class Consul:
    """A client of one gateway. `token` is the header that new_token returns. Paths are those after /v1/."""

    def __init__(self, gateway, token=None):
        self.gateway, self.token = gateway, token or {}

    def ask(self, method: str, path: str, body=None, headers=None, seconds: float = PATIENCE_S) -> Reply:
        """Sends a list or dict as JSON, and any other body unchanged."""
        body = json.dumps(body) if isinstance(body, (list, dict)) else body
        return Reply(*self.gateway.ask(method, "/v1/" + path, body, {**self.token, **(headers or {})}, seconds))

    def json(self, method: str, path: str, body=None, status: int = 200):
        reply = self.ask(method, path, body)
        check(reply.status == status, "%s %s: %d %r" % (method, path, reply.status, reply.body[:300]))
        return json.loads(reply.body)

    def fails(self, method: str, path: str, status: int, words: str, body=None, headers=None) -> None:
        """Checks that the reply is one line of plain text with this status and these words."""
        reply = self.ask(method, path, body, headers)
        check(reply.status == status and words in reply.body.decode() and b"\n" not in reply.body and
              reply.headers["Content-Type"].startswith("text/plain"),
              "%s %s: %d %r" % (method, path[:100], reply.status, reply.body[:300]))

    def put(self, key: str, value="") -> bool:
        """`key` may be followed by a query, here and below."""
        return self.json("PUT", "kv/" + key, value)

    def get(self, key: str):
        """Returns the first entry with its `Value` as bytes, or None if there is none."""
        reply = self.ask("GET", "kv/" + key)
        check(reply.status in (200, 404), "GET %s: %d %r" % (key, reply.status, reply.body[:300]))
        if reply.status == 404:
            return None
        entry = json.loads(reply.body)[0]
        return dict(entry, Value=base64.b64decode(entry["Value"] or ""))

    def index(self, path: str) -> int:
        return int(self.ask("GET", path).headers["X-Consul-Index"])

    def session(self, **settings) -> str:
        return self.json("PUT", "session/create", settings)["ID"]
