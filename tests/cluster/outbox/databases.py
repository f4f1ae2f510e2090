"""In a database that others administer, the relay works, or it says why not and `doctor` fails."""
import os

import pytest
from kit.commands import command
from kit.gate import Gate
from kit.harness import Skipped, check, long_only, wait_for
from kit.nodes import one_node, wait_level
from kit.outbox import (IN_USE, RELAY, ROLE, ROW, ROWS, Postgres, Relay, Session, arrived, check_arrived,
                        older_relay, recipe, relay_findings, schema_of, start_pgbouncer, wait_finding)
from kit.outbox_upgrades import stored_schema
from kit.validators import StatusValidator, set_validator

PAGE = "docs/outbox.md"
PARK = RELAY, "--on-rejection", "park"
FAILS, HIDDEN = "cannot use its database", "row-level security may hide rows"
SKIP = "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';"
TRIGGER = "CREATE TRIGGER obstacle BEFORE %s ON changeagent.%s FOR EACH ROW EXECUTE FUNCTION skip()"
POLICY = "CREATE POLICY obstacle ON changeagent.%s AS RESTRICTIVE FOR %s USING (%s)"
# What an administrator does, what undoes it, what the relay logs, and what doctor says.
OBSTACLES = {
    "no policy": ("ALTER POLICY everybody ON changeagent.outbox TO postgres",
                  "ALTER POLICY everybody ON changeagent.outbox TO relay", "BYPASSRLS", HIDDEN),
    "no policy for DELETE": (POLICY % ("outbox", "DELETE", "false"), "ALTER ROLE relay BYPASSRLS",
                             "DELETE on changeagent.outbox", FAILS),
    "trigger on the note": (TRIGGER % ("UPDATE", "relay"), "DROP FUNCTION skip CASCADE",
                            "UPDATE on changeagent.relay", FAILS),
    "read-only": ("ALTER ROLE relay SET default_transaction_read_only = on", "ALTER ROLE relay RESET ALL",
                  "read-only", FAILS),
}
MORE_OBSTACLES = {
    "policy for some rows": (POLICY % ("outbox", "SELECT", "key <> 'k'"), "ALTER ROLE relay BYPASSRLS", "BYPASSRLS",
                             HIDDEN, "warn"),
    "forced on the owner": ("ALTER TABLE changeagent.outbox OWNER TO relay;"
                            "DROP POLICY everybody ON changeagent.outbox",
                            "ALTER TABLE changeagent.outbox NO FORCE ROW LEVEL SECURITY", "BYPASSRLS", HIDDEN),
    "policy on the note": (POLICY % ("relay", "UPDATE", "false"), "ALTER ROLE relay BYPASSRLS", "row-level", FAILS),
    "trigger on DELETE": (TRIGGER % ("DELETE", "outbox"), "DROP FUNCTION skip CASCADE", "DELETE on", FAILS),
    "rule on DELETE": ("CREATE RULE obstacle AS ON DELETE TO changeagent.outbox DO INSTEAD NOTHING",
                       "DROP RULE obstacle ON changeagent.outbox", "DELETE on", FAILS),
    "rule on the note": ("CREATE RULE obstacle AS ON UPDATE TO changeagent.relay DO INSTEAD NOTHING",
                         "DROP RULE obstacle ON changeagent.relay", "rules", FAILS),
    "no grant": ("REVOKE DELETE ON changeagent.outbox FROM relay", "GRANT DELETE ON changeagent.outbox TO relay",
                 "permission denied", FAILS),
}
# A session's counters are complete once it has ended.
WORK = """SELECT sum(idx_blks_hit + idx_blks_read) FROM pg_statio_user_indexes WHERE relname = 'outbox'
    AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'changeagent-outbox')"""
# The schema of 1.2.0 has another index, and no replica identity for the parked rows.
new_or_upgraded = pytest.mark.parametrize("version", [None, "1.2.0"])


def as_role(shop):
    shop.sql(ROLE + SKIP)
    return shop.place() + " user=relay"


