"""Writes keys with the Python library, as ../rivals/libraries.py describes."""
import asyncio
import sys
import time

import changeagent

DEADLINE_S = 2


async def main(endpoints, terms, prefix, outstanding, size, seconds):
    puts, data = [], b"x" * int(size)

    async def write():
        while (begun := time.monotonic()) < end:
            number = len(puts)
            puts.append(None)
            key, id = prefix + str(number), 0
            try:
                id = (await client.put(data, key=key, deadline=DEADLINE_S if terms == "deadline" else None,
                                       expect=changeagent.Expect(key=key, id=0) if terms == "condition" else None)).id
            except changeagent.Error:
                pass
            puts[number] = "%d %d" % (id, (time.monotonic() - begun) * 1e6)
    async with changeagent.AsyncClient(*endpoints.split(",")) as client:
        end = time.monotonic() + int(seconds)
        await asyncio.gather(*(write() for _ in range(int(outstanding))))
    print("\n".join(puts))


asyncio.run(main(*sys.argv[1:]))
