"""What the relay of an earlier release has stored in PostgreSQL and in the cluster is taken over by this release."""
import os
import re
import unittest.mock

import pytest
from kit.backups import backup, restore_in_place
from kit.commands import endpoints_of, execute
from kit.files import write_file
from kit.harness import Sandbox, ask_until, check, has_long_form, tool, wait_for, wait_leader
from kit.nodes import one_node, wait_level
from kit.outbox import GRANTS, PROGRAMS, RELAY, Postgres, Relay, Session, arrived, check_arrived, recipe, relay_of
from kit.outbox import schema_of
from kit.releases import LEVEL, LEVELS, VERSION_1_2, VERSION_1_3, VERSION_1_4, each_release, older_node, older_programs
from kit.tables import PAGE, PRICE as TABLE, PUBLISH, Shop, check_prices
from kit.validators import Validator, set_validator

PARK = "--on-rejection", "park"
PRICE = "INSERT INTO changeagent.outbox (key, data) VALUES ('%s', '{\"eur\":%d}');"  # the validator rejects 0
STORED = """
SELECT xid, id, type, key, delete, tags, headers, ctype, data, data_bytes FROM changeagent.outbox ORDER BY id;
SELECT txid, born, ids, unfinished, sent, lost FROM changeagent.relay;
SELECT xid, id, key, data, reason, rejected_at, superseded FROM changeagent.rejected ORDER BY id;"""


def prices(*values: int) -> list[str]:
    return ['{"eur":%d}' % value for value in values]


def reports(node: tool.Node) -> dict[str, str]:
    rows = ask_until(node.places()["api"], "consumer_page", "consumer_page_is").get("consumers", [])
    return {row["name"]: row.get("failure") for row in rows}


def wait_report(node: tool.Node, text: str) -> None:
    """The report keeps its name, and there is no second one. That of a healthy relay has no failure."""
    wait_for("the report %r" % text, lambda: reports(node) == {"outbox.shop": text or None}, every=0.1)


def send(shop: Postgres, *statements: str) -> None:
    shop.sql("".join(statements))
    shop.wait_empty()


def upgrade_schema(shop: Postgres) -> None:
    before = shop.sql(STORED)
    shop.sql(schema_of(RELAY))
    check(shop.sql(STORED) == before, "--schema has changed %r to %r" % (before, shop.sql(STORED)))


def leave_put_unfinished(sandbox: Sandbox, shop: Postgres, node: tool.Node, relay: Relay) -> None:
    """The relay is killed when a row has reached the log, but has not left the outbox."""
    relay.kill()
    shop.sql(PRICE % ("noted", 4))
    reader = Session(sandbox, shop.place())
    reader.sql("BEGIN; SELECT FROM changeagent.outbox FOR SHARE")
    relay.start()
    wait_for("the put", lambda: prices(4)[0] in arrived(node))
    relay.kill()
    reader.sql("COMMIT")
    check(shop.sql("SELECT ids = ARRAY(SELECT id FROM changeagent.outbox) FROM changeagent.relay") == "t",
          "no put is under way: %s" % shop.sql(STORED))


def wait_writes(shop):
    """Waits until each client of start_load has written ten times more."""
    before = shop.sql("SELECT array_agg(eur ORDER BY id) FROM price WHERE id <= 4")
    wait_for("the load", lambda: shop.sql("SELECT bool_and(eur > ('%s'::numeric[])[id] + 10) FROM price WHERE id <= 4"
                                          % before) == "t", every=0.1)


def start_load(sandbox, shop):
    """Four clients write 200 times a second in all. A client stops at its first error."""
    script = write_file(sandbox.dir + "/write.sql", "UPDATE price SET eur = eur + 1 WHERE id = :client_id + 1;")
    load = sandbox.run([PROGRAMS + "pgbench", "-n", "-c4", "-R200", "-T120", "-f", script, shop.place() + " user=app"])
    wait_writes(shop)
    return load


def stop_load(shop, load):
    """Fails if a client has stopped, or a write was skipped."""
    wait_writes(shop)
    load.kill()
    load.wait()
    wait_for("its end", lambda: not shop.sql("SELECT 1 FROM pg_stat_activity WHERE application_name = 'pgbench'"))
    check(shop.sql("TABLE changeagent.skipped") == "", shop.sql("TABLE changeagent.skipped"))


