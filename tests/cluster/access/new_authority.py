"""Replacing the authority of a fleet whose certificates are published, in the right order and in wrong ones."""
import os
import re
import shutil
import subprocess

from kit.commands import CHANGEAGENT, CHANGEAGENTD, execute
from kit.files import read_text, write_file
from kit.harness import ROOT, check, tool, wait_for

REJECTED, LOCKED_OUT = "machines will reject", "leave their machines unable to connect"
NAME = "edge.web1"


def run(*words, code=0):
    done = execute(CHANGEAGENT, *words, code=code)
    return done.stdout + done.stderr


class Fleet:
    """One server, and one machine that gets its certificate from the cluster. `steps` are those of the manual."""

    def __init__(self, sandbox):
        os.chdir(sandbox.dir)
        self.sandbox, self.server, self.machine = sandbox, None, None
        section = read_text(ROOT, "docs/credentials.md").split("### Replace the authority and the cluster key")[1]
        make, *self.steps = (line.split() for line in re.findall(r"^changeagent (authority [^#\n]*)", section, re.M))
        ports = tool.free_ports(5)
        write_file("n1.conf", "api\n    listen = tcp://127.0.0.1:%d\n    stream = tcp://127.0.0.1:%d\n"
                   "    keyed_listen = tcp://127.0.0.1:%d\n    keyed_stream = tcp://127.0.0.1:%d\n"
                   "consensus\n    listen = tcp://127.0.0.1:%d\n" % tuple(ports))
        os.environ.update(CHANGEAGENT_ENDPOINTS="127.0.0.1:%d" % ports[2], CHANGEAGENT_CREDENTIALS="operator.cred")
        run("authority", "new", "ca")
        run("authority", "sign", "ca", "server", "n1")
        run("authority", "sign", "ca", "client", NAME, "--read-keys", "certs/", "--public-key",
            run("key", "new", "host.key").strip())
        self.restart_server("ca")
        self.publish("ca")
        self.install("ca")
        run(*make)

    def restart(self, process, *argv):
        if process is not None:
            process.terminate()
            process.wait()
        return self.sandbox.run(argv, stdout=subprocess.DEVNULL, stderr=os.path.abspath(argv[1].strip("-") + ".log"))

    def restart_server(self, folder):
        for name in "n1.cred", "operator.cred":
            shutil.copy(os.path.join(folder, name), name)
        self.server = self.restart(self.server, CHANGEAGENTD, "--data", os.path.abspath("n1"), "--config", "n1.conf",
                                   "--credentials", os.path.abspath("n1.cred"))
        wait_for("the server", lambda: execute(CHANGEAGENT, "put", "up").returncode == 0)

    def install(self, folder):
        shutil.copy("%s/public/%s.cred" % (folder, NAME), "host.key.cred")
        self.machine = self.restart(self.machine, CHANGEAGENT, "sync", "certs/", "certs", "--consumer", NAME + ".certs",
                                    "--key-file", "host.key", "--credentials", "certs/%s.cred" % NAME)

    def publish(self, folder, *flags):
        return run("publish", folder + "/public", "certs/", *flags)

    def wait_accepted(self, folder):
        wanted = read_text("%s/public/%s.cred" % (folder, NAME))
        for path in "certs/%s.cred" % NAME, "host.key.cred":
            wait_for(path, lambda path=path: os.path.exists(path) and read_text(path) == wanted, every=0.1)

    def connects(self, timeout="60s"):
        return execute(CHANGEAGENT, "get", "--key", "certs/%s.cred" % NAME, "--key-file", "host.key", "--credentials",
                       "certs/%s.cred" % NAME, "--timeout", timeout).returncode == 0


def check_warnings(said, *expected):
    check([text for text in (REJECTED, LOCKED_OUT) if text in said] == list(expected), said)


def test_the_authority_of_a_fleet_is_replaced_as_the_manual_says(sandbox):
    fleet = Fleet(sandbox)
    check_warnings(run("authority", "sign", "ca", "--all") + fleet.publish("ca"))
    fleet.wait_accepted("ca")  # or sync could save this renewal over the file that is installed next
    check_warnings(run(*fleet.steps[0]), REJECTED)
    fleet.install("ca")
    fleet.restart_server("ca")
    check_warnings(fleet.publish("ca"), REJECTED)
    for step, warnings in (fleet.steps[1], ()), (fleet.steps[2], (LOCKED_OUT,)):
        check_warnings(run(*step), *warnings)
        fleet.restart_server("ca2")
        check_warnings(fleet.publish("ca2"))
        fleet.wait_accepted("ca2")
        check(fleet.connects(), "the machine is locked out")


def test_steps_that_are_only_published_are_rejected(sandbox):
    fleet = Fleet(sandbox)
    first = read_text("host.key.cred")
    check_warnings(fleet.publish("ca2", "--dry-run"), REJECTED, LOCKED_OUT)
    check_warnings(run(*fleet.steps[1]), REJECTED)
    run(*fleet.steps[0])
    check_warnings(fleet.publish("ca"), REJECTED)
    wait_for("the rejection", lambda: "another authority" in read_text("sync.log"), every=0.1)
    check(read_text("host.key.cred") == first and fleet.connects(), "the machine has not kept its certificate")


def test_steps_that_are_published_too_early_are_warned_of(sandbox):
    fleet = Fleet(sandbox)
    run(*fleet.steps[0])
    fleet.install("ca")
    fleet.publish("ca")
    run(*fleet.steps[1])
    check_warnings(fleet.publish("ca2", "--dry-run"), LOCKED_OUT)
    fleet.restart_server("ca")
    check_warnings(run(*fleet.steps[2]), LOCKED_OUT)
    said = fleet.publish("ca2")
    check_warnings(said, LOCKED_OUT)
    check("a server still presents" in said, said)
    fleet.wait_accepted("ca2")
    check(not fleet.connects("3s"), "the warning was wrong")
    fleet.restart_server("ca2")
    check(fleet.connects(), "the new files of the server do not let the machine in again")
