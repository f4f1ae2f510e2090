"""What each earlier release has stored in PostgreSQL and in the cluster is taken over by this release."""
import json
import re

import pytest
from kit.backups import restore_in_place
from kit.changes import changes_of
from kit.commands import execute, output_of
from kit.harness import check, wait_for
from kit.nodes import one_node
from kit.outbox import PROGRAMS, RELAY, ROW, Postgres, Relay, Session, check_arrived, recipe, schema_of, wait_finding
from kit.outbox_upgrades import (EVENT, LOSS, check_takeover, each_version, is_since, load_state, prices, start_load,
                                 start_stored_node, stop_load, stored_schema, wait_report)
from kit.tables import CANNOT_TELL, PAGE, PRICE, PUBLISH, Shop, check_prices, replay
from kit.validators import Validator, set_validator

OLDEST_USABLE = "1.5.0"  # the relay rejects the schemas before this one
REMEDY = "changeagent-outbox --schema"
STORED = r"""SELECT format('SELECT coalesce(jsonb_agg(t ORDER BY ctid), ''[]'') FROM changeagent.%I AS t', name)
    FROM unnest('{outbox,relay,rejected}'::text[]) AS name WHERE to_regclass('changeagent.' || name) > 0 \gexec"""


def stored_rows(shop):
    """The rows of each table that the schema has."""
    return [json.loads(rows) for rows in shop.sql(STORED).splitlines()]


def upgrade_schema(shop):
    """Every stored row keeps the values of its columns."""
    before = stored_rows(shop)
    shop.sql(schema_of(RELAY))
    after = stored_rows(shop)
    check(all(old.items() <= new.items() for tables in zip(before, after) for old, new in zip(*tables, strict=True)),
          "--schema has changed %r to %r" % (before, after))


def check_names_remedy(relay):
    said = relay.wait_for("postgres_failed").said()
    check("too old" in said and REMEDY in said and "relay_works" not in said, said)


@each_version()
def test_waiting_parked_and_lost_rows_survive_the_upgrade(sandbox, version):
    """The relay has only the grants that its role had before."""
    with Postgres(schema="CREATE ROLE relay LOGIN") as shop:
        node = start_stored_node(sandbox, load_state(sandbox, shop, version, "outbox"))
        place, parks = shop.place() + " user=relay", is_since(version, "1.2.0")
        if parks:
            wait_report(node, LOSS % 2)
            set_validator(node, url=Validator().url, prefix="")
        if not is_since(version, OLDEST_USABLE):
            before = stored_rows(shop), changes_of(node)
            relay = Relay(sandbox, shop, [node], "early", place=place)
            check_names_remedy(relay)
            relay.kill()
            check((stored_rows(shop), changes_of(node)) == before, "the relay has used the old schema")
        upgrade_schema(shop)
        if parks:
            check_takeover(sandbox, shop, node, place=place)
        else:
            relay = Relay(sandbox, shop, [node], place=place)
            shop.wait_empty()
            relay.check_no_trouble()
            check_arrived(node, prices(1, 4, 5, 6, 8, 0))


@each_version("1.2.0")
def test_the_cursor_of_an_earlier_relay_reveals_a_loss(sandbox, version):
    node = one_node(sandbox)
    with Postgres(schema="CREATE ROLE relay LOGIN") as shop:
        restore_in_place(sandbox, node, load_state(sandbox, shop, version, "loss") + "/backup")
        upgrade_schema(shop)
        Relay(sandbox, shop, [node])
        wait_report(node, LOSS % 2)


def test_the_relay_waits_until_a_schema_that_is_too_old_is_upgraded(sandbox):
    node = one_node(sandbox)
    with Shop(schema=stored_schema("1.4.0")) as shop:
        shop.own(PRICE % 5 + PUBLISH + "UPDATE price SET eur = 0")
        relay = shop.relay(sandbox, [node])
        check_names_remedy(relay)
        wait_finding(node, REMEDY)
        for command in "--compare", "--repair":
            check(REMEDY in shop.run([node], command, code=CANNOT_TELL), "%s does not name the remedy" % command)
        check(shop.waiting() == 5 and not changes_of(node), "the relay has used the old schema")
        shop.own(schema_of(RELAY))
        check_prices(shop, node)
        wait_finding(node, None)


