"""Draws the requests of tenant A. Every request type, field and parameter needs an entry here."""
import hashlib
import json
import urllib.parse

import msgpack
import names
from neighbor import txid_of

ALLOWED = {"hello", "put", "get", "list", "head", "status", "members", "outcome", "checkpoints", "consumers",
           "settings", "rules", "scan", "estimate", "batch", "watch_keys", "scan_at", "key_history",
           "consumer_page", "writer_name", "heartbeat", "presence_page"}
DENIED = {"validators", "node", "holders", "clients", "backup"}
TABLES = ("import", "settings", "holder", "rule", "client", "checkpoint", "validator", "revoke", "erase")
DENIED_FIELDS = {"members.ops", "head.all_keys", *("put." + flag for flag in TABLES)}
REQUIRED = {"put": ["txid", "born", "attempt", "body"], "outcome": ["txid", "born"], "scan": ["prefix"],
            "batch": ["requests"], "node": ["action"], "hello": ["certificate"], "watch_keys": ["prefix"],
            "key_history": ["key"], "writer_name": ["writer"], "heartbeat": ["consumer", "prefix"]}
EITHER = {"get": ("id", "key"), "scan_at": ("key", "prefix")}  # a request has exactly one of these fields
NOT_WITH_CURRENT = {"key", "prefix", "since_time", "until_time", "at_time", "block_ms", "now", "last", "reverse",
                    "before"}
REQUIRED_PARAMETERS = {"keys_read": ["prefix"], "watch": ["prefix"], "tree": ["prefix"], "search": ["text", "prefix"],
                       "value_read": ["key"], "value_write": ["key", "base"], "value_delete": ["key", "base"],
                       "diff": ["from"], "rollback_plan": ["to"], "rollback": ["to", "base", "history"],
                       "rollout": ["change"], "consumer_report": ["prefix", "cursor"], "release": ["prefix"],
                       "release_diff": ["prefix", "release"], "release_abort": ["prefix", "release"],
                       "follow": ["tag"], "follow_ack": ["tag", "consumer"]}
KEY_OR_PREFIX = {"versions", "diff", "rollback_plan", "rollback"}  # these routes get exactly one of the two
DENIED_ROUTES = {"hooks", "validators"}  # to a gateway with A's certificate; for tokens, routes.def says so


