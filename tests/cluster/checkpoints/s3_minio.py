"""Checkpoints in a private bucket of MinIO, over TLS, in a network namespace with no way out: `make s3-test`."""
import json
import os
import re

from kit.changes import write
from kit.checkpoints import Maker, fill_lamps, listed, wait_listed
from kit.commands import execute
from kit.files import read_text
from kit.harness import ROOT, check, long_only, run_tool, wait_for
from kit.machine import isolate, need_program
from kit.node_library import plain_node
from kit.retention import cut_log, wait_first_id
from kit.s3 import ODD_PATH, CredentialProcess, consume, expect_outputs, prepare, run_once

ENDPOINT, REGION = "https://127.0.0.1:9000", "eu-north-1"
BUCKET = ENDPOINT + "/my-bucket"
ADMIN = {"AWS_ACCESS_KEY_ID": "testadmin", "AWS_SECRET_ACCESS_KEY": "test/secret+1:x", "AWS_ENDPOINT_URL": ENDPOINT}


def request(method, url, *flags, service="s3"):
    """A request of the administrator. Returns the status and the body."""
    done = execute("curl", "-s", "-w", "%{http_code}", "-X", method, url,
                   *flags, "--cacert", os.environ["SSL_CERT_FILE"], "--aws-sigv4", "aws:amz:%s:%s" % (REGION, service),
                   "--user", "%(AWS_ACCESS_KEY_ID)s:%(AWS_SECRET_ACCESS_KEY)s" % ADMIN,
                   *(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"] if service == "s3" else []))
    return int(done.stdout[-3:]), done.stdout[:-3]


def stored_files():
    status, body = request("GET", BUCKET)
    check(status == 200, body)
    return re.findall("<Key>(.*?)</Key>", body)


def credentials_for(statement):
    """Temporary credentials with the permissions of one statement. MinIO attaches policies to users."""
    policy = {"Version": "2012-10-17", "Statement": [{key: statement[key] for key in ("Effect", "Action", "Resource")}]}
    status, body = request("POST", ENDPOINT + "/", "-d", "Action=AssumeRole&Version=2011-06-15&DurationSeconds=3600",
                           "--data-urlencode", "Policy=" + json.dumps(policy), service="sts")
    check(status == 200, body)
    names = {"AWS_ACCESS_KEY_ID": "AccessKeyId", "AWS_SECRET_ACCESS_KEY": "SecretAccessKey",
             "AWS_SESSION_TOKEN": "SessionToken", "AWS_CREDENTIAL_EXPIRATION": "Expiration"}
    return dict(ADMIN, **{name: re.search("<%s>(.*?)<" % tag, body).group(1) for name, tag in names.items()})


def start(sandbox):
    """Starts MinIO with an empty private bucket, and returns a node."""
    need_program("minio")
    certificates = os.path.dirname(prepare(sandbox)[0])
    isolate()
    environment = dict(os.environ, HOME=sandbox.dir, MINIO_SITE_REGION=REGION, MINIO_UPDATE="off",
                       MINIO_BROWSER="off", MINIO_CALLHOME_ENABLE="off", MINIO_ROOT_USER=ADMIN["AWS_ACCESS_KEY_ID"],
                       MINIO_ROOT_PASSWORD=ADMIN["AWS_SECRET_ACCESS_KEY"])
    with open(os.path.join(sandbox.dir, "minio.log"), "w") as log:
        sandbox.run(["minio", "server", "--quiet", "--address", "127.0.0.1:9000", "--certs-dir", certificates,
                     os.path.join(sandbox.dir, "minio")], stdout=log, stderr=log, env=environment)
    wait_for("MinIO", lambda: request("PUT", BUCKET)[0] == 200, every=0.3)
    return plain_node(sandbox)


@long_only
def test_consumers_start_from_a_private_bucket_of_minio(sandbox):
    node = start(sandbox)
    fill_lamps(node, 300)
    for batch in range(8):  # a file of several megabytes is sent with Expect: 100-continue
        write(node, {"key": "large/%d" % batch, "data": os.urandom(400000).hex()})
    write(node, {"key": "end"})
    maker = Maker(sandbox, [node], "m", "%s/%s" % (BUCKET, ODD_PATH), s3_region=REGION)
    wrong_secret = dict(ADMIN, AWS_SECRET_ACCESS_KEY="wrong")
    errors = ((wrong_secret, "SignatureDoesNotMatch: The request signature we calculated does not match"),
              (dict(ADMIN, AWS_ACCESS_KEY_ID="unknown"), "InvalidAccessKeyId"),
              (dict(ADMIN, AWS_SESSION_TOKEN="wrong"), "InvalidToken"))
    for environment, text in errors:
        expect_outputs({"checkpointer": run_once(maker, environment)}, "event=store_failed", text)
    expect_outputs({"checkpointer": run_once(maker, dict(ADMIN, SSL_CERT_FILE=""))}, "event=store_failed",
                   "certificate")
    maker.write(s3_region="us-west-2")
    expect_outputs({"checkpointer": run_once(maker, ADMIN)}, "AuthorizationHeaderMalformed", "region is wrong")
    maker.write(s3_region=REGION)
    expect_outputs({"checkpointer": run_once(maker, dict(ADMIN, AWS_ENDPOINT_URL=""))}, "event=checkpoint_listed")

    cut_log(node, 5)
    wait_first_id([node], lambda first_id: first_id > 1, "a trim")
    expect_outputs(consume(sandbox, node, ADMIN, "end"), '{"reset":309}', '"lamp/7"', '"large/7"', '"end"')
    for environment, text in errors + (({}, "a private bucket needs AWS_ACCESS_KEY_ID"),
                                       (dict(ADMIN, AWS_ENDPOINT_URL=""), "AWS_ENDPOINT_URL does not name"),
                                       (dict(ADMIN, SSL_CERT_FILE="", NODE_EXTRA_CA_CERTS=""), "certificate")):
        expect_outputs(consume(sandbox, node, environment, "end"), text)

    path = os.path.join(sandbox.dir, "copy.sqlite")
    os.environ.update(wrong_secret)
    code, _, said = run_tool(node, "checkpoint", "get", "--file", path)
    check(code != 0 and "SignatureDoesNotMatch" in said, said)
    os.environ.update(ADMIN)
    check(run_tool(node, "checkpoint", "get", "--file", path)[0] == 0, "checkpoint get failed")
    os.rename(path, path + ".part")
    os.truncate(path + ".part", 100000)
    check(run_tool(node, "checkpoint", "get", "--file", path)[0] == 0, "the download was not resumed")


@long_only
def test_credential_process_provides_temporary_credentials_of_minio(sandbox):
    node = start(sandbox)
    write(node, {"key": "end"})
    keys = credentials_for({"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::my-bucket*"]})
    role = CredentialProcess(sandbox, "a", keys)
    role.configure(Expiration=keys["AWS_CREDENTIAL_EXPIRATION"])
    maker = Maker(sandbox, [node], "m", BUCKET + "/cp", s3_region=REGION)
    expect_outputs({"checkpointer": run_once(maker, role.environment)}, "event=checkpoint_listed")
    environment = dict(role.environment, AWS_ENDPOINT_URL=ENDPOINT)
    expect_outputs(consume(sandbox, node, environment, "end"), '{"reset":1}', '"end"')
    check(len(role.take_runs()) == 4, "the checkpointer and each consumer must run the program once")
    role.configure(SessionToken=None)
    expect_outputs(consume(sandbox, node, environment, "end"), "InvalidToken")


@long_only
def test_the_bucket_policy_of_the_manual_separates_tenants_in_minio(sandbox):
    node = start(sandbox)
    policy = re.search(r"^```json [^\n]*\n(.*?)^```", read_text(ROOT, "docs/s3.md"), re.S | re.M).group(1)
    status, body = request("PUT", BUCKET + "?policy=", "--data-binary", policy)
    check(status == 204, "MinIO rejects the policy: " + body)
    keys = {statement["Sid"]: credentials_for(statement) for statement in json.loads(policy)["Statement"]}
    write(node, *({"key": name, "tags": [name + "/a"]} for name in ("acme", "acme2", "globex")))
    maker = Maker(sandbox, [node], "m", BUCKET + "/cp", s3_region=REGION, scope=["*", "acme/*", "acme2/*", "globex/*"])
    maker.start(keys["Checkpointer"])
    for scope in maker.settings["scope"]:
        wait_listed(node, scope=scope)
    expect_outputs(consume(sandbox, node, keys["TenantAcme"], "acme", ["acme/*"]), '{"reset":3}', '"acme"')
    for environment, tags in ((keys["TenantAcme"], ["globex/*"]), (keys["TenantAcme"], ["acme2/*"]),
                              (keys["TenantAcme"], []), ({}, ["acme/*"])):
        expect_outputs(consume(sandbox, node, environment, "acme", tags), "403 (AccessDenied")

    # The checkpointer's own permissions are enough to delete old files and to repair a missing one.
    first = listed(node)[0]["url"][len(BUCKET) + 1:]
    for last_id in (3, 4):
        write(node, {"key": "more", "data": str(last_id)})
        wait_listed(node, last_id)
    wait_for("the deletion of the first file", lambda: first not in stored_files(), every=0.2)
    maker.end()
    check(request("DELETE", listed(node)[0]["url"])[0] == 204, "the newest file was not deleted")
    maker.start(keys["Checkpointer"])
    maker.wait_event("file_sent_again", 60)
