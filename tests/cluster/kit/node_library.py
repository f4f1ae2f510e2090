"""Runs the functions of the programs node_*.mjs, which use the Node library as applications do.

A function throws if the library misbehaves. It gets its settings as JSON, and calls the command line for everything
that the library cannot do itself. CHANGEAGENT_NODE names the index.js of another build of the library."""
import fcntl
import glob
import json
import os
import subprocess

from kit.commands import CHANGEAGENT, execute
from kit.credentials import Node
from kit.harness import PATIENCE_MS, ROOT, TESTS, check
from kit.machine import need_program, outer_network
from kit.nodes import one_node

NODE_LIBRARY = os.environ.get("CHANGEAGENT_NODE", os.path.join(ROOT, "build", "node", "index.js"))


def make(target):
    with outer_network():
        subprocess.run(["make", "-s", "-C", ROOT, target], check=True)


def need_library():
    """Builds the library and the browser module if one is missing or older than its source."""
    need_program("node")
    with open(__file__, encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run in parallel
        for output, pattern in ("node/index.js", "node/src/*.ts"), ("browser/changeagent.js", "browser/*.ts"):
            built, sources = os.path.join(ROOT, "build", output), glob.glob(os.path.join(ROOT, "client", pattern))
            if not os.path.exists(built) or os.path.getmtime(built) < max(map(os.path.getmtime, sources)):
                make("node-library")


def need_node_tools():
    """Installs the npm packages for tests if they are missing, which needs the network."""
    need_program("node")
    with open(__file__, encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        make("node-tools")


def plain_node(sandbox):
    """Starts a cluster of one node, and returns the node."""
    need_library()
    return one_node(sandbox)


def keyed_node(sandbox):
    """Starts a node with an authority. Returns it, and the settings for a tenant with the tags below shop/."""
    need_library()
    node = Node(sandbox)
    tenant = node.authority.client("shop", read=["shop/*"], write=["shop/*"])
    return node, {"api": node.api, "operator": node.authority.file("operator"), "tenant": tenant}


def run_functions(sandbox, program, *names, before=(), **settings):
    """Runs each function in a process of its own, all at the same time, and reports all that fail."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CHANGEAGENT_")}
    environment["CHANGEAGENT_NODE"] = NODE_LIBRARY
    environment["SETTINGS"] = json.dumps(dict(settings, command=CHANGEAGENT, patience_ms=PATIENCE_MS))
    running = {name: sandbox.run([*before, "node", os.path.join(TESTS, program), name], env=environment, text=True,
                                 stdout=subprocess.PIPE, stderr=subprocess.STDOUT) for name in names}
    failures = []
    for name, process in running.items():
        output = process.communicate()[0]
        if process.returncode != 0 or not output.endswith("passed\n"):
            failures.append("%s exited with %d: %s" % (name, process.returncode, output[-1500:]))
    check(not failures, "\n".join(failures))


def run_short_program(*words):
    """Runs a function of clients/short_programs.mjs, and returns the words that it has printed."""
    need_library()
    return execute("node", os.path.join(TESTS, "clients", "short_programs.mjs"), *words, code=0,
                   env=dict(os.environ, CHANGEAGENT_NODE=NODE_LIBRARY,
                            SETTINGS=json.dumps({"patience_ms": PATIENCE_MS}))).stdout.split()
