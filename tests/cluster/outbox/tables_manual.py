"""The commands of docs/postgresql.md, as printed, with credentials and ordinary roles."""
import os

from kit.commands import execute
from kit.credentials import start_keyed_nodes
from kit.harness import check, tool, wait_for
from kit.manual import blocks
from kit.nodes import one_node
from kit.outbox import PROGRAMS, recipe
from kit.tables import CANNOT_TELL, PAGE, PRICE, Shop

SIGNING = """changeagent authority sign ca client outbox --read '*' --write '*'
changeagent authority sign ca client acme --read-keys shop/acme/
"""


def place_of(sandbox, shop, nodes):
    return {"cwd": sandbox.dir, "env": dict(
        os.environ, PGHOST=shop.dir, PGUSER="owner", PATH=":".join((tool.BIN, PROGRAMS, os.environ["PATH"])),
        CHANGEAGENT_ENDPOINTS=",".join(node.keyed.api for node in nodes))}


def test_a_table_is_published_repaired_and_compared(sandbox):
    _, nodes = start_keyed_nodes(sandbox, 3)
    compare, = (block for block in blocks(PAGE, "sh") if "--compare" in block)
    with Shop() as shop:
        place = place_of(sandbox, shop, nodes)
        execute("sh", "-ec", SIGNING, code=0, **place)
        sandbox.run(["sh", "-c", "exec " + compare.partition(" --repair")[0]], **place)
        shop.own(recipe(PAGE, "CREATE TABLE"))
        shop.wait_backfilled()
        check(execute("sh", "-ec", compare, code=0, **place).stdout == "shop/*/price/*: equal\n" * 2, "a difference")


def test_a_database_without_the_schema_names_the_remedy(sandbox):
    nodes = [one_node(sandbox)]
    with Shop() as shop:
        shop.sql("DROP SCHEMA changeagent CASCADE")
        check("--schema" in shop.run(nodes, "--compare", code=CANNOT_TELL), "no remedy")
        relay = shop.relay(sandbox, nodes)
        wait_for("the remedy", lambda: "--schema | psql" in relay.said())


def test_a_null_argument_is_named():
    with Shop() as shop:
        shop.own(PRICE % 1)
        for call in ("publish(NULL, 'shop/{id}')", "publish('price', 'shop/{id}', '{NULL}')",
                     "unpublish(NULL)", "repair(NULL)", "set_owner(NULL)"):
            error = shop.try_sql("SET ROLE owner; SELECT changeagent." + call).stderr
            check("null" in error.splitlines()[0] and "HINT" in error, error)


def test_a_separate_relay_publishes_a_table(sandbox):
    _, nodes = start_keyed_nodes(sandbox, 1)
    commands, = (block for block in blocks(PAGE, "sh") if "changeagent.publish" in block)
    with Shop() as shop:
        place = place_of(sandbox, shop, nodes)
        shop.sql("DROP SCHEMA changeagent CASCADE")
        shop.own(PRICE % 3 + "UPDATE price SET tenant = 'acme', eur = 2.5 WHERE id = 2")
        *lines, query = (SIGNING + commands).splitlines()
        for line in lines:
            if line.endswith("&"):
                sandbox.run(["sh", "-c", "exec " + line[:-1]], **place)
            else:
                execute("sh", "-ec", line, code=0, **place)
        row = shop.sql("SELECT id, eur FROM price WHERE tenant = 'acme'")
        wait_for("the row of acme", lambda: execute("sh", "-c", query, **place).stdout == row + "\n", every=0.1)


def test_the_recipes_publish_a_joined_tenant_and_an_event():
    with Shop() as shop:
        shop.own(recipe(PAGE, "TABLE invoice") + recipe(PAGE, "announce_invoice") +
                 "INSERT INTO invoice VALUES (1, 'a'); INSERT INTO line VALUES (2, 1, 'a');"
                 "UPDATE invoice SET tenant = 'b'")
        rows = shop.sql("SELECT coalesce(key, data), delete FROM changeagent.outbox ORDER BY id").splitlines()
        check(rows == ['{"created" : 1}|f', "shop/a/line/2|f", "shop/a/line/2|t", "shop/b/line/2|f"], rows)
