"""changeagent.publish, and what its trigger does with unusual tables, values and migrations."""
import pytest
from kit.changes import changes_of
from kit.commands import execute
from kit.harness import Skipped, check
from kit.nodes import one_node, wait_level
from kit.outbox import HANDWRITTEN, PROGRAMS, RELAY, Postgres, Relay, Session, recipe, schema_of, wait_finding
from kit.tables import CANNOT_TELL, DIFFERENT, PRICE, PUBLISH, Shop, check_prices, encoded, replay

TABLES = """CREATE EXTENSION citext; CREATE TABLE plain (id int PRIMARY KEY, a int); CREATE TABLE keyless (id int);
    CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE); CREATE TABLE arrays (id int[] PRIMARY KEY);
    CREATE TABLE folded (id citext PRIMARY KEY); CREATE VIEW seen AS TABLE plain;
    CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child () INHERITS (parent);
    CREATE TABLE forced (id int PRIMARY KEY); ALTER TABLE forced ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;"""
MISTAKES = {
    "'plain', '{id}/a'": "Begin with a word", "'plain', 'a/x{id}'": "Begin with a word", "'plain', NULL": "Begin with",
    "'plain', 'a/{ID}'": "choose from {id,a}", "'plain', 'a/{id}', '{b}'": 'no stored column "b"',
    "'plain', 'a/{a}'": "Use {id}", "'plain', 'a/{id}', tag => 'a b'": "{tenant}/prices",
    "'plain', 'shop/x/{a}/{id}'": "another word", "'plain', 'shop/{a}/price/{id}'": "another word",
    "'price', 'shop/{tenant}/price/{id}', '{euro}'": "choose from", "'keyless', 'a/{id}'": "add one",
    "'deferred', 'a/{id}'": "replace it", "'arrays', 'a/{id}'": "use types", "'folded', 'a/{id}'": "use types",
    "'seen', 'a/{id}'": "holds the data", "'changeagent.outbox', 'a/{id}'": "holds the data",
    "'parent', 'a/{id}'": "publish each", "'forced', 'a/{id}'": "a separate role",
    "'price', 'shop/{tenant}/price/{id}', tag => 'other'": "unpublish"}
BROKEN = "SELECT broken FROM changeagent.tables"
CATALOG = "SELECT xmin, * FROM changeagent.published; SELECT oid FROM pg_trigger ORDER BY 1; TABLE changeagent.outbox"


def test_a_mistake_gets_its_remedy_and_a_repeated_call_changes_nothing(sandbox):
    with Shop() as shop:
        check("tag shop/{tenant}/price and the columns eur, id, tenant;" in shop.own(TABLES + PRICE % 3 + PUBLISH), "")
        before = shop.sql(CATALOG)
        for arguments, remedy in MISTAKES.items():
            said = shop.try_sql("SET ROLE owner; SELECT changeagent.publish(%s)" % arguments).stderr
            check(remedy in said, "%s: %s" % (arguments, said))
        check(shop.own(PUBLISH + PUBLISH.replace(", '{eur}'", "")).count("nothing has changed") == 2, "")
        check(shop.sql(CATALOG) == before, "something has changed")
        check("need changeagent-outbox --repair" in shop.own(PUBLISH.replace("eur", "eur,cost")), "")


def test_the_functions_never_run_with_more_rights_than_the_owner_of_the_table(sandbox):
    node = one_node(sandbox)
    with Postgres() as shop:
        shop.sql("CREATE ROLE app; CREATE ROLE other;" + PRICE % 3 + "ALTER TABLE price OWNER TO app")
        remedy = shop.try_sql(PUBLISH).stderr.splitlines()[0].split(" run ")[1]
        shop.sql(remedy + "; REVOKE INSERT ON changeagent.outbox FROM app")
        check(remedy in shop.try_sql(PUBLISH).stderr, "the application's writes would fail")
        shop.sql(remedy + ";" + schema_of(RELAY) + "SET ROLE app;" + PUBLISH + "UPDATE price SET eur = 9")
        Relay(sandbox, shop, [node])
        check_prices(shop, node)
        shop.sql("ALTER TABLE price OWNER TO other; UPDATE price SET eur = 8")
        check("another owner" in shop.sql("TABLE changeagent.skipped"), "its casts would run as app")
        check("set_owner('other')" in shop.sql(BROKEN), "")


