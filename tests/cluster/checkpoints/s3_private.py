"""Checkpoints in a private bucket, with a server on loopback that checks signatures. s3_minio.py uses a real one."""
import ast
import http.server
import json
import os
import re
import ssl
import subprocess
import threading
import time
import types
import urllib.parse

import pytest
from kit.changes import write
from kit.checkpoints import Maker, fill_lamps, listed, wait_listed
from kit.commands import execute
from kit.files import read_text, write_file, write_files
from kit.harness import ROOT, check
from kit.machine import isolate
from kit.node_library import NODE_LIBRARY, need_library, plain_node
from kit.s3 import (ODD_PATH, SECRET, CredentialProcess, StoreHandler, consume, expect_outputs, is_signed, prepare,
                    run_once)

REGION, TOKEN = "eu-north-1", "session/token+" * 400
KEYS = dict(SECRET, AWS_SECRET_ACCESS_KEY="a/b+c@d:e?f#g", AWS_SESSION_TOKEN=TOKEN)
UNUSED_KEYS = dict(KEYS, AWS_ACCESS_KEY_ID="must-not-be-sent")
LOADED = '{"reset":101}', '"end"'
PROFILES = """\ufeff[default]
aws_access_key_id = %(AWS_ACCESS_KEY_ID)s
# aws_access_key_id = must-not-be-sent
aws_secret_access_key = wrong

[tenant] ; a comment\r
AWS_ACCESS_KEY_ID=%(AWS_ACCESS_KEY_ID)s\r
  aws_secret_access_key\t= %(AWS_SECRET_ACCESS_KEY)s # a comment
aws_session_token = %(AWS_SESSION_TOKEN)s
;aws_session_token = wrong
aws_access_key_id_old = must-not-be-sent
[tenant2]
aws_access_key_id = must-not-be-sent""" % KEYS


class BucketHandler(StoreHandler):
    """The modes of the server: private, 400, public, write only, cut, redirect, and redirect when signed."""

    def error(self, status, code, more=""):
        self.reply(status, ("<Error><Code>%s</Code><Message>The store&#39;s\nwords.</Message>%s<Token-0>%s</Token-0>"
                            "</Error>" % (code, more, self.headers["x-amz-security-token"])).encode())

    def is_allowed(self):
        """Like S3, it computes the signature for its own spelling of the path."""
        self.path = urllib.parse.quote(urllib.parse.unquote(self.path))
        if "Authorization" not in self.headers and self.server.mode == "400":
            self.error(400, "InvalidArgument")
        elif "Authorization" not in self.headers or (self.server.mode == "write only" and self.command == "GET"):
            self.error(403, "AccessDenied")
        elif "/%s/" % REGION not in self.headers["Authorization"]:
            self.error(400, "AuthorizationHeaderMalformed", "<Region>%s</Region>" % REGION)
        elif not is_signed(self) or self.headers["x-amz-security-token"] != TOKEN:
            self.error(403, "SignatureDoesNotMatch")
        else:
            return True
        return False

    def redirect(self, folder):
        self.send_response(307)
        self.send_header("Location", folder + self.path)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def send_file(self, path):
        body, offset = self.server.files[path], int(self.headers.get("Range", "bytes=0-")[6:-1])
        self.send_response(206 if offset else 200)
        self.send_header("Content-Length", str(len(body) - offset))
        if offset:
            self.send_header("Content-Range", "bytes %d-%d/%d" % (offset, len(body) - 1, len(body)))
        self.end_headers()
        self.close_connection = self.server.mode == "cut" and not offset
        if self.command == "GET":
            self.wfile.write(body[:1000] if self.close_connection else body[offset:])

    def do_GET(self):
        mode, credentials = self.server.mode, self.headers["Authorization"] or self.headers["x-amz-security-token"]
        if credentials and ("must-not-be-sent" in credentials or not self.path.startswith("/bucket/")):
            self.server.leaks.append((mode, self.path, self.headers["User-Agent"]))
        if mode == "public" or self.path.startswith("/open/"):
            self.send_file(urllib.parse.quote(urllib.parse.unquote(self.path.removeprefix("/open"))))
        elif mode == "redirect" and self.path.startswith("/bucket/"):
            self.redirect("/closed")
        elif self.is_allowed():
            self.redirect("/open") if mode == "redirect when signed" else self.send_file(self.path)

    do_HEAD = do_GET

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.is_allowed():
            self.server.files[self.path] = body
            self.reply(200)

    def do_DELETE(self):
        if self.is_allowed():
            super().do_DELETE()


