"""Repairs a damaged log among random transactions. SEED=n repeats the choices of a run, although not its timing.

Only the log is damaged, so the changes that the trigger has captured are the true history of each key. They must end
in the rows of the table, and a repair may only repeat what the last of them has said."""
import concurrent.futures
import itertools
import json
import os
import random
import re
import subprocess
import threading

import pytest
from kit.commands import endpoints_of, execute
from kit.files import read_text
from kit.harness import alone_when_long, ask_until, check, has_long_form, put_map, wait_for, wait_leader
from kit.nodes import one_node, wait_level
from kit.outbox import PSQL, RELAY, Relay, Session, Standby, start_pgbouncer
from kit.tables import EQUAL, Shop, check_same, encoded, is_repair

ROWS = 900
PUBLISH = {"price": "SELECT changeagent.publish('price', 'shop/{id}', '{n%s}', '{tenant}/prices');",
           "item": "SELECT changeagent.publish('item', 'shop/{tenant}/item/{id}', '{n%s}');"}
TRACK = "SELECT changeagent.track_columns('price'), changeagent.track_columns('item');"
REPAIR = "--repair", "--delete", "2000"
FINGERPRINTS = "SELECT fingerprint FROM changeagent.tables"
TENANTS = "acme", "a/b", ".é %", ""
ZONES = "UTC", "Asia/Tokyo", "America/St_Johns"
LEVELS = "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"
CONFLICTS = "40001", "40P01", "23505"
SCHEMA = """
CREATE TABLE price (id int PRIMARY KEY, tenant text, n int, at timestamptz DEFAULT now(), hidden int);
CREATE TABLE item (LIKE price INCLUDING ALL) PARTITION BY RANGE (id);
CREATE TABLE only_part PARTITION OF item DEFAULT;
GRANT ALL ON price, item TO app;
CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    EXECUTE format((ARRAY['UPDATE %s SET n = n + 1', 'UPDATE %s SET n = n + 1, tenant = ''acme''', 'DELETE FROM %s'])
                   [1 + new.n % 3] || ' WHERE id = $1', TG_ARGV[0]) USING new.id;
    RETURN NULL;
END $$;
CREATE TRIGGER a AFTER INSERT OR UPDATE ON price FOR EACH ROW WHEN (new.n % 10 = 0) EXECUTE FUNCTION again(price);
CREATE TRIGGER a AFTER INSERT OR UPDATE ON item FOR EACH ROW WHEN (new.n % 10 = 0) EXECUTE FUNCTION again(item);
""" + PUBLISH["price"] % ",at" + PUBLISH["item"] % ",at" + TRACK + """
INSERT INTO price SELECT generate_series(0, 899), 'acme', 1;
INSERT INTO item TABLE price;

-- The relay is slow between its choice of an order and its look at the waiting rows.
CREATE FUNCTION linger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM pg_sleep(0.03) FROM changeagent.outbox WHERE id = new.ids[1] AND ctype = 'changeagent/order';
    RETURN NULL;
END $$;
CREATE TRIGGER linger AFTER UPDATE OF ids ON changeagent.relay FOR EACH ROW EXECUTE FUNCTION linger();
"""
INSERT = ("INSERT INTO {table} (id, tenant, n) VALUES ({id}, {tenant}, {n})"
          " ON CONFLICT (id) DO UPDATE SET n = {n}, tenant = {tenant}")
UPDATE = "UPDATE {table} SET n = {n}, at = clock_timestamp() WHERE id = {id}"
DELETE = "DELETE FROM {table} WHERE id = {id}"
STATEMENTS = (INSERT, INSERT, UPDATE, UPDATE, DELETE, DELETE + ";" + INSERT,
              "UPDATE {table} SET tenant = {tenant} WHERE id = {id}",
              "UPDATE {table} SET id = {other} WHERE id = {id}",
              "UPDATE {table} SET hidden = {n} WHERE id = {id}",
              "SAVEPOINT s;" + UPDATE + "; ROLLBACK TO s")
SLOW = "UPDATE {table} SET n = {n} WHERE id BETWEEN {id} AND {id} + 8; SELECT FROM pg_sleep({pause})"
# What a framework does to a published column, and to a hidden one. Each leaves the column {new} in place of {old}.
GENERATED = (["RENAME {old} TO {new}"], ["ALTER {old} TYPE text USING {old} || id", "RENAME {old} TO {new}"],
             ["DROP {old}", "ADD {old} text DEFAULT {value}", "RENAME {old} TO {new}"])
SECRETS = ["secret%d" % number for number in range(100)]


