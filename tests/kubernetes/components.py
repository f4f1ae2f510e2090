"""The gateway, the checkpointer, the relay and the example with sync, each in its pod."""
import json
import pathlib
import re
import shutil
import subprocess

import images
import yaml
from control_plane import HOST_IP, run
from kit.files import write_files
from kit.harness import check, wait_for
from kit.outbox import AS_POSTGRES
from kit.tables import PRICE, PUBLISH, Shop
from release import CHART, PATIENCE_S, from_the_manual

S3_URL, S3_REGION = "https://%s:9000" % HOST_IP, "us-east-1"
S3_KEYS = {"AWS_ACCESS_KEY_ID": "checkpointer", "AWS_SECRET_ACCESS_KEY": "only-for-this-test"}
PASSWORD = "only-for-this-test $(HOME) '\\:"
DRAINING_SERVER = "busybox httpd -f -p 8080 -h /www & trap 'kill $!; busybox sleep 13; exit' TERM; wait"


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


def add_token(release, *permissions):
    created = dict(line.split(": ", 1) for line in run("changeagent-gateway", "--new-token", *permissions).splitlines()
                   if ": " in line)
    with open(release.authority / "gateway.tokens", "a") as tokens:
        print(created["line for the file"], file=tokens)
    release.create_secrets("gateway")
    return created["token"]


def check_gateway(release, host, certificate, reader):
    """The requests go through the Service."""
    release.wait_ready(release.name + "-gateway", 1)

    def get(path, token):
        return subprocess.run(["curl", "-s", "-m", "10", "--cacert", certificate, "--oauth2-bearer", token, "-w",
                               " %{http_code}", "https://%s:7680/ca%s" % (host, path)],
                              stdout=subprocess.PIPE, text=True).stdout

    monitor = (release.authority / "metrics.token").read_text()
    wait_for("a read through the gateway", lambda: get("/keys/site/index.html", reader) == "first 200", every=1,
             seconds=PATIENCE_S)
    check(get("/metrics", "wrong").endswith(" 401"), "the gateway needs no token")
    check(get("/keys/site/index.html", monitor).endswith(" 403"), "the token for the metrics can read values")
    wait_for("the metrics of all servers", every=1,
             ask=lambda: len(re.findall(r"^changeagent_up\{.*\} 1$", get("/metrics", monitor), re.M)) == 3,
             seconds=PATIENCE_S)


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
    return pod.ip and run("sh", "-c", "curl -fsS -m 5 http://%s:8080/index.html || true" % pod.ip)


def check_sidecar(release):
    """The application stops listening at SIGTERM, and then takes 13 s to exit."""
    run("changeagent", "authority", "sign", release.authority, "client", "web", "--read-keys", "site/",
        "--read-keys", ".release/site/")
    release.kubectl("create", "secret", "generic", "web", "--from-file=%s/web.cred" % release.authority)
    example = yaml.safe_load(pathlib.Path(CHART, "examples", "sync-sidecar.yaml").read_text())
    example["spec"]["replicas"] = 3
    example["spec"]["template"]["spec"]["containers"][-1].update(
        image=images.BUSYBOX, command=["busybox", "sh", "-c", DRAINING_SERVER])
    (release.dir / "web.json").write_text(json.dumps(example))
    release.kubectl("apply", "-f", release.dir / "web.json")

    def pods():
        return list(release.pods("web").values())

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


def test_components_run_in_restricted_pods(release):
    release.create_secrets("gateway", "checkpointer")
    reader = add_token(release, "reader", "--read-keys", "site/")
    start_private_bucket(release)
    host = "%s-gateway.%s.svc" % (release.name, release.namespace)
    certificate, key = make_certificate(release.dir / "tls", "DNS:" + host)
    release.kubectl("create", "secret", "tls", "tls", "--cert", certificate, "--key", key)
    release.apply(gateway={"enabled": True, "replicas": 1, "tlsSecret": "tls", "prefix": "/ca"},
                  checkpointer={"enabled": True, "store": S3_URL + "/checkpoints", "everySeconds": 5,
                                "caConfigMap": "s3-ca", "s3": {"region": S3_REGION, "secret": "s3"}})
    release.wait_healthy()
    release.execute(0, "put", "first", "--key", "site/index.html")
    check_gateway(release, host, certificate, reader)
    check_checkpointer(release)
    check_sidecar(release)
    release.command("doctor")


def test_prometheus_scrapes_each_gateway_and_keeps_its_labels(release):
    release.create_secrets("gateway")
    release.apply(replicas=1, gateway={"enabled": True, "plain": True})
    gateways = sorted(pod.ip + ":7680" for pod in release.wait_ready(release.name + "-gateway", 2))
    [job] = yaml.safe_load(from_the_manual("Gateway").replace("NAMESPACE", release.namespace))
    wait_for("a target for each gateway",
             lambda: sorted(labels["instance"] for labels in find_targets(release, job)) == gateways,
             seconds=PATIENCE_S)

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


