"""A follower without a checkpoint reads the current values of its tags while they change."""
import json
import subprocess
import threading

from kit.changes import write
from kit.commands import CHANGEAGENT
from kit.harness import PATIENCE_S, Sandbox, check
from kit.nodes import cluster_and_leader
from kit.retention import cut_log, wait_first_id

KEY_COUNT, VALUE = 16, "x" * (256 << 10)  # several pages, and each row is larger than a pipe


def test_the_copy_is_exact_at_its_first_cursor(sandbox: Sandbox) -> None:
    _, node = cluster_and_leader(sandbox, 1)
    wanted = {key: write(node, {"key": key, "tags": ["red"], "data": VALUE})
              for key in ("k%d" % number for number in range(KEY_COUNT))}
    last_id = write(node, {"tags": ["blue"]})
    cut_log(node, 1)
    wait_first_id([node], lambda first_id: first_id == last_id, "a trim")
    cut_log(node, 0)  # another trim would cause another reset
    follower = sandbox.run([CHANGEAGENT, "follow", "--checkpoint", "--tag", "red", "-o", "ndjson",
                            "-e", node.places()["api"]], stdout=subprocess.PIPE)
    watchdog = threading.Timer(PATIENCE_S, follower.kill)
    watchdog.daemon = True
    watchdog.start()
    lines, copy = map(json.loads, follower.stdout), {}
    check(next(lines, None) == {"reset": 0}, "the follower has not begun with a reset")
    for line in lines:
        if line.get("delete"):
            del copy[line["key"]]
        elif "key" in line:
            copy[line["key"]] = line["id"]
        if line.get("id") == 1:  # the follower has its first page, and waits for the pipe
            write(node, {"key": "k0", "tags": ["red"], "delete": True})
            del wanted["k0"]
            key = "k%d" % (KEY_COUNT - 1)
            wanted[key] = write(node, {"key": key, "tags": ["red"], "data": "new"})
        if line.get("cursor"):
            break
    watchdog.cancel()
    check(copy == wanted, "the copy at the first cursor is %r instead of %r" % (copy, wanted))
