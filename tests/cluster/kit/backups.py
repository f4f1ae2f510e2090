"""Makes backups, and starts nodes from them."""
import re
import shutil
import subprocess

from kit.commands import CHANGEAGENT, CHANGEAGENTD
from kit.harness import PATIENCE_S, ask_until, check, log_of, status, wait_for, wait_leader
from kit.members import make_node


def backup(node, directory, **more):
    """The exit code, and all that was said."""
    done = subprocess.run([CHANGEAGENT, "node", "backup", directory, "--endpoints",
                           node.places()["api"]], capture_output=True, text=True, check=False, timeout=PATIENCE_S,
                          **more)
    return done.returncode, done.stdout + done.stderr


def launch(sandbox, node, *more):
    """Starts a node with more flags than its file has; `node.kill()` ends it."""
    process = sandbox.run([CHANGEAGENTD, "--config", node.config] + list(more), stdin=subprocess.DEVNULL,
                          stdout=node.log, stderr=node.log)

    def up():
        check(process.poll() is None, "it ended with code %s: %s" % (process.returncode, log_of(node)[-1500:]))
        return node.is_up()
    wait_for("node %s" % node.name, up)


def wait_history(node):
    """Until what it says is of the new history: none of the old one is ever shown."""
    wait_leader([node])
    return wait_for("its history", lambda: status(node).get("history"), every=0.01)


def restored(sandbox, cluster, directory, name="r1"):
    node = make_node(cluster, name)
    launch(sandbox, node, "--restore", directory)
    wait_history(node)
    return node


def cursor_of(node, since):
    return ask_until(node.places()["api"], "list", "list_is", since=since, limit=1)["next"]


def restore_in_place(sandbox, node, directory):
    """Replaces the log of a single node by a backup. The node keeps its endpoints."""
    node.kill()
    shutil.rmtree(node.data)
    with open(node.config) as file:
        lines = [line for line in file if not re.match(r" +(expect|member) =", line)]
    with open(node.config, "w") as file:
        file.writelines(lines)
    launch(sandbox, node, "--restore", directory)
    wait_history(node)
