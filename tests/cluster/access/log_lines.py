"""What the log lines of a node and of a gateway must not contain, even at the level debug."""
import base64
import glob
import json
import os

from kit.credentials import Node, Patient, fields_of, sign
from kit.files import read_text
from kit.gateway import Gateway, new_token, token_flags
from kit.harness import check
from kit.issuer import Issuer, bearer

DATA = "hunter2hunter2"


def test_no_log_line_has_a_secret_or_the_data_of_a_change(sandbox):
    node, issuer = Node(sandbox, log_level="debug"), Issuer(sandbox)
    shop = sign(node, "shop", "--read", "shop/*", "--write", "shop/*")
    change = {"key": "shop/a", "tags": ["shop/a"], "data": DATA}
    verbs = [shop.write(body)["verb"] for body in (
        {"changes": [change]}, {"changes": [dict(change, tags=["bank"])]}, {"changes": [dict(change, type="wrong")]},
        {"changes": [change], "expect": [{"key": "shop/a", "id": 0}]})]
    check(verbs == ["put_done"] + ["failed"] * 3, verbs)
    check(DATA in repr(shop.ask("list")), "the data is not read")
    check(shop.exchange({"verb": "put", "body": DATA})["verb"] == "failed", "a malformed request")

    plain, line = new_token("plain", "--read", "*", "--write", "*")
    tokens = [plain["Authorization"].split()[1], issuer.token(tenant="a"), issuer.token(-1, tenant="a"), "unknown" * 9]
    flags = token_flags(sandbox, line, issuer.line("app/{tenant}", "--read", "shop/{tenant}"))
    gateway = Gateway(sandbox, [], "--credentials", node.authority.file("shop"), "--log-level", "debug", *flags,
                      api=node.api)
    for token in tokens:
        for body in json.dumps(change), json.dumps(dict(change, tags=["bank"])), DATA:
            gateway.ask("POST", "/changes", body, {"Content-Type": "application/json", **bearer(token)})
        gateway.ask("GET", "/v1/kv/shop/a?token=" + token)
    node.run("operator", "authority", "revoke", node.authority.dir, "shop")
    check(Patient(node, "shop").ask("list")["verb"] == "failed", "a revoked key")

    secrets = [value for path in glob.glob(os.path.join(node.authority.dir, "*.cred"))
               for name, value in fields_of(path).items() if "secret" in name]
    check(len(secrets) >= 3, "the secret keys were not found")
    lines = read_text(sandbox.dir, "n1.log") + gateway.said()
    check("link_up" in lines, "the node does not log at the level debug")
    for secret in DATA, DATA.encode().hex(), base64.b64encode(DATA[:12].encode()).decode(), *secrets, *tokens:
        check(secret not in lines, "a log line contains " + secret)