def rejecting_node(sandbox):
    """Its validator rejects the keys that begin with `bad`."""
    node, validator = wait_level(one_node(sandbox)), StatusValidator()
    validator.status = 422
    set_validator(node, url=validator.url, prefix="bad")
    return node, validator


def check_obstacle(sandbox, create, remove, logged, finding, level="bad"):
    node = wait_level(one_node(sandbox))
    with Postgres() as shop:
        place = as_role(shop)
        shop.sql(ROW % "a" + create)
        relay = Relay(sandbox, shop, [node], place=place)
        wait_finding(node, finding, level)
        check(logged in relay.said(), relay.said())
        shop.sql(remove + ";" + ROW % "b")
        wait_finding(node, None)
        shop.wait_empty()
        check_arrived(node, ["a", "b"])


@pytest.mark.parametrize("name", OBSTACLES)
def test_an_obstacle_is_reported_and_each_row_arrives_once(sandbox, name):
    check_obstacle(sandbox, *OBSTACLES[name])


@long_only
@pytest.mark.parametrize("name", MORE_OBSTACLES)
def test_a_rarer_obstacle_is_reported_too(sandbox, name):
    check_obstacle(sandbox, *MORE_OBSTACLES[name])


@pytest.mark.parametrize("restarts", [False, True])
def test_rows_that_are_hidden_while_they_are_in_flight_arrive_once(sandbox, restarts):
    node, validator = rejecting_node(sandbox)
    validator.status = 204
    validator.gate.clear()
    with Postgres() as shop:
        relay = Relay(sandbox, shop, [node], place=as_role(shop))
        shop.sql("INSERT INTO changeagent.outbox (key, data) VALUES ('bad', 'a')")
        wait_for("the put", lambda: validator.asked)
        shop.sql(POLICY % ("outbox", "ALL", "key = 'k'") + ";" + ROW % "b")
        restarts and relay.kill()
        validator.gate.set()
        wait_for("the change", lambda: arrived(node))
        restarts and relay.start()
        relay.wait_for("postgres_failed")
        shop.sql("ALTER ROLE relay BYPASSRLS")
        shop.wait_empty()
        check_arrived(node, ["a", "b"])


def test_a_policy_that_may_hide_rows_does_not_stop_the_relay(sandbox):
    node, validator = rejecting_node(sandbox)
    validator.status = 204
    validator.gate.clear()
    with Postgres() as shop:
        place = as_role(shop)
        shop.sql("ALTER POLICY everybody ON changeagent.outbox USING (current_user = 'relay');"
                 "INSERT INTO changeagent.outbox (key, data) VALUES ('bad', 'a')")
        Relay(sandbox, shop, [node], place=place)
        wait_for("the put", lambda: validator.asked)
        shop.sql("TRUNCATE changeagent.outbox;" + ROW % "b")
        validator.gate.set()
        shop.wait_empty()
        check_arrived(node, ["a", "b"])
        wait_finding(node, HIDDEN, "warn")


def test_an_ordinary_owner_keeps_the_relayed_rows(sandbox):
    node = wait_level(one_node(sandbox))
    with Postgres() as shop:
        shop.sql(recipe(PAGE, "CREATE TABLE relayed") + """
            CREATE ROLE owner; GRANT USAGE ON SCHEMA changeagent TO owner;
            ALTER TABLE changeagent.relay OWNER TO owner; ALTER TABLE relayed OWNER TO owner;
            ALTER FUNCTION keep_relayed OWNER TO owner;""" + ROW % "a")
        relay = Relay(sandbox, shop, [node])
        wait_for("a copy", lambda: shop.sql("SELECT count(*) FROM relayed") == "1" or "postgres_failed" in relay.said())
        relay.check_no_trouble()


def test_the_schema_keeps_a_replica_identity_and_its_own_index(sandbox):
    facts = """SELECT relreplident, 'changeagent.outbox_transaction'::regclass::oid FROM pg_class
        WHERE oid = 'changeagent.rejected'::regclass"""
    with Postgres() as shop:
        shop.sql("ALTER TABLE changeagent.rejected ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT")
        before = shop.sql(facts)
        shop.sql(schema_of(RELAY))
        check(shop.sql(facts) == before, "%s was %s" % (shop.sql(facts), before))


