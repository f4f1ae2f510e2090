"""The clusters without credentials of docs/deployment.md, as printed, in a network of their own."""
import os
import re
import subprocess

import pytest
from kit.commands import execute
from kit.files import write_file
from kit.harness import PATIENCE_S, Sandbox, check, tool, wait_for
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


def start(sandbox: Sandbox, number: int, config: str) -> subprocess.Popen[bytes]:
    write_file("n%d.conf" % number, config)
    command = sample("sh", "node init").splitlines()[1].replace("n1", "n%d" % number)
    process: subprocess.Popen[bytes] = sandbox.run(command.split(), stderr=os.path.abspath("n%d.log" % number))
    return process


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    process.wait(PATIENCE_S)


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


@pytest.mark.parametrize("start_by", ["join", "members"])
def test_a_cluster_adopts_credentials_and_then_loses_data_and_authority(sandbox: Sandbox, start_by: str) -> None:
    enter(sandbox)
    run("changeagent key new cluster.key")
    keys = {number: run("changeagentd --data n%d --show-key" % number).split()[1] for number in NUMBERS}
    members = re.sub(r"KEY(\d)", lambda found: keys[int(found[1])], sample("zpl", "expect =").split("\n", 2)[2])
    keyed = sample("zpl", "keyed_listen").removeprefix("api\n")
    configs = {number: config_of(number) + keyed.replace("10.0.0.1", "10.0.0.%d" % number) for number in NUMBERS}
    join = '    join = "tcp://10.0.0.1:7600"\n'
    if start_by == "members":
        configs = {number: config.replace("api\n", members + "api\n") for number, config in configs.items()}
    else:
        write_file("n1.conf", configs[1])
        run(sample("sh", "node init").splitlines()[0])
        configs.update({number: configs[number].replace("node\n", "node\n" + join) for number in NUMBERS[1:]})
    nodes = {number: start(sandbox, number, configs[number]) for number in NUMBERS}
    wait_for_voters()

    def restart(number: int) -> None:
        stop(nodes[number])
        nodes[number] = start(sandbox, number, configs[number])
        run("changeagent node ready n{0} --wait 1m -e 10.0.0.{0}".format(number))

    run("changeagent authority new ca --cluster-key cluster.key")
    os.environ["CHANGEAGENT_CREDENTIALS"] = "ca/operator.cred"
    servers = "".join('    server = "10.0.0.%d"\n' % number for number in NUMBERS)
    for number in NUMBERS:
        os.environ["KEY"] = keys[number]
        run('changeagent authority sign ca server n{0} --public-key "$KEY"; cp -p ca/n{0}.cred .'.format(number))
        added = 'node\n    credentials = "n%d.cred"\n%s' % (number, servers)
        configs[number] = configs[number].replace(join, "").replace(members, "").replace("node\n", added)
        restart(number)

    anonymous_put = "env -u CHANGEAGENT_CREDENTIALS changeagent put key value --timeout 1s".split()
    for number in NUMBERS:  # The nodes share a machine, so each needs a loopback address of its own.
        closed = configs[number].replace('    plain = "yes"\n', "")
        configs[number] = re.sub(r"10\.(0\.0\.\d:760[01])", r"127.\1", closed)
        restart(number)
    check("Connection refused" in execute(*anonymous_put).stderr, "the plain port is open")

    stop(nodes[1])
    run("changeagent put key kept -e 10.0.0.2; mv n1 n1.old; mkdir -m 700 n1; mv n1.old/identity n1/")
    restart(1)
    wait_for_voters()

    run("rm -r ca; changeagent authority new ca --cluster-key n1.cred")
    for number in NUMBERS:
        run("cp -p n{0}.cred ca/; changeagent authority sign ca server n{0}; cp -p ca/n{0}.cred .".format(number))
        restart(number)
    check(run("changeagent get key --raw --linearizable") == "kept", "the value is lost")