class Draw:
    """Draws one request. With the same `chance`, it is the same for both clusters, except that each gets its own
    identity in cursors, and its own time of a change."""

    def __init__(self, chance, world, play):
        self.chance, self.world, self.play = chance, world, play

    def one(self, *values):
        return self.chance.choice(values)

    def mostly(self, own, foreign, share=0.75):
        return self.chance.choice(own if self.chance.random() < share else foreign)

    def id(self):
        last = self.world.last_id
        return self.one(self.chance.randint(0, last), max(0, last - self.chance.randrange(12)))

    def time(self):
        return self.world.rows[self.id()]["ts"] + self.one(0, 1)

    def cursor(self):
        """Some have the hash of the first cluster: a reply must not confirm a guess of it."""
        position = self.id()
        return self.world.cursor(position, self.one(bytes(32), self.play.worlds[0].rows[position]["hash"]))

    def terms(self, share=0.9):
        foreign = names.B_NAMES + names.B_TERMS + ["*"]
        return [self.mostly(names.A_TERMS, foreign, share) for _ in range(self.one(1, 1, 2))]

    def tags(self):
        return [self.mostly(names.A_TAGS, names.B_NAMES, 0.93) for _ in range(self.one(1, 1, 2))]

    def key(self, share=0.5):
        return self.mostly(names.A_KEYS, names.B_NAMES, share)

    def prefix(self):
        return self.mostly(names.A_PREFIXES, names.B_PATHS + names.B_NAMES + ["", "s", "flags"])

    def resume(self):
        """The position inside a scan of A's keys, which a request can combine with any prefix."""
        return self.world.operator("watch_keys", prefix=self.one(*names.A_READ_KEYS), limit=1).get("resume", b"")

    def consumer(self):
        return self.mostly(names.A_CONSUMERS, names.B_LABELS + names.B_CLIENTS, 0.6)

    def write_name(self, share=0.8):
        """A new name, one that A may have used, or one that B has used in one cluster."""
        own = self.mostly(["new-%x" % self.chance.getrandbits(64)], ["again-%d" % number for number in range(8)], share)
        return self.mostly([own], self.play.foreign_write_names or [own], 0.6)

    def change(self):
        if self.chance.random() < 0.2:
            return {"key": self.key(0.8), "delete": True, **self.one({}, {"tags": self.tags()})}
        if self.chance.random() < 0.15:
            return {"key": self.key(0.9), "data": "untagged", **self.one({}, {"headers": {"changeagent-ttl": "9999"}})}
        return {"tags": self.tags(), "data": "a" * self.one(1, 30, 300),
                **self.one({}, {"key": self.key(0.9)}, {"key": self.key(0.9), "headers": {"h": "v"}, "type": 2})}

    def changes(self):
        return [self.change() for _ in range(self.one(1, 1, 3))]

    def condition(self):
        name = self.one({"key": self.key()}, {"prefix": self.prefix()},
                        {"tag": self.mostly(names.A_TAGS + ["common"], names.B_NAMES, 0.5)})
        return dict(name, id=self.one(0, self.id()))

    def seat_reports(self, place):
        """A's own seats end at times that differ, so it claims only B's names, with the processes that B uses."""
        foreign = {"name": self.chance.choice(names.B_LABELS), "process": self.one(1, 2)}
        return (dict(foreign, claim=True), dict(foreign, claim=True, resumes=True), dict(foreign, release=True),
                dict(place, **foreign), {"name": "*", "vacate": True, "seat": 1})

    def body(self, fields):
        label, term = self.consumer(), self.terms(0.5)[0]
        place = {"name": label, "position": self.id(), "history": self.world.hello["history"]}
        watcher = dict(place, prefix=self.prefix(), **self.one(
            {}, {"failure": "no", "failed_at": 1, "live": 1}, {"expire_s": 9999}, {"sender": "north", "until_s": 1}))
        followed = [self.mostly(names.A_TERMS, names.B_TERMS + names.B_NAMES, 0.4) for _ in range(self.one(1, 1, 2))]
        filter_text = "".join(tag + "\0" for tag in followed)
        self.play.own_filters.add(filter_text)
        follower = dict(place, follows=bytes(8) + filter_text.encode())
        tables = {"consumer": self.one(place, follower, follower, follower, dict(place, move=True),
                                       dict(place, hold_s=9), {"name": label}, {"name": "*", "suspect": True},
                                       {"name": label, "position": self.id(), "incomplete": True},
                                       watcher, {"name": label, "prefix": self.prefix(), "starting": True},
                                       *self.seat_reports(place)),
                  "holder": {"name": label}, "client": {"name": label}, "validator": {"name": label},
                  "rule": {"tag": term}, "checkpoint": {"scope": term}, "settings": {"limits.tags": 64},
                  "revoke": {"writer": bytes(16), "until": 1}}
        body = {}
        if self.chance.random() < 0.1:
            body["deadline"] = self.world.operator("hello")["now"] + 60 * 10 ** 9
        if self.chance.random() < 0.3:
            body["expect"] = [self.condition() for _ in range(self.one(1, 2))]
        body["changes"] = self.changes()
        return msgpack.packb(next((tables[flag] for flag in fields if flag in tables), body))

    def batch(self):
        """Only one of the requests may write, because the order of a write and a read is not defined."""
        reads = sorted(set(self.play.requests) - {"batch", "put", "outcome"})
        return [self.request(verb) for verb in self.one(["put"], self.chance.sample(reads, 4))]

    def choose(self, candidates, wanted, is_rare=lambda name: False):
        """Returns `wanted` and a few others."""
        share = min(0.3, self.one(0, 1.5, 3) / max(1, len(candidates)))
        return [name for name in candidates
                if name == wanted or self.chance.random() < (0.01 if is_rare(name) else share)]

    def request(self, verb, wanted=None):
        chosen = self.choose(self.play.requests[verb], wanted, lambda name: verb + "." + name in DENIED_FIELDS)
        if verb in EITHER:
            source = wanted if wanted in EITHER[verb] else self.one(*EITHER[verb])
            chosen = [name for name in chosen if name not in EITHER[verb]] + [source]
        if "current" in chosen and self.chance.random() < 0.9:
            chosen = [name for name in chosen if name == wanted or name not in NOT_WITH_CURRENT] + ["latest", "until"]
        self.chosen = chosen = list(dict.fromkeys(REQUIRED.get(verb, []) + chosen))
        fields = {name: find(FIELDS, verb, name)(self) for name in chosen}
        if "max_lag_ms" in fields:
            fields["consistency"] = "bounded"
        elif verb == "get" and "key" in fields and wanted != "consistency" and self.chance.random() < 0.7:
            fields["consistency"] = "linearizable"  # only these use the cache of the api
        return dict(fields, verb=verb)

    def http(self, route, wanted=None):
        """`wanted` is a parameter or a header."""
        chosen = self.choose(route.parameters, wanted) + REQUIRED_PARAMETERS.get(route.name, [])
        if "history" in chosen and "at" in route.parameters:
            chosen.append("at")
        if route.method == "PUT" and "tag" in route.parameters:
            chosen.append("tag")
        if route.name in KEY_OR_PREFIX:
            selection = wanted if wanted in ("key", "prefix") else self.one("key", "prefix")
            chosen = [selection] + [name for name in chosen if name not in ("key", "prefix")]
        if route.name == "follow":
            chosen.append("consumer" if {"since", "oldest"} & set(chosen) else self.one("consumer", "current"))
        self.query = query = {}
        self.path_end = PATHS[route.name](self) if route.path.endswith("*") else None
        # Other values depend on the key, and if-key also on base.
        for name in sorted(dict.fromkeys(chosen), key=lambda name: (name != "key", name == "if-key")):
            query[name] = find(PARAMETERS, route.name, name)(self)
        path = route.path.replace("#", str(self.id() + 1))
        if path.endswith("*"):
            path = path[:-1] + urllib.parse.quote(self.path_end)
        headers = {name: find(HEADERS, route.name, name)(self)
                   for name in self.choose(ROUTE_HEADERS.get(route.name, []), wanted)}
        if route.name == "follow_ack":
            headers["Last-Event-ID"] = self.follow_id()
            self.play.own_filters.add("".join(tag + "\0" for tag in query["tag"]))
        body = "" if route.method == "GET" else BODIES[route.name](self)
        if body:
            headers["Content-Type"] = "application/json"
        may_be_head = route.method == "GET" and route.right != "ALL" and route.name not in ("watch", "follow")
        may_be_head = may_be_head and "Accept" not in headers
        is_head = may_be_head and self.chance.random() < 0.1
        return {"method": "HEAD" if is_head else route.method, "headers": headers, "body": body,
                "path": path + ("?" + urllib.parse.urlencode(query, True, "/*") if query else "")}

    def version(self):
        """Mostly the id of the newest change of the requested key, if that is one of A's."""
        key = self.query["key"] if "key" in self.query else self.path_end
        ids = [row["id"] for row in map(self.world.rows.__getitem__, range(1, self.world.last_id + 1))
               if key in names.A_KEYS and row.get("key") == key]
        return self.mostly(ids[-1:] or [0], [0, self.id()])

    def first_key_version(self):
        """Also chooses the key of the body."""
        self.path_end = self.key()
        return self.version()

    def posted(self):
        if "if-key" in self.query:
            return dict(self.change(), key=self.path_end)
        return self.one(self.change(), {"changes": self.changes()})

    def follow_id(self):
        """A forged id that fits the request's tags, at any stage of a copy."""
        digests = (hashlib.blake2b(tag.encode(), digest_size=32).digest() for tag in self.query["tag"])
        digest = sum(int.from_bytes(digest[:8], "little") for digest in digests) + ("current" in self.query)
        return "%s~%d~%d~%d" % (self.cursor(), digest % 2 ** 64, *sorted([self.id(), self.id()]))

    def http_time(self):
        return "@%d.%09d" % divmod(self.time(), 10 ** 9)

    def etag(self):
        return self.one("*", '"%d"' % self.id(), '"%d", "%d"' % (self.id(), self.id()))


