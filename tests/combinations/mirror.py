"""The mirror for Python: mirror.py OPTIONS. README.md describes its output."""
import json
import signal
import sys

import changeagent


def print_state(snapshot):
    changes = map(snapshot.change, snapshot)
    rows = [{"id": change.id, "key": change.key, "tags": change.tags, "data": change.text()} for change in changes]
    print(json.dumps({"id": snapshot.id, "state": rows}), flush=True)


def main(options):
    with changeagent.Client(*options["endpoints"], credentials=options["credentials"]) as client:
        mirror = client.mirror(**options["mirror"])
        mirror.on_change(lambda _: print_state(mirror.snapshot()), initial=True)
        signal.pause()


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
