"""The copy and the worker of the gateway: consumer_follow.py PORT QUERY [ID]. README.md describes its output.

It keeps only the rule that the manual gives. It prints an event's id as the cursor, except while a copy is loading."""
import contextlib
import http.client
import json
import signal
import sys
import time

from consumer_events import events


class Follower:
    def __init__(self, port, query, last_id=""):
        self.port, self.path, self.id = port, "/follow?" + query, last_id
        self.is_loading, self.stored_id, self.stored_at = False, last_id, 0.0

    def request(self, method):
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        connection.request(method, self.path, headers={"Last-Event-ID": self.id, "Connection": "close"})
        return connection.getresponse()

    def acknowledge(self):
        self.stored_at = time.monotonic()
        if self.id != self.stored_id:
            with contextlib.suppress(ConnectionError), self.request("PUT") as reply:
                self.stored_id = self.id if reply.status == 200 else ""

    def show(self, event):
        name = event.get("event")
        self.is_loading = name == "reset" or self.is_loading and name != "live"
        line = {} if self.is_loading else {"cursor": event["id"]}
        if name == "reset":
            line = {"reset": 0}
        elif "data" in event and not name:
            change = json.loads(event["data"])
            line.update(change, id=change["_id"], data=change.get("data_text"))
        if line:
            sys.stdout.write(json.dumps(line) + "\n")
            sys.stdout.flush()

    def read(self, reply):
        self.stored_id = ""  # the start of a stream can change the row
        for event in events(reply):
            if event.get("event") == "warning":
                print(event["data"], file=sys.stderr, flush=True)
            elif "id" in event:
                self.show(event)
                self.id = event["id"]
                if event.get("event") == "live" or time.monotonic() >= self.stored_at + 1:
                    self.acknowledge()

    def run(self):
        while True:
            with contextlib.suppress(ConnectionError, http.client.IncompleteRead), self.request("GET") as reply:
                if reply.status == 200:
                    self.read(reply)
                elif reply.status not in (429, 503):
                    sys.exit(reply.read().decode())
            time.sleep(0.2)


def main(port, *arguments):
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    follower = Follower(int(port), *arguments)
    try:
        follower.run()
    except KeyboardInterrupt:
        if follower.id:
            follower.acknowledge()


if __name__ == "__main__":
    main(*sys.argv[1:])
