"""A Helm release in a Kubernetes namespace of its own, which enforces the Pod Security level `restricted`."""
import json
import os
import subprocess

from control_plane import run
from kit.harness import ROOT, Failed, check, wait_for

CHART = os.path.join(ROOT, "deploy", "helm")
PATIENCE_S = 180


class Release:
    def __init__(self, kubelet, namespace):
        self.kubelet, self.api, self.namespace, self.name = kubelet, kubelet.api, namespace, "changeagent"
        self.dir, self.values, self.processes = self.api.dir / namespace, {}, []
        self.dir.mkdir()
        self.authority = self.dir / "ca"
        self.operator = str(self.authority / "operator.cred")
        labels = {"pod-security.kubernetes.io/" + mode: "restricted" for mode in ("enforce", "warn")}
        self.api.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        (self.dir / "objects.txt").write_text(self.kubectl("get", "all,pvc,pdb,events", "-o", "wide"))
        self.kubectl("delete", "statefulsets,deployments,cronjobs,jobs", "--all")
        wait_for("the pods to stop", lambda: not self.get("pods")["items"], every=1, seconds=PATIENCE_S)

    def say(self, text):
        print("     " + text, flush=True)

    def spawn(self, name, words, **environment):
        """Starts a client, which writes to NAME.out and NAME.log."""
        with open(self.dir / (name + ".out"), "w") as out, open(self.dir / (name + ".log"), "w") as log:
            self.processes.append(subprocess.Popen(words, stdout=out, stderr=log, env=dict(os.environ, **environment)))
        return self.processes[-1]

    # ---- what an operator does ----

    def kubectl(self, *words, **options):
        return run("kubectl", "--namespace", self.namespace, *words, **options)

    def create_secrets(self, *components, authority=None, code=0):
        return run(os.path.join(CHART, "create-secrets"), "--namespace", self.namespace, "--name", self.name,
                   authority or self.authority, *components, code=code)

    def helm(self, *words, values, code=0):
        return run("helm", "--namespace", self.namespace, *words, self.name, CHART, "--values", "-",
                   stdin=json.dumps(values), code=code)

    def apply(self, **values):
        """Installs or upgrades the release. Values stay until they are given again."""
        self.helm("upgrade" if self.values else "install", values={**self.values, **values})
        self.values.update(values)

    @property
    def endpoint(self):
        return "srv://%s.%s.svc" % (self.name, self.namespace)

    def command(self, *words, endpoint=None):
        """The command line outside of the pods, as an operator."""
        return run("changeagent", *words, "--endpoints", endpoint or self.endpoint, "--credentials", self.operator)

    def execute(self, index, *words):
        """kubectl exec NAME-INDEX -- changeagent WORDS"""
        done = self.server(index).containers[0].execute(["changeagent", *words], PATIENCE_S)
        check(done.returncode == 0, "changeagent %s: %d: %s" % (" ".join(words), done.returncode, done.stderr))
        return done.stdout

    # ---- what an operator sees ----

    def get(self, path, group="api/v1"):
        return self.api.request("GET", "/%s/namespaces/%s/%s" % (group, self.namespace, path))

    def pods(self, suffix=""):
        return self.kubelet.pods_of(self.namespace, self.name + suffix)

    def server(self, index):
        return self.pods()["%s-%s" % (self.name, index)]

    def members(self):
        listed = json.loads(self.execute(0, "member", "list", "-o", "json"))["members"]
        return [member for member in listed if member["state"] != "removed"]

    def is_rolled_out(self):
        stateful_set = self.get("statefulsets/" + self.name, "apis/apps/v1")
        status, replicas = stateful_set["status"], stateful_set["spec"]["replicas"]
        return (status.get("observedGeneration") == stateful_set["metadata"]["generation"]
                and all(status.get(field) == replicas for field in ("replicas", "updatedReplicas", "availableReplicas"))
                and [pod.reported for pod in self.pods().values()] == [("Running", True)] * replicas)

    def wait_healthy(self):
        """Waits until all pods are current and ready, and exactly these are the members, all of them voters."""
        wait_for("the rollout", self.is_rolled_out, every=0.5, seconds=2 * PATIENCE_S)
        expected = sorted((name, "voter") for name in self.pods())
        try:
            wait_for("the members to be the pods", every=1,
                     ask=lambda: sorted((member["name"], member["role"]) for member in self.members()) == expected,
                     seconds=PATIENCE_S)
        except Failed as failed:
            raise Failed("%s:\n%s" % (failed, self.execute(0, "member", "list"))) from failed
        restarted = [name for name, pod in self.pods().items() if pod.containers[0].starts > 1]
        check(not restarted, "the container was restarted in %s" % restarted)
