"""Tenant B, and what the operator does for it. Each step draws other data for each cluster, but the same number of
changes, so that all ids are equal."""
import hashlib
import json
import random
import struct

from kit.checkpoints import begin_record, end_record, record
from kit.harness import check, tool
from kit.validators import Validator
import names
from zmq.utils import z85


def txid_of(write_name):
    """The txid that a gateway without tokens derives from an Idempotency-Key."""
    text = write_name.encode()
    return hashlib.blake2b(bytes(32) + struct.pack("<Q", len(text)) + text, digest_size=32).digest()[:16]


def secret(chance):
    return "%s-%x" % (names.SECRET, chance.getrandbits(chance.choice([8, 64, 1024])))


def list_checkpoint(world, scope, by, **fields):
    """Lists two checkpoints, because a single one would stop every trim, and starts a third."""
    record(world.node, scope=scope)  # removes the previous ones
    for change, after in ((world.last_id - 2, 0), (world.last_id - 1, world.last_id - 2)):
        begin_record(world.node, scope, change, after, by)
        end_record(world.node, scope, change, by, **fields)
    # An expiry during the run would show first in the cluster that has the later entry.
    begin_record(world.node, scope, world.last_id, world.last_id - 1, by, takeover_s=600)


class Neighbor:
    """B in one cluster. It uses only some of the names that A probes."""

    def __init__(self, world, seed):
        self.world, self.chance = world, random.Random(seed)
        self.names = self.chance.sample(names.B_NAMES, len(names.B_NAMES) // 2)
        self.write_names = []
        self.closed_port, self.validator = tool.free_ports(1)[0], Validator()

    def new_write_name(self):
        self.write_names.append("%s-%x" % (names.SECRET, self.chance.getrandbits(64)))
        return self.write_names[-1]

    def draw_change(self):
        chance = self.chance
        key, tags = chance.choice(self.names), chance.sample(self.names, chance.randint(1, 3))
        if chance.random() < 0.2:
            inherits = chance.random() < 0.5
            return {"key": key, "delete": True, **({} if inherits else {"tags": tags})}
        if "/" in key and chance.random() < 0.2:
            return {"key": key, "data": secret(chance),
                    "headers": {"changeagent-ttl": str(chance.randint(9999, 99999))}}
        optional = {"key": key, "type": chance.randrange(9), "headers": {secret(chance)[:20]: secret(chance)},
                    "ctype": "text/" + secret(chance)[:20]}
        return {"tags": tags, "data": secret(chance),
                **{name: value for name, value in optional.items() if chance.random() < 0.7}}

    def write(self, count):
        client, changes = self.chance.choice(names.B_CLIENTS), [self.draw_change() for _ in range(count)]
        if self.chance.random() < 0.7:
            self.world.write(client, changes, txid_of(self.new_write_name()))
        else:
            headers = {"Idempotency-Key": self.new_write_name(), **self.world.credentials.headers[client]}
            self.world.gateways["operator"].json("POST", "/changes", json.dumps({"changes": changes}), headers)
        self.world.read_new_rows()

    def take_key(self, key):
        """Gives the key a value and tags of B, or deletes it under those tags."""
        change = {"delete": True} if self.chance.random() < 0.3 else {"data": secret(self.chance), "type": 3}
        tags = self.chance.sample(self.names, self.chance.randint(1, 3))
        self.world.write("operator", [{"key": key, "tags": tags, **change}])
        self.world.read_new_rows()

    def write_expiring(self):
        change = {"key": self.chance.choice(self.names), "tags": self.chance.sample(self.names, 2)}
        self.world.write("north", [dict(change, headers={"changeagent-ttl": "1"})])

    def fail_writes(self):
        """Leaves outcomes without changes: an unmet condition, an abort and a rejection."""
        client, change = self.chance.choice(names.B_CLIENTS), self.draw_change()
        body = {"expect": [{"tag": self.chance.choice(self.names), "id": 1 << 40}], "changes": [change]}
        self.world.put(client, body, txid_of(self.new_write_name()))
        self.world.clients[client].ask("outcome", txid=txid_of(self.new_write_name()), born=self.world.born, abort=True)
        self.world.put("operator", {"name": "rejects", "tag": "west/priced", "url": self.validator.url}, validator=True)
        body = {"changes": [{"tags": ["west/priced"], "data": '{"eur": 0}'}]}
        reply = self.world.put(client, body, txid_of(self.new_write_name()), settle=True)
        check(reply.get("error") == "E_REJECTED", "the validator has not rejected a put: %r" % reply)

    def term(self):
        return self.chance.choice(self.names + names.B_TERMS)

    def selector(self):
        by_prefix = self.chance.random() < 0.3
        return {"prefix": self.chance.choice(names.B_PATHS)} if by_prefix else {"tag": self.term()}

    def report_failure(self):
        """Reports as a watcher, through the gateway that A's token uses too."""
        world, label = self.world, self.chance.choice(names.B_LABELS)
        world.clients[label.partition(".")[0]].ask("heartbeat", consumer=label, process=self.chance.randrange(10 ** 6),
                                                   prefix=self.chance.choice(names.B_PATHS))
        path = "/consumers/%s?prefix=%s&cursor=%s&failed=1" % (label, self.chance.choice(names.B_PATHS),
                                                               world.cursor(world.last_id))
        world.gateways["operator"].json("PUT", path, secret(self.chance),
                                        world.credentials.headers[label.partition(".")[0]])

    def report_without_permission(self):
        """The cluster may record a rejected report, but not where A sees it."""
        world, chance = self.world, self.chance
        report = {"name": chance.choice(names.A_CONSUMERS + names.B_LABELS), "position": world.last_id,
                  "history": world.hello["history"], "prefix": chance.choice(names.A_READ_KEYS + names.B_PATHS)}
        world.put(chance.choice(names.B_CLIENTS), report, consumer=True)
        world.clients[chance.choice(names.B_CLIENTS)].ask("heartbeat", consumer=report["name"], prefix=report["prefix"],
                                                          process=chance.randrange(10 ** 6))

    def change_tables(self):
        """Changes the tables in ways that do not stop a trim."""
        world, chance = self.world, self.chance
        label = chance.choice(names.B_LABELS)
        place = {"name": label, "position": world.last_id - chance.randrange(2), "history": world.hello["history"]}
        world.put(label.partition(".")[0], place, consumer=True)
        seat = {"name": chance.choice(names.B_LABELS), "process": chance.randint(1, 2)}
        world.put(seat["name"].partition(".")[0], dict(seat, **{chance.choice(["claim", "claim", "release"]): True}),
                  consumer=True)
        self.report_failure()
        self.report_without_permission()
        world.put("operator", {**self.selector(), "changes_s": chance.randint(10 ** 4, 10 ** 5)}, rule=True)
        world.put("operator", {"name": label, **self.selector(), "on_failure": 1, "timeout_ms": 50,
                               "url": "http://127.0.0.1:%d/%s" % (self.closed_port, secret(chance)[:20])},
                  validator=True)
        world.put("operator", {"name": label, "key": z85.encode(chance.randbytes(32)).decode()}, client=True)
        world.put("operator", {"writer": chance.randbytes(16), "until": world.born // 10 ** 9 + 3600}, revoke=True)
        if chance.random() < 0.3:
            world.put("operator", {"name": label}, **{chance.choice(["consumer", "validator", "client"]): True})

    def hold_log(self):
        """Changes the tables that keep the log from its current end on."""
        world, chance = self.world, self.chance
        label = chance.choice(names.B_LABELS)
        world.put("operator", {"name": label, "from": world.last_id, "for_s": chance.randint(600, 6000)}, holder=True)
        for scope in (self.term(), self.term(), "*"):
            list_checkpoint(world, scope, label, rows=chance.randint(1, 99), sha256=chance.randbytes(32))

    def keep_tag(self):
        self.world.put("operator", {"tag": self.term(), "keep_s": self.chance.randint(600, 6000)}, rule=True)