def start(sandbox):
    """Returns a node with some keys, a bucket behind TLS, and a checkpointer that is not started."""
    node = plain_node(sandbox)
    SECRET.update(KEYS)  # for is_signed
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*prepare(sandbox))
    bucket = http.server.ThreadingHTTPServer(("127.0.0.1", 0), BucketHandler)
    bucket.socket = context.wrap_socket(bucket.socket, server_side=True, do_handshake_on_connect=False)
    bucket.files, bucket.leaks, bucket.mode = {}, [], "private"
    bucket.endpoint = "https://127.0.0.1:%d" % bucket.server_port
    threading.Thread(target=bucket.serve_forever, daemon=True).start()
    fill_lamps(node, 100)
    write(node, {"key": "end"})
    return node, bucket, Maker(sandbox, [node], "m", "%s/bucket/%s" % (bucket.endpoint, ODD_PATH), s3_region=REGION)


def test_consumers_sign_only_for_a_trusted_store_that_denies_them(sandbox):
    node, bucket, maker = start(sandbox)
    expect_outputs({"checkpointer": run_once(maker, KEYS)}, "event=checkpoint_listed")
    trusted = {"AWS_ENDPOINT_URL": bucket.endpoint}
    for mode, environment, texts in (
            ("cut", dict(KEYS, **trusted), LOADED),  # it is resumed, and the store corrects the region
            ("redirect when signed", dict(KEYS, **trusted, AWS_REGION=REGION), LOADED),
            ("public", dict(UNUSED_KEYS, **trusted), LOADED),
            ("redirect", dict(UNUSED_KEYS, **trusted), ["not signed after a redirect"]),
            ("private", UNUSED_KEYS, ["403 (AccessDenied", "AWS_ENDPOINT_URL does not name"]),
            ("private", dict(KEYS, **trusted, AWS_SECRET_ACCESS_KEY="wrong"),
             ["403 (SignatureDoesNotMatch: The store's words.): https"])):
        bucket.mode = mode
        expect_outputs(consume(sandbox, node, environment, "end"), *texts)
        check(not bucket.leaks, "credentials were sent: %r" % bucket.leaks)


def test_a_store_may_answer_unsigned_requests_with_400(sandbox):
    node, bucket, maker = start(sandbox)
    bucket.mode = "400"
    expect_outputs({"checkpointer": run_once(maker, KEYS)}, "event=checkpoint_listed")
    expect_outputs(consume(sandbox, node, dict(KEYS, AWS_ENDPOINT_URL=bucket.endpoint), "end"), *LOADED)
    expect_outputs(consume(sandbox, node, UNUSED_KEYS, "end"), "400 (InvalidArgument", "AWS_ENDPOINT_URL does not name")
    check(not bucket.leaks, "credentials were sent: %r" % bucket.leaks)
    without_region = Maker(sandbox, [node], "other", bucket.endpoint + "/bucket/other", scope=["coke/*"])
    expect_outputs({"checkpointer": run_once(without_region, KEYS)}, "400 (InvalidArgument", "set s3_region")


def test_the_endpoint_for_s3_and_the_ca_bundle_of_the_aws_sdks_are_used(sandbox):
    node, bucket, maker = start(sandbox)
    keys = dict(KEYS, AWS_CA_BUNDLE=os.environ.pop("SSL_CERT_FILE"))
    del os.environ["NODE_EXTRA_CA_CERTS"]
    expect_outputs({"checkpointer": run_once(maker, keys)}, "event=checkpoint_listed")
    for bucket.mode in "private", "redirect when signed":
        expect_outputs(consume(sandbox, node, dict(keys, AWS_ENDPOINT_URL_S3=bucket.endpoint), "end"), *LOADED)
    bucket.mode = "public"
    expect_outputs(consume(sandbox, node, keys, "end"), "not loaded", "certificate")  # the bundle is only for S3