def test_a_report_ends_when_another_server_replaces_the_database(sandbox):
    """pg_upgrade gives the server another system identifier."""
    node = wait_level(one_node(sandbox))
    with Postgres() as first, Postgres(is_copy=False) as second:
        link = os.path.join(sandbox.dir, "server")
        os.symlink(first.dir, link)
        Relay(sandbox, first, [node], place=first.place().replace(first.dir, link)).wait_for("relay_works")
        first.control("pg_ctl", "stop", "-m", "immediate")
        wait_finding(node, FAILS)
        os.remove(link)
        os.symlink(second.dir, link)
        wait_finding(node, None)


@pytest.mark.parametrize("obstacle", [("INSERT", "rejected"), ("DELETE", "outbox")], ids=lambda pair: pair[0])
def test_a_row_that_cannot_be_parked_stays_in_the_outbox(sandbox, obstacle):
    node, _ = rejecting_node(sandbox)
    with Postgres() as shop:
        shop.sql(SKIP + TRIGGER % obstacle + "; INSERT INTO changeagent.outbox (key) VALUES ('bad')")
        Relay(sandbox, shop, [node], argv=PARK).wait_for("postgres_failed")
        check(shop.waiting() == 1, "the row is lost")
        shop.sql("DROP FUNCTION skip CASCADE")
        shop.wait_empty()
        check(shop.sql("SELECT key FROM changeagent.rejected") == "bad", "the row is not parked once")


def test_a_rejected_row_is_not_parked_if_another_relay_has_noted_a_new_put_for_it(sandbox):
    """That put may arrive, and the row would be both parked and in the log."""
    def act_as_other_relay():
        if b"bad-row" in gate.pending and not noted:
            noted.append(shop.sql("UPDATE changeagent.relay SET txid = set_byte(txid, 15, get_byte(txid, 15) # 255);"
                                  "SELECT encode(txid, 'hex') FROM changeagent.relay"))
        elif noted and bytes.fromhex(noted[0]) in gate.pending:
            validator.status = 200
    (node, validator), noted = rejecting_node(sandbox), []
    with Postgres() as shop:
        shop.sql("INSERT INTO changeagent.outbox (key, data) VALUES ('bad-row', 'a')")
        gate = Gate(node.places()["api"], act_as_other_relay)
        Relay(sandbox, shop, [], argv=[*PARK, "--endpoints", gate.endpoint])
        shop.wait_empty()
        gate.close()
        check(shop.sql("TABLE changeagent.rejected") == "", "the row is parked")
        check_arrived(node, ["a"])


@long_only
def test_a_row_that_stays_locked_is_reported(sandbox):
    node = wait_level(one_node(sandbox))
    with Postgres() as shop:
        shop.sql(ROW % "a")
        session = Session(sandbox, shop.place())
        session.sql("BEGIN; SELECT FROM changeagent.outbox FOR UPDATE")
        Relay(sandbox, shop, [node]).wait_for("postgres_failed")
        wait_for("the finding", lambda: FAILS in str(relay_findings(node)), every=1, seconds=90)
        session.sql("COMMIT")
        shop.wait_empty()
        check_arrived(node, ["a"])


@long_only
@pytest.mark.parametrize("is_stopped", [False, True])
def test_the_report_of_a_waiting_relay_ends_with_its_failure(sandbox, is_stopped):
    node = wait_level(one_node(sandbox))
    with Postgres() as shop:
        place = as_role(shop)
        Relay(sandbox, shop, [node]).wait_for("relay_works")
        shop.sql("REVOKE USAGE ON SCHEMA changeagent FROM relay")
        second = Relay(sandbox, shop, [node], "second", place=place)
        wait_finding(node, FAILS)
        is_stopped and second.kill()
        shop.sql("GRANT USAGE ON SCHEMA changeagent TO relay")
        wait_finding(node, None)


