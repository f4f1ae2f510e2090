"""Signed tokens: what they permit, when they end, and where their keys come from."""
import contextlib
import functools
import http.client
import http.server
import json
import os
import ssl
import threading
import time
import types
import urllib.parse

from kit.changes import write
from kit.files import write_file
from kit.gateway import (EVENTS, Gateway, body_of, gauge, ids_of, new_token, node_and_gateway, read_until, send,
                         token_flags, wait_consumers)
from kit.harness import check, wait_for
from kit.issuer import Issuer, Key, bearer, encode, openssl

TENANT = ("app/{tenant}", "--read", "shop/{tenant}/*", "--write", "shop/{tenant}/*", "--read-keys", "shop/{tenant}/",
          "--report-as", "gateway.app.{tenant}", "--history")


def start(sandbox, *lines):
    """Also returns the headers of a token that may do everything."""
    admin, line = new_token("admin", "--read", "*", "--write", "*")
    return (*node_and_gateway(sandbox, *token_flags(sandbox, line, *lines)), admin)


def status_of(gateway, token):
    return gateway.ask("GET", "/token", None, bearer(token))[0]


def wait_status(gateway, token, status):
    wait_for("the status %d" % status, lambda: status_of(gateway, token) == status)


def edit_tokens(sandbox, change):
    path = os.path.join(sandbox.dir, "tokens")
    with open(path) as file:
        os.replace(write_file(path + ".new", change(file.read())), path)


def open_stream(gateway, headers):
    line = send(gateway, "/changes", dict(EVENTS, **headers))
    read_until(line, "event: live")
    return line


def check_end(line, reason):
    with line:
        text = read_until(line, reason)
    check("event: end\ndata: {" in text and "E_DENIED" in text, text)


class KeyServer:
    """Serves the sandbox's files over HTTPS. While `is_down`, it replies with 500."""

    def __init__(self, sandbox):
        self.ca, key = os.path.join(sandbox.dir, "ca.pem"), os.path.join(sandbox.dir, "ca.key")
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=issuer", "-addext",
                "subjectAltName=IP:127.0.0.1", "-out", self.ca, "-keyout", key)
        self.is_down, self.requests, owner = False, 0, self

        class Handler(http.server.SimpleHTTPRequestHandler):
            def do_GET(self):
                owner.requests += 1
                return self.send_error(500) if owner.is_down else super().do_GET()

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.ca, key)
        self.server = http.server.HTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=sandbox.dir))
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = "https://127.0.0.1:%d/jwks.json" % self.server.server_port
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()


def test_no_claim_lets_a_signed_token_read_another_tenant(sandbox):
    issuer = Issuer(sandbox)
    node, gateway, _ = start(sandbox, issuer.line(*TENANT))
    secret = write(node, {"key": "shop/acme/a", "tags": ["shop/acme/a"], "data": "secret"})
    own = issuer.headers(tenant="acme")
    check(ids_of(gateway.json("GET", "/changes?since=0", None, own)) == [secret], "its own change")
    check(gateway.json("GET", "/token", None, own)["reportAs"] == ["gateway.app.acme"], "report_as")
    for tenant in ("*", "acme/", "acme/a", "x/*,shop/acme", "x/* * x", "x/\tread_keys=shop", "acm", "%61cme", "..",
                   "x/../acme", "{tenant}", "acme\n", "acme.com", "äcme", 7):
        headers = issuer.headers(tenant=tenant)
        part = urllib.parse.quote(str(tenant), safe=":@+").replace("..", "%2E.", tenant == "..")
        info = gateway.json("GET", "/token", None, headers)
        check((info["name"], info["read"], info["readKeys"]) == ("app/" + part, ["shop/%s/*" % part],
                                                                 ["shop/%s/" % part]), "%r" % info)
        check(("reportAs" in info) == (tenant in ("acm", 7)), "%r" % info)
        check(ids_of(gateway.json("GET", "/changes?since=0", None, headers)) == [], tenant)
        for path in ("/keys/shop/acme/a", "/changes?tag=shop/acme/*", "/changes/%d" % secret, "/v1/kv/shop/acme/a"):
            check(gateway.ask("GET", path, None, headers)[0] in (403, 404), "%r reads %s" % (tenant, path))
    for tenant in (None, "", ["acme"], {"a": "acme"}, True, 1.5, "acme\0", "a" * 125, "/" * 50):
        check(status_of(gateway, issuer.token(tenant=tenant)) == 401, repr(tenant))


