"""mirror.py LIBRARY PREFIX NAME CREDENTIALS: a service with a Python mirror. It writes the journal of service.py."""
import importlib
import os
import signal
import sys

library, prefix, consumer, credentials = sys.argv[1:]
sys.path.insert(0, library)
changeagent = importlib.import_module("changeagent")


def load(_: object) -> None:
    content = mirror[prefix + "app.conf"].decode().strip()
    with open("journal", "a") as journal:
        if os.path.exists("check-fails"):
            print("check-failed", content, file=journal)
            raise ValueError("the check has failed")
        print("check %s\nload %s none live" % (content, content), file=journal)


endpoints = ["tcp://%s:7603" % address for address in os.environ["CHANGEAGENT_ENDPOINTS"].split(",")]
client = changeagent.Client(*endpoints, credentials=credentials)
mirror = client.mirror(prefix, consumer=consumer)
mirror.on_change(load, initial=True)
while True:
    signal.pause()
