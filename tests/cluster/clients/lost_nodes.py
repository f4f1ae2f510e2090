"""Every kind of reader, at a node that is removed, cut off, or replaced by another cluster.

Each reader runs twice. With a spare endpoint it must move on, and without one it must say what is wrong."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import sys

from kit.changes import write
from kit.checkpoints import CHECKPOINTER, Maker
from kit.commands import CHANGEAGENT, endpoints_of, execute, output_of
from kit.files import directory_in, read_text, text_of, write_file
from kit.gateway import Gateway
from kit.harness import ROOT, TESTS, Failed, check, status, wait_for, wait_leader
from kit.manual import blocks
from kit.members import id_of, member
from kit.node_library import NODE_LIBRARY, need_library
from kit.nodes import wait_caught_up, wait_level
from kit.python_library import LIBRARY

PYTHON = """
import changeagent, json, sys, time
kind, client = sys.argv[1], changeagent.Client(*sys.argv[2].split(","), timeout=4)
if kind == "mirror":
    mirror = client.mirror("k/")
    mirror.on_change(print, initial=True)
    while True:
        time.sleep(1)
        print(mirror.error or "", end="")
for event in client.watch("k/") if kind == "watch" else client.follow(**json.loads(kind)):
    print("stale" if getattr(event, "stale", False) else getattr(event, "key", ""))
