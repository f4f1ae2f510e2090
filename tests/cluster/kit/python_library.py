"""What the tests of the Python library share. CHANGEAGENT_PYTHON names another copy of the library to test."""
import contextlib
import logging
import os
import signal
import subprocess
import sys
import textwrap

from kit.changes import must_put
from kit.harness import PATIENCE_S, ROOT, Failed, ask_until, check, load_module, put_map, tool, wait_for
from kit.nodes import cluster_and_leader

LIBRARY = os.environ.get("CHANGEAGENT_PYTHON", os.path.join(ROOT, "client", "python"))
sys.path.insert(0, LIBRARY)
import changeagent  # noqa: E402, F401

proxy = load_module("conformance_proxy", os.path.join(ROOT, "tests", "conformance", "proxy.py"))


def front_of(node, *faults):
    """Returns a proxy with faults of tests/conformance/proxy.py. It ends with the process of the test."""
    front = proxy.Proxy(1, node.places()["api"], node.places()["stream"], tool.free_ports(2))
    front.faults = proxy.Faults(faults)
    return front


class Server:
    """A cluster of one node."""

    def __init__(self, sandbox, extra=None):
        self.cluster, self.node = cluster_and_leader(sandbox, 1, extra)
        self.api = self.node.places()["api"]

    def write(self, count, tag="t"):
        for begin in range(0, count, 50):
            must_put(self.api, {"changes": [{"data": "x", "tags": [tag]}] * min(50, count - begin)})

    def positions(self):
        rows = ask_until(self.api, "consumers", "consumers_are").get("consumers", ())
        return {row["name"]: row.get("position", 0) for row in rows}

    def trim(self, keep):
        """Returns the first id that is left."""
        put_map(self.api, {"retention.min_records": keep}, settings=True)
        wait_for("a trim", lambda: self.first_id() > 1, every=0.05)
        return self.first_id()

    def first_id(self):
        return ask_until(self.api, "status", "status_is")["first_id"]

    def proxy(self, *faults):
        return front_of(self.node, *faults)


def collect_warnings():
    """Returns a list that receives what the library logs."""
    lines, handler = [], logging.Handler(logging.WARNING)
    handler.emit = lambda record: lines.append(record.getMessage())
    logging.getLogger("changeagent").addHandler(handler)
    return lines


def raised(kind, call, *arguments, **options):
    """Returns the error that the call must raise."""
    try:
        result = call(*arguments, **options)
    except kind as error:
        return error
    raise Failed("%r instead of %s" % (result, kind.__name__))


def run_program(text, *arguments, seconds=PATIENCE_S, before=(), **environment):
    """Runs a program that has imported changeagent and has `api`, its first argument. It must exit with 0.
    Returns its standard output and error."""
    head = "import changeagent, faulthandler, sys\nfaulthandler.dump_traceback_later(%d, exit=True)\n" % seconds
    source = head + "api = sys.argv[1]\n" + textwrap.dedent(text)
    with subprocess.Popen([*before, sys.executable, "-B", "-c", source, *arguments], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, start_new_session=True,
                          env=dict(os.environ, PYTHONPATH=LIBRARY, **environment)) as process:
        try:
            out, err = process.communicate(timeout=seconds + 10)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)  # its children, too
    check(process.returncode == 0, "the program exited with %d: %s" % (process.returncode, err[-1500:]))
    return out, err
