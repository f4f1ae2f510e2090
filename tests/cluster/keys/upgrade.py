"""TTLs in dumps, and permissions by key, also while a cluster has a node of the previous release."""
import os

import pytest
from kit.commands import CHANGEAGENT, cli, endpoints_of, execute
from kit.connections import begin_at
from kit.credentials import Authority
from kit.harness import check, leader_of, tool, wait_for, wait_leader
from kit.nodes import wait_level
from kit.releases import PREVIOUS, older_programs, other_release, start_with
from kit.shell import Shell, same


@pytest.mark.parametrize("release", [None, pytest.param(PREVIOUS, marks=other_release)], ids=["new", "previous"])
def test_loaded_keys_expire_and_an_older_cluster_does_not_get_them(sandbox, release):
    source, path = Shell(sandbox), os.path.join(sandbox.dir, "dump")
    wait_level(source.node)
    source.put("permanent", "x")
    source.put("long", "x", "--ttl", "1h")
    last = source.put("short", "x", "--ttl", "1s", "--tag", "t")
    wait_for("the expiry", lambda: "short" not in source.state())
    source.run("dump", "--file", path)

    target = Shell(sandbox, release and older_programs(release))
    if release:
        target.fails(1, "would never expire", "load", path, "--timeout", 1000)
        same(target.ids("head"), [0])
        target.node.stop()
        target.node.start()
    target.run("load", path, "--until", last)  # it waits for the feature level
    same(sorted(target.state()), ["long", "permanent", "short"])
    target.node.restart()
    target.put("first", "x")
    wait_for("the expiry of a loaded key", lambda: "short" not in target.state())
    same([(row["delete"], row["tags"]) for row in target.rows("list", "--since", last + 1)], [(True, ["t"])])
    same(target.state()["long"]["headers"], {"changeagent-ttl": "3600"})


@other_release
def test_permissions_by_key_work_beside_an_older_node(sandbox):
    cluster, authority = sandbox.cluster(2, start=False), Authority(sandbox, "n1", "n2")
    cli("authority", "sign", authority.dir, "client", "web", "--read-keys", "web/", "--write-keys", "web/")
    old, new = cluster.nodes
    keyed = {}
    for node in cluster.nodes:
        keyed[node], stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
        cluster.write_config(node, cluster.members(), {"node": {"credentials": authority.file(node.name)},
                                                       "api": {"keyed_listen": keyed[node], "keyed_stream": stream}})
    start_with(older_programs(PREVIOUS), [old])
    new.start()
    wait_leader(cluster.nodes)
    plain = endpoints_of(cluster.nodes)

    def web(*words, nodes=(old, new), code=0):
        return cli("-e", ",".join(keyed[node] for node in nodes), "--credentials", authority.file("web"), *words,
                   code=code)

    def leads(node):
        execute(CHANGEAGENT, "leader", "transfer", node.name, "-e", plain)
        return leader_of(cluster.nodes) is node
    for leader in old, new:
        wait_for("%s to lead" % leader.name, lambda leader=leader: leads(leader), every=0.2)
        web("put", leader.name, "--key", "web/a")
        same(web("get", "web/a", "--raw", "--linearizable"), leader.name)
    begin_at([keyed[old]], [keyed[new]], lambda endpoints: check(
        "synced" in cli("-e", endpoints, "--credentials", authority.file("web"), "watch", "web/",
                        "--once"), "no watch"))
    for words in (["put", "x", "--key", "other"], ["get", "other"], ["scan"]):
        check("E_DENIED" in web(*words, code=1), "%r is not denied" % words)
    check("upgrade" in web("lock", "web/job", "--", "true", code=1), "a lock below its feature level")
    check("newer version" in web("get", "web/a", nodes=[old], code=1), "the older node does not name the cause")
