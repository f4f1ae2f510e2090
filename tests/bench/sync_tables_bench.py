"""The CPU time of `sync --sqlite` without and with --tables, for 180,000 orders of 20,000 customers.
The two sides alternate, and the figures are medians."""
import argparse
import contextlib
import os
import resource
import sqlite3
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(__file__))), "cluster"))
from fleet_meters import process_cpu_s  # noqa: E402
from kit.harness import Sandbox, check  # noqa: E402
from kit.sync_tables import Tenant  # noqa: E402

ORDERS, CUSTOMERS, CHANGES, JOIN_MAX_S = 180_000, 20_000, 200, 10
VIEWS = """CREATE TEMP VIEW orders AS SELECT json_extract(data, '$.customer') AS customer,
        json_extract(data, '$.eur') AS eur FROM changes WHERE key GLOB 'app/orders/*';
    CREATE TEMP VIEW customer AS SELECT json_extract(data, '$.id') AS id, json_extract(data, '$.city') AS city
        FROM changes WHERE key GLOB 'app/customer/*'"""
JOIN = "SELECT city, sum(eur) FROM orders JOIN customer ON customer.id = orders.customer GROUP BY city"


def order(id):
    return {"id": id, "eur": id % 997 / 4, "note": "order number %d" % id, "paid": id % 2 == 0, "placed":
            "2020-01-01T00:00:00+00:00", "tenant": "acme", "customer": id * 7919 % CUSTOMERS}


def customer(id):
    return {"id": id, "city": "city %d" % (id % 100), "name": "customer %d" % id, "tenant": "acme"}


def once_cpu_s(tenant, *flags):
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    tenant.once(*flags)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def change_cpu_s(tenant, *rows):
    before = process_cpu_s(tenant.process.pid)
    for row in rows:
        tenant.put({"orders/%d" % row["id"]: row})
        while tenant.query("SELECT value FROM about WHERE name = 'id'") != [(tenant.last_id,)]:
            time.sleep(0.01)
    return (process_cpu_s(tenant.process.pid) - before) / len(rows)


def join_cpu_s(tenant, has_tables):
    with tenant.connect() as db, contextlib.suppress(sqlite3.OperationalError):
        db.executescript("" if has_tables else VIEWS)
        begin = time.process_time()
        db.set_progress_handler(lambda: time.process_time() > begin + JOIN_MAX_S, 100_000)
        check(len(db.execute(JOIN).fetchall()) == 100, "the join is wrong")
        return time.process_time() - begin
    return float("inf")


def measure(tenant, has_tables):
    figures = {"first load, s": once_cpu_s(tenant, *["--tables"] * has_tables),
               "file, MB": os.path.getsize(tenant.path) / 1e6,
               "join, ms (inf: over %d s)" % JOIN_MAX_S: 1000 * join_cpu_s(tenant, has_tables)}
    change_cpu_s(tenant.start(), order(0))
    figures["one change, ms"] = 1000 * change_cpu_s(tenant, *(order(id * 811) for id in range(CHANGES)))
    figures["a change of the columns, ms"] = 1000 * change_cpu_s(tenant, dict(order(0), eur="text"), order(0))
    tenant.stop()
    os.unlink(tenant.path)
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--turns", type=int, default=3)
    turns, sandbox = parser.parse_args().turns, Sandbox("bench_sync_tables", True)
    try:
        tenant = Tenant(sandbox)
        for name, row, count in ("customer", customer, CUSTOMERS), ("orders", order, ORDERS):
            for first in range(0, count, 1000):
                tenant.put({"%s/%d" % (name, id): row(id) for id in range(first, first + 1000)})
        results = [[measure(tenant, has_tables) for has_tables in (False, True)] for _ in range(turns)]
    finally:
        sandbox.close(False)
    for name in results[0][0]:
        print("%s: without %.2f, with --tables %.2f" % (
            name, *(statistics.median(turn[side][name] for turn in results) for side in (0, 1))))


if __name__ == "__main__":
    main()
