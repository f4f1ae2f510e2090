"""A node under --postgres, and a page without a browser."""
import base64
import contextlib
import hmac
import http.client
import json
import os
import shutil
import subprocess
import threading
import time

from kit.backups import backup
from kit.commands import CHANGEAGENT, CHANGEAGENTD, execute
from kit.files import read_text, write_file
from kit.harness import PATIENCE_S, check, tool, wait_for

GATEWAY = os.path.join(tool.BIN, "changeagent-gateway")


def sign(secret, **claims):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
    parts = {"alg": "HS256"}, {"iss": "app", "aud": "changeagent", "exp": int(time.time()) + 3600, **claims}
    text = ".".join(encode(json.dumps(part).encode()) for part in parts)
    return text + "." + encode(hmac.digest(secret.encode(), text.encode(), "sha256"))


class LiveNode:
    """changeagentd --postgres, with its gateway at a free port. Without `place`, it runs only that gateway."""

    def __init__(self, sandbox, place, name="live", env=None):
        self.sandbox, self.name, self.env = sandbox, name, env
        self.data, self.log, self.tokens = (os.path.join(sandbox.dir, name + end) for end in ("", ".txt", ".tokens"))
        self.port, peer, api, stream = tool.free_ports(4)
        self.url = "http://127.0.0.1:%d" % self.port
        self.api = "ipc://%s/run/requests.sock" % self.data if place or env else "tcp://127.0.0.1:%d" % api
        config = 'consensus\n    listen = "tcp://127.0.0.1:%d"\ngateway\n    listen = "127.0.0.1:%d"\n' % (
            peer, self.port)
        if not place and not env:
            config += '    tokens = "%s"\napi\n    listen = "%s"\n    stream = "tcp://127.0.0.1:%d"\n' % (
                self.tokens, self.api, stream)
        self.argv = [CHANGEAGENTD, "--config", write_file(self.data + ".conf", config), "--data", self.data,
                     *["--postgres", place] * bool(place), *["--tokens", self.tokens] * bool(place or env)]
        self.secret = execute(GATEWAY, "--new-token", "app/{tenant}", "--read", "shop/{tenant}/*", "--tokens",
                              self.tokens, code=0).stdout.strip()
        self.start()

    def places(self):
        return {"api": self.api}

    def start(self):
        self.process = self.sandbox.run(self.argv, stdin=subprocess.DEVNULL, stderr=self.log,
                                        env=dict(os.environ, **self.env or {}))

        def is_up():
            check(self.process.poll() is None, self.said()[-1500:])
            return self.cli("head", "--linearizable", "--timeout", "1s").returncode == 0
        wait_for("the node", is_up)

    def said(self):
        return read_text(self.log)

    def cli(self, *words):
        return execute(CHANGEAGENT, *words, "-e", self.api)

    def children(self):
        return {name: one for name, one in json.loads(read_text(self.data, "run/pids.json"))["pids"].items()}

    def kill(self):
        children = self.children().values()
        self.process.kill()
        self.process.wait()
        wait_for("the end of the node", lambda: not any(map(tool.lives, children)))

    def save(self):
        """Returns the directory of a new backup."""
        path = os.path.join(self.sandbox.dir, "backup." + os.urandom(4).hex())
        code, said = backup(self, path)
        check(code == 0, said)
        return path

    def restore(self, path):
        """With None, only deletes the directory."""
        self.kill()
        shutil.rmtree(self.data)
        if path:
            execute(*self.argv, "--restore-only", path, code=0, env=dict(os.environ, **self.env or {}))
        self.start()

    def findings(self):
        """What `doctor` says about tables and relays."""
        return [line for line in self.cli("doctor", "-o", "json").stdout.splitlines()
                if "outbox relay" in line or "pages wait" in line]

    def headers(self, tenant):
        return {"Authorization": "Bearer " + sign(self.secret, tenant=tenant)}


class Page(contextlib.AbstractContextManager):
    """Follows a tenant as the browser module does. `on_live` gets the rows of each state that is not stale."""

    def __init__(self, node, tenant, on_live=lambda rows: None, last_id=""):
        self.node, self.tenant, self.on_live, self.id = node, tenant, on_live, last_id
        self.rows, self.shown, self.is_stale, self.refusal, self.receipts = {}, None, True, "", set()
        self.failure, self.stops, self.line = None, False, None
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def __exit__(self, *_):
        self.stops = True
        with contextlib.suppress(OSError, AttributeError):
            self.line.sock.shutdown(2)
        self.thread.join(PATIENCE_S)
        check(self.failure is None, repr(self.failure))

    def run(self):
        while not self.stops and self.failure is None:
            self.line = http.client.HTTPConnection("127.0.0.1", self.node.port, timeout=20)
            try:
                self.line.request("GET", "/follow?current=true", None,
                                  {"Last-Event-ID": self.id, **self.node.headers(self.tenant)})
                self.read(self.line.getresponse())
            except (OSError, http.client.HTTPException):
                pass
            except Exception as failure:  # the test raises it
                self.failure = failure
            self.is_stale = True
            self.line.close()
            time.sleep(0.1)

    def read(self, reply):
        if reply.status != 200:
            self.refusal = reply.read().decode()
            return check(reply.status == 503, "%d %s" % (reply.status, self.refusal))
        fields = {}
        while not self.stops and (line := reply.readline().decode()).endswith("\n"):
            if line != "\n":
                fields.update([line[:-1].split(": ", 1)])
                continue
            self.take(fields)
            fields = {}

    def take(self, fields):
        self.id = fields.get("id", self.id)
        data = json.loads(fields.get("data", "{}"))
        if fields.get("event") == "reset":
            self.rows = {}
        elif fields.get("event") == "live":
            self.shown, self.is_stale, self.refusal = dict(self.rows), "stale" in data, ""
            if not self.is_stale:
                self.on_live(self.shown)
        elif "/.receipt/" in data.get("key", ""):
            self.receipts.add(data["key"])
        elif data.get("delete"):
            self.rows.pop(data["key"], None)
        elif "key" in data:
            self.rows[data["key"]] = data["data"]

    def wait(self, what, holds):
        wait_for(what, lambda: check(self.failure is None, repr(self.failure)) or holds(), every=0.02)

    def wait_live(self, rows):
        self.wait("the rows of the table", lambda: not self.is_stale and self.shown == rows)

    def wait_refused(self, text):
        self.wait("503 with " + text, lambda: text in self.refusal)


def prices_of(shop, tenant="t1"):
    rows = shop.sql("SELECT to_json(t) FROM (SELECT id, tenant, eur FROM price WHERE tenant = '%s') AS t" % tenant)
    return {"shop/%s/price/%d" % (tenant, row["id"]): row for row in map(json.loads, rows.splitlines())}
