"""Servers with credentials that must not found a cluster, or not yet; and what DNS tells them."""
from kit.commands import cli
from kit.files import read_text, write_file
from kit.harness import check, long_only, must_stay, wait_for
from kit.servers import Pods, Servers


def log_of(servers, name):
    return read_text(servers.data(name) + ".log")


def test_credentials_on_two_servers_are_named_by_both(sandbox):
    servers = Servers(sandbox, 3, 3)
    servers.start("n1", "n3")
    sandbox.run([servers.authority.file("n1") if word == servers.authority.file("n2") else word
                 for word in servers.command("n2")], stderr=servers.data("n2") + ".log")
    words = ["key_twice", "n1.cred", servers.between.address("n1"), servers.between.address("n2")]
    for name in ("n1", "n2"):
        wait_for("key_twice in the log of " + name, lambda of=name: any(
            all(word in line for word in words) for line in log_of(servers, of).splitlines()), every=0.1)
    check(not any(servers.cluster_ids(servers.names)), "a cluster was founded")


def test_a_server_that_is_not_listed_gives_clients_the_port_that_it_listens_on(sandbox):
    servers = Servers(sandbox, 4, 3)
    servers.start(*servers.founders)
    config = write_file(sandbox.dir + "/n4.zpl", 'api\n    keyed_listen = "tcp://*:7703"\n')
    sandbox.run(servers.command("n4") + ["--config", config], stderr=servers.data("n4") + ".log")
    apis = wait_for("n4 to join", lambda: [
        row["api"] for row in (servers.ask("n1", "member", "list") or {}).get("members", [])
        if row["name"] == "n4" and row.get("api")], every=0.1)
    check(apis == ["tcp://%s:7703" % servers.between.address("n4")], repr(apis))


@long_only
def test_servers_with_new_files_come_back_after_all_were_killed(sandbox):
    servers = Servers(sandbox, 3, 3)
    servers.start(*servers.names)
    servers.wait_voters(servers.names)
    wait_for("a put", lambda: servers.ask("n1", "put", "before"))
    ids = servers.cluster_ids(servers.names)
    cli("authority", "sign", servers.authority.dir, "server", *servers.names, "--new-key")
    servers.kill(*servers.names)
    servers.start(*servers.names)
    servers.wait_voters(servers.names)
    check(servers.cluster_ids(servers.names) == ids, "another cluster")
    wait_for("the change", lambda: (servers.ask("n3", "get", "1") or {}).get("data") == "before")


@long_only
def test_new_pods_wait_for_the_old_ones_and_dns_may_fail(sandbox):
    pods = Pods(sandbox, 6)
    old, new = list(pods.pods)[:3], list(pods.pods)[3:]
    try:
        pods.dns.serve(pods.addresses(*old))
        pods.start_pods(*old)
        pods.wait_voters(old)
        ids = pods.cluster_ids(pods.names[:3])
        pods.kill(*old)
        pods.dns.serve(pods.addresses(*new))
        pods.start_pods(*new)
        wait_for("the new ones to wait",
                 lambda: all("not set up to bootstrap" in log_of(pods, pod) for pod in new), every=0.1)
        must_stay(3, lambda: not any(pods.cluster_ids(pods.names[3:])), "they have founded a cluster")
        pods.start_pods(*old)
        aliases = {"alias-%d" % number: pods.between.address("n1") for number in range(34)}
        pods.dns.serve({**pods.addresses(*old, *new), **aliases})
        wait_for("40 records within their TTL", lambda: "servers=40" in log_of(pods, new[0]), every=0.1, seconds=7)
        pods.wait_voters(old + new)
        check(pods.cluster_ids(pods.names) == ids, "another cluster")
        failures = log_of(pods, new[0]).count("srv_failed")
        pods.dns.stop()
        wait_for("the failure in the log", lambda: log_of(pods, new[0]).count("srv_failed") > failures, every=0.2)
        must_stay(15, lambda: log_of(pods, new[0]).count("srv_failed") == failures + 1, "it is logged again")
        check(pods.voters(new[0]) == old + new, "without DNS")
    finally:
        pods.close()
