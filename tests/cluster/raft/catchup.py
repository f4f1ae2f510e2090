"""A server that lacks much: it gets the leader's snapshot, whatever dies on the way."""
import os
import resource
import shutil
import subprocess

from kit.backups import backup
from kit.disks import wait_for_flush
from kit.harness import (PATIENCE_S, Failed, ask_until, check, dump, has_long_form, log_of, probe_status,
                         put_until_done, status, tool, wait_for, wait_leader)
from kit.members import make_node
from kit.nodes import Paused, counter, kill_process, wait_caught_up as wait_level
from kit.retention import check_truncated, configure, put_large, wait_first_id, wait_kept


def fill(sandbox, nodes, megabytes, clients=4):
    """Writes so much, of 8 KB changes; the history of it."""
    load = sandbox.load(nodes, clients=clients, count=megabytes * 125 // clients, size=8000)
    return load.wait(600)


def left_behind(sandbox, megabytes, settings):
    """A cluster whose third node was down while much was written; the others hold little of it in memory."""
    cluster = sandbox.cluster(extra=settings)
    victim = [node for node in cluster.nodes if node is not wait_leader(cluster.nodes)][-1]
    others = [node for node in cluster.nodes if node is not victim]
    history = fill(sandbox, cluster.nodes, 1)
    victim.kill()
    history += fill(sandbox, others, megabytes)
    for node in others:
        wait_for_flush(node)  # a snapshot ends where state.db does, and must be large
        node.kill()
        node.start()
    wait_leader(others)
    return cluster, victim, others, history


def wait_installed(node, seconds=PATIENCE_S, times=1):
    try:
        wait_for("the snapshot on %s" % node.name,
                 lambda: log_of(node).count("event=snapshot_installed") >= times, every=0.02, seconds=seconds)
    except Failed as failed:
        raise Failed("%s: %s" % (failed, probe_status(node).get("waits_for"))) from failed


def written(node):
    """Bytes of a snapshot that its storage has taken in, in this life."""
    return counter(node, "storage", "snapshot_bytes_written")


def wait_written(node, least, seconds=PATIENCE_S):
    wait_for("%d bytes of the snapshot on %s" % (least, node.name), lambda: written(node) >= least, every=0.02,
             seconds=seconds)


@has_long_form
def test_a_transfer_survives_the_death_of_everybody_in_it(sandbox):
    rate = sandbox.times(3, 20)
    slow = {"consensus": {"catchup_entries": 300, "catchup_rate": rate}, "supervisor": {"budget": 63}}
    cluster, victim, others, history = left_behind(sandbox, sandbox.times(8, 300), slow)
    load = sandbox.load(others, rate=100, size=1000)
    load.wait_progress()
    victim.start()
    wait_written(victim, 1 << 20)
    kill_process(victim, "storage")
    wait_written(victim, 1 << 20)
    check("event=snapshot_resumed" in log_of(victim), "it began anew")
    victim.kill()
    victim.start()
    wait_written(victim, 1 << 20)
    check(log_of(victim).count("event=snapshot_resumed") >= 2, "it began anew after the node's death")
    check("event=snapshot_installed" not in log_of(victim), "the transfer was too fast for this test")
    sender = wait_leader(others)
    sender.kill()  # another leader, another snapshot: none of it may be mixed up
    sender.start()
    wait_installed(victim, 120)
    load.wait_progress()
    sandbox.judge(cluster, history + load.stop(), least=1000)


def test_who_needs_what_was_cut_gets_a_snapshot(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    victim = [node for node in cluster.nodes if node is not leader][0]
    others = [node for node in cluster.nodes if node is not victim]
    api = leader.places()["api"]
    fill(sandbox, cluster.nodes, 1)
    victim.kill()
    put_large(api, 18)  # more than one file, and than what the leader holds in memory
    sandbox.load(others, clients=8, count=150).wait(PATIENCE_S)
    done = configure(api, {"retention.min_records": 20, "retention.peer_records": 1000})
    check(done["verb"] == "put_done", "set: %r" % done)
    wait_for("a file to go", lambda: counter(leader, "storage", "segments_cut") > 0, every=0.05)
    victim.start()
    waits = subprocess.run([os.path.join(tool.BIN, "changeagent"), "node", "catchup", "--block", "60000", "--endpoints",
                            victim.places()["api"]], capture_output=True, text=True, check=False, timeout=90)
    check(waits.returncode == 0, "node catchup: %r" % waits)
    wait_installed(victim, 0.1)
    wait_level(cluster.nodes)
    check(" error process=storage " not in log_of(victim), "storage logged an error although nothing failed")
    said = log_of(victim)
    check("event=child_restart_planned" in said, said)
    check("event=child_died" not in said and "event=child_restarts" not in said, "a planned restart warns: %s" % said)
    check(os.path.isdir(os.path.join(victim.data, "generation-00000001")), "no new generation")
    check(not os.path.exists(os.path.join(victim.data, "state.db")), "the old generation is still there")
    check(sum(counter(node, "consensus", "catchups") for node in others) == 1, "more than one snapshot")
    victim.kill()  # its next start is one like any other
    victim.start()
    put_until_done(api, "goes on")
    wait_level(cluster.nodes)
    states = [status(node) for node in cluster.nodes]
    check(len({state["first_id"] for state in states}) == 1, "first ids differ")
    first, last = states[0]["first_id"], states[0]["last_id"]
    check_truncated(victim, first)
    for node in cluster.nodes:
        page = ask_until(node.places()["api"], "list", "list_is", since=last - 3, limit=10)
        check(len(page["changes"]) == 3, "%s does not show its newest changes" % node.name)


def test_a_new_node_needs_one_snapshot_however_much_is_written_meanwhile(sandbox):
    cluster = sandbox.cluster(1, extra={"consensus": {"catchup_rate": 1, "catchup_entries": 300}})
    leader = wait_leader(cluster.nodes)
    api = leader.places()["api"]
    configure(api, {"retention.min_records": 1, "retention.peer_records": 1000})
    put_large(api, 19)
    wait_for("a file to go", lambda: counter(leader, "storage", "segments_cut") > 0, every=0.05)
    load = sandbox.load([leader], rate=100)  # the rate is limited only while clients write
    load.wait_progress()
    replica = make_node(cluster, "remote", leader, {"node": {"role": "replica"}})
    replica.start()
    wait_for("the transfer", lambda: "event=snapshot_begun" in log_of(replica), every=0.02)
    with Paused([replica.processes()["storage"]]):
        load.stop()
        put_large(api, 18)  # fills the file in which the snapshot ends
        sandbox.load([leader], clients=8, count=150).wait(PATIENCE_S)
        last_id = status(leader)["last_id"]
        wait_first_id([leader], lambda first: first > last_id - 50, "a trim")
        wait_kept([leader])
        check("event=snapshot_installed" not in log_of(replica), "the transfer was too fast for this test")
    wait_installed(replica)
    wait_level(cluster.nodes)
    check(counter(leader, "consensus", "catchups") == 1, "more than one snapshot")
    wait_for("the release of the file", lambda: counter(leader, "storage", "segments_cut") > 1, every=0.05)


def inspect(directory):
    done = subprocess.run([os.path.join(tool.BIN, "changeagent"), "verify", directory], capture_output=True,
                          text=True, check=False, timeout=PATIENCE_S)
    return done.returncode, done.stdout + done.stderr


def manifest_of(directory):
    with open(os.path.join(directory, "MANIFEST")) as file:
        return dict(line.split(" ", 1) for line in file.read().splitlines()[1:10])


def test_a_backup_is_whole_or_says_what_is_not(sandbox):
    cluster = sandbox.cluster(1)
    node = cluster.nodes[0]
    load = sandbox.load(cluster.nodes, clients=2, size=1000)
    load.wait_progress(bytes_more=50000)
    first, second = os.path.join(sandbox.dir, "b1"), os.path.join(sandbox.dir, "b2")
    code, words = backup(node, first)
    check(code == 0, "backup: %d, %s" % (code, words))
    load.wait_progress()
    history = load.stop()
    code, words = inspect(first)
    check(code == 0 and "whole" in words, "inspect: %d, %s" % (code, words))
    manifest = manifest_of(first)
    last = int(manifest["last-id"])
    rows = dump(node)
    check(last > 0 and rows[last - 1]["hash"] == manifest["change-hash"], "the manifest is of another log")
    code, words = backup(node, first)
    check(code != 0 and "already" in words, "a second backup into it: %d, %s" % (code, words))
    code, words = backup(node, os.path.join(sandbox.dir, "cut"), restore_signals=False,  # SIGXFSZ stays ignored
                         preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (20000, 20000)))
    check(code == 8 and "File too large" in words, "a disk that takes a part only: %d, %s" % (code, words))
    code, words = backup(node, second)  # the snapshot of the first one still lies there
    newest = int(manifest_of(second)["last-id"]) if code == 0 else 0
    check(newest == len(rows), "the second backup ends at %d of %d: %d, %s" % (newest, len(rows), code, words))
    for name, offset in (("state.db", 5000), ("MANIFEST", 40), (sorted(os.listdir(os.path.join(first, "log")))[0], 9000)):
        shutil.rmtree(second, ignore_errors=True)
        shutil.copytree(first, second)
        path = os.path.join(second, name if os.path.exists(os.path.join(second, name)) else "log/" + name)
        with open(path, "r+b") as file:
            file.seek(offset)
            byte = file.read(1)
            file.seek(offset)
            file.write(bytes([byte[0] ^ 1]))
        code, words = inspect(second)
        check(code == 113 and "damaged" in words, "a flipped bit in %s: %d, %s" % (name, code, words))
    os.remove(os.path.join(second, "MANIFEST"))
    code, words = inspect(second)
    check(code != 0, "without a manifest: %d, %s" % (code, words))
    sandbox.judge(cluster, history, least=50)
