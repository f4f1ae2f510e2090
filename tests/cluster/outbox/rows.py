"""A row that commits reaches the log, in every encoding; and the examples of docs/outbox.md, as printed."""
import json
import os
import subprocess

import pytest
from kit.changes import changes_of
from kit.commands import CHANGEAGENT, execute
from kit.harness import check, run_tool, tool, wait_leader
from kit.manual import blocks
from kit.nodes import one_node
from kit.outbox import HANDWRITTEN, PROGRAMS, RELAY, ROW, Postgres, Relay, check_arrived, schema_of
from kit.outbox_upgrades import stored_schema
from kit.shell import same

INSERT = "INSERT INTO changeagent.outbox (%s) VALUES (%s);"
HEADERS = "(SELECT jsonb_object_agg(i, jsonb_build_array(i)) FROM generate_series(1, %d) AS i)"
INVALID = r"convert_from('\xe4', 'SQL_ASCII')"
# A column, the largest value that the log accepts and what it becomes there, and a value that is too large.
LIMITS = (
    ("key", "repeat('ä', 512)", "ä" * 512, "repeat('ä', 513)"),
    ("ctype", "repeat('ä', 64)", "ä" * 64, "repeat('ä', 65)"),
    ("data", "repeat('ä', 524288)", "ä".encode() * 524288, "repeat('ä', 524289)"),
    ("tags", "ARRAY[repeat('ä', 128)]", ["ä" * 128], "ARRAY[repeat('ä', 129)]"),
    ("tags", "ARRAY['größe', '\xa0']", ["größe", "\xa0"], "ARRAY['a\x9f']"),
    ("headers", "jsonb_build_object('a', repeat('ä', 7995))", {"a": "ä" * 7995},
     "jsonb_build_object('a', repeat('ä', 7996))"),
    ("headers", HEADERS % 63 + " || '{\"a\": null}'", {str(i): "[%d]" % i for i in range(1, 64)}, HEADERS % 64),
    ("headers", "'{\"outbox-id\": null}'", {}, "'{\"outbox-id\": \"1\"}'"),
)


def rejected(shop, database, rows):
    """For each column and value, whether its INSERT fails for a limit or for its encoding."""
    done = shop.try_sql("\\unset ON_ERROR_STOP\n" + "".join(
        "BEGIN;" + INSERT % row + "\n\\echo :SQLSTATE\nROLLBACK;" for row in rows), database)
    return [state in ("23514", "22021") for state in done.stdout.split()]


def test_outbox_accepts_exactly_the_rows_that_the_log_accepts(sandbox):
    node, wrong = one_node(sandbox), []
    with Postgres() as shop:
        for encoding in ("UTF8", "LATIN1", "SQL_ASCII"):
            database = encoding.lower()
            shop.create(database, encoding)
            bad = [(column, too_large) for column, _, _, too_large in LIMITS]
            if encoding == "SQL_ASCII":
                bad += [("key", INVALID), ("ctype", INVALID), ("data", INVALID), ("tags", "ARRAY[%s]" % INVALID),
                        ("headers", "jsonb_build_object('a', %s)" % INVALID)]
            good = [limit[:2] for limit in LIMITS]
            wrong += ["%s %s %s" % (encoding, "rejects" if fails else "accepts", row) for row, fails in zip(
                good + bad, rejected(shop, database, good + bad), strict=True) if fails != (row in bad)]
        check(not wrong, "\n".join(wrong))
        for database in ("utf8", "latin1", "sql_ascii"):
            before = len(changes_of(node))
            shop.sql("".join(INSERT % limit[:2] for limit in LIMITS), database)
            relay = Relay(sandbox, shop, [node], database, place=shop.place(database))
            shop.wait_empty(database)
            for (column, _, wanted, _), change in zip(LIMITS, changes_of(node)[before:], strict=True):
                del change["headers"]["outbox-id"]
                check(change[column] == wanted, "%s in %s: %.100r" % (column, database, change[column]))
            relay.check_no_trouble()


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_outbox_accepts_exactly_the_ttls_that_the_log_accepts(sandbox, is_upgraded):
    def row(ttl, key="'k'", delete=False):
        return "key, delete, headers", "%s, %s, '%s'" % (key, delete, json.dumps({"changeagent-ttl": ttl}))
    good = [row(ttl) for ttl in ("3000", 3000, "0000000000003000", "315360000", None)] + [row(None, "NULL")]
    bad = [row(ttl) for ttl in ("30s", "", "0", "-1", "+1", " 1", "1\n", "٣", 30.0, True, [1], "315360001", "9" * 30)]
    bad += [row("30", "NULL"), row("30", delete=True)]
    node = one_node(sandbox)
    with Postgres(schema=stored_schema("0.2.0") if is_upgraded else None) as shop:
        shop.sql("".join(INSERT % each for each in good + bad[:is_upgraded]) + schema_of(RELAY) * 2)
        same(shop.waiting(), len(good) + is_upgraded)
        same(rejected(shop, "shop", good + bad), [False] * len(good) + [True] * len(bad))
        shop.sql("DELETE FROM changeagent.outbox WHERE id > %d" % len(good))
        relay = Relay(sandbox, shop, [node])
        shop.wait_empty()
        relay.check_no_trouble()


