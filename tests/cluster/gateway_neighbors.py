"""Requests of one token that have to wait do not hinder those of another token at the same gateway."""
import json
import select
import socket

from gateway import Gateway, new_token
from gateway_kit import EVENTS, body_of, read_until, send, token_flags
from harness import check, wait_for
from retention import set_rule
from tagrules import over_quota, rules_of
from transactions import level_2
from validators import Validator, set_validator


class Neighbors:
    """A gateway with the tokens `coke` and `pepsi`."""

    def __init__(self, sandbox, *flags):
        self.node = sandbox.cluster(1).nodes[0]
        level_2([self.node])
        (self.coke, coke), (self.pepsi, pepsi) = [new_token(name, "--read", name + "/*", "--write", name + "/*")
                                                  for name in ("coke", "pepsi")]
        self.gateway = Gateway(sandbox, [self.node], *flags, *token_flags(sandbox, coke, pepsi))

    def begin_write_of_coke(self):
        body = json.dumps({"tags": ["coke/a"], "data": {"eur": 1}})
        line = socket.create_connection(("127.0.0.1", self.gateway.port), 20)
        line.sendall(("POST /changes HTTP/1.0\r\nContent-Type: application/json\r\nAuthorization: %s\r\n"
                      "Content-Length: %d\r\n\r\n%s" % (self.coke["Authorization"], len(body), body)).encode())
        return line

    def check_pepsi_overtakes(self, waiting):
        for _ in range(5):
            self.gateway.write({"tags": ["pepsi/a"]}, **self.pepsi)
        check(not select.select([waiting], [], [], 0)[0], "pepsi had to wait for the write of coke")


def test_gateway_token_over_its_quota_delays_no_other(sandbox):
    both = Neighbors(sandbox)
    api = both.node.places()["api"]
    check(set_rule(api, "coke/*", changes_s=1)["verb"] == "put_done", "the rule is set")
    wait_for("the rule", 10, lambda: rules_of(both.node))
    both.gateway.write({"changes": [{"tags": ["coke/a"]}] * 30}, **both.coke)
    with both.begin_write_of_coke() as waiting:
        wait_for("a write over the quota", 10, lambda: over_quota(both.node) > 0)
        both.check_pepsi_overtakes(waiting)


def test_gateway_token_with_a_slow_validator_delays_no_other(sandbox):
    both, validator = Neighbors(sandbox), Validator()
    set_validator(both.node, url=validator.url, tag="coke/*", timeout_ms=3000)
    wait_for("the validator", 10, lambda: both.gateway.write({"tags": ["coke/a"], "data": {"eur": 1}}, **both.coke)
             and validator.asked)
    validator.gate.clear()
    asked = validator.asked
    with both.begin_write_of_coke() as waiting:
        wait_for("the request to the validator", 10, lambda: validator.asked > asked)
        both.check_pepsi_overtakes(waiting)
        validator.gate.set()
        check("_id" in body_of(waiting), "the write of coke is done in the end")
    validator.close()


def test_gateway_token_with_all_connections_locks_out_no_other(sandbox):
    both = Neighbors(sandbox, "--connections", "16")
    streams = []
    for token in [both.coke] * 16 + [both.pepsi]:
        streams.append(send(both.gateway, "/changes", {**EVENTS, **token}))
        read_until(streams[-1], "event: live")
    status, headers, _ = both.gateway.ask("GET", "/changes", None, both.coke)
    check(status == 503 and headers["Connection"] == "close", "coke is above the limit: %d %s" % (status, headers))
    for _ in range(20):  # more than the reserve
        written = both.gateway.write({"tags": ["pepsi/a"]}, **both.pepsi)["_id"]
    read_until(streams[-1], '"_id":%d' % written)
    for line in streams:
        line.close()
