"""The tables of `sync --tables` under migrations, kills, a full disk and a restore."""
import concurrent.futures
import copy
import os
import random
import sqlite3
import threading
import time

import pytest
from kit.backups import backup, restored
from kit.disks import Filler
from kit.harness import check, has_long_form, wait_for
from kit.shell import same
from kit.sync_tables import Tenant

each_journal = pytest.mark.parametrize("journal", ["delete", "wal"])


def create(sandbox, journal, parent=None):
    tenant = Tenant(sandbox, parent)
    tenant.once("--tables")
    tenant.query("PRAGMA journal_mode = " + journal)
    return tenant


@each_journal
def test_a_sum_during_a_rename_is_right_or_fails(sandbox, journal):
    tenant, is_done, seen = create(sandbox, journal), threading.Event(), set()
    tenant.put({"price/%d" % id: {"eur": id} for id in range(1000)})
    tenant.start().wait_current()

    def read():
        with tenant.connect() as db:
            while not is_done.wait(0.001):
                for name in "eur", "amount":
                    try:
                        seen.add((name, *db.execute("SELECT sum(%s) FROM price" % name).fetchone()))
                    except sqlite3.OperationalError as error:
                        seen.add((name, str(error).split(":")[0]))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(read)
        try:
            wait_for("the old sum", lambda: len(seen) >= 2)
            for first in range(0, 1000, 100):
                tenant.put({"price/%d" % id: {"amount": id} for id in range(first, first + 100)})
                tenant.wait_current()
            wait_for("the new sum", lambda: len(seen) >= 4)
        finally:
            is_done.set()
            reader.result()
    same(seen, {(name, answer) for name in ("eur", "amount") for answer in (499500, "no such column")})


@has_long_form
@each_journal
def test_kills_leave_the_tables_equal_to_changes(sandbox, journal):
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    sandbox.say("SEED=%d" % seed)
    tenant, draw = create(sandbox, journal), random.Random(seed)
    rounds, delay_s, interrupted, caught_up = sandbox.times(10, 100), 0.05, 0, 0

    def write():
        table, field = draw.choice("abc"), draw.choice(["eur", "amount"])
        values = draw.sample([None, 1, 2 ** 60 + 1, 0.5, "7", True, [1]], draw.randint(1, 2))
        tenant.put({"%s/%d" % (table, id): None if draw.random() < 0.1 else {"id": id, field: draw.choice(values)}
                    for id in draw.sample(range(1000), draw.choice([1, 300, 1000, 1000]))})
    for _ in range(rounds):
        write()
        tenant.start()
        time.sleep(draw.uniform(0.7, 1.1) * delay_s)
        check(tenant.process.poll() is None, "it has exited")
        tenant.kill()
        interrupted += os.path.exists(tenant.path + "-journal")
        tenant.check_tables()
        is_current = tenant.read()[0] == tenant.last_id
        caught_up += is_current
        delay_s *= 0.8 if is_current else 1.25  # keeps the kills near the commit
        tenant.once()
        tenant.check_tables()
    sandbox.say("of %d kills, %d left a journal, and %d came after the commit" % (rounds, interrupted, caught_up))


@each_journal
def test_a_full_disk_leaves_the_tables_equal_to_changes(sandbox, journal):
    disk = os.path.join(sandbox.dir, "disk")
    sandbox.mount_tmpfs(disk, "8m")
    tenant, filler, failures = create(sandbox, journal, disk), Filler(disk), 0
    tenant.put({"price/%d" % id: {"id": id} for id in range(500)})
    tenant.once()
    tenant.query("CREATE INDEX mine ON price (id)")
    tenant.put({"price/%d" % id: {"id": id, "text": "x" * 300} for id in range(500)})
    for free in range(0, 2000000, 50000):
        filler.fill()
        os.truncate(filler.path, max(0, os.path.getsize(filler.path) - free))
        code = tenant.start("--once").process.wait(100)
        filler.free()
        tenant.check_tables()
        same((code, len(tenant.query("PRAGMA index_list(price)"))), (0 if tenant.read()[0] == 1000 else 8, 1))
        if code == 0:
            break
        failures += 1
    check(code == 0 and failures > 3, "%d failures" % failures)


def test_the_tables_follow_a_restore_of_the_cluster(sandbox):
    tenant, saved = Tenant(sandbox), os.path.join(sandbox.dir, "backup")
    tenant.put({"price/1": {"id": 1, "eur": 1}})
    check(backup(tenant.node, saved)[0] == 0, "the backup has failed")
    tenant.put({"price/1": {"id": 1, "amount": 2}, "lost/1": {"a": 1}})
    tenant.once("--tables")
    tenant.query("CREATE INDEX mine ON price (id)")
    tenant.node.kill()
    tenant.node = restored(sandbox, tenant.cluster, saved)
    check("was restored" in tenant.once(), "the restore is not reported")
    same(tenant.tables(), {"price": [{"id": 1, "eur": 1}], "lost": []})
    same(len(tenant.query("PRAGMA index_list(price)")), 1)


@has_long_form
def test_an_old_file_equals_a_new_one(sandbox):
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    sandbox.say("SEED=%d" % seed)
    old, draw = Tenant(sandbox), random.Random(seed)
    new = copy.copy(old)
    new.path = os.path.join(old.parent, "new.db")
    flags = "--tables", "--table-patterns", "*/b/*/c/*"
    directories = ["a"] * 4 + ["A", "a/1", "b", "b/1/c", "b/2/c", "b/a", "about"]

    def content(tenant):
        return {name.lower(): repr(rows) for name, rows in tenant.tables().items() if rows}

    def value():
        row = {field: draw.choice([None, 1, 2 ** 60 + 1, 0.5, 4.0, "7", True, [1]])
               for field in draw.choice(["x", "xy", "xy", "xY", ""])}
        return draw.choice([None, None, b"7", row, row, row])
    old.put({"a/0": {}})
    old.start(*flags).wait_current()
    for _ in range(sandbox.times(15, 500)):
        for directory in draw.sample(directories, 3):
            old.put({"%s/%d" % (directory, id): value() for id in range(draw.randint(1, 2))},
                    tag=draw.choice(["app/" + directory] * 8 + ["app", "other"]))
        old.wait_current()
        new.once(*flags)
        same(content(old), content(new))
        os.unlink(new.path)
