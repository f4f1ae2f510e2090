"""The gateway, the checkpointer, backups and their restore, and the example with sync, each in its pod."""
import json
import pathlib
import re
import subprocess

import yaml
from control_plane import HOST_IP, run
from kit.files import write_files
from kit.harness import ROOT, check, wait_for
from release import CHART, PATIENCE_S

S3_URL, S3_REGION = "https://%s:9000" % HOST_IP, "us-east-1"
S3_KEYS = {"AWS_ACCESS_KEY_ID": "checkpointer", "AWS_SECRET_ACCESS_KEY": "only-for-this-test"}
DRAINING_SERVER = """import functools, http.server, signal, sys, time
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory="/srv/site")
try:
    with http.server.ThreadingHTTPServer(("", 8080), handler) as server:
        server.serve_forever()
finally:
    time.sleep(13)
"""


def make_certificate(directory, name):
    """Returns the files of a self-signed certificate and its key, named as MinIO expects them."""
    directory.mkdir()
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test", "-addext",
        "subjectAltName=" + name, "-out", directory / "public.crt", "-keyout", directory / "private.key")
    return directory / "public.crt", directory / "private.key"


def start_private_bucket(release):
    certificate, _ = make_certificate(release.dir / "minio-tls", "IP:" + HOST_IP)
    release.spawn("minio", ["minio", "server", "--address", HOST_IP + ":9000", "--certs-dir", certificate.parent,
                            release.dir / "minio"], MINIO_ROOT_USER=S3_KEYS["AWS_ACCESS_KEY_ID"],
                  MINIO_ROOT_PASSWORD=S3_KEYS["AWS_SECRET_ACCESS_KEY"], MINIO_UPDATE="off", MINIO_BROWSER="off")
    create = ["curl", "-fs", "--cacert", certificate, "--aws-sigv4", "aws:amz:%s:s3" % S3_REGION, "--user",
              ":".join(S3_KEYS.values()), "-X", "PUT", S3_URL + "/checkpoints"]
    wait_for("the bucket", lambda: subprocess.run(create).returncode == 0, every=1, seconds=PATIENCE_S)
    release.kubectl("create", "configmap", "s3-ca", "--from-file=ca.crt=%s" % certificate)
    release.kubectl("create", "secret", "generic", "s3", *("--from-literal=%s=%s" % pair for pair in S3_KEYS.items()))


def wait_pod(release, suffix, state):
    return wait_for("a pod %s to be %s" % (suffix, state), every=0.5, ask=lambda: next(
        (pod for pod in release.pods(suffix).values() if pod.reported == state), None), seconds=PATIENCE_S)


def check_gateway(release, host, certificate):
    pod = wait_pod(release, "-gateway", ("Running", True))

    def get(path, token):
        return run("curl", "-sS", "--cacert", certificate, "--resolve", "%s:7680:%s" % (host, pod.ip),
                   "--oauth2-bearer", token, "-w", " %{http_code}", "https://%s:7680/ca%s" % (host, path))

    token = (release.authority / "metrics.token").read_text()
    wait_for("a read through the gateway", lambda: get("/keys/site/index.html", token) == "first 200", every=1,
             seconds=PATIENCE_S)
    check(get("/metrics", "wrong").endswith(" 401"), "the gateway needs no token")
    wait_for("the metrics of all servers", every=1,
             ask=lambda: len(re.findall(r"^changeagent_up\{.*\} 1$", get("/metrics", token), re.M)) == 3,
             seconds=PATIENCE_S)
    slices = release.get("endpointslices?labelSelector=kubernetes.io/service-name=%s-gateway" % release.name,
                         "apis/discovery.k8s.io/v1")["items"]
    check(slices[0]["ports"][0]["port"] == 7680 and slices[0]["endpoints"][0]["addresses"] == [pod.ip],
          "the Service does not lead to the gateway: %r" % slices)


def find_targets(release, job):
    """Returns the labels of each target of a Prometheus job."""
    path = release.dir / "prometheus.yml"
    path.write_text(json.dumps({"scrape_configs": [job]}))
    found = run("promtool", "check", "service-discovery", "--timeout=8s", path, job["job_name"])
    return [target["labels"] for target in json.loads(found) or []]


def check_checkpointer(release):
    wait_for("a checkpoint in the bucket", every=1,
             ask=lambda: S3_URL + "/checkpoints/" in release.execute(0, "checkpoint", "list", "-o", "json"),
             seconds=PATIENCE_S)


def served(pod):
    return run("sh", "-c", "curl -fsS -m 5 http://%s:8080/index.html || true" % pod.ip)


