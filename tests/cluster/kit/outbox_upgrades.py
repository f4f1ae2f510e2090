"""The states in which one relay leaves a database for another, and the fixtures in which releases have stored them.

tests/fixtures/postgresql/make describes the fixtures."""
import json
import os
import pathlib
import shutil
import tarfile
import unittest.mock

import pytest
from kit.backups import backup, restore_in_place
from kit.commands import CHANGEAGENTD, execute
from kit.files import read_text, write_file
from kit.fixtures import FIXTURES, start_at_its_time
from kit.harness import ask_until, check, read_json, wait_for, wait_leader
from kit.nodes import wait_level
from kit.outbox import PROGRAMS, RELAY, Relay, Session, arrived, check_arrived
from kit.releases import LEVEL
from kit.validators import Validator, set_validator

ARCHIVES = pathlib.Path(FIXTURES, "postgresql")
PARK = "--on-rejection", "park"
EVENT = "INSERT INTO changeagent.outbox (key, data) VALUES ('%s', '{\"eur\":%d}');"  # the validator rejects 0
LOSS = "rows after change 1 may be lost; parked rows: %d"


# ---- the fixtures -------------------------------------------------------------------------------


def is_since(version, oldest):
    return [*map(int, version.split("."))] >= [*map(int, oldest.split("."))]


def each_version(oldest="0.2.0"):
    """Runs a test with the argument `version`, once for this release and for each later one that has a fixture."""
    versions = sorted(path.name.removesuffix(".tar.xz") for path in ARCHIVES.glob("*.tar.xz"))
    check(oldest in versions, "%s has no fixture of %s" % (ARCHIVES, oldest))
    return pytest.mark.parametrize("version", [version for version in versions if is_since(version, oldest)])


def stored_schema(version):
    """The output of that release's --schema."""
    with tarfile.open(ARCHIVES / (version + ".tar.xz")) as archive:
        return archive.extractfile(next(file for file in archive if file.name == "schema.sql")).read().decode()


def load_state(sandbox, shop, version, state):
    """Replaces the database `shop` by a stored one, and returns the directory with the other files of that state."""
    execute("tar", "-xf", ARCHIVES / (version + ".tar.xz"), "-C", sandbox.dir, state, code=0)
    directory = os.path.join(sandbox.dir, state)
    shop.sql("DROP DATABASE shop;" + read_text(directory, "dump.sql"), "postgres")
    # In the original server, no new transaction could have the id of a stored row.
    shop.sql("DO $$ BEGIN WHILE pg_current_xact_id() < '%d' LOOP COMMIT; END LOOP; END $$"
             % read_json(directory + "/record.json")["next_xid"])
    return directory


def start_stored_node(sandbox, directory):
    """Starts the programs of this release on the data directory of a state, and returns the node."""
    cluster = sandbox.cluster(count=1, start=False)
    node, = cluster.nodes
    shutil.rmtree(node.data)
    os.rename(directory + "/data", node.data)
    key = execute(CHANGEAGENTD, "--data", node.data, "--show-key", code=0).stdout.split()[1]
    write_file(node.dir + "/places.json", json.dumps(dict(node.places(), key=key)))
    cluster.write_config(node, cluster.members(), {"supervisor": {"place": "no"}})  # the directory is a copy
    start_at_its_time(node, read_json(directory + "/record.json"))
    return wait_level(wait_leader([node]), LEVEL)


# ---- waiting, parked and lost rows --------------------------------------------------------------


def prices(*values):
    return ['{"eur":%d}' % value for value in values]


def wait_report(node, text):
    """The report keeps its name, and there is no second one. That of a healthy relay has no failure."""
    def reports():
        rows = ask_until(node.places()["api"], "consumer_page", "consumer_page_is").get("consumers", [])
        return {row["name"]: row.get("failure") for row in rows}
    wait_for("the report %r" % text, lambda: reports() == {"outbox.shop": text or None}, every=0.1)


def send(shop, *statements):
    shop.sql("".join(statements))
    shop.wait_empty()


