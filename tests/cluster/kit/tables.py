"""What the tests of published tables share: a database with ordinary roles, and the commands that compare."""
import json
from urllib.parse import quote

from kit.changes import changes_of
from kit.commands import endpoints_of, execute
from kit.harness import PATIENCE_S, check, wait_for
from kit.outbox import GRANTS, IN_USE, RELAY, Postgres, Relay, recipe, schema_of

PAGE = "docs/postgresql.md"
EQUAL, DIFFERENT, CANNOT_TELL = 0, 1, 2
PRICE = """CREATE TABLE price (id int PRIMARY KEY, tenant text, eur numeric, cost text);
    INSERT INTO price SELECT i, 't' || i %% 2, i FROM generate_series(1, %d) AS i;"""
PUBLISH = "SELECT changeagent.publish('price', 'shop/{tenant}/price/{id}', '{eur}');"


class Shop(Postgres):
    """The role `owner` has installed the schema, the relay's role has the manual's grants, and `app` has none."""

    def create(self, database, encoding, schema=RELAY, in_use=IN_USE):
        if database == "shop":
            self.sql('CREATE ROLE owner LOGIN; CREATE ROLE app LOGIN; CREATE ROLE "changeagent-outbox" LOGIN',
                     "postgres")
        self.sql("CREATE DATABASE %s OWNER owner ENCODING '%s' TEMPLATE template0" % (database, encoding), "postgres")
        self.own(schema_of(schema) + (recipe(PAGE, "grant_relay") if schema == RELAY else GRANTS) +
                 "RESET ROLE;" + in_use * (schema == RELAY), database)

    def own(self, text, database="shop"):
        return self.sql("SET ROLE owner;" + text, database)

    def relay_place(self, database="shop"):
        return self.place(database) + " user=changeagent-outbox"

    def relay(self, sandbox, nodes, *flags, database="shop", **more):
        return Relay(sandbox, self, nodes, place=self.relay_place(database), argv=[RELAY, *flags], **more)

    def run(self, nodes, *words, code=EQUAL, database="shop"):
        """Runs --compare or --repair, and returns what it has printed."""
        done = execute(RELAY, "--postgres", self.relay_place(database), *words,
                       *(["--endpoints", endpoints_of(nodes)] if nodes else []), code=code)
        return done.stdout + done.stderr

    def wait_backfilled(self, database="shop"):
        wait_for("the backfill", lambda: self.sql("SELECT bool_or(backfills) FROM changeagent.tables", database) == "f",
                 every=0.1)

    def answer(self, seconds=PATIENCE_S):
        """Polls as a deploy job does. Returns what has gone wrong with the requests for repairs, or nothing."""
        def poll():
            rows = self.own(recipe(PAGE, "coalesce(broken"))
            return "|waiting" not in rows and [rows.partition("|")[2]]
        return wait_for("the relay's answer", poll, every=0.1, seconds=seconds)[0]


def encoded(value):
    """A value as a part of a key."""
    text = quote(str(value), safe=":@+").replace("~", "%7E")
    return "%2E" + text[1:] if text.startswith(".") else text or "%"


def is_repair(change):
    return "outbox-repair" in change.get("headers", {})


def replay(changes):
    """The state of a consumer of these changes."""
    state = {}
    for change in changes:
        if change.get("delete"):
            state.pop(change["key"], None)
        else:
            state[change["key"]] = json.loads(change["data"])
    return state


def check_same(found, wanted, when=""):
    wrong = [(key, found.get(key), wanted.get(key)) for key in found | wanted if found.get(key) != wanted.get(key)]
    check(not wrong, "%s: %d keys differ between the log and the table: %.600s" % (when, len(wrong), wrong))


def check_prices(shop, node, when="", columns="id, tenant, eur"):
    """Compares the log with the table of PRICE, without the product's comparison."""
    shop.wait_empty()
    rows = shop.sql("SELECT to_json(t) FROM (SELECT %s FROM price WHERE tenant IS NOT NULL) AS t" % columns)
    check_same(replay(changes_of(node)), {"shop/%s/price/%s" % (encoded(row["tenant"]), row["id"]): row
                                          for row in map(json.loads, rows.splitlines())}, when)
