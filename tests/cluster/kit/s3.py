"""For the tests of S3 stores: a server that checks signatures, a certificate, and a consumer in each language."""
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import sys

from kit.commands import CHANGEAGENT, make_certificate
from kit.files import directory_in
from kit.harness import check, wait_for
from kit.node_library import NODE_LIBRARY, need_library
from kit.python_library import LIBRARY

LANGUAGES = ("c", "python", "node")
ODD_PATH = "a=b+c@d:e,(f)%7e"

PYTHON = """
import changeagent, logging, sys
logging.basicConfig()
with changeagent.Client(sys.argv[1]) as client:
    for event in client.follow(tags=sys.argv[2:], checkpoint=True):
        print('{"reset":%d}' % event.id if isinstance(event, changeagent.Reset) else '"%s"' % event.key, flush=True)
"""
NODE = """
const [library, api, ...tags] = process.argv.slice(1), { Client } = await import(library);
for await (const { id, change } of new Client(api, { log: console.log }).follow({ tags, checkpoint: true }))
  console.log(JSON.stringify(change?.key ?? { reset: id }));
"""
SECRET = {"AWS_ACCESS_KEY_ID": "someone", "AWS_SECRET_ACCESS_KEY": "a secret"}


def prepare(sandbox):
    """Removes the machine's own AWS settings and proxies from this test. Creates a certificate for 127.0.0.1, which
    the programs of the test trust, and returns its file and that of its key."""
    need_library()
    for name in list(os.environ):
        if name.startswith("AWS_") or name.lower().endswith("_proxy"):
            del os.environ[name]
    certificate, key = (os.path.join(directory_in(sandbox, "tls"), name) for name in ("public.crt", "private.key"))
    make_certificate(certificate, key, "store")
    os.environ.update(SSL_CERT_FILE=certificate, NODE_EXTRA_CA_CERTS=certificate, TMPDIR=sandbox.dir,
                      AWS_SHARED_CREDENTIALS_FILE=os.devnull, AWS_CONFIG_FILE=os.devnull)
    return certificate, key


class CredentialProcess:
    """A script that prints credentials, and the `environment` in which it is the profile's credential_process."""

    def __init__(self, sandbox, name, keys):
        self.keys, self.directory = keys, pathlib.Path(directory_in(sandbox, name + " role"))
        script = self.directory / "script"
        script.write_text('#!/bin/sh\ncd "${0%/*}"\n{ printf "<%s>" "$@"; echo; } >>runs\n'
                          'echo must-not-be-logged >&2\ncat output\n[ "$1" != fail ]\n')
        script.chmod(0o755)
        self.command, self.environment = '"%s"' % script, {"AWS_CONFIG_FILE": str(self.directory / "config")}
        (self.directory / "runs").touch()
        self.configure()

    def configure(self, command=None, title="default", **fields):
        (self.directory / "config").write_text(
            "\ufeff[%s]\r\ncredential_process = %s\r\n[tenant]\ncredential_process = false\n"
            "[profile tenant2]\ncredential_process = false\n" % (title, command or self.command), encoding="utf-8")
        (self.directory / "output").write_text(json.dumps({
            "Version": 1, "AccessKeyId": self.keys["AWS_ACCESS_KEY_ID"], "SessionToken": self.keys["AWS_SESSION_TOKEN"],
            "SecretAccessKey": self.keys["AWS_SECRET_ACCESS_KEY"], **fields}, indent=2).replace("/", "\\/"))

    def take_runs(self):
        """Returns the arguments of each run since the previous call."""
        runs = (self.directory / "runs").read_text().splitlines()
        (self.directory / "runs").write_text("")
        return runs


def consume(sandbox, node, environment, last_key, tags=()):
    """Follows from a checkpoint in each library, up to the key or the first failure. Returns the outputs."""
    api = node.places()["api"]
    commands = {
        "c": [CHANGEAGENT, "follow", "--checkpoint", "-o", "ndjson", "--endpoints", api,
              *("--tag=" + tag for tag in tags)],
        "python": [sys.executable, "-B", "-c", PYTHON, api, *tags],
        "node": ["node", "--input-type=module", "-e", NODE, NODE_LIBRARY, api, *tags]}
    end = re.compile('("%s"|checkpoint not loaded).*\n' % last_key)

    def run(language):
        with open(os.path.join(sandbox.dir, language + ".out"), "w+") as out, open(out.name) as reader:
            process = sandbox.run(commands[language], stdout=out, stderr=out,
                                  env=dict(os.environ, PYTHONPATH=LIBRARY, **environment))

            def output():
                has_exited = process.poll() is not None
                reader.seek(0)
                text = reader.read()
                return (text or "no output") if has_exited or end.search(text) else None
            try:
                return wait_for("the consumer in " + language, output, every=0.02)
            finally:
                process.kill()
                process.wait()
    return {language: run(language) for language in LANGUAGES}


def run_once(maker, environment):
    """Returns the log of a checkpointer up to its first checkpoint or failure."""
    with open(maker.log, "w"):
        maker.start(environment)
    wait_for("the checkpointer", every=0.02, ask=lambda: maker.process.poll() is not None or re.search(
        "event=checkpoint_(listed|failed)", maker.said()))
    maker.end()
    return maker.said()


def expect_outputs(outputs, *texts):
    for language, output in outputs.items():
        check(all(text in output for text in texts), "%s: %r is not in: %s" % (language, texts, output[-1000:]))


def is_signed(request):
    """Whether the signature is the one that AWS describes (version 4)."""
    found = re.match(r"AWS4-HMAC-SHA256 Credential=someone/(\d{8})/([\w-]+)/s3/aws4_request, "
                     r"SignedHeaders=([\w;-]+), Signature=(\w+)$", request.headers.get("Authorization", ""))
    if not found:
        return False
    day, region, names, signature = found.groups()
    lines = [request.command, request.path, ""]
    lines += ["%s:%s" % (name, request.headers[name].strip()) for name in names.split(";")]
    lines += ["", names, request.headers["x-amz-content-sha256"]]
    digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
    scope = "%s/%s/s3/aws4_request" % (day, region)
    key = ("AWS4" + SECRET["AWS_SECRET_ACCESS_KEY"]).encode()
    for word in scope.split("/") + ["AWS4-HMAC-SHA256\n%s\n%s\n%s" % (request.headers["x-amz-date"], scope, digest)]:
        key = hmac.new(key, word.encode(), hashlib.sha256).digest()
    return key.hex() == signature


class StoreHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def reply(self, status, body=b"", size=None):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body) if size is None else size))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def handle_one_request(self):
        try:
            super().handle_one_request()
        except OSError:  # the client was killed
            self.close_connection = True

    def do_PUT(self):
        fault = self.server.hook("PUT", self.path)
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if not is_signed(self):
            self.server.unsigned.append(self.path)
        if fault == "refuse":
            return self.reply(507)
        self.server.files[self.path] = bytes([body[0] ^ 1]) + body[1:] if fault == "corrupt" else body
        return self.reply(201)

    def do_DELETE(self):
        self.server.files.pop(self.path, None)
        self.reply(204)

    def do_GET(self):
        fault, body = self.server.hook(self.command, self.path), self.server.files.get(self.path)
        if body is None:
            return self.reply(404)
        if fault == "cut" and self.command == "GET":
            self.reply(200, body[:len(body) // 2], len(body))
            self.close_connection = True
            return None
        return self.reply(200, body)

    do_HEAD = do_GET

    def log_message(self, *_unused):
        pass