def park_and_lose_rows(sandbox, shop, node, relay):
    """Leaves the relay stopped. Returns a backup that lacks the last row that it has sent."""
    saved = sandbox.dir + "/backup"
    set_validator(node, url=Validator().url, prefix="")
    send(shop, EVENT % ("kept", 1), EVENT % ("parked", 0), EVENT % ("replaced", 0))
    check(backup(node, saved)[0] == 0, "the backup has failed")
    send(shop, EVENT % ("lost", 2))
    relay.kill()
    return saved


def reveal_loss(sandbox, shop, node, relay, saved, programs):
    """Restores the node with the programs of that directory."""
    with unittest.mock.patch("kit.backups.CHANGEAGENTD", os.path.join(programs, "changeagentd")):
        restore_in_place(sandbox, node, saved)
    relay.start()
    send(shop, EVENT % ("after", 3))
    wait_report(node, LOSS % 2)


def leave_rows_waiting(sandbox, shop, node, relay):
    """The relay is killed when a row has reached the log, but has not left the outbox. Two transactions follow."""
    relay.kill()
    shop.sql(EVENT % ("noted", 4))
    reader = Session(sandbox, shop.place())
    reader.sql("BEGIN; SELECT FROM changeagent.outbox FOR SHARE")
    relay.start()
    wait_for("the put", lambda: prices(4)[0] in arrived(node))
    relay.kill()
    shop.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'changeagent-outbox'")
    shop.wait_rows("the end of its session",
                   "SELECT 1 FROM pg_stat_activity WHERE application_name = 'changeagent-outbox'", "")
    reader.sql("COMMIT")
    check(shop.sql("SELECT ids = ARRAY(SELECT id FROM changeagent.outbox) FROM changeagent.relay") == "t",
          "no put is in flight")
    shop.sql("BEGIN;" + EVENT % ("waits", 5) + EVENT % ("replaced", 6) + "COMMIT;"
             "BEGIN;" + EVENT % ("with", 8) + EVENT % ("rejected", 0) + "COMMIT;")


def check_takeover(sandbox, shop, node, program=RELAY, place=None):
    """A relay continues after the three functions above."""
    relay = Relay(sandbox, shop, [node], "successor", place=place, argv=[program, *PARK])
    shop.wait_empty()
    relay.kill()
    relay.start()  # it reports when it starts, and otherwise only every 10 s
    wait_report(node, LOSS % 3)
    send(shop, EVENT % ("last", 7))
    check_arrived(node, prices(1, 3, 4, 5, 6, 7))
    parked = shop.sql("SELECT key, superseded FROM changeagent.rejected ORDER BY id").split()
    check(parked == ["parked|f", "replaced|t", "with|f", "rejected|f"], "the parked rows are %r" % parked)
    relay.kill()
    shop.sql("DELETE FROM changeagent.rejected; UPDATE changeagent.relay SET lost = NULL")
    relay.start()
    wait_report(node, "")


# ---- writers of a published table ---------------------------------------------------------------


def wait_writes(shop):
    """Waits until each client of start_load has written ten times more."""
    before = shop.sql("SELECT array_agg(eur ORDER BY id) FROM price WHERE id <= 4")
    shop.wait_rows("the load", "SELECT bool_and(eur > ('%s'::numeric[])[id] + 10) FROM price WHERE id <= 4" % before,
                   "t")


def start_load(sandbox, shop):
    """Four clients write 200 times a second in all. A client stops at its first error."""
    script = write_file(sandbox.dir + "/write.sql", "UPDATE price SET eur = eur + 1 WHERE id = :client_id + 1;")
    load = sandbox.run([PROGRAMS + "pgbench", "-n", "-c4", "-R200", "-T120", "-f", script, shop.place() + " user=app"])
    wait_writes(shop)
    return load


def stop_load(shop, load):
    """Fails if a client has stopped, or a write was skipped."""
    wait_writes(shop)
    load.kill()
    load.wait()
    shop.wait_rows("its end", "SELECT 1 FROM pg_stat_activity WHERE application_name = 'pgbench'", "")
    check(shop.sql("TABLE changeagent.skipped") == "", shop.sql("TABLE changeagent.skipped"))
