"""The orders by which backfills and repairs write. Most tests place one by hand, so that no comparison hides a gap."""
import pytest
from kit.changes import changes_of, deletion, keyed, write
from kit.harness import check, wait_for
from kit.nodes import one_node, wait_level
from kit.outbox import RELAY, ROW, Relay, Session, older_relay, recipe, schema_of, start_pgbouncer, wait_finding
from kit.outbox_upgrades import PARK, stored_schema
from kit.tables import CANNOT_TELL, PRICE, PUBLISH, Shop, check_prices, is_repair, replay
from kit.validators import Validator, set_validator

ORDER = "SELECT id FROM changeagent.tables, changeagent.place_order(pattern, fingerprint, %s);"
RANGE = ORDER % "'{}', NULL, NULL, '', 1000"
FIRST_KEY = ORDER % "'{shop/t1/price/1}', '{NULL}', false, NULL, NULL"
# The relay can then neither backfill nor refill, because it cannot read its list of tables.
NO_BACKFILL = "ALTER VIEW changeagent.tables RENAME backfills TO absent;"
NO_COMPARISON = "--compare-every", "0"
DROPPED = "SELECT dropped, drop_error FROM changeagent.relay"


@pytest.fixture
def node(sandbox):
    return wait_level(one_node(sandbox))


@pytest.fixture
def shop():
    with Shop("max_prepared_transactions=1") as server:
        yield server


def events(relay):
    return [line.split("event=")[1].split()[0] for line in relay.said().splitlines() if "event=table_" in line]


def test_a_backfill_needs_one_comparison_and_leaves_the_keys_of_the_log_alone(sandbox, node, shop):
    write(node, keyed("shop/t1/price/1"), keyed("shop/t0/price/2400"), keyed('shop/t0/price/"\\\n'))
    shop.own(PRICE % 2500 + PUBLISH)
    relay = shop.relay(sandbox, [node]).wait_for("table_compared")
    check(events(relay) == ["table_copies", "table_compared"] and "changed=2 extra=1" in relay.said(), relay.said())
    headers = [change["headers"] for change in changes_of(node)[3:]]
    check(len({one["outbox-id"] for one in headers}) == len(headers) == 2498, "%d changes" % len(headers))
    check(all(one["outbox-reals"] == '["eur"]' and one["outbox-repair"] == "true" for one in headers), headers[0])


def test_a_table_with_many_keys_in_the_log_is_compared_first(sandbox, node, shop):
    write(node, *[keyed("shop/%s/price/%d" % ("x" * 900, number)) for number in range(300)])
    shop.own(PRICE % 5 + PUBLISH)
    relay = shop.relay(sandbox, [node]).wait_for("table_compared")
    check(events(relay) == ["table_backfills", "table_compared"] and len(changes_of(node)) == 305, relay.said())


def test_a_range_that_has_grown_is_written_whole(sandbox, node, shop):
    shop.own(PRICE % 1001 + "UPDATE price SET id = id + 2000 WHERE id > 500;" + PUBLISH + NO_BACKFILL + RANGE)
    shop.sql("SET session_replication_role = replica; DELETE FROM price WHERE id = 3001;"
             "INSERT INTO price SELECT generate_series(600, 2200), 't'")
    shop.relay(sandbox, [node], *NO_COMPARISON)
    check_prices(shop, node)
    check(len(changes_of(node)) == 2601, "a row was written twice")


@pytest.mark.parametrize("relays", [1, 3])
def test_large_rows_take_several_puts_also_if_several_relays_expand_each_order(sandbox, node, shop, relays):
    shop.own(PRICE % 60 + "UPDATE price SET cost = repeat('x', 300000 + id % 20 / 19 * 800000);" +
             PUBLISH.replace("eur", "cost") + NO_BACKFILL)
    pool = start_pgbouncer(sandbox, shop) % "transaction"
    for number in range(relays):
        relay = Relay(sandbox, shop, [node], "relay%d" % number, place=pool, argv=[RELAY, *NO_COMPARISON])
        relay.wait_for("relay_works")
    shop.own(RANGE)
    shop.wait_empty()
    keys = [change["key"] for change in changes_of(node)]
    check(len(keys) == len(set(keys)) == 57 and shop.sql(DROPPED) == "0|", (keys, shop.sql(DROPPED)))


@pytest.mark.parametrize("order", [RANGE, FIRST_KEY], ids=["range", "keys"])
def test_an_order_leaves_a_key_to_the_writes_that_wait_behind_it(sandbox, node, shop, order):
    shop.own(PRICE % 1 + PUBLISH + NO_BACKFILL + order + "UPDATE price SET eur = 2; UPDATE price SET eur = 3")
    shop.relay(sandbox, [node], *NO_COMPARISON)
    shop.wait_empty()
    check([replay([change])["shop/t1/price/1"]["eur"] for change in changes_of(node)] == [2, 3], changes_of(node))
    check(shop.sql(DROPPED) == "0|", "an empty order is counted as a failure")


