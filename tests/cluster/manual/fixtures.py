"""The fixtures with which the pages of the libraries give a user's tests a node."""
import os
import sys

from kit.commands import execute
from kit.files import write_file
from kit.harness import tool
from kit.manual import blocks
from kit.node_library import NODE_LIBRARY, need_library
from kit.python_library import LIBRARY


def test_the_fixtures_of_the_libraries_start_a_node(sandbox):
    need_library()
    environment = dict(os.environ, PATH=tool.BIN + ":" + os.environ["PATH"], PYTHONPATH=LIBRARY)
    write_file(sandbox.dir + "/test_lamp.py", blocks("docs/python.md", "python")[-1])
    write_file(sandbox.dir + "/lamp.test.mjs",
               blocks("docs/node.md", "js")[-1].replace('from "changeagent"', 'from "%s"' % NODE_LIBRARY))
    for argv in [sys.executable, "-B", "-m", "pytest", "test_lamp.py"], ["node", "--test", "lamp.test.mjs"]:
        execute(*argv, code=0, cwd=sandbox.dir, env=environment)
