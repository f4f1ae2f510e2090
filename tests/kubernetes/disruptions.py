"""What happens to a cluster in Kubernetes, while clients write and watch."""
import json
import re
import socket
import time
import urllib.error

import images
from kit.harness import Failed, check, wait_for
from release import PATIENCE_S, from_the_manual
from workload import Workload

WRITE_WAIT_MAX_S, ELECTION_MAX_S = 5, 10


def wait_replaced(release, pods):
    """Waits until each pod has a successor with an address."""
    def replaced():
        current = release.pods()
        return all(current.get(pod.name, pod).uid != pod.uid and current[pod.name].ip for pod in pods)
    wait_for("new pods", replaced, every=0.3, seconds=2 * PATIENCE_S)


def wait_unschedulable(release, name):
    def is_unschedulable():
        conditions = (release.get("pods/" + name) or {"status": {}})["status"].get("conditions", [])
        return any(condition.get("reason") == "Unschedulable" for condition in conditions)
    wait_for(name + " to wait for a node", is_unschedulable, every=0.3, seconds=PATIENCE_S)


def roll(release):
    pods = list(release.pods().values())
    release.kubectl("rollout", "restart", "statefulset/" + release.name)
    wait_replaced(release, pods)


def resolves(release, pod):
    try:
        name = "%s.%s.%s.svc.cluster.local." % (pod.name, release.name, release.namespace)
        return socket.gethostbyname(name) == pod.ip
    except socket.gaierror:
        return False


def has_leader(release):
    try:
        endpoint = "tcp://%s:7603" % release.server(0).ip
        return json.loads(release.command("status", "-o", "json", "--timeout", "1000", endpoint=endpoint))["leader"]
    except Failed:
        return False


def delete_all_pods(release):
    """With DNS discovery, the addresses are known when the DNS server no longer answers from its cache."""
    pods, times = list(release.pods().values()), {}
    release.kubectl("delete", "pods", "--selector", "app=" + release.name, "--wait=false")
    wait_replaced(release, pods)
    pods, in_api = release.pods().values(), time.monotonic()

    def elected():
        if all(resolves(release, pod) for pod in pods):
            times.setdefault("dns", time.monotonic())
        return has_leader(release) and time.monotonic()
    elected_at = wait_for("a leader", elected, every=0.3, seconds=PATIENCE_S)
    known = times.get("dns", elected_at) if release.values["discovery"] == "dns" else in_api
    release.say("a leader %.1f s after the API had the addresses, %.1f s after discovery could know them"
                % (elected_at - in_api, elected_at - known))
    return ["the election took longer than %d s" % ELECTION_MAX_S] if elected_at - known > ELECTION_MAX_S else []


def lose_a_volume(release):
    pod, before = release.server(1), release.volumes()
    release.shell(from_the_manual("Replace a volume"))
    wait_replaced(release, [pod])
    check(release.volumes()["data-" + pod.name] != before["data-" + pod.name], "the pod has its old volume")


def scale_to_five(release):
    first = release.server(0)
    release.apply(replicas=5)
    release.wait_healthy()
    check(release.server(0).uid == first.uid, "scaling restarted a pod")


def scale_to_three(release):
    release.execute(0, "member", "remove", release.name + "-3", "and", "remove", release.name + "-4")
    release.apply(replicas=3)


def bring_back_removed_pods(release):
    """They have their old volumes. This time the members are removed after the pods are gone."""
    release.apply(replicas=5)
    release.wait_healthy()
    release.apply(replicas=3)
    wait_for("three pods", release.is_rolled_out, every=0.5, seconds=PATIENCE_S)
    release.execute(0, "member", "remove", release.name + "-3", "and", "remove", release.name + "-4")


def may_evict(release, pod):
    try:
        release.api.open("POST", "/api/v1/namespaces/%s/pods/%s/eviction?dryRun=All" % (release.namespace, pod.name),
                         {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}}).close()
        return True
    except urllib.error.HTTPError as error:
        check(error.code == 429, "eviction: %s" % error)
        return False


