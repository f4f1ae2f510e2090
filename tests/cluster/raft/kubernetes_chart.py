"""What can be checked of deploy/helm without helm or an API server. `make kubernetes-test` does the rest."""
import base64
import os
import pathlib
import re
import subprocess

import yaml
from kit.commands import CHANGEAGENT, execute
from kit.harness import ROOT, check, tool


def objects_in(text):
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(text) if item}


def create_secrets(*words, code=0):
    done = execute(os.path.join(ROOT, "deploy", "helm", "create-secrets"), "--dry-run", *words,
                   env=dict(os.environ, PATH=tool.BIN + ":" + os.environ["PATH"]), code=code)
    return objects_in(done.stdout) if code == 0 else done.stderr


def test_the_manifest_is_the_rendered_chart(sandbox):
    done = subprocess.run([os.path.join(ROOT, "scripts", "kubernetes-manifest"), "--check"], capture_output=True)
    check(done.returncode == 0, done.stderr.decode())


def test_the_manifest_is_restricted_and_keeps_its_immutable_fields(sandbox):
    current = objects_in(pathlib.Path(ROOT, "scripts", "kubernetes.yaml").read_text())
    earlier = objects_in(pathlib.Path(ROOT, "tests", "kubernetes", "earlier-manifest.yaml").read_text())
    service, servers = ("Service", "changeagent"), ("StatefulSet", "changeagent")
    check(current[service]["spec"] == earlier[service]["spec"], "the Service has changed")
    for field in ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"):
        check(current[servers]["spec"][field] == earlier[servers]["spec"][field], "%s has changed" % field)
    check(current["PodDisruptionBudget", "changeagent"]["spec"]["maxUnavailable"] == 1, "the disruption budget")
    pod = current[servers]["spec"]["template"]["spec"]
    check(pod.get("affinity") == earlier[servers]["spec"]["template"]["spec"]["affinity"],
          "without the anti-affinity, servers are not spread over nodes that have no zone label")
    [container] = pod["containers"]
    security = {**pod["securityContext"], **container["securityContext"]}
    for field, value in {"runAsNonRoot": True, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
                         "seccompProfile": {"type": "RuntimeDefault"}}.items():
        check(security.get(field) == value, "`restricted` requires %s: %s" % (field, value))


def test_the_manifest_and_the_example_use_the_image_of_this_version(sandbox):
    """Kubernetes always pulls an image that has no tag, so one that was loaded into a node would not start."""
    expected = {"changeagent:" + pathlib.Path(ROOT, "VERSION").read_text().strip()}
    for path in ("scripts/kubernetes.yaml", "deploy/helm/examples/sync-sidecar.yaml"):
        images = set(re.findall(r"image: (changeagent\S*)", pathlib.Path(ROOT, path).read_text()))
        check(images == expected, "%s uses %s" % (path, images))


def test_one_command_creates_the_secrets_of_the_chart(sandbox):
    authority = pathlib.Path(sandbox.dir, "the ca")
    servers = create_secrets("--name", "log", "-n", "data", authority)
    check(list(servers) == [("Secret", "log")], "without components: %r" % list(servers))
    execute(CHANGEAGENT, "authority", "sign", authority, "client", "outbox", "--write", "shop/*", code=0)
    words = ("--name=log", "--namespace=data", authority, "gateway", "checkpointer", "outbox", "backup")
    secrets = create_secrets(*words)
    check(secrets["Secret", "log"] == servers["Secret", "log"], "the servers got other credentials")
    check(create_secrets(*words) == secrets, "a second run changed something")
    files = {name: sorted(secret["data"]) for (_, name), secret in secrets.items()}
    check(files == {"log": ["log-%d.cred" % index for index in range(9)], "log-metrics": ["metrics.token"],
                    "log-gateway": ["gateway.cred", "gateway.tokens"], "log-checkpointer": ["checkpointer.cred"],
                    "log-outbox": ["outbox.cred"], "log-backup": ["backup.cred"]}, "the files: %r" % files)
    for secret in secrets.values():
        check(secret["metadata"]["namespace"] == "data", "the namespace: %r" % secret["metadata"])
        for name, data in secret["data"].items():
            check(base64.b64decode(data) == (authority / name).read_bytes() != b"", "%s differs" % name)
            check((authority / name).stat().st_mode & 0o077 == 0, "others can read %s" % name)
    [token] = (authority / "gateway.tokens").read_text().splitlines()
    check(token.split()[-1] == "monitor", "the token for the metrics can read values: %s" % token)

    unused = pathlib.Path(sandbox.dir, "unused")
    for words, advice in (([], "is missing"), ([unused, "relay"], "unknown component"),
                          ([unused, "outbox"], "outbox.cred is missing"),
                          ([unused, "--name"], "a value"), (["--name", "a" * 31, unused], "at most 30"),
                          (["--force", unused], "unknown option")):
        check(advice in create_secrets(*words, code=2), "no advice for %r" % words)
    check(not unused.exists(), "a wrong command created an authority")
