"""Writers in C, Python and Node and a watcher, which know the cluster only by the DNS name of its Service."""
import json
import os
import sys
import time

from kit.harness import LOAD, ROOT, check, history_check, wait_for
from release import PATIENCE_S

HERE = os.path.dirname(os.path.realpath(__file__))


class Workload:
    def __init__(self, release):
        self.release = release
        release.command("authority", "sign", release.authority, "client", "app", "--read", "*", "--write", "*")
        endpoint, credentials = release.endpoint, str(release.authority / "app.cred")
        host = endpoint.replace("srv://", "tcp://") + ":7603"
        self.writers = {
            "c": release.spawn("c", [LOAD, "--endpoints", endpoint, "--credentials", credentials, "--client", "c",
                                     "--rate", "5", "--keys", "1000000"]),
            "python": release.spawn("python", [sys.executable, "-B", os.path.join(HERE, "writer.py"), host,
                                               credentials], PYTHONPATH=os.path.join(ROOT, "client", "python")),
            "node": release.spawn("node", ["node", os.path.join(HERE, "writer.mjs"), host, credentials]),
        }
        self.watcher = release.spawn("watcher", ["changeagent", "watch", "-o", "ndjson", "--endpoints", endpoint,
                                                 "--credentials", credentials])

    def lines(self, client):
        return list(history_check.read_lines(self.release.dir / (client + ".out")))

    def wait_watched(self, change_id):
        def is_synced():
            check(self.watcher.poll() is None, "the watcher exited with %s" % self.watcher.returncode)
            return any(event.get("synced", 0) >= change_id for event in self.lines("watcher"))
        wait_for("the watcher to reach change %d" % change_id, is_synced, every=1, seconds=PATIENCE_S)

    def wait_progress(self):
        """Waits until each writer has a new write acknowledged, and the watcher has seen it."""
        now = time.monotonic() * 1e6

        def new_ids(name):
            check(self.writers[name].poll() is None, "the %s writer exited" % name)
            return [write["id"] for write in self.lines(name) if write["asked"] > now and write["code"] == "ok"]
        for name in self.writers:
            self.wait_watched(wait_for("a write from " + name, lambda: new_ids(name), every=1, seconds=PATIENCE_S)[0])

    def since(self, began):
        """Returns the longest wait of each writer in seconds, and the writes that failed."""
        writes = {name: [write for write in self.lines(name) if write["answered"] > began * 1e6]
                  for name in self.writers}
        waits = {name: max(write["answered"] - write["asked"] for write in writes[name]) / 1e6 for name in writes}
        return waits, [write for name in writes for write in writes[name] if write["code"] != "ok"]

    def verify(self):
        """Stops the writers, and compares what the clients were told with the log of every server."""
        for name, writer in self.writers.items():
            writer.terminate()
            check(writer.wait(PATIENCE_S) == 0, "the %s writer exited with %d" % (name, writer.returncode))
        history = [write for name in self.writers for write in self.lines(name)]
        logs = {name: [json.loads(line) for line in self.release.execute(
            name.rsplit("-", 1)[1], "dump", "--linearizable").splitlines()] for name in self.release.pods()}
        faults = history_check.check(history, logs, {}, None)
        check(not faults, "; ".join(faults[:5]))
        log = next(iter(logs.values()))
        self.wait_watched(log[-1]["id"])
        watched = {event["key"]: event["id"] for event in self.lines("watcher") if "key" in event}
        check(watched == {change["key"]: change["id"] for change in log}, "the watcher's state differs from the log")
        self.release.say("%d writes acknowledged, none lost" % sum(write["code"] == "ok" for write in history))
