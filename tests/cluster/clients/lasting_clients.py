"""Clients that run for a long time, while a node is restored by mistake or cannot read its data."""
import json
import os
import threading
from pathlib import Path

from kit.backups import backup, restore_in_place, restored
from kit.commands import CHANGEAGENT, endpoints_of, run_merged
from kit.connections import begin_at
from kit.files import text_of
from kit.gateway import EVENTS, Gateway, send
from kit.harness import check, status, wait_for, wait_leader
from kit.keys import Model
from kit.node_library import NODE_LIBRARY, need_library
from kit.nodes import one_node, wait_level
from kit.python_library import LIBRARY, changeagent, front_of, proxy

# These print the value of each change.
PYTHON = """
import sys, changeagent
client = changeagent.Client(*sys.argv[2:])
for event in client.watch("app/") if sys.argv[1] == "watch" else client.follow():
    print(getattr(event, "data", b"")[:20], flush=True)
"""
NODE = """
const { Client } = await import(%s), client = new Client(process.argv.slice(2));
for await (const event of process.argv[1] === "watch" ? client.watch("app/") : client.follow())
  console.log((event.change ?? event).text?.().slice(0, 20));
""" % json.dumps(NODE_LIBRARY)


class Clients:
    """Programs that print the values that they receive."""

    def __init__(self, sandbox):
        self.sandbox, self.has_ended = sandbox, {}

    def path(self, name):
        return os.path.join(self.sandbox.dir, name + ".out")

    def run(self, name, *argv):
        with open(self.path(name), "wb") as out:
            process = self.sandbox.run(argv, stdout=out, stderr=out, cwd=self.sandbox.dir,
                                       env=dict(os.environ, PYTHONPATH=LIBRARY))
        self.has_ended[name] = lambda: process.poll() is not None

    def stream(self, name, endpoints, path):
        line = send(Gateway(self.sandbox, [], name=name, api=",".join(endpoints)), path, EVENTS)
        line.settimeout(None)

        def copy():
            with open(self.path(name), "wb", buffering=0) as out:
                for data in iter(lambda: line.recv(1 << 16), b""):
                    out.write(data)
        thread = threading.Thread(target=copy, daemon=True)
        thread.start()
        self.has_ended[name] = lambda: not thread.is_alive()

    def start(self, kind, endpoints):
        """`kind` is watch or follow. `endpoints` returns those for one program."""
        need_library()
        start = ["app/"] if kind == "watch" else ["--since", "0"]
        self.run("c " + kind, CHANGEAGENT, "-e", ",".join(endpoints()), kind, *start)
        self.run("python " + kind, "/usr/bin/python3", "-c", PYTHON, kind, *endpoints())
        self.run("node " + kind, "node", "--input-type=module", "-e", NODE, kind, *endpoints())

    def sync(self, endpoints):
        self.run("sync", CHANGEAGENT, "-e", ",".join(endpoints), "sync", "app/", "live", "--reload",
                 "cat live/a >> sync.out.values")

    def having(self, text):
        return {name for name in self.has_ended
                if text in text_of(self.path(name)) + text_of(self.path(name) + ".values")}

    def wait(self, text):
        for name, has_ended in self.has_ended.items():
            wait_for("%r from %s" % (text, name), lambda: has_ended() or name in self.having(text), every=0.1)
        lacking = set(self.has_ended) - self.having(text)
        check(not lacking, "ended: %r" % {name: text_of(self.path(name))[-100:] for name in lacking})


def refusal(verb, error, retryable=False, **more):
    return dict(on=verb, do="refuse", fields={"error": error, "retryable": retryable}, **more)


