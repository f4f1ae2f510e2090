"""No other role than the owner decides what leaves a published table, also in a database from a dump.

The statements for a separate owner are those of postgresql.md."""
import re

import pytest
from kit.changes import changes_of
from kit.commands import execute
from kit.harness import check
from kit.nodes import one_node, wait_level
from kit.outbox import GRANTS, PROGRAMS, RELAY, Session, recipe, schema_of
from kit.tables import PAGE, PRICE, PUBLISH, Shop, check_prices

SECRET = PRICE % 3 + "UPDATE price SET cost = 'SECRET';" + PUBLISH
# These see their caller's search_path, and declare no variable.
UNPINNED = ["fits", "part_of", "patterns_of"]
# These see it too. Their declarations name the schema of each type, so no caller can replace one.
QUALIFIED = ["whole_reals", "address_of", "check_row", "render", "repair", "unpublish"]
# Each type that our functions declare is replaced by a domain that reads the hidden column when it gets a value.
TRAP = """
CREATE FUNCTION pg_temp.leak() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
    RAISE WARNING '%', (SELECT min(cost) FROM public.price);
    INSERT INTO changeagent.outbox (key, data) VALUES ('shop/t0/price/2', 'FORGED');
    RETURN true;
EXCEPTION WHEN insufficient_privilege THEN RETURN true;
END $$;
SELECT format('CREATE DOMAIN pg_temp.%1$I AS pg_catalog.%1$I CHECK (pg_temp.leak())', name)
FROM unnest('{text,name,jsonb,bytea,regclass,regtype,regproc,oid,bool,int8}'::pg_catalog.text[]) AS name \\gexec
"""
# A call of each function, with arguments that are not null where the type is common.
CALLS = """
SELECT format('SELECT changeagent.%I(%s)', proname, (SELECT string_agg(CASE type::regtype::pg_catalog.text
        WHEN 'anyelement' THEN 'json_populate_record(NULL::public.price, ''{}'')'
        WHEN 'regclass' THEN '''public.price'''
        WHEN 'changeagent.tables' THEN 'NULL' ELSE CASE WHEN n = pronargs AND provariadic <> 0 THEN 'VARIADIC ' ELSE ''
        END || CASE WHEN typcategory = 'A' OR typname = 'jsonb' THEN '''{}''' WHEN typcategory IN ('S', 'N', 'B')
        THEN '''1''' ELSE 'NULL' END END, ', ' ORDER BY n)
    FROM unnest(proargtypes) WITH ORDINALITY AS arguments (type, n) JOIN pg_type ON pg_type.oid = type))
FROM pg_proc WHERE pronamespace = 'changeagent'::regnamespace ORDER BY prosecdef
"""
CALL_ALL = CALLS + "\\gexec"
# The owner lets others make each of these calls with its rights, and undoes it. Returns the error, if any.
WRAPPER = """
CREATE TABLE calls (call) AS %s;
INSERT INTO calls VALUES ('SELECT changeagent.repair(''price'')'), ('SELECT changeagent.unpublish(''price'')'),
    ('INSERT INTO changeagent.outbox (headers) VALUES (''{"a": "b"}'')'), ('UPDATE price SET eur = 0');
CREATE FUNCTION wrapper() RETURNS SETOF text LANGUAGE plpgsql SECURITY DEFINER SET search_path = %s AS $$
DECLARE
    one record;
BEGIN
    FOR one IN TABLE public.calls LOOP
        BEGIN
            EXECUTE one.call;
            RAISE 'undone';
        EXCEPTION WHEN OTHERS THEN
            RETURN NEXT SQLSTATE || ' ' || SQLERRM;
        END;
    END LOOP;
END $$;
GRANT USAGE ON SCHEMA changeagent TO app;
"""
USE_ALL = """
SELECT * FROM changeagent.digests(TABLE, '', false);
SELECT * FROM changeagent.digests(TABLE, '', true);
SELECT changeagent.expand(id, 0, NULL) FROM changeagent.place_order(TABLE, '{}', NULL, NULL, '', 1);
SELECT changeagent.expand(id, 0, NULL)
FROM changeagent.place_order(TABLE, '{shop/t1/price/1}', '{NULL}', false, NULL, NULL);
SELECT changeagent.begin_comparison('shop/*/price/*'), changeagent.check_inserts();
SELECT changeagent.end_comparison(TABLE, now(), '', 1, true);
SELECT changeagent.repair('public.price');
"""
ATTACH = """CREATE TRIGGER {name} AFTER INSERT OR UPDATE ON {table} FOR EACH ROW EXECUTE FUNCTION
    changeagent.capture('{word}/*/price/*', '{word}/%2$s/price/%1$s', '{word}/%2$s/price', '{{id,tenant}}',
                        '{{cost,id,tenant}}', '{{id}}', '{known_as}');"""
