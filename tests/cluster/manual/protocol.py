"""The examples of docs/internals/protocol.md, as printed, also with deletions and a trimmed log."""
import io
import re
import subprocess
import sys

from kit.changes import write
from kit.commands import CHANGEAGENT
from kit.files import read_text
from kit.harness import PATIENCE_S, ROOT, Failed, ask, check, wait_for, wait_leader
from kit.retention import trim_with_noise


def example(section, node):
    """The Python code of a section, with the endpoint of the node."""
    code = re.search(r"^## %d\. .*?^```python\n(.*?)^```" % section, read_text(ROOT, "docs/internals/protocol.md"),
                     re.S | re.M).group(1)
    return code.replace("tcp://127.0.0.1:7600", node.places()["api"])


def greet(node, count, **fields):
    last = write(node, *[dict({"tags": ["greetings"], "data": "x"}, **fields)] * count)
    return list(range(last - count + 1, last + 1))


def test_the_update_and_the_dump_reader_on_the_protocol_page(sandbox):
    node = wait_leader(sandbox.cluster(1).nodes)
    names, api = {}, node.places()["api"]
    sys.argv = ["writer.py", api, "unused"]
    writer = read_text(ROOT, "client/zeromq/writer.py").split("body = ")[0]
    exec(writer + example(4, node) + example(10, node), names)

    def count_up():
        done = names["update"]("counter", lambda old: b"%d" % (int(old or 0) + 1))
        check(done["verb"] == "put_done", "%r" % done)
        return ask(api, "get", id=done["id"])["change"]
    wait_for("conditions to be supported", lambda: names["update"]("other", lambda old: b"")["verb"] == "put_done")
    trim_with_noise(node, write(node, {"key": "counter", "tags": ["counters"], "data": "41"}))
    row = count_up()
    check((row["data"], row.get("tags")) == (b"42", ["counters"]), "the followers of its tag miss %r" % row)
    deletion = write(node, {"key": "counter", "delete": True})
    check(count_up()["data"] == b"1", "a deleted key has a value")
    check(names["update"]("k" * 2000, lambda old: b"")["verb"] == "failed", "a key that is too long")

    last = greet(node, 1000)[-1]
    data = subprocess.check_output([CHANGEAGENT, "dump", "--format", "binary", "--since",
                                    str(deletion - 1), "--endpoints", api], timeout=PATIENCE_S)
    rows = list(names["changes"](io.BytesIO(data)))
    check([row["id"] for row in rows] == list(range(deletion, last + 1)) and rows[0]["delete"], "%r" % rows[:2])
    for size in len(data) - 1, len(data) - 24, len(data) - 30:
        try:
            list(names["changes"](io.BytesIO(data[:size])))
        except EOFError:
            continue
        raise Failed("a dump that lacks %d bytes passes as complete" % (len(data) - size))
