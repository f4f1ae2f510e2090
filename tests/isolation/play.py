"""One seed: rounds in which B changes its data and A sends every request to both clusters."""
import functools
import itertools
import hashlib
import json
import random
import re
import time

import compare
import definitions
import msgpack
import names
from access import Certificate, TenantGateway, Token
from consul_play import ConsulPlay
from kit.gateway import EVENTS
from kit.commands import cli
from kit.credentials import Patient, expect_done
from kit.harness import PATIENCE_S, Failed, check, wait_for
from neighbor import Neighbor, list_checkpoint
from subscribers import check_subscribers
from values import Draw, Probe
from world import Credentials, World

REPEATS = 2  # requests for each field in a round
# To keep a seed short, these requests, routes and parameters are sent only once in a round.
NOT_REPEATED = {"watch_keys", "scan_at", "key_history", "watch", "ttl", "if-prefix", "if-key", "at", "history",
                "tree", "search", "value_read", "value_write", "value_delete", "versions", "diff", "rollback_plan",
                "rollback", "consumers", "rollout", "token", "puts", "writer_name", "release", "release_diff",
                "release_abort", "follow_ack"}
TRIES_MAX = 200  # for a field that has not been part of a successful request yet
PAGE_S = 0.2  # a gateway ends a page after this time, and a node a little later
CONTROLS = ("list", "scan", "consumers", "rules", "validators", "checkpoints", "holders", "clients")


def wait_for_message(stream, what, is_wanted):
    deadline = time.monotonic() + PATIENCE_S
    while len(frames := stream.recv_multipart()) != 2 or not is_wanted(msgpack.unpackb(frames[1])):
        check(time.monotonic() < deadline, "the operator's stream does not show " + what)


