"""Runs a container from the unpacked image, as the Pod Security level `restricted` demands.

It has its own mount, PID and UTS namespaces, a read-only root, no capabilities and no way to gain privileges. Seccomp
profiles and resource limits are not applied."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import ssl
import subprocess
import time
import urllib.request

from control_plane import API_IP, resolv_conf, run

RESTART_DELAY_S = 10
PYTHON_IMAGE = "python:3-alpine"  # the files of this machine stand in for it


class Image:
    NAME = "changeagent"

    def __init__(self, built, root):
        self.root = root
        os.mkdir(root)
        run("tar", "-x", "--numeric-owner", "-f", os.path.join(built, "root.tar"), "-C", root)
        dockerfile = pathlib.Path(built, "Dockerfile").read_text()
        self.entrypoint = json.loads(re.search(r"^ENTRYPOINT (.*)", dockerfile, re.M).group(1))


class Probe:
    def __init__(self, container, spec):
        self.container, self.spec = container, spec
        self.failures, self.due = 0, time.monotonic() + spec.get("initialDelaySeconds", 0)

    def poll(self):
        """Returns True after a success, False when the failure threshold is reached, and otherwise None."""
        if time.monotonic() < self.due:
            return None
        self.due = time.monotonic() + self.spec["periodSeconds"]
        self.failures = 0 if self.succeeds() else self.failures + 1
        return True if self.failures == 0 else False if self.failures >= self.spec["failureThreshold"] else None

    def succeeds(self):
        try:
            if "exec" in self.spec:
                done = self.container.execute(self.spec["exec"]["command"], self.spec["timeoutSeconds"])
                if done.returncode != 0:
                    self.container.note("probe failed: %s" % done.stderr.strip())
                return done.returncode == 0
            get = self.spec["httpGet"]
            ports = {port["name"]: port["containerPort"] for port in self.container.spec["ports"]}
            url = "%s://%s:%d%s" % (get["scheme"], self.container.pod.ip, ports[get["port"]], get["path"])
            urllib.request.urlopen(url, timeout=self.spec["timeoutSeconds"],
                                   context=ssl._create_unverified_context()).close()
            return True
        except OSError as error:
            self.container.note("probe failed: %s" % error)
            return False


class Container:
    def __init__(self, pod, spec):
        self.pod, self.spec = pod, spec
        self.root, self.log = pod.dir / spec["name"], pod.dir / (spec["name"] + ".log")
        self.process, self.exit_code, self.ready, self.starts, self.start_at = None, None, False, 0, 0
        self.environment = self.read_environment()
        self.create_root()

    def note(self, text):
        with open(self.log, "a") as log:
            print(time.strftime("%FT%TZ", time.gmtime()), "kubelet:", text, file=log)

    def read_environment(self):
        variables = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOSTNAME": self.pod.name,
                     "KUBERNETES_SERVICE_HOST": API_IP, "KUBERNETES_SERVICE_PORT": "443"}
        for source in self.spec.get("envFrom", []):
            secret = self.pod.read_secret(source["secretRef"]["name"])
            variables.update({name: value.decode() for name, value in secret.items()})
        for variable in self.spec.get("env", []):
            variables[variable["name"]] = variable.get("value") or self.pod.field(variable["valueFrom"]["fieldRef"])
        return variables

    def create_root(self):
        run("cp", "--archive", "--link", self.pod.kubelet.image.root, self.root)
        if self.spec["image"] == PYTHON_IMAGE:
            for name in ("usr", "lib", "lib64"):
                run("rm", "-rf", self.root / name)
                (self.root / name).mkdir()
        hosts = "127.0.0.1 localhost\n%s %s\n" % (self.pod.ip, self.pod.name)
        for name, text in (("etc/hosts", hosts), ("etc/resolv.conf", resolv_conf(self.pod.namespace)),
                           ("dev/null", ""), ("dev/urandom", "")):
            (self.root / name).unlink(missing_ok=True)
            (self.root / name).write_text(text)
        for mount in self.spec.get("volumeMounts", []):
            self.mount_point(mount).mkdir(parents=True, exist_ok=True)

    def mount_point(self, mount):
        return self.root / mount["mountPath"].lstrip("/")

    def setup_commands(self):
        yield "hostname", self.pod.name
        yield "mount", "--bind", "-o", "ro", self.root, self.root
        yield "mount", "-t", "proc", "proc", self.root / "proc"
        for name in ("usr", "lib", "lib64") if self.spec["image"] == PYTHON_IMAGE else ():
            if os.path.exists("/" + name):
                yield "mount", "--bind", "-o", "ro", "/" + name, self.root / name
        for device in ("null", "urandom"):
            yield "mount", "--bind", "/dev/" + device, self.root / "dev" / device
        for mount in self.spec.get("volumeMounts", []):
            yield ("mount", "--bind", "-o", "ro" if mount.get("readOnly") else "rw", self.pod.volumes[mount["name"]],
                   self.mount_point(mount))

    def confined(self, command):
        security = self.pod.spec["securityContext"]
        return ["setpriv", "--no-new-privs", "env", "-i", *("%s=%s" % pair for pair in self.environment.items()),
                shutil.which("chroot"), "--userspec=%(runAsUser)d:%(runAsGroup)d" % security,
                "--groups=%(fsGroup)d" % security, str(self.root), *command]

    def start(self):
        words = self.spec.get("command", self.pod.kubelet.image.entrypoint) + self.spec.get("args", [])
        command = [re.sub(r"\$\((\w+)\)", lambda found: self.environment.get(found[1], found[0]), word)
                   for word in words]
        script = "".join(shlex.join(map(str, line)) + " && " for line in self.setup_commands()) + 'exec "$@"'
        self.note("starting at %s" % self.pod.ip)
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(
                ["nsenter", "--net=%s" % self.pod.network, "unshare", "--uts", "--mount", "--pid", "--kill-child",
                 "sh", "-c", script, "sh", *self.confined(command)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.starts += 1
        self.probes = {kind: Probe(self, self.spec[kind + "Probe"]) for kind in ("startup", "liveness", "readiness")
                       if kind + "Probe" in self.spec}

    def pid(self):
        """The first process of the container, or None."""
        try:
            return int(pathlib.Path("/proc/%d/task/%d/children" % (self.process.pid, self.process.pid)).read_text())
        except (OSError, ValueError):
            return None

    def execute(self, command, seconds):
        """What `kubectl exec` does."""
        return subprocess.run(["timeout", "--signal=KILL", str(seconds), "nsenter", "--target", str(self.pid()),
                               "--net", "--uts", "--mount", "--pid", *self.confined(command)],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def step(self, restarts):
        """Starts, probes and restarts the container. One of another image stays pending, as if the pull had failed."""
        if self.process is None:
            is_wanted = self.spec["image"] in (Image.NAME, PYTHON_IMAGE) and (restarts or self.starts == 0)
            if is_wanted and time.monotonic() >= self.start_at:
                self.start()
        elif self.process.poll() is not None:
            self.exit_code, self.process, self.ready = self.process.returncode, None, False
            self.start_at = time.monotonic() + RESTART_DELAY_S
            self.note("exited with %d" % self.exit_code)
        else:
            self.probe()

    def probe(self):
        kind = "startup" if "startup" in self.probes else "liveness"
        alive = self.probes[kind].poll() if kind in self.probes else None
        if alive is False:
            self.stop()
        elif kind == "startup":
            if alive:
                del self.probes["startup"]
        else:
            ready = self.probes["readiness"].poll() if "readiness" in self.probes else True
            self.ready = self.ready if ready is None else ready

    def stop(self):
        if self.process is None:
            return
        self.note("stopping")
        try:
            os.kill(self.pid() or self.process.pid, signal.SIGTERM)
            self.process.wait(self.pod.spec["terminationGracePeriodSeconds"])
        except (ProcessLookupError, subprocess.TimeoutExpired):
            with contextlib.suppress(ProcessLookupError):  # --kill-child does not reach a process that changed its user
                os.kill(self.pid() or self.process.pid, signal.SIGKILL)
        self.note("stopped with %d" % self.process.wait())
