"""Usage: subscriber.py tcp://HOST:PORT TAG POSITION [CREDENTIALS]"""
import re
import sys
import time
from socket import AF_INET, getaddrinfo
from typing import Any

import msgpack
import zmq

endpoint, tag = sys.argv[1:3]
credentials = dict(re.findall(r'(\S+) = "(.*)"', open(sys.argv[4]).read())) if sys.argv[4:] else {}
for field in ("server-key", "public-key", "secret-key") if sys.argv[4:] else ():
    if field not in credentials:
        sys.exit(f"{field}: missing from the credentials file")


def has_ipv4(address: str) -> bool:
    host = address.partition("//")[2].rpartition(":")[0].strip("[]")
    try:
        return any(family == AF_INET for family, *_ in getaddrinfo(host, None))
    except OSError:
        return False


def connect(kind: int, address: str) -> Any:
    socket = zmq.Context.instance().socket(kind)
    socket.linger, socket.sndtimeo, socket.rcvtimeo = 0, 3000, 3000
    # Enable IPv6 only if needed, because it makes ZeroMQ ignore the IPv4 address of a dual-stack host.
    socket.ipv6 = not has_ipv4(address)
    if kind == zmq.REQ:  # without these options, a lost reply blocks the socket forever
        socket.req_relaxed = socket.req_correlate = 1
    if sys.argv[4:]:
        socket.curve_serverkey = credentials["server-key"].encode()
        socket.curve_publickey = credentials["public-key"].encode()
        socket.curve_secretkey = credentials["secret-key"].encode()
    socket.connect(address)
    return socket


def exchange(verb: str, **fields: Any) -> Any:
    try:
        requests.send(msgpack.packb({"verb": verb, **fields}))
        return msgpack.unpackb(requests.recv())
    except zmq.Again:
        return {"error": "no reply", "detail": "check the node, the endpoint and the keys", "retryable": True}


def check_history(message: Any) -> None:
    global history
    history = history or message.get("history")
    if message.get("history", history) != history:
        sys.exit("the log was replaced")


def request(verb: str, **fields: Any) -> Any:
    """Sends a request, retrying for 10 s. Each attempt begins with the `hello` handshake, because the node may have
    restarted."""
    deadline = time.monotonic() + 10
    while True:
        reply = exchange("hello", certificate=credentials.get("certificate"))
        if "error" not in reply:
            check_history(reply)
            reply = exchange(verb, **fields)
        if "error" not in reply:
            return reply
        if not reply["retryable"] or time.monotonic() > deadline:
            sys.exit(f"{verb}: {reply['error']}: {reply['detail']}")
        time.sleep(reply.get("retry_after_ms", 0) / 1000)


def deliver(change: Any) -> None:
    global position
    position = change["id"]
    print(position, "deleted" if change.get("delete") else change.get("data", b""), flush=True)


def catch_up(target: int) -> None:
    global position
    while True:
        page = request("list", since=position, tags=[tag], min_id=target, limit=1000, bytes=32768)
        for change in page.get("changes", []):
            deliver(change)
        position = max(position, page["scanned_to"])
        if position >= target:
            return


def follow(stream: Any) -> None:
    """Prints the changes from the stream, and returns when the stream has been silent for 3 s. The node sends a
    heartbeat on topic "h" every 400 ms."""
    stream.subscribe("h")
    stream.subscribe(f"t{tag}\0")
    while stream.poll(3000):
        topic, *body = stream.recv_multipart()
        if not body:  # the welcome message of a new connection
            catch_up(position)
        elif topic in (b"h", f"t{tag}\0".encode()):  # other topics can have the same prefix
            message = msgpack.unpackb(body[0])
            check_history(message)
            # A restarted node rejects the subscription until it gets our certificate again. catch_up() sends the
            # certificate in its hello.
            if message["verb"] == "failed":
                print("subscription:", message["detail"], file=sys.stderr)
                catch_up(position)
            if message.get("contact_ms", 0) > 10000:
                sys.exit("the node has lost contact with its cluster")
            if message.get("prev", 0) > position:  # we missed the previous change
                catch_up(message["prev"])
            if message["verb"] == "event" and message["id"] > position:
                deliver(message)


requests, position, history = connect(zmq.REQ, endpoint), int(sys.argv[3]), None
while True:
    hello = request("hello", certificate=credentials.get("certificate"))
    address = endpoint if hello.get("tenant_stream") else hello.get("stream")
    port = (address or sys.exit(hello.get("no_stream", "no stream"))).rpartition(":")[2]
    with connect(zmq.SUB, endpoint.rpartition(":")[0] + ":" + port) as stream:
        follow(stream)
    print("the stream is silent; reconnecting", file=sys.stderr)
