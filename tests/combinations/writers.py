"""Each kind of writer: sends a Write as a user would, and returns what it was told as an Answer.

A patient writer waits for a definite answer as long as its program allows. An impatient one gives up early."""
import http.client
import json
import re
import subprocess
import time
import urllib.parse

import msgpack
import zmq

from kit import harness
from kit.harness import ask, check, tool
from oracle import Fault
from write_oracle import DONE, NOT_DONE, UNKNOWN, Answer

RETRY_S = 1.5  # a client sends a write again if it has no reply after this time


def fields(draft):
    named = {"key": draft.key, "tags": list(draft.tags or ()), "data": draft.data, "delete": draft.delete}
    return {name: value for name, value in named.items() if value}


class Writer:
    is_named = True
    is_single = False  # it prefers requests with one change
    conditions = ("key", "tag", "path")  # the kinds that it can express
    may_reject = ("path",)  # those that it need not evaluate
    abort = None  # or a function that settles a named write

    def __init__(self, world, is_named=True):
        self.world, self.is_named = world, is_named


# ---- the protocol ----


def answer_of(reply):
    if reply and reply["verb"] != "failed":
        return Answer(DONE, (reply["id"], reply["last_id"]))
    if not reply:
        return Answer(UNKNOWN, detail="no reply")
    outcome = UNKNOWN if reply.get("outcome") == "open" else NOT_DONE
    return Answer(outcome, None, reply["error"], reply.get("detail", ""), reply.get("current", 0))


class Protocol(Writer):
    """Follows section 4 of docs/internals/protocol.md."""

    def request(self, write):
        body = {"changes": [fields(draft) for draft in write.drafts]}
        if write.condition:
            kind, name, expected = write.condition
            body["expect"] = [{"key" if kind == "key" else "tag": name, "id": expected}]
        write.name.attempts += 1
        return {"txid": write.name.txid, "born": self.world.born, "attempt": write.name.attempts,
                "body": msgpack.packb(body)}

    def ask_until_definite(self, verb, name, request, is_patient=True):
        """Returns the last reply, or None if there was none."""
        replies = []

        def attempt():
            nodes = list(self.world.nodes) or [self.world.last_voter]
            reply = ask(self.world.api[nodes[(name.txid[0] + len(replies)) % len(nodes)]], verb, RETRY_S, **request())
            replies.append(reply)
            name.is_open |= answer_of(reply).outcome == UNKNOWN
            return not is_patient or reply and not reply.get("retryable")
        self.world.wait("a reply to %s" % verb, attempt)
        return replies[-1]

    def send(self, write, is_patient):
        reply = self.ask_until_definite("put", write.name, lambda: self.request(write), is_patient)
        answer = answer_of(reply)
        if answer.outcome != NOT_DONE or not write.name.is_open or reply["outcome"] == "final":
            return answer
        settled = self.abort(write)  # this attempt failed, but an earlier one may still arrive
        return answer if settled.error == "E_ABORTED" else settled

    def abort(self, write):
        write.name.is_aborted = True
        request = {"txid": write.name.txid, "born": self.world.born, "abort": True}
        return answer_of(self.ask_until_definite("outcome", write.name, lambda: request))

    def pipeline(self, writes, node, meanwhile):
        """Sends each write once, all on one connection. meanwhile() gets a function that waits for the first reply."""
        replies = {}
        with harness.context.socket(zmq.DEALER) as socket:
            socket.linger = socket.sndhwm = socket.rcvhwm = 0
            socket.connect(self.world.api[node])
            for number, write in enumerate(writes):
                socket.send(msgpack.packb({"verb": "put", "req": number + 1, **self.request(write)}))
            meanwhile(lambda seconds: socket.poll(int(seconds * 1000)))
            while len(replies) < len(writes) and socket.poll(int(self.world.patience_s * 1000)):
                reply = msgpack.unpackb(socket.recv())
                replies[reply["req"]] = reply
        return [answer_of(replies.get(number + 1)) for number in range(len(writes))]


# ---- the Python library ----


class Library(Writer):
    """Writes the accounts and the keys with a TTL. With credentials, it is allowed to by `--write-keys`."""

    def __init__(self, world):
        super().__init__(world, is_named=False)
        self.library, access = world.product.library, world.key_access()
        self.client = self.library.Client(*access.endpoints, credentials=access.credentials, timeout=120)

    def send(self, write, is_patient):
        changes = [self.library.Change(draft.data, draft.key, draft.tags, delete=draft.delete, ttl=draft.ttl_s or None)
                   for draft in write.drafts]
        try:
            result = self.client.put_many(changes)
        except self.library.Error as error:
            outcome = UNKNOWN if isinstance(error, self.library.OutcomeOpen) else NOT_DONE
            return Answer(outcome, None, error.name, error.detail)
        return Answer(DONE, (result.id, result.last_id))


# ---- the command line ----


