"""Files of other versions: every one that was released opens, a newer one is refused by name."""
import glob
import json
import os
import shutil
import sqlite3
import subprocess
import unittest.mock

from kit.backups import launch, wait_history
from kit.clocks import SHIM, set_clock
from kit.commands import CHANGEAGENT as COMMAND, CORRUPT, cli as run
from kit.enrollment import HOST_SHIM, WAIT, stop
from kit.fixtures import extract, fixtures, record_of, seconds_until, start_at_its_time, unpack
from kit.harness import (PATIENCE_S, ask_until, check, dump, has_long_form, log_of, put_until_done, status, tool,
                         wait_for, wait_leader)
from kit.members import empty_cluster, make_node, members
from kit.nodes import counter, wait_level
from kit.releases import LEVEL
from kit.stored_state import check_contains, read_followers, read_fork, read_marks, read_past, read_state


def check_state(node, record):
    api, past = node.places()["api"], record.get("past", {})
    wait_level(node, LEVEL)  # which drops the checkpoints of tags, because they can have keys that have left
    kept = [row for row in record["state"].get("checkpoints", []) if row["scope"] == "*"]
    check_contains(read_state(api, record["writes"]), dict(record["state"], checkpoints=kept))
    check_contains(read_past(api, past), past, "past")
    if "erased_ts" in record:
        wait_for("the erasure", lambda: [row.get("erased_ts") for row in members(node)] == [record["erased_ts"]])
    check(counter(node, "api", "boundary_ts") == record.get("boundary_ts", 0), "the boundary has changed")


def test_the_files_of_every_release_open(sandbox):
    for archive in fixtures():
        wanted = record_of(archive)
        cluster, node = unpack(sandbox, archive)
        done = subprocess.run([os.path.join(tool.BIN, "changeagent"), "verify", node.data], capture_output=True, text=True,
                              check=False)
        check(done.returncode == 0, "%s: verify says %s" % (archive, done.stdout[-400:]))
        start_at_its_time(node, wanted)
        wait_leader([node])
        # a state of an older form is made anew from the log
        wait_for("all to be applied", lambda: status(node)["last_id"] >= wanted["last_id"])
        state = status(node)
        check(state["last_id"] == wanted["last_id"] and state["chain"] == wanted["chain"],
              "%s: %r, not %r" % (archive, state, wanted))
        if "state" in wanted:
            check_state(node, wanted)
        else:
            check(len(dump(node)) == wanted["last_id"], "%s: not every change can be read" % archive)
        if "fork" in wanted:
            check_contains(read_fork(node.places()["api"]), wanted["fork"], "fork")
        if "followers" in wanted:
            check_contains(read_followers(node.places()["api"]), wanted["followers"], "followers")
        settings = ask_until(node.places()["api"], "settings", "settings_are")["settings"]
        del wanted["settings"]["cluster.feature_level"]  # it rises by itself
        check(wanted["settings"].items() <= settings.items(), "%s: %r" % (archive, settings))
        put_until_done(node.places()["api"], "one more")
        node.stop()
        node.start()
        wait_leader([node])
        wait_for("the new change in %s" % archive, lambda: status(node)["last_id"] == wanted["last_id"] + 1)


def test_a_position_that_a_release_stored_before_its_fork_is_listed_as_such(sandbox):
    for archive in [archive for archive in fixtures() if "fork" in record_of(archive)]:
        _, node = unpack(sandbox, archive)
        start_at_its_time(node, record_of(archive))
        wait_level(wait_leader([node]), LEVEL)
        marks = read_marks(node.places()["api"])
        check(marks == record_of(archive).get("marks", {"asleep": False}), "%s: %r" % (archive, marks))
        node.stop()


def test_the_backup_of_every_release_is_restored(sandbox):
    for archive in fixtures("backup"):
        record, backup = record_of(archive), extract(sandbox, archive, "backup")
        node = make_node(empty_cluster(sandbox), "n1")
        run("verify", backup)
        set_clock(node, seconds_until(record))
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=SHIM, CLOCK_FILE=os.path.join(node.dir, "clock")):
            launch(sandbox, node, "--restore", backup)
        new = wait_history(node)
        if "state" in record:
            check(new != record["state"]["history"], "the restore did not start a new history")
            check_state(node, json.loads(json.dumps(record).replace(record["state"]["history"], new)))
        else:
            rows = dump(node)
            check((len(rows), rows[-1]["hash"]) == (record["last_id"], record["chain"]), "%s differs" % archive)
        check(put_until_done(node.places()["api"], "one more")["id"] == record["last_id"] + 1, "the next id")
        node.kill()