def check_sidecar(release):
    """The application stops listening at SIGTERM, and then takes 13 s to exit."""
    run("changeagent", "authority", "sign", release.authority, "client", "web", "--read-keys", "site/",
        "--read-keys", ".release/site/")
    release.kubectl("create", "secret", "generic", "web", "--from-file=%s/web.cred" % release.authority)
    example = yaml.safe_load(pathlib.Path(CHART, "examples", "sync-sidecar.yaml").read_text())
    example["spec"]["replicas"] = 3
    example["spec"]["template"]["spec"]["containers"][-1]["command"] = ["python3", "-c", DRAINING_SERVER]
    (release.dir / "web.json").write_text(json.dumps(example))
    release.kubectl("apply", "-f", release.dir / "web.json")

    def pods():
        return list(release.kubelet.pods_of(release.namespace, "web").values())

    def wait_served(text):
        wait_for("three pods to serve " + text, lambda: [served(pod) for pod in pods()] == [text] * 3,
                 seconds=PATIENCE_S, every=1)

    def publish(name, text, *flags):
        source = write_files(release.dir / text, {name: text})
        return subprocess.Popen(["changeagent", "publish", source, "site/", "--delete", *flags, "--expect", "3",
                                 "--endpoints", release.endpoint, "--credentials", release.operator],
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    wait_served("first")
    publisher = publish("index.html", "second", "--stages", "100%", "--bake", "20s")
    wait_served("second")
    release.kubectl("delete", "pod", pods()[0].name, "--wait=false")
    said = publisher.communicate(timeout=PATIENCE_S)[0]
    check(publisher.returncode == 0 and "signed off" in said, said)
    wait_served("second")
    publisher = publish("misnamed.html", "third", "--stages", "1,100%", "--bake", "10s")
    said = publisher.communicate(timeout=PATIENCE_S)[0]
    check(publisher.returncode == 1 and said.count("failed: health") == 1 and "404" in said, said)
    wait_served("second")


def back_up(release, job):
    """Returns the backups that are on the volume afterwards."""
    release.kubectl("create", "job", job, "--from=cronjob/%s-backup" % release.name)
    volume = wait_pod(release, "-backup", ("Succeeded", False)).volumes["backup"]
    release.kubectl("delete", "job", job, "--cascade=foreground")
    return sorted(volume.glob("*Z"))


def restore_by_the_manual(release, backup):
    manual = pathlib.Path(ROOT, "docs", "kubernetes.md").read_text()
    commands = re.search(r"^### Restore$.*?^```sh [^\n]*(.*?)^```", manual, re.S | re.M)[1]
    commands = re.sub(r"\d{8}T\d{6}Z", backup, commands).replace("changeagent", release.name)
    run("sh", "-ec", re.sub(r"(helm|kubectl) (?=\w)", r"\1 --namespace %s " % release.namespace, commands), cwd=ROOT)


def test_components_run_in_restricted_pods(release):
    release.create_secrets("gateway", "checkpointer")
    start_private_bucket(release)
    host = "%s-gateway.%s.svc" % (release.name, release.namespace)
    certificate, key = make_certificate(release.dir / "tls", "DNS:" + host)
    release.kubectl("create", "secret", "tls", "tls", "--cert", certificate, "--key", key)
    release.apply(gateway={"enabled": True, "replicas": 1, "tlsSecret": "tls", "prefix": "/ca"},
                  checkpointer={"enabled": True, "store": S3_URL + "/checkpoints", "everySeconds": 5,
                                "caConfigMap": "s3-ca", "s3": {"region": S3_REGION, "secret": "s3"}})
    release.wait_healthy()
    release.execute(0, "put", "first", "--key", "site/index.html")
    check_gateway(release, host, certificate)
    check_checkpointer(release)
    check_sidecar(release)
    release.command("doctor")


def test_prometheus_scrapes_each_gateway_and_keeps_its_labels(release):
    release.create_secrets("gateway")
    release.apply(replicas=1, gateway={"enabled": True, "plain": True})
    wait_for("two gateways", every=0.5,
             ask=lambda: [pod.reported for pod in release.pods("-gateway").values()] == [("Running", True)] * 2,
             seconds=PATIENCE_S)
    manual = pathlib.Path(ROOT, "docs", "kubernetes.md").read_text().replace("NAMESPACE", release.namespace)
    [job] = yaml.safe_load(re.search(r"^- job_name:.*?(?=^```)", manual, re.S | re.M)[0])
    gateways = sorted(pod.ip + ":7680" for pod in release.pods("-gateway").values())
    wait_for("a target for each gateway",
             lambda: sorted(labels["instance"] for labels in find_targets(release, job)) == gateways)

    # The operator labels a target with the name of its port, and then applies the rules of the ServiceMonitor.
    values = {"gateway": {"enabled": True, "plain": True, "serviceMonitor": {"enabled": True}}}
    objects = list(filter(None, yaml.safe_load_all(release.helm("template", values=values))))
    [monitor] = [item["spec"] for item in objects if item["kind"] == "ServiceMonitor"]
    [endpoint] = monitor["endpoints"]
    [labels] = find_targets(release, {
        "job_name": "operator", "static_configs": [{"targets": gateways[:1], "labels": {"endpoint": endpoint["port"]}}],
        "relabel_configs": json.loads(json.dumps(endpoint["relabelings"]).replace("targetLabel", "target_label"))})
    check("endpoint" not in labels and labels["job"].startswith("changeagent/"), "the target has %r" % labels)
    selected = [item["metadata"]["name"] for item in objects if item["kind"] == "Service"
                and monitor["selector"]["matchLabels"].items() <= item["metadata"]["labels"].items()]
    check(len(selected) == 1, "each gateway is scraped through all of %s" % selected)


def test_a_backup_job_and_a_restore(release):
    release.name = "log"
    release.create_secrets("backup")
    release.apply(backup={"enabled": True, "keep": 1, "schedule": "0 0 29 2 *"})
    release.wait_healthy()
    first = back_up(release, "first")
    release.execute(0, "put", "saved", "--key", "state", "--ack", "all")
    [backup] = back_up(release, "second")
    check([backup] != first, "there is no new backup")
    release.execute(0, "put", "lost", "--key", "state")

    restore_by_the_manual(release, backup.name)
    release.wait_healthy()
    check(release.execute(2, "get", "state", "--raw", "--linearizable") == "saved", "the backup was not restored")
    run("helm", "--namespace", release.namespace, "uninstall", release.name)
    check(len(release.get("persistentvolumeclaims")["items"]) == 4, "helm uninstall deleted a volume")