def test_keys_come_from_the_environment_or_else_from_a_profile(sandbox):
    node, bucket, maker = start(sandbox)
    path = os.path.join(sandbox.dir, ".aws", "credentials")
    os.mkdir(os.path.dirname(path))
    write_file(path, PROFILES)
    os.environ["AWS_ENDPOINT_URL"] = bucket.endpoint
    at_home = {"HOME": sandbox.dir, "AWS_SHARED_CREDENTIALS_FILE": ""}
    named = {"AWS_SHARED_CREDENTIALS_FILE": path, "AWS_PROFILE": "tenant", "AWS_SESSION_TOKEN": "must-not-be-sent"}
    expect_outputs({"checkpointer": run_once(maker, named)}, "event=checkpoint_listed")
    for environment, texts in ((named, LOADED), (at_home, ["SignatureDoesNotMatch"]), (dict(at_home, **KEYS), LOADED),
                               (dict(at_home, AWS_PROFILE="ten"), ["a profile with keys in ~/.aws/credentials"])):
        expect_outputs(consume(sandbox, node, environment, "end"), *texts)
    check(not bucket.leaks, "credentials were sent: %r" % bucket.leaks)


def test_without_home_the_profile_is_in_the_directory_of_the_user(sandbox):
    isolate()
    execute("mount", "--bind", write_file(sandbox.dir + "/passwd", "root:x:0:0::%s:/bin/sh\n" % sandbox.dir),
            "/etc/passwd", code=0)
    node, bucket, maker = start(sandbox)
    write_files(sandbox.dir, {".aws/credentials": PROFILES})
    os.environ.pop("HOME", None)
    os.environ.update(AWS_ENDPOINT_URL=bucket.endpoint, AWS_SHARED_CREDENTIALS_FILE="", AWS_PROFILE="tenant")
    expect_outputs({"checkpointer": run_once(maker, {})}, "event=checkpoint_listed")
    expect_outputs(consume(sandbox, node, {}, "end"), *LOADED)


def test_credential_process_runs_only_for_a_signed_request_without_other_keys(sandbox):
    node, bucket, maker = start(sandbox)
    role = CredentialProcess(sandbox, "a", KEYS)
    os.environ.update(role.environment, AWS_ENDPOINT_URL=bucket.endpoint, AWS_PROFILE="tenant")
    role.configure(role.command + r"""  $HOME;* --a="b \"c\d" '\e "' f\ g "" #""", 'profile "tenant"',
                   Expiration="2100-01-01T00:00:00.123456789+01:00")
    arguments = r'<$HOME;*><--a=b "c\d><\e "><f g><><#>'
    expect_outputs({"checkpointer": run_once(maker, {})}, "event=checkpoint_listed")
    check(role.take_runs() == [arguments], "the checkpointer must run the program once")
    with_keys, with_command = (os.path.join(sandbox.dir, name) for name in ("keys", "command"))
    write_file(with_keys, PROFILES)
    write_file(with_command, "[tenant]\ncredential_process=%s other" % role.command)
    for bucket.mode, environment, texts, runs in (
            ("cut", {}, LOADED, [arguments] * 6),  # a resumed download gets new credentials
            ("private", {"AWS_SHARED_CREDENTIALS_FILE": with_command}, LOADED, ["<other>"] * 3),
            ("private", {"AWS_SHARED_CREDENTIALS_FILE": with_keys}, LOADED, []),
            ("private", KEYS, LOADED, []), ("public", {}, LOADED, []),
            ("private", {"AWS_ENDPOINT_URL": ""}, ["AWS_ENDPOINT_URL does not name"], []),
            ("redirect", {}, ["not signed after a redirect"], [])):
        expect_outputs(consume(sandbox, node, environment, "end"), *texts)
        seen = role.take_runs()
        check(seen == runs, "%s, %s: %r" % (bucket.mode, list(environment), seen))


