"""The watcher for asyncio: watcher.py OPTIONS. README.md describes its output.

The wait after an event times out almost immediately, so that cancellations meet pages in flight."""
import asyncio
import json
import sys

import changeagent
from watchers import as_line

HASTY_S, IDLE_S = 1e-4, 1


async def watch(options):
    async with changeagent.AsyncClient(*options["endpoints"], credentials=options["credentials"]) as client:
        watcher, timeout = client.watch(**options["watch"]), IDLE_S
        while True:
            try:
                event = await asyncio.wait_for(watcher.__anext__(), timeout)
            except asyncio.TimeoutError:
                timeout = IDLE_S
            else:
                timeout = HASTY_S
                print(json.dumps(as_line(changeagent, event)), flush=True)


if __name__ == "__main__":
    asyncio.run(watch(json.loads(sys.argv[1])))
