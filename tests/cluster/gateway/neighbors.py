"""One token that waits, or that reaches its limits, does not hinder another token at the same gateway."""
import contextlib
import json
import select
import signal
import socket

from kit.gateway import EVENTS, JSON, READ_THREADS, Gateway, Tenant, body_of, new_token, read_until, send, token_flags
from kit.harness import check, must_stay, status, tool, wait_for
from kit.nodes import wait_level
from kit.retention import over_quota, rules_of, set_rule
from kit.validators import Validator, set_validator


class Neighbors(contextlib.ExitStack):
    """A gateway with the tokens `coke` and `pepsi`. At the end of a `with` block, it closes the held connections."""

    def __init__(self, sandbox, *flags, limit=None, tenant=None):
        super().__init__()
        self.node = tenant.node if tenant else sandbox.cluster(1).nodes[0]
        wait_level(self.node)
        self.coke, coke = new_token("coke", "--read", "coke/*", "--write", "coke/*",
                                    *(("--limit", limit) if limit else ()))
        self.pepsi, pepsi = new_token("pepsi", "--read", "pepsi/*", "--write", "pepsi/*")
        self.lines = [coke, pepsi]
        self.gateway = Gateway(sandbox, [self.node], *flags, *token_flags(sandbox, *self.lines),
                               api=tenant and tenant.api)

    def connect(self, text=""):
        line = self.enter_context(socket.create_connection(("127.0.0.1", self.gateway.port), 20))
        line.sendall(text.encode())
        return line

    def begin_write_of_coke(self, missing=0, headers=""):
        """Sends a write without the last `missing` bytes of its body."""
        body = json.dumps({"tags": ["coke/a"], "data": {"eur": 1}})
        return self.connect("POST /changes HTTP/1.0\r\nContent-Type: application/json\r\nAuthorization: %s\r\n%s"
                            "Content-Length: %d\r\n\r\n%s"
                            % (self.coke["Authorization"], headers, len(body) + missing, body))

    def get(self, path, headers):
        return self.enter_context(send(self.gateway, path, headers))

    def stream(self, token):
        line = self.get("/changes", {**EVENTS, **token})
        read_until(line, "event: live")
        return line

    def check_pepsi_overtakes(self, *waiting):
        for _ in range(5):
            self.gateway.write({"tags": ["pepsi/a"]}, **self.pepsi)
        check(not select.select(waiting, [], [], 0)[0], "pepsi had to wait for a write of coke")

    def check_limited(self, name, method, path, body=None, headers=None):
        """Waits until this request of coke is rejected because of the limit `name`."""
        def ask():
            reply = self.gateway.ask(method, path, body, {**JSON, **self.coke, **(headers or {})}, seconds=5)
            return reply[0] == 429 and reply
        _, fields, text = wait_for("429 because of %s" % name, ask)
        check(fields["Retry-After"] == "1" and b" %s=N" % name.encode() in text, "%s %s" % (fields, text))

    def limit_coke(self, changes_s):
        check(set_rule(self.node.places()["api"], "coke/*", changes_s=changes_s)["verb"] == "put_done", "the rule")
        wait_for("the rule", lambda: rules_of(self.node))

    def stall_validator_of_coke(self):
        validator = Validator()
        self.callback(validator.close)
        set_validator(self.node, url=validator.url, tag="coke/*", timeout_ms=3000)
        wait_for("the validator", lambda: self.gateway.write({"tags": ["coke/a"], "data": {"eur": 1}}, **self.coke)
                 and validator.asked)
        validator.gate.clear()
        validator.asked = 0
        return validator


def test_gateway_token_over_its_quota_delays_no_other(sandbox):
    with Neighbors(sandbox) as both:
        both.limit_coke(1)
        both.gateway.write({"changes": [{"tags": ["coke/a"]}] * 8}, **both.coke)
        waiting = both.begin_write_of_coke()
        wait_for("a write over the quota", lambda: over_quota(both.node) > 0)
        both.check_pepsi_overtakes(waiting)