def test_a_watch_keeps_its_history_while_an_endpoint_serves_it(sandbox):
    node, model, clients, saved = one_node(sandbox), Model(), Clients(sandbox), os.path.join(sandbox.dir, "backup")
    # The first page after a reset then has no cursor.
    model.put(node, [("app/a", b'"backed up"')] + [("app/large%d" % number, b"x" * 600000) for number in range(2)])
    backup(node, saved)
    model.put(node, [("app/a", b'"moved on"')])
    stray, pairs = restored(sandbox, sandbox.clusters[0], saved), []

    def endpoints():
        pairs.append((front_of(node), front_of(stray, refusal("watch_keys", "E_NOT_READY", True))))
        return [front.api for front in pairs[-1]]
    clients.start("watch", endpoints)
    clients.sync(endpoints())
    clients.stream("gateway", endpoints(), "/watch?prefix=app/")
    clients.wait("moved on")

    # The watches must try the stray node, and the other one has no leader at first.
    for right, wrong in pairs:
        wrong.faults = proxy.Faults([])
        right.faults = proxy.Faults([refusal("watch_keys", "E_NOT_READY", True),
                                     refusal("head", "E_NO_LEADER", True, count=2)])
    model.put(node, [("app/b", b"ends the long polls")])
    wait_for("pages from the stray node", lambda: all(len(pair[1].faults.sent("watch_keys")) > 2 for pair in pairs))
    check(not clients.having("backed up"), "went back to the backup: %r" % clients.having("backed up"))
    for right, _ in pairs:
        right.faults = proxy.Faults([])
    model.put(node, [("app/a", b'"latest"')])
    clients.wait("latest")
    check(not clients.having("backed up"), "went back to the backup: %r" % clients.having("backed up"))

    # A remnant without a leader does not hold them back.
    for right, _ in pairs:
        right.faults = proxy.Faults([{"on": "watch_page", "do": "set", "fields": {"stale": True, "more": False}},
                                     refusal("head", "E_NO_LEADER", True)])
    model.put(node, [("app/b", b"ends the long polls")])
    clients.wait("backed up")


def test_a_watch_that_resumes_at_a_restored_node_finds_the_others(sandbox):
    nodes, model, saved = sandbox.cluster(3).nodes, Model(), os.path.join(sandbox.dir, "backup")
    leader = wait_level(wait_leader(nodes))
    others = [node for node in nodes if node is not leader]
    model.put(leader, [("app/a", b"backed up")])
    backup(leader, saved)
    model.put(leader, [("app/a", b"moved on")])
    live = os.path.join(sandbox.dir, "live")

    def sync(endpoints):
        code, text = run_merged([CHANGEAGENT, "-e", endpoints, "sync", "app/", live, "--once"])
        check(code == 0, text)
        return text_of(os.path.join(live, "a"))
    sync(endpoints_of([leader]))
    restore_in_place(sandbox, leader, saved)
    wait_leader(others)
    begin_at([endpoints_of([leader])], [endpoints_of([node]) for node in others],
             lambda endpoints: check(sync(endpoints) == "moved on", "it went back to the backup"))
    others[0].kill()
    wait_for("the restored state", lambda: sync(endpoints_of([leader, *others])) == "backed up")


def test_lasting_clients_wait_for_a_node_to_repair_its_data(sandbox):
    node, model, clients, fronts = one_node(sandbox), Model(), Clients(sandbox), []
    model.put(node, [("app/a", b'"repaired"')] + [("app/b", b"x" * 600000)] * 2 + [("app/z", b'"the end"')])

    def endpoints(verbs=("watch_keys", "list", "consumer_page", "put"), **more):
        fronts.append(front_of(node, *[refusal(verb, error, count=1, **more)
                                       for verb in verbs for error in ("E_CORRUPT", "E_IO")]))
        return [fronts[-1].api]
    clients.start("watch", endpoints)
    clients.start("follow", endpoints)
    clients.sync(endpoints())
    clients.run("lock", CHANGEAGENT, "-e", *endpoints(), "lock", "l", "--", "echo", "repaired")
    clients.wait("repaired")
    check(len(clients.having("E_CORRUPT")) == 7, "only these say why they wait: %r" % clients.having("E_CORRUPT"))

    streams = Clients(sandbox)
    # The gateway also watches the sessions of Consul's API.
    streams.stream("gateway watch", endpoints(["watch_keys"], after=1, prefix="app/"), "/watch?prefix=app/")
    streams.wait("the end")

    others, archive = Clients(sandbox), Path(sandbox.dir, "archive")
    others.run("archive", CHANGEAGENT, "-e", *endpoints(), "archive", str(archive), "--follow")
    others.run("rollout", CHANGEAGENT, "-e", *endpoints(), "rollout", str(status(node)["last_id"]), "--expect", "1",
               "--wait", "60s")
    with changeagent.Client(*endpoints()) as client, client.mirror("app/", consumer="mirror") as mirror:
        mirror.wait_ready(60)
        wait_for("the end of rollout", others.has_ended["rollout"])
    check(others.having("1 of 1"), text_of(others.path("rollout")))
    wait_for("the archive", lambda: any("the end" in text_of(path) for path in archive.iterdir()), every=0.1)
