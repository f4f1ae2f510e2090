"""The dumps, checkpoints, credentials and logs of earlier releases, from the small archives in tests/fixtures/cases."""
import os

import msgpack
from kit.checkpoints import Maker, content, listed, state_in, wait_listed
from kit.commands import cli, command
from kit.credentials import Client, expect_denied, expect_done
from kit.files import read_bytes
from kit.fixtures import COPIED, Case, each_release
from kit.forks import LANGUAGES, open_driver
from kit.harness import Cluster, check, dump, log_of, put_until_done, status, wait_leader
from kit.keys import expect, try_put
from kit.nodes import one_node, restart_node, wait_caught_up, wait_level
from kit.releases import LEVEL
from kit.shell import same
from kit.stored_state import as_json, check_contains, read_pages, read_state

LOADED_FIELDS = "id", "ts", "hash", "key", "tags", "headers", "type", "ctype", "data", "delete"


def read_changes(node):
    return as_json(read_pages(node.places()["api"], "list", "cursor", since=0))


@each_release()
def test_the_dumps_of_every_release_are_loaded(sandbox, release):
    case = Case(sandbox, release + "-site")
    case.use_its_time()
    wanted = [{name: row[name] for name in LOADED_FIELDS if name in row} for row in case.record["changes"]]
    for path in "dumps/ndjson", "dumps/binary", "dumps/archive":
        said = cli("verify", path)
        check("%d changes" % len(wanted) in said and case.record["chain"] in said, said)
        node = one_node(sandbox)
        command(node, "load", path)
        check_contains(read_changes(node), wanted, path)
        node.kill()

    node = case.start_keyed()
    last_id = put_until_done(node.places()["api"], "one more")["id"]
    for *words, path in (("dump", "--file", "dumps/ndjson"), ("dump", "--format", "binary", "--file", "dumps/binary"),
                         ("archive", "dumps/archive")):
        command(node, *words, path)
        said = cli("verify", path)
        check("%d changes" % last_id in said and status(node)["chain"] in said, "it is not continued: " + said)


def current_ids(changes):
    """Maps each key that exists after these changes to its newest one."""
    newest = {row["key"]: row for row in changes if row.get("key")}
    return {key: row["id"] for key, row in newest.items() if not row.get("delete")}


@each_release("0.2.0")
def test_the_checkpoint_of_every_release_is_loaded_and_continued(sandbox, release):
    case = Case(sandbox, release + "-site")
    node, changes = case.start_keyed(), case.record["changes"]
    row, = listed(node)
    state = current_ids(changes[:row["id"]])
    command(node, "checkpoint", "get", "--file", "downloaded")
    same(state_in(read_bytes("downloaded"), sandbox), state)
    wanted = [changes[id - 1] for id in sorted(state.values())] + changes[row["id"]:]
    for language in LANGUAGES:
        driver = open_driver(sandbox, language, [node])
        driver.call("follow", checkpoint=True)
        reset, *rows = driver.call("take", count=len(wanted) + 1, ms=50000)["rows"]
        check("reset" in reset, "%s begins with %r" % (language, reset))
        check_contains([dict(one, data=as_json(bytes.fromhex(one["data"]))) for one in rows],
                       [{name: one[name] for name in ("id", "key", "tags", "data") if name in one} for one in wanted],
                       language)
        driver.call("unfollow")

    Maker(sandbox, [node], "checkpointer", os.path.abspath("store"), work=os.path.abspath("scopes")).make_next()
    same(state_in(content(wait_listed(node, row["id"])), sandbox), current_ids(changes))


