"""The steps of docs/secrets.md, on a cluster with credentials. Each machine is a directory and a host name."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from kit.clocks import DAY, set_clock, start_with_clock
from kit.commands import execute, make_certificate
from kit.credentials import Node
from kit.files import read_text, text_of, write_file, write_files
from kit.harness import PATIENCE_S, Sandbox, check, tool, wait_for
from kit.keys import request
from kit.machine import need_program
from kit.manual import blocks
from kit.nodes import wait_level
from kit.releases import LEVEL

HOSTS = "web1", "web2", "web3"
CHECKPOINTER = """checkpointer
    endpoints = "{0}"
    credentials = "{1}"
    scope = "*"
    store = "{2}/srv/checkpoints"
    work = "{2}/var/lib/changeagent-checkpointer"
"""


def step(words: str, host: str = "web1") -> str:
    """Returns the first block that contains these words, with its paths moved into the sandbox."""
    block = next(block for block in blocks("docs/secrets.md", "sh") if words in block)
    block = re.sub(r" /(srv|var)/", r" \1/", block).replace("/etc/app", host)
    check(" /" not in block, "a path is outside the sandbox: " + block)
    return str(block.replace("sudo ", "").replace("$(hostname -s)", host).rstrip())


def run(script: str) -> str:
    return str(execute("sh", "-ec", script, code=0, timeout=180).stdout)


def start_cluster(sandbox: Sandbox) -> Node:
    node = Node(sandbox)
    os.chdir(sandbox.dir)
    os.environ.update(PATH=tool.BIN + ":" + os.environ["PATH"], CHANGEAGENT_ENDPOINTS=node.api,
                      CHANGEAGENT_CREDENTIALS=node.authority.file("operator"))
    run("changeagent authority sign ca client edge --read-keys web/ --read-keys tls/")
    for path in *HOSTS, "srv/checkpoints", "var/lib/changeagent-checkpointer":
        os.makedirs(path)
    os.symlink(os.path.abspath("n1"), "var/lib/changeagent")
    return node


def start_machine(sandbox: Sandbox, host: str) -> subprocess.Popen[bytes]:
    script = "exec %s --credentials ca/edge.cred --keep-old 1s" % step("sync web/", host)
    process: subprocess.Popen[bytes] = sandbox.run(["sh", "-ec", script], stderr=host + ".log")
    return process


def new_secret() -> str:
    secret = "".join(os.urandom(32).hex() + "\n" for _ in range(26))
    write_files("web", {"site.key": secret.encode(), "site.conf": b"listen 443"})
    return secret


def rotate() -> str:
    secret = new_secret()
    run(step("--private") + " --expect 3")
    for path in (Path(host, "web/site.key") for host in HOSTS):
        check(path.read_text() == secret, "%s is not the new secret" % path)
        check(path.stat().st_mode & 0o777 == 0o600, "others can read %s" % path)
    return secret


def search() -> subprocess.CompletedProcess[str]:
    done: subprocess.CompletedProcess[str] = execute("sh", "-c", step("grep", " ".join(HOSTS)))
    return done


@pytest.mark.parametrize("form", ["--to-boundary", "erase-history --yes"], ids=["boundary", "at_once"])
def test_a_key_that_was_published_without_the_mark_is_erased_everywhere(sandbox: Sandbox, form: str) -> None:
    need_program("jq")
    node = start_cluster(sandbox)
    run("changeagent put earlier x; changeagent cluster erase-history --yes")  # the log does not begin at 1
    write_file("checkpointer.zpl", CHECKPOINTER.format(node.api, node.authority.file("operator"), sandbox.dir))
    checkpointer = "changeagent-checkpointer --config checkpointer.zpl --once"
    machines = [start_machine(sandbox, host) for host in HOSTS]
    write_file("leaked.txt", new_secret())
    run("changeagent publish web web/ --wait-for 'edge.*' --expect 3")
    run(checkpointer)
    found = search().stdout
    for place in *HOSTS, "srv/checkpoints", "var/lib/changeagent", "var/lib/changeagent-checkpointer":
        check(place + "/" in found, "the search misses the key in %s: %s" % (place, found))

    secret = rotate()
    if form == "--to-boundary":
        run(step("--set-boundary"))
    run(step("audit.ndjson"))
    check("web/site.key" in read_text("audit.ndjson"), "the audit trail lacks the key")
    run(step(form))
    run(step("checkpoint remove"))
    run(checkpointer)
    for host, machine in zip(HOSTS, machines):
        machine.terminate()
        machine.wait(PATIENCE_S)
        run(step(".web.sync", host))
        check(text_of(host + "/web/site.key") == secret, host + " has lost its live files")
        start_machine(sandbox, host)
    run(step("new-archive").replace("812", str(node.operator.ask("status")["first_id"] - 1)))
    wait_for("grep to find nothing", lambda: search().returncode == 1, every=0.2)
    check(execute("grep", "-Ff", "leaked.txt", "audit.ndjson").returncode == 1, "the audit trail has the key")

    run("changeagent verify after-leak; changeagent checkpoint get --file new.sqlite")
    check(secret.encode() in Path("new.sqlite").read_bytes(), "the new checkpoint lacks the current value")
    rotate()


def test_the_job_for_personal_data_erases_only_after_two_weeks(sandbox: Sandbox) -> None:
    need_program("jq")
    node, = sandbox.cluster(1, start=False).nodes
    start_with_clock(node, 0)
    wait_level(node, LEVEL)
    os.environ.update(PATH=tool.BIN + ":" + os.environ["PATH"], CHANGEAGENT_ENDPOINTS=node.places()["api"])
    for number, (day, first_id) in enumerate([(0, 1), (0, 1), (13, 1), (14, 2), (14, 2), (27, 2), (28, 5)], 1):
        set_clock(node, day * DAY)
        run("changeagent put --key person %d" % number)
        run(step("age_s"))
        check(request(node, "status")["first_id"] == first_id, "the log is wrong on day %d" % day)
    node.kill()
    check(execute("sh", "-c", step("age_s").replace("-o json", "-o json --timeout 1")).returncode != 0, "no failure")


def test_machines_of_a_role_decrypt_a_key_that_the_cluster_never_has(sandbox: Sandbox) -> None:
    need_program("age")
    start_cluster(sandbox)
    run(step("age-keygen"))
    for hosts in HOSTS[:1], HOSTS:  # the second round rotates the key, and then adds machines
        make_certificate("site.crt", "site.key", "site")
        run(step("age -R"))
        for host in hosts:
            shutil.copy("edge.age-key", host + "/age.key")
            run(step("--render", host) + " --credentials ca/edge.cred --once")
            check(read_text(host, "tls/site.key") == read_text("site.key"), host + " lacks the key")
            check(os.stat(host + "/tls/site.key").st_mode & 0o777 == 0o600, "others can read the key")
    for name, is_stored in ("site.crt", True), ("site.key", False):
        line = read_text(name).splitlines()[1]
        found = execute("grep", "-rlF", "-e", line, "n1").stdout
        check(bool(found) == is_stored, "%s is in these files of the node: %s" % (name, found))
