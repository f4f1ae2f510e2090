"""The examples of docs/internals/protocol.md, as printed, also with deletions, bursts and a trimmed log."""
import contextlib
import io
import os
import re
import signal
import subprocess
import sys

from kit.changes import write
from kit.commands import CHANGEAGENT
from kit.files import read_text
from kit.harness import ROOT, Failed, ask, check, wait_for, wait_leader
from kit.nodes import restart_node
from kit.retention import trim_with_noise


def example(section, node):
    """The Python code of a section, with the endpoint of the node."""
    code = re.search(r"^## %d\. .*?^```python\n(.*?)^```" % section, read_text(ROOT, "docs/internals/protocol.md"),
                     re.S | re.M).group(1)
    return code.replace("tcp://127.0.0.1:7600", node.places()["api"])


class Follower:
    """The program of section 9."""

    def __init__(self, sandbox, node):
        self.path = os.path.join(sandbox.dir, "printed")
        with open(self.path, "w") as out:
            self.process = sandbox.run([sys.executable, "-u", "-c", example(9, node)], stdout=out, stderr=out)

    def lines(self):
        return read_text(self.path).split("\n")[:-1]

    def expect(self, ids):
        """Waits until it has printed exactly these changes, after the line with the id of its own put."""
        def has_last():
            lines = self.lines()
            check(self.process.poll() is None, "it has ended: %s" % lines[-5:])
            return len(lines) > 1 and lines[-1].startswith("%d " % ids[-1])
        wait_for("change %d" % ids[-1], 20, has_last, every=0.05)
        check([int(line.split()[0]) for line in self.lines()[1:]] == ids, "changes are missing or repeated")


@contextlib.contextmanager
def away(follower, node):
    """The follower is stopped and not connected, so the stream does not bring it what is written meanwhile."""
    follower.process.send_signal(signal.SIGSTOP)
    restart_node(node)
    yield
    follower.process.send_signal(signal.SIGCONT)


def greet(node, count, **fields):
    last = write(node, *[dict({"tags": ["greetings"], "data": "x"}, **fields)] * count)
    return list(range(last - count + 1, last + 1))


def test_the_follower_on_the_protocol_page_misses_nothing_silently(sandbox):
    node = wait_leader(sandbox.cluster(1).nodes)
    follower, ids = Follower(sandbox, node), [1]
    follower.expect(ids)
    ids += greet(node, 1, key="k", data="") + greet(node, 1, key="k", data="", delete=True)
    follower.expect(ids)
    check(follower.lines()[-1].endswith("deleted k") and "deleted" not in follower.lines()[-2], "%s" % follower.lines())
    with away(follower, node):
        for _ in range(sandbox.times(1, 20)):
            ids += greet(node, 1000)
    follower.expect(ids)
    trim_with_noise(node, ids[-1])  # of other changes only
    ids += greet(node, 1000)
    follower.expect(ids)

    with away(follower, node):
        trim_with_noise(node, greet(node, 1)[0])
    check(follower.process.wait(timeout=20) == 1 and follower.lines()[-1].startswith("E_TRUNCATED"),
          "%s" % follower.lines()[-3:])


def test_the_update_and_the_dump_reader_on_the_protocol_page(sandbox):
    node = wait_leader(sandbox.cluster(1).nodes)
    names, api = {}, node.places()["api"]
    exec(example(9, node).split("\ndef put(")[0] + example(4, node) + example(10, node), names)

    def count_up():
        done = names["update"]("counter", lambda old: b"%d" % (int(old or 0) + 1))
        check(done["verb"] == "put_done", "%r" % done)
        return ask(api, "get", 10, id=done["id"])["change"]
    wait_for("conditions to be supported", 20, lambda: names["update"]("other", lambda old: b"")["verb"] == "put_done")
    trim_with_noise(node, write(node, {"key": "counter", "tags": ["counters"], "data": "41"}))
    row = count_up()
    check((row["data"], row.get("tags")) == (b"42", ["counters"]), "the followers of its tag miss %r" % row)
    deletion = write(node, {"key": "counter", "delete": True})
    check(count_up()["data"] == b"1", "a deleted key has a value")
    check(names["update"]("k" * 2000, lambda old: b"")["verb"] == "failed", "a key that is too long")

    last = greet(node, 1000)[-1]
    data = subprocess.check_output([CHANGEAGENT, "dump", "--format", "binary", "--since",
                                    str(deletion - 1), "--endpoints", api], timeout=40)
    rows = list(names["changes"](io.BytesIO(data)))
    check([row["id"] for row in rows] == list(range(deletion, last + 1)) and rows[0]["delete"], "%r" % rows[:2])
    for size in len(data) - 1, len(data) - 24, len(data) - 30:
        try:
            list(names["changes"](io.BytesIO(data[:size])))
        except EOFError:
            continue
        raise Failed("a dump that lacks %d bytes passes as complete" % (len(data) - size))