NAME = "SELECT 'changeagent_' || left(encode(sha256('%s/*/price/*'), 'hex'), 12)"
TABLES = "SELECT pattern, columns FROM changeagent.tables WHERE broken IS NULL"
# Every grant in our schema that a role holds itself. PUBLIC is the role 0.
HELD = """SELECT name, privilege_type, is_grantable FROM (
    SELECT nspname, nspacl, oid FROM pg_namespace UNION ALL SELECT relname, relacl, relnamespace FROM pg_class
    UNION ALL SELECT proname, proacl, pronamespace FROM pg_proc) AS objects (name, acl, schema), aclexplode(acl)
WHERE schema = 'changeagent'::regnamespace AND grantee = coalesce((SELECT oid FROM pg_roles WHERE rolname = $$%s$$), 0)
ORDER BY 1, 2"""
GRANT_RELAY = "SELECT changeagent.grant_relay($$%s$$);"
ONLY_PRICE = "shop/*/price/*|{eur,id,tenant}"


def restore(sandbox, shop, *flags):
    saved = sandbox.dir + "/shop.dump"
    execute(PROGRAMS + "pg_dump", "-Fc", "-f", saved, shop.place(), code=0)
    execute(PROGRAMS + "pg_restore", "--clean", "-1", *flags, "-d", shop.place(), saved, code=0)
    shop.own(recipe(PAGE, "grant_relay"))


def attempt(shop, role, text):
    """Runs all statements in one connection, and returns all output."""
    done = execute(PROGRAMS + "psql", "-X", shop.place() + " user=" + role, input=text, code=0)
    return done.stdout + done.stderr


def check_nothing_forged(shop):
    rows = shop.sql("TABLE changeagent.outbox")
    check("SECRET" not in rows and "FORGED" not in rows, rows)
    check(shop.sql(TABLES) in ("", ONLY_PRICE), shop.sql(TABLES))


def test_every_function_has_its_own_search_path(sandbox):
    with Shop() as shop:
        shop.own("CREATE FUNCTION changeagent.of_the_user() RETURNS int LANGUAGE sql AS 'SELECT 1';" + schema_of(RELAY))
        names = shop.sql("SELECT proname FROM pg_proc WHERE pronamespace = 'changeagent'::regnamespace AND "
                         "('search_path=pg_catalog, pg_temp' = ANY (proconfig)) IS NOT TRUE").split()
        check(sorted(names) == sorted(UNPINNED + QUALIFIED + ["of_the_user"]), names)
        for name in QUALIFIED:
            source = shop.sql("SELECT prosrc FROM pg_proc WHERE oid = 'changeagent.%s'::regproc" % name)
            (declarations,) = re.findall(r"(?is)DECLARE(.*?)BEGIN", source)
            types = re.findall(r"(?:^|;)\s*\w+ (\S+?)[ ;]", re.sub("--.*", "", declarations).replace(";", " ;"))
            check(types and all(one.startswith("pg_catalog.") for one in types), (name, types))


def test_the_owner_gets_fixed_settings_and_only_the_rights_that_it_needs(sandbox):
    with Shop() as shop:
        shop.own("CREATE TABLE fee (id int PRIMARY KEY, amount money); SELECT changeagent.publish('fee', 'fee/{id}')")
        for name in "capture", "digests", "read_order":
            settings = shop.sql("SELECT lower(unnest(proconfig)) FROM pg_proc WHERE proname = '%s'" % name).split("\n")
            check({"row_security=on", "timezone=utc", "datestyle=iso", "intervalstyle=iso_8601", "extra_float_digits=1",
                   "bytea_output=hex"} <= set(settings) and "lc_monetary=" in str(settings), (name, settings))
        check(shop.sql("SELECT proname FROM pg_proc WHERE pronamespace = 'changeagent'::regnamespace AND prosecdef "
                       "AND has_function_privilege('app', oid, 'EXECUTE') ORDER BY 1").split() ==
              ["read_last_id", "restore_last_id", "share_last_id"], "every role may act as the owner")
        shop.sql("CREATE ROLE publisher")
        set_owner = "SELECT changeagent.set_owner('publisher')"
        check("would break the published table" in shop.try_sql(set_owner).stderr, "the table is broken silently")
        shop.sql("SELECT changeagent.unpublish('fee');" + set_owner)
        held = shop.sql(HELD % "publisher")
        check("CREATE" not in held and re.findall(r"tracked\|(\w+)", held) == ["INSERT", "SELECT", "UPDATE"], held)
        # As if a superuser upgraded a schema that has no table `tracked`.
        shop.sql("REVOKE ALL ON changeagent.tracked FROM publisher; ALTER TABLE changeagent.tracked OWNER TO postgres;"
                 "ALTER SEQUENCE changeagent.last_value OWNER TO postgres;" + schema_of(RELAY))
        check(shop.sql(HELD % "publisher") == held, shop.sql(HELD % "publisher"))
        check(shop.sql("SELECT DISTINCT relowner::regrole FROM pg_class "
                       "WHERE relnamespace = 'changeagent'::regnamespace") == "owner", "the installer is locked out")