def test_gateway_waits_for_a_quota_only_if_that_can_succeed(sandbox):
    both, change = Neighbors(sandbox), {"tags": ["coke/a"]}
    both.limit_coke(20)
    both.gateway.write({"changes": [change] * 30}, **both.coke)
    both.gateway.write({"changes": [change] * 500}, **both.coke)  # after half a second
    for headers, outcome in (({}, "none"), ({"Idempotency-Key": "k"}, "open")):
        headers = {**JSON, **both.coke, **headers}
        code, fields, text = both.gateway.ask("POST", "/changes", json.dumps(change), headers)
        check(code == 429 and json.loads(text)["outcome"] == outcome and b"coke/*" in text, "%d %s" % (code, text))
        check(int(fields["Retry-After"]) > 10, "the wait that the node asks for: %s" % fields)


def test_gateway_token_with_a_slow_validator_delays_no_other(sandbox):
    with Neighbors(sandbox, "--client-writes", "5", limit="writes_in_flight=2") as both:
        validator = both.stall_validator_of_coke()
        waiting = [both.begin_write_of_coke() for _ in range(5)]
        wait_for("the requests to the validator", lambda: validator.asked >= 2)
        both.check_limited("writes", "POST", "/changes", "not JSON")
        both.check_pepsi_overtakes(*waiting)
        must_stay(0.2, lambda: validator.asked == 2, "more than two writes are in flight")
        validator.gate.set()
        check(all("_id" in body_of(line) for line in waiting), "the writes of coke are done in the end")


def test_gateway_token_cannot_use_up_the_limits_of_the_gateways_key(sandbox):
    tenant = Tenant(sandbox)
    tenant.run("authority", "sign", "ca", "client", "web", "--read", "*", "--write", "*", "--limit", "pending_writes=3")
    with Neighbors(sandbox, *tenant.flags, "--client-writes-in-flight", "2", tenant=tenant) as both:
        validator = both.stall_validator_of_coke()
        waiting = [both.begin_write_of_coke() for _ in range(10)]
        wait_for("the requests to the validator", lambda: validator.asked >= 2)
        both.check_pepsi_overtakes(*waiting)
        validator.gate.set()
        check(all("_id" in body_of(line) for line in waiting), "the writes of coke are done in the end")
        check(status(both.node)["processes"]["api"]["limited_pending_writes"] == 0, "the key reached its limit")


def test_gateway_spaces_the_writes_of_a_token_that_change_nothing(sandbox):
    """They would use up the node's limit `failed_writes_s` for the key that all tokens share."""
    both, path = Neighbors(sandbox, limit="bytes_in_flight=1000"), "/keys/coke/k?tag=coke/a"
    both.gateway.json("PUT", path, "1", {**both.coke, "Idempotency-Key": "k"})
    for body, headers, code in (("1", {"Idempotency-Key": "k"}, 200), ("2", {"Idempotency-Key": "k"}, 409),
                                ("1", {"If-None-Match": "*"}, 412)):
        before = both.gateway.write({"tags": ["pepsi/a"]}, **both.pepsi)["_ts"]
        both.gateway.json("PUT", path, body, {**both.coke, **headers}, code)
        after = both.gateway.write({"tags": ["coke/a"]}, **both.coke)["_ts"]
        check(after - before > 0.9e9, "after %s, the next write of coke did not wait" % headers)


def test_gateway_token_with_all_connections_locks_out_no_other(sandbox):
    with Neighbors(sandbox, "--connections", "16") as both:
        for _ in range(16):
            both.stream(both.coke)
        both.check_limited("connections", "GET", "/changes")
        streams = [both.stream(both.pepsi) for _ in range(12)]
        written = both.gateway.write({"tags": ["pepsi/a"]}, **both.pepsi)["_id"]
        read_until(streams[-1], '"_id":%d' % written)
        check(both.gateway.ask("GET", "/ready")[0] == 200, "a load balancer would remove the gateway")


def test_gateway_limits_streams_and_long_polls_until_the_token_file_raises_them(sandbox):
    with Neighbors(sandbox, "--client-streams", "1", "--client-long-polls", "1") as both:
        first = both.stream(both.coke)
        both.check_limited("streams", "GET", "/changes", None, EVENTS)
        polls = [both.get("/changes?block=60", both.coke) for _ in range(2)]
        rejected = select.select(polls, [], [], 10)[0]
        check(len(rejected) == 1 and "long_polls=N" in body_of(rejected[0])["error"], "the second long poll")
        both.stream(both.pepsi)
        token_flags(sandbox, both.lines[0] + " streams=2", both.lines[1])
        wait_for("the new limit", lambda: "tokens_read" in both.gateway.said())
        both.stream(both.coke)
        both.check_limited("streams", "GET", "/changes", None, EVENTS)
        read_until(first, '"_id":%d' % both.gateway.write({"tags": ["coke/a"]}, **both.coke)["_id"])


