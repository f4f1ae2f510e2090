"""delay_proxy.py MILLISECONDS FROM:TO: forwards TCP connections between two ports on loopback, and delays the bytes of
each direction by that time. It prints a line when it listens, and exits when its input is closed."""
import asyncio
import sys


async def forward(reader, writer, delay_s):
    loop, chunks = asyncio.get_running_loop(), asyncio.Queue()

    async def receive():
        try:
            while data := await reader.read(1 << 18):
                chunks.put_nowait((loop.time() + delay_s, data))
        except OSError:
            pass
        chunks.put_nowait(None)
    receiving = loop.create_task(receive())
    while (chunk := await chunks.get()) is not None and not writer.is_closing():
        if chunk[0] > loop.time():
            await asyncio.sleep(chunk[0] - loop.time())
        writer.write(chunk[1])
    receiving.cancel()
    writer.close()


async def main(delay_s, own, target):
    async def serve(reader, writer):
        try:
            target_reader, target_writer = await asyncio.open_connection("127.0.0.1", target)
        except OSError:
            writer.close()
            return
        await asyncio.gather(forward(reader, target_writer, delay_s), forward(target_reader, writer, delay_s))
    server = await asyncio.start_server(serve, "127.0.0.1", own)
    print("listening", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    server.close()


if __name__ == "__main__":
    asyncio.run(main(float(sys.argv[1]) / 1000, *map(int, sys.argv[2].split(":"))))