def drain_the_node_of_the_leader(release):
    """With `spread.nodes: DoNotSchedule`, the evicted pod waits for its node, and does not join another server."""
    pods = release.pods()
    leader = pods.pop(next(member["name"] for member in release.members() if member["leader"]))
    try:
        release.kubectl("drain", leader.node, "--timeout=%ds" % PATIENCE_S)
        wait_unschedulable(release, leader.name)
        check(not any(may_evict(release, pod) for pod in pods.values()), "a second server can be evicted")
    finally:
        release.kubectl("uncordon", leader.node)
    wait_replaced(release, [leader])
    check(len({pod.node for pod in release.pods().values()}) == 3, "two servers are on one node")


def disrupt(release, discovery):
    """A step that is only too slow returns its faults, so that the others still run."""
    release.create_secrets()
    release.apply(discovery=discovery, spread={"nodes": "DoNotSchedule"})
    release.wait_healthy()
    workload, faults = Workload(release), []
    workload.wait_progress()
    for step in (roll, delete_all_pods, lose_a_volume, scale_to_five, scale_to_three, bring_back_removed_pods,
                 drain_the_node_of_the_leader):
        name, began = step.__name__.replace("_", " "), time.monotonic()
        faults += step(release) or []
        release.wait_healthy()
        workload.wait_progress()
        waits, failed = workload.since(began)
        release.say("%s: %.0f s; the longest write: %s" % (name, time.monotonic() - began,
                                                           ", ".join("%s %.1f s" % pair for pair in waits.items())))
        if failed and step is not delete_all_pods:
            faults.append("%s: %d writes failed, such as %r" % (name, len(failed), failed[0]))
        if step is roll and max(waits.values()) > WRITE_WAIT_MAX_S:
            faults.append("a write waited more than %d s during the rolling update" % WRITE_WAIT_MAX_S)
    workload.verify()
    check(not faults, "; ".join(faults))


def take_down(release, index):
    """The new pod stays pending until the nodes are uncordoned."""
    pod = release.server(index)
    release.kubectl("cordon", "--selector", "!none")
    release.kubectl("delete", "pod", pod.name, "--wait=false")
    wait_unschedulable(release, pod.name)


def test_an_upgrade_while_one_pod_is_down(release):
    release.create_secrets("backup")
    release.apply(image=images.MISSING)
    release.apply(image=images.PRODUCT)  # no pod is ready, so there is no majority to lose
    release.kubectl("delete", "pods", "--all", "--wait=false")
    release.wait_healthy()
    others, changed = [release.server(1).uid, release.server(2).uid], {"podAnnotations": {"changed": "1"}}
    try:
        take_down(release, 0)
        error = release.helm("upgrade", values=changed, code=1)
        check("not ready: changeagent-0." in error, error)
        release.apply(backup={"enabled": True, "schedule": "0 0 29 2 *"})  # it restarts no server
        release.execute(1, "put", "written", "--key", "state")
        check([release.server(1).uid, release.server(2).uid] == others, "a second pod was deleted")

        force = re.search(r"--set (\S+)", release.helm("upgrade", values=changed, code=1))[1]
        release.helm("upgrade", "--set", force, values=changed)
        wait_for("the forced upgrade to delete a pod", lambda: others[1] not in release.uids().values(), every=0.3,
                 seconds=PATIENCE_S)
        error = release.helm("upgrade", "--reset-then-reuse-values", values={"podLabels": {"team": "a"}}, code=1)
        check("not ready: changeagent-0, changeagent-2." in error, "the override must apply only once: %s" % error)
    finally:
        release.kubectl("uncordon", "--selector", "!none")
    release.wait_healthy()

    # An upgrade that is stuck at its first pod can be corrected.
    last = release.server(2)
    release.apply(image=images.MISSING)
    wait_replaced(release, [last])
    release.apply(image=images.PRODUCT)
    release.wait_healthy()
    check(release.execute(0, "get", "state", "--raw", "--linearizable") == "written", "the write is gone")


def test_disruptions_with_dns_discovery(release):
    disrupt(release, "dns")


def test_disruptions_with_api_discovery(release):
    disrupt(release, "kubernetes")
    annotations = release.server(0).annotations
    check("changeagent/node-id" in annotations, "the pod did not annotate itself: %r" % annotations)
    account = "--as=system:serviceaccount:%s:%s" % (release.namespace, release.name)
    for request in ("get pod/changeagent-0", "patch pod/other", "delete pod/changeagent-0", "get secret/changeagent"):
        release.kubectl("auth", "can-i", account, *request.split(), code=1)