def test_only_genuine_and_current_signed_tokens_are_accepted(sandbox):
    issuer = Issuer(sandbox)
    keys = [issuer.key] + [Key(sandbox, name) for name in ("RS256", "PS256", "ES256", "EdDSA")]
    issuer.publish(*keys)
    _, gateway, _ = start(sandbox, issuer.line(*TENANT))
    for key in keys:
        good = key.token(tenant="a", aud=["other", "changeagent"])
        check(status_of(gateway, good) == 200, key.algorithm)
        header, claims, signature = good.split(".")
        other = key.token(tenant="b").split(".")[1]
        unsigned = encode({"alg": "none", "kid": key.id})
        for parts in ((header, other, signature), (header, claims, ""), (header, claims), (unsigned, claims, ""),
                      (unsigned, claims, signature), (header, claims, signature, ""), (header, claims, "AAAA")):
            check(status_of(gateway, ".".join(parts)) == 401, "%s: %r" % (key.algorithm, parts))
    for wrong in ({"seconds": -1}, {"seconds": 90000}, {"exp": None}, {"exp": "9"}, {"exp": 1e300}, {"aud": None},
                  {"aud": "other"}, {"iss": "https://app.test/"}, {"iss": ["https://app.test"]}, {"pad": "x" * 13000},
                  {"nbf": time.time() + 200}, {"header": {"crit": ["b64"]}}, {"header": {"kid": "unknown"}}):
        check(status_of(gateway, issuer.token(tenant="a", **wrong)) == 401, str(wrong)[:80])
    confused = Key(sandbox)  # uses the public key as a shared secret
    confused.id, confused.secret = keys[1].id, openssl("pkey", "-in", keys[1].path, "-pubout")
    check(status_of(gateway, confused.token(tenant="a", header={"jwk": confused.jwk})) == 401, "HS256 with RSA")
    token = issuer.token(tenant="a", header={"kid": None})
    check(gateway.ask("GET", "/v1/kv/shop/a/x", None, {"X-Consul-Token": token})[0] == 404, "in a header")
    check(gateway.ask("GET", "/v1/kv/shop/a/x?token=" + token)[0] == 403, "in the URL")


def test_the_first_matching_line_applies_and_claims_can_be_nested(sandbox):
    issuer, space = Issuer(sandbox), "{/kubernetes.io/namespace}"
    _, gateway, _ = start(sandbox, issuer.line("app/staff", "--read", "*", "--claim", "/https:~1~1a.test/roles=staff"),
                          issuer.line("pod/" + space, "--read", "pods/%s/*" % space))
    for roles, name in ((["user", "staff"], "app/staff"), (["staffer"], "pod/web")):
        headers = issuer.headers(**{"https://a.test": {"roles": roles}, "kubernetes.io": {"namespace": "web"}})
        check(gateway.json("GET", "/token", None, headers)["name"] == name, name)


def test_the_longest_name_owns_its_changes_and_sessions(sandbox):
    issuer, tenant = Issuer(sandbox), "a" * 123
    _, gateway, admin = start(sandbox, issuer.line(*TENANT, "--write-keys", "shop/{tenant}/"))
    own, other = issuer.headers(tenant=tenant + "1"), issuer.headers(tenant=tenant + "2")
    gateway.write({"tags": ["shop/%s1/x" % tenant]}, **own)
    check("app/%s1" % tenant in json.dumps(gateway.json("GET", "/changes?since=0", None, admin)), "http-client")
    session = gateway.json("PUT", "/v1/session/create", "{}", own)["ID"]
    check(gateway.ask("PUT", "/v1/session/renew/" + session, None, other)[0] in (403, 404), "another tenant")
    gateway.json("PUT", "/v1/session/renew/" + session, None, issuer.headers(100, tenant=tenant + "1"))


