"""Servers that are removed while they run or while they are down, and that return on their old data."""
import json
import os
import shutil
import signal

from kit.commands import cli
from kit.harness import check, long_only, must_stay, wait_for
from kit.members import empty_cluster, init, make_node
from kit.members import members as member_rows
from kit.servers import Servers, start_server, status_at, stop_servers, wait_ready


def start_rejoining(servers, *names):
    for name in names:
        start_server(servers, name, name, "--rejoin=yes", *("--server=" + host for host in servers.listed))


def remove(servers, *names):
    words = [word for name in names for word in ("and", "remove", name)][1:]
    cli("member", *words, CHANGEAGENT_CREDENTIALS=servers.authority.file("operator"),
        CHANGEAGENT_ENDPOINTS=servers.endpoint("n1"))


def members(servers):
    rows = wait_for("the members", lambda: servers.ask("n1", "member", "list"), every=0.1)["members"]
    return sorted(row["name"] for row in rows if row["state"] != "removed")


def wait_stays_out(servers, name):
    wait_for("%s to know that it stays out" % name,
             lambda: "member add" in status_at(servers, name).get("waits_for", ""), every=0.1)


def test_a_removed_server_stays_out_until_it_is_restarted(sandbox):
    servers = Servers(sandbox, 3, 1)
    start_rejoining(servers, *servers.names)
    servers.wait_voters(servers.names)
    stop_servers(servers, "n3")
    remove(servers, "n3", "n2")
    wait_stays_out(servers, "n2")
    wait_for("a write", lambda: servers.ask("n1", "put", "while they were away", "--key", "k"))
    check(not status_at(servers, "n2").get("ready"), "a removed server is ready")
    check(members(servers) == ["n1"], "n2 has added itself")
    stop_servers(servers, "n2")
    start_rejoining(servers, "n2", "n3")
    servers.wait_voters(servers.names)
    wait_ready(servers, "n2", "n3")
    for name in ("n2", "n3"):
        wait_for("the change at " + name, lambda at=name: servers.ask(at, "get", "k"))


@long_only
def test_a_server_is_removed_as_soon_as_it_has_joined(sandbox):
    cluster = empty_cluster(sandbox)
    first = make_node(cluster, "n1")
    init(first)
    first.start()
    for number in range(10):
        node = make_node(cluster, "new%d" % number, join=first)
        node.start()
        wait_for("it to be listed", lambda new=node: new.name in [row["name"] for row in member_rows(first)],
                 every=0.005)
        cli("member", "remove", node.name, "-e", first.places()["api"])
        must_stay(0.7, lambda new=node: all(row["state"] == "removed" for row in member_rows(first)
                                            if row["name"] == new.name), "it has added itself again")
        node.stop()


@long_only
def test_three_five_three_five(sandbox):
    servers = Servers(sandbox, 5, 3)
    three = servers.names[:3]
    start_rejoining(servers, *servers.names)
    servers.wait_voters(servers.names)
    remove(servers, "n4", "n5")
    with open(servers.data("n4") + "/run/pids.json") as file:
        os.kill(json.load(file)["pids"]["discovery"]["pid"], signal.SIGKILL)  # this is not a restart of the server
    must_stay(5, lambda: members(servers) == three, "a running server has added itself")
    stop_servers(servers, "n4", "n5")
    remove(servers, "n4", "n5")
    servers.kill("n3")
    wait_for("a write with one of three down", lambda: servers.ask("n1", "put", "x"))
    start_rejoining(servers, "n3")
    servers.start("n4")  # without --rejoin
    wait_stays_out(servers, "n4")
    check(members(servers) == three, "it has joined without --rejoin")
    stop_servers(servers, "n4")
    shutil.rmtree(servers.data("n5"))
    start_rejoining(servers, "n4", "n5")
    servers.wait_voters(servers.names)
    wait_ready(servers, *servers.names)
