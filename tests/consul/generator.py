"""Draws random requests for Consul's API.

Session IDs and indexes differ between the servers, so a request names them with placeholders, which side.py fills in:
<session:N> is the N-th session of the round, and <modified:KEY> and <created:KEY> are the indexes of a key, whose name
is in hexadecimal.
"""
import base64
import json
import random
import re
import urllib.parse
from dataclasses import dataclass
from typing import Any, TypeVar

T = TypeVar("T")

NAMES = ["a", "a", "a/", "a/b", "a/b", "a/c", "a/c/d", "a/c/e/", "a-b", "ab", "b", "lock", "lock", "A", "a b+c", "é/世",
         'q"\\<&', "a%2F?#"]
PREFIXES = ["", "a", "a/", "a/c", "a/c/", "l", "é", "none"]
VALUES = [b"", b"", b"1", b"1", b"2", b'{"a": 1}', b"\x00\xff\n", b"<html>", b"x" * 5000]
FLAGS = [0, 1, 42, 2**53 + 1, 2**63, 2**64 - 1]
BAD_NUMBERS = ["", "x", "-1", "%2B1", "0x10", "1.0", "1%20", str(2**64)]
UNKNOWN_SESSION = "11111111-2222-3333-4444-555555555555"
VERBS = ["set", "set", "set", "cas", "lock", "unlock", "get", "get-tree", "check-index", "check-session",
         "check-not-exists", "delete", "delete-cas"]
FIRST_VERBS = ["delete-tree"]  # Consul 1.7.3 can crash if this follows another write
HARMLESS = ["stale", "stale=false", "consistent", "consistent=1", "dc=dc1", "dc=", "index=", "index=0", "wait=",
            "wait=0", "wait=1m30s", "wait=0.001s", "wait=-1s", "wait=.5h", "wait=1%C2%B5s", "unknown=1", "Recurse",
            "max_stale=5s", "cached", "token=", "", "pretty", "ns=default", "index=0&index=x"]
HARMFUL = ["index=x", "index=-1", "wait=5", "wait=x", "wait=1d", "wait=s", "stale&consistent", "cached&consistent",
           "max_stale=x", "dc=other"]
# No TTL or lock delay ends during a round, except for delays that end before the next request.
SETTINGS: dict[str, list[Any]] = {
    "Name": ["", "worker", 'é "<\n', None],
    "TTL": ["", "0", "0s", "60s", "1m30s", "24h", "90000ms", "0.5h", None],
    "LockDelay": [0, 0, "0s", "0ms", 1000, "1us", 30, 30.5, "45s", 30 * 10**9, "100s", None],
    "Behavior": ["release", "delete", "delete", "", None],
    "Node": ["changeagent", None],
    "Checks": [[], ["serfHealth"]], "NodeChecks": [[], ["serfHealth"]], "ServiceChecks": [None],
    "ID": [UNKNOWN_SESSION], "Unknown": [{"a": [1]}]}
BAD_SETTINGS = [("TTL", "x"), ("TTL", "10"), ("TTL", 10), ("TTL", "25h"), ("TTL", "999ms"), ("TTL", "-10s"),
                ("Name", 5), ("Behavior", "keep"), ("Behavior", "Delete"), ("LockDelay", "5"), ("LockDelay", ""),
                ("Checks", "x"), ("Checks", ["web"])]
BAD_FIELDS = [("Value", "x"), ("Value", "eA"), ("Value", 1), ("Flags", "1"), ("Flags", -1), ("Flags", 1.5),
              ("Flags", 2**64), ("Index", "1"), ("Key", 1), ("Verb", 1), ("Session", 1)]


@dataclass(frozen=True)
class Request:
    method: str
    path: str  # after /v1/, with the query
    body: bytes = b""
    content_type: str = ""

    def __str__(self) -> str:
        return "%s /v1/%s %s" % (self.method, self.path, repr(self.body[:700])[1:] if self.body else "")

    @property
    def route(self) -> str:
        return urllib.parse.unquote(self.path.partition("?")[0])

    @property
    def parameters(self) -> dict[str, list[str]]:
        return urllib.parse.parse_qs(self.path.partition("?")[2], keep_blank_values=True)