def test_the_relay_stops_when_an_old_dump_is_restored_under_it(sandbox):
    """The tables that the dump lacks remain."""
    node, saved = one_node(sandbox), sandbox.dir + "/shop.dump"
    with Postgres(schema=stored_schema("1.1.0") + ROW % "dumped") as shop:
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", saved, shop.place(), code=0)
        shop.sql(schema_of(RELAY))
        relay = Relay(sandbox, shop, [node])
        shop.wait_empty()
        execute(PROGRAMS + "pg_restore", "--clean", "--if-exists", "-d", shop.place(), saved)
        wait_for("the remedy", lambda: "too old" in relay.said())
        check(shop.waiting() == 1, "the relay has used the old schema")
        shop.sql(schema_of(RELAY))
        shop.wait_empty()
        check_arrived(node, ["dumped"] * 2)


def definitions(shop, database):
    dump = output_of(PROGRAMS + "pg_dump", "--schema-only", shop.place(database))
    return [line for line in dump.splitlines() if not line.startswith("\\")]


@each_version()
def test_an_upgraded_schema_equals_a_new_one_and_earlier_dumps_can_be_restored(sandbox, version):
    saved = sandbox.dir + "/shop.dump"
    with Postgres(schema=stored_schema(version) + EVENT % ("waiting", 1)) as shop:
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", saved, shop.place(), code=0)
        upgrade_schema(shop)
        shop.create("fresh", "UTF8", in_use="")
        upgraded, fresh = definitions(shop, "shop"), definitions(shop, "fresh")
        check(upgraded == fresh, "the upgraded schema differs from a new one: %s" % (set(upgraded) ^ set(fresh)))
        shop.sql("GRANT EXECUTE ON FUNCTION changeagent.tags_are_valid(text[]) TO PUBLIC")
        check(shop.sql("""SELECT changeagent.tags_are_valid('{a}'), changeagent.tags_are_valid('{""}')""") == "t|f", "")
        shop.sql("DROP SCHEMA changeagent CASCADE")  # with -1, one function that the dump lacks undoes the restore
        execute(PROGRAMS + "pg_restore", "--clean", "--if-exists", "-1", "-d", shop.place(), saved, code=0)
        upgrade_schema(shop)
        check(shop.sql("SELECT key FROM changeagent.outbox") == "waiting", stored_rows(shop))


def check_earlier_schema_again(shop, version):
    """It either succeeds, or changes nothing."""
    catalog = "SELECT xmin, proconfig FROM pg_proc WHERE pronamespace = 'changeagent'::regnamespace ORDER BY oid"
    before = shop.sql(catalog)
    said = execute(PROGRAMS + "psql", "-X", shop.place(), input=stored_schema(version)).stderr
    check("cannot drop columns from view" in said and shop.sql(catalog) == before if version == "1.3.0" else not said,
          said[:500])


@each_version("1.3.0")
@pytest.mark.parametrize("installer", ["owner", "postgres"])
def test_published_tables_are_upgraded_while_they_are_written(sandbox, version, installer):
    with Shop() as shop:
        node = start_stored_node(sandbox, load_state(sandbox, shop, version, "tables-" + installer))
        app, insert = Session(sandbox, shop.place() + " user=app"), "INSERT INTO price VALUES (nextval('ids'), 't', 1);"
        app.sql(insert)
        load = start_load(sandbox, shop)
        published = "SELECT pattern, table_name, key, tag, columns, backfills FROM changeagent.published ORDER BY 1"
        before = shop.sql(published)
        wait_for("the upgrade", lambda: shop.try_sql(schema_of(RELAY)).returncode == 0)
        check(shop.sql(published) == before and app.sql(insert + "SELECT lastval()") == "101", "")
        stop_load(shop, load)
        check_earlier_schema_again(shop, version)
        check(app.sql(insert + "SELECT lastval()") == "102", "lastval() is wrong")
        shop.sql("SET ROLE %s;" % installer + schema_of(RELAY))

        shop.relay(sandbox, [node])
        check_prices(shop, node, prefix="shop/")
        shop.run([node], "--repair", "price")  # adds the header outbox-reals
        shop.run([node], "--compare", "price")
        shop.own(recipe(PAGE, "RENAME"))
        check(shop.answer() == "", shop.answer())
        shop.run([node], "--repair")
        check_prices(shop, node, columns="id, tenant, amount", prefix="shop/")
        shop.own("SELECT changeagent.track_columns('price'); ALTER TABLE price RENAME amount TO total")
        if is_since(version, "1.5.0"):
            shop.own("ALTER TABLE item ADD stock int DEFAULT 3")
        check(shop.answer() == "", shop.answer())
        check_prices(shop, node, columns="id, tenant, total", prefix="shop/")
        if is_since(version, "1.5.0"):
            item = replay(changes_of(node))["item/1"]
            check(item == {"id": 1, "name": "a", "stock": 3}, "the tracked row is %r" % item)


