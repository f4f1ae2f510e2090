"""The rows of features.py for the first copy of a published table."""
import contextlib
import os
from pathlib import Path

from features_site import BUILDS, Sample
from table import harness
from kit.nodes import wait_level
from kit.outbox import Postgres, Relay, schema_of
from kit.releases import level_of, start_with

TABLE = """CREATE TABLE item AS SELECT id, id %% 100 AS tenant, now() AS at, (id %% 9999 / 7.0)::numeric(9, 2) AS eur,
        (SELECT string_agg(md5(id || '.' || n), ' ') FROM generate_series(1, %d) AS n) AS note
    FROM generate_series(1, %d) AS id;
ALTER TABLE item ADD PRIMARY KEY (id); VACUUM ANALYZE item; CHECKPOINT"""


def family_cpu_s(pid: int) -> float:
    """Of a process and its descendants, including those that have exited."""
    seconds = 0.0
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        fields = Path("/proc/%d/stat" % pid).read_text().rpartition(")")[2].split()
        seconds = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for children in Path("/proc/%d/task" % pid).glob("*/children"):
            seconds += sum(family_cpu_s(int(child)) for child in children.read_text().split())
    return seconds


def backfill_cpu(sandbox: harness.Sandbox, build: str, rows: int, row_bytes: int) -> Sample:
    """The CPU time of PostgreSQL, the relay and the node, from `publish` until `backfills` is false."""
    programs, node = str(BUILDS[build] / "build/bin"), sandbox.cluster(1, start=False).nodes[0]
    start_with(programs, [node])
    wait_level(harness.wait_leader([node]), level_of(BUILDS[build]))
    with Postgres(schema=schema_of(programs + "/changeagent-outbox")) as shop:
        shop.sql(TABLE % (max(1, (row_bytes - 100) // 33), rows))
        relay = Relay(sandbox, shop, [node], "relay%d" % len(sandbox.clusters), 50,
                      argv=[programs + "/changeagent-outbox"]).wait_for("relay_works")
        pids = (int(Path(shop.dir, "data/postmaster.pid").read_text().split()[0]), relay.process.pid,
                node.processes()["supervisor"]["pid"])
        before = sum(map(family_cpu_s, pids))
        shop.sql("SELECT changeagent.publish('item', 'shop/{tenant}/item/{id}')")
        harness.wait_for("the backfill", lambda: "table_compared" in relay.said(), every=0.1, seconds=3600)
        seconds = sum(map(family_cpu_s, pids)) - before
        harness.check(shop.sql("SELECT backfills, differences FROM changeagent.tables") == "f|0" and
                      harness.status(node)["last_id"] >= rows, "the copy is not complete")
        relay.kill()
    node.stop()
    return Sample(seconds)