def test_outbox_measures_a_put_in_utf8(sandbox):
    """This transaction has 2.5 MiB in the database, but is too large for one put."""
    node = one_node(sandbox)
    with Postgres() as shop:
        shop.create("latin1", "LATIN1")
        shop.sql("INSERT INTO changeagent.outbox (data) SELECT repeat('ä', 524288) FROM generate_series(1, 5)",
                 "latin1")
        Relay(sandbox, shop, [node], place=shop.place("latin1"))
        shop.wait_empty("latin1")
        check_arrived(node, ["ä" * 524288] * 5)


def test_outbox_names_an_invalid_row_that_the_older_schema_accepted(sandbox):
    node = one_node(sandbox)
    with Postgres() as shop:
        shop.create("sql_ascii", "SQL_ASCII", stored_schema("0.2.0"))
        shop.sql(ROW % "before" + INSERT % ("key", INVALID) + schema_of(RELAY), "sql_ascii")
        Relay(sandbox, shop, [node], place=shop.place("sql_ascii")).wait_for("outbox_stuck id=2")
        check_arrived(node, ["before"])


def prices_in_log(node):
    """What a follower of the example's tag ends up with."""
    prices = {}
    for change in changes_of(node):
        check(change["tags"] == ["acme/prices"], "%r" % change)
        if change.get("delete"):
            prices.pop(change["key"], None)
        else:
            prices[change["key"]] = json.loads(change["data"])
    return prices


def check_prices(shop, node, statements):
    shop.wait_empty()
    table = json.loads(shop.sql("SELECT coalesce(json_object_agg('price/' || id, price), '{}') FROM price"))
    check(prices_in_log(node) == table, "the log differs from the table after: %s" % statements[:100])


def test_outbox_examples_keep_the_log_equal_to_the_table(sandbox):
    node = one_node(sandbox)
    with Postgres() as shop:
        shop.sql("DROP SCHEMA changeagent CASCADE")
        environment = dict(os.environ, PGHOST=shop.dir, PGUSER="postgres",
                           PATH=":".join((tool.BIN, PROGRAMS, os.environ["PATH"])))
        install, relay = blocks("docs/outbox.md", "sh")[0].splitlines()
        check("10.0.0.1 " in relay, relay)
        subprocess.run(["sh", "-c", install], env=environment, stdout=subprocess.DEVNULL, check=True)
        sandbox.run(["sh", "-c", "exec " + relay.replace("10.0.0.1", node.places()["api"].removeprefix("tcp://"))],
                    env=environment, stderr=subprocess.DEVNULL)
        for statements in (
                blocks("docs/outbox.md", "sql")[0] + HANDWRITTEN,
                "INSERT INTO price SELECT i, i FROM generate_series(10, 3000) AS i",
                "UPDATE price SET id = 8 WHERE id = 7; DELETE FROM price WHERE id > 1500",
                "INSERT INTO price VALUES (8, 2), (9, 2) ON CONFLICT (id) DO UPDATE SET eur = 2",
                "BEGIN; TRUNCATE price; ROLLBACK;"
                "BEGIN; TRUNCATE price; INSERT INTO price VALUES (9, 1), (10, 2); COMMIT",
                "SET search_path = ''; COPY public.price FROM STDIN;\n11\t3\n\\.\n"
                "DELETE FROM public.price WHERE id = 11",
                "ALTER TABLE price DROP CONSTRAINT price_pkey, ADD PRIMARY KEY (id) DEFERRABLE, REPLICA IDENTITY FULL;"
                "UPDATE price SET id = id + 1",
                "TRUNCATE price"):
            shop.sql(statements)
            check_prices(shop, node, statements)
        check("price_eur_check" in shop.try_sql("INSERT INTO price VALUES (1, -1)").stderr, "a negative price")
        check(shop.waiting() == 0 and run_tool(node, "get", "price/7")[0] == 3, "a key is left")


