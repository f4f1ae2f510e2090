"""Three Kubernetes nodes, each with its own namespaces and cgroups. boot-node starts their programs."""
import functools
import os
import pathlib
import subprocess

import cgroups
import images
from control_plane import BRIDGE, HOST_IP, SERVICES, run
from kit.harness import check, wait_for

BOOT = pathlib.Path(__file__).resolve().with_name("boot-node")
ADDRESSES = {"node-%d" % number: "10.200.0.1%d" % number for number in (1, 2, 3)}


def boot(api, name, pod_subnet):
    directory = api.dir / name
    directory.mkdir()
    environment = dict(os.environ, HIERARCHIES=" ".join(cgroups.own_groups()), SANDBOX_IMAGE=images.BUSYBOX)
    with open(directory / "boot.log", "w") as log:
        process = subprocess.Popen(
            ["unshare", "--net", "--mount-proc", "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", BOOT, name,
             ADDRESSES[name], HOST_IP, pod_subnet], preexec_fn=functools.partial(cgroups.join, cgroups.create(name)),
            cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    wait_for("the network namespace of " + name,
             lambda: os.readlink("/proc/%d/ns/net" % process.pid) != os.readlink("/proc/self/ns/net"))
    run("ip", "link", "add", name, "master", BRIDGE, "up", "type", "veth", "peer", "name", "eth0", "netns", process.pid)
    run("ip", "route", "add", pod_subnet, "via", ADDRESSES[name])
    return process


def is_ready(api, name, process):
    check(process.poll() is None, "%s did not boot; see its logs in %s" % (name, api.dir / name))
    node = api.request("GET", "/api/v1/nodes/" + name)
    return node and not node["spec"].get("taints") and any(
        (condition["type"], condition["status"]) == ("Ready", "True") for condition in node["status"]["conditions"])


def start(api):
    processes = {name: boot(api, name, "10.244.%d.0/24" % number) for number, name in enumerate(ADDRESSES, 1)}
    run("ip", "route", "add", SERVICES, "via", ADDRESSES["node-1"])  # its kube-proxy also serves the test
    for name, process in processes.items():
        wait_for(name + " to be ready", lambda: is_ready(api, name, process), every=1, seconds=300)