def test_the_enrolled_machine_of_every_release_is_still_known(sandbox):
    for archive in fixtures("enrollment"):
        record, (cluster, node) = record_of(archive), unpack(sandbox, archive)
        os.chdir(extract(sandbox, archive, "enrollment"))
        api, stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
        cluster.write_config(node, cluster.members(), {
            "supervisor": {"place": "no"}, "node": {"credentials": os.path.abspath("ca/%s.cred" % node.name)},
            "api": {"keyed_listen": api, "keyed_stream": stream}})
        start_at_its_time(node, record)
        wait_leader([node])
        environment = {"CHANGEAGENT_ENDPOINTS": api, "LD_PRELOAD": SHIM + " " + HOST_SHIM, "TEST_HOST": "web1",
                       "CLOCK_FILE": os.path.join(node.dir, "clock")}
        value = run("get", "--key", "app/version", "--raw", "--key-file", "edge.key", "--credentials", "edge.key.cred",
                    **environment)
        check(value == record["files"]["version"], "%s: the machine reads %r" % (archive, value))
        signer = sandbox.run([COMMAND, "authority", "serve", "ca", "edge", "--read-keys", "app/"],
                             env=dict(os.environ, **environment))
        # Without a ticket, the signer accepts only a machine that it knows.
        name = run("enroll", "--ticket", "missing", "--key-file", "edge.key", *WAIT, **environment).strip()
        check(name == record["machine"], "%s: the machine is now named %s" % (archive, name))
        run("enroll", "--ticket", "ca/edge-ticket.cred", "--key-file", "new.key", *WAIT, **environment)
        stop(signer)
        node.stop()
        os.chdir(sandbox.dir)


def test_the_files_of_the_last_release_are_salvaged(sandbox):
    """Erased log entries count as missing, so the last release without an erasure is salvaged too."""
    whole = [archive for archive in fixtures() if "erased_ts" not in record_of(archive)][-1]
    dumped = os.path.join(sandbox.dir, "salvaged")
    for archive, code in (whole, 0), (fixtures()[-1], CORRUPT):
        with open(dumped, "wb") as file:
            done = subprocess.run([COMMAND, "salvage", unpack(sandbox, archive)[1].data, "--format", "binary"],
                                  stdout=file, stderr=subprocess.PIPE, text=True, check=False)
        check(done.returncode == code, repr(done))
        check(code == 0 or done.stderr.endswith(" log entries, 0 changes\n"), done.stderr)
        said, record = run("verify", dumped), record_of(archive)
        check("%d changes" % record["last_id"] in said and record["chain"] in said, said)


def make_newer(path):
    """As a much later version would leave it: the -wal stays beside the file, as after a crash."""
    database = sqlite3.connect(path)
    version = database.execute("PRAGMA user_version").fetchone()[0]
    database.execute("PRAGMA user_version = %d" % (version + 100))
    database.commit()
    beside = [path + suffix for suffix in ("", "-wal") if os.path.exists(path + suffix)]
    for name in beside:
        shutil.copy(name, name + ".kept")
    database.close()
    for name in beside:
        os.replace(name + ".kept", name)


@has_long_form
def test_a_newer_file_is_refused_by_name(sandbox):
    archive = fixtures()[-1]
    for kind in sandbox.times(("ballot", "index"), ("ballot", "state", "segment", "index")):
        cluster, node = unpack(sandbox, archive)
        log = os.path.join(node.data, "log")
        path = {"ballot": os.path.join(node.data, "ballot.db"), "state": os.path.join(node.data, "state.db"),
                "segment": max(glob.glob(os.path.join(log, "*.db"))),
                "index": max(glob.glob(os.path.join(log, "*.index")))}[kind]
        make_newer(path)
        process = node.launch()
        sandbox.processes.append(process)
        code = process.wait(timeout=PATIENCE_S)
        said = log_of(node)
        check("file_is_newer" in said and "schema=%s" % kind in said, "%s: %s" % (kind, said[-1500:]))
        check(code == 100, "%s: exit code %d" % (kind, code))
        wait_for("the end of it", lambda: not node.processes())
