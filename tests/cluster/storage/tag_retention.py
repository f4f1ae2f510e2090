"""Tags that are no longer used: they leave memory, and with retention.tags_s also state.db."""
import msgpack
import zmq
from kit.harness import PATIENCE_MS, check, wait_for, wait_leader
from kit.keys import expect, request, set_settings, trim, try_put
from kit.nodes import count_rows, one_node, storage_counter, wait_level


def write(node, *tags):
    return try_put(node, {"changes": [{"tags": tags}]})["id"]


def head_of(node, tag):
    return try_put(node, {"expect": [{"tag": tag, "id": 1 << 40}], "changes": [{}]}).get("current", 0)


def write_new_tags(node, puts):
    for put in range(puts):
        changes = [{"tags": ["%0200d/%d/%d" % (put, change, tag) for tag in range(50)]} for change in range(100)]
        check("id" in try_put(node, {"changes": changes}), "the put failed")


def previous_ids(node, tag):
    """Returns `prev` of the first progress message for a tag, and of the event for a new change with it."""
    with zmq.Context.instance().socket(zmq.SUB) as stream:
        stream.linger, stream.rcvtimeo = 0, PATIENCE_MS
        stream.connect(node.places()["stream"])
        stream.subscribe(b"t%s\0" % tag.encode())
        progress = event = msgpack.unpackb(stream.recv_multipart()[-1])
        write(node, tag)
        while event["verb"] != "event":
            event = msgpack.unpackb(stream.recv_multipart()[-1])
    return [progress.get("prev", 0), event.get("prev", 0)]


def test_cold_tags_leave_memory_and_keep_their_answers(sandbox):
    node = one_node(sandbox)
    cold = write(node, "cold")
    write_new_tags(node, 30)
    for _ in range(2):  # the index of an unsealed segment is in memory
        for _ in range(9):
            try_put(node, {"changes": [{"data": bytes(1000000)}] * 4})
    write(node)
    trim(node)
    wait_for("the segment to be deleted", lambda: expect(node, "status")["processes"]["storage"]["segments_cut"])
    node.restart()
    check(head_of(node, "cold") == cold, "the condition does not find the tag")
    check(request(node, "list", tags=["cold"], since=cold)["verb"] == "list_is", "its reader cannot continue")
    check(previous_ids(node, "cold") == [cold, cold], "the stream does not name its last change")
    memory = storage_counter(node, "status", "RssAnon") << 10
    check(memory < 30e6, "storage uses %d bytes, which is more than the names of the tags" % memory)


def test_forgotten_tags_lose_their_rows_and_no_reader_skips_a_change(sandbox):
    nodes = sandbox.cluster(3).nodes
    leader = wait_level(wait_leader(nodes))
    position = write(leader, "other")
    write(leader, "again", *[node.name for node in nodes])
    write_new_tags(leader, 1)
    kept = write(leader, "kept")
    trim(leader)
    set_settings(leader, tags_s=3600)
    check(head_of(leader, "other") == position, "a tag is forgotten early")
    set_settings(leader, tags_s=1)
    wait_for("the tag to be forgotten", lambda: head_of(leader, "other") == 0, every=0.1)
    wait_for("the rows to go", lambda: all(count_rows(node, "tags", "trimmed_tags") == 1 for node in nodes))
    write(leader, "again")
    leader.restart()
    for node in nodes:
        check(head_of(node, "kept") == kept, "a tag with a change in the log is forgotten")
        for tags in [node.name], ["again"], ["%0200d/*" % 0]:
            for since in 0, position:
                check(request(node, "list", tags=tags, since=since).get("error") == "E_TRUNCATED", "%r" % tags)
            check(not request(node, "list", tags=tags, last=True).get("at_start"), "%r: nothing earlier" % tags)
            expect(node, "list", tags=tags, since=kept - 1)
        check(previous_ids(node, node.name) == [kept - 1] * 2, "the stream hides a forgotten change")
