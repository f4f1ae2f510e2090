"""The outbox: what PostgreSQL commits reaches the log once, in order, whatever is killed."""
import collections
import json
import os
import re
import subprocess
import time

from kit.clocks import DAY, cluster_with_clocks, set_clock
from kit.commands import command
from kit.files import write_file
from kit.harness import (PATIENCE_S, ask, check, dump, has_long_form, leader_of, put_until_done, run_tool, wait_for,
                         wait_leader)
from kit.keys import expect, trim, try_put
from kit.nodes import cluster_and_leader
from kit.outbox import Postgres, Relay, arrived
from kit.validators import Validator, set_validator

SHOP = """
CREATE TABLE counter (id int PRIMARY KEY, n int NOT NULL DEFAULT 0);
INSERT INTO counter SELECT generate_series(1, 200);
"""
# Two counters rise in one transaction, in the order of their ids, so that nobody waits in a circle.
ADD = """WITH risen AS (UPDATE counter SET n = n + 1 WHERE id = %s RETURNING id, n)
INSERT INTO changeagent.outbox (key, tags, data)
SELECT 'counter/' || id, '{counter}', json_build_object('id', id, 'n', n, 'tx', pg_current_xact_id()::text) FROM risen;
"""
WRITER = "\\set a random(1, 100)\n\\set b random(101, 200)\nBEGIN;\n" + ADD % ":a" + "%s" + ADD % ":b" + "COMMIT;\n"


def check_counters(shop, node):
    """Each counter rises by exactly one, and the changes of a transaction are together."""
    counters, last, done = collections.Counter(), None, set()
    rows = dump(node)
    for row in rows:
        data = json.loads(row["data"])
        counters[data["id"]] += 1
        check(data["n"] == counters[data["id"]], "counter %(id)s jumps to %(n)s" % data)
        if last is None or data["tx"] != last[0]:
            check(data["tx"] not in done, "transaction %s is split" % data["tx"])
            done.add(data["tx"])
            last = data["tx"], row["ts"]
        check(row["ts"] == last[1], "transaction %s is in two puts" % data["tx"])
    held = {int(one): int(n) for one, n in (
        line.split("|") for line in shop.sql("SELECT id, n FROM counter WHERE n > 0").splitlines())}
    check(held == dict(counters), "%d changes, not %d" % (len(rows), sum(held.values())))
    return len(rows)


