"""Servers that validate puts, and the requests that configure them."""
import http.server
import json
import os
import ssl
import threading

import msgpack
from kit.changes import keyed, must_put
from kit.harness import PATIENCE_S, ask, run_tool, wait_for


class Validator:
    """A server that refuses prices below 0 and counts its requests. It replies while its gate is open."""

    def __init__(self):
        outer = self

        class Check(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                changes = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["changes"]
                outer.asked += len(changes)
                outer.gate.wait(PATIENCE_S)
                good = all(change["data"]["eur"] > 0 for change in changes)
                self.send_response(outer.status or (204 if good else 422))
                self.end_headers()

            def log_message(self, *_unused):
                pass
        self.asked, self.status, self.gate = 0, 0, threading.Event()
        self.gate.set()
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Check)
        self.server.daemon_threads = True
        self.url = "http://127.0.0.1:%d/" % self.server.server_port
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()


def set_validator(node, name="prices", **fields):
    return must_put(node.places()["api"], dict(fields, name=name), validator=True)["ts"]


def put_once(node, eur, txid=None, seconds=1.0, **terms):
    """One attempt by hand: the reply, None if there is none in time."""
    api = node.places()["api"]
    hello = ask(api, "hello", 1.0)
    if hello is None or not hello.get("now"):
        return None
    more = {"deadline": hello["now"] + 1_000_000_000} if terms else {}
    body = dict(more, changes=[{"tags": ["coke/a"], "data": json.dumps({"eur": eur}).encode()}])
    return ask(api, "put", seconds, txid=txid or os.urandom(16), born=hello["born"], attempt=1,
               body=msgpack.packb(body, use_bin_type=True))


def price(node, eur, tag="coke/prices", *flags):
    return run_tool(node, "put", json.dumps({"eur": eur}), "--key", "price/7", "--tag", tag, *flags)


def schema_example(example, lines):
    """The manual's other example: the first one, with another end of do_POST."""
    schema = {"type": "object", "required": ["eur"], "properties": {"eur": {"type": "number"}}}
    start, end = example.index("        good = "), example.index("http.server.Threading")
    return "import jsonschema\nschema = jsonschema.Draft7Validator(%r)\n%s%s\n%s" % (
        schema, example[:start], lines, example[end:])


class StatusValidator(http.server.ThreadingHTTPServer):
    """A validator that replies with `status` while its gate is open."""
    request_queue_size = 256

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.server.authorization = self.headers["Authorization"]
            self.server.asked += 1
            self.server.gate.wait(PATIENCE_S)
            self.send_response(self.server.status)
            self.end_headers()
            self.wfile.write(b"too cheap" if self.server.status == 422 else b"")

        def log_message(self, *_unused):
            pass

    def __init__(self, certificate=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.status, self.asked, self.gate = 204, 0, threading.Event()
        self.authorization = None
        self.gate.set()
        self.url = "%s://127.0.0.1:%d/" % ("https" if certificate else "http", self.server_port)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, certificate + ".key")
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_unused):
        """Failed handshakes and closed connections are expected."""


def priced_change(tag, data=b'{"eur": 1}'):
    return {"key": "k", "tags": [tag], "data": data}


def validate(node, writer, tag, url, **fields):
    """Sets a validator for the tag, and waits until the process that asks validators has started."""
    set_validator(node, tag, url=url, tag=tag, **{"timeout_ms": 3000, **fields})
    wait_for("the validator process", lambda: writer.ask(keyed("ready"))["verb"] == "put_done")


class FragileValidator(http.server.ThreadingHTTPServer):
    """Accepts a put, unless the request is above `bytes_max` or contains the word in `trigger`. It then fails in the
    way that `fault` names: with that HTTP status, "hang" or "close"."""
    request_queue_size = 256

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            server, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
            fails = len(body) > server.bytes_max or server.trigger in body
            server.failed += fails
            if fails and server.fault == "hang":
                self.rfile.read(1)  # until the leader gives up
            elif not fails or server.fault != "close":
                self.send_response(server.fault if fails else 204)
                self.end_headers()

        def log_message(self, *_unused):
            pass

    def __init__(self, fault, bytes_max=1 << 30):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.fault, self.bytes_max, self.trigger, self.failed = fault, bytes_max, b"malformed", 0
        self.url = "http://127.0.0.1:%d/" % self.server_port
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_unused):
        """Closed connections are expected."""