class Probe(Draw):
    """Draws a request with nothing but the wanted field, and with one of B's names in it."""
    FIELDS = {"tags", "all_tags", "no_tags", "key", "prefix", "after", "tag", "all-tag", "no-tag"}

    def __init__(self, *arguments, name):
        super().__init__(*arguments)
        self.name = name

    def choose(self, candidates, wanted, is_rare=None):
        return [name for name in candidates if name == wanted]

    def terms(self, share=None):
        return [self.name]

    def key(self, share=None):
        return self.name

    def prefix(self):
        return self.name


def find(table, owner, name):
    return table.get(owner + "." + name) or table.get(name)


def among(*values):
    return lambda draw: draw.one(*values)


def among_keys(draw):
    return draw.key()


def among_prefixes(draw):
    return draw.prefix()


def each(fields, function):
    return dict.fromkeys(fields.split(), function)


FIELDS = {
    **each("since until min_id scan_at.id key_history.before", Draw.id),
    **each("since_time until_time at_time scan_at.time", Draw.time),
    **each("cursor before", Draw.cursor),
    **each("all_tags no_tags", lambda draw: draw.terms(0.4)),
    **each("list.now last reverse headers_only latest exact abort unordered settle put.consumer", among(True)),
    **each("keep_private list.current ignores_start can_defer passive knows_derived", among(True)),
    **each("list.copy list.lost_tags list.skips_old for_tags outline digests", among(True)),
    **each(" ".join("put." + flag for flag in TABLES), among(True)),
    "tags": lambda draw: draw.terms(),
    "limit": among(1, 2, 5, 1000),
    "bytes": among(1, 300, 2000),
    "block_ms": among(20),
    "list.credit": among(1 << 30),
    "list.beat_ms": among(1000),  # a beat has only the position and `first_id` of an empty page
    "consistency": among("local", "linearizable"),
    "max_lag_ms": among(1, 60000),
    "limit_us": among(250000, 10 ** 9),  # with less, the length of a page depends on the load
    "list.limit_us": among(0),  # with more it is sliced, and how far a full page looks ahead depends on the load
    "born": lambda draw: draw.world.born,
    "hello.certificate": lambda draw: draw.world.clients["south"].fields["certificate"],
    "put.txid": lambda draw: txid_of(draw.write_name()),
    "put.attempt": among(1, 1, 2),
    "put.body": lambda draw: draw.body(draw.chosen),
    "put.ack": among("sent", "leader", "quorum", "all"),
    "outcome.txid": lambda draw: txid_of(draw.write_name(0.1)),
    "head.all_keys": among(True),
    "head.except": lambda draw: [draw.prefix() for _ in range(draw.one(1, 2))],
    "get.id": lambda draw: draw.id() + 1,
    **each("key after", among_keys),
    "prefix": among_prefixes,
    "scan_at.keys": lambda draw: [draw.key() for _ in range(draw.one(0, 1, 5))],
    "scan_at.suffix": lambda draw: draw.key()[-1:],
    "watch_keys.resume": Draw.resume,
    "watch_keys.push": among(False),  # otherwise the number of replies depends on the load
    "watch_keys.encodings": among(["zstd"], ["other", "deflate"]),
    "watch_keys.decoded_max": among(1),  # compressed bytes contain log times, which differ; see keys/downloads.py
    **each("hello.notices hello.parts", among(False)),  # as for push
    **each("allow_stale uncached hello.quiet", among(True)),
    **each("consumers.name consumer_page.after presence_page.after", Draw.consumer),
    **each("heartbeat.consumer watch_keys.consumer", Draw.consumer),
    "process": among(1, 2),
    "presence_page.resume": among(bytes(8)),
    **each("consumer_page.pattern presence_page.pattern", lambda draw: draw.one("*", "*.?", draw.consumer() + "*")),
    "consumer_page.change": Draw.id,
    "writer_name.writer": lambda draw: draw.one(bytes(16), *draw.world.credentials.writers.values()),
    "members.ops": among(["cancel"]),
    "members.wait_ms": among(1),
    "members.since": among(1),
    "node.action": among("undrain"),
    "node.to": lambda draw: draw.world.hello["node"],
    "backup.id": among(bytes(32)),
    "backup.offset": among(1),
    "batch.requests": Draw.batch,
}

