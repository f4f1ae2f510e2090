"""What the tests of published tables share: a database with ordinary roles, and the commands that compare."""
import json
from urllib.parse import quote

from kit.changes import changes_of
from kit.commands import endpoints_of, execute
from kit.harness import PATIENCE_S, check
from kit.outbox import GRANTS, IN_USE, RELAY, Postgres, Relay, recipe, schema_of

PAGE = "docs/postgresql.md"
EQUAL, DIFFERENT, CANNOT_TELL = 0, 1, 2
PRICE = """CREATE TABLE price (id int PRIMARY KEY, tenant text, eur numeric, cost text);
    INSERT INTO price SELECT i, 't' || i %% 2, i FROM generate_series(1, %d) AS i;"""
ROLES = 'CREATE ROLE owner LOGIN; CREATE ROLE app LOGIN; CREATE ROLE "changeagent-outbox" LOGIN;'
PUBLISH = "SELECT changeagent.publish('price', 'shop/{tenant}/price/{id}', '{eur}');"


class Shop(Postgres):
    """The role `owner` has installed the schema, the relay's role has the manual's grants, and `app` has none."""

    def statements_for(self, database, encoding, schema=None, in_use=IN_USE):
        creation = "CREATE DATABASE %s OWNER owner ENCODING '%s' TEMPLATE template0" % (database, encoding)
        content = (schema_of(RELAY) + recipe(PAGE, "grant_relay") + "RESET ROLE;" + in_use if schema is None
                   else schema + GRANTS)
        return ROLES * (database == "shop") + creation, "SET ROLE owner;" + content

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
        self.wait_rows("the backfill", "SELECT bool_or(backfills) FROM changeagent.tables", "f", database)

    def wait_proof(self, seconds=PATIENCE_S):
        self.wait_rows("an equal comparison", "SELECT bool_and(repairs_itself) FROM changeagent.tables", "t",
                       seconds=seconds)

    def answer(self, seconds=PATIENCE_S):
        """Polls as a deploy job does. Returns what has gone wrong with the requests for repairs, or nothing."""
        rows = self.wait_rows("the relay's answer", "SET ROLE owner;" + recipe(PAGE, "coalesce(broken"),
                              lambda rows: "|waiting" not in rows, seconds=seconds)
        return rows.partition("|")[2]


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


def check_prices(shop, node, when="", columns="id, tenant, eur", prefix=""):
    """Compares the keys under `prefix` with the table of PRICE, without the product's comparison."""
    shop.wait_empty()
    rows = shop.sql("SELECT to_json(t) FROM (SELECT %s FROM price WHERE tenant IS NOT NULL) AS t" % columns)
    found = {key: row for key, row in replay(changes_of(node)).items() if key.startswith(prefix)}
    check_same(found, {"%s%s/price/%s" % (prefix or "shop/", encoded(row["tenant"]), row["id"]): row
                       for row in map(json.loads, rows.splitlines())}, when)
