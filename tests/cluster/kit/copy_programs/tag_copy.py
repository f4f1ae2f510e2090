"""The Python copy of kit/tag_copies.py: TAGS CURSOR ENDPOINT..."""
import json
import sys

import changeagent

tags, cursor, *endpoints = sys.argv[1:]
with changeagent.Client(*endpoints) as client:
    follower = client.follow(tags=tags.split(","), cursor=cursor or None, checkpoint=True)
    for event in follower:
        line = {"reset": 1} if isinstance(event, changeagent.Reset) else {
            "id": event.id, "key": event.key, "delete": event.delete, "tags": event.tags, "data": event.text(),
            "headers": dict(event.headers), "cursor": follower.cursor}
        print(json.dumps(line), flush=True)