"""
NODE = os.path.join(TESTS, "clients", "lost_nodes.mjs")
KINDS = {"tag": json.dumps({"tags": ["app"]}), "prefix": json.dumps({"prefix": "k/"}), "watch": "watch",
         "state": json.dumps({"tags": ["app"], "checkpoint": True}), "mirror": "mirror"}


def command(line):
    return lambda reader: [CHANGEAGENT, *line.split(), "-e", reader.endpoints]


def library(*argv):
    return lambda reader: [*argv, reader.endpoints]


def gateway(*argv, path=""):
    def start(reader):
        return [*argv, Gateway(reader.sandbox, reader.nodes, name=reader.name + "/log").url + path]
    return start


def checkpointer(reader):
    scope = "of%d" % len(reader.nodes)
    return [CHECKPOINTER, "--config", Maker(reader.sandbox, reader.nodes, reader.name, reader.dir, scope=scope).config]


def example(program, name):
    def prepare(reader):
        text = read_text(ROOT, "docs/examples", name)
        listed = ("%s" if program == "node" else "*%s") % json.dumps(reader.endpoints.split(","))
        text = text.replace('"tcp://10.0.0.1:7600"', listed)
        return [program, write_file(os.path.join(reader.dir, name), text)]
    return prepare


def subscriber_py(reader):
    return [sys.executable, ROOT + "/client/zeromq/subscriber.py", reader.endpoints, "app", "0"]


def subscriber_c(reader):
    msgpack = "msgpack" if execute("pkg-config", "--exists", "msgpack").returncode == 0 else "msgpack-c"
    flags = shlex.split(output_of("pkg-config", "--cflags", "--libs", "libczmq", msgpack))
    execute("cc", ROOT + "/client/zeromq/subscriber.c", "-o", reader.dir + ".bin", *flags, code=0)
    return [reader.dir + ".bin", reader.endpoints, "app", "0"]


def long_poll(reader):
    writer = read_text(ROOT, "client/zeromq/writer.py")
    start = writer[:writer.index("\n", writer.index("\nrequests = ") + 1) + 1]
    return [sys.executable, "-c", start + blocks("docs/zeromq.md", "python")[0], reader.endpoints, "app", "0"]


CURL = ("curl", "-sSN", "-H", "Accept: text/event-stream")
READERS = {
    "c-tag": command("follow --tag app --since 0"),
    "c-prefix": command("follow --prefix k/ --since 0"),
    "c-state": command("follow --tag app --checkpoint"),
    "c-watch": command("watch k/"),
    "sync": command("sync k/ live"),
    "archive": command("archive copy --follow --timeout 4s"),
    **{"python-" + name: library(sys.executable, "-uc", PYTHON, kind) for name, kind in KINDS.items()},
    **{"node-" + name: library("node", NODE, kind) for name, kind in KINDS.items()},
    "gateway-changes": gateway(*CURL, path="/changes?tag=app&oldest=true"),
    "gateway-watch": gateway(*CURL, path="/watch?prefix=k/"),
    "checkpointer": checkpointer,
    "browser": gateway("node", NODE, "browser"),
    "lamps.py": example(sys.executable, "lamps.py"),
    "lamps.mjs": example("node", "lamps.mjs"),
}
WITH_ONE_ENDPOINT = {"subscriber.py": subscriber_py, "subscriber.c": subscriber_c, "long-poll": long_poll}
BACKUP = command("node backup copy --timeout 4s")
NO_LEADER = r"E_NO_LEADER|E_NO_QUORUM|no (node has a )?leader|(no|lost) contact|stale"


class Reader:
    """A program in a directory of its own, which also has its output."""

    def __init__(self, sandbox, name, argv_of, nodes):
        self.sandbox, self.nodes, self.endpoints = sandbox, nodes, endpoints_of(nodes)
        self.name = "%s-%d" % (name, len(nodes))
        self.dir = directory_in(sandbox, self.name)
        self.output, self.skipped = os.path.join(self.dir, "output"), 0
        self.process = sandbox.run(argv_of(self), cwd=self.dir, stdout=self.output, stderr=self.output,
                                   env=dict(os.environ, PYTHONPATH=LIBRARY, PYTHONDONTWRITEBYTECODE="1",
                                            CHANGEAGENT_NODE=NODE_LIBRARY))

    def said(self):
        return text_of(self.output)[self.skipped:] + text_of(self.dir + "/log.txt")  # that of its gateway

    def has(self, word):
        with contextlib.suppress(FileNotFoundError):
            return any(word.encode() in path.read_bytes() for path in pathlib.Path(self.dir).rglob("*")
                       if path.is_file())


def expect(what, readers, is_done):
    """Reports all readers that fail."""
    left = list(readers)

    def are_done():
        left[:] = [reader for reader in left if not is_done(reader)]
        return not left
    with contextlib.suppress(Failed):
        wait_for(what, are_done, every=0.3)
    check(not left, "these did not %s:%s" % (what, "".join("\n%s: %r" % (r.name, r.said()[-300:]) for r in left)))


def publish(node, word):
    write(node, {"key": "k/" + word, "data": word, "tags": ["app", "lamps", "of1", "of2"]})


def lose_node(sandbox, cluster, lose, complaint):
    """Calls lose(node, others). Returns the readers that have only that node."""
    need_library()
    os.symlink(ROOT, os.path.join(directory_in(sandbox, "node_modules"), "changeagent"))
    leader = wait_leader(cluster.nodes)
    node, spare = (each for each in cluster.nodes if each is not leader)
    wait_level(leader)
    spare.stop()  # so that all readers begin at the node
    publish(leader, "apple")
    alone = [Reader(sandbox, *row, [node]) for row in (READERS | WITH_ONE_ENDPOINT).items()]
    moving = [Reader(sandbox, *row, [node, spare]) for row in READERS.items()]
    expect("start", alone + moving, lambda reader: reader.has("apple"))
    spare.start()
    wait_caught_up(cluster.nodes)
    for reader in alone:
        reader.skipped = len(text_of(reader.output))
    cluster_id = status(node)["cluster"]
    lose(node, [leader, spare])
    publish(wait_leader([leader, spare]), "banana")
    if status(node)["cluster"] == cluster_id:  # a new process cannot know that there was another cluster
        alone.append(Reader(sandbox, "backup", BACKUP, [node]))
        moving.append(Reader(sandbox, "backup", BACKUP, [node, spare]))

    def has_noticed(reader):
        if reader in alone:
            return re.search(complaint, reader.said())
        # Each thread of a gateway connects when it is first needed, and stays with the cluster that replies first.
        # A SUB socket may reconnect before the hello, and a follower must end if its stream shows another history.
        may_end = not re.match(r"(c|python|node)-(prefix|watch|mirror)|sync", reader.name)
        return reader.has("banana") or (may_end and re.search("E_HISTORY|log was replaced", reader.said()))
    expect("move on, or say what is wrong", alone + moving, has_noticed)
    return alone


def test_all_readers_notice_a_removed_node(sandbox):
    def remove(node, others):
        member(others, "remove", id_of(node))
        wait_for("the removal", lambda: status(node)["role"] == "removed")
    lose_node(sandbox, sandbox.cluster(), remove, "was removed|" + NO_LEADER)


def test_all_readers_notice_a_node_that_is_cut_off(sandbox):
    cluster, network = sandbox.cluster_apart()

    def cut_off(node, others):
        network.part([node.name], [other.name for other in others])
        wait_for("the loss of the leader", lambda: not status(node)["leader"])
    lose_node(sandbox, cluster, cut_off, NO_LEADER)


def test_all_readers_notice_a_node_that_is_replaced_by_another_cluster(sandbox):
    cluster, dump = sandbox.cluster(), os.path.join(sandbox.dir, "dump")

    def replace(node, _):
        execute(CHANGEAGENT, "dump", "--file", dump, "-e", endpoints_of([node]), code=0)
        node.kill()
        shutil.rmtree(node.data)
        cluster.write_config(node, ["%s %s" % (node.places()["peer"], node.show_key()[1])])
        node.start()
        execute(CHANGEAGENT, "load", dump, "-e", endpoints_of([wait_leader([node])]), code=0)
    alone = lose_node(sandbox, cluster, replace, "E_HISTORY|another cluster|log was replaced")
    followers = [reader for reader in alone if re.search("-(tag|prefix|state)-", reader.name)]
    expect("end", followers, lambda reader: reader.process.poll() and "E_HISTORY" in reader.said())