PARAMETERS = {
    **each("since until", Draw.id),
    **each("cursor before", Draw.cursor),
    **each("all-tag no-tag", lambda draw: draw.terms(0.4)),
    **each("oldest current last reverse linearizable write allow-unvalidated machines relays exact", among(1)),
    "consumer": Draw.consumer,
    "private": among("true", "false"),
    **each("key_write.tag key_delete.tag", Draw.tags),
    "since-time": lambda draw: draw.one(draw.http_time(), "-1h"),
    "until-time": Draw.http_time,
    "tag": lambda draw: draw.terms(),
    "limit": among(1, 2, 5, 1000),
    "block": among(1),  # play.py has long polls that are woken
    "prefix": among_prefixes,
    **each("key after", among_keys),
    "key_history.before": Draw.id,
    "at": lambda draw: draw.one(draw.id(), draw.http_time()),
    "history": lambda draw: draw.world.hello["history"],
    "ttl": among(9999, "1d"),  # play.py has keys that expire
    "if-prefix": lambda draw: "%s=%d" % (draw.prefix(), draw.id()),
    "if-key": lambda draw: draw.world.cursor(draw.query["base"] if "base" in draw.query else draw.version()),
    "changes_write.if-key": lambda draw: draw.world.cursor(draw.first_key_version()),
    **each("id base", Draw.version),
    **each("from to", lambda draw: draw.one(draw.id(), draw.id(), draw.http_time())),
    **each("change rollback.to", Draw.id),
    **each("offset expect", among(0, 1, 3)),
    **each("message ctype", among("text/plain")),
    "value_write.tag": Draw.tags,
    "versions.before": Draw.id,
    "rollback.base": lambda draw: draw.world.last_id,
    "text": lambda draw: draw.one("/", "1", draw.key()),
    "pattern": lambda draw: draw.one("*", draw.consumer()),
    "state": among("has", "behind", "failed"),
    "seen-within": among(9999),
    **each("failed reveal format-json", among(1)),
    **each("puts.before releases.before", Draw.id),
    "expire": among(9999),
    "flags": among(4, 17),
    "detail": among("down"),
    "consumer_report.prefix": lambda draw: draw.mostly(names.A_READ_KEYS, [draw.prefix()]),
    **each("release.prefix releases.prefix release_diff.prefix release_abort.prefix",
           lambda draw: draw.mostly(["flags/"], [draw.prefix()], 0.5)),
    "release": among(names.A_RELEASE, names.A_RELEASE, "0" * 16),
    "node": lambda draw: draw.one("n1", draw.world.hello["node"]),
}