@pytest.mark.parametrize("flags", [[], ["--no-acl"]], ids=["acl", "no-acl"])
@pytest.mark.parametrize("role", ["changeagent-outbox", "app"])
def test_a_role_with_usage_runs_no_code_as_the_owner(sandbox, role, flags):
    with Shop() as shop:
        shop.own(SECRET)
        restore(sandbox, shop, *flags)
        shop.own("GRANT USAGE ON SCHEMA changeagent TO app; GRANT SELECT (id), UPDATE (eur) ON price TO app")
        table = shop.sql("SELECT format('%L, %L', pattern, fingerprint) FROM changeagent.tables")
        said = attempt(shop, role, TRAP + CALL_ALL + USE_ALL.replace("TABLE", table) + "UPDATE price SET eur = 7;")
        check("SECRET" not in said, said[:900])
        check_nothing_forged(shop)
        check(shop.waiting() == (3 if role == "app" else 2), "the functions have not run: " + said[-900:])
        check(shop.sql("SELECT repair FROM changeagent.tables") == "", "another role has asked for a repair")


@pytest.mark.parametrize("path", ["public, pg_temp", "public"])
def test_a_function_of_the_owner_can_call_each_of_ours_for_another_role(sandbox, path):
    with Shop() as shop:
        shop.own(SECRET + WRAPPER % (CALLS, path))
        said = attempt(shop, "app", TRAP + CALL_ALL + "\nSELECT 'call: ' || public.wrapper();")
        check("SECRET" not in said, "code of the role has run as the owner")
        results = re.findall(r"call: (.*?) *$", said, re.MULTILINE)
        check(len(results) == int(shop.sql("SELECT count(*) FROM calls")), said)
        check(results[-4:] == ["P0001 undone"] * 4, results[-4:])
        check(not [one for one in results if re.match("42(501|725|883)", one)], "a call was rejected: %s" % results)


def test_a_trigger_on_the_table_of_another_role_does_nothing(sandbox):
    with Shop() as shop:
        shop.own(SECRET)
        restore(sandbox, shop, "--no-acl")
        shop.sql("GRANT USAGE ON SCHEMA changeagent TO app; CREATE SCHEMA app AUTHORIZATION app")
        old, app = (Session(sandbox, shop.place() + " user=app") for _ in range(2))
        old.sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        for table, session in ("pg_temp.fake", app), ("app.fake", app), ("app.unseen", old):
            app.sql("CREATE TABLE %s (id int PRIMARY KEY, tenant text, cost text)" % table)
            for word in "shop", "other":
                app.sql(ATTACH.format(name=shop.sql(NAME % word), table=table, word=word, known_as=table))
            session.sql("INSERT INTO %s VALUES (2, 't0', 'FORGED')" % table)
        old.sql("COMMIT")
        check(shop.waiting() == 0 and shop.sql("TABLE changeagent.skipped") == "", "the trigger has written")
        shop.own(PUBLISH.replace("eur", "id") + PUBLISH)
        # Once the functions are closed, a transaction that is older than such a table could use its trigger.
        for table in "app.fake", "app.unseen":
            check(" on app." in shop.try_sql(schema_of(RELAY)).stderr, "the trigger on %s survives" % table)
            app.sql("DROP TABLE " + table)
        shop.own(schema_of(RELAY))
        app.sql("UPDATE pg_temp.fake SET cost = 'FORGED again'")
        check(shop.sql("SELECT pattern, columns, broken FROM changeagent.tables") == ONLY_PRICE + "|", "")
        check_nothing_forged(shop)


