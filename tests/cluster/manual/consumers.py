"""The examples of README.md, docs/consumers.md and docs/checkpoints.md, with deletions, bursts and trims."""
import hashlib
import json
import os
import re
import signal
import sqlite3
import sys

from kit.checkpoints import Maker, listed
from kit.commands import execute
from kit.consumers import places, wait_position
from kit.files import directory_in, text_of, write_file
from kit.harness import PATIENCE_S, ROOT, check, put_map, tool, wait_for
from kit.manual import blocks, compile_example
from kit.nodes import one_node
from kit.retention import trim_past


def environment(node):
    return dict(os.environ, PATH=tool.BIN + ":" + os.environ["PATH"], CHANGEAGENT_ENDPOINTS=node.places()["api"])


def shell(sandbox, node, script):
    return execute("bash", "-ec", script, cwd=sandbox.dir, env=environment(node))


class Lamps:
    """Writes keys, and knows what a consumer must end up with."""

    def __init__(self, node, tag):
        self.node, self.tag, self.state, self.last = node, tag, {}, 0

    def burst(self, count):
        """Values, empty values and deletions, for 17 keys."""
        for first in range(self.last, self.last + count, 10):
            changes = []
            for number in range(first, first + 10):
                key = "lamp/%d" % (number % 17)
                value = None if number % 7 == 0 else "" if number % 5 == 0 else "value %d" % number
                content = {"delete": True} if value is None else {"data": value}
                changes.append({"key": key, "tags": [self.tag], **content})
                self.state[key] = value
            done = put_map(self.node.places()["api"], {"changes": changes})
        self.last = done["last_id"]
        self.state = {key: value for key, value in self.state.items() if value is not None}


def test_the_command_on_the_consumers_page_keeps_a_directory(sandbox):
    node = one_node(sandbox)
    follow, administer, _ = blocks("docs/consumers.md", "sh")
    lamps = Lamps(node, "lamps")
    lamps.burst(60)
    follower = sandbox.run(["bash", "-ec", follow.replace("changeagent follow", "exec changeagent follow")],
                           cwd=sandbox.dir, env=environment(node))
    wait_position(node, "porch", lamps.last)
    follower.terminate()
    check(follower.wait(timeout=PATIENCE_S) == 0, "exit code %d" % follower.returncode)
    directory = os.path.join(sandbox.dir, "lamps")
    files = {name: text_of(os.path.join(directory, name)) for name in os.listdir(directory)}
    check(files == {hashlib.sha256(key.encode()).hexdigest()[:16]: value for key, value in lamps.state.items()},
          "%r" % files)
    done = shell(sandbox, node, administer)
    check(done.returncode == 0, done.stderr)
    trim_past(node, 1)
    done = shell(sandbox, node, follow)
    check(done.returncode == 7 and "consumer set porch" in done.stderr, done.stderr)
    advice = "changeagent " + done.stderr.split(": changeagent ")[-1]
    done = shell(sandbox, node, advice + follow.replace("--consumer porch", "--consumer porch --count 1"))
    check(done.returncode == 0, done.stderr)


def test_one_of_the_two_replicas_on_the_consumers_page_ships(sandbox):
    node, out = one_node(sandbox), os.path.join(sandbox.dir, "out")
    write_file(os.path.join(sandbox.dir, "ship"), "#!/bin/sh\necho shipped $CHANGEAGENT_ID\n")
    os.chmod(os.path.join(sandbox.dir, "ship"), 0o755)
    sandbox.run(["bash", "-ec", blocks("docs/consumers.md", "sh")[2] + "trap 'kill $(jobs -p)' TERM; wait"],
                cwd=sandbox.dir, env=environment(node), stdout=out, stderr=out)
    try:
        wait_for("a standby", lambda: "standing by" in text_of(out))
        Lamps(node, "orders").burst(10)
        wait_position(node, "shipping", 10)
        check(re.findall(r"shipped (\d+)", text_of(out)) == [str(id) for id in range(1, 11)], text_of(out))
    finally:
        sandbox.processes[-1].terminate()
        sandbox.processes[-1].wait(PATIENCE_S)


def test_the_commands_of_the_readme_work_after_deletions_and_a_trim(sandbox):
    node = one_node(sandbox)
    quick_start, = (block for block in blocks("README.md", "sh") if "changeagent put" in block)
    lines = [line for line in quick_start.splitlines() if line.startswith("changeagent ")]
    check(len(lines) >= 6, "the quick start has moved")
    Lamps(node, "config").burst(100)
    trim_past(node, 1)
    for line in lines:
        done = shell(sandbox, node, line)
        is_from_the_start = " list " in line or " follow " in line
        check(done.returncode == (7 if is_from_the_start else 0), "%s: %r" % (line, done))
        if is_from_the_start:  # the error says where to start
            first = int(re.search(r"still in the log is (\d+)", done.stderr).group(1))
            command = line.split("#")[0]
            done = shell(sandbox, node, "%s --since %d -o ndjson" % (command, first - 1))
            check(json.loads(done.stdout.splitlines()[0])["id"] == first, "%s: %r" % (line, done))


