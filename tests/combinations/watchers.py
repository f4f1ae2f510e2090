"""Each kind of watcher. It is opened with a prefix and a cursor, and read() returns its events in the form that
`changeagent watch -o ndjson` prints them."""
import json
import select
import signal
import subprocess

from oracle import Fault


def as_line(library, event):
    if isinstance(event, library.Reset):
        return {"reset": True}
    if isinstance(event, library.Synced):
        return {"synced": event.id, "cursor": event.cursor}
    return {"id": event.id, "key": event.key, "tags": event.tags, "data": event.text(), "delete": event.delete}


class Stepped:
    """The Python library in the test's process. It requests a page only when it is read, so the events of the scenario
    happen between the pages of a scan."""

    def __init__(self, world, access, prefix, cursor, page_size):
        self.library = world.product.library
        self.client = self.library.Client(*access.endpoints, credentials=access.credentials)
        self.watcher = self.client.watch(prefix, cursor, page_size=page_size)

    def read(self, seconds):
        try:
            event = self.watcher.next(seconds)
        except self.library.Error as error:
            raise Fault("watch: ended with %s" % error.name, error.detail) from error
        return [] if event is None else [as_line(self.library, event)]

    def pause(self):
        pass

    def resume(self):
        pass

    def kill(self):
        self.client.close()


class Process:
    """`command` is a function of programs.py."""

    def __init__(self, world, access, prefix, cursor, command):
        self.log, self.buffer = world.path("watcher.log"), b""
        with open(self.log, "wb") as log:
            self.process = world.sandbox.run(command(world, access, prefix, cursor), stdin=subprocess.DEVNULL,
                                             stdout=subprocess.PIPE, stderr=log, bufsize=0,
                                             env=world.product.environment)

    def read(self, seconds):
        if not select.select([self.process.stdout], [], [], seconds)[0]:
            return []
        data = self.process.stdout.read(1 << 16)
        if not data:
            code = self.process.wait()
            with open(self.log, errors="replace") as log:
                raise Fault("watch: ended", "with code %d: %s" % (code, " ".join(log.read()[-300:].split())))
        *lines, self.buffer = (self.buffer + data).split(b"\n")
        return [json.loads(line) for line in lines]

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()
