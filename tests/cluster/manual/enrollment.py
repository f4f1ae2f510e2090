"""The enrollment of docs/fleet-credentials.md as printed, and its example of evidence. A machine is a directory."""
import os
import re
import shutil
import socket

from kit.commands import execute
from kit.credentials import Node
from kit.files import read_text, write_file
from kit.harness import ROOT, Sandbox, check, tool, wait_for

EXAMPLE = os.path.join(ROOT, "docs/examples/host_hmac.py")
SERVE, ENROLL, REVOKE = re.findall(r"^```sh test=\S+/enrollment.py\n(.*?)\n```",
                                   read_text(ROOT, "docs/fleet-credentials.md"), re.S | re.M)


def run(script: str, code: int = 0) -> str:
    done = execute("sh", "-ec", script, code=code)
    return str(done.stderr if code else done.stdout).strip()


def start_signer(sandbox: Sandbox, flags: str = "") -> None:
    os.chdir(sandbox.dir)
    os.environ.update(PATH=tool.BIN + ":/usr/bin:/bin", CHANGEAGENT_ENDPOINTS=Node(sandbox).api)
    sandbox.run(["sh", "-c", "exec %s %s" % (SERVE, flags)], stderr=os.path.abspath("signer.log"))
    wait_for("the ticket", lambda: os.path.exists("ca/edge-ticket.cred"))


def create_machine(machine: str) -> None:
    os.mkdir(machine)
    shutil.copy("ca/edge-ticket.cred", machine)


def enroll(machine: str, flags: str = "", code: int = 0) -> str:
    return run((ENROLL + " " + flags).replace("/etc/changeagent", machine), code)


def can_read(machine: str) -> bool:
    return bool(execute("changeagent", "get", "nginx/a", "--raw", "--key-file", machine + "/edge.key",
                        "--credentials", machine + "/edge.key.cred").stdout.strip() == "on")


def test_machines_enroll_and_are_revoked_one_by_one(sandbox: Sandbox) -> None:
    start_signer(sandbox)
    revoke_machine, revoke_ticket, next_ticket = REVOKE.splitlines()
    run("changeagent put nginx/a on --credentials ca/operator.cred")
    for machine in "stolen", "other", "late":
        create_machine(machine)
    stolen, other = enroll("stolen"), enroll("other")
    check(stolen != other and can_read("stolen"), "the names are %s and %s" % (stolen, other))

    run(revoke_machine.replace("edge.web1.3f9a2c", stolen))
    run(revoke_ticket)
    check("revoked" in enroll("late", code=1), "the error does not say that the ticket is revoked")
    check(not can_read("stolen"), "a revoked machine still reads")
    check(enroll("other") == other and can_read("other"), "the other machine is affected")

    run(next_ticket)
    create_machine("next")
    enroll("next")
    check(can_read("next"), "the next ticket does not work")


def test_the_example_admits_only_a_machine_with_the_secret_of_its_host(sandbox: Sandbox) -> None:
    check_flag, evidence_flag = re.findall(r"\.\.\. (--.*)", read_text(EXAMPLE))
    shutil.copy(EXAMPLE, sandbox.dir)
    start_signer(sandbox, check_flag.replace("/etc/changeagent/", ""))
    os.mkdir("hosts")
    for machine in "real", "thief":
        create_machine(machine)
        write_file(machine + "/host.secret", os.urandom(32).hex() + "\n")
    check("refused" in enroll("real", evidence_flag, code=1), "an unknown host")
    shutil.copy("real/host.secret", "hosts/" + socket.gethostname().partition(".")[0])
    enroll("real", evidence_flag.removesuffix("'") + " | tee seen'")
    for flags in "", evidence_flag, "--evidence 'cat seen'":
        check("refused" in enroll("thief", flags, code=1), "with the flags %r" % flags)


def test_the_example_rejects_a_path_as_host_and_an_empty_secret(sandbox: Sandbox) -> None:
    write_file(sandbox.dir + "/web1", "\n")
    for host, reason in ("../web1", "not valid"), ("web1", "at least 32 bytes"):
        said = execute("/usr/bin/python3", EXAMPLE, "check", sandbox.dir, input="", code=1,
                       env={"CHANGEAGENT_HOST": host, "CHANGEAGENT_PUBLIC_KEY": "key"}).stderr
        check(reason in said, said)