class Play:
    def __init__(self, seed):
        self.seed, self.chance = seed, random.Random(seed)
        self.requests = definitions.client_requests()
        self.routes = {route.name: route for route in definitions.routes()}
        self.findings = {}  # the first example of each kind of fault
        self.succeeded, self.count, self.foreign_write_names = set(), 0, []
        self.foreign_locks = []  # each exists in only one cluster
        self.own_filters = set()  # A's consumers have reported these, and some name B's tags

    # ---- comparing ----

    def report(self, kind, example):
        self.findings.setdefault(kind, example)

    def differences(self, replies):
        return list(compare.differences(self.worlds, *replies))

    def judge(self, where, request, replies):
        self.count += 1
        found = self.differences(replies)
        for path, left, right in [one for one in found if one[0] == "code"] or found:  # the rest follows from the code
            self.report("%s: %s differs" % (where, path), "%.300r and %.300r for %.600r" % (left, right, request))
        text = re.sub(r"[\w.-]+@south\b", "", repr(replies))  # A's own rejected reports have the names that A chose
        for own in sorted(self.own_filters, key=len, reverse=True) if "'position'" in text else ():
            text = text.replace(repr(own)[1:], "").replace("'tags': %r" % own.split("\0")[:-1], "")
        for name in set(re.findall(names.SECRET + r"[\w-]*", text)):
            if name not in repr(request):  # also finds what B happens to have in both clusters
                self.report("%s: shows a name of B" % where, "%s for %.600r in %s" % (
                    name, request, text[max(0, text.index(name) - 300):][:400]))

    def follow_log(self):
        for world in self.worlds:
            world.read_new_rows()
        check(self.worlds[0].last_id == self.worlds[1].last_id, "a write of A took effect in only one cluster")

    def exchange(self, pair, *case):
        """Returns true if the request succeeded. If a gateway crashes, the seed continues without it."""
        try:
            return pair in self.accesses and self.compare_replies(pair, *case)
        except (Failed, ConnectionError):
            if isinstance(pair[0], Certificate) or not any(access.has_exited() for access in pair):
                raise
        self.report("%s: the gateway has exited" % pair[0].name, "")
        self.accesses.remove(pair)
        return False

    def compare_replies(self, pair, target, make, field, draw=Draw):
        seed = self.chance.getrandbits(64)
        requests = [make(draw(random.Random(seed), world, self), field) for world in self.worlds]
        writes = "'put'" in repr(requests[0]) or requests[0].get("method") not in (None, "GET", "HEAD")
        for _ in range(20):
            begun = time.monotonic()
            sent = [access.send(request) for access, request in zip(pair, requests)]
            replies = [access.receive(one) for access, one in zip(pair, sent)]
            # A slow machine ends a page early, and lets a short poll expire before it has started to wait.
            is_slow = time.monotonic() - begun >= PAGE_S or "block_ms" in repr(requests[0])
            paths = [path for path, _, _ in self.differences(replies)]
            # A page can end at a deleted key of A until the node has flushed it, which takes up to 2 s.
            is_unflushed = any(path.endswith((".next", ".resume")) for path in paths)
            is_unflushed |= requests[0].get("method") == "HEAD" and paths == ["header.Content-Length"]
            # Each gateway reads the states of machines at its own times.
            is_unflushed |= requests[0].get("path", "").startswith(("/machines", "/overview", "/rollouts"))
            is_unflushed |= "current=" in requests[0].get("path", "")  # a node may still be building its index
            if writes or not paths or not (is_slow or is_unflushed):
                break
            time.sleep(0.25 if is_unflushed else 0)
        self.judge("%s, %s" % (pair[0].name, target), requests[0], replies)
        if writes:
            self.follow_log()
        return all(map(pair[0].succeeded, replies))

    def cases(self):
        return [(pair, target, make, field) for pair in self.accesses for target, fields, make in pair[0].targets(self)
                for field in [None, *fields]]

    def is_cached(self, pair, target):
        """A gateway answers the routes about the cluster from what it has last heard."""
        return pair[0].name == TenantGateway.name and self.routes[target].right == "ALL"

    def try_case(self, pair, target, make, field):
        if self.exchange(pair, target, make, field):
            self.succeeded.add((pair[0].name, target, field))

    # ---- what both tenants do ----

    def neighbors_write(self):
        count = self.chance.choice([1, 1, 2, 8])
        for neighbor in self.neighbors:
            neighbor.write(count)

    def operator_writes(self, change):
        """Writes a change that A may read, and that is therefore the same in both clusters."""
        for world in self.worlds:
            world.write("operator", [change])
        self.follow_log()

    def wait_for_change(self, pair, is_stream):
        """A long poll or stream of A is open while B writes. It ends with a change for A."""
        by_key = self.chance.choice([{}, {"prefix": "flags/"}, {"key": "flags/2"}])
        since, tags = self.worlds[0].last_id, self.chance.choice([[], ["south/a"], ["south/*"], ["common", "south/a"]])
        if isinstance(pair[0], Certificate):
            request = {"verb": "list", "since": since, "tags": tags, "block_ms": PATIENCE_S * 1000, **by_key}
        else:
            query = "".join("&tag=" + tag for tag in tags) + ("" if is_stream else "&block=%d" % PATIENCE_S)
            query += "".join("&%s=%s" % parameter for parameter in by_key.items())
            request = {"method": "GET", "path": "/changes?since=%d%s" % (since, query), "body": "",
                       "headers": EVENTS if is_stream else {}}
        sent = [access.send(request) for access in pair]
        for access, one in zip(pair, sent) if is_stream else ():
            access.read(one, "event: live")
        self.neighbors_write()
        self.operator_writes({"tags": ["south/a"], "key": "flags/2", "data": "awaited"})
        replies = [access.receive(one, "awaited") for access, one in zip(pair, sent)]
        where = "%s, %s" % (pair[0].name, "open stream" if is_stream else "long poll")
        self.judge(where, request, replies)
        check(all("awaited" in repr(reply) for reply in replies), "%s: the change is missing in %r" % (where, replies))

    def follow_while_neighbors_write(self, pair, moves_key):
        """A copy of A is live while B writes. It ends with a change for A."""
        request = {"method": "GET", "path": "/follow?current=true&tag=south/*", "body": "", "headers": {}}
        for access in pair:
            wait_for("the index", lambda access=access: access.receive(access.send(request))["code"] == 200)
        sent, data = [access.send(request) for access in pair], "followed-%d" % self.count
        for access, one in zip(pair, sent):
            access.read(one, "event: live")
        self.neighbors_write()
        if moves_key:
            self.move_key_between_tenants()
        self.operator_writes({"tags": ["south/a"], "key": "flags/2", "data": data})
        replies = [access.receive(one, data) for access, one in zip(pair, sent)]
        for reply in replies if moves_key else ():  # speed decides which of A's changes are followed by `live`
            reply["/follow"] = [event for event in reply["/follow"] if event.get("event") != "live"]
            check(repr(reply).count("changeagent-departed") == 1, reply)
        self.judge("%s, open copy" % pair[0].name, request, replies)
        check(all(data in repr(reply) for reply in replies), "a copy lacks the change: %r" % replies)

    def move_key_between_tenants(self):
        """A key goes from A to B and back. A gets one departure, and no tag that the key has gained or lost at B."""
        since, key = self.worlds[0].last_id, "moved/%d" % self.count
        self.operator_writes({"key": key, "tags": ["south/a", "common"], "data": "before"})
        for neighbor in self.neighbors:
            neighbor.take_key(key)
        self.operator_writes({"key": key, "tags": ["south/a"], "data": "after"})
        for flag, tags in itertools.product(("copy", "lost_tags"), ([], ["south/*"], ["common"])):
            request = {"verb": "list", "since": since, "tags": tags, flag: True}
            replies = [access.receive(access.send(request)) for access in self.accesses[0]]
            self.judge("a moved key", request, replies)
            check(repr(replies[0]).count("changeagent-departed") == 1, replies[0])

    def open_watch(self, access, world):
        cursor = world.cursor(world.last_id)
        if isinstance(access, Certificate):
            return access.send({"verb": "watch_keys", "prefix": "flags/", "cursor": cursor, "block_ms": 60000})
        sent = access.send({"method": "GET", "path": "/watch?prefix=flags/&cursor=" + cursor, "body": "",
                            "headers": {}})
        access.read(sent, "event: synced")
        return sent

    def watch_while_neighbors_expire(self):
        """A's watches are open while a key of B is written and expires. They end with a change for A."""
        sent = [list(map(self.open_watch, pair, self.worlds)) for pair in self.accesses]
        for neighbor in self.neighbors:
            neighbor.write_expiring()
        self.wait_for_expiry()
        self.operator_writes({"key": "flags/0", "tags": ["east"], "data": "awaited"})
        for pair, watches in zip(self.accesses, sent):
            replies = [access.receive(one, "awaited.*?event: synced") for access, one in zip(pair, watches)]
            for events in (reply["/watch"] for reply in replies if "/watch" in reply):
                events[:] = [event for event in events[:-2] if event.get("event") not in ("synced", None)] + events[-2:]
            self.judge("%s, open watch" % pair[0].name, "a watch of flags/", replies)
            check(all("awaited" in repr(reply) for reply in replies), "a watch lacks the change: %r" % replies)

    def wait_for_expiry(self):
        """Waits for two changes: one with a TTL, and its deletion."""
        for world in self.worlds:
            world.wait_for_id(world.last_id + 2)
        self.follow_log()

    def expire_key_of_a(self):
        for world in self.worlds:
            world.write("south", [{"key": "flags/1", "data": "expires", "headers": {"changeagent-ttl": "1"}}])
        self.wait_for_expiry()

    def open_release_of_a(self):
        """The release has no changes, so it needs no body."""
        plan = {"format": 1, "id": names.A_RELEASE, "state": "calling", "stage": 0, "cause": "", "reason": "",
                "stages": "100%", "tree": "0" * 64, "sha256": hashlib.sha256().hexdigest(), "members": [],
                **dict.fromkeys("bake_s wait_s expire_s".split(), 9999),
                **dict.fromkeys("expect tolerate_percent base keys highest_id slices".split(), 0)}
        for world in self.worlds:
            data = json.dumps(dict(plan, history=world.hello["history"]))
            world.write("operator", [{"key": ".release/flags//plan", "data": data}])
        self.follow_log()

    def play_round(self, *steps):
        """`steps` are what B does besides writing."""
        for _ in range(3):
            self.neighbors_write()
            for neighbor in self.neighbors:
                for step in steps:
                    step(neighbor)
        self.open_release_of_a()
        cases = [case for case in self.cases() if not self.is_cached(*case[:2])]
        cases += [case for case in cases if not {case[1], case[3]} & NOT_REPEATED] * (REPEATS - 1)
        self.chance.shuffle(cases)
        for case in cases:
            if self.chance.random() < 0.03:
                self.neighbors_write()
            self.try_case(*case)
        self.probe_names()

    def probe_names(self):
        """Other fields of a request often hide what its reply says about a name."""
        in_one_cluster = sorted(set(self.neighbors[0].names) ^ set(self.neighbors[1].names))
        for name in self.chance.sample(in_one_cluster, min(REPEATS, len(in_one_cluster))):
            for pair, target, make, field in self.cases():
                if field in Probe.FIELDS or (target, field) in (("key_read", None), ("key_history", None)):
                    self.exchange(pair, target, make, field, functools.partial(Probe, name=name))

    def probe_trimmed_tags(self):
        """With a prefix of its own, A may name any tag. E_TRUNCATED must not tell it whether B has used the tag."""
        certificate, token = self.accesses[:2]
        for name in sorted(set(self.neighbors[0].names) ^ set(self.neighbors[1].names)):
            request = {"verb": "list", "prefix": "flags/", self.chance.choice(["tags", "all_tags"]): [name]}
            self.exchange(certificate, "list", lambda *_: request, None)
            request = {"method": "GET", "path": "/changes?prefix=flags/&tag=" + name, "body": "", "headers": {}}
            self.exchange(token, "changes_read", lambda *_: request, None)

    def probe_current_values(self) -> None:
        """Reads A's current values from the trimmed log, in pages of several sizes."""
        certificate, last_id = self.accesses[0], self.worlds[0].last_id
        for tags in ([], *([term] for term in names.A_TERMS)):
            request = {"verb": "list", "current": True, "latest": True, "until": last_id, "tags": tags,
                       "limit": self.chance.choice([1, 2, 1000])}
            page, keys = {}, []
            while not page.get("at_end"):
                request["since"] = page.get("scanned_to", 0)
                replies = [access.receive(access.send(request)) for access in certificate]
                self.judge("certificate, current values", request, replies)
                check("list_is" in replies[0][0], "A cannot read its current values: %r" % replies[0])
                page = replies[0][0]["list_is"]
                keys += [change["key"] for change in page.get("changes", ())]
            check((names.A_TRIMMED_KEY in keys) == (tags in ([], ["south/a"], ["south/*"])),
                  "the current values of %s are %s, and end with %r" % (tags, keys, page))

    def share_with_a(self):
        self.operator_writes({"tags": ["common"], "key": "shared", "data": "for all"})
        self.operator_writes({"tags": ["south/b", "east"], "data": "for both"})
        for world in self.worlds:
            world.put("operator", {"tag": "south/*", "changes_s": 10 ** 6}, rule=True)
            world.put("operator", {"prefix": "flags/", "changes_s": 10 ** 6}, rule=True)
            list_checkpoint(world, "south/*", "maker")

    def ask_cached_routes(self):
        self.operator_writes({"tags": ["south/a"], "data": "newest"})
        cases = [case for case in self.cases() if self.is_cached(*case[:2])]
        for world in self.worlds if cases else ():
            world.wait_gateway_status()
        for case in cases:
            self.try_case(*case)

    def trim(self, first_id):
        for world in self.worlds:
            world.start_trim(first_id)
        for world in self.worlds:
            world.wait_trim(first_id)

    # ---- whether the seed has proved anything ----

    def check_coverage(self):
        for pair, target, make, field in self.cases():
            case, is_allowed = (pair[0].name, target, field), pair[0].is_allowed(self, target, field)
            if target == "value_delete" and is_allowed and case not in self.succeeded:
                for key in names.A_KEYS:  # only a key that exists can be deleted there, and none may be left
                    self.operator_writes({"key": key, "tags": ["south/a"], "data": "to be deleted"})
            if target == "release_diff" and case not in self.succeeded:
                self.open_release_of_a()
            for _ in range(TRIES_MAX):
                if is_allowed and case not in self.succeeded:
                    self.try_case(pair, target, make, field)
            if is_allowed != (case in self.succeeded):
                self.report("%s, %s%s: %s" % (*case[:2], " with " + field if field else "",
                                              "never succeeded" if is_allowed else "was not denied"), "")

    def check_controls(self):
        """The same comparison must find the differences in what the operator sees."""
        for verb in CONTROLS:
            fields = {"last": True} if verb == "list" else {}
            if not self.differences([world.operator(verb, **fields) for world in self.worlds]):
                self.report("operator, %s: both clusters look the same" % verb, "")

    def check_names_of_writers(self):
        """B writes a change that A may read. The operator is shown its name, and A is not."""
        for world in self.worlds:
            cli("authority", "sign", world.authority.dir, "client", names.B_GUEST, "--write-keys", "flags/")
            guest = Patient(world, names.B_GUEST)
            expect_done(wait_for("a leader", lambda: not (reply := guest.put(key="flags/3", data="from B")).get(
                "retryable") and reply))
        self.follow_log()
        writer = self.worlds[0].rows[-1]["writer"]
        for world in self.worlds:
            check(world.operator("writer_name", writer=writer)["name"] == names.B_GUEST, "the operator gets no name")
            for name, key in world.credentials.writers.items():
                seen = world.clients["south"].ask("writer_name", writer=key).get("name", "")
                check(seen == ("" if name in names.B_CLIENTS else name), "A sees %r as the name of %s" % (seen, name))
        self.exchange(self.accesses[0], "writer_name", lambda *_: {"verb": "writer_name", "writer": writer}, None)
        for pair in self.accesses[1:]:
            for target, make in ((target, make) for target, _, make in pair[0].targets(self)
                                 if self.routes[target].method == "GET" and not self.is_cached(pair, target)):
                for field, name in (("key", "flags/3"), ("prefix", "flags/")):
                    if field in self.routes[target].parameters:
                        self.exchange(pair, target, make, field, functools.partial(Probe, name=name))

    def check_live_stream(self, streams):
        """When the operator has received B's last change, A has received whatever was sent to it."""
        controls = [world.subscribe("operator") for world in self.worlds]
        for own, control in zip(streams, controls):
            own.poll(0)  # after a reconnection, a socket repeats its subscriptions only when it is used
            wait_for_message(control, "the subscription", lambda _: True)
        self.neighbors_write()
        received = []
        for world, own, control in zip(self.worlds, streams, controls):
            wait_for_message(control, "B's change", lambda message, world=world: message.get("id") == world.last_id)
            received.append([])
            while own.poll(0):
                received[-1] += [msgpack.unpackb(frame) for frame in own.recv_multipart()[1:]]
        self.judge("certificate, live stream", "a subscription to all topics", received)

    def run(self, sandbox):
        credentials = Credentials(sandbox)
        self.worlds = [World(sandbox, credentials, name) for name in ("left", "right")]
        self.neighbors = [Neighbor(world, self.chance.getrandbits(64)) for world in self.worlds]
        self.accesses = [[kind(world) for world in self.worlds] for kind in (Certificate, Token, TenantGateway)]
        streams = [world.subscribe("south") for world in self.worlds]
        self.play_round(Neighbor.change_tables)
        self.operator_writes({"key": names.A_TRIMMED_KEY, "tags": ["south/a"], "data": "never replaced"})
        for world in self.worlds if self.seed % 2 == 1 else ():
            world.fill_segment()  # so that the trim also deletes the index
        first_id = self.worlds[0].last_id + 1
        self.share_with_a()
        self.move_key_between_tenants()
        self.watch_while_neighbors_expire()
        self.expire_key_of_a()
        self.play_round(Neighbor.change_tables, Neighbor.hold_log)
        self.trim(first_id)
        self.probe_trimmed_tags()
        self.probe_current_values()
        self.move_key_between_tenants()
        self.play_round(Neighbor.hold_log, Neighbor.keep_tag)
        self.ask_cached_routes()
        self.check_coverage()
        self.check_controls()
        self.check_names_of_writers()
        self.check_live_stream(streams)
        for pair in self.accesses:
            for is_stream in [False] * REPEATS + [not isinstance(pair[0], Certificate)] * REPEATS:
                self.wait_for_change(pair, is_stream)
            if "follow" in self.routes and not isinstance(pair[0], Certificate):
                self.follow_while_neighbors_write(pair, False)
                self.follow_while_neighbors_write(pair, True)
        if definitions.CONSUL_ROUTES:
            ConsulPlay(self).run()
        # This round is the last, because the logs differ from then on if B's name decides about a write of A.
        for neighbor in self.neighbors:
            for _ in range(8):
                neighbor.fail_writes()
            self.foreign_write_names += neighbor.write_names
        self.play_round()
        check_subscribers(self.worlds[0])
