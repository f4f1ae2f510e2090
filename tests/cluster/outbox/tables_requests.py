"""changeagent.repair: a migration finishes by itself, but never overwrites what may be the last copy of a row.

The migrations are those of postgresql.md."""
import os
import time

import pytest
from kit.backups import backup, restore_in_place
from kit.changes import changes_of, keyed, write
from kit.commands import execute
from kit.credentials import start_keyed_nodes
from kit.harness import check, has_long_form, wait_for, wait_leader
from kit.nodes import one_node, wait_level
from kit.outbox import PROGRAMS, Session, recipe, relay_findings
from kit.tables import DIFFERENT, PAGE, PRICE, PUBLISH, Shop, check_prices, replay
from kit.validators import Validator, set_validator

MIGRATION = recipe(PAGE, "RENAME")
MIGRATED = "id, tenant, amount"
LATER_WRITES = "UPDATE price SET eur = 99 WHERE id = 1; INSERT INTO price VALUES (0, 't0', 1);"
MISSED = "SET session_replication_role = replica; %s; RESET session_replication_role;"
REPAIR = "SELECT changeagent.repair('price', delete => %d);"


@pytest.fixture
def published(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        shop.own(PRICE % 20 + PUBLISH)
        relay = shop.relay(sandbox, [node])
        shop.wait_backfilled()
        yield node, shop, relay


def repairs_itself(shop):
    return shop.sql("SELECT repairs_itself FROM changeagent.tables") == "t"


def check_refused(shop, node, migration=MIGRATION):
    before = len(changes_of(node))
    shop.own(migration)
    answer = shop.answer()
    check(answer.startswith("refused:") and "--repair" in answer and not repairs_itself(shop), answer)
    shop.wait_empty()
    check(len(changes_of(node)) == before, "the relay has written")


@has_long_form
def test_a_migration_finishes_on_three_nodes_without_a_command(sandbox):
    nodes, rows = sandbox.cluster(3).nodes, sandbox.times(3000, 200_000)
    wait_level(wait_leader(nodes))
    with Shop() as shop:
        shop.own(PRICE % rows + PUBLISH)
        shop.relay(sandbox, nodes)
        shop.wait_proof(600)
        shop.own(MIGRATION)
        began = time.monotonic()
        shop.own("UPDATE price SET amount = 0 WHERE id % 1000 = 0; DELETE FROM price WHERE id = 7")
        check(shop.answer(600) == "" and shop.sql("SELECT repair FROM changeagent.tables") == "done", "")
        sandbox.say("%d rows in %.0f s" % (rows, time.monotonic() - began))
        check_prices(shop, wait_leader(nodes), columns=MIGRATED)
        wait_for("a healthy relay", lambda: not relay_findings(*nodes), every=0.2)


def lose_later_writes(shop, relay, way):
    """Returns to an older state of the database, and leaves the relay stopped."""
    copy = shop.dir + "/copy"
    if way in ("dump", "table"):
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", copy, *["-t", "price"] * (way == "table"), shop.place(), code=0)
    else:
        execute(*shop.prefix, PROGRAMS + "pg_basebackup", "-D", copy, "-c", "fast", "-N", "-d", shop.place(), code=0,
                cwd=shop.dir)
    shop.own(LATER_WRITES)
    shop.wait_empty()
    relay.kill()
    if way in ("dump", "table"):
        execute(PROGRAMS + "pg_restore", "--clean", "-1", "-d", shop.place(), copy, code=0)
    else:
        shop.control("pg_ctl", "stop", "-m", "immediate")
        os.rename(shop.dir + "/data", shop.dir + "/lost")
        os.rename(copy, shop.dir + "/data")
        if way == "standby":
            execute(*shop.prefix, "touch", shop.dir + "/data/standby.signal", code=0)
        shop.start()
        if way == "standby":
            shop.sql("SELECT pg_promote()")


@pytest.mark.parametrize("way", ["dump", "table", "base backup", "standby"])
def test_a_migration_of_an_older_database_overwrites_nothing(sandbox, published, way):
    """The relay is stopped until the request is there, so no comparison comes first."""
    node, shop, relay = published
    lose_later_writes(shop, relay, way)
    before = changes_of(node)
    shop.own(MIGRATION.replace("repair('price')", "repair('price', delete => 100)"))
    relay.start()
    check(shop.answer().startswith("refused:"), shop.answer())
    check_refused(shop, node, REPAIR % 100)
    check(changes_of(node) == before, "the relay has written")
    shop.run([node], "--repair", "--delete", "1")
    check(shop.answer() == "" and repairs_itself(shop), shop.answer())


@pytest.mark.parametrize("way, first", [("dump", "migration"), ("dump", "relay"), ("base backup", "migration"),
                                        ("standby", "relay")])
def test_a_tracked_migration_of_an_older_database_overwrites_nothing(published, way, first):
    node, shop, relay = published
    shop.own("SELECT changeagent.track_columns('price', new_columns => true)")
    lose_later_writes(shop, relay, way)
    before = changes_of(node)
    if first == "relay":
        relay.start()
        shop.wait_rows("the comparison", "SELECT differences FROM changeagent.tables", "2")
    shop.own("ALTER TABLE price ALTER eur TYPE text, ADD note text")
    if first == "migration":
        relay.start()
    check(shop.answer().startswith("refused:") and "--repair" in shop.answer(), shop.answer())
    shop.own("UPDATE price SET note = 'new'")
    shop.wait_empty()
    check(changes_of(node) == before, "the relay has written")
    shop.run([node], "--repair", "--delete", "1")
    check(shop.answer() == "", shop.answer())
    check_prices(shop, node, columns="id, tenant, eur, note")


def test_a_migration_needs_no_person_after_a_restore_of_the_cluster(sandbox, published):
    (node, shop, relay), saved = published, sandbox.dir + "/backup"
    backup(node, saved)
    shop.own(LATER_WRITES + "DELETE FROM price WHERE id = 2")
    shop.wait_empty()
    relay.kill()
    restore_in_place(sandbox, node, saved)
    shop.run([node], "--compare", code=DIFFERENT)
    shop.own(MIGRATION)
    relay.start()
    check(shop.answer() == "", shop.answer())
    check_prices(shop, node, columns=MIGRATED)


def test_a_restart_of_the_database_needs_no_person(published):
    node, shop, _ = published
    shop.control("pg_ctl", "stop", "-m", "immediate")
    shop.start()
    shop.wait_proof()
    shop.own(MIGRATION)
    check(shop.answer() == "", shop.answer())


def test_a_request_deletes_no_more_than_it_says(published):
    node, shop, relay = published
    shop.sql("BEGIN;" + MISSED % "DELETE FROM price WHERE id < 6; UPDATE price SET eur = 0" + REPAIR % 4 + "COMMIT")
    check(shop.answer().endswith("ask again with delete => 5") and len(changes_of(node)) == 20, shop.answer())
    relay.kill()
    shop.own(REPAIR % 2 + REPAIR % 3)
    relay.start()
    check(shop.answer() == "", shop.answer())
    check_prices(shop, node)
    relay.kill()
    shop.own(REPAIR % 99 + "SELECT changeagent.unpublish('price');" + REPAIR % 14)
    relay.start()
    check(shop.answer().endswith("delete => 15"), shop.answer())
    shop.own(REPAIR % 15)
    check(shop.answer() == "" and replay(changes_of(node)) == {} and shop.sql("TABLE changeagent.tables") == "", "")
    check("not published" in shop.own(REPAIR % 15), "the migration cannot be repeated")


@pytest.mark.parametrize("cause", ["a difference", "after a refusal", "a disabled trigger", "unpublish", "a swap"])
def test_what_no_request_has_announced_needs_a_person(published, cause):
    node, shop, _ = published
    before = {"a disabled trigger": "ALTER TABLE price DISABLE TRIGGER USER;",
              "unpublish": "SELECT changeagent.unpublish('price');",
              "a swap": "ALTER TABLE price RENAME TO old;" + PRICE % 20}.get(cause, "")
    if not before:
        write(node, keyed("shop/t0/price/99"))
        if cause == "after a refusal":
            shop.own(REPAIR % 0)
            check("delete => 1" in shop.answer() and repairs_itself(shop), shop.answer())
        shop.run([node], "--compare", code=DIFFERENT)
    check_refused(shop, node, MIGRATION.replace("BEGIN;", "BEGIN;" + before))


@pytest.mark.parametrize("then", ["", "ALTER TABLE price SET LOGGED;"], ids=["unlogged", "logged again"])
def test_a_table_that_a_crash_can_empty_needs_a_person(published, then):
    """The postmaster survives the crash of a backend, and so does the run of the database."""
    node, shop, _ = published
    shop.own("ALTER TABLE price SET UNLOGGED")
    shop.run([node], "--compare")
    shop.try_sql("DO $$ BEGIN EXECUTE format('COPY (SELECT) TO PROGRAM ''kill -9 %s''', pg_backend_pid()); END $$")
    wait_for("the recovery", lambda: shop.try_sql("SELECT count(*) FROM price").stdout.strip() == "0", every=0.1)
    check_refused(shop, node, "BEGIN;" + then + REPAIR % 5000 + "COMMIT")


def test_a_request_may_name_a_partition(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        shop.own((PRICE % 20).replace(");", ") PARTITION BY RANGE (id); CREATE TABLE rest PARTITION OF price DEFAULT;"
                                      "CREATE TABLE low PARTITION OF price FOR VALUES FROM (0) TO (6);", 1) + PUBLISH)
        shop.relay(sandbox, [node])
        shop.wait_proof()
        shop.own("BEGIN; TRUNCATE low; SELECT changeagent.repair('low', delete => 5); COMMIT")
        check(shop.answer() == "", shop.answer())
        check_prices(shop, node)


def test_a_request_fails_if_the_certificate_may_not_write_the_keys(sandbox):
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    wait_level(node)
    with Shop() as shop:
        shop.own(PRICE % 20 + PUBLISH + REPAIR % 0)
        shop.relay(sandbox, [], "--endpoints", node.keyed.api, "--credentials",
                   authority.client("outbox", read=["*"], write=["staging/*"]))
        check(shop.answer(300).startswith("failed: the relay's certificate"), shop.answer())


def test_other_columns_are_repaired_without_a_request(sandbox, published):
    node, shop, _ = published
    migration = Session(sandbox, shop.place())
    migration.sql("BEGIN;" + REPAIR % 0 + "ROLLBACK")
    check("changeagent.repair('public.price')" in shop.own(PUBLISH.replace("eur", "cost")), "")
    wait_for("the repair", lambda: len(changes_of(node)) == 40)
    check(shop.sql("SELECT asked_at IS NULL FROM changeagent.tables") == "t", "a request was left by a rollback")
    for call, remedy in (REPAIR % -1, "a number of keys"), (REPAIR.replace("price", "prize") % 0, "not published"):
        check(remedy in shop.try_sql(call).stderr, call)


def test_a_rejected_row_fails_the_request(published):
    node, shop, _ = published
    set_validator(node, url=Validator().url, prefix="shop/")
    shop.sql("BEGIN;" + MISSED % "UPDATE price SET eur = eur - 1" + REPAIR % 0 + "COMMIT")
    check(shop.answer().startswith("failed: keys that still differ: 1;") and len(changes_of(node)) == 39, shop.answer())
