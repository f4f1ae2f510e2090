"""A Helm release in a Kubernetes namespace of its own, which enforces the Pod Security level `restricted`."""
import json
import os
import pathlib
import re
import subprocess

import volumes
from control_plane import run
from kit.harness import ROOT, Failed, check, wait_for

CHART = os.path.join(ROOT, "deploy", "helm")
PATIENCE_S = 180


def from_the_manual(heading):
    """Returns the first block of code in a section of the manual."""
    manual = pathlib.Path(ROOT, "docs", "kubernetes.md").read_text()
    return re.search(r"^#+ %s$.*?^```[^\n]*\n(.*?)^```" % heading, manual, re.S | re.M)[1]


class Pod:
    """What the API said about a pod at one moment."""

    def __init__(self, manifest):
        metadata, status = manifest["metadata"], manifest["status"]
        self.name, self.uid, self.annotations = metadata["name"], metadata["uid"], metadata.get("annotations", {})
        self.node, self.ip = manifest["spec"].get("nodeName"), status.get("podIP")
        self.is_ready = any((item["type"], item["status"]) == ("Ready", "True")
                            for item in status.get("conditions", []))
        self.restarts = sum(container["restartCount"] for container in status.get("containerStatuses", []))


class Release:
    def __init__(self, api, namespace):
        self.api, self.namespace, self.name = api, namespace, "changeagent"
        self.dir, self.values, self.processes = self.api.dir / namespace, {}, []
        self.dir.mkdir()
        self.authority = self.dir / "ca"
        self.operator = str(self.authority / "operator.cred")
        labels = {"pod-security.kubernetes.io/" + mode: "restricted" for mode in ("enforce", "warn")}
        self.api.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})
        run("kubectl", "config", "set-context", "--current", "--namespace", namespace)

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        (self.dir / "objects.txt").write_text(self.kubectl("get", "all,pvc,pdb,events", "-o", "wide"))
        with open(self.dir / "pods.log", "w") as log:
            subprocess.run(["kubectl", "logs", "--selector=app", "--all-containers", "--prefix", "--tail=-1",
                            "--ignore-errors"], stdout=log, stderr=log)
        self.kubectl("delete", "statefulsets,deployments,cronjobs,jobs,pods", "--all", "--wait=false")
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

    def shell(self, commands, code=0):
        """Runs commands of the manual, in a directory that has `ca` and `deploy`. As in an operator's shell, a command
        that fails does not stop the next one. Returns all their output."""
        if not (self.dir / "deploy").exists():
            (self.dir / "deploy").symlink_to(os.path.dirname(CHART))
        with open(self.dir / "shell.log", "w+") as log:
            done = subprocess.run(["bash", "-c", commands], cwd=self.dir, stdin=subprocess.DEVNULL, stdout=log,
                                  stderr=log, timeout=5 * PATIENCE_S)
            log.seek(0)
            output = log.read()
        check(done.returncode == code, "%s\nexit code %d: %s" % (commands, done.returncode, output[-1500:]))
        return output

    @property
    def endpoint(self):
        return "srv://%s.%s.svc" % (self.name, self.namespace)

    def command(self, *words, endpoint=None):
        """The command line outside of the pods, as an operator."""
        return run("changeagent", *words, "--endpoints", endpoint or self.endpoint, "--credentials", self.operator)

    def execute(self, index, *words):
        return self.kubectl("exec", "%s-%s" % (self.name, index), "--container=changeagent", "--", "changeagent",
                            *words)

    # ---- what an operator sees ----

    def get(self, path, group="api/v1"):
        return self.api.request("GET", "/%s/namespaces/%s/%s" % (group, self.namespace, path))

    def pods(self, app=None):
        """The pods that are not being deleted, by name. By default, those of the servers."""
        items = self.get("pods?labelSelector=app=" + (app or self.name))["items"]
        return {item["metadata"]["name"]: Pod(item) for item in items if "deletionTimestamp" not in item["metadata"]}

    def uids(self):
        return {name: pod.uid for name, pod in self.pods().items()}

    def volumes(self):
        """The directory of each claim that is not being deleted, by name."""
        return {claim["metadata"]["name"]: volumes.directory_of(self.api, claim)
                for claim in self.get("persistentvolumeclaims")["items"]
                if "deletionTimestamp" not in claim["metadata"]}

    def wait_ready(self, app, count):
        def ready_pods():
            pods = list(self.pods(app).values())
            return [pod.is_ready for pod in pods] == [True] * count and pods
        return wait_for("%d ready pods of %s" % (count, app), ready_pods, every=1, seconds=PATIENCE_S)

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
                and [pod.is_ready for pod in self.pods().values()] == [True] * replicas)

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
        restarted = [name for name, pod in self.pods().items() if pod.restarts]
        check(not restarted, "the container was restarted in %s" % restarted)
