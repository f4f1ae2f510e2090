"""A stand-in for the scheduler, the kubelet and a volume provisioner, for the pods that the chart creates.

Each pod gets a network namespace and an IP address that was never used before. There is no kube-proxy, so only
headless Services work."""
import base64
import itertools
import re
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from container import Container
from control_plane import BRIDGE, HOST_IP, run


class Pending(Exception):
    """Something that the pod needs does not exist yet."""


class Pod(threading.Thread):
    def __init__(self, kubelet, manifest, number):
        super().__init__(daemon=True)
        self.kubelet, self.api, self.metadata, self.spec = kubelet, kubelet.api, manifest["metadata"], manifest["spec"]
        self.name, self.namespace, self.uid = (self.metadata[field] for field in ("name", "namespace", "uid"))
        self.ip, self.link = "10.244.%d.%d" % (1 + number // 250, 1 + number % 250), "pod%d" % number
        self.dir = self.api.dir / self.namespace / ("%s.%d" % (self.name, number))
        self.network, self.path = self.dir / "network", self.path_of("pods", self.name)
        self.node, self.volumes, self.containers = None, {}, []
        self.deleted, self.reported = threading.Event(), None
        self.address_known_at = None  # when the API got the IP address

    def path_of(self, kind, name):
        return "/api/v1/namespaces/%s/%s/%s" % (self.namespace, kind, name)

    def need(self, kind, name):
        found = self.api.request("GET", self.path_of(kind, name))
        if found is None or "deletionTimestamp" in found["metadata"]:
            raise Pending
        return found

    def read_secret(self, name):
        return {key: base64.b64decode(data) for key, data in self.need("secrets", name)["data"].items()}

    def field(self, reference):
        label = re.fullmatch(r"metadata\.labels\['(.*)'\]", reference["fieldPath"])
        if label:
            return self.metadata["labels"][label[1]]
        return {"metadata.name": self.name, "status.podIP": self.ip}[reference["fieldPath"]]

    # ---- volumes ----

    def files_of(self, volume):
        if "secret" in volume:
            return self.read_secret(volume["secret"]["secretName"])
        if "configMap" in volume:
            data = self.need("configmaps", volume["configMap"]["name"])["data"]
            return {name: text.encode() for name, text in data.items()}
        account = self.path_of("serviceaccounts", self.spec["serviceAccountName"])  # the only projected volume
        token = self.api.request("POST", account + "/token", {"spec": {}})["status"]["token"]
        return {"token": token.encode(), "ca.crt": self.api.ca_file.read_bytes(), "namespace": self.namespace.encode()}

    def create_volume(self, volume):
        path, group = self.dir / "volumes" / volume["name"], str(self.spec["securityContext"]["fsGroup"])
        if "persistentVolumeClaim" in volume:
            claim = self.need("persistentvolumeclaims", volume["persistentVolumeClaim"]["claimName"])
            path = self.dir.parent / ("%(name)s.%(uid)s" % claim["metadata"])
            self.api.request("PATCH", self.path_of("persistentvolumeclaims", claim["metadata"]["name"]) + "/status",
                             {"status": {"phase": "Bound"}})
            (path / "lost+found").mkdir(parents=True, exist_ok=True)
        if "persistentVolumeClaim" in volume or "emptyDir" in volume:
            path.mkdir(parents=True, exist_ok=True)
            run("chmod", "-R", "ug+rwX", path)
            path.chmod(0o2775)
        else:
            (path / "..data").mkdir(parents=True, exist_ok=True)
            for name, data in self.files_of(volume).items():
                (path / "..data" / name).write_bytes(data)
                (path / "..data" / name).chmod(volume.get("secret", {}).get("defaultMode", 0o644))
                (path / name).unlink(missing_ok=True)
                (path / name).symlink_to("..data/" + name)
        run("chgrp", "-R", group, path)
        return path

    # ---- life cycle ----

    def prepare(self):
        """Returns False if the pod was deleted while it was pending."""
        self.dir.mkdir(parents=True)
        while not self.deleted.is_set():
            try:
                self.volumes = {volume["name"]: self.create_volume(volume) for volume in self.spec["volumes"]}
                self.kubelet.schedule(self)
                return True
            except Pending:
                self.deleted.wait(1)
        return False

    def connect(self):
        self.network.touch()
        run("unshare", "--net=%s" % self.network, "ip", "link", "add", "eth0", "type", "veth", "peer", "name",
            self.link, "netns", "1")
        run("ip", "link", "set", self.link, "master", BRIDGE, "up")
        run("nsenter", "--net=%s" % self.network, "ip", "-batch", "-", stdin="link set lo up\nlink set eth0 up\n"
            "address add %s/16 dev eth0\nroute add default via %s\n" % (self.ip, HOST_IP))

    def report(self, phase, ready=False):
        if self.reported == (phase, ready):
            return
        now = time.strftime("%FT%TZ", time.gmtime())
        conditions = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]
        self.api.request("PATCH", self.path + "/status", {"metadata": {"uid": self.uid}, "status": {
            "phase": phase, "hostIP": HOST_IP, "podIP": self.ip, "podIPs": [{"ip": self.ip}],
            "conditions": conditions}})
        self.address_known_at = self.address_known_at or time.monotonic()
        self.reported = phase, ready

    def run_init_containers(self):
        for spec in self.spec.get("initContainers", []):
            container = Container(self, spec)
            self.containers.append(container)
            if spec.get("restartPolicy") != "Always":
                while container.exit_code != 0 and not self.deleted.wait(0.2):
                    container.step(restarts=True)
                container.stop()
                self.containers.remove(container)

    def run_containers(self):
        """The address is reported a second after the containers have started, as a kubelet does."""
        self.containers += [Container(self, spec) for spec in self.spec["containers"]]
        restarts, report_at = self.spec["restartPolicy"] == "Always", time.monotonic() + 1
        while not self.deleted.is_set():
            for container in self.containers:
                container.step(restarts)
            codes = [container.exit_code for container in self.containers]
            if not restarts and None not in codes:
                self.report("Failed" if any(codes) else "Succeeded")
            elif time.monotonic() >= report_at:
                self.report("Running", all(container.ready for container in self.containers))
            self.deleted.wait(0.25)

    def stop_containers(self):
        """All containers get their signal at once, except init containers, which follow one by one."""
        count = len(self.containers) - len(self.spec["containers"])
        with ThreadPoolExecutor() as pool:
            list(pool.map(Container.stop, self.containers[count:]))
        for container in reversed(self.containers[:count]):
            container.stop()

    def run(self):
        try:
            if self.prepare():
                self.connect()
                self.run_init_containers()
                self.run_containers()
                self.stop_containers()
                run("ip", "link", "delete", self.link)
                run("umount", "--lazy", self.network)
            self.api.request("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        except Exception:
            print("kubelet: %s: %s" % (self.name, traceback.format_exc()), flush=True)


class Kubelet:
    def __init__(self, api, image):
        self.api, self.image, self.pods, self.scheduling = api, image, {}, threading.Lock()
        threading.Thread(target=self.watch, daemon=True).start()

    def watch(self):
        numbers = itertools.count()
        for event in self.api.watch("/api/v1/pods"):
            if event["type"] == "ERROR":
                continue
            metadata = event["object"]["metadata"]
            if metadata["uid"] not in self.pods:
                self.pods[metadata["uid"]] = Pod(self, event["object"], next(numbers))
                self.pods[metadata["uid"]].start()
            if event["type"] == "DELETED" or "deletionTimestamp" in metadata:
                self.pods[metadata["uid"]].deleted.set()

    def pods_of(self, namespace, app=None):
        """The pods that are not being deleted, by name."""
        return {pod.name: pod for pod in list(self.pods.values()) if pod.namespace == namespace
                and not pod.deleted.is_set() and app in (None, pod.metadata["labels"]["app"])}

    def schedule(self, pod):
        """Chooses the schedulable node with the fewest pods of the same kind."""
        with self.scheduling:
            nodes = self.api.request("GET", "/api/v1/nodes")["items"]
            usable = [node["metadata"]["name"] for node in nodes if not node["spec"].get("unschedulable")]
            if not usable:
                raise Pending
            used = [other.node for other in self.pods_of(pod.namespace, pod.metadata["labels"]["app"]).values()]
            pod.node = min(usable, key=used.count)
            self.api.request("POST", pod.path + "/binding", {"metadata": {"name": pod.name, "uid": pod.uid},
                                                             "target": {"kind": "Node", "name": pod.node}})