@each_release(VERSION_1_2)
@pytest.mark.parametrize("first", ["schema", "relay"])
def test_waiting_parked_and_lost_rows_survive_the_upgrade(sandbox: Sandbox, release: str, first: str) -> None:
    programs, saved = older_programs(release), sandbox.dir + "/backup"
    earlier = os.path.join(programs, "changeagent-outbox")
    node = wait_level(older_node(sandbox, release), LEVELS[release])
    set_validator(node, url=Validator().url, prefix="")
    with Postgres(schema=earlier) as shop:
        relay = Relay(sandbox, shop, [node], "earlier", argv=[earlier, *PARK])
        send(shop, PRICE % ("kept", 1), PRICE % ("parked", 0), PRICE % ("replaced", 0))
        backup(node, saved)
        send(shop, PRICE % ("lost", 2))
        relay.kill()
        with unittest.mock.patch("kit.backups.CHANGEAGENTD", os.path.join(programs, "changeagentd")):
            restore_in_place(sandbox, node, saved)
        relay.start()
        send(shop, PRICE % ("after", 3))
        report = "rows after change 1 may be lost; parked rows: 2"
        wait_report(node, report)
        leave_put_unfinished(sandbox, shop, node, relay)
        shop.sql("BEGIN;" + PRICE % ("waits", 5) + PRICE % ("replaced", 6) + "COMMIT;")
        shop.sql("BEGIN;" + PRICE % ("with", 8) + PRICE % ("rejected", 0) + "COMMIT;")

        node.restart()
        wait_level(wait_leader([node]), LEVEL)
        wait_report(node, report)
        if first == "schema":
            upgrade_schema(shop)
        relay = Relay(sandbox, shop, [node], argv=[RELAY, *PARK])
        shop.wait_empty()
        relay.kill()
        relay.start()  # it reports when it starts, and otherwise only every 10 s
        wait_report(node, "rows after change 1 may be lost; parked rows: 3")
        if first == "relay":
            upgrade_schema(shop)
        send(shop, PRICE % ("last", 7))
        check_arrived(node, prices(1, 3, 4, 5, 6, 7))
        parked = shop.sql("SELECT key, superseded FROM changeagent.rejected ORDER BY id").split()
        check(parked == ["parked|f", "replaced|t", "with|f", "rejected|f"], "the parked rows are %r" % parked)

        relay.kill()
        shop.sql("DELETE FROM changeagent.rejected; UPDATE changeagent.relay SET lost = NULL")
        relay.start()
        wait_report(node, "")


@each_release(VERSION_1_2)
def test_the_cursor_of_an_earlier_relay_reveals_a_loss(sandbox: Sandbox, release: str) -> None:
    earlier, saved = os.path.join(older_programs(release), "changeagent-outbox"), sandbox.dir + "/backup"
    node = wait_level(older_node(sandbox, release), LEVELS[release])
    with Postgres(schema=earlier) as shop:
        relay = Relay(sandbox, shop, [node], "earlier", argv=[earlier])
        send(shop, PRICE % ("kept", 1))
        backup(node, saved)
        send(shop, PRICE % ("lost", 2))
        relay.kill()
        restore_in_place(sandbox, node, saved)
        upgrade_schema(shop)
        Relay(sandbox, shop, [node])
        wait_report(node, "rows after change 1 may be lost")


@each_release(VERSION_1_2)
def test_the_grants_and_dumps_of_an_earlier_schema_can_be_applied(sandbox: Sandbox, release: str) -> None:
    saved = sandbox.dir + "/shop.dump"
    with Postgres(schema=os.path.join(older_programs(release), "changeagent-outbox")) as shop:
        shop.sql(PRICE % ("waiting", 1))
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", saved, shop.place(), code=0)
        upgrade_schema(shop)
        shop.sql("GRANT EXECUTE ON FUNCTION changeagent.tags_are_valid(text[]) TO PUBLIC")
        check(shop.sql("""SELECT changeagent.tags_are_valid('{a}'), changeagent.tags_are_valid('{""}')""") == "t|f", "")
        shop.sql("DROP SCHEMA changeagent CASCADE")  # with -1, one function that the dump lacks undoes the restore
        execute(PROGRAMS + "pg_restore", "--clean", "--if-exists", "-1", "-d", shop.place(), saved, code=0)
        upgrade_schema(shop)
        check(shop.sql("SELECT key FROM changeagent.outbox") == "waiting", shop.sql(STORED))


