"""The commands for large trees in docs/publish.md, as printed, with the documented permissions."""
import os
import pty
import random
import subprocess

from kit.commands import cli, execute
from kit.credentials import Node
from kit.files import write_files
from kit.harness import Sandbox, check, tool
from kit.manual import blocks
from kit.sync import read_tree


def test_the_commands_for_large_trees(sandbox: Sandbox) -> None:
    """The prefix was empty ten minutes ago."""
    node, files = Node(sandbox), {"city.db": random.Random(0).randbytes(5 << 20)}
    publish, rollback = next(block for block in blocks("docs/publish.md", "sh") if "--large" in block).splitlines()
    cli("authority", "sign", node.authority.dir, "client", "ci", "--read-keys", "geo/", "--write-keys", "geo/")
    os.chdir(sandbox.dir)
    os.environ.update(PATH="%s:%s" % (tool.BIN, os.environ["PATH"]), CHANGEAGENT_ENDPOINTS=node.api,
                      CHANGEAGENT_CREDENTIALS=node.authority.file("ci"))
    write_files("geo", files)
    execute("sh", "-ec", publish, code=0)
    node.run("ci", "sync", "geo/", "live", "--once")
    check(read_tree("live") == files, "sync has other files")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"y\n")
    subprocess.run(["sh", "-ec", rollback], stdin=terminal, stdout=terminal, stderr=terminal, check=True, timeout=100)
    check(node.run("ci", "scan", "--prefix", "geo/", "-o", "ndjson") == "", "keys remain")
