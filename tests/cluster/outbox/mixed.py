"""The relay, the schema and the nodes of 1.5.0 work with those of this release."""
import os

import pytest
from kit.commands import endpoints_of, execute
from kit.harness import check, has_long_form, wait_for
from kit.nodes import one_node, wait_level
from kit.outbox import (RELAY, Postgres, Relay, check_arrived, older_relay, recipe, relay_singly, schema_of,
                        start_pgbouncer, wait_finding)
from kit.outbox_upgrades import (PARK, check_takeover, leave_rows_waiting, park_and_lose_rows, reveal_loss, start_load,
                                 stop_load, stored_schema)
from kit.releases import OLDER_LEVEL, older_node
from kit.tables import PAGE, PRICE, PUBLISH, Shop, check_prices

# The release of the node and of the schema. The relay of the other release runs first.
each_site = pytest.mark.parametrize("is_older", [True, False], ids=["older site", "older relay"])


def site(sandbox, is_older):
    """Returns the node, the schema, the relay of the other release, and that of their own."""
    if is_older:
        return wait_level(older_node(sandbox), OLDER_LEVEL), schema_of(older_relay()), RELAY, older_relay()
    return one_node(sandbox), None, older_relay(), RELAY


@each_site
def test_a_relay_parks_and_reports_rows_and_one_of_the_other_release_continues(sandbox, is_older):
    node, schema, first, second = site(sandbox, is_older)
    with Postgres(schema=schema) as shop:
        relay = Relay(sandbox, shop, [node], argv=[first, *PARK])
        saved = park_and_lose_rows(sandbox, shop, node, relay)
        reveal_loss(sandbox, shop, node, relay, saved, os.path.dirname(second))
        leave_rows_waiting(sandbox, shop, node, relay)
        check_takeover(sandbox, shop, node, second)


@each_site
def test_relays_of_both_releases_exclude_each_other(sandbox, is_older):
    """Behind a pool both are active, and take turns."""
    node, schema, *programs = site(sandbox, is_older)
    with Postgres(schema=schema) as shop:
        first = Relay(sandbox, shop, [node], "first", argv=programs[:1]).wait_for("relay_works")
        second = Relay(sandbox, shop, [node], "second", argv=programs[1:]).wait_for("relay_waits")
        wanted = relay_singly(shop, "a", 20)
        check("relay_works" not in second.said(), "both relays are active")
        first.kill()
        wanted += relay_singly(shop, "b", 20)
        pool = start_pgbouncer(sandbox, shop) % "transaction"
        pooled = [Relay(sandbox, shop, [node], "pooled%d" % number, place=pool, argv=[program]).wait_for("relay_waits")
                  for number, program in enumerate(programs)]
        second.kill()
        for relay in pooled:
            relay.wait_for("relay_works")
        check_arrived(node, wanted + relay_singly(shop, "c", 100))
        for relay in pooled:
            relay.check_no_trouble()


def test_the_relay_and_then_the_schema_are_upgraded_under_a_tracked_table(sandbox):
    """In between, a migration waits."""
    node = wait_level(older_node(sandbox), OLDER_LEVEL)
    with Shop(schema=schema_of(older_relay())) as shop:
        shop.own(PRICE.replace("numeric", "numeric(9, 2)") % 50 + PUBLISH)  # 1.5.0 cannot compare outbox-reals
        older = Relay(sandbox, shop, [node], "older", place=shop.relay_place(), argv=[older_relay()])
        shop.wait_proof()
        shop.own(recipe(PAGE, "RENAME") + "SELECT changeagent.track_columns('price')")
        check(shop.answer() == "", shop.answer())
        older.kill()
        shop.relay(sandbox, [node])
        shop.own("ALTER TABLE price RENAME amount TO total")
        wait_finding(node, "apply changeagent-outbox --schema")
        wait_for("the upgrade", lambda: shop.try_sql("SET ROLE owner;" + schema_of(RELAY)).returncode == 0)
        check(shop.answer() == "", shop.answer())
        check_prices(shop, node, columns="id, tenant, total")
        for program in older_relay(), RELAY:
            execute(program, "--postgres", shop.relay_place(), "--endpoints", endpoints_of([node]), "--compare", code=0)


@has_long_form
@pytest.mark.parametrize("version", ["1.4.0", "1.5.0"])
def test_the_first_attempt_upgrades_a_database_that_takes_200_writes_a_second(sandbox, version):
    """Each round has a new database, with a schema that the relay of 1.5.0 uses. In every second one, it compares."""
    node = one_node(sandbox)
    for number in range(sandbox.times(2, 20)):
        with Shop("synchronous_commit=off", schema=stored_schema(version)) as shop:
            shop.own(PRICE % 50 + PUBLISH.replace("shop/", "shop%d/" % number) + "GRANT ALL ON price TO app")
            relay = Relay(sandbox, shop, [node], "relay%d" % number, place=shop.relay_place(),
                          argv=[older_relay(), *["--compare-every", "1s"] * (number % 2)])
            shop.wait_backfilled()
            load = start_load(sandbox, shop)
            shop.own(schema_of(RELAY))
            stop_load(shop, load)
            check_prices(shop, node, prefix="shop%d/" % number)
            relay.kill()