@pytest.mark.parametrize("is_listed", [True, False])
def test_an_order_sees_a_write_that_has_committed_below_the_scan_position(sandbox, shop, is_listed):
    """A snapshot lists an open transaction only if a later one has ended."""
    shop.own(PRICE % 2 + PUBLISH)
    order, writer = shop.own(RANGE), Session(sandbox, shop.place())
    writer.sql("BEGIN; UPDATE price SET eur = 2 WHERE id = 1")
    seen = shop.sql("SELECT FROM pg_current_xact_id();" * is_listed + "SELECT pg_current_snapshot()")
    writer.sql("COMMIT")
    check(shop.sql("SELECT key FROM changeagent.expand(%s, 99, '%s')" % (order, seen)) == "shop/t0/price/2", "")


def test_a_repair_waits_for_no_open_transaction_and_does_not_undo_it(sandbox, node, shop):
    shop.own(PRICE % 3 + PUBLISH)
    shop.relay(sandbox, [node])
    shop.wait_backfilled()
    write(node, deletion("shop/t1/price/1"), deletion("shop/t0/price/2"))
    shop.sql("BEGIN; DELETE FROM price WHERE id = 2; PREPARE TRANSACTION 'open'")
    writer = Session(sandbox, shop.place())
    writer.sql("BEGIN; UPDATE price SET eur = 99 WHERE id = 1")
    shop.run([node], "--repair")
    writer.sql("COMMIT; COMMIT PREPARED 'open'")
    check_prices(shop, node)


def test_a_locked_table_stops_no_other_rows(sandbox, node, shop):
    shop.own(PRICE % 3 + PUBLISH + NO_BACKFILL + RANGE + ROW % "1")
    Session(sandbox, shop.place()).sql("BEGIN; LOCK price")
    shop.relay(sandbox, [node], *NO_COMPARISON).wait_for("table_not_read")
    shop.wait_empty()
    check(len(changes_of(node)) == 1 and shop.sql(DROPPED) == "1|unread", shop.sql(DROPPED))


def test_the_relay_holds_no_lock_on_the_table_while_it_gets_the_rows(sandbox, shop):
    shop.own(PRICE % 3 + PUBLISH)
    Session(sandbox, shop.relay_place()).sql("BEGIN; SELECT changeagent.expand(%s, 0, NULL)" % shop.own(RANGE))
    shop.sql("BEGIN; LOCK price NOWAIT; COMMIT")


def test_a_backfill_whose_orders_fail_does_not_end_with_rows_missing(sandbox, node, shop):
    shop.own(PRICE % 100 + PUBLISH + "ALTER FUNCTION changeagent.expand RENAME TO absent")
    shop.relay(sandbox, [node]).wait_for("table_not_read", 6)
    shop.own("ALTER FUNCTION changeagent.absent RENAME TO expand")
    shop.wait_backfilled()
    check_prices(shop, node)


def test_an_order_supersedes_a_parked_row_only_if_it_arrives(sandbox, node, shop):
    set_validator(node, url=Validator().url, prefix="shop/")
    shop.own(PRICE % 2 + PUBLISH + NO_BACKFILL + "UPDATE price SET eur = 0")
    relay = Relay(sandbox, shop, [node], argv=[RELAY, *PARK, *NO_COMPARISON]).wait_for("outbox_parked")
    shop.own(RANGE)
    relay.wait_for("repair_dropped")
    shop.sql("SET session_replication_role = replica; UPDATE price SET eur = 1;" + FIRST_KEY)
    shop.wait_empty()
    check(shop.sql("SELECT key FROM changeagent.rejected WHERE superseded") == "shop/t1/price/1", "")


def test_an_order_whose_outcome_has_expired_is_dropped(sandbox, node, shop):
    shop.own(PRICE % 2 + PUBLISH + NO_BACKFILL)
    shop.own("UPDATE changeagent.relay SET txid = '0123456789abcdef', born = 1, ids = '{%s}';" % shop.own(RANGE) +
             ROW % "1")
    write(node, keyed("other"))
    relay = shop.relay(sandbox, [node], *NO_COMPARISON).wait_for("repair_dropped")
    shop.wait_empty()
    check(len(changes_of(node)) == 2 and "outbox_searches_log" not in relay.said(), relay.said())


@pytest.mark.parametrize("step", ["", PUBLISH, "SELECT changeagent.unpublish('price')"], ids=["same", "hide", "gone"])
def test_a_resent_order_corrects_the_rows_that_are_resent_before_it(sandbox, node, shop, step):
    shop.sql(recipe("docs/outbox.md", "CREATE TABLE relayed"))
    shop.own(PRICE % 30 + "UPDATE price SET cost = repeat('x', 300000);" + PUBLISH.replace("eur", "eur,cost"))
    relay = shop.relay(sandbox, [node])
    shop.wait_backfilled()
    shop.own("UPDATE price SET cost = 'SECRET' WHERE id = 1;" + step)
    shop.run([node], "--repair", "--delete", "30")
    relay.kill()
    changes = changes_of(node)
    # Ten of these rows fill an order. One that ran out of time has fewer, and may have ten when it is resent.
    most = 1 + 10 * int(shop.sql("SELECT count(*) FROM relayed WHERE (content).headers ? 'first'"))
    shop.control("pg_ctl", "stop", "-m", "fast")
    shop.start()
    shop.sql("UPDATE changeagent.relay SET lost = 0;" + recipe("docs/outbox.md", "WITH again"))
    shop.relay(sandbox, [node], *NO_COMPARISON, name="again")
    shop.wait_empty()
    check(replay(changes_of(node)) == replay(changes), "the state differs")
    check(step or len(changes_of(node)) <= len(changes) + most, "a range was written several times")