def test_streams_and_polls_end_when_their_token_expires(sandbox):
    issuer = Issuer(sandbox)
    _, gateway, _ = start(sandbox, issuer.line(*TENANT))
    headers = issuer.headers(3, tenant="a")
    streams = [send(gateway, path, dict(EVENTS, **headers)) for path in ("/changes", "/watch?prefix=shop/a/")]
    with send(gateway, "/changes?block=60", headers) as poll, \
            send(gateway, "/v1/kv/shop/a/x?index=1&wait=60s", headers) as query:
        for line in streams:
            check_end(line, "has expired")
        check(ids_of(body_of(poll)) == [], "the poll")
        read_until(query, " 403 ")
    check(gateway.ask("GET", "/token", None, headers)[0] == 401, "a verified token expires too")


def test_renewed_tokens_share_limits_and_idempotency_keys(sandbox):
    issuer = Issuer(sandbox)
    _, gateway, admin = start(sandbox, issuer.line(*TENANT, "--claim", "via=other"),
                              issuer.line(*TENANT, "--limit", "streams=1"))

    def put(seconds, user, tenant="a", via=None):
        headers = dict(issuer.headers(seconds, tenant=tenant, sub=user, via=via), **{"Idempotency-Key": "1"})
        return gateway.json("POST", "/changes", json.dumps({"tags": ["shop/%s/x" % tenant]}), headers)["_id"]
    check([put(100, "ann"), put(200, "ann"), put(200, "bob"), put(200, "ann", "b"), put(200, "ann", via="other")] ==
          [1, 1, 2, 3, 4], "a key belongs to the line, the name and the subject")
    with open_stream(gateway, issuer.headers(tenant="a", sub="ann")), open_stream(gateway, issuer.headers(tenant="b")):
        wait_consumers(gateway, 2, admin)
        for path, accept in ("/changes", EVENTS), ("/watch?prefix=shop/a/", {}), ("/follow?current=true", {}):
            with send(gateway, path, dict(accept, **issuer.headers(tenant="a", sub="bob"))) as line:
                check(" 429 " in read_until(line, "\r\n"), path)


def test_withdrawing_a_key_or_a_line_ends_only_its_streams(sandbox):
    issuer, second = Issuer(sandbox), Key(sandbox)
    plain, plain_line = new_token("plain", "--read", "*")
    node, gateway, admin = start(sandbox, issuer.line(*TENANT), plain_line)
    token = issuer.token(tenant="a")
    old, unsigned = open_stream(gateway, bearer(token)), open_stream(gateway, plain)
    issuer.publish(issuer.key, second)
    wait_status(gateway, second.token(tenant="a"), 200)
    new = open_stream(gateway, bearer(second.token(tenant="a")))
    write(node, {"tags": ["shop/a/1"]})
    read_until(old, "shop/a/1")
    replaced = Key(sandbox)
    replaced.jwk["kid"] = issuer.key.id
    issuer.publish(replaced, second)
    check_end(old, "or removed")
    check(status_of(gateway, token) == 401, "a token that the replaced key had verified")
    edit_tokens(sandbox, lambda text: text.replace(plain_line, "").replace(" jwks=", " streams=9 jwks="))
    check_end(unsigned, "was removed")
    write(node, {"tags": ["shop/a/2"]})
    read_until(new, "shop/a/2")
    edit_tokens(sandbox, lambda text: text.splitlines()[0])
    check_end(new, "or removed")


def test_an_unreadable_key_file_disables_only_its_own_line(sandbox):
    good, lost = Issuer(sandbox), Issuer(sandbox, name="lost.json")
    os.remove(lost.path)
    _, gateway, admin = start(sandbox, lost.line(*TENANT, "--claim", "via=lost"), good.line(*TENANT))
    token = lost.token(tenant="a", via="lost")
    check((status_of(gateway, token), status_of(gateway, good.token(tenant="a"))) == (503, 200), gateway.said())
    check(gauge(gateway, "key_sets_unreadable", admin) == 1, "the metric")
    lost.publish(lost.key)
    wait_status(gateway, token, 200)
    os.remove(lost.path)
    wait_for("the metric", lambda: gauge(gateway, "key_sets_unreadable", admin) == 1)
    check(status_of(gateway, token) == 503, "the keys of a removed file")
    lost.publish()
    wait_status(gateway, token, 401)


