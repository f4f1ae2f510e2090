"""The configuration in docs/limits.md."""
import os

from kit.commands import execute
from kit.files import write_file
from kit.harness import Sandbox, tool
from kit.manual import blocks


def test_a_node_accepts_the_default_limits_of_the_manual(sandbox: Sandbox) -> None:
    sample, = blocks("docs/limits.md", "zpl")
    for text, code in ((sample, 0), (sample.replace("connections", "unknown"), 100)):
        execute(os.path.join(tool.BIN, "changeagentd"), "--check-config", "--data", os.path.join(sandbox.dir, "data"),
                "--config", write_file(os.path.join(sandbox.dir, "node.conf"), text), code=code)
