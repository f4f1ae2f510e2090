"""Large values of keys stay in the log, and are copied into state.db when their segment is trimmed."""
import os

from kit.changes import write
from kit.disks import Filler, flip, node_on_small_disk, sealed_files, verify, wait_mended
from kit.files import read_bytes
from kit.harness import ask, ask_until, check, log_of, long_only, run_tool, status, wait_for, wait_leader
from kit.keys import LARGE_SIZE, SEGMENT_VALUES, check_values
from kit.members import add_node, words_to_add
from kit.nodes import has_written, is_ready, one_node, wait_level
from kit.retention import configure, segments


def put_values(node, values, numbers, size=LARGE_SIZE):
    for number in numbers:
        key = "value/%03d" % number
        values[key] = os.urandom(size)
        write(node, {"key": key, "tags": ["values"], "headers": {"n": str(number)}, "data": values[key]})


def trim_first_segment(leader, nodes):
    first = [segments(node)[0] for node in nodes]
    check(configure(leader.places()["api"], {"retention.min_records": 1})["verb"] == "put_done", "the retention is set")
    wait_for("the deletion of a segment", lambda: all(a != segments(b)[0] for a, b in zip(first, nodes)))


def state_bytes(node):
    return sum(os.path.getsize(os.path.join(node.data, name)) for name in ("state.db", "state.db-wal"))


def test_large_values_are_stored_once_and_survive_a_trim(sandbox):
    cluster = sandbox.cluster(2)
    leader, values = wait_level(wait_leader(cluster.nodes)), {}
    put_values(leader, values, range(100, 400), 2000)
    put_values(leader, values, [number % 20 for number in range(SEGMENT_VALUES + 3)])
    deletion = write(leader, {"key": "value/100", "delete": True})
    del values["value/100"]
    api = leader.places()["api"]
    check(ask_until(api, "get", "get_is", id=deletion)["change"]["tags"] == ["values"], "the deletion has no tags")
    rows = check_values(leader, values)
    check(rows["value/005"] == ask_until(api, "get", "get_is", id=rows["value/005"]["id"])["change"], "the log differs")
    wait_for("all of it in state.db", lambda: has_written(leader))
    check(state_bytes(leader) < 8 * LARGE_SIZE, "state.db has %d bytes" % state_bytes(leader))

    trim_first_segment(leader, cluster.nodes)
    wait_for("fresh counters", lambda: status(leader)["processes"]["storage"]["segments_cut"])
    copied = status(leader)["processes"]["storage"]["value_bytes_copied"]
    check(15 * LARGE_SIZE < copied < 19 * LARGE_SIZE, "%d bytes were copied for 17 values of that segment" % copied)
    newcomer = add_node(cluster)  # its snapshot has values in state.db and in the log
    check(run_tool(leader, "member", *words_to_add(newcomer), "--block", "40000")[0] == 0, "the node is not added")
    for node in cluster.nodes:
        node.kill()
    check(verify(leader.data) == 0, "verify finds damage")
    cluster.up()
    for node in cluster.nodes:
        check(check_values(node, values) == rows, "%s has other rows" % node.name)


def damage_value(path, value):
    flip(path, read_bytes(path).index(value[LARGE_SIZE // 2:LARGE_SIZE // 2 + 8]))


@long_only
def test_a_damaged_large_value_is_repaired_from_another_node(sandbox):
    leader, values = wait_level(wait_leader(sandbox.cluster().nodes)), {}
    put_values(leader, values, range(SEGMENT_VALUES + 1))
    path = wait_for("a sealed file", lambda: sealed_files(leader))[0]
    damage_value(path, values["value/007"])
    reply = ask(leader.places()["api"], "get", key="value/007")
    check(reply.get("error") == "E_CORRUPT" or reply["change"]["data"] == values["value/007"], "a wrong value")
    wait_mended(leader, path)
    check_values(leader, values)


def test_a_damaged_large_value_keeps_its_segment_until_the_key_is_written(sandbox):
    node, values = one_node(sandbox), {}
    put_values(node, values, list(range(3)) + [3] * SEGMENT_VALUES)
    path, api = wait_for("a sealed file", lambda: sealed_files(node))[0], node.places()["api"]
    damage_value(path, values["value/001"])
    check(ask(api, "get", key="value/001").get("error") == "E_CORRUPT", "the damage is not reported")
    check(configure(api, {"retention.min_records": 1})["verb"] == "put_done", "the retention is set")
    wait_for("the event", lambda: "event=value_damaged" in log_of(node))
    check("value/001" in log_of(node) and os.path.exists(path), "the key is not named, or the segment is deleted")
    put_values(node, values, [1])
    wait_for("the deletion of the segment", lambda: not os.path.exists(path))
    check_values(node, values)


def test_the_ballast_has_room_to_trim_large_values_on_a_full_disk(sandbox):
    node, values = wait_level(node_on_small_disk(sandbox, "700m", {})), {}
    put_values(node, values, range(SEGMENT_VALUES + 2))
    wait_for("a sealed file", lambda: sealed_files(node) and has_written(node))
    Filler(node.data).fill_what_is_free()
    wait_for("readiness to show it", lambda: not is_ready(node))
    wait_for("the release of the ballast", lambda: "event=ballast_released" in log_of(node))
    trim_first_segment(node, [node])
    check_values(node, values)