@each_release(VERSION_1_3)
@pytest.mark.parametrize("first", ["schema", "relay"])
@pytest.mark.parametrize("installer", ["owner", "postgres"])
def test_published_tables_are_upgraded_while_they_are_written(sandbox, release, first, installer):
    earlier, node = os.path.join(older_programs(release), "changeagent-outbox"), older_node(sandbox, release)
    wait_level(node, LEVELS[release])
    with Shop(schema=earlier) as shop:
        if installer == "postgres":
            shop.sql("DROP SCHEMA changeagent CASCADE;" + schema_of(earlier) + GRANTS +
                     "SELECT changeagent.set_owner('owner')")
        shop.own(TABLE % 50 + PUBLISH + "CREATE SEQUENCE ids START 100; GRANT ALL ON price, ids TO app;"
                 "CREATE TABLE gone (id int PRIMARY KEY); SELECT changeagent.publish('gone', 'gone/{id}')")

        def start_relay(program, name):
            return Relay(sandbox, shop, [node], name, place=shop.relay_place(), argv=[program])
        relay = start_relay(earlier, "earlier")
        shop.wait_backfilled()
        shop.own("SELECT changeagent.unpublish('gone')")
        app = Session(sandbox, shop.place() + " user=app")
        insert = "INSERT INTO price VALUES (nextval('ids'), 't', 1); "
        app.sql(insert)
        node.restart()
        wait_level(wait_leader([node]), LEVEL)
        if first == "relay":
            relay.kill()
            relay = start_relay(RELAY, "this")
            shop.run([node], "--compare", "price")

        load = start_load(sandbox, shop)
        published = "SELECT pattern, table_name, key, tag, columns, backfills FROM changeagent.published ORDER BY 1"
        before = shop.sql(published)
        wait_for("the upgrade", lambda: shop.try_sql(schema_of(RELAY)).returncode == 0)
        check(shop.sql(published) == before and app.sql(insert + "SELECT lastval()") == "101", "")
        execute(earlier, "--postgres", shop.relay_place(), "--endpoints", endpoints_of([node]), "--compare", "price",
                code=0)
        stop_load(shop, load)
        check_prices(shop, node)

        catalog = "SELECT xmin, proconfig FROM pg_proc WHERE pronamespace = 'changeagent'::regnamespace ORDER BY oid"
        before = shop.sql(catalog)
        done = execute(PROGRAMS + "psql", "-X", shop.place(), input=schema_of(earlier))
        if release == VERSION_1_3:
            check("cannot drop columns from view" in done.stderr and shop.sql(catalog) == before, done.stderr[:500])
        else:
            check(done.stderr == "" and app.sql(insert + "SELECT lastval()") == "102", done.stderr[:500])
        relay.kill()
        shop.sql("SET ROLE %s;" % installer + schema_of(RELAY))
        start_relay(RELAY, "last")
        shop.own(recipe(PAGE, "RENAME"))
        check(shop.answer() == "", shop.answer())
        shop.run([node], "--repair")
        check_prices(shop, node, columns="id, tenant, amount")
        shop.own("SELECT changeagent.track_columns('price'); ALTER TABLE price RENAME amount TO total")
        check(shop.answer() == "", shop.answer())
        check_prices(shop, node, columns="id, tenant, total")