def test_the_settings_and_privileges_of_a_hardened_database_do_not_matter(sandbox):
    node = wait_level(one_node(sandbox))
    with Postgres() as shop:
        shop.sql("""DROP SCHEMA changeagent CASCADE; ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
            REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC;""" + schema_of(RELAY))
        place, pool = as_role(shop), start_pgbouncer(sandbox, shop) % "transaction"
        shop.sql("GRANT INSERT ON changeagent.outbox TO relay;" + "".join(
            "ALTER DATABASE shop SET %s;" % setting for setting in (
                "search_path = ''", "default_transaction_isolation = serializable", "client_encoding = LATIN1",
                "default_transaction_deferrable = on", "standard_conforming_strings = off", "array_nulls = off",
                "session_replication_role = replica", "quote_all_identifiers = on", "row_security = off",
                "lock_timeout = 1", "transform_null_equals = on", "work_mem = 64")))
        for number, where in enumerate((place, pool)):
            shop.sql("SET ROLE relay; INSERT INTO changeagent.outbox (tags, data) VALUES ('{a}', '€')")
            relay = Relay(sandbox, shop, [node], "relay%d" % number, place=where)
            shop.wait_empty()
            relay.check_no_trouble()
            relay.kill()
        check_arrived(node, ["€", "€"])


def test_truncate_never_leaves_the_note_of_a_put(sandbox):
    """Otherwise a relay would remove new rows that get the same ids."""
    with Postgres() as shop:
        note = "UPDATE changeagent.relay SET ids = '{1}';"
        check(shop.sql(note + "SET session_replication_role = replica; TRUNCATE changeagent.outbox;"
                       "SELECT ids FROM changeagent.relay") == "{}", "the trigger did not fire")
        as_role(shop)
        shop.sql(note + "ALTER FUNCTION changeagent.forget_put OWNER TO relay;"
                 "DROP POLICY everybody ON changeagent.relay")
        check("row-level security" in shop.try_sql("TRUNCATE changeagent.outbox").stderr, "the note was left")


@new_or_upgraded
def test_parked_and_relayed_rows_can_be_changed_in_a_publication(sandbox, version):
    node, _ = rejecting_node(sandbox)
    with Postgres(schema=version and stored_schema(version)) as shop:
        shop.sql("INSERT INTO changeagent.rejected (xid, id, type, key, delete, tags, headers, reason)"
                 "VALUES ('1', 0, 0, 'k', false, '{}', '{}', '');" + (IN_USE + schema_of(RELAY) if version else ""))
        shop.sql(recipe(PAGE, "CREATE TABLE relayed") + ROW % "a")
        relay = Relay(sandbox, shop, [node], argv=PARK)
        shop.sql("INSERT INTO changeagent.outbox (key) VALUES ('bad');" + ROW % "b")
        shop.wait_empty()
        check("postgres_failed" not in relay.said(), relay.said())
        check(shop.sql("SELECT key FROM changeagent.rejected WHERE superseded") == "k", "k is not superseded")
        check_arrived(node, ["a", "b"])
        shop.sql("DELETE FROM relayed; DELETE FROM changeagent.rejected")


@new_or_upgraded
def test_the_work_for_a_row_does_not_depend_on_statistics(sandbox, version):
    """The statistics are those of one row, and then those of one transaction. Counts the index pages that are read."""
    node, count = one_node(sandbox), 8000
    with Postgres("synchronous_commit=off", schema=version and stored_schema(version)) as shop:
        if shop.sql("SHOW track_counts") == "off":
            raise Skipped("before version 15, PostgreSQL collects no statistics without a network")
        if version:
            shop.sql(IN_USE + schema_of(RELAY))
        for prepare in "", ROWS % ("", 300) + "ANALYZE changeagent.outbox;":
            shop.sql(prepare + "DO $$ BEGIN FOR i IN 1..%d LOOP %s COMMIT; END LOOP; END $$;" % (count / 2, ROW % "a")
                     + ROWS % ("", count / 2))
            before = int(shop.sql(WORK))
            relay = Relay(sandbox, shop, [node])
            shop.wait_rows("all rows", "SET enable_indexonlyscan = off; SET enable_bitmapscan = off;"
                                       "SELECT count(*) FROM changeagent.outbox", "0")
            relay.kill()
            pages = (int(wait_for("the end of the session", lambda: shop.sql(WORK))) - before) / count
            sandbox.say("%.1f index pages for each row" % pages)
            check(1 < pages < 12, "%.1f index pages were read for each row" % pages)


