"""The clusters of the conformance suite: today's nodes with an authority, and such with one of release 1.5.0."""
import os
import re
import subprocess

import msgpack
import zmq
from kit.harness import ask_until, check, put_map, tool, wait_for
from kit.releases import OLDER, older_programs, start_with
from proxy import Proxy


def run_command(*words):
    done = subprocess.run([os.path.join(tool.BIN, "changeagent"), *words], capture_output=True, text=True, check=False)
    check(done.returncode == 0, "%s: %s" % (" ".join(words), done.stderr))


def read_credentials(path):
    with open(path, encoding="utf-8") as file:
        return dict(re.findall(r'^ +(\S+) = "(.*)"$', file.read(), re.M))


def sign(authority, name, *more):
    """A certificate for changes below the path cert."""
    run_command("authority", "sign", authority, "client", name, "--read", "cert/*", "--write", "cert/*", *more)


def add_server_key(authority, name):
    """The file of the operator, with another key of the cluster before the one that the nodes have."""
    path, other = os.path.join(authority, name + ".cred"), zmq.curve_keypair()[0].decode()
    with open(os.path.join(authority, "operator.cred"), encoding="utf-8") as file:
        text = file.read().replace("    server-key", '    server-key = "%s"\n    server-key' % other)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
        file.write(text)
    return path


def renew(cluster, name):
    """Another key, and the old one has no rights any more."""
    old = read_credentials(os.path.join(cluster.authority, name + ".cred"))["public-key"]
    sign(cluster.authority, name, "--new-key")
    run_command("authority", "revoke", cluster.authority, name, "--public-key", old, "--endpoints",
                cluster.nodes[0].recorded()["keyed_api"])

    def is_known_everywhere():  # a write that a node takes before that is refused for good
        lists = [ask_until(node.places()["api"], "clients", "clients_are")["revoked"] for node in cluster.nodes]
        return all(rows == lists[0] for rows in lists) and lists[0]
    wait_for("all nodes to know the revocation", is_known_everywhere)


def name_addresses(cluster):
    """So that each node names the others to clients with keys."""
    changes = ["%s api=%s" % (node.places()["node"], node.recorded()["keyed_api"]) for node in cluster.nodes]
    run_command("member", "set", *" and set ".join(changes).split(), "--endpoints", cluster.nodes[0].places()["api"])


def wait_for_addresses(cluster, node):
    """Nodes look for news of the members every few seconds."""
    socket = zmq.Context.instance().socket(zmq.REQ)
    socket.linger = 0
    socket.curve_publickey, socket.curve_secretkey = (key.encode() for key in cluster.client_key)
    socket.curve_serverkey = read_credentials(os.path.join(cluster.authority, "operator.cred"))["server-key"].encode()
    socket.connect(node.recorded()["keyed_api"])

    def are_known():
        socket.send(msgpack.packb({"verb": "hello"}))
        return len(msgpack.unpackb(socket.recv()).get("endpoints", ())) == len(cluster.nodes)
    wait_for("the addresses of all nodes", are_known, every=0.1)
    socket.close()


def open_proxies(cluster):
    """One before the plain endpoint of each node."""
    places = [node.places() for node in cluster.nodes]
    cluster.proxies = [Proxy(number, place["api"], place["stream"], tool.free_ports(2))
                       for number, place in enumerate(places, 1)]


def open_older(sandbox):
    """Three nodes, of which the first one is of release 1.5.0; None: its commit is not in this clone. See
    tests/cluster/build-older."""
    if not os.path.exists(os.path.join(OLDER, "done")):
        return None
    cluster = sandbox.cluster(3, start=False)
    start_all = cluster.up

    def up():
        start_with(older_programs(), [node for node in cluster.nodes[:1] if not node.processes()])
        start_all()
    cluster.up = up
    cluster.up()
    open_proxies(cluster)
    return cluster


def open_cluster(sandbox):
    """Three nodes with endpoints for keys, too, and an authority."""
    cluster = sandbox.cluster(3, start=False)
    cluster.sandbox = sandbox
    cluster.authority = os.path.join(sandbox.dir, "ca")
    cluster.client_key = [key.decode() for key in zmq.curve_keypair()]
    run_command("authority", "new", cluster.authority)
    for node in cluster.nodes:
        run_command("authority", "sign", cluster.authority, "server", node.name, "--public-key", node.places()["key"])
        ports = tool.free_ports(2)
        cluster.write_config(node, cluster.members(), {
            "node": {"credentials": os.path.join(cluster.authority, node.name + ".cred")},
            "api": {"keyed_listen": "tcp://127.0.0.1:%d" % ports[0], "keyed_stream": "tcp://127.0.0.1:%d" % ports[1]}})
    cluster.up()
    name_addresses(cluster)
    put_map(cluster.nodes[0].places()["api"], {"name": "test", "key": cluster.client_key[0]}, client=True)
    open_proxies(cluster)
    return cluster