@each_release(VERSION_1_4)
@has_long_form
def test_the_first_attempt_upgrades_a_database_that_takes_200_writes_a_second(sandbox, release):
    """Each round has a new database with the earlier schema and relay. In every second one, comparisons run too."""
    node, earlier = wait_level(one_node(sandbox)), relay_of(release)
    for number in range(sandbox.times(2, 20)):
        with Shop("synchronous_commit=off", schema=earlier) as shop:
            shop.own(TABLE % 50 + PUBLISH.replace("shop/", "shop%d/" % number) + "GRANT ALL ON price TO app")
            relay = Relay(sandbox, shop, [node], "relay%d" % number, place=shop.relay_place(),
                          argv=[earlier, *["--compare-every", "1s"] * (number % 2)])
            shop.wait_backfilled()
            load = start_load(sandbox, shop)
            shop.own(schema_of(RELAY))
            stop_load(shop, load)
            shop.run([node], "--compare")
            relay.kill()


@each_release(VERSION_1_4)
def test_an_earlier_relay_tracks_columns_with_its_old_grants(sandbox, release):
    node, earlier = wait_level(one_node(sandbox)), relay_of(release)
    with Shop(schema=earlier) as shop:
        shop.own(TABLE % 50 + PUBLISH)
        Relay(sandbox, shop, [node], place=shop.relay_place(), argv=[earlier])
        shop.wait_backfilled()
        shop.own(schema_of(RELAY) + "SELECT changeagent.track_columns('price'); ALTER TABLE price RENAME eur TO amount")
        check(shop.answer() == "", shop.answer())
        check_prices(shop, node, columns="id, tenant, amount")


@each_release(VERSION_1_4)
def test_an_earlier_schema_ends_the_tracking_of_what_it_publishes(sandbox, release):
    track = "SELECT changeagent.track_columns('price', new_columns => true);"
    with Shop() as shop:
        shop.own(TABLE % 1 + PUBLISH + track + schema_of(relay_of(release)))
        shop.own(schema_of(RELAY) + "ALTER TABLE price ADD a int")
        check(shop.sql("SELECT repair FROM changeagent.tables") == "waiting", "the tracking has ended")
        shop.own(schema_of(relay_of(release)) + PUBLISH.replace("eur", "") + schema_of(RELAY))
        check(shop.sql("SELECT repair FROM changeagent.tables") == "", "the omitted column is to be published")


@each_release(VERSION_1_4)
def test_an_earlier_dump_replaces_every_object_that_it_has(sandbox, release):
    """pg_restore cannot drop a schema that has one function more than the dump, and so need not create it."""
    node, saved = wait_level(one_node(sandbox)), sandbox.dir + "/shop.dump"
    with Shop(schema=relay_of(release)) as shop:
        shop.own(TABLE % 5 + PUBLISH)
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", saved, shop.place(), code=0)
        shop.own(schema_of(RELAY) + "SELECT changeagent.track_columns('price'); DELETE FROM price")
        said = execute(PROGRAMS + "pg_restore", "--clean", "--if-exists", "-d", shop.place(), saved).stderr
        failed = re.findall("Command was: (.*)", said)
        check(failed == ["DROP SCHEMA IF EXISTS changeagent;", "CREATE SCHEMA changeagent;"], said)
        shop.relay(sandbox, [node])
        shop.wait_backfilled()
        shop.own("UPDATE price SET eur = 0")
        check_prices(shop, node)
        shop.own(schema_of(RELAY) + "ALTER TABLE price RENAME eur TO amount")
        check("renamed or dropped" in shop.answer(), "a table of the dump is tracked")


@each_release(VERSION_1_4)
def test_a_subscriber_of_all_tables_can_keep_the_earlier_schema(sandbox, release):
    node, earlier = wait_level(one_node(sandbox)), relay_of(release)
    with Shop("wal_level=logical", schema=earlier) as shop, Shop(schema=earlier) as copy:
        for database in shop, copy:
            database.own(TABLE % 0)
        shop.sql("CREATE PUBLICATION everything FOR ALL TABLES")
        copy.sql("CREATE SUBSCRIPTION s CONNECTION '%s' PUBLICATION everything WITH (copy_data = false)" % shop.place())
        shop.own(schema_of(RELAY) + PUBLISH + "SELECT changeagent.repair('price')")
        shop.relay(sandbox, [node])
        check(shop.answer() == "", shop.answer())
        shop.own("SELECT changeagent.unpublish('price'); INSERT INTO price VALUES (1)")
        wait_for("the subscriber", lambda: copy.sql("SELECT id FROM price") == "1", every=0.1)
