"""What an operator sees when a node is down, in the output of the commands and in the log."""
import json
import os

from kit.commands import CHANGEAGENT, execute
from kit.files import write_file
from kit.harness import Sandbox, ask, check, log_of, status, tool, wait_for, wait_leader
from kit.machine import isolate
from kit.members import add_node, id_of, member, rows_of

CONFIG = """node
    data = "{0}"
consensus
    listen = "tcp://127.0.0.1:{1}"
api
    listen = "tcp://127.0.0.1:{2}"
    stream = "tcp://127.0.0.1:{3}"
"""


def test_the_commands_and_the_log_say_that_a_node_is_down(sandbox: Sandbox) -> None:
    nodes = sandbox.cluster(3).nodes
    dead = wait_leader(nodes)
    endpoints = [node.places()["api"] for node in nodes]
    argv = [CHANGEAGENT, "-e", ",".join(endpoints)]
    dead.kill()
    leader = wait_leader([node for node in nodes if node is not dead])

    def has_recovered() -> bool:
        return [line for line in log_of(leader).splitlines() if "event=role " in line][-1].endswith('waits_for=""')
    wait_for("the last role in the log to wait for nothing", has_recovered)
    wait_for("a warning", lambda: "warn process=consensus event=peer_disconnected" in log_of(leader))
    said = execute(*argv, "node", "ready", dead.name, code=3).stderr
    check("may be down" in said and "does not reply" in said, said)
    check("run changeagent doctor" in execute(*argv, "status", "--all", "--timeout", "1s").stderr, "no next step")
    said = json.loads(execute(*argv, "status", "-o", "json", code=0).stdout)
    check(said["endpoint"] in [node.places()["api"] for node in nodes if node.name == said["name"]], said)


def test_a_replacement_is_found_at_its_new_address(sandbox: Sandbox) -> None:
    cluster = sandbox.cluster(3)
    leader = wait_leader(cluster.nodes)
    old = next(node for node in cluster.nodes if node is not leader)
    # The removed node comes first, so that it is the one that is asked for the members.
    argv = [CHANGEAGENT, "-e", ",".join(node.places()["api"] for node in (old, leader))]
    new = add_node(cluster)
    member([leader], "remove", id_of(old))
    wait_for("the removal", lambda: status(old)["role"] == "removed")
    places = new.places()
    member([leader], "add", places["peer"], places["key"], "name=" + old.name, "api=" + places["api"])
    old.kill()  # it forgets its leader, and has only its own list, which lacks the replacement
    old.start()
    wait_for("a stale list", lambda: (ask(old.places()["api"], "members", 5) or {}).get("stale"))
    execute(*argv, "node", "ready", old.name, "--wait", "30s", code=0)
    execute(*argv, "member", "set", old.name, "name=renamed", code=0)
    check(rows_of([leader])[id_of(new)]["name"] == "renamed", "another member was renamed")
    member([leader], "set", "renamed", "name=" + old.name)
    old.kill()
    execute(*argv, "node", "drain", old.name, code=0)
    check(status(new)["drained"], "another node was drained")


def test_doctor_asks_for_more_endpoints_only_if_it_was_given_some(sandbox: Sandbox) -> None:
    isolate()
    os.chdir(sandbox.dir)
    os.environ.pop("CHANGEAGENT_ENDPOINTS", None)
    write_file("second.conf", CONFIG.format("second", 7702, 7700, 7701))
    sandbox.run([tool.BIN + "/changeagentd", "--data", "first"], stderr="first.log")
    sandbox.run([tool.BIN + "/changeagentd", "--config", "second.conf", "--join", "tcp://127.0.0.1:7600"],
                stderr="second.log")
    address = CHANGEAGENT, "member", "set", "tcp://127.0.0.1:7702", "api=tcp://127.0.0.1:7700"
    wait_for("the second member", lambda: execute(*address).returncode == 0)
    wait_for("the advice", lambda: "does not name" in execute(CHANGEAGENT, "doctor", "-e", "127.0.0.1").stdout)
    said = execute(CHANGEAGENT, "doctor").stdout
    check(said and "does not name" not in said, said)


def test_log_lines_have_a_priority_only_for_the_journal(sandbox: Sandbox) -> None:
    os.chdir(sandbox.dir)
    with open("journal", "wb"):
        info = os.stat("journal")
    env = dict(os.environ, JOURNAL_STREAM="%d:%d" % (info.st_dev, info.st_ino))
    for name in "journal", "redirected":
        write_file(name + ".conf", CONFIG.format(name + ".data", *tool.free_ports(3)))
        with open(name, "ab") as log, open(name) as reader:
            sandbox.run([tool.BIN + "/changeagentd", "--config", name + ".conf"], stderr=log, env=env)
            wait_for("the node", lambda: reader.seek(0) == 0 and "event=node_up" in reader.read())
            reader.seek(0)
            lines = [line for line in reader if " info process=" in line]
        check(any("process=consensus" in line for line in lines), lines)
        check(all(line.startswith("<6>") == (name == "journal") for line in lines), lines)