def test_the_libraries_agree_on_wrapped_commands_dates_and_background_jobs(sandbox):
    node, bucket, maker = start(sandbox)
    role = CredentialProcess(sandbox, "a", KEYS)
    os.environ.update(role.environment, AWS_ENDPOINT_URL=bucket.endpoint)
    expect_outputs({"checkpointer": run_once(maker, KEYS)}, "event=checkpoint_listed")
    wrapped = role.command + "\r\n  --role a\r\n# comment\n\n  ; comment\n\tb=c\ns3 =\n  addressing_style = path"
    # The job keeps the pipe open until its reader closes it.
    with_job = """sh -c '"$0"; while echo; do sleep 1; done &' """ + role.command
    failures = []
    for command, expiration, arguments in (
            (wrapped, None, "<--role><a><b=c>"), (with_job, None, "<>"),
            (None, "2100-01-01T00:00:00,123456789+01", "<>"), (None, "2100-01-01T00:00:00UTC", "<>"),
            (None, "2100-01-01 00:00:00 -0800", "<>")):
        role.configure(command, Expiration=expiration)
        outputs, runs = consume(sandbox, node, {}, "end"), role.take_runs()
        errors = {language: output for language, output in outputs.items() if LOADED[0] not in output}
        if errors or runs != [arguments] * 3:
            failures.append((command, expiration, runs, errors))
    check(not failures, "\n".join(map(repr, failures)))


def test_a_failure_of_credential_process_is_reported_without_its_output(sandbox):
    node, bucket, maker = start(sandbox)
    role = CredentialProcess(sandbox, "a", KEYS)
    os.environ.update(role.environment, AWS_ENDPOINT_URL=bucket.endpoint)
    role.configure(role.command + " fail")
    expect_outputs({"checkpointer": run_once(maker, {})}, "event=store_failed", "credential_process failed")
    role.configure(Expiration="9999-12-31T23:59:59Z")
    expect_outputs({"checkpointer": run_once(maker, {})}, "event=checkpoint_listed")
    for command, fields, text in (
            (role.command + " fail", {}, "failed"), (role.command + "-missing", {}, "cannot be started"),
            (role.command + "/below-a-file", {}, "cannot be started"),
            (role.command + " 'a", {}, "must be a command"), ("yes", {}, "printed more than"),
            ("echo must-not-be-logged", {}, "must print JSON"), (None, {"Version": 2}, "must print JSON"),
            (None, {"SessionToken": "must-not-be-logged\n"}, "must print JSON"),
            (None, {"Expiration": "2020-01-01T00:00:00Z"}, "printed an Expiration")):
        role.configure(command, **fields)
        outputs = consume(sandbox, node, {}, "end")
        expect_outputs(outputs, "checkpoint not loaded", "credential_process " + text)
        check(not re.search(r"must-not-be|token\+", str(outputs)), "the output was revealed: %r" % outputs)


def test_a_checkpointer_replaces_credentials_that_are_rejected_or_about_to_expire(sandbox):
    node, _, maker = start(sandbox)
    role = CredentialProcess(sandbox, "a", KEYS)
    role.configure(SecretAccessKey="revoked")
    maker.start(role.environment)
    maker.wait_event("store_failed", 60)
    role.configure(role.command + " short", Expiration=time.strftime("%FT%TZ", time.gmtime(time.time() + 290)))
    wait_listed(node)
    write(node, {"key": "more"})
    wait_listed(node, 101)
    check(role.take_runs().count("<short>") >= 2, "credentials that were about to expire were not renewed")


