"""Measures a page that follows one tenant's rows of a published table, with this build and with 1.5.0. The page is the
browser module in Node. This build runs under `changeagentd --postgres`, and 1.5.0 as three programs."""
import argparse
import contextlib
import json
import socket
import statistics
import subprocess
import time
import zlib
from pathlib import Path

from features_backfill import TABLE, family_cpu_s
from last_release import RELEASE, build_release
from table import ROOT, harness
from kit.commands import execute
from kit.files import write_file
from kit.gateway import Gateway, last_event_id, new_token, token_flags
from kit.live import LiveNode, sign
from kit.nodes import wait_level
from kit.outbox import PROGRAMS, Postgres, Relay, schema_of
from kit.releases import level_of, start_with

PAGE = str(Path(__file__).with_suffix(".mjs"))
TENANTS = """ALTER TABLE item ADD sent float8; CREATE SEQUENCE turn;
    UPDATE item SET tenant = CASE WHEN id <= 20000 THEN 1 WHEN id <= 21000 THEN 2 ELSE 3 END; VACUUM ANALYZE item"""
WRITE = """UPDATE item SET sent = 1000 * extract(epoch FROM clock_timestamp())
    WHERE id = (SELECT %d + nextval('turn') %% 500);"""


class System:
    def __init__(self, sandbox: harness.Sandbox, shop: Postgres, checkout: Path) -> None:
        self.shop, self.module, programs = shop, checkout / "build/browser/changeagent.js", str(checkout / "build/bin")
        self.script = sandbox.dir + "/write.sql"
        if checkout == RELEASE:
            node = sandbox.cluster(1, start=False).nodes[0]
            start_with(programs, [node])
            wait_level(harness.wait_leader([node]), level_of(checkout))
            header, line = new_token("page", "--read", "shop/1/*", programs=programs)
            gateway = Gateway(sandbox, [node], *token_flags(sandbox, line), programs=programs)
            relay = Relay(sandbox, shop, [node], "relay", 50, argv=[programs + "/changeagent-outbox"])
            self.port, self.tokens = gateway.port, {1: header["Authorization"].split()[1]}
            self.pids = [node.processes()["supervisor"]["pid"], gateway.process.pid, relay.process.pid]
            self.module = Path(sandbox.dir, "changeagent.mjs")
            execute(ROOT + "/tests/node_modules/.bin/esbuild", str(RELEASE / "client/browser/changeagent.ts"),
                    "--outfile=%s" % self.module, code=0)
        else:
            live = LiveNode(sandbox, shop.place())
            self.port, self.pids = live.port, [live.process.pid]
            self.tokens = {tenant: sign(live.secret, tenant=tenant) for tenant in (1, 2, 3)}
        self.pids.append(int(Path(shop.dir, "data/postmaster.pid").read_text().split()[0]))

    def load(self, headers: dict[str, str]) -> tuple[float, int, dict[str, str]]:
        """Returns the seconds and the bytes until `live`, and the header with which to resume."""
        headers = {"Host": "localhost", "Accept-Encoding": "gzip", "Authorization": "Bearer " + self.tokens[1],
                   **headers}
        begin, decoder, text = time.monotonic(), zlib.decompressobj(31), b""
        with socket.create_connection(("127.0.0.1", self.port)) as line, line.makefile("rb") as reply:
            line.sendall(b"GET /follow?current=true HTTP/1.1\r\n%s\r\n" % "".join(
                "%s: %s\r\n" % field for field in headers.items()).encode())
            head = b"".join(iter(reply.readline, b"\r\n"))
            harness.check(b" 200 " in head, head)
            size = len(head)
            while b"event: live" not in text or not text.endswith(b"\n\n"):
                length = reply.readline()
                part = reply.read(int(length, 16) + 2)
                size += len(length + part)
                text = text[-1000:] + (decoder.decompress(part[:-2]) if b"gzip" in head else part[:-2])
        return time.monotonic() - begin, size, last_event_id(text.decode())

    def page(self, tenant: int, first_id: int, *flags: str) -> "subprocess.Popen[str]":
        page = subprocess.Popen(["node", "--no-warnings", PAGE, str(self.module), "http://127.0.0.1:%d" % self.port,
                                 self.tokens[tenant], "shop/%d/item/" % tenant, str(first_id), *flags],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        harness.check(page.stdout and page.stdout.readline() == "live\n", "the page has failed")
        return page

    def follow(self, rate: int, seconds: int, tenant: int = 1, first_id: int = 1, *flags: str) -> dict[str, float]:
        page = self.page(tenant, first_id, *flags)
        execute(PROGRAMS + "pgbench", "-n", "-R", str(rate), "-T", str(seconds), "-f",
                write_file(self.script, WRITE % first_id), self.shop.place(), code=0)
        time.sleep(0.5)
        seen = json.loads(page.communicate()[0])
        parts = statistics.quantiles(seen["delays"], n=100, method="inclusive")
        return {"p50": parts[49], "p99": parts[98], "cpu": seen["cpu_ms"] / len(seen["delays"])}

    def idle_percent(self, seconds: int) -> float:
        page = self.page(1, 1)
        time.sleep(2)
        before = sum(map(family_cpu_s, self.pids))
        time.sleep(seconds)
        used = sum(map(family_cpu_s, self.pids)) - before
        page.communicate()
        return 100 * used / seconds


def measure(checkout: Path, flags: argparse.Namespace) -> dict[str, float]:
    is_this, rows = checkout != RELEASE, {}
    schema = schema_of(str(checkout / "build/bin/changeagent-outbox"))
    sandbox = harness.Sandbox("live", None)
    with Postgres(schema=schema) as shop, contextlib.ExitStack() as stack:
        stack.callback(sandbox.close, False)
        shop.sql(TABLE % (flags.hashes, 21000) + ";" + TENANTS)
        shop.sql("SELECT changeagent.publish('item', 'shop/{tenant}/item/{id}')")
        system = System(sandbox, shop, checkout)
        shop.wait_rows("the backfill", "SELECT repairs_itself FROM changeagent.tables", "t", seconds=600)
        time.sleep(1)
        loads = [system.load({}) for _ in range(5)]
        rows["first load of 20,000 rows, ms"] = 1000 * statistics.median(load[0] for load in loads)
        rows["first load, KB"] = loads[-1][1] / 1000
        shop.sql(WRITE % 1 * 20)
        shop.wait_empty()
        rows["reload after 20 writes, KB"] = system.load(loads[-1][2] if is_this else {})[1] / 1000
        rows["idle CPU with one page, % of a core"] = system.idle_percent(flags.seconds)
        for rate in 10, 100:
            seen = system.follow(rate, flags.seconds)
            rows |= {"commit to page at %d writes a second, %s, ms" % (rate, part): seen[part]
                     for part in ("p50", "p99")}
        if is_this and flags.rows > 0:
            shop.sql("INSERT INTO item (id, tenant, note) SELECT 21000 + n, 3, md5(n::text) "
                     "FROM generate_series(1, %d) AS n" % flags.rows)
            shop.wait_empty(seconds=600)
            for tenant, first_id, count in (2, 20001, 1000), (3, 21001, flags.rows):
                rows["the page's CPU for a change, in place, among %d rows, ms" % count] = system.follow(
                    30, 10, tenant, first_id, "in place")["cpu"]
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=30, help="of each rate, and of the idle time; default 30")
    parser.add_argument("--rows", type=int, default=200000, help="of the largest tenant; default 200000")
    parser.add_argument("--hashes", type=int, default=3, help="of 32 random digits in each row; default 3")
    flags = parser.parse_args()
    build_release()
    this, last = measure(Path(ROOT), flags), measure(RELEASE, flags)
    print("| what | 1.5.0 | this | ratio |\n|---|---|---|---|")
    for name, value in this.items():
        print("| %s | %s | %.4g | %s |" % (name, "%.4g" % last[name] if name in last else "", value,
                                           "%.2g" % (value / last[name]) if name in last else ""))


if __name__ == "__main__":
    main()