class Generator:
    """The requests of one round. Its keys start with `stem`, so that no lock delay reaches into the next round."""

    def __init__(self, seed: str, stem: str) -> None:
        self.random, self.stem = random.Random(seed), stem
        self.sessions = 0  # how many the round has created
        self.holders: dict[str, str] = {}  # the keys that exist, each with the placeholder of its session or ""

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def pick(self, choices: list[T]) -> T:
        return self.random.choice(choices)

    def key(self) -> str:
        return self.pick(sorted(self.holders)) if self.holders and self.chance(0.5) else self.stem + self.pick(NAMES)

    def prefix(self) -> str:
        return "" if self.chance(0.1) else self.stem + self.pick(PREFIXES)

    def session(self, key: str = "") -> str:
        if self.holders.get(key) and self.chance(0.6):
            return self.holders[key]
        if not self.sessions or self.chance(0.08):
            return self.pick([UNKNOWN_SESSION, UNKNOWN_SESSION, "", "short"])
        return "<session:%d>" % self.random.randrange(max(0, self.sessions - 3), self.sessions)

    def index(self, key: str) -> str:
        name = key.encode().hex()
        return self.pick(["<modified:%s>" % name] * 4 + ["<created:%s>" % name, "0", "0", "1", str(2**64 - 1)])

    def spelling(self, name: str) -> str:
        return self.pick([name.lower(), name.upper()]) if self.chance(0.1) else name

    def flag(self, name: str) -> str:
        return name + self.pick(["", "", "=", "=true", "=1", "=false"])

    def path(self, route: str, *parameters: str) -> str:
        words = list(parameters)
        if self.chance(0.25):
            words.append(self.pick(HARMLESS))
        elif self.chance(0.04) and not any(word.startswith(("flags", "cas", "acquire", "release")) for word in words):
            words.append(self.pick(HARMFUL + ["ns=other"] * route.startswith(("kv/", "session/"))))
        self.random.shuffle(words)
        return route + ("?" + "&".join(words) if words else "")

    def key_route(self, key: str) -> str:
        return "kv/" + "/" * self.chance(0.02) + urllib.parse.quote(key, safe=self.pick(["/", "/", "/+", ""]))

    def read(self) -> Request:
        if self.chance(0.5):
            return Request("GET", self.path(self.key_route(self.key()), *[self.flag("raw")] * self.chance(0.3)))
        names = self.pick(["recurse", "recurse", "keys", "keys", "keys recurse", "recurse raw", "keys raw", ""])
        words = [self.flag(name) for name in names.split()]
        if self.chance(0.5):
            words.append(self.pick(["separator="] * 5 + ["seperator="])
                         + self.pick(["/", "/", "%2F", "", "-", "/c", "b", "+", "%C3%A9"]))
        return Request("GET", self.path(self.key_route(self.prefix()), *words))

    def watched(self) -> Request:
        """A valid read, to which the caller adds `index` and `wait`."""
        key, prefix = urllib.parse.quote(self.key()), urllib.parse.quote(self.prefix())
        return Request("GET", self.pick(["kv/%s?" % key, "kv/%s?stale" % key, "kv/%s?recurse" % prefix,
                                         "kv/%s?keys" % prefix, "session/list?"]))

    def put(self) -> Request:
        key = "" if self.chance(0.01) else self.key()
        modes = {"cas": self.index(key), "acquire": self.session(key), "release": self.session(key)}
        names = self.random.sample(sorted(modes), self.pick([0] * 12 + [1] * 20 + [2]))
        words = ["%s=%s" % (name, modes[name]) for name in names]
        if self.chance(0.3):
            words.append("flags=%s%d" % (self.pick(["", "", "00"]), self.pick(FLAGS)))
        elif key and not words and self.chance(0.1):
            words.append(self.pick(["flags=", "cas="]) + self.pick(BAD_NUMBERS))
        kind = self.pick(["", "", "application/json", "application/x-www-form-urlencoded", "text/plain"])
        return Request("PUT", self.path(self.key_route(key), *words), self.pick(VALUES), kind)

    def delete(self) -> Request:
        if self.chance(0.15):
            words = [self.flag("recurse")] + ["cas=1"] * self.chance(0.1)
            return Request("DELETE", self.path(self.key_route(self.prefix()), *words))
        key = "" if self.chance(0.02) else self.key()
        index = self.pick(BAD_NUMBERS) if key and self.chance(0.05) else self.index(key)
        return Request("DELETE", self.path(self.key_route(key), *["cas=" + index] * self.chance(0.5)))

    def operation(self, is_first: bool) -> dict[str, Any]:
        verb = self.pick(["SET", "", "other"]) if self.chance(0.01) else self.pick(VERBS + FIRST_VERBS * is_first)
        key = self.prefix() if verb.endswith("tree") else "" if self.chance(0.01) else self.key()
        fields: dict[str, Any] = {"Verb": verb, "Key": key}
        if self.chance(0.8):
            fields["Value"] = base64.b64encode(self.pick(VALUES[:-1])).decode() if self.chance(0.9) else None
        if self.chance(0.3):
            fields["Flags"] = self.pick([*FLAGS, None])
        if self.chance(0.9 if "cas" in verb or "index" in verb else 0.1):
            fields["Index"] = "(%s)" % self.index(key)  # transaction() makes it a number
        if self.chance(0.95 if "lock" in verb or "session" in verb else 0.1):
            fields["Session"] = self.session(key)
        if self.chance(0.01):
            fields.update([self.pick(BAD_FIELDS)])
        return {self.spelling("KV"): {self.spelling(name): value for name, value in fields.items()}}

    def transaction(self) -> Request:
        if self.chance(0.03):
            return Request("PUT", "txn", self.pick([b"", b"null", b"[]", b"{}", b"[", b"[1]", b"[{}]", b'[{"KV":null}]',
                                                    b'[{"KV":{}}]', b'[{"KV":[]}]', b" [ ]\n", b"[] x"]))
        operations = [self.operation(at == 0) for at in range(self.pick([1, 1, 1, 2, 2, 3, 4, 6]))]
        text = json.dumps(operations, ensure_ascii=self.chance(0.5))
        return Request("PUT", self.path("txn"), re.sub(r'"\((.*?)\)"', r"\1", text).encode())

    def create_session(self) -> Request:
        if self.chance(0.1):
            return Request("PUT", "session/create", self.pick([b"", b"", b"{}", b"null", b"[]", b"{", b"x", b"{} x"]))
        settings = {name: self.pick(values) for name, values in SETTINGS.items()
                    if self.chance(0.7 if name in ("LockDelay", "Behavior", "TTL") else 0.15)}
        if self.chance(0.15):
            settings.pop("NodeChecks", None)  # it would override Checks
            settings.update([self.pick(BAD_SETTINGS)])
            return Request("PUT", "session/create", json.dumps(settings).encode())
        body = json.dumps({self.spelling(name): value for name, value in settings.items()})
        return Request("PUT", self.path("session/create"), body.encode())

    def use_session(self) -> Request:
        method, route = self.pick([("PUT", "renew/"), ("PUT", "renew/"), ("PUT", "destroy/"), ("GET", "info/"),
                                   ("GET", "info/"), ("GET", "list"), ("GET", "node/")])
        name = {"list": "", "node/": self.pick(["changeagent", "changeagent", "other", ""])}.get(route, self.session())
        return Request(method, self.path("session/" + route + name))

    def other(self) -> Request:
        route = self.pick(["status/leader", "status/peers", "catalog/datacenters", "agent/self"])
        if self.chance(0.6):
            return Request("GET", self.path(route))
        if self.chance(0.1):
            return Request("GET", self.pick(["catalog/services", "health/state/any", "event/list", "nothing"]))
        if self.chance(0.05):
            return self.pick([Request("PUT", "kv/" + self.stem, b"x" * (2**20 + 1)),
                              Request("PUT", "txn", json.dumps([{"KV": {"Verb": "get", "Key": "a"}}] * 129).encode())])
        if self.chance(0.2):
            return Request(self.pick(["GET", "PUT"]), "kv/" + self.stem + self.pick(
                ["%00", "%0A", "a//b", "a/./b", "a/../b", "a/."]))
        route = self.pick([route, "kv/" + self.stem, "txn", "session/create", "session/list"])
        return Request(self.pick(["POST", "PATCH", "HEAD", "OPTIONS"]), route)

    def request(self) -> Request:
        kinds = [self.read, self.put, self.delete, self.transaction, self.create_session, self.use_session, self.other]
        return self.random.choices(kinds, [25, 27, 7, 23, 5, 10, 3])[0]()