def test_keys_at_a_url_rotate(sandbox):
    issuer, second = Issuer(sandbox, "ES256"), Key(sandbox, "EdDSA")
    with KeyServer(sandbox) as server:
        server.is_down = True
        _, gateway, _ = start(sandbox, issuer.line(*TENANT, "--jwks-ca", server.ca, jwks=server.url))
        old, new = issuer.token(tenant="a"), second.token(tenant="a")
        check(status_of(gateway, old) == 503, "before the first fetch")
        server.is_down = False
        wait_status(gateway, old, 200)
        stream, requests = open_stream(gateway, bearer(old)), server.requests
        for header in ({"alg": "none", "kid": "1"}, {"alg": "HS256", "kid": "2"}, {"alg": "RS256"}):
            check(status_of(gateway, issuer.token(tenant="a", header=header)) == 401, "no fetch can help %r" % header)
        issuer.publish(second)
        check(status_of(gateway, new) == 503, "a client must not take a new key for a wrong one")
        wait_status(gateway, new, 200)
        check_end(stream, "or removed")
        check(status_of(gateway, old) == 401 and server.requests == requests + 1, "a pause between fetches")
        third = Key(sandbox, "ES256")
        issuer.publish(third)
        wait_status(gateway, third.token(tenant="a"), 200)
        check(server.requests == requests + 2, "one fetch after the pause")


def test_keys_outlast_an_outage_of_their_url_and_a_reload(sandbox):
    issuer = Issuer(sandbox, "ES256")
    with KeyServer(sandbox) as server:
        _, gateway, admin = start(sandbox, issuer.line(*TENANT, "--jwks-ca", server.ca, jwks=server.url))
        wait_status(gateway, issuer.token(tenant="a"), 200)
    wait_status(gateway, issuer.token(tenant="a", header={"kid": "unknown"}), 401)
    wait_for("the metric", lambda: gauge(gateway, "key_sets_unreadable", admin) == 1)
    edit_tokens(sandbox, lambda text: text + "\n")
    wait_for("the reload", lambda: "tokens_read" in gateway.said())
    check(status_of(gateway, issuer.token(tenant="b")) == 200, gateway.said())
    wait_for("the age", lambda: gauge(gateway, "key_set_age_seconds", admin) > 0)


def test_a_url_needs_a_trusted_certificate_and_public_keys(sandbox):
    issuer = Issuer(sandbox)
    with KeyServer(sandbox) as server:
        _, gateway, _ = start(sandbox, issuer.line(*TENANT, "--claim", "via=system", jwks=server.url),
                              issuer.line(*TENANT, "--jwks-ca", server.ca, jwks=server.url))
        wait_for("both reasons", lambda: "shared secret" in gateway.said() and "certificate problem" in gateway.said())
        check({status_of(gateway, issuer.token(tenant="a", via=via)) for via in ("system", "ca")} == {503}, "no keys")


def test_a_flood_of_forged_tokens_does_not_stop_others(sandbox):
    issuer = Issuer(sandbox)
    slow = Key(sandbox)  # P-521 takes the longest to verify; the point is the generator of the curve
    der = openssl("ecparam", "-name", "secp521r1", "-param_enc", "explicit", "-outform", "DER")
    point = der[der.index(b"\x04\x81\x85\x04") + 4:]
    slow.jwk = {"kid": slow.id, "kty": "EC", "crv": "P-521", "x": encode(point[:66]), "y": encode(point[66:132])}
    issuer.publish(issuer.key, slow)
    node, gateway, admin = start(sandbox, issuer.line(*TENANT))
    forged = slow.token(tenant="a", header={"alg": "ES512"}).rpartition(".")[0] + "." + encode(b"\1" * 132)
    for turn in range(3):  # all come from one address, as they do behind a proxy
        flood = [send(gateway, "/token", bearer(forged)) for _ in range(100)]
        check([gateway.ask("GET", "/token", None, headers)[0]
               for headers in (issuer.headers(tenant="a", jti=str(turn)), admin)] == [200] * 2, "the others")
        for line in flood:
            with line:
                check(" 401 " in read_until(line, "\r\n"), "a forged token")
    change = {"tags": ["shop/a/x"], "data": "x" * 200000}  # the body waits while its token is verified
    gateway.write(change, **issuer.headers(tenant="a", jti="large"))
    gateway.json("POST", "/changes", json.dumps(change), bearer(forged), 401)

    small = Gateway(sandbox, [node], *gateway.argv[5:], "--connections", "4", name="small")

    def fills_the_queue():
        flood = [send(small, "/token", bearer(forged)) for _ in range(40)]
        other = http.client.HTTPConnection("127.0.0.1", small.port, 20, ("127.0.0.2", 0))
        other.request("GET", "/token", None, issuer.headers(tenant="a", jti=os.urandom(8).hex()))
        check(other.getresponse().status == 200, "another address")
        statuses = {read_until(line, "\r\n").split()[1] for line in flood}
        for line in (other, *flood):
            line.close()
        return statuses == {"401", "429"}
    wait_for("a full queue", fills_the_queue)

    def stops_during_a_flood():
        with contextlib.suppress(OSError):
            for _ in range(20):
                send(gateway, "/token", bearer("a.b.c")).close()
        return gateway.process.poll() is not None
    gateway.process.terminate()
    wait_for("the end", stops_during_a_flood, every=0)
    check(gateway.process.returncode == 0, gateway.said())


