"""The clusters without credentials of docs/deployment.md, as printed, in a network of their own."""
import os
import re

from kit.commands import execute
from kit.files import write_file
from kit.harness import Sandbox, tool, wait_for
from kit.machine import isolate
from kit.manual import blocks
from kit.network import ip

NUMBERS = 1, 2, 3


def enter(sandbox: Sandbox) -> None:
    isolate()
    for number in NUMBERS:
        ip("address", "add", "10.0.0.%d/32" % number, "dev", "lo")
    os.chdir(sandbox.dir)
    os.environ.update(PATH=tool.BIN + ":" + os.environ["PATH"], CHANGEAGENT_ENDPOINTS="10.0.0.1")


def sample(language: str, words: str) -> str:
    [block] = [block for block in blocks("docs/deployment.md", language) if words in block]
    return str(block).replace("/etc/changeagent/", "")


def run(script: str) -> str:
    return str(execute("sh", "-ec", script, code=0).stdout).strip()


def config_of(number: int) -> str:
    """The file of the first machine, with the name and the addresses of this one."""
    return (sample("zpl", "plain =").replace("/var/lib/changeagent", "n1").replace("n1", "n%d" % number)
            .replace("10.0.0.1", "10.0.0.%d" % number))


def start(sandbox: Sandbox, number: int, config: str) -> None:
    write_file("n%d.conf" % number, config)
    command = sample("sh", "node init").splitlines()[1].replace("n1", "n%d" % number)
    sandbox.run(command.split(), stderr=os.path.abspath("n%d.log" % number))


def wait_for_voters() -> None:
    wait_for("three voters", every=0.1,
             ask=lambda: len(re.findall("voter +voter", execute("changeagent", "member", "list").stdout)) == 3)


def test_the_manual_grows_a_cluster_that_has_clients_with_keys(sandbox: Sandbox) -> None:
    enter(sandbox)
    os.environ["CLUSTER_KEY"] = run("changeagent key new cluster.key")
    first = config_of(1) + sample("zpl", "keyed_listen").removeprefix("api\n")
    write_file("n1.conf", first)
    run(sample("sh", "node init").splitlines()[0])
    start(sandbox, 1, first)
    for number in NUMBERS[1:]:
        start(sandbox, number, config_of(number).replace("node\n", 'node\n    join = "tcp://10.0.0.1:7600"\n'))
    wait_for_voters()
    run(sample("sh", "billing.key"))


def test_the_manual_starts_a_fixed_list_of_members(sandbox: Sandbox) -> None:
    enter(sandbox)
    members = sample("zpl", "expect =").split("\n", 2)[2]
    for number in NUMBERS:
        members = members.replace("KEY%d" % number, run("changeagentd --data n%d --show-key" % number).split()[-1])
    for number in NUMBERS:
        start(sandbox, number, config_of(number).replace("api\n", members + "api\n"))
    wait_for_voters()