def test_a_schema_without_tracking_ends_the_tracking_of_what_it_publishes(sandbox):
    track, earlier = "SELECT changeagent.track_columns('price', new_columns => true);", stored_schema("1.4.0")
    with Shop() as shop:
        shop.own(PRICE % 1 + PUBLISH + track + earlier)
        shop.own(schema_of(RELAY) + "ALTER TABLE price ADD a int")
        check(shop.sql("SELECT repair FROM changeagent.tables") == "waiting", "the tracking has ended")
        shop.own(earlier + PUBLISH.replace("eur", "") + schema_of(RELAY))
        check(shop.sql("SELECT repair FROM changeagent.tables") == "", "the omitted column is to be published")


@each_version("1.4.0")
def test_an_earlier_dump_replaces_every_object_that_it_has(sandbox, version):
    """pg_restore cannot drop a schema that has one function more than the dump, and so need not create it."""
    node, saved = one_node(sandbox), sandbox.dir + "/shop.dump"
    with Shop(schema=stored_schema(version)) as shop:
        shop.own(PRICE % 5 + PUBLISH)
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", saved, shop.place(), code=0)
        shop.own(schema_of(RELAY) + "SELECT changeagent.track_columns('price'); DELETE FROM price")
        said = execute(PROGRAMS + "pg_restore", "--clean", "--if-exists", "-d", shop.place(), saved).stderr
        failed = re.findall("Command was: (.*)", said)
        check(failed in ([], ["DROP SCHEMA IF EXISTS changeagent;", "CREATE SCHEMA changeagent;"]), said)
        shop.relay(sandbox, [node])
        shop.own("UPDATE price SET eur = 0 WHERE id > 1")
        wait_finding(node, REMEDY)
        check(len(changes_of(node)) == 4, "the relay does not relay")
        shop.own(schema_of(RELAY) + "ALTER TABLE price RENAME eur TO amount")
        check("renamed or dropped" in shop.answer(), "a table of the dump is tracked")
        shop.own("ALTER TABLE price RENAME amount TO eur")
        shop.wait_backfilled()
        check_prices(shop, node)


@each_version("1.4.0")
def test_a_subscriber_of_all_tables_can_keep_the_earlier_schema(sandbox, version):
    node, earlier = one_node(sandbox), stored_schema(version)
    with Shop("wal_level=logical", schema=earlier) as shop, Shop(schema=earlier) as copy:
        for database in shop, copy:
            database.own(PRICE % 0)
        shop.sql("CREATE PUBLICATION everything FOR ALL TABLES")
        copy.sql("CREATE SUBSCRIPTION s CONNECTION '%s' PUBLICATION everything WITH (copy_data = false)" % shop.place())
        shop.own(schema_of(RELAY) + PUBLISH + "SELECT changeagent.repair('price')")
        shop.relay(sandbox, [node])
        check(shop.answer() == "", shop.answer())
        shop.own("SELECT changeagent.unpublish('price'); INSERT INTO price VALUES (1)")
        copy.wait_rows("the subscriber", "SELECT id FROM price", "1")