def test_outbox_example_covers_the_partitions_of_a_table(sandbox):
    node = one_node(sandbox)
    with Postgres() as shop:
        Relay(sandbox, shop, [node])
        shop.sql("CREATE TABLE price (id int PRIMARY KEY, eur numeric) PARTITION BY RANGE (id);"
                 + HANDWRITTEN + "".join(
                     f"CREATE TABLE p{n} PARTITION OF price FOR VALUES FROM ({n}0) TO ({n + 1}0);"
                     f"CREATE TRIGGER publish_truncate BEFORE TRUNCATE ON p{n} EXECUTE FUNCTION publish_price();"
                     for n in range(3)))
        for statements in (
                "INSERT INTO price VALUES (1, 1), (2, 2), (11, 3), (21, 4); UPDATE price SET id = 12 WHERE id = 2",
                "TRUNCATE p0; DROP TABLE p0",
                "BEGIN; ALTER TABLE price DETACH PARTITION p1; INSERT INTO changeagent.outbox (key, tags, delete)"
                "SELECT 'price/' || id, '{acme/prices}', true FROM p1; COMMIT",
                "ALTER TABLE price ATTACH PARTITION p1 DEFAULT; UPDATE p1 SET id = id",
                "TRUNCATE price"):
            shop.sql(statements)
            check_prices(shop, node, statements)


def test_outbox_names_the_transaction_that_the_log_rejects(sandbox):
    """Its first row need not be the cause, and rows of other transactions can lie between its rows."""
    node = one_node(sandbox)
    check(run_tool(node, "cluster", "config", "set", "limits.tags=1")[0] == 0, "a limit")
    with Postgres() as shop:
        xid = shop.sql("BEGIN;" + ROW % "good" + INSERT % ("tags", "'{a,b}'") + "SELECT pg_current_xact_id(); COMMIT")
        said = Relay(sandbox, shop, [node]).wait_for("outbox_stuck").said()
        check(" xid=%s " % xid in said and "not necessarily the first" in said, said)


def test_outbox_needs_only_credentials_and_the_documented_permissions(sandbox):
    authority = os.path.join(sandbox.dir, "ca")
    for words in (["new", authority], ["sign", authority, "server", "n1"],
                  ["sign", authority, "client", "relay", "--write", "shop/*"]):
        execute(CHANGEAGENT, "authority", *words, code=0)
    api, stream = ["127.0.0.1:%d" % port for port in tool.free_ports(2)]
    node = wait_leader(sandbox.cluster(1, {"node": {"credentials": authority + "/n1.cred"}, "api": {
        "keyed_listen": "tcp://" + api, "keyed_stream": "tcp://" + stream}}).nodes)
    credentials, host = authority + "/relay.cred", api.replace("127.0.0.1", "localhost")
    with Postgres() as shop:
        shop.sql("""CREATE ROLE application; CREATE ROLE relay LOGIN;
            GRANT USAGE ON SCHEMA changeagent TO application, relay;
            GRANT INSERT ON changeagent.outbox TO application; GRANT SELECT, DELETE ON changeagent.outbox TO relay;
            GRANT SELECT, INSERT, UPDATE ON changeagent.relay TO relay""")
        for name, nodes, flags in (("credentials", [], ["--endpoints", host, "--credentials", credentials]),
                                   ("plain", [node], [])):
            shop.sql("SET ROLE application;" + INSERT % ("tags, data", "'{shop/a}', '%s'" % name))
            relay = Relay(sandbox, shop, nodes, name, place=shop.place() + " user=relay", argv=[RELAY, *flags],
                          env={"CHANGEAGENT_CREDENTIALS": "/ignored"})
            relay.wait_for("relay_works")
            shop.wait_empty()
            relay.kill()
        check_arrived(node, ["credentials", "plain"])
