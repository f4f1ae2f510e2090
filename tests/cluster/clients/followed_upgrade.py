"""The named followers of a tenant live through a rolling upgrade from the earlier release."""
import json
import os

from kit.changes import write
from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.consumers import consumer_rows
from kit.credentials import start_keyed_nodes
from kit.files import text_of
from kit.forks import LANGUAGES, open_driver
from kit.harness import PATIENCE_S, check, wait_for, wait_leader
from kit.nodes import is_ready, wait_level
from kit.releases import LEVEL, OLDER, OLDER_LEVEL, older_programs


class LibraryConsumer:
    def __init__(self, sandbox, language, access, name):
        self.driver, self.seen = open_driver(sandbox, language, [], access), []
        check(self.driver.call("follow", consumer=name, checkpoint=True)["result"] == "ok", name)

    def events(self):
        reply = self.driver.call("take", count=0, ms=20)
        check(reply["result"] == "ok", reply)
        self.seen += [row.get("key", "reset") for row in reply["rows"]]
        return self.seen

    def stop(self):
        self.driver.call("ack")
        self.driver.call("unfollow")
        self.driver.call("close")
        self.driver.close()


class EarlierCommand:
    """Stands in for the C library of an earlier release, for which no driver is built."""

    def __init__(self, sandbox, access, name):
        self.path = os.path.join(sandbox.dir, name + ".ndjson")
        with open(self.path, "w") as out:
            self.process = sandbox.run([os.path.join(older_programs(), "changeagent"), "follow", "-o",
                                        "ndjson", "--checkpoint", "--consumer", name, "--credentials",
                                        access["credentials"], "-e", ",".join(access["endpoints"])], stdout=out)

    def events(self):
        rows = map(json.loads, text_of(self.path).split("\n")[:-1])
        return [row.get("key", "reset") for row in rows if "key" in row or "reset" in row]

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)


def test_a_rolling_upgrade_resets_no_consumer(sandbox, monkeypatch):
    authority, nodes = start_keyed_nodes(sandbox, 3, older_programs())
    wait_level(wait_leader(nodes), OLDER_LEVEL)
    access = {"endpoints": [node.keyed.api for node in nodes], "credentials": authority.client("shop", read=["shop/*"])}
    keys = []

    def start(name, is_earlier):
        language = name.split(".")[1]
        if is_earlier and language == "c":
            return EarlierCommand(sandbox, access, name)
        with monkeypatch.context() as patch:
            if is_earlier:
                patch.setenv("CHANGEAGENT_NODE", os.path.join(older_programs(), "..", "node", "index.js"))
                patch.setenv("CHANGEAGENT_PYTHON", os.path.join(OLDER, "client", "python"))
            return LibraryConsumer(sandbox, language, access, name)

    def start_all(kind):
        names = ["shop.%s.%s.%s" % (language, kind, age) for language in LANGUAGES for age in ("earlier", "today")]
        return {name: start(name, name.endswith("earlier")) for name in names}

    def put():
        keys.append("k%d" % len(keys))
        changes = {"key": keys[-1], "tags": ["shop/x"], "data": ""}, {"tags": ["other"], "data": ""}
        return write(wait_leader(nodes), *changes)

    def check_events(consumers, wanted):
        wait_for(keys[-1], lambda: all([keys[-1] in consumer.events() for consumer in consumers.values()]))
        for name, consumer in consumers.items():
            check(consumer.events() == wanted, "%s: %r" % (name, consumer.events()))

    def stop_all(consumers):
        for consumer in consumers.values():
            consumer.stop()

    put()
    running, stopped = start_all("running"), start_all("stopped")
    check_events({**running, **stopped}, ["reset", *keys])
    stop_all(stopped)
    leader = wait_leader(nodes)
    for node in sorted(nodes, key=lambda node: node is leader):
        node.stop()
        node.start()
        wait_for("%s to be ready" % node.name, lambda: is_ready(node))
        put()
        check_events(running, ["reset", *keys])
    for node in nodes:
        wait_level(node, LEVEL)
    stopped = start_all("stopped")
    put()
    check_events(running, ["reset", *keys])
    check_events(stopped, keys[1:])
    stop_all({**running, **stopped})

    # The programs are upgraded last.
    upgraded = {name: start(name, False) for name in [*running, *stopped]}
    last = put()
    check_events(upgraded, keys[-1:])
    stop_all(upgraded)
    rows = consumer_rows(wait_leader(nodes))
    check(len(rows) == len(upgraded) and all(row.get("derived") for row in rows), rows)
    execute(CHANGEAGENT, "rollout", str(last), "--expect", str(len(rows)), "-e", endpoints_of(nodes), code=0)