# The example of client/checkpoint.h, for the tag of the page.
C_PROGRAM = r"""
#include <client/checkpoint.h>
#include <stdio.h>
static void clear(void *db, const char *cursor) { puts("clear"); }
static void store(void *db, const struct ca_row *row, const char *cursor)
{
    printf("%s\t%.*s\t%.*s\n", row->removes ? "delete" : "put", (int)row->key.size, (const char *)row->key.data,
           (int)row->data.size, (const char *)row->data.data);
    fflush(stdout);
}
int main(int argc, const char **argv)
{
    const char *saved = "";
    const struct ca_row *row;
    struct ca_follow *follow;
    struct ca *ca;
    void *db = NULL;
    if (ca_open(argv + 1, 1, NULL, &ca) != CA_OK)
        return 1;
    struct ca_follow_options options = {.cursor = saved, .tags = (const char *[]){"acme/*"}, .tag_count = 1};
    enum ca_code code = ca_follow_state(ca, &options, &follow);
    while (code == CA_OK || code == CA_AGAIN || code == CA_RESET) {
        code = ca_follow_next(follow, 1000, &row);
        if (code == CA_RESET)
            clear(db, ca_follow_cursor(follow));
        if (code == CA_OK)
            store(db, row, ca_follow_cursor(follow));
    }
    return code;
}
"""


def build_c_example(sandbox):
    return compile_example(C_PROGRAM, os.path.join(sandbox.dir, "example"))


def state_of_c_example(path):
    state = {}
    for line in text_of(path).split("\n")[:-1]:
        what, key, value = (line.split("\t") + ["", ""])[:3]
        state = {} if what == "clear" else state
        state.pop(key, None)
        if what == "put":
            state[key] = value
    return state


def test_the_examples_on_the_checkpoints_page_outlive_a_trim(sandbox):
    node = one_node(sandbox)
    lamps = Lamps(node, "acme/lamps")
    maker = Maker(sandbox, [node], "m1", directory_in(sandbox, "store"), scope=["*", "acme/*"])
    lamps.burst(50)
    maker.must()
    printed = [os.path.join(sandbox.dir, name) for name in ("python.out", "c.out")]
    python = blocks("docs/internals/checkpoint-client.md", "python")[0]
    python = python.replace('len(state), "keys at", cursor', "sorted(state.items())")
    programs = []
    for argv, path in zip(([sys.executable, "-c", python], [build_c_example(sandbox)]), printed):
        with open(path, "w") as out:
            programs.append(sandbox.run(argv + [node.places()["api"]], stdout=out, stderr=out))

    def have_state():
        check(all(program.poll() is None for program in programs), "%r" % [text_of(path)[-500:] for path in printed])
        expected = repr(sorted((key, value.encode()) for key, value in lamps.state.items()))
        return text_of(printed[0]).endswith(expected + "\n") and state_of_c_example(printed[1]) == lamps.state

    def has_made_checkpoints():
        maker.must()  # makes none within every_s of the last
        return all(listed(node, scope)[0]["id"] == lamps.last for scope in ("*", "acme/*"))
    lamps.burst(300)
    wait_for("the state after a burst", have_state, every=0.05)

    for program in programs:
        program.send_signal(signal.SIGSTOP)
    position = lamps.last + 10  # a long poll that was waiting still brings one put
    for _ in range(2):  # the log is kept from the older checkpoint on
        lamps.burst(200)
        wait_for("a checkpoint of each scope", has_made_checkpoints, every=0.1)
    trim_past(node, position)
    for program in programs:
        program.send_signal(signal.SIGCONT)
    wait_for("the state after a trim", have_state, every=0.05)

    page = blocks("docs/checkpoints.md", "sh")[0]
    for command in re.findall(r"^changeagent .*", page, re.M):
        done = shell(sandbox, node, command)
        check(done.returncode == 0, "%s: %s" % (command, done.stderr))
    query = re.search(r'^sqlite3 s.sqlite "(.*)"', page, re.M).group(1)
    rows = dict(sqlite3.connect(os.path.join(sandbox.dir, "s.sqlite")).execute(query))
    check(rows == lamps.state, "%r" % rows)


def test_a_batch_that_fails_is_delivered_again(sandbox):
    node, database = one_node(sandbox), sqlite3.connect(os.path.join(sandbox.dir, "orders.db"), timeout=PATIENCE_S)
    command = [sys.executable, "-B", "-c", *blocks("docs/consumers.md", "python")]
    options = {"cwd": sandbox.dir, "env": dict(environment(node), PYTHONPATH=os.path.join(ROOT, "client", "python"))}
    database.execute("CREATE TABLE orders (id INTEGER PRIMARY KEY CHECK (id != 10), data)")
    put_map(node.places()["api"], {"changes": [{"tags": ["orders"], "data": "x"}] * 10})
    check("IntegrityError" in execute(*command, **options).stderr, "the insert has not failed")
    check(places(node)["warehouse"][0] == 0, repr(places(node)))
    database.execute("DROP TABLE orders")
    sandbox.run(command, **options)
    wait_position(node, "warehouse", 10)
    check(database.execute("SELECT count(*) FROM orders").fetchone() == (10,), "a change is lost")


def test_a_kill_inside_a_batch_loses_nothing(sandbox):
    node, database = one_node(sandbox), sqlite3.connect(os.path.join(sandbox.dir, "orders.db"), timeout=PATIENCE_S)
    program, = blocks("docs/consumers.md", "python")
    options = {"cwd": sandbox.dir, "env": dict(environment(node), PYTHONPATH=os.path.join(ROOT, "client", "python"))}
    killer = """import os, sqlite3
def connect(path, connect=sqlite3.connect):
    database = connect(path)
    database.set_trace_callback(lambda statement: "(700," in statement and os.kill(os.getpid(), 9))
    return database
sqlite3.connect = connect
"""
    put_map(node.places()["api"], {"changes": [{"tags": ["orders"], "data": "x"}] * 900})
    execute(sys.executable, "-B", "-c", killer + program, code=-signal.SIGKILL, **options)
    check(database.execute("SELECT count(*) FROM orders").fetchall() == [(500,)], "it was not killed in a batch")
    sandbox.run([sys.executable, "-B", "-c", program], **options)
    wait_position(node, "warehouse", 900)
    check(database.execute("SELECT count(*) FROM orders").fetchall() == [(900,)], "a change is lost")
