"""Which checkpoint a follower starts from, in all three libraries."""
import json
import os
import subprocess

from kit.checkpoints import Maker
from kit.commands import CHANGEAGENT
from kit.credentials import Node
from kit.files import directory_in
from kit.harness import PATIENCE_S, check
from kit.node_library import run_short_program
from kit.python_library import changeagent

CASES = (  # what the client may read, its tags, and the scope; None: it reads the log
    ("acme/*", "acme/prices", "acme/*"),
    ("acme/*", "acme/a acme/prices", "acme/*"),
    ("acme/*", "", "acme/*"),
    ("acme/*", "acme/a", "acme/a"),
    ("acme/* globex/*", "", None),
    ("*", "acme/eu/*", "acme/*"),
    ("*", "acme/a acme2/a", "*"),
    ("*", "", "*"),
)


def resets(sandbox, api, tags):
    """Returns the id to which each library is reset."""
    follow = sandbox.run([CHANGEAGENT, "follow", "--checkpoint", "-o", "ndjson", "-e", api,
                          *("--tag=" + tag for tag in tags)], stdout=subprocess.PIPE)
    with changeagent.Client(api) as client, client.follow(tags=tags, checkpoint=True) as follower:
        return [json.loads(follow.stdout.readline())["reset"], follower.next(PATIENCE_S).id,
                int(*run_short_program("reset", api, *tags))]


def test_a_follower_starts_from_the_narrowest_scope_that_covers_it(sandbox):
    node, ids = Node(sandbox), {None: 0}
    for scope in "acme/*", "acme/a", "*":
        ids[scope] = node.operator.put(key="acme/k", tags=["acme/a"])["id"]
        Maker(sandbox, [], "maker%d" % len(ids), directory_in(sandbox, "store"), endpoints=[node.api], scope=scope,
              credentials=node.authority.file("operator")).must("checkpoint_listed")
    for number, (read, tags, scope) in enumerate(CASES):
        os.environ["CHANGEAGENT_CREDENTIALS"] = node.authority.client("c%d" % number, read=read.split())
        found = resets(sandbox, node.api, tags.split())
        check(found == [ids[scope]] * 3, "%r as a reader of %r: %s, with checkpoints %s" % (tags, read, found, ids))
