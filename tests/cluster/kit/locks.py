"""Runs `changeagent lock`, and waits for the files that its command writes."""
import os

from kit.commands import CHANGEAGENT, endpoints_of
from kit.files import read_text
from kit.harness import wait_for


def start_lock(sandbox, nodes, script, *flags):
    endpoints = endpoints_of(nodes)
    argv = [CHANGEAGENT, "lock", "job", "-e", endpoints, *flags, "--", "sh", "-c", script]
    return sandbox.run(argv, cwd=sandbox.dir, stderr=os.path.join(sandbox.dir, "lock.err"))


def touch(sandbox, name):
    with open(os.path.join(sandbox.dir, name), "w"):
        pass


def wait_file(sandbox, name):
    wait_for(name, lambda: os.path.exists(os.path.join(sandbox.dir, name)))


def wait_error(sandbox, text, name="lock.err"):
    def has_text():
        return text in read_text(sandbox.dir, name)
    wait_for("%r in %s" % (text, name), has_text)