@each_release("0.2.0")
def test_the_authority_of_every_release_still_signs_and_revokes(sandbox, release):
    node = Case(sandbox, release + "-site").start_keyed()
    os.environ.update(CHANGEAGENT_ENDPOINTS=node.keyed.api)
    shown = cli("authority", "list", "ca")
    check(all(name in shown for name in (node.name, "operator", "north", "south", "gone")), shown)
    cli("put", "x", "--tag", "north/a", "--credentials", "ca/north.cred")
    expect_denied(Client(node.keyed, "north").put(tags=["south/a"]))
    check("revoked" in cli("head", "--credentials", "revoked.cred", code=1), "a revoked key is valid again")

    south = Client(node.keyed, "south")
    cli("authority", "revoke", "ca", "south")
    expect_denied(south.ask("head"), "revoked")
    cli("authority", "sign", "ca", "client", "new", "--write", "new/*")
    cli("authority", "sign", "ca", "--all")
    restart_node(node)
    wait_level(node)
    for name in "north", "new":
        expect_done(Client(node.keyed, name).put(tags=[name + "/a"]))
    expect_denied(Client(node.keyed, "north").put(tags=["new/a"]))


def test_the_keys_of_0_1_0_are_still_listed(sandbox):
    """That release had no authority."""
    case = Case(sandbox, "0.1.0-site")
    node = case.start_keyed()
    access = {"CHANGEAGENT_ENDPOINTS": node.keyed.api, "CHANGEAGENT_SERVER_KEY": case.record["server_key"]}
    same(int(cli("put", "x", CHANGEAGENT_KEY_FILE="listed.key", **access)), case.record["last_id"] + 1)
    check("E_DENIED" in cli("put", "x", code=1, CHANGEAGENT_KEY_FILE="unlisted.key", **access), "any key may write")


@each_release()
def test_a_deletion_of_every_release_is_retried_with_the_same_result(sandbox, release):
    """Before 0.3.0, a deletion without tags did not inherit those of its key."""
    case = Case(sandbox, release + "-site")
    node, stored = case.start_keyed(), case.record["deletion"]

    def tags_of(done):
        return expect(node, "get", id=done["id"])["change"]["tags"]
    done = expect(node, "put", txid=bytes.fromhex(stored["txid"]), born=stored["born"], attempt=2,
                  body=msgpack.packb({"changes": [{"key": "deleted", "delete": True}]}))
    same((done["id"], tags_of(done)), (stored["id"], [] if release in ("0.1.0", "0.2.0") else ["lamps"]))
    check_contains(read_changes(node), case.record["changes"], "changes")
    same(tags_of(try_put(node, {"changes": [{"key": "kept", "delete": True}]})), ["lamps"])


def test_a_killed_cluster_of_0_2_0_starts_while_a_member_is_down(sandbox):
    case = Case(sandbox, "0.2.0-killed")
    record, cluster = case.record, Cluster("cluster")
    sandbox.clusters.append(cluster)
    for node in cluster.nodes:
        cluster.write_config(node, cluster.members(), COPIED)
    *others, late = cluster.nodes
    case.use_its_time()
    for node in others:
        node.start()
    for node in others:
        wait_level(node)
        command(node, "put", "without " + late.name, "--key", node.name, "--ttl", "1h")
        check(command(node, "get", node.name, "--raw", "--linearizable") == "without " + late.name, "another value")
    rows = dump(wait_leader(others))
    check(rows[record["last_id"] - 1]["hash"] == record["chain"], "the log differs from that of 0.2.0")
    lost = [write for write in record["acknowledged"] if rows[write["id"] - 1]["data"] != write["text"]]
    check(not lost, "%d acknowledged writes are lost, first %r" % (len(lost), lost[:1]))

    late.start()
    wait_level(late, LEVEL)
    wait_caught_up(cluster.nodes)
    check("event=snapshot_installed" not in log_of(late), "it has not replayed the log")
    check(dump(late) == rows, "it has other ids or hashes")
    states = [read_state(node.places()["api"], record["writes"]) for node in cluster.nodes]
    check(states[0] == states[1] == states[2], "the keys, the tables or the outcomes differ")
    check_contains(states[2]["outcomes"], record["outcomes"], "outcomes")
    command(late, "put", "with all")
