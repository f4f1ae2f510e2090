"""Seeded stories of databases that may be mistaken for each other, and of a cluster that loses changes.

Each row has the number of the database that wrote it last, and of that write. After every loss, a page may be live
only with all that the right database had before, and no repair may write what that database does not have."""
import contextlib
import os
import random
import threading

import pytest
from kit.changes import changes_of, keyed, write
from kit.commands import execute
from kit.harness import check, has_long_form, wait_for
from kit.live import LiveNode, Page, prices_of
from kit.outbox import PROGRAMS, RELAY, Relay, Session, Standby
from kit.tables import PRICE, PUBLISH, Shop, is_repair

EVENTS = "none", "restart", "former primary", "dump", "staging", "wrong endpoint"


class Story(contextlib.ExitStack):
    def __init__(self, sandbox, seed):
        super().__init__()
        self.sandbox, self.draw, self.name, self.count = sandbox, random.Random(seed), "s%d." % seed, 100
        self.relays, self.backups, self.told = [], [None], []

    def begin(self):
        self.shop = self.enter_context(Shop())
        self.shop.own(PRICE % 12 + PUBLISH)
        self.node = self.add_node("n")
        self.relay = self.add_relay(self.shop, self.node)
        self.shop.wait_proof()
        self.settle()

    def add_node(self, name):
        node = LiveNode(self.sandbox, None, self.name + name)
        self.callback(node.kill)
        return node

    def add_relay(self, shop, node, database="shop"):
        relay = Relay(self.sandbox, shop, [node], self.name + "relay%d" % len(self.relays), 50,
                      shop.relay_place(database))
        self.relays.append(relay)
        self.callback(relay.kill)
        return relay

    def change(self):
        """The right database gives each value only once, and ever higher ones."""
        self.count += 1
        return ("UPDATE price SET eur = {0} WHERE id = 1; INSERT INTO price VALUES ({0}, 't1', {0});"
                "DELETE FROM price WHERE id = (SELECT min(id) FROM price WHERE id > 1 AND tenant = 't1');"
                ).format(self.count)

    def settle(self):
        self.shop.own(self.change())
        self.shop.wait_empty()
        with Page(self.node, "t1") as page:
            page.wait_live(prices_of(self.shop))
        self.backups.append(self.node.save())

    def wait_source(self, shop):
        run = shop.sql("SELECT server FROM changeagent.tables")
        wait_for("the new source", lambda: run in self.node.cli("get", "--raw", ".outbox/shop/*/price/*").stdout)

    def wait_superseded(self, shop):
        shop.wait_rows("the mark", "SELECT equal_history FROM changeagent.tables", "superseded")

    def copy(self):
        """Returns a promoted copy of the database. The original keeps running."""
        copy = self.enter_context(Standby(self.shop, is_synchronous=False))
        copy.control("pg_ctl", "promote", "-w")
        copy.__class__ = Shop
        return copy

    def restart(self):
        self.shop.control("pg_ctl", "stop", "-m", "fast")
        self.shop.start()
        self.wait_source(self.shop)
        self.shop.wait_proof()

    def former_primary(self):
        former, self.shop = self.shop, self.copy()
        self.relay = self.add_relay(self.shop, self.node)
        self.wait_source(self.shop)
        self.shop.wait_proof()
        self.wait_superseded(former)

    def dump(self):
        """An old dump runs beside the database for a while, and is then mistaken for it by a relay."""
        dump, other = self.shop.dir + "/dump", self.enter_context(Shop())
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", dump, self.shop.place(), code=0)
        self.settle()
        execute(PROGRAMS + "pg_restore", "--clean", "--if-exists", "-1", "-d", other.place(), dump, code=0)
        self.add_relay(other, self.node).wait_for("table_compared")
        self.wait_superseded(self.shop)

    def staging(self):
        """Its relay has its own cluster, or by mistake that of production."""
        copy = self.copy()
        if self.draw.random() < 0.5:
            self.add_relay(copy, self.add_node("staging"))
            copy.wait_proof()
            return
        self.add_relay(copy, self.node)
        copy.wait_proof()
        self.wait_superseded(self.shop)
        self.backups.append(self.node.save())
        self.shop.own(self.change())
        self.wait_superseded(copy)

    def wrong_endpoint(self):
        other = self.add_node("other")
        write(other, keyed("shop/t1/price/1"))
        self.relay.kill()
        self.shop.own(self.change())
        check(self.add_relay(self.shop, other).process.wait(60) == 100, "the relay goes on")
        check(len(changes_of(other)) == 1 and other.cli("get", ".outbox/shop/*/price/*").returncode != 0, "")
        self.relay.start()

    def lose(self, must_heal):
        """Restores a backup or deletes the directory, under writes."""
        self.shop.wait_empty()
        before, saved, stop = self.count, self.draw.choice(self.backups), threading.Event()
        oldest = min(row["id"] for row in prices_of(self.shop).values() if row["id"] > 1)
        self.told.append("backup %d" % self.backups.index(saved))

        def check_live(rows):
            check(rows["shop/t1/price/1"]["eur"] >= before and len(rows) == 6 and
                  all(row["id"] == 1 or row["id"] >= oldest for row in rows.values()), rows)

        def keep_writing():
            with contextlib.closing(Session(None, self.shop.place())) as session:
                while not stop.wait(0.3):
                    session.sql("BEGIN;" + self.change() + "COMMIT")
        writer = threading.Thread(target=keep_writing)
        writer.start()
        try:
            self.node.restore(saved)
            old = len(changes_of(self.node))
            if saved is None:  # a client stays with its first cluster
                for relay in self.relays:
                    if relay.process.poll() is None:
                        relay.kill()
                        relay.start()
                wait_for("the first key", lambda: not must_heal or self.has_source(), every=0.1)
            self.judge(check_live, must_heal, saved)
        finally:
            stop.set()
            writer.join()
        self.shop.wait_empty()
        wrong = [one for one in changes_of(self.node)[old:] if is_repair(one) and one["key"] == "shop/t1/price/1"
                 and int(bytes(one["data"]).split(b'"eur": ')[1].split(b",")[0]) < before]
        check(not wrong, wrong)
        with Page(self.node, "t1") as page:
            page.wait_live(prices_of(self.shop))

    def has_source(self):
        return self.node.cli("get", ".outbox/shop/*/price/*").returncode == 0

    def judge(self, check_live, must_heal, saved):
        if saved is None and not must_heal:  # without --postgres, nothing holds a page until there is a key
            wait_for("a relay", lambda: self.has_source() or "another source" in str(self.node.findings()), every=0.2)
            if not self.has_source():
                self.repair()
        with Page(self.node, "t1", check_live) as page:
            page.wait("a state or advice", lambda: not page.is_stale or (not must_heal and "--repair" in page.refusal))
            if page.is_stale:
                self.repair()
            page.wait("a state", lambda: page.shown is not None)

    def repair(self):
        self.told.append("--repair")
        execute(RELAY, "--postgres", self.shop.relay_place(), "--endpoints", self.node.api, "--repair", "--delete",
                "100", code=0)

    def tell(self, event):
        self.begin()
        self.told.append(event)
        getattr(self, event.replace(" ", "_"), lambda: None)()
        self.settle()
        self.lose(must_heal=event in ("none", "wrong endpoint"))


@has_long_form
@pytest.mark.parametrize("event", EVENTS)
def test_the_relay_repairs_only_from_the_right_database_into_the_right_cluster(sandbox, event):
    first = int(os.environ.get("SEED") or random.randrange(1 << 20))
    for seed in range(first, first + int(os.environ.get("STORIES") or sandbox.times(1, 40))):
        with Story(sandbox, seed) as story:
            try:
                story.tell(event)
            finally:
                sandbox.say("SEED=%d: %s" % (seed, ", ".join(story.told)))
