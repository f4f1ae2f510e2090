"""The consumer for the gateway: consumer_events.py PORT QUERY. README.md describes its output.

Like a browser's EventSource, it reconnects with the last id when a stream ends, and gives up at any status but 200."""
import json
import socket
import sys
import time


def events(stream):
    event = {}
    for line in stream:
        if line == b"\n":
            yield event
            event = {}
        else:
            name, _, value = line.decode().rstrip("\n").partition(": ")
            event[name] = value


def show(event):
    line = {"cursor": event["id"]}
    if "data" in event and "event" not in event:
        change = json.loads(event["data"])
        line.update(change, id=change["_id"], data=change.get("data_text"))
    print(json.dumps(line), flush=True)


def connect(port, query, last_id):
    with socket.create_connection(("127.0.0.1", port)) as connection:
        resume = "Last-Event-ID: %s\r\n" % last_id if last_id else ""
        connection.sendall(("GET /changes?%s HTTP/1.0\r\nHost: 127.0.0.1\r\nAccept: text/event-stream\r\n%s\r\n" % (
            query, resume)).encode())
        stream = connection.makefile("rb")
    status = stream.readline()
    while stream.readline().strip():
        pass
    if status and status.split()[1] != b"200":
        sys.exit(stream.read().decode())
    return stream


def main(port, query):
    last_id = None
    while True:
        try:
            with connect(port, query, last_id) as stream:
                for event in events(stream):
                    if event.get("event") == "end":
                        sys.exit(event["data"])
                    if "id" in event:
                        show(event)
                        last_id = event["id"]
        except ConnectionError:
            pass
        time.sleep(0.2)


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2])
