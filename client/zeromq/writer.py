"""Usage: writer.py tcp://HOST:PORT TAG DATA [CREDENTIALS]"""
import os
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


def request(verb: str, **fields: Any) -> Any:
    """Sends a request, retrying for 10 s. Each attempt begins with the `hello` handshake, because the node may have
    restarted."""
    deadline = time.monotonic() + 10
    while True:
        reply = exchange("hello", certificate=credentials.get("certificate"))
        if "error" not in reply:
            reply = exchange(verb, **fields)
        if "error" not in reply:
            return reply
        if not reply["retryable"] or time.monotonic() > deadline:
            sys.exit(f"{verb}: {reply['error']}: {reply['detail']}")
        time.sleep(reply.get("retry_after_ms", 0) / 1000)


requests = connect(zmq.REQ, endpoint)
body = {"changes": [{"tags": [tag], "data": os.fsencode(sys.argv[3])}]}
# Every attempt has the same write id (`txid`) and creation time (`born`), so the change is written at most once.
print(request("put", txid=os.urandom(16), born=request("head")["born"], body=body)["id"])