class CommandLine(Writer):
    NOT_DONE_CODES = (1, 2, 4, 6, 10)

    def run(self, words, text="", timeout_ms=120000):
        world, begin = self.world, time.monotonic()
        endpoints = ",".join(world.api[node] for node in list(world.nodes) or [world.last_voter])
        argv = [world.product.command, *words, "-o", "json", "--timeout", str(timeout_ms), "--endpoints", endpoints]
        done = subprocess.run(argv, input=text, capture_output=True, text=True, check=False, timeout=300,
                              env=world.product.environment)
        if done.returncode == 0:
            result = json.loads(done.stdout)
            return Answer(DONE, (result["id"], result["last_id"]))
        check(done.returncode in (5, *self.NOT_DONE_CODES), "%s: code %d: %s" % (argv, done.returncode, done.stderr))
        error = re.search(r"\bE_[A-Z_]+", done.stderr)
        error = error.group() if error else "E_BAD_REQUEST" if done.returncode == 2 else "E_TIMEOUT"
        current = re.search(r"the newest change of the \S+ \S+ is (\d+)", done.stderr)
        return Answer(UNKNOWN if done.returncode == 5 else NOT_DONE, None, error, done.stderr,
                      int(current.group(1)) if current else 0, time.monotonic() - begin > RETRY_S)

    def spell(self, name):
        return "%s.%d" % (name.txid.hex(), self.world.born)

    def send(self, write, is_patient):
        words = ["--write", self.spell(write.name)] if write.name else []
        if write.condition:
            kind, name, expected = write.condition
            words += ["--if-key" if kind == "key" else "--if-tag", "%s=%d" % (name, expected)]
        if not words and all(draft.tags is None for draft in write.drafts):
            words, text = ["delete", *(draft.key for draft in write.drafts)], ""
        else:
            words = ["put", "--changes", "-", *words]
            text = "".join(json.dumps(fields(draft)) + "\n" for draft in write.drafts)
        return self.run(words, text) if is_patient else self.run(words, text, timeout_ms=300)

    def abort(self, write):
        write.name.is_aborted = True
        return self.run(["write", "abort", self.spell(write.name)])


# ---- the gateway ----


class GatewayPost(Writer):
    """Has a gateway of its own, without credentials. Its patience is that of the gateway."""
    conditions = may_reject = ("key",)
    STATUSES = {"E_BAD_REQUEST": 400, "E_TXID_REUSED": 409, "E_PRECONDITION": 412, "E_REJECTED": 422, "E_QUOTA": 429,
                "E_VALIDATOR": 503, "E_NO_LEADER": 503, "E_BUSY": 503, "E_TIMEOUT": 503}

    def __init__(self, world, is_named):
        super().__init__(world, is_named)
        self.port, = tool.free_ports(1)
        self.start()

    def start(self):
        self.process = self.world.start_gateway(self.port, self.world.api.values())
        self.world.wait("the writer's gateway", lambda: self.exchange("GET", "/health", None, {})[0] == 200)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def exchange(self, method, path, body, headers):
        """Returns the status and the body; or, without a reply, None and whether the request may have arrived."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)
        try:
            connection.request(method, path, body, headers)
            reply = connection.getresponse()
            return reply.status, reply.read()
        except (OSError, http.client.HTTPException) as error:
            return None, not isinstance(error, ConnectionRefusedError)
        finally:
            connection.close()

    def request(self, write):
        changes = [{name.replace("data", "data_text"): value for name, value in fields(draft).items()}
                   for draft in write.drafts]
        body = changes[0] if len(changes) == 1 else {"changes": changes}
        return "POST", "/changes", json.dumps(body), {"Content-Type": "application/json"}

    def send(self, write, is_patient):
        method, path, body, headers = self.request(write)
        if write.name:
            headers["Idempotency-Key"] = write.name.txid.hex()
        if write.condition:
            kind, _, expected = write.condition
            name, value = ("If-Match", '"%d"' % expected) if expected else ("If-None-Match", "*")
            headers |= {"If-Match": "*"} if kind == "exists" else {name + " " * (kind == "malformed"): value}
        begin = time.monotonic()
        status, body = self.exchange(method, path, body, headers)
        if status is None:
            return Answer(UNKNOWN if body else NOT_DONE, None, "E_CLOSED", "no reply from the gateway")
        if status == 400 and body.startswith(b"<html>"):  # from libmicrohttpd 1.0, for a malformed header
            return Answer(NOT_DONE, None, "E_BAD_REQUEST", body.decode())
        reply = json.loads(body)
        if status == 200:
            return Answer(DONE, (reply["_id"], reply["lastId"]))
        is_open = reply["outcome"] == "open"
        if status != (504 if is_open else self.STATUSES.get(reply["code"], status)) or status == 504 and not is_open:
            raise Fault("status contradicts the error", "%s got %d: %s" % (write, status, reply))
        return Answer(UNKNOWN if is_open else NOT_DONE, None, reply["code"], reply["error"], reply.get("current"),
                      time.monotonic() - begin > RETRY_S)


class GatewayPut(GatewayPost):
    """PUT and DELETE; POST for what they cannot express."""
    is_single = True
    conditions = ("key", "exists", "malformed")

    @property
    def may_reject(self):
        return ("malformed", "exists") if self.is_named else ("malformed",)

    def request(self, write):
        draft = write.drafts[0]
        if len(write.drafts) > 1 or not draft.key:
            return super().request(write)
        path = "/keys/%s?%s" % (draft.key, urllib.parse.urlencode([("tag", tag) for tag in draft.tags or ()]))
        return ("DELETE", path, None, {}) if draft.delete else ("PUT", path, draft.data, {})
