"""Adds nodes to a cluster, and lists its members."""
import json
import os

from kit.commands import CHANGEAGENT, run_argv, run_cli
from kit.files import read_text, write_file
from kit.harness import PATIENCE_S, ask, check, status, tool, wait_for


def make_node(cluster, name, join=None, extra=None):
    """A node that knows nobody; with `join`, one that asks that node to be let in."""
    node = tool.Node(cluster.base, name)
    os.makedirs(node.dir)
    place = dict(zip(("api", "stream", "peer"), ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(3))))
    with open(os.path.join(node.dir, "places.json"), "w") as file:
        json.dump(place, file)
    sections = {"consensus": {"listen": place["peer"]}}
    if join is not None:
        sections["node"] = {"name": name, "data": node.data, "join": join.places()["api"]}
    for section, settings in (extra or {}).items():
        sections.setdefault(section, {}).update(settings)
    cluster.write_config(node, [], sections)
    text = read_text(node.config)
    write_file(node.config, text.replace('    expect = "0"\n', ""))  # nobody is listed, and nothing is expected
    cluster.nodes.append(node)
    return node


def empty_cluster(sandbox):
    cluster = sandbox.cluster(0, start=False)
    cluster.nodes = []
    return cluster


def init(node):
    code, out, err = run_argv([CHANGEAGENT, "node", "init", "--config", node.config])
    check(code == 0 and out.startswith("cluster ") and len(out.split()[1]) == 32,
          "code %d: %s %s" % (code, out, err[-1500:]))
    return out.split()[1]


def members(node):
    """Rows of the cluster's members, as this node tells them; [] if it cannot."""
    answer = ask(node.places()["api"], "members", 5)
    return (answer or {}).get("members") or []


def voters(node):
    """The addresses of those that vote; [] while two majorities decide, because then nobody may be missing."""
    answer = ask(node.places()["api"], "members", 5) or {}
    rows = answer.get("members") or []
    return [] if answer.get("joint") else sorted(row["peer"] for row in rows if row["state"] == "voter")


def wait_voters(node, nodes, seconds=PATIENCE_S):
    wanted = sorted(one.places()["peer"] for one in nodes)
    try:
        wait_for("these to vote: %s" % wanted, lambda: voters(node) == wanted, every=0.05, seconds=seconds)
    except tool.Failed as failed:
        raise tool.Failed("%s; members: %r" % (failed, members(node))) from failed


def row_of(first, node):
    """The row of the member at this node's address; one that says nothing while there is none."""
    for row in members(first):
        if row["peer"] == node.places()["peer"] and row["state"] != "removed":
            return row
    return {"node": None, "incarnation": None, "state": ""}


def member(nodes, *words, block_ms=60000):
    code, out, err = run_cli(nodes, "member", *words, "-o", "json", "--block", str(block_ms))
    check(code == 0, "member %s ended with %d: %s" % (" ".join(words), code, err.strip()))
    return json.loads(out)


def rows_of(nodes):
    return {row["node"]: row for row in member(nodes, "list")["members"]}


def id_of(node):
    return node.places()["node"]


def add_node(cluster, **more):
    """One more node, which nobody has admitted yet: it runs and waits."""
    node = tool.Node(cluster.base, "n%d" % (len(cluster.nodes) + 1))
    ports = ["tcp://127.0.0.1:%d" % port for port in tool.free_ports(3)]
    os.makedirs(node.dir)
    node_id, key = node.show_key()
    with open(os.path.join(node.dir, "places.json"), "w") as file:
        json.dump({"api": ports[0], "stream": ports[1], "peer": ports[2], "node": node_id, "key": key, "netns": None},
                  file)
    cluster.nodes.append(node)
    cluster.write_config(node, cluster.members(), more)
    node.start()
    wait_for("%s to stand outside" % node.name, lambda: status(node).get("role") in ("outside", "founding"))
    return node


def words_to_add(node, *more):
    return ["add", node.places()["peer"], node.places()["key"], "name=%s" % node.name, *more]


def without_failures(history):
    failed = [write for write in history if write["code"] not in ("ok", "open")]
    check(not failed, "%d writes failed, the first with %s" % (len(failed), failed[:1]))
