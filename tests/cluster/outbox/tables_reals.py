"""Whole numbers in columns that can have fractions divide in a tenant's file as they do in PostgreSQL."""
import json
import subprocess

from kit.changes import changes_of
from kit.harness import wait_for
from kit.outbox import PSQL, RELAY, Relay, Session, older_relay, schema_of
from kit.outbox_upgrades import stored_schema, wait_report
from kit.shell import same
from kit.sync_tables import Tenant
from kit.tables import Shop

TABLE = """CREATE DOMAIN amount AS numeric; CREATE DOMAIN bonus AS amount; CREATE DOMAIN price AS numeric(9, 2);
    CREATE TABLE rep (id int PRIMARY KEY, n int, "a,b" float4, ratio float8, bonus bonus, eur price, big numeric);
    INSERT INTO rep VALUES (1, 1, 1, 1, 1, 1, 9007199254740993);
    SELECT changeagent.publish('rep', 'app/rep/{id}');"""
OTHERS = """CREATE TABLE busy (id numeric, v numeric, PRIMARY KEY (id) INCLUDE (v));
    CREATE TABLE tracked (LIKE busy INCLUDING ALL);
    CREATE TABLE parted (LIKE busy INCLUDING ALL) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF parted DEFAULT;
    INSERT INTO busy VALUES (1, 1); INSERT INTO tracked VALUES (1, 1);
    SELECT changeagent.publish(name::regclass, 'app/' || name || '/{id}')
    FROM unnest('{busy,tracked,parted}'::text[]) AS name;
    SELECT changeagent.track_columns('tracked');
    SELECT format('ALTER TABLE part ENABLE ALWAYS TRIGGER %I', changeagent.trigger_name('app/parted/*')) \\gexec"""
STALE = """SELECT string_agg(rel::text, ',' ORDER BY pattern) FROM changeagent.tables
    WHERE changeagent.has_stale_reals(pattern, rel, columns)"""
QUOTIENTS = 'SELECT n / 2, "a,b" / 2, ratio / 2, bonus / 2, eur / 2, big FROM rep ORDER BY id'
WANTED = 0, 0.5, 0.5, 0.5, 0.5, 9007199254740993


def check_file(shop, tenant, wanted, query=QUOTIENTS):
    same(shop.answer(), "")
    shop.wait_empty()
    same(tenant.once("--tables", prefix="app/"), "")
    same(tenant.query(query), wanted)
    shop.run([tenant.node], "--compare")


def reals_of(node):
    return json.loads(changes_of(node)[-1].get("headers", {}).get("outbox-reals", "[]"))


def test_backfills_and_writes_name_their_whole_reals(sandbox):
    tenant = Tenant(sandbox)
    with Shop() as shop:
        shop.own(TABLE)
        shop.relay(sandbox, [tenant.node])
        shop.wait_backfilled()
        check_file(shop, tenant, [WANTED])
        same(reals_of(tenant.node), ["a,b", "ratio", "bonus"])
        shop.own("INSERT INTO rep SELECT 2, n, 1, 1, 1, 1, big FROM rep")
        check_file(shop, tenant, [WANTED] * 2)
        shop.own("""UPDATE rep SET "a,b" = NULL, ratio = 'NaN', bonus = 0.5, big = -1 WHERE id = 2""")
        shop.wait_empty()
        same(reals_of(tenant.node), ["big"])


def test_the_trigger_follows_a_change_of_type(sandbox):
    tenant = Tenant(sandbox)
    with Shop() as shop:
        shop.own(TABLE)
        shop.relay(sandbox, [tenant.node])
        shop.wait_proof()
        shop.own("ALTER TABLE rep ALTER n TYPE numeric")
        wait_report(tenant.node, "table rep has an untracked migration")
        for migration, half in (("SELECT changeagent.repair('rep')", 0.5),
                                ("BEGIN; ALTER TABLE rep ALTER n TYPE int; SELECT changeagent.publish('rep', "
                                 "'app/rep/{id}'), changeagent.repair('rep'); COMMIT", 0),
                                ("SELECT changeagent.track_columns('rep'); ALTER TABLE rep ALTER n TYPE float8", 0.5)):
            shop.own(migration)
            check_file(shop, tenant, [(half,)], "SELECT n / 2 FROM rep")


def test_the_schema_upgrades_the_triggers_that_it_can_lock(sandbox):
    tenant = Tenant(sandbox)
    with Shop(schema=stored_schema("1.5.0")) as shop:
        shop.own(TABLE + OTHERS)
        older = Relay(sandbox, shop, [tenant.node], "older", place=shop.relay_place(), argv=[older_relay()])
        shop.wait_proof()
        older.kill()
        shop.relay(sandbox, [tenant.node])
        check_file(shop, tenant, [(0, 0, 0, 0, *WANTED[4:])])
        reader = Session(sandbox, shop.place())
        reader.sql("BEGIN; TABLE busy; TABLE tracked")
        load = sandbox.run([*PSQL, shop.place()], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
        load.stdin.write("UPDATE rep SET n = 4 - n WHERE pg_sleep(0.02) IS NOT NULL \\watch 0.001\n")
        load.stdin.flush()
        wait_for("the schema", lambda: shop.own(schema_of(RELAY) + STALE) == "busy,tracked")
        load.kill()
        shop.own("SET statement_timeout = '5s'; SELECT changeagent.repair('busy'); UPDATE rep SET n = 1;"
                 "RESET ROLE; SET session_replication_role = replica; INSERT INTO part VALUES (1, 1)")
        reader.close()
        wait_report(tenant.node, "table busy has an untracked migration")
        shop.own("SELECT changeagent.publish('busy', 'app/busy/{id}'), changeagent.repair('busy')")
        check_file(shop, tenant, [WANTED])
        for table in "busy", "tracked", "parted":
            same(tenant.query("SELECT 'n' || id, v / 2 FROM " + table), [("n1", 0.5)])


def test_the_schema_waits_for_no_table_while_it_holds_another(sandbox):
    with Shop(schema=stored_schema("1.5.0")) as shop:
        for n in range(15):
            shop.own("CREATE TABLE t%d (id int PRIMARY KEY, v numeric);"
                     "SELECT changeagent.publish('t%d', 'app/t%d/{id}')" % (n, n, n))
        application = Session(sandbox, shop.place())
        application.sql("BEGIN;" + "".join("TABLE t%d;" % n for n in range(1, 15)) + "SELECT")
        upgrade = sandbox.run([*PSQL, shop.place()], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        upgrade.stdin.write(schema_of(RELAY))
        upgrade.stdin.close()
        while upgrade.poll() is None:
            application.sql("SAVEPOINT s; TABLE t0; ROLLBACK TO s")
        same((upgrade.returncode, "t0" in shop.own(STALE).split(",")), (0, False))