def test_a_column_stays_hidden_although_its_resent_repair_meets_a_lock(sandbox, node, shop):
    shop.sql(recipe("docs/outbox.md", "CREATE TABLE relayed"))
    shop.own(PRICE % 3 + PUBLISH.replace("eur", "eur,cost"))
    relay = shop.relay(sandbox, [node])
    shop.wait_backfilled()
    shop.own("UPDATE price SET cost = 'SECRET';" + PUBLISH)
    shop.run([node], "--repair")
    relay.kill()
    shop.sql("UPDATE changeagent.relay SET lost = 0;" + recipe("docs/outbox.md", "WITH again"))
    migration = Session(sandbox, shop.place())
    migration.sql("BEGIN; LOCK price")
    relay = shop.relay(sandbox, [node], name="again").wait_for("table_not_read")
    shop.wait_empty()
    check("SECRET" in str(replay(changes_of(node))), "the old values were not resent")
    migration.sql("COMMIT")
    relay.wait_for("table_compared")
    check_prices(shop, node)


def test_a_range_that_ends_earlier_than_its_waiting_rest_leaves_no_gap(sandbox, node, shop):
    shop.own(PRICE % 20 + "UPDATE price SET cost = repeat('x', 300000), id = 100 + id;" +
             PUBLISH.replace("eur", "cost") + NO_BACKFILL)
    shop.sql("SELECT count(*) FROM changeagent.expand(%s, 0, NULL);" % shop.own(RANGE) +
             "SET session_replication_role = replica; INSERT INTO price SELECT id - 100, tenant, eur, cost FROM price")
    shop.relay(sandbox, [node], *NO_COMPARISON)
    check_prices(shop, node, columns="id, tenant, cost")
    check(len(changes_of(node)) == 40, "a row was written twice")


def test_row_level_security_may_hide_the_outbox_from_the_owner(sandbox, node, shop):
    shop.sql("""ALTER ROLE "changeagent-outbox" BYPASSRLS;
        ALTER TABLE changeagent.outbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
        CREATE POLICY only_insert ON changeagent.outbox FOR INSERT WITH CHECK (true)""")
    shop.own(PRICE % 1500 + PUBLISH + FIRST_KEY + "UPDATE price SET eur = eur + 1 WHERE id = 1;" * 2)
    shop.relay(sandbox, [node])
    shop.wait_backfilled()
    check_prices(shop, node)
    check(not any(map(is_repair, changes_of(node)[:2])), "the order has overtaken a write")


def test_a_relay_of_the_last_release_drops_an_order_and_reports_that_it_cannot_backfill(sandbox, node, shop):
    shop.sql("DROP PUBLICATION everything")
    shop.own(PRICE % 3 + PUBLISH + RANGE + "UPDATE price SET eur = 0.5 WHERE id = 1")
    Relay(sandbox, shop, [node], place=shop.relay_place(), argv=[older_relay()])
    wait_finding(node, "table price is not backfilled")
    check([is_repair(change) for change in changes_of(node)] == [False] and shop.waiting() == 0, changes_of(node))


@pytest.mark.parametrize("installer", ["owner", "postgres"])
def test_the_relay_asks_for_the_schema_before_it_repairs_and_then_needs_no_grant(sandbox, node, installer):
    with Shop(schema=stored_schema("1.5.0")) as shop:
        shop.sql("CREATE ROLE publisher BYPASSRLS; GRANT publisher TO owner; SELECT changeagent.set_owner('publisher');"
                 "SET ROLE owner;" + PRICE % 3 + "GRANT SELECT ON price TO publisher;" + PUBLISH +
                 "UPDATE price SET eur = 0.5 WHERE id = 1")
        shop.relay(sandbox, [node])
        wait_finding(node, "apply changeagent-outbox --schema")
        check("--schema | psql" in shop.run([node], "--repair", code=CANNOT_TELL) and len(changes_of(node)) == 1, "")
        wait_for("the upgrade", lambda: shop.try_sql("SET ROLE %s;" % installer + schema_of(RELAY)).returncode == 0)
        shop.wait_backfilled()
        check_prices(shop, node)
        owners = shop.sql("SELECT proname, proowner::regrole FROM pg_proc "
                          "WHERE proname IN ('read_order', 'place_order', 'resend', 'reserve') ORDER BY 1")
        check(owners.split() == ["place_order|publisher", "read_order|publisher"], owners)
