"""The control plane of Kubernetes and CoreDNS, on a bridge that has no route out, and a client of the API."""
import json
import os
import pathlib
import secrets
import ssl
import subprocess
import urllib.error
import urllib.request

from kit.harness import check, wait_for

BRIDGE, HOST_IP, SERVICES = "nodes", "10.200.0.1", "10.96.0.0/24"
API_URL = "https://%s:6443" % HOST_IP
# Answers, including negative ones, are cached for 30 s, as in most clusters.
COREFILE = """
cluster.local {
    bind %(ip)s
    kubernetes cluster.local {
        kubeconfig %(kubeconfig)s test
        ttl 30
    }
    cache 30
}
. {
    bind %(ip)s
    template ANY ANY {
        rcode NXDOMAIN
    }
}
"""


def run(*words, code=0, stdin=None, **options):
    """Returns the output of a command: stdout, or stderr if it failed as expected."""
    done = subprocess.run([str(word) for word in words], input=stdin, capture_output=True, text=True, timeout=600,
                          **options)
    check(done.returncode == code, "%s: exit code %d: %s" % (" ".join(done.args), done.returncode,
                                                             (done.stdout + done.stderr)[-1500:]))
    return done.stdout if code == 0 else done.stderr


class ControlPlane:
    """Its processes end with the PID namespace of the test."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.ca_file, self.token = self.dir / "certs" / "apiserver.crt", secrets.token_hex(16)
        self.kubeconfig = os.environ["KUBECONFIG"] = str(self.dir / "kubeconfig")
        self.create_network()
        self.start_api_server()
        self.write_kubeconfig()
        self.spawn("kube-controller-manager", "--kubeconfig", self.kubeconfig, "--leader-elect=false",
                   "--secure-port=0", "--root-ca-file", self.ca_file, "--flex-volume-plugin-dir", self.dir / "flex")
        self.spawn("kube-scheduler", "--kubeconfig", self.kubeconfig, "--leader-elect=false", "--secure-port=0")
        (self.dir / "Corefile").write_text(COREFILE % {"ip": HOST_IP, "kubeconfig": self.kubeconfig})
        self.spawn("coredns", "-conf", self.dir / "Corefile")

    def spawn(self, *words):
        with open(self.dir / (words[0] + ".log"), "a") as log:
            return subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def create_network(self):
        """The test itself uses the cluster's DNS, like a client in another Kubernetes namespace."""
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", HOST_IP + "/24", "dev", BRIDGE)
        for setting, value in (("ip_forward", "1"), ("conf/all/send_redirects", "0"),
                               ("conf/%s/send_redirects" % BRIDGE, "0")):
            pathlib.Path("/proc/sys/net/ipv4", setting).write_text(value)
        run("mount", "-t", "tmpfs", "tmpfs", "/run")  # hides the sockets of the machine's services
        resolver = pathlib.Path("/etc/resolv.conf").resolve()
        if resolver.is_relative_to("/run"):
            run("install", "-D", "/dev/null", resolver)
        (self.dir / "resolv.conf").write_text(
            "nameserver %s\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
            % HOST_IP)
        run("mount", "--bind", self.dir / "resolv.conf", resolver)

    def start_api_server(self):
        key, tokens, etcd = self.dir / "accounts.key", self.dir / "tokens.csv", "http://127.0.0.1:2379"
        run("openssl", "genrsa", "-out", key, "2048")
        tokens.write_text("%s,admin,admin,system:masters\n" % self.token)
        self.spawn("etcd", "--data-dir", self.dir / "etcd", "--unsafe-no-fsync", "--listen-client-urls", etcd,
                   "--advertise-client-urls", etcd, "--listen-peer-urls", "http://127.0.0.1:2380")
        self.spawn("kube-apiserver", "--etcd-servers", etcd, "--cert-dir", self.ca_file.parent,
                   "--advertise-address", HOST_IP, "--service-cluster-ip-range", SERVICES,
                   "--kubelet-preferred-address-types=InternalIP",
                   "--authorization-mode=RBAC", "--token-auth-file", tokens, "--service-account-key-file", key,
                   "--service-account-signing-key-file", key, "--service-account-issuer=https://kubernetes.default.svc")
        wait_for("the API server", self.is_ready, every=0.5, seconds=300)

    def is_ready(self):
        try:
            self.tls = ssl.create_default_context(cafile=self.ca_file)
            self.open("GET", "/readyz").close()
            return True
        except OSError:
            return False

    def write_kubeconfig(self):
        cluster = {"server": API_URL, "certificate-authority": str(self.ca_file)}
        pathlib.Path(self.kubeconfig).touch(0o600)
        pathlib.Path(self.kubeconfig).write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))

    def open(self, method, path, body=None):
        headers = {"Authorization": "Bearer " + self.token, "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        return urllib.request.urlopen(urllib.request.Request(API_URL + path, data, headers, method=method),
                                      context=self.tls)

    def request(self, method, path, body=None):
        """Returns the reply, or None if the object does not exist or has been replaced."""
        try:
            with self.open(method, path, body) as reply:
                return json.load(reply)
        except urllib.error.HTTPError as error:
            check(error.code in (404, 409), "%s %s: %d %s" % (method, path, error.code, error.read()))
            return None

    def watch(self, path):
        """Yields an event for each existing object, and then for each change."""
        while True:
            with self.open("GET", path + "?watch=true") as events:
                yield from map(json.loads, events)
