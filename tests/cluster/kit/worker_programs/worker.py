"""The Python workers of kit/workers.py: blocking|asyncio NAME ENDPOINT..."""
import asyncio
import signal
import sys
import time

import changeagent


def work(name, *endpoints):
    signals = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    with changeagent.Client(*endpoints) as client, client.follow(consumer=name) as follower:
        while not signals:
            if change := follower.next(0.1):
                time.sleep(int(change.data) / 1000)
                print(change.id, flush=True)
                follower.ack()


async def work_async(name, *endpoints):
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with changeagent.AsyncClient(*endpoints) as client:
        async with client.follow(consumer=name, manual_ack=True) as follower:
            while not stop.is_set():
                for change in await follower.next_batch(1, 0.1):
                    await asyncio.sleep(int(change.data) / 1000)
                    print(change.id, flush=True)
                    follower.ack()


if __name__ == "__main__":
    if sys.argv[1] == "asyncio":
        asyncio.run(work_async(*sys.argv[2:]))
    else:
        work(*sys.argv[2:])
