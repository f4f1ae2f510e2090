"""Connections that work at the same time cannot tell that their tables are published."""
import subprocess

import pytest
from kit.files import write_file
from kit.harness import check
from kit.outbox import PSQL, RELAY, Session, schema_of
from kit.tables import Shop

TABLES = """
CREATE TABLE line (id serial PRIMARY KEY, cart int, n int);
CREATE INDEX ON line (cart);
INSERT INTO line (cart) SELECT i % 2000 FROM generate_series(1, 6000) AS i;
INSERT INTO line (cart) VALUES (1), (1000), (1), (1000);
CREATE TABLE cart (id int PRIMARY KEY, n int);
INSERT INTO cart SELECT generate_series(1, 2000);
CREATE TABLE visit (id serial PRIMARY KEY);
CREATE FUNCTION last_id() RETURNS text LANGUAGE plpgsql AS $$
    BEGIN RETURN lastval(); EXCEPTION WHEN object_not_in_prerequisite_state THEN RETURN 'undefined'; END $$;
GRANT ALL ON ALL TABLES IN SCHEMA public TO app;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO app;
ANALYZE line, cart;
"""
PUBLISH = """SELECT changeagent.publish('line', 'cart/{cart}/line/{id}'), changeagent.publish('cart', 'cart/{id}');"""
DELETE, INSERT = "DELETE FROM line WHERE cart = {0}", "INSERT INTO line (cart) VALUES ({0}), ({0})"
FUNCTION = "DO $$ BEGIN %s; END $$"
# What two serializable transactions do in turns, each with its own cart.
CARTS = {
    "statements": [DELETE, INSERT],
    "function": [FUNCTION % ";".join(["UPDATE cart SET n = 1 WHERE id = {0}", DELETE, INSERT]), INSERT],
    "insert first": [FUNCTION % (INSERT + ";" + DELETE + " AND id < 6005"), INSERT],
    "delete again": [INSERT, DELETE, INSERT],
    "new keys": ["UPDATE line SET cart = cart + 1 WHERE cart = {0}", INSERT]}
# Each writes the key of line 1 again before the trigger has run for its deletion.
AGAIN = """
CREATE FUNCTION again() RETURNS int LANGUAGE sql SET search_path = public AS $$
    INSERT INTO line (id, cart, n) VALUES (1, 1, 7) ON CONFLICT (id) DO UPDATE SET cart = 1, n = 7;
    INSERT INTO line (cart) SELECT generate_series(1, %d) RETURNING 1 $$;
CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM again(); RETURN NULL; END';
"""
TRIGGER = "CREATE TRIGGER a AFTER DELETE OR UPDATE ON line FOR EACH ROW WHEN (old.cart = 1) EXECUTE FUNCTION fire();"
REWRITES = [TRIGGER + "DELETE FROM line WHERE id = 1", TRIGGER + "UPDATE line SET cart = 2 WHERE id = 1",
            TRIGGER + "UPDATE line SET id = 0 WHERE id = 1",
            "WITH gone AS (DELETE FROM line WHERE id = 1 RETURNING id) SELECT again() FROM gone"]


@pytest.fixture
def shop():
    """The database `shop` has published tables, and `plain` has the same tables without triggers."""
    with Shop("max_prepared_transactions=2") as server:
        server.create("plain", "UTF8")
        server.own(TABLES, "plain")
        server.own(TABLES + PUBLISH)
        yield server


def connect(sandbox, shop, database, role="app"):
    """A statement that fails, or waits for a lock, ends the session and the test."""
    session = Session(sandbox, shop.place(database) + " user=" + role)
    session.sql("SET statement_timeout = '20s'")
    return session


@pytest.mark.parametrize("name", CARTS)
def test_serializable_writers_of_different_rows_do_not_conflict(sandbox, shop, name):
    for database in "plain", "shop":
        sessions = {cart: connect(sandbox, shop, database) for cart in (1, 1000)}
        for statement in "BEGIN ISOLATION LEVEL SERIALIZABLE", *CARTS[name], "COMMIT":
            for cart, session in sessions.items():
                session.sql(statement.format(cart))
    check(shop.waiting() >= 14 and shop.sql("TABLE changeagent.skipped") == "", "%d rows" % shop.waiting())


@pytest.mark.parametrize("others", [1, 600])
def test_a_serializable_statement_that_writes_a_deleted_key_again_publishes_the_row(sandbox, shop, others):
    shop.own(AGAIN % others)
    for statement in REWRITES:
        last = shop.own("BEGIN ISOLATION LEVEL SERIALIZABLE; %s; SELECT data FROM changeagent.outbox "
                        "WHERE key = 'cart/1/line/1' ORDER BY id DESC LIMIT 1; ROLLBACK" % statement)
        check(last.endswith('{"n": 7, "id": 1, "cart": 1}'), "%s: %r" % (statement, last))


