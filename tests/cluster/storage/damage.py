"""One bit of what is stored is another: found, never shown, mended from the others."""
import os

from kit.disks import flip, flip_in_first_put, sealed_files, wait_mended
from kit.harness import (ask, ask_until, check, has_long_form, log_of, put_map, put_until_done, status, wait_for,
                         wait_leader)
from kit.retention import put_large


def read_all(node):
    """Every change of a node: its id and its bytes; an error ends the test."""
    rows, since = [], 0
    while True:
        page = ask(node.places()["api"], "list", since=since, limit=100, bytes=4 << 20)
        if page["verb"] == "failed":
            return page["error"]
        rows += [(change["id"], bytes(change["data"])) for change in page["changes"]]
        if page["at_end"]:
            return rows
        since = rows[-1][0]


@has_long_form
def test_a_damaged_sealed_file_is_mended_from_the_others(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    put_large(leader.places()["api"], 18)
    for node in cluster.nodes:
        wait_for("a sealed file on %s" % node.name, lambda: sealed_files(node), every=0.1)
    good = read_all(leader)
    followers = [node for node in cluster.nodes if node is not leader]
    for node in [leader] + sandbox.times([], followers):
        path = sealed_files(node)[0]
        flip_in_first_put(path)
        seen = read_all(node)  # while it is damaged: by name, or right
        check(seen in (good, "E_CORRUPT"), "%s showed something else" % node.name)
        wait_mended(node, path)
        check(read_all(node) == good, "%s shows something else than the others" % node.name)
    if not sandbox.long:
        return
    # Where a start must read it: the node keeps its vote, and mends the file while it runs.
    node = followers[0]
    path = sealed_files(node)[0]
    node.kill()
    if os.path.exists(path + ".damaged"):
        os.unlink(path + ".damaged")
    flip(path, 5)
    node.start()
    wait_leader(cluster.nodes)
    wait_mended(node, path)
    check(status(node)["role"] in ("leader", "follower"), "the node lost its vote: %r" % status(node))
    check(read_all(node) == good, "%s shows something else than the others" % node.name)
    put_until_done(node.places()["api"], "afterwards")


def test_a_state_that_a_damaged_log_cannot_make_comes_from_the_leader(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    put_large(leader.places()["api"], 18)
    node = next(node for node in cluster.nodes if node is not leader)
    wait_for("a sealed file", lambda: sealed_files(node), every=0.1)
    good = read_all(leader)
    node.kill()
    path = sealed_files(node)[0]
    flip(path, os.path.getsize(path) // 2 + 1234)
    for name in os.listdir(node.data):
        if name.startswith("state.db"):
            os.unlink(os.path.join(node.data, name))
    node.start()
    wait_for("a snapshot", lambda: "event=snapshot_installed" in log_of(node), every=0.1)
    last = put_until_done(node.places()["api"], "afterwards")["id"]
    wait_for("all of it again", lambda: status(node).get("last_id") == last, every=0.1)
    log = log_of(node)
    check("event=state_cannot_be_made" in log and "directory_damaged" not in log, log[-2000:])
    seen = read_all(node)
    check(seen == good + [(last, b"afterwards")], "%s shows something else than the others: %s" % (
        node.name, seen if isinstance(seen, str) else [(id, len(data)) for id, data in seen[len(good) - 1:]]))


def hide_key(path, key):
    """One bit of a key in SQLite's own index of the collection: by it the key is not found any more."""
    with open(path, "r+b") as file:
        pages = file.read()
        for at in range(0, len(pages), 4096):
            found = pages.find(key, at, at + 4096)
            if pages[at] in (2, 10) and found >= 0:
                file.seek(found)
                file.write(bytes([key[0] ^ 4]))


def test_a_key_that_damage_hides_is_found_again(sandbox):
    cluster = sandbox.cluster()
    leader = wait_leader(cluster.nodes)
    changes = [{"key": "key/%03d" % number, "data": b"value %d" % number} for number in range(200)]
    last = put_map(leader.places()["api"], {"changes": changes})["id"]
    node = next(node for node in cluster.nodes if node is not leader)
    ask_until(node.places()["api"], "get", "get_is", key="key/077", min_id=last)
    node.stop()
    state = os.path.join(node.data, "state.db")
    os.unlink(state + "-wal")  # all of it is in the file
    hide_key(state, b"key/077")
    node.start()
    seen = []

    def is_back():
        seen.append(ask(node.places()["api"], "get", 2, key="key/077", min_id=last) or {"verb": "nothing"})
        return seen[-1]["verb"] == "get_is"
    wait_for("the key on %s" % node.name, is_back, every=0.05)
    errors = {answer.get("error") for answer in seen}
    check("E_NOT_FOUND" not in errors, "it was said not to be there")
    check(seen[-1]["change"]["data"] == b"value 77", "%r" % seen[-1])
    log = log_of(node)
    check("event=state_doubted" in log and "directory_damaged" not in log, log[-2000:])