def serve_as_db(release, shop):
    """Pods reach the database through the Service `db`, and only with TLS and the password."""
    certificate, key = make_certificate(release.dir / "db-tls", "DNS:db")
    for source, name in (certificate, "server.crt"), (key, "server.key"):
        shutil.chown(shutil.copy(source, pathlib.Path(shop.dir, "data", name)), "postgres")
    with open(shop.dir + "/data/pg_hba.conf", "a") as rules:
        print("hostssl shop all 10.0.0.0/8 scram-sha-256", file=rules)
    shop.sql("""SET password_encryption = 'scram-sha-256'; ALTER ROLE "changeagent-outbox" PASSWORD $x$%s$x$;
                ALTER SYSTEM SET ssl = on; SELECT pg_reload_conf()""" % PASSWORD)
    release.kubectl("create", "secret", "generic", "db-ca", "--from-file=ca.crt=%s" % certificate,
                    "--from-file=ca.key=%s" % key)
    ports = [{"name": "postgres", "port": 5432}]
    release.kubectl("create", "-f", "-", stdin=yaml.safe_dump_all([
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db"}, "spec": {"ports": ports}},
        {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "ports": ports,
         "metadata": {"name": "db", "labels": {"kubernetes.io/service-name": "db"}},
         "endpoints": [{"addresses": [HOST_IP]}]}]))


def test_the_relay_delivers_the_rows_of_a_database(release):
    def wait_price(number, eur):
        def price():
            listed = release.execute(0, "scan", "shop/t1/price/%d" % number, "-o", "ndjson").splitlines()
            return [json.loads(json.loads(line)["data"])["eur"] for line in listed]
        wait_for("row %d to cost %d" % (number, eur), lambda: price() == [eur], every=1, seconds=PATIENCE_S)

    def logs():
        return release.kubectl("logs", "--selector=app=changeagent-outbox", "--tail=-1", "--ignore-errors")

    def upgrade(values):
        run("helm", "upgrade", release.name, CHART, "--reuse-values", "--set", values)

    release.create_secrets()
    release.apply(replicas=1)
    database = Shop("listen_addresses=" + HOST_IP)
    database.prefix = AS_POSTGRES  # it stays in the network of the nodes, which has no route out
    with database as shop:
        shop.own(PRICE % 2 + PUBLISH)
        serve_as_db(release, shop)
        release.wait_healthy()
        (release.dir / "password").write_text(PASSWORD + "\n")
        release.shell(from_the_manual("The relay"))
        wait_price(1, 1)
        shop.own("INSERT INTO price VALUES (3, 't1', 30)")
        wait_price(3, 30)
        check(not re.search("cannot_report|not_watched|E_DENIED", logs()), logs())
        shown = logs() + release.kubectl("get", "all,configmaps", "-o", "yaml")
        shown += run("helm", "get", "all", release.name)
        check(PASSWORD.split()[0] not in shown, "the password is visible outside of its Secret")

        run("kubectl", "create", "configmap", "other-ca",
            "--from-file=ca.crt=%s" % make_certificate(release.dir / "other-tls", "DNS:db")[0])
        upgrade("outbox.caConfigMap=other-ca")
        release.kubectl("rollout", "status", "deployment/changeagent-outbox", "--timeout=%ds" % PATIENCE_S)
        wait_for("the certificate to be rejected", lambda: "certificate verify failed" in logs(), every=1,
                 seconds=PATIENCE_S)
        upgrade("outbox.caConfigMap=,outbox.caSecret=db-ca,outbox.replicas=2")
        wait_for("one of two relays to wait", lambda: "relay_waits" in logs(), every=1, seconds=PATIENCE_S)
        for name in release.pods("changeagent-outbox"):
            [volume] = [volume for volume in release.get("pods/" + name)["spec"]["volumes"] if volume["name"] == "ca"]
            check([item["key"] for item in volume["secret"]["items"]] == ["ca.crt"], "the pod has the key of the CA")

        # A repair keeps its differences in a temporary file.
        wait_for("a comparison", lambda: shop.sql("SELECT repairs_itself FROM changeagent.tables") == "t", every=1,
                 seconds=PATIENCE_S)
        shop.own("BEGIN; ALTER TABLE price ALTER eur TYPE int USING eur * 2;"
                 "SELECT changeagent.repair('price'); COMMIT")
        wait_price(3, 60)
        check(shop.answer(PATIENCE_S) == "", "the repair has failed")

        node = next(iter(release.pods("changeagent-outbox").values())).node
        try:
            release.kubectl("drain", node, "--delete-emptydir-data", "--pod-selector=app=changeagent-outbox")
        finally:
            release.kubectl("uncordon", node)
        release.wait_ready("changeagent-outbox", 2)
        shop.sql("SET session_replication_role = replica; UPDATE price SET eur = 61 WHERE id = 3")
        release.shell(from_the_manual("Repair tables"))
        wait_price(3, 61)
        check("outbox.shop" in release.execute(0, "consumer", "list"), "the cluster does not watch the relay")

        shop.own("INSERT INTO changeagent.outbox (key, tags, data) VALUES ('site/index.html', '{site}', 'forged')")
        wait_for("a key outside of shop/ to be denied", lambda: re.search("outbox_stuck.*E_DENIED", logs()), every=1,
                 seconds=PATIENCE_S)
        check(not [pod.name for pod in release.pods("changeagent-outbox").values() if pod.restarts], "a relay exited")
