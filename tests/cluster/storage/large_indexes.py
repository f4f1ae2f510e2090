"""A node serves reads while it writes an .index file with very many tags."""
import glob
import os

import msgpack
from kit.changes import write
from kit.disks import sealed_files
from kit.harness import alone_when_long, ask, ask_until, check, has_long_form, log_of, put_map, wait_for, wait_leader
from kit.keys import expect
from kit.nodes import one_node
from kit.stalls import Disturbed, repeated_if_disturbed


def drafts(node):
    return glob.glob(os.path.join(node.data, "log", "*.index.tmp"))


def write_slow_put(node, changes):
    """A put with 65,536 tags can take longer than the node waits for it, so it is repeated, as a client would."""
    api, txid, body = node.places()["api"], os.urandom(16), {"changes": changes}
    reply = put_map(api, body, txid=txid)
    if reply.get("error") == "E_OPEN":
        reply = ask_until(api, "put", "put_done", txid=txid, born=reply["born"], attempt=2, body=msgpack.packb(body))
    check(reply["verb"] == "put_done", "the put failed: %r" % reply)


def check_reads_during_draft(node, event):
    """A stalled test can miss the draft. A node whose reads wait for the index fails every attempt."""
    wait_for("the draft of an index", lambda: drafts(node) or event in log_of(node), every=0.005)
    expect(node, "get", key="small")
    if not drafts(node):
        raise Disturbed("no read was answered while the index was written")
    wait_for(event, lambda: event in log_of(node), every=0.1)


@has_long_form
@repeated_if_disturbed
@alone_when_long
def test_reads_continue_while_an_index_is_written_and_rebuilt(sandbox):
    node = one_node(sandbox)
    write(node, {"key": "small", "data": "x"})
    for put in range(sandbox.times(6, 20)):
        write_slow_put(node, [{"data": "", "tags": ["%d/%d/%d" % (tag, change, put) for tag in range(64)]}
                              for change in range(1024)])
    for _ in range(17):
        write(node, *[{"data": bytes(1000000)}] * 4)
        if drafts(node):
            break
    check_reads_during_draft(node, "segment_sealed")

    index = sealed_files(node)[0] + ".index"
    node.stop()
    with open(index, "r+b") as file:
        quarter = os.path.getsize(index) // 4
        file.seek(2 * quarter)
        file.write(bytes(quarter))
    node.start()
    wait_leader([node])
    for tag in range(64):  # a read that meets the corruption starts the scrub
        if "error" in ask(node.places()["api"], "list", tags=["%d/7/0" % tag]):
            break
    check_reads_during_draft(node, "index_repaired")
    check(len(expect(node, "list", tags=["5/7/0"])["changes"]) == 1, "the rebuilt index lacks a tag")