def address(table, tenant, number):
    """The key and the tag of a row."""
    if table == "price":
        return "shop/%d" % number, encoded(tenant) + "/prices"
    return "shop/%s/item/%d" % (encoded(tenant), number), "shop/%s/item" % encoded(tenant)


class Writer:
    def __init__(self, sandbox, shop, seed, number):
        self.draw, self.commits, self.is_slow = random.Random(seed * 10 + number), 0, number < 2
        self.begin = "BEGIN ISOLATION LEVEL %s; SET LOCAL timezone = '%s'" % (LEVELS[number % 3], ZONES[number // 2])
        self.psql = sandbox.run([*PSQL, "-v", "ON_ERROR_STOP=0", "-o", os.devnull, shop.place() + " user=app"],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)

    def statement(self, form):
        draw = self.draw
        return form.format(table=draw.choice(("price", "item")), id=draw.randrange(ROWS), other=draw.randrange(ROWS),
                           tenant=draw.choice(["NULL"] + ["'%s'" % tenant for tenant in TENANTS] * 3),
                           n=draw.randrange(1 << 30), pause=draw.random() / 6)

    def run(self, stop, failover=None):
        while not stop.is_set():
            forms = [SLOW] if self.is_slow else self.draw.choices(STATEMENTS, k=self.draw.choice((1, 1, 3)))
            end = "COMMIT" if self.draw.random() < 0.9 else "ROLLBACK"
            text = ";".join([self.begin, *map(self.statement, forms), end])
            print(text.replace(";", r"\;") + ";\n\\echo :SQLSTATE\n\\if :ERROR\nROLLBACK;\n\\endif",
                  file=self.psql.stdin, flush=True)
            state = self.psql.stdout.readline().strip()
            if not state and failover is not None and failover.is_set():
                return
            check(state == "00000" or state in CONFLICTS, "a write has failed with %r: %s" % (state, text))
            self.commits += (state, end) == ("00000", "COMMIT")


class Judge:
    """`captured` and `state` map keys to a tag and a value. `by_tag` is what the followers of the tags have."""

    def __init__(self):
        self.since, self.repairs, self.captured, self.state, self.by_tag = 0, 0, {}, {}, {}
        self.repair_ids = set()

    def take(self, change, following):
        key, tag = change["key"], (change.get("tags") or [None])[0]
        value = None if change.get("delete") else (tag, json.loads(change["data"]))
        self.state[key] = value
        if is_repair(change):
            check(change["headers"]["outbox-id"] not in self.repair_ids, "change %d repeats an id" % change["id"])
            self.repair_ids.add(change["headers"]["outbox-id"])
            self.repairs += 1
            changes_tag = value is None and is_repair(following) and following["key"] == key
            check(changes_tag or value == self.captured.get(key),
                  "change %d repairs %s to %s, after writing %s" % (change["id"], key, value, self.captured.get(key)))
        elif "outbox-id" in change.get("headers", {}):
            self.captured[key] = self.by_tag[key, tag] = value

    def read(self, shop, node, hidden=()):
        """Takes the new changes, and returns what the log should have."""
        changes, page, table = [], {"at_end": False}, {}
        while not page["at_end"]:
            page = ask_until(node.places()["api"], "list", "list_is", since=self.since, limit=10000,
                             consistency="linearizable")
            changes += page["changes"]
            self.since = changes[-1]["id"] if changes else self.since
        changes = [change for change in changes if not change["key"].startswith(".outbox/")]
        for change, following in zip(changes, changes[1:] + [{}]):
            self.take(change, following)
        for name in "price", "item":
            for row in map(json.loads, shop.sql("SET timezone = UTC; SELECT to_jsonb(t) - 'hidden' FROM %s AS t"
                                                " WHERE tenant IS NOT NULL" % name).splitlines()):
                key, tag = address(name, row["tenant"], row["id"])
                table[key] = tag, {column: row[column] for column in row if column not in hidden}
        return table

    def check(self, shop, node):
        table = self.read(shop, node)
        check_same(self.captured, table, "captured")
        check_same(self.by_tag, {(key, value[0]): value for key, value in table.items()}, "by tag")
        check_same(self.state, table, "repaired")


class LossJudge(Judge):
    """The database has lost writes, so only the end of each key's history is known."""

    def take(self, change, following):
        self.state[change["key"]] = None if change.get("delete") else (change["tags"][0], json.loads(change["data"]))

    def check(self, shop, node):
        check_same(self.read(shop, node), self.state, "repaired")


class TrackingJudge(Judge):
    """The trigger skips the writes that follow a migration, so only the end of each key's history is known."""

    def take(self, change, following):
        key, tag = change["key"], change["tags"][0]
        value = None if change.get("delete") else (tag, json.loads(change["data"]))
        self.state[key] = self.by_tag[key, tag] = value
        self.repairs += is_repair(change)
        check("SECRET" not in str(value) and (value or not is_repair(change)), change)

    def check(self, shop, node):
        table = self.read(shop, node, SECRETS)
        check_same(self.by_tag, {(key, value[0]): value for key, value in table.items()}, "by tag")
        check_same(self.state, table, "tracked")


def damage(node, draw):
    changes = []
    for _ in range(1000):
        key, tag = address(draw.choice(("price", "item")), draw.choice(TENANTS), draw.randrange(ROWS))
        changes.append({"key": key, "tags": [tag], **draw.choice(({"delete": True}, {"data": b"0"}))})
    wait_for("the damage",  # a node that is killed does not reply
             lambda: (put_map(node.places()["api"], {"changes": changes}, 5) or {}).get("verb") == "put_done")


def backfill(shop, *argv):
    """The relay copies both tables again, by ranges. A repair then overwrites the keys that it has left alone."""
    shop.own("UPDATE changeagent.published SET backfills = true")
    shop.wait_backfilled()
    execute(*argv, *REPAIR, code=EQUAL)


def migrate(migration, shop, node, draw):
    """Replaces the triggers of a table beside its writers, and announces the damage by a request."""
    table = draw.choice(("price", "item", "item"))
    migration.sql("BEGIN;" + PUBLISH[table] % "" + PUBLISH[table] % ",at" +
                  "SELECT changeagent.repair('price', 1000), changeagent.repair('item', 1000)")
    try:
        damage(node, draw)
    finally:
        migration.sql("COMMIT")  # or the writers would wait forever
    check(shop.answer(300) == "", shop.answer())
    migration.sql("BEGIN; SELECT changeagent.unpublish('%s');" % table + PUBLISH[table] % ",at" + TRACK + "COMMIT")


@has_long_form
@alone_when_long
@pytest.mark.parametrize("way", ["direct", "pooled"])
def test_no_repair_overtakes_a_write(sandbox, way):
    seed = int(os.environ.get("SEED") or random.randrange(1 << 31))
    sandbox.say("SEED=%d" % seed)
    draw, judge, nodes, rounds = random.Random(seed), Judge(), sandbox.cluster(3).nodes, 0
    wait_level(wait_leader(nodes))
    with Shop("deadlock_timeout=50", "fsync=off") as shop, concurrent.futures.ThreadPoolExecutor(7) as threads:
        shop.own("ALTER DATABASE shop RESET enable_indexscan;" + SCHEMA)
        place = start_pgbouncer(sandbox, shop) % "transaction" if way == "pooled" else shop.relay_place()
        relays = [Relay(sandbox, shop, nodes, "relay%d" % poll_ms, poll_ms, place) for poll_ms in (10, 100)]
        writers = [Writer(sandbox, shop, seed, number) for number in range(6)]
        argv = RELAY, "--postgres", place, "--endpoints", endpoints_of(nodes)
        migration = Session(sandbox, shop.place() + " user=owner options=--client-min-messages=error")
        shop.wait_backfilled()
        while rounds < 4 or sum(writer.commits for writer in writers) < sandbox.times(0, 200_000):
            stop, leader, rounds = threading.Event(), wait_leader(nodes), rounds + 1
            writing = [threads.submit(writer.run, stop) for writer in writers]
            try:
                execute(*argv, "--compare", code=EQUAL)
                is_request = rounds % 3 == 2
                if is_request:
                    repair = threads.submit(migrate, migration, shop, leader, random.Random(draw.random()))
                else:
                    damage(leader, draw)
                    repair = (threads.submit(backfill, shop, *argv) if rounds % 3 == 0 else
                              threads.submit(execute, *argv, *REPAIR, code=EQUAL))
                concurrent.futures.wait([repair], draw.random())
                # Behind a pool, the relays' own work would wait for the lease of a killed one.
                victim = leader if rounds % 4 == 0 or (rounds % 3 != 1 and way == "pooled") else draw.choice(relays)
                victim.kill()
                victim.start()
                repair.result()
            finally:
                stop.set()
            for writer in writing:
                writer.result()
            shop.wait_empty()
            judge.check(shop, wait_leader(nodes))
        deadlocks = re.findall(r"Process \d+: .*changeagent.(?:un)?publish.*", read_text(shop.dir, "log.txt"))
        check(not deadlocks, deadlocks)
        check(judge.repairs > 0, "nothing was repaired")
        check(shop.sql("SELECT is_called FROM changeagent.skipped_id_seq") == "f", "a write was skipped")
        sandbox.say("%d commits, and %d repairs that wrote %d rows" % (
            sum(writer.commits for writer in writers), rounds, judge.repairs))


@has_long_form
@alone_when_long
def test_a_backfill_or_repair_outlasts_a_failover_of_the_database(sandbox):
    """The last failover loses transactions that the log has, so only a repair can make the two equal."""
    seed = int(os.environ.get("SEED") or random.randrange(1 << 31))
    sandbox.say("SEED=%d" % seed)
    draw, judge, node = random.Random(seed), Judge(), wait_level(one_node(sandbox))
    with Shop("deadlock_timeout=50", "fsync=off") as shop, concurrent.futures.ThreadPoolExecutor(7) as threads:
        shop.own("ALTER DATABASE shop RESET enable_indexscan;" + SCHEMA)
        argv = RELAY, "--postgres", shop.relay_place(), "--endpoints", endpoints_of([node])
        for number in range(2):
            Relay(sandbox, shop, [node], "relay%d" % number, 10, shop.relay_place())
        shop.wait_backfilled()
        for left in reversed(range(sandbox.times(3, 40))):
            with Standby(shop, is_synchronous=left > 0) as standby:
                writers = [Writer(sandbox, shop, seed + left, number) for number in range(6)]
                failover = threading.Event()
                writing = [threads.submit(writer.run, failover, failover) for writer in writers]
                try:
                    damage(node, draw)
                    if left == 0:
                        standby.sql("ALTER SYSTEM RESET primary_conninfo; SELECT pg_reload_conf()")
                    shop.own("UPDATE changeagent.published SET backfills = %s" % (left % 2 == 0))
                    repair = threads.submit(execute, *argv, *REPAIR if left % 2 else ["--compare"])
                    shop.wait_rows("an order", "SELECT 1 FROM changeagent.outbox WHERE headers ? 'pattern'")
                    concurrent.futures.wait([repair], draw.random() / 3)
                finally:
                    failover.set()
                standby.take_over()
            for work in *writing, repair:
                work.result()
            shop.wait_backfilled()
            execute(*argv, *REPAIR, code=EQUAL)
            if left == 0:
                judge = LossJudge()
            judge.check(shop, node)


@has_long_form
@alone_when_long
def test_tracked_migrations_fail_no_write_and_lose_none(sandbox):
    seed = int(os.environ.get("SEED") or random.randrange(1 << 31))
    sandbox.say("SEED=%d" % seed)
    draw, judge, node = random.Random(seed), TrackingJudge(), wait_level(one_node(sandbox))
    with Shop("deadlock_timeout=50", "fsync=off") as shop, concurrent.futures.ThreadPoolExecutor(6) as threads:
        shop.own("ALTER DATABASE shop RESET enable_indexscan;" + SCHEMA)
        for table in PUBLISH:
            shop.own("ALTER TABLE %s ADD secret0 text DEFAULT 'SECRET';" % table +
                     "SELECT changeagent.track_columns('%s', new_columns => true);" % table)
        relays = [Relay(sandbox, shop, [node], "relay%d" % number, 10, shop.relay_place()) for number in range(2)]
        writers = [Writer(sandbox, shop, seed, number) for number in range(6)]
        shop.wait_backfilled()
        shop.own("ALTER TABLE price ADD note0 text DEFAULT 'a'; ALTER TABLE item ADD note0 text DEFAULT 'a'")
        for number in range(sandbox.times(1, 20)):
            stop = threading.Event()
            writing = [threads.submit(writer.run, stop) for writer in writers]
            try:
                for table, name in itertools.product(PUBLISH, ("note", "secret")):
                    for action in draw.choice(GENERATED):
                        shop.own("ALTER TABLE %s " % table + action.format(
                            old=name + str(number), new=name + str(number + 1), value="'%s'" % name.upper()))
                        if name == "secret" and "ADD" in action:  # unseen, it would be a new column after the rename
                            shop.wait_rows("a look", FINGERPRINTS, lambda rows: "due" not in rows)
                victim = draw.choice(relays)
                victim.kill()
                victim.start()
                check(shop.answer(300) == "", shop.answer())
            finally:
                stop.set()
            for writer in writing:
                writer.result()
            shop.wait_empty()
            judge.check(shop, node)
        deadlocks = re.findall(r"Process \d+: .*begin_comparison.*", read_text(shop.dir, "log.txt"))
        check(not deadlocks and judge.repairs > 0, (deadlocks, judge.repairs))
        sandbox.say("%d commits, and %d repaired rows" % (sum(writer.commits for writer in writers), judge.repairs))
