"""The consumer for the Python library: consumer.py blocking|asyncio OPTIONS. README.md describes its output.

The wait after a change times out almost immediately, so that timeouts meet changes in flight. The first waits are short
too, so that the cursor is also examined while the follower starts."""
import asyncio
import json
import signal
import sys

import changeagent

HASTY_S, FIRST_S, IDLE_S = 1e-6, 0.001, 0.25


class Printer:
    def __init__(self):
        self.cursor, self.timeout = "", FIRST_S

    def show(self, follower, change):
        self.timeout = HASTY_S if change else IDLE_S if self.cursor else min(IDLE_S, self.timeout * 1.3)
        line = {"cursor": getattr(change, "cursor", "") or follower.cursor}
        if isinstance(change, changeagent.Reset):
            self.cursor = ""
            print(json.dumps({"reset": change.id}), flush=True)
            return
        if change:
            line.update(id=change.id, key=change.key, tags=list(change.tags), data=change.text(), delete=change.delete)
        if change or line["cursor"] not in ("", self.cursor):
            self.cursor = line["cursor"]
            sys.stdout.write(json.dumps(line) + "\n")
            sys.stdout.flush()


def follow_blocking(options):
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    printer = Printer()
    with changeagent.Client(*options["endpoints"], credentials=options["credentials"]) as client:
        with client.follow(**options["follow"]) as follower:
            while True:
                printer.show(follower, follower.next(printer.timeout))


async def follow_asyncio(options):
    task, printer, signals = asyncio.current_task(), Printer(), []

    def cancel():
        signals.append(signal.SIGTERM)  # wait_for can swallow a cancellation
        task.cancel()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, cancel)
    async with changeagent.AsyncClient(*options["endpoints"], credentials=options["credentials"]) as client:
        async with client.follow(**options["follow"]) as follower:
            while not signals:
                try:
                    change = await asyncio.wait_for(follower.__anext__(), printer.timeout)
                except asyncio.TimeoutError:
                    change = None
                printer.show(follower, change)


def main(kind, options):
    try:
        if kind == "asyncio":
            asyncio.run(follow_asyncio(options))
        else:
            follow_blocking(options)
    except changeagent.Error as error:
        sys.exit("%s fork_id=%d" % (error, error.fork_id))
    except (KeyboardInterrupt, asyncio.CancelledError):
        pass


if __name__ == "__main__":
    main(sys.argv[1], json.loads(sys.argv[2]))
