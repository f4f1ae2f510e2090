"""The types and key templates of PostgreSQL in the tables of `sync --tables`."""
import json

from kit.shell import same
from kit.sync_tables import Tenant
from kit.tables import Shop

TYPES = r"""CREATE TABLE kind (name text, n int, big bigint, eur numeric(9, 2), ratio float8, yes bool, doc jsonb,
        list int[], raw bytea, at timestamptz, zip text, PRIMARY KEY (name, n));
    INSERT INTO kind VALUES
        ('a/b é', 1, 9223372036854775807, 4, 0.1::float8 + 0.2, true, '{"a": [null]}', '{1,NULL}', '\x00ff',
         '2020-01-01 01:00+01', '007'),
        ('', 2, -9223372036854775808, 0.1, 1e300, false, '"7"', '{}', '', 'infinity', '1e3'),
        ('\u0000 😀"', 3, NULL, NULL, NULL, NULL, 'null', NULL, NULL, NULL, E'\\\x01\n');
    SELECT changeagent.publish('kind', 'stock/kind/{name}/{n}');"""
ORDERS = """CREATE TABLE orders (id int PRIMARY KEY, tenant text, eur int);
    CREATE TABLE line (id int, n int, tenant text, eur int, PRIMARY KEY (id, n));
    INSERT INTO orders VALUES (1, 'acme', 3), (2, 'acme', 4), (3, 'globex', 50);
    INSERT INTO line VALUES (1, 1, 'acme', 1), (1, 2, 'acme', 2), (2, 1, 'acme', 4), (3, 1, 'globex', 50);
    SELECT changeagent.publish('orders', 'app/{tenant}/orders/{id}');
    SELECT changeagent.publish('line', 'app/{tenant}/orders/{id}/line/{n}');"""


def test_types_and_templates_arrive_as_in_postgresql(sandbox):
    tenant = Tenant(sandbox)
    with Shop() as shop:
        shop.own(TYPES + ORDERS)
        shop.relay(sandbox, [tenant.node])
        shop.wait_backfilled()
        shop.wait_empty()
        wanted = json.loads(shop.own("SET timezone = UTC; SET bytea_output = hex;"
                                     "SELECT json_agg(kind ORDER BY n) FROM kind"))
    for row in wanted:
        row.update({name: json.dumps(value, separators=(",", ":")) for name, value in row.items()
                    if isinstance(value, (dict, list))})
    same(tenant.once("--tables", prefix="stock/kind/"), "")
    same(sorted(tenant.tables()["kind"], key=lambda row: row["n"]), wanted)
    for prefix, total in ("app/acme/", 7), ("app/", 57):
        same(tenant.once("--tables", "--table-patterns", "app/*/orders/*,app/*/orders/*/line/*", prefix=prefix), "")
        same(tenant.query("SELECT sum(eur) FROM orders UNION ALL SELECT sum(eur) FROM line"), [(total,)] * 2)
