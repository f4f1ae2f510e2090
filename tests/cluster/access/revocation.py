"""Keys that are revoked while the cluster works: through a node that was cut off, and beside others that follow."""
import json
import os
import subprocess

from kit.commands import CHANGEAGENT, cli
from kit.credentials import Node, follow_as
from kit.harness import PATIENCE_S, check, has_long_form, read_json, wait_for
from kit.servers import Servers


def test_a_revoked_key_writes_nothing_through_a_node_that_was_cut_off(sandbox):
    """One client has new credentials by then. Its write is done, once, although the log denied it under its old key."""
    servers = Servers(sandbox, 3, 3)
    servers.start(*servers.names)
    servers.wait_voters(servers.names)
    folder = servers.authority.dir
    for name in ("renewed", "revoked"):
        servers.authority.client(name, ["*"], ["*"])
    servers.between.part(["n3"], ["n1", "n2"])
    wait_for("n3 to have no leader", lambda: (servers.ask("n3", "status") or {}).get("leader") == "", every=0.1)
    puts = {name: sandbox.run(
        ["ip", "netns", "exec", servers.between.space("n3"), CHANGEAGENT, "put", name, "--timeout", "40000"], text=True,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=dict(
            os.environ, CHANGEAGENT_CREDENTIALS=servers.authority.file(name),
            CHANGEAGENT_ENDPOINTS=servers.endpoint("n3"))) for name in ("renewed", "revoked")}
    wait_for("both puts to wait there", lambda: (servers.ask("n3", "status") or {"processes": {"api": {}}})
             ["processes"]["api"].get("waiting_writes") == 2, every=0.1)
    cli("authority", "revoke", folder, *puts, CHANGEAGENT_CREDENTIALS=servers.authority.file("operator"),
        CHANGEAGENT_ENDPOINTS=servers.endpoint("n1"))
    cli("authority", "sign", folder, "client", "renewed")  # with a new key
    servers.between.heal()
    said = {name: put.communicate(timeout=PATIENCE_S) for name, put in puts.items()}
    check(puts["renewed"].returncode == 0, "with new credentials: %r" % (said,))
    check(puts["revoked"].returncode != 0 and "E_DENIED" in said["revoked"][1], "revoked: %r" % (said,))
    rows = servers.ask("n1", "list")["changes"]
    key = json.loads(cli("key", "show", servers.authority.file("renewed"), "-o", "json"))["key"]
    check([(row["data"], row["writer"]) for row in rows] == [("renewed", key[:20])], "in the log: %r" % rows)


@has_long_form
def test_others_miss_nothing_while_a_key_is_revoked(sandbox):
    node = Node(sandbox)
    for name in ("billing", "other"):
        node.authority.client(name, ["*"], ["*"])
    node.run("operator", "put", "first")
    paths = [os.path.join(sandbox.dir, "followed-%d" % number) for number in range(sandbox.times(8, 100))]
    for path in paths:
        follow_as(node, "other", path, "--since", "0")
    revoked = follow_as(node, "billing", os.path.join(sandbox.dir, "revoked"), "--since", "0")
    wait_for("all to follow", lambda: all(os.path.getsize(path) > 0 for path in paths), every=0.1)
    result = os.path.join(sandbox.dir, "bench")
    writes = sandbox.run([CHANGEAGENT, "bench", "--rate", "50", "--seconds", "4", "-o", "json"],
                         stdout=result, env=dict(os.environ, CHANGEAGENT_CREDENTIALS=node.authority.file("operator"),
                                                 CHANGEAGENT_ENDPOINTS=node.api))
    wait_for("writes", lambda: node.operator.ask("head").get("id", 0) > 50, every=0.05)
    node.run("operator", "authority", "revoke", node.authority.dir, "billing")
    listed = json.loads(node.run("operator", "client", "list", "-o", "json"))["revoked"]
    key = json.loads(cli("key", "show", node.authority.file("billing"), "-o", "json"))["key"]
    check([row["key"] for row in listed] == [key[:20]], "the list of revoked keys: %r" % listed)
    check(revoked.wait(timeout=PATIENCE_S) == 1, "the revoked client follows on")
    check(writes.wait(timeout=PATIENCE_S) == 0 and read_json(result)["errors"] == 0, "writes failed")
    head = node.operator.ask("head")["id"]

    def ids(path):
        with open(path) as file:
            return [json.loads(line)["id"] for line in file if line.endswith("\n")]
    wait_for("the last change at all", lambda: all(ids(path)[-1:] == [head] for path in paths), every=0.3)
    for path in paths:
        check(ids(path) == list(range(1, head + 1)), "%s has gaps" % path)
    sandbox.say("%d followers have all %d changes" % (len(paths), head))


def test_doctor_names_a_revoked_certificate_that_is_still_used(sandbox):
    node = Node(sandbox)
    for name in ("edge", "tenant"):
        node.authority.client(name, ["a"])
    node.run("operator", "authority", "revoke", node.authority.dir, "edge")
    check("refused" not in node.run("operator", "doctor"), "an unused certificate causes a warning")
    node.run("edge", "head", code=1)
    check("revoked or expired certificate of edge" in node.run("operator", "doctor"), "doctor does not warn")
    check("edge" not in node.run("tenant", "status", "-o", "json"), "a tenant sees the names of others")
