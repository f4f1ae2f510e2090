"""The commands of docs/postgresql.md and README.md, as printed, with credentials and ordinary roles."""
import os

from kit.commands import execute
from kit.credentials import start_keyed_nodes
from kit.harness import check, tool, wait_for
from kit.manual import blocks
from kit.nodes import wait_caught_up
from kit.outbox import PROGRAMS, recipe
from kit.tables import PAGE, PRICE, Shop


def place_of(sandbox, shop, nodes):
    return {"cwd": sandbox.dir, "env": dict(
        os.environ, PGHOST=shop.dir, PGUSER="owner", PATH=":".join((tool.BIN, PROGRAMS, os.environ["PATH"])),
        CHANGEAGENT_ENDPOINTS=",".join(node.keyed.api for node in nodes))}


def test_a_tenant_queries_its_rows_of_a_published_table(sandbox):
    _, nodes = start_keyed_nodes(sandbox, 3)
    start, compare, query = blocks(PAGE, "sh")
    with Shop() as shop:
        place = place_of(sandbox, shop, nodes)

        def run(commands):
            return execute("sh", "-ec", commands, code=0, **place).stdout
        shop.sql("DROP SCHEMA changeagent CASCADE")
        prepare, relay = start.rstrip(" &\n").rsplit("\n", 1)
        run(prepare)
        shop.own(recipe(PAGE, "GRANT USAGE"))
        sandbox.run(["sh", "-c", "exec " + relay], stderr=sandbox.dir + "/relay.txt", **place)
        shop.own(recipe(PAGE, "CREATE TABLE"))
        shop.wait_backfilled()
        check(run(compare) == "shop/*/price/*: equal\n" * 2, "the table differs")
        check(run(query).endswith("\n" + blocks(PAGE, "text")[0]), "another result")
        shop.own("UPDATE price SET tenant = CASE id WHEN 8 THEN 'acme' ELSE 'globex' END")
        shop.wait_empty()
        wait_caught_up(nodes)
        rows = run(query.splitlines()[1] + " >&2; sqlite3 acme.db 'SELECT * FROM price'")
        check(rows == "8|4.0\n", rows)


def test_the_readme_publishes_a_table(sandbox):
    _, nodes = start_keyed_nodes(sandbox, 1)
    commands, = (block for block in blocks("README.md", "sh") if "changeagent.publish" in block)
    signing = [line for block in blocks(PAGE, "sh") for line in block.splitlines() if "authority sign" in line]
    with Shop() as shop:
        place = place_of(sandbox, shop, nodes)
        shop.own(PRICE % 3 + "UPDATE price SET tenant = 'acme' WHERE id = 2")
        for line in signing + commands.splitlines():
            if line.endswith("&"):
                sandbox.run(["sh", "-c", "exec " + line[:-1]], **place)
            else:
                execute("sh", "-ec", line, code=0, **place)
        query = "sqlite3", "-readonly", "acme.db", "SELECT key FROM changes"
        wait_for("the row of acme", lambda: execute(*query, **place).stdout == "shop/acme/price/2\n", every=0.1)