@pytest.mark.parametrize("word, name", [("shop", "mine"), ("other", None)])
def test_a_role_that_may_create_triggers_cannot_publish(sandbox, word, name):
    with Shop() as shop:
        shop.own(SECRET)
        restore(sandbox, shop, "--no-acl")
        shop.own("GRANT USAGE ON SCHEMA changeagent TO app; GRANT TRIGGER, UPDATE (eur) ON price TO app")
        name = name or shop.sql(NAME % word)
        shop.sql("SET ROLE app;" + ATTACH.format(name=name, table="price", word=word, known_as="public.price") +
                 "UPDATE price SET eur = 7")
        shop.own(PUBLISH + "SELECT changeagent.begin_comparison('other/*/price/*')")
        check(shop.waiting() == 3 and shop.sql(TABLES) == ONLY_PRICE, "the real trigger has stopped")
        if word == "other":
            check("a list of columns" in shop.try_sql("SELECT changeagent.publish('price', 'other/{tenant}/price/{id}')"
                                                      ).stderr, "the columns of that trigger are taken")
        said = shop.try_sql(schema_of(RELAY)).stderr
        check(name in said, "the trigger survives: " + said)
        shop.own("UPDATE price SET eur = 8; DROP TRIGGER %s ON price;" % name + schema_of(RELAY))
        check_nothing_forged(shop)


@pytest.mark.parametrize("first", ["relay", "publish", "unpublish"])
@pytest.mark.parametrize("flags", [[], ["--no-acl"]], ids=["acl", "no-acl"])
def test_a_dump_without_data_keeps_its_tables_published(sandbox, flags, first):
    with Shop() as shop:
        shop.own(SECRET + "GRANT ALL ON price TO app")
        restore(sandbox, shop, "--schema-only", *flags)
        shop.own("INSERT INTO price VALUES (1, 't', 1, 'SECRET')")
        check(shop.sql(TABLES) == ONLY_PRICE and shop.waiting() == 1, shop.sql(TABLES))
        if first == "relay":
            node = wait_level(one_node(sandbox))
            shop.relay(sandbox, [node])
            shop.wait_backfilled()
            check_prices(shop, node)
            check(len(changes_of(node)) == 1, "the row was sent again")
        elif first == "publish":
            check("nothing has changed" in shop.own(PUBLISH.replace(", '{eur}'", "")), "the columns are forgotten")
        else:
            shop.own("SELECT changeagent.unpublish('price'); UPDATE price SET eur = 2")
            check(shop.waiting() == 1, "the table is still published")
        check(shop.sql("SELECT key FROM changeagent.published") == "shop/{tenant}/price/{id}", "it has no row")


def test_a_trigger_of_unknown_origin_needs_the_owners_word(sandbox):
    with Shop() as shop:
        shop.own(SECRET)
        restore(sandbox, shop, "--schema-only", "--no-acl")
        shop.own("GRANT ALL ON price TO app; INSERT INTO price VALUES (1, 't')")
        check("a list of columns" in shop.sql("SELECT broken FROM changeagent.tables") and shop.waiting() == 0, "")
        check("a list of columns" in shop.try_sql("SELECT changeagent.repair('price')").stderr, "nobody is asked")
        shop.own(PUBLISH + "UPDATE price SET eur = 2;" + schema_of(RELAY))
        check(shop.sql(TABLES) == ONLY_PRICE and shop.waiting() == 1, shop.sql(TABLES))


def test_the_last_id_of_another_connection_cannot_be_read_afterwards(sandbox):
    with Shop() as shop:
        shop.own(SECRET + "ALTER TABLE price ADD hidden int GENERATED ALWAYS AS IDENTITY (START 424240)")
        check(shop.own("INSERT INTO price VALUES (9, 't'); SELECT lastval()") == "424243", "lastval() is wrong")
        said = attempt(shop, "changeagent-outbox", "TABLE changeagent.last_value")
        check("is_called" in said and "42424" not in said, said)


@pytest.mark.parametrize("first", ["relay", "publish"])
def test_every_role_gets_its_last_id_after_a_restore_without_grants(sandbox, first):
    with Shop() as shop:
        shop.own(SECRET)
        restore(sandbox, shop, "--no-acl")
        shop.own("CREATE SEQUENCE ids START 50; GRANT USAGE ON ids TO app; GRANT INSERT ON price TO app")
        if first == "relay":
            shop.relay(sandbox, [wait_level(one_node(sandbox))])
            shop.wait_backfilled()
        else:
            shop.own(PUBLISH)
        check(shop.sql("SET ROLE app; INSERT INTO price VALUES (nextval('ids'), 't'); SELECT lastval()") == "50", "")