@has_long_form
def test_outbox_brings_each_commit_once_while_all_is_killed(sandbox):
    """Writers add to counters, some with transactions that are open for long."""
    kills, leaders, seconds = sandbox.times((8, 1, 6), (100, 5, 100))
    cluster, _ = cluster_and_leader(sandbox)
    with Postgres() as shop:
        shop.sql(SHOP)
        scripts = []
        for name, pause in (("quick@19", ""), ("slow@1", "\\sleep 300 ms\n")):
            path = write_file(os.path.join(sandbox.dir, name.split("@")[0]), WRITER % pause)
            scripts += ["-f", path + "@" + name.split("@")[1]]
        relay = Relay(sandbox, shop, cluster.nodes)
        writers = sandbox.run(["pgbench", "-n", "-c", "64", "-j", "2", "-T", str(seconds), *scripts, shop.place()],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        for turn in range(kills):
            time.sleep(seconds / kills)
            if turn % (kills // leaders) == kills // leaders // 2:
                leader = leader_of(cluster.nodes)
                if leader is not None:
                    leader.kill()
                    leader.start()
            relay.kill()
            relay.start()
        check(writers.wait(PATIENCE_S) == 0, "the writers failed")
        shop.wait_empty()
        wait_leader(cluster.nodes)
        count = check_counters(shop, max(cluster.nodes, key=lambda node: len(dump(node))))
        sandbox.say("%d changes, the relay killed %d times" % (count, kills))


def insert(shop, key, more="'{}'", column="tags"):
    return shop.try_sql("INSERT INTO changeagent.outbox (key, %s, data) VALUES ('%s', %s, '%s')" % (
        column, key, more, key))


def test_outbox_waits_for_a_row_that_the_log_refuses(sandbox):
    cluster, node = cluster_and_leader(sandbox, 1)
    with Postgres() as shop:
        for more, column, limit in (("'{\"\"}'", "tags", "tags_are_64_of_256_bytes"),
                                    ("ARRAY[E'a\\r']", "tags", "tags_are_64_of_256_bytes"),
                                    ("array_fill('a'::text, '{65}')", "tags", "tags_are_64_of_256_bytes"),
                                    ("repeat('a', 129)", "ctype", "ctype_has_128_bytes"), ("-1", "type", "type_is"),
                                    ("'[]'", "headers", "headers_are_an_object"),
                                    ("'a'", "data_bytes", "data_or_data_bytes")):
            done = insert(shop, "wrong", more, column)
            check(done.returncode != 0 and limit in done.stderr, "%s %s: %s" % (column, more, done.stderr))
        check("data_has_1_mib" in shop.try_sql(
            "INSERT INTO changeagent.outbox (data) VALUES (repeat('a', 1048577))").stderr, "a row over 1 MiB")
        command(node, "cluster", "config", "set", "limits.tags=2")
        shop.sql("".join("INSERT INTO changeagent.outbox (key, tags, data) VALUES ('%s', '%s', '%s');" % (
            key, tags, key) for key, tags in (("a", "{1}"), ("b", "{1,2,3}"), ("c", "{}"), ("d", "{1,2}"))))
        relay = Relay(sandbox, shop, cluster.nodes)
        relay.wait_for("outbox_stuck")
        stuck = re.search(r"event=outbox_stuck id=(\d+) .* key=b error=E_LIMIT detail=(.*)", relay.said())
        check(stuck and "limits.tags" in stuck.group(2), relay.said())
        check(arrived(node) == ["a"] and shop.waiting() == 3, "%s, %d wait" % (arrived(node), shop.waiting()))
        shop.sql("DELETE FROM changeagent.outbox WHERE id = %s" % stuck.group(1))
        shop.wait_empty()
        check(arrived(node) == ["a", "c", "d"], "%s" % arrived(node))
        validator = Validator()
        set_validator(node, url=validator.url, tag="coke/*")
        shop.sql("".join("INSERT INTO changeagent.outbox (key, tags, data) "
                         "VALUES ('x%d', '{coke/a}', '{\"eur\": %d}');" % (eur, eur) for eur in (1, -2, 3)))
        relay.wait_for("outbox_stuck", 2)
        check("key=x-2 error=E_REJECTED" in relay.said() and shop.waiting() == 2, relay.said())
        shop.sql("UPDATE changeagent.outbox SET data = '{\"eur\": 2}' WHERE key = 'x-2'")
        shop.wait_empty()
        check([json.loads(data)["eur"] for data in arrived(node)[3:]] == [1, 2, 3], "%s" % arrived(node))
        validator.close()


def test_outbox_needs_one_relay_of_two_and_survives_both_ends(sandbox):
    cluster, node = cluster_and_leader(sandbox, 1)
    with Postgres() as shop:
        first = Relay(sandbox, shop, cluster.nodes)
        first.wait_for("relay_works")
        second = Relay(sandbox, shop, cluster.nodes, "second")
        second.wait_for("relay_waits")
        first.kill()
        second.wait_for("relay_works")
        shop.sql("INSERT INTO changeagent.outbox (type, data_bytes, ctype, headers) VALUES (7, '\\x00c3a9', 'x/y', "
                 "'{\"a\":\"b\",\"n\":1}')")
        shop.wait_empty()
        _, said, _ = run_tool(node, "list", "-o", "json")
        change = json.loads(said)["changes"][0]
        check(change["headers"] == {"outbox-id": "1", "a": "b", "n": "1"} and change["type"] == 7 and
              change["ctype"] == "x/y", said)
        node.kill()  # with a put under way
        shop.sql("INSERT INTO changeagent.outbox (data) SELECT 'row ' || i FROM generate_series(1, 3000) AS i")
        second.wait_for("client line=.waits")
        shop.control("pg_ctl", "stop", "-m", "immediate")
        shop.start()
        node.start()
        shop.wait_empty()
        check(arrived(node)[1:] == ["row %d" % i for i in range(1, 3001)], "%d rows" % len(arrived(node)))


def test_outbox_reads_the_log_itself_after_a_week(sandbox):
    """Then nobody knows the outcome of a put that was noted: it is in the log, or never will be."""
    nodes = cluster_with_clocks(sandbox)
    node = wait_leader(nodes)
    api = node.places()["api"]
    put_until_done(api, "first")
    born = ask(api, "hello")["born"]
    with Postgres() as shop:
        note = "UPDATE changeagent.relay SET ids = '{%%d}', txid = decode('%s', 'hex'), born = %d"
        check(run_tool(node, "put", "a", "--key", "a", "--header", "outbox-id=1")[0] == 0, "the put before the crash")
        check(insert(shop, "a").returncode == 0 and insert(shop, "b").returncode == 0, "two rows")
        for one in nodes:
            set_clock(one, 8 * DAY)
        wait_for("log time to go on", lambda: ask(api, "hello")["born"] > born + 7 * DAY * 10 ** 9, every=0.05)
        for row, wanted in ((1, ["a", "b"]), (3, ["a", "b", "c"])):
            shop.sql(note % (os.urandom(16).hex(), born) % row)
            relay = Relay(sandbox, shop, nodes, "relay%d" % row)
            relay.wait_for("outbox_searches_log")
            shop.wait_empty()
            relay.kill()
            check(arrived(node)[1:] == wanted, "%s" % arrived(node))
            check(insert(shop, "c").returncode == 0, "another row")
        shop.sql("DELETE FROM changeagent.outbox;" + note % (os.urandom(16).hex(), born) % 4)  # no row of it is left
        check(insert(shop, "d").returncode == 0, "a later row")
        Relay(sandbox, shop, nodes, "last")
        shop.wait_empty()
        check(arrived(node)[1:] == ["a", "b", "c", "d"], "%s" % arrived(node))


def test_outbox_finds_only_its_own_put_in_the_log_and_stops_if_that_is_trimmed(sandbox):
    """Row 1 has arrived behind a full page. For row 2, there are only changes that differ in one respect."""
    nodes = cluster_with_clocks(sandbox)
    node = wait_leader(nodes)
    put_until_done(node.places()["api"], "first")
    born = ask(node.places()["api"], "hello")["born"]
    own = {"key": "b", "data": b"b", "headers": {"outbox-id": "2"}}
    others = [own | one for one in ({"key": "x"}, {"key": "bb"}, {"data": b"bb"}, {"type": 1},
                                    {"headers": {"outbox-id": "22"}})]
    for changes in *10 * [1000 * [{"data": b""}]], [{"key": "a", "data": b"a", "headers": {"outbox-id": "1"}}], others:
        last = try_put(node, {"changes": changes})["last_id"]
    for one in nodes:
        set_clock(one, 8 * DAY)
    wait_for("log time to go on", lambda: ask(node.places()["api"], "hello")["born"] > born + 7 * DAY * 10 ** 9,
             every=0.05)
    with Postgres() as shop:
        def start_with_note(row, key):
            check(insert(shop, key).returncode == 0, "no row")
            shop.sql("UPDATE changeagent.relay SET ids = '{%d}', txid = decode('%s', 'hex'), born = %d" % (
                row, os.urandom(16).hex(), born))
            return Relay(sandbox, shop, nodes, key)
        for row, key in (1, "a"), (2, "b"):
            relay = start_with_note(row, key).wait_for("outbox_searches_log")
            shop.wait_empty()
            relay.kill()
            check(expect(node, "head", consistency="linearizable")["id"] == last + row - 1, "row %d" % row)
        trim(node)
        relay = start_with_note(3, "c")
        wait_for("the relay to stop", lambda: relay.process.poll() is not None or shop.waiting() == 0, every=0.1)
        check("outbox_outcome_lost" in relay.said() and shop.waiting() == 1, relay.said())