@pytest.mark.parametrize("migration", ["ALTER SEQUENCE visit_id_seq AS bigint", "TRUNCATE visit RESTART IDENTITY",
                                       "DROP TABLE visit"])
def test_a_write_does_not_wait_for_the_migration_of_another_table(sandbox, shop, migration):
    for database in "plain", "shop":
        app, owner = connect(sandbox, shop, database), connect(sandbox, shop, database, "owner")
        app.sql("INSERT INTO visit DEFAULT VALUES")
        owner.sql("BEGIN;" + migration)
        app.sql("BEGIN; SET LOCAL lock_timeout = '1min'; UPDATE cart SET n = 1 WHERE id < 3")
        check(app.sql("SHOW lock_timeout; COMMIT") == "1min", "the setting has changed")
        owner.sql("ROLLBACK")
        for later in "", "BEGIN; UPDATE cart SET n = 2 WHERE id = 1; ROLLBACK; RESET ALL; TRUNCATE line;":
            found = app.sql(later + "SELECT last_id()")
            check(found == ("1" if database == "plain" else "undefined"), "lastval() is " + found)
        check(app.sql(INSERT.format(1) + "; SELECT last_id()") == "6006", "lastval() stays undefined")
    check(shop.waiting() == 6008 and shop.sql("TABLE changeagent.skipped") == "", "%d rows" % shop.waiting())


def test_an_update_that_publishes_nothing_leaves_the_last_sequence_alone(sandbox, shop):
    """Otherwise, each of its rows would wait briefly for a migration of that sequence."""
    app = connect(sandbox, shop, "shop")
    app.sql("INSERT INTO visit DEFAULT VALUES")
    app.sql("BEGIN; UPDATE cart SET n = n")
    check(shop.sql("SELECT mode FROM pg_locks WHERE relation = 'visit_id_seq'::regclass") == "", "it is locked")


@pytest.mark.parametrize("before", ["", "DISCARD SEQUENCES;", "DROP TABLE scratch;", "SELECT nextval('visit_id_seq');"])
def test_only_the_last_id_of_a_temporary_sequence_prevents_a_prepared_transaction(sandbox, shop, before):
    """The manual names this limit, and the ways around it."""
    script = ("SET ROLE app; CREATE TEMPORARY TABLE scratch (id serial); INSERT INTO scratch DEFAULT VALUES; %s"
              "BEGIN; UPDATE cart SET n = 1 WHERE id = 1; PREPARE TRANSACTION 'one'; COMMIT PREPARED 'one'" % before)
    for database in "plain", "shop":
        done = shop.try_sql(script, database)
        check("temporary objects" in done.stderr if (database, before) == ("shop", "") else done.returncode == 0, done)


# The statement begins while the schema waits for a writer, and takes another lock before that of the outbox.
@pytest.mark.parametrize("before, statement", [
    ("", "SELECT changeagent.restore_last_id(1); UPDATE cart SET n = 1 WHERE id = 2"),  # as after an earlier write
    ("ALTER TABLE line RENAME n TO m", "BEGIN; INSERT INTO line (cart) VALUES (1); DELETE FROM cart WHERE id = 2; END"),
    ("GRANT EXECUTE ON FUNCTION changeagent.capture TO PUBLIC", "UPDATE cart SET n = 1 WHERE id = 2"),
    ("", "SELECT changeagent.open_table(pattern, fingerprint) FROM changeagent.tables")],
    ids=["write", "skipped write", "restored without grants", "comparison"])
def test_the_schema_does_not_wait_for_those_who_wait_for_it(sandbox, shop, before, statement):
    shop.own(before + ";")
    writer = connect(sandbox, shop, "shop")
    writer.sql("BEGIN; UPDATE cart SET n = 1 WHERE id = 1")
    patient = schema_of(RELAY).replace("'500ms'", "'20s'")  # the test may be slower than half a second
    processes = []
    for text in patient, statement:
        path = write_file("%s/%d.sql" % (sandbox.dir, len(processes)), text)
        processes.append(sandbox.run([*PSQL, "-o", "/dev/null", "-f", path, shop.place() + " user=owner"],
                                     stderr=subprocess.PIPE, text=True))
        shop.wait_rows("the lock", "SELECT count(*) FROM pg_locks WHERE NOT granted", str(len(processes)))
    writer.sql("COMMIT")
    said = [process.communicate()[1] for process in processes]
    check(said[0] == "" and (said[1] == "" or "was altered" in said[1]), said)
    check(shop.waiting() == (1 if "open_table" in statement else 2), "%d rows" % shop.waiting())