PATHS = {  # what stands for the final *
    **each("key_read key_history", among_keys),
    **each("key_write key_delete", lambda draw: draw.key(0.8)),
    **each("consumer_report consumer_remove", Draw.consumer),
    "member": lambda draw: draw.world.hello["node"],
    "page_module": among("dom.js", "absent.js"),
}

BODIES = {  # of routes other than GET
    "changes_write": lambda draw: json.dumps(draw.posted()),
    "key_write": among('{"a":1}', "[2]"),
    "value_write": among("edited"),
    "consumer_report": lambda draw: "the check failed" if "failed" in draw.query else "",
    **each("key_delete value_delete rollback release_abort consumer_remove follow_ack", among("")),
}

HEADERS = {
    **each("If-Match If-None-Match", Draw.etag),
    "Idempotency-Key": Draw.write_name,
    "Last-Event-ID": Draw.cursor,
    "follow.Last-Event-ID": Draw.follow_id,
    "Accept": among("text/event-stream"),
    "Changeagent-Stored": among("true"),
}

ROUTE_HEADERS = {
    **each("changes_write value_write value_delete rollback", ["Idempotency-Key"]),
    "changes_read": ["Accept", "Last-Event-ID"],
    "watch": ["Last-Event-ID"],
    "follow": ["Last-Event-ID", "Changeagent-Stored"],
    **each("change_data key_read", ["If-Match", "If-None-Match"]),
    **each("key_write key_delete", ["If-Match", "If-None-Match", "Idempotency-Key"]),
}


def unclassified(requests, routes):
    """Returns what messages.def and routes.def have and the tables above lack."""
    missing = ["request %s: add it to ALLOWED or DENIED" % verb for verb in requests if verb not in ALLOWED | DENIED]
    missing += ["field %s.%s: add it to FIELDS" % (verb, name) for verb, fields in requests.items() for name in fields
                if not find(FIELDS, verb, name)]
    for route in routes:
        missing += ["parameter %s of route %s: add it to PARAMETERS" % (name, route.name) for name in route.parameters
                    if not find(PARAMETERS, route.name, name)]
        if route.path.endswith("*") and route.name not in PATHS:
            missing.append("route %s: add it to PATHS" % route.name)
        if route.method != "GET" and route.name not in BODIES:
            missing.append("route %s: add it to BODIES" % route.name)
    return missing