def test_python_and_node_stop_a_credential_process_that_hangs(sandbox, monkeypatch):
    from changeagent import _s3_process
    need_library()
    cancelled = threading.Event()
    cancelled.set()
    with pytest.raises(_s3_process.Failed, match="was cancelled"):
        _s3_process.run("sleep 600", cancelled)
    monkeypatch.setattr(_s3_process, "LIMIT_S", 0)
    with pytest.raises(_s3_process.Failed, match="did not finish"):
        _s3_process.run("sleep 600", threading.Event())
    # The timers fire only if the event loop is free, and Node exits only after its children.
    program = """const { runCredentialProcess } = await import(process.argv[1]), later = setTimeout;
        await runCredentialProcess("sleep 600", AbortSignal.timeout(1)).catch(console.log);
        globalThis.setTimeout = (call, _, ...rest) => later(call, 1, ...rest);
        await runCredentialProcess("sleep 600", new AbortController().signal).catch(console.log);"""
    module = os.path.join(os.path.dirname(NODE_LIBRARY), "s3_process.js")
    output = subprocess.check_output(["node", "--input-type=module", "-e", program, module], text=True, timeout=120)
    expect_outputs({"node": output}, "was cancelled", "did not finish")


def test_a_checkpointer_reports_the_errors_of_a_private_bucket(sandbox):
    node, bucket, maker = start(sandbox)
    maker.write(scope=["coke/*"])
    for mode, environment, texts in (
            ("private", dict(KEYS, AWS_SESSION_TOKEN=TOKEN + "\n"), ["AWS_SESSION_TOKEN must"]),
            ("private", dict(KEYS, AWS_SECRET_ACCESS_KEY="wrong"),
             ["event=store_failed", "403 (SignatureDoesNotMatch: The store's words.)"]),
            ("write only", KEYS, ["event=url_failed", "AccessDenied", "s3:GetObject"]),
            ("redirect when signed", KEYS, ["event=checkpoint_listed"])):
        bucket.mode = mode
        log = run_once(maker, environment)
        expect_outputs({"checkpointer": log}, *texts)
        check("session/token" not in log and not bucket.leaks, "the token was revealed: %r %s" % (bucket.leaks, log))
    check("+" not in listed(node, "coke/*")[0]["url"], "Amazon S3 would read the plus sign as a space")

    # Nothing changes in the scope, so a signed HEAD finds the file and it is listed again without a GET.
    write(node, {"key": "other"})
    bucket.mode = "write only"
    maker.start(KEYS)
    wait_listed(node, 101, "coke/*")


def test_python_and_node_sign_for_the_same_hosts_as_c(sandbox):
    """It calls only the functions that decide; no request is sent."""
    from changeagent import _s3
    need_library()
    rows = [types.SimpleNamespace(region=region, url=url, environment=dict(SECRET, AWS_ENDPOINT_URL=endpoint))
            for region, endpoint,
            url in map(ast.literal_eval,
                       re.findall(r"^HOST(.*)", read_text(ROOT, "tests", "fixtures", "s3_hosts.def"), re.M))]
    aws = rows[0].url
    rows += [types.SimpleNamespace(region="", url=aws, environment=environment)
             for environment in ({"AWS_SHARED_CREDENTIALS_FILE": os.devnull, "AWS_CONFIG_FILE": os.devnull},
                                 dict(SECRET, AWS_SECRET_ACCESS_KEY=""), dict(SECRET, AWS_SESSION_TOKEN="a\n"))]
    rows += [types.SimpleNamespace(region=region, url=url, environment=dict(SECRET, AWS_REGION="eu-west-1\n"))
             for region, url in ((REGION, aws), ("", "https://b.s3.amazonaws.com/f"))]
    program = """const { S3Read } = await import(process.argv[1]);
        for (const { url, environment } of JSON.parse(process.argv[2])) {
          const read = new S3Read(url, environment);
          console.log(read.retry(403, "") ? read.region : "");
        }"""
    in_node = subprocess.check_output(["node", "--input-type=module", "-e", program,
                                       os.path.join(os.path.dirname(NODE_LIBRARY), "s3.js"),
                                       json.dumps(list(map(vars, rows)))], text=True).splitlines()
    for row, node_region in zip(rows, in_node, strict=True):
        read = _s3.Read(row.url, row.environment)
        regions = [read.region if read.retry(403, b"", False) else "", node_region]
        check(regions == [row.region] * 2, "%r: Python and Node sign for %r" % (row, regions))
