"""The default storage class. Each claim gets a directory that every node can mount, like a network disk."""
import threading

ANY_NODE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}]}


def directory_of(api, claim):
    return api.dir / "volumes" / ("%(name)s.%(uid)s" % claim["metadata"])


def provide(api, claim):
    """The volume is `local`, because the kubelet does not apply fsGroup to a `hostPath`."""
    metadata, directory = claim["metadata"], directory_of(api, claim)
    if "volume.kubernetes.io/selected-node" not in metadata.get("annotations", {}) or directory.exists():
        return
    (directory / "lost+found").mkdir(0o700, parents=True)
    api.request("POST", "/api/v1/persistentvolumes", {"metadata": {"name": metadata["uid"]}, "spec": {
        "storageClassName": "test", "capacity": claim["spec"]["resources"]["requests"],
        "accessModes": ["ReadWriteOnce"], "local": {"path": str(directory)}, "nodeAffinity": {"required": ANY_NODE},
        "claimRef": {field: metadata[field] for field in ("namespace", "name", "uid")}}})


def provide_all(api):
    for event in api.watch("/api/v1/persistentvolumeclaims"):
        if event["type"] in ("ADDED", "MODIFIED"):
            provide(api, event["object"])


def start(api):
    api.request("POST", "/apis/storage.k8s.io/v1/storageclasses", {
        "metadata": {"name": "test", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "example.com/directories", "volumeBindingMode": "WaitForFirstConsumer"})
    threading.Thread(target=provide_all, args=(api,), daemon=True).start()