def test_gateway_limits_the_bodies_that_a_token_is_uploading(sandbox):
    with Neighbors(sandbox, "--client-body-bytes", "1000") as both:
        path, body = "/keys/coke/k?tag=coke/a", b"x" * 2000
        slow = both.begin_write_of_coke(missing=900)
        both.check_limited("body_bytes", "PUT", path, body)
        both.check_limited("body_bytes", "PUT", path, [body])  # chunked
        both.check_pepsi_overtakes(slow)
        slow.close()
        wait_for("room for a body", lambda: both.gateway.ask("PUT", path, body, both.coke)[0] == 200)


def test_gateway_token_with_slow_reads_leaves_threads_to_others(sandbox):
    """A large body is parsed in a read thread, and an invalid one is rejected without the cluster."""
    with Neighbors(sandbox) as both:
        api = both.node.processes()["api"]
        tool.send_signal(api, signal.SIGSTOP)
        both.callback(tool.send_signal, api, signal.SIGCONT)
        reads = [both.get("/changes", both.coke) for _ in range(4 * READ_THREADS)]
        both.gateway.json("POST", "/changes", "x" * 100000, both.pepsi, 400)
        check(not select.select(reads, [], [], 0)[0], "pepsi had to wait until a read of coke timed out")


def test_gateway_closes_idle_connections_of_the_client_with_the_most(sandbox):
    request = "HEAD /changes HTTP/1.1\r\nHost: localhost\r\nAuthorization: %s\r\n\r\n"
    with Neighbors(sandbox, "--connections", "4") as both:
        stream, kept = both.stream(both.pepsi), both.connect(request % both.pepsi["Authorization"])
        read_until(kept, "\r\n\r\n")
        for unfinished in ("", "GET /changes HTTP/1.1\r\nHost:", "POST /changes HTTP/1.1\r\nContent-Length: 9\r\n\r\n",
                           "GET /health HTTP/1.1\r\nContent-Length: 9\r\n\r\n", request % both.coke["Authorization"]):
            for _ in range(150):
                line = both.connect(unfinished)
                if "Authorization" in unfinished:
                    read_until(line, "\r\n\r\n")
            read_until(stream, '"_id":%d' % both.gateway.write({"tags": ["pepsi/a"]}, **both.pepsi)["_id"])
            kept.sendall((request % both.pepsi["Authorization"]).encode())
            check(" 200 " in read_until(kept, "\r\n\r\n"), "the idle connection of pepsi")


def test_gateway_keeps_the_idempotency_keys_of_tokens_apart(sandbox):
    with Neighbors(sandbox) as both:
        key, change = {"Idempotency-Key": "k"}, {"tags": ["pepsi/a"]}
        validator = both.stall_validator_of_coke()
        waiting = both.begin_write_of_coke(headers="Idempotency-Key: k\r\n")
        wait_for("the request to the validator", lambda: validator.asked)
        written = both.gateway.write(change, **both.pepsi, **key)["_id"]
        validator.gate.set()
        check(body_of(waiting)["_id"] == written + 1, "coke has a write of its own")
        both.gateway.json("POST", "/changes", '{"tags":["coke/b"],"data":{"eur":2}}', {**both.coke, **key}, 409)
        check(both.gateway.write(change, **both.pepsi, **key)["_id"] == written, "the write of pepsi is done once")


def test_gateway_without_tokens_tells_clients_apart_by_address(sandbox):
    gateway = Gateway(sandbox, sandbox.cluster(1).nodes, "--client-connections", "1")
    with send(gateway, "/changes", EVENTS) as line:
        read_until(line, "event: live")
        check("client_connections" in gateway.json("GET", "/changes", status=429)["error"], "the same address")
        with socket.create_connection(("127.0.0.1", gateway.port), 20, ("127.0.0.2", 0)) as other:
            other.sendall(b"GET /changes HTTP/1.0\r\n\r\n")
            check(body_of(other)["changes"] == [], "another address")