def test_no_migration_makes_a_write_fail(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        rows = "SELECT xmin, xmax, ctid FROM price"
        before = shop.own(PRICE % 2500 + "GRANT ALL ON price TO app;" + rows)
        shop.own(PUBLISH)
        shop.relay(sandbox, [node])
        shop.wait_backfilled()
        check(shop.sql(rows) == before, "the backfill has changed or locked rows")
        app = Session(sandbox, shop.place() + " user=app")
        app.sql("UPDATE price SET cost = 'hidden'")
        check([change["ctype"] for change in changes_of(node)] == ["application/json"] * 2500, "other changes")
        for migration in "ALTER id TYPE bigint", "ADD secret int DEFAULT 7", "DROP cost", "ALTER eur TYPE float8":
            shop.own("ALTER TABLE price " + migration)
            app.sql("UPDATE price SET eur = eur + 1, tenant = tenant || '/' WHERE id = 1")
            check_prices(shop, node, migration)
        shop.own("ALTER TABLE price RENAME eur TO count")
        count = len(changes_of(node))
        app.sql("UPDATE price SET count = 0 WHERE id = 2; DELETE FROM price WHERE id = 3")
        wait_finding(node, "table price is broken")
        shop.wait_empty()
        check([change["key"] for change in changes_of(node)[count:]] == ["shop/t1/price/3"], "other changes")
        check("renamed" in shop.run([node], "--repair", code=CANNOT_TELL), "")
        check("a list of columns" in shop.try_sql(PUBLISH.replace(", '{eur}'", "")).stderr, "")
        shop.own(PUBLISH.replace("eur", "count"))
        shop.run([node], "--repair")
        check_prices(shop, node, columns="id, tenant, count")
        wait_finding(node, None)
        app.sql("BEGIN; TRUNCATE price; INSERT INTO price VALUES (2, 't0', 1); COMMIT")
        check_prices(shop, node, columns="id, tenant, count")


def test_no_value_makes_a_write_or_a_comparison_fail(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        shop.own(r"""CREATE TABLE doc (id text PRIMARY KEY, body json, hidden json);
            SELECT changeagent.publish('doc', 'doc/{id}', '{body}');
            INSERT INTO doc VALUES ('nul', '1'), ('gone', '1'); UPDATE doc SET body = '"\u0000"';
            DELETE FROM doc WHERE id = 'gone';
            INSERT INTO doc VALUES ('large', to_json(repeat('x', 1 << 20)), NULL), (repeat('k', 1100), '1', NULL),
                ('a', '1', '"\u0000"'), ('b', '1', to_json(repeat('x', 5 << 20)));
            UPDATE changeagent.published SET backfills = false""")
        shop.relay(sandbox, [node], "--compare-every", "0")
        wait_finding(node, "table doc has skipped writes")
        check("no form as JSON: 3\n" in shop.run([node], "--repair", code=DIFFERENT), "")
        check(sorted(replay(changes_of(node))) == ["doc/a", "doc/b", "doc/nul"], "other keys")
        wait_finding(node, "table doc differs in 3 keys")
        check(shop.sql("SELECT due, count(*) FROM changeagent.tables, changeagent.skipped GROUP BY 1") == "f|4", "")
        shop.own("DELETE FROM doc WHERE length(id) > 9; UPDATE doc SET body = '2'")
        shop.run([node], "--compare")
        wait_finding(node, None)


@pytest.mark.parametrize("encoding", ["UTF8", "LATIN1", "SQL_ASCII"])
def test_a_key_of_any_type_leads_back_to_its_row(sandbox, encoding):
    node, texts = wait_level(one_node(sandbox)), ["", ".", "a/b", "é %41", "*", '"\\{', "NULL", "\n"]
    with Shop() as shop:
        shop.create("other", encoding)
        shop.own("""CREATE TYPE mood AS ENUM ('o k'); CREATE DOMAIN code AS char(3) NOT NULL;
            CREATE TABLE "It's" ("t %" text, t timestamptz, item bytea, key mood, chosen code, n numeric, span interval,
                PRIMARY KEY (n, "t %", t, item, key, chosen));
            INSERT INTO "It's" SELECT text, now(), 'a', 'o k', 'a', n / 4.0, '1 day'
                FROM generate_series(1, 130) AS n, unnest(ARRAY['TEXTS']) AS text;
            SELECT changeagent.publish('"It''s"', 'k/{t %}/{t}/{item}/{key}/{chosen}/{n}')
            """.replace("TEXTS", "','".join(texts)), "other")
        shop.relay(sandbox, [node], database="other")
        shop.wait_backfilled("other")
        shop.own("""SET intervalstyle = sql_standard; UPDATE "It's" SET n = -n WHERE n < 1""", "other")
        shop.run([node], "--compare", database="other")
        state = replay(changes_of(node))
        check(len(state) == 1040 and {key.split("/")[1] for key in state} == set(map(encoded, texts)), list(state)[:9])


def test_publish_replaces_the_handwritten_trigger_without_a_change(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        shop.own(PRICE % 5 + "UPDATE price SET eur = eur + 0.5;" + HANDWRITTEN
                 + recipe("CHANGELOG.md", "changeagent.publish"))
        shop.relay(sandbox, [node])
        shop.wait_backfilled()
        shop.run([node], "--compare")
        check(len(changes_of(node)) == 5, "rows were sent again")
        shop.own("UPDATE price SET eur = eur * 1.0")  # equal as numbers, but not as text
        shop.run([node], "--compare")


def test_a_copy_of_the_table_publishes_nothing_and_a_swap_is_reported(sandbox):
    with Shop() as shop:
        shop.own(PRICE % 3 + PUBLISH + "CREATE SCHEMA copy")
        shop.sql(execute(PROGRAMS + "pg_dump", "-t", "price", shop.place()).stdout.replace(" public.", " copy."))
        shop.own("UPDATE copy.price SET eur = 0; TRUNCATE copy.price")
        check(shop.waiting() == 0 and "a copy" in shop.sql(BROKEN), "the copy is published")
        shop.own(PUBLISH + "ALTER TABLE price RENAME TO old; DELETE FROM old")
        check(shop.waiting() == 3 and shop.sql(BROKEN) == "", "a rename has broken it")
        check("taken its name" in shop.own(PRICE % 1 + BROKEN), "")
        shop.own(PUBLISH)
        check(shop.sql("SELECT rel, broken FROM changeagent.tables") == "price|", "")
        check("also published as shop/*/price/*" in shop.own(PUBLISH.replace("shop/", "new/")), "")
        shop.own("SELECT changeagent.unpublish('price');" * 2)


@pytest.mark.parametrize("swap", ["ALTER TABLE price RENAME TO old; ALTER TABLE new RENAME TO price",
                                  "ALTER TABLE price RENAME TO old; "
                                  "CREATE TABLE price (id int) PARTITION BY LIST (id)"])
def test_the_old_copy_of_a_swapped_table_publishes_nothing(sandbox, swap):
    with Shop() as shop:
        shop.own((PRICE % 3 + PUBLISH).replace("price (", "first (").replace("price S", "first S").replace(
            "'price'", "'first'") + "ALTER TABLE first RENAME TO price;" + PUBLISH)
        earlier = Session(sandbox, shop.place())
        earlier.sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        shop.own("CREATE TABLE new (LIKE price INCLUDING ALL);" + swap)
        earlier.sql("DELETE FROM old WHERE id = 1; COMMIT")
        shop.own("DELETE FROM old WHERE id = 2; TRUNCATE old")
        check(shop.waiting() == 0 and "taken its name" in shop.sql(BROKEN), "%d keys are deleted" % shop.waiting())
        shop.own("DROP TABLE price; CREATE VIEW price AS TABLE old; INSERT INTO price VALUES (1, 't')")
        check(shop.waiting() == 1 and shop.sql(BROKEN) == "", "a view with the old name stops the table")


def test_a_tag_that_the_key_does_not_determine_gets_a_warning(sandbox):
    with Shop() as shop:
        check(shop.try_sql("SET ROLE owner;" + PRICE % 1 + PUBLISH.replace(");", ", '{tenant}');")).stderr == "", "")
        said = shop.try_sql("SELECT changeagent.publish('price', 'price/{id}', tag => '{tenant}/prices')").stderr
        check(said.startswith("WARNING:") and "into the key" in said, said)


@pytest.mark.parametrize("column", ["mood[]", "feeling", "feeling[]", "entry"])
def test_a_renamed_label_or_field_inside_a_column_makes_a_comparison_due(sandbox, column):
    with Shop() as shop:
        shop.own("CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN feeling AS mood; CREATE TYPE entry AS (moods mood[]);"
                 "CREATE TABLE t (id int PRIMARY KEY, value %s); SELECT changeagent.publish('t', 't/{id}')" % column)
        changes = ["", "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine';", "ALTER TYPE entry RENAME ATTRIBUTE moods TO m;"]
        seen = {shop.own(change + "SELECT fingerprint FROM changeagent.tables") for change in changes}
        check(len(seen) == 2 + (column == "entry"), seen)


def test_lost_rights_break_the_table_but_no_write(sandbox):
    with Postgres() as shop:
        shop.sql("CREATE ROLE app; CREATE ROLE heir;" + PRICE % 3 + "ALTER TABLE price OWNER TO app;"
                 "SELECT changeagent.set_owner('app');" + PUBLISH + "REASSIGN OWNED BY app TO heir;"
                 "UPDATE price SET eur = 0")
        shop.sql(shop.sql(BROKEN).split(" run ")[1])
        shop.sql("ALTER TABLE price ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; DELETE FROM price")
        check(shop.waiting() == 3, "deletions are lost")


def test_serializable_upserts_of_different_rows_do_not_conflict(sandbox):
    with Shop() as shop:
        shop.own(PRICE % 9 + PUBLISH)
        sessions = [Session(sandbox, shop.place()) for _ in range(2)]
        for statement in ("BEGIN ISOLATION LEVEL SERIALIZABLE",
                          "INSERT INTO price VALUES ({}) ON CONFLICT (id) DO UPDATE SET eur = 0",
                          "INSERT INTO price VALUES (1{}, 't')", "COMMIT"):
            for number, session in enumerate(sessions, 1):
                session.sql(statement.format(number))
        check(shop.waiting() == 4, "%d rows" % shop.waiting())


def test_a_collation_an_enum_and_a_trigger_for_replicas(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        if not shop.sql("SELECT 1 FROM pg_collation WHERE collprovider = 'i' LIMIT 1"):
            raise Skipped("this PostgreSQL was built without ICU")
        shop.own(r"""CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
            CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id text COLLATE folded PRIMARY KEY, mood mood);
            INSERT INTO t VALUES ('A b', 'ok'); SELECT changeagent.publish('t', 't/{id}', '{id}');
            SELECT 'ALTER TABLE t ENABLE ALWAYS TRIGGER ' || trigger FROM changeagent.published \gexec
            SELECT changeagent.publish('t', 't/{id}', '{mood}')""")
        shop.relay(sandbox, [node])
        shop.wait_backfilled()
        shop.sql("SET session_replication_role = replica; UPDATE t SET id = 'a b'")
        shop.run([node], "--compare", "public.t")
        check(shop.sql("ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'; SELECT due FROM changeagent.tables") == "t", "")


@pytest.mark.parametrize("partitions", ["", "PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF price DEFAULT"],
                         ids=["plain", "partitioned"])
def test_a_logical_subscriber_is_told_how_to_publish_what_it_receives(sandbox, partitions):
    node, table = wait_level(one_node(sandbox)), (PRICE % 0).replace(";", partitions + ";", 1)
    with Postgres("wal_level=logical") as primary, Shop() as shop:
        def replicate(statements):
            rows = "SELECT price FROM price ORDER BY id"
            wanted = primary.sql(statements + ";" + rows)
            shop.wait_rows("the subscriber", rows, wanted)
        primary.sql(table + "CREATE PUBLICATION prices FOR TABLE price")
        shop.own(table)
        shop.sql("CREATE SUBSCRIPTION prices CONNECTION '%s' PUBLICATION prices" % primary.place())
        replicate("INSERT INTO price SELECT generate_series(1, 5), 't', 1")
        said, broken = shop.try_sql("SET ROLE owner;" + PUBLISH).stderr, shop.sql(BROKEN)
        check("ENABLE ALWAYS TRIGGER" in broken and broken in said.replace("public.", ""), (said, broken))
        check(shop.own(broken.split(" run ")[1] + ";" + BROKEN) == "", "the remedy does not help")
        check(shop.try_sql("SET ROLE owner;" + PUBLISH.replace("eur", "eur,id,cost") + PUBLISH).stderr == "", "")
        shop.relay(sandbox, [node])
        shop.wait_backfilled()
        for statements in ("UPDATE price SET eur = 2; UPDATE price SET id = 9, tenant = 'u' WHERE id = 1",
                           "DELETE FROM price WHERE id = 2; INSERT INTO price VALUES (2, 'v', 3)",
                           "TRUNCATE price; INSERT INTO price VALUES (3, 't', 4)")[:2 if partitions else 3]:
            replicate(statements)
            check_prices(shop, node, statements)
        check(shop.sql("TABLE changeagent.skipped") == "", shop.sql("TABLE changeagent.skipped"))


def test_a_table_whose_rows_are_all_published_is_not_broken_by_its_subscription(sandbox):
    with Postgres("wal_level=logical") as primary, Shop() as shop:
        primary.sql(PRICE % 0 + "CREATE PUBLICATION prices FOR TABLE price")
        shop.own(PRICE % 0 + PUBLISH)
        shop.sql("CREATE SUBSCRIPTION prices CONNECTION '%s' PUBLICATION prices" % primary.place())
        check(shop.sql("ALTER SUBSCRIPTION prices DISABLE;" + BROKEN) == "", "as after a move to a new server")
        check("subscription" in shop.sql("ALTER SUBSCRIPTION prices ENABLE;" + BROKEN), "it misses writes")
        trigger = shop.sql("SELECT trigger FROM changeagent.published")
        check(shop.own("ALTER TABLE price ENABLE ALWAYS TRIGGER %s;" % trigger + BROKEN) == "", "it misses no row")