@pytest.mark.parametrize("table", ["outbox", "rejected"])
def test_the_schema_gives_up_behind_a_long_reader(sandbox, table):
    with Postgres() as shop:
        Session(sandbox, shop.place()).sql("BEGIN; SELECT FROM changeagent." + table)
        done = shop.try_sql("SET statement_timeout = '10s';" + schema_of(RELAY))
        check(done.returncode != 0 and "nothing was changed" in done.stderr, done.stderr)
        shop.sql(ROW % "a")


def stuck_relay(sandbox, shop, node, database="shop", argv=(RELAY,)):
    shop.sql("INSERT INTO changeagent.outbox (key) VALUES ('bad')", database)
    return Relay(sandbox, shop, [node], "stuck", place=shop.place(database), argv=argv)


def wait_names(node, count):
    wait_for("%d reports" % count, lambda: len(relay_findings(node)) == count, every=0.2)
    return sorted(relay_findings(node))


def test_a_consumer_with_the_name_of_the_report_is_left_alone(sandbox):
    node, _ = rejecting_node(sandbox)
    command(node, "consumer", "set", "outbox.shop", "--position", "0")
    with Postgres() as shop:
        relay = stuck_relay(sandbox, shop, node)
        check(wait_names(node, 1)[0].startswith("outbox.shop."), "the report has replaced the consumer")
        relay.kill()
        shop.sql("DELETE FROM changeagent.outbox")
        relay.start()
        wait_names(node, 0)
        check("outbox.shop" in command(node, "consumer", "list"), "the consumer was removed")


@pytest.mark.parametrize("names", [("商店", "仓库"), ("shop", "shop")], ids=["chinese", "shards"])
def test_databases_with_one_name_keep_their_own_reports(sandbox, names):
    node, _ = rejecting_node(sandbox)
    with Postgres() as first, Postgres(is_copy=names[0] != names[1]) as second:
        for shop, name in zip((first, second), names):
            name == "shop" or shop.create(name, "UTF8")
        stuck_relay(sandbox, first, node, names[0])
        kept = wait_names(node, 1)
        check(kept == ["outbox.shop" if names[0] == "shop" else "outbox.______"], kept)
        healthy = Relay(sandbox, second, [node], place=second.place(names[1])).wait_for("relay_works")
        check(list(relay_findings(node)) == kept, "a relay has removed the report of another database")
        healthy.kill()
        relay = stuck_relay(sandbox, second, node, names[1])
        wait_names(node, 2)
        relay.kill()
        second.sql("DELETE FROM changeagent.outbox", names[1])
        relay.start()
        check(wait_names(node, 1) == kept, "the wrong report was removed")


def test_reports_are_taken_over_between_this_release_and_an_earlier_one(sandbox):
    node, _ = rejecting_node(sandbox)
    with Postgres() as shop:
        for first, second in (older_relay(), RELAY), (RELAY, older_relay()):
            active = stuck_relay(sandbox, shop, node, argv=[first])
            check(wait_names(node, 1) == ["outbox.shop"], "the name has changed")
            waiting = Relay(sandbox, shop, [node], "second%d" % (first == RELAY), argv=[second]).wait_for("relay_waits")
            active.kill()
            waiting.wait_for("outbox_stuck")
            check(wait_names(node, 1) == ["outbox.shop"], "the name has changed at the takeover")
            waiting.kill()
            shop.sql("DELETE FROM changeagent.outbox")
            waiting.start()
            wait_names(node, 0)
            waiting.kill()


@long_only
def test_a_report_that_was_removed_is_sent_again(sandbox):
    node, _ = rejecting_node(sandbox)
    with Postgres() as shop:
        stuck_relay(sandbox, shop, node)
        wait_finding(node, "stuck")
        command(node, "consumer", "remove", "outbox.shop")
        wait_finding(node, "stuck")