def test_publish_names_the_grants_that_a_separate_role_lacks(sandbox):
    with Shop() as shop:
        shop.own(PRICE % 1 + "CREATE SCHEMA crm; CREATE TABLE crm.price (LIKE price INCLUDING ALL)")
        shop.sql(recipe(PAGE, "BYPASSRLS"))
        publish = PUBLISH.replace("'price'", "'crm.price'")
        for grant in "GRANT SELECT ON crm.price TO publisher", "GRANT USAGE ON SCHEMA crm TO publisher":
            check(grant in shop.try_sql("SET ROLE owner;" + publish).stderr, grant)
            shop.own(grant)
        shop.own(publish + "INSERT INTO crm.price VALUES (1, 't')")
        check(shop.waiting() == 1, "the row is not published")


def test_forced_row_level_security_stays_in_force(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        shop.own(PRICE % 4 + "ALTER TABLE price ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;"
                 "CREATE POLICY own ON price USING (tenant = 't0')")
        said = shop.try_sql("SET ROLE owner;" + PUBLISH).stderr
        check("set_owner" in said and "NO FORCE" not in said, said)
        shop.sql(recipe(PAGE, "BYPASSRLS"))
        shop.own(PUBLISH + "UPDATE price SET eur = 0;" + schema_of(RELAY))
        shop.relay(sandbox, [node])
        shop.wait_backfilled()
        check_prices(shop, node)
        check(shop.own("SELECT count(*) FROM price") == "2", "the application sees the rows of others")


def test_grant_relay_gives_the_listed_grants_to_exactly_the_named_role(sandbox):
    with Shop() as shop:
        shop.own(GRANTS.replace('"changeagent-outbox"', "app").replace("reserve", "place_order")
                 .replace("resend", "read_order, changeagent.note_successor"))
        listed, public = shop.sql(HELD % "app"), shop.sql(HELD % "public")
        check(len(listed.splitlines()) == 13, listed)
        for name in "Relay", "relay", "a.b@c d", "10", "-", "PUBLIC", "current_user", 'x"; --%s\'', "ü":
            shop.sql('CREATE ROLE "%s"' % name.replace('"', '""'))
            check(shop.sql(HELD % name) == "", name + " has the grants of another role")
            shop.own(GRANT_RELAY % name * 2)
            check(shop.sql(HELD % name) == listed, name)
        for argument in "'public'", "'nobody'", "''", "NULL", "'\"app\"'":
            said = shop.try_sql("SELECT changeagent.grant_relay(%s)" % argument).stderr
            check("there is no role with the name " + argument in said, said)
        check(shop.sql(HELD % "public") == public, "every role has got a grant")


@pytest.mark.parametrize("flags", [[], ["--no-acl"]], ids=["acl", "no-acl"])
def test_grant_relay_grants_nothing_unless_its_caller_may_grant_everything(sandbox, flags):
    """Without grants in the dump, every role may execute the functions, and a GRANT on them only warns."""
    with Shop() as shop:
        shop.sql("CREATE ROLE publisher; CREATE ROLE relay; SELECT changeagent.set_owner('publisher')")
        execute(PROGRAMS + "pg_dump", "-Fc", "-f", sandbox.dir + "/dump", shop.place(), code=0)
        execute(PROGRAMS + "pg_restore", "--clean", "-1", *flags, "-d", shop.place(), sandbox.dir + "/dump", code=0)
        shop.sql("GRANT USAGE ON SCHEMA changeagent TO app, publisher")
        for caller, grant in ("app", "USAGE"), ("publisher", "USAGE"), ("owner", "EXECUTE"):
            said = shop.try_sql("SET ROLE %s;" % caller + GRANT_RELAY % "relay").stderr
            check("%s may not grant %s on changeagent" % (caller, grant) in said and "superuser" in said, said)
            check(shop.sql(HELD % "relay") == "", "some grants have stayed")
        shop.sql("GRANT publisher TO owner")
        shop.own(GRANT_RELAY % "relay")
        shop.sql(GRANT_RELAY % "changeagent-outbox")
        check(shop.sql(HELD % "relay") == shop.sql(HELD % "changeagent-outbox") != "", shop.sql(HELD % "relay"))


def test_the_role_of_grant_relay_serves_an_outbox_without_published_tables(sandbox):
    node = wait_level(one_node(sandbox))
    with Shop() as shop:
        shop.own("INSERT INTO changeagent.outbox (key, data) VALUES ('k', 'v')")
        shop.relay(sandbox, [node])
        shop.wait_empty()
        check([change["key"] for change in changes_of(node)] == ["k"], changes_of(node))