def test_the_tokens_of_common_issuers_are_accepted(sandbox):
    issuer = Issuer(sandbox)
    line = issuer.line("app/{sub}", "--read", "shop/{sub}/*")
    _, gateway, _ = start(sandbox, line.replace("aud=changeagent", "client_id=web claim:scope=shop:read"),
                          line.replace("aud=changeagent", "azp=https://shop.test"), line)
    cognito = {"aud": None, "sub": "a", "client_id": "web", "token_use": "access"}
    for status, claims in ((200, dict(cognito, scope="openid shop:read")), (401, dict(cognito, scope="shop:reader")),
                           (200, {"aud": None, "sub": "a", "azp": "https://shop.test"}),
                           (401, {"aud": None, "sub": "a"}),
                           (200, {"sub": "a", "groups": ["%036d" % number for number in range(200)]})):
        check(status_of(gateway, issuer.token(**claims)) == status, repr(claims)[:200])


def test_each_key_is_tried_for_a_token_without_a_key_id(sandbox):
    issuer = Issuer(sandbox)
    _, gateway, _ = start(sandbox, issuer.line(*TENANT))
    keys = [Key(sandbox) for _ in range(3)]
    keys[1].jwk.update(k=keys[1].jwk["k"] + "=", use=None)
    os.replace(write_file(issuer.path + ".new", b"\xef\xbb\xbf" + json.dumps(
        {"keys": [key.jwk for key in keys[:2]]}).encode()), issuer.path)
    tokens = [key.token(header={"kid": None}, tenant="acme") for key in keys]
    for token, status in list(zip(tokens, (200, 200, 401))) * 2:
        wait_status(gateway, token, status)
    issuer.publish(keys[0])
    wait_status(gateway, tokens[1], 401)


def test_the_log_names_a_mistyped_issuer_key_or_scope(sandbox):
    issuer = Issuer(sandbox)
    _, gateway, _ = start(sandbox, issuer.line(*TENANT, "--claim", "scope=shop:read"))
    right = {"tenant": "acme", "scope": "shop:read"}
    wait_status(gateway, issuer.token(**right), 200)
    for token, text in (
            (issuer.token(**right, iss="https://app.test/"),
             "needs iss=https://app.test, but the token has https://app.test/"),
            (issuer.token(tenant="acme", scope="a\nb"), "needs scope=shop:read, but the token has a\\x0ab"),
            (issuer.token(scope="shop:read"), "{placeholder}"), (issuer.token(**right, seconds=-9), "has expired"),
            (Key(sandbox).token(**right), "fits its kid"),
            (Key(sandbox).token(header={"kid": issuer.key.id}, **right), "its signature")):
        wait_for(text, lambda: status_of(gateway, token) == 401 and text in gateway.said(), every=0.2)
    issuer.key.jwk["k"] = encode(b"short")
    issuer.publish(issuer.key, types.SimpleNamespace(jwk={"kty": "RSA", "kid": "only", "x5c": ["AAAA"]}))
    wait_for("the keys", lambda: all(text in gateway.said() for text in ("32 bytes", "x5c is not enough", "keys=0")))
