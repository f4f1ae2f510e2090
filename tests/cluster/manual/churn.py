"""The recipes of docs/install.md and docs/monitoring.md for a group of 20 machines, some of which die."""
import json
import os
import re
import subprocess

from kit.commands import CHANGEAGENT, execute
from kit.files import read_text, text_of, write_files
from kit.gateway import Gateway
from kit.harness import ROOT, Sandbox, check, long_only, tool, wait_for
from kit.machine import isolate
from kit.metrics import Prometheus
from kit.nodes import one_node

STAGED, PLAIN = re.findall(r"^```sh test=\S+/churn.py\n(.*?)\n```", read_text(ROOT, "docs/install.md"), re.S | re.M)
(RULES,) = re.findall(r"^```yaml test=\S+\n(groups:.*?)```", read_text(ROOT, "docs/monitoring.md"), re.S | re.M)


def run(script, version, code=0):
    write_files("site", {"version": version})
    return execute("sh", "-ec", script, code=code, timeout=300)


def states():
    return [row["state"] for row in json.loads(execute(CHANGEAGENT, "machines", "-o", "json").stdout)["machines"]]


def start_fleet(sandbox, node):
    """The version `fatal` kills a machine whose number begins with 1."""
    os.chdir(sandbox.dir)
    os.environ.update(PATH=tool.BIN + ":" + os.environ["PATH"], CHANGEAGENT_ENDPOINTS=node.places()["api"])
    run("changeagent publish site nginx/", "first")
    machines = []
    for number in range(20):
        kill = "! grep -q fatal m%d/version || kill -9 $(cat pid%d)" % (number, number)
        machines.append(sandbox.run(
            [CHANGEAGENT, "sync", "nginx/", "m%d" % number, "--consumer", "edge.m%d" % number, "--expire", "1h",
             "--health", "true", "--reload", "cd %s; %s" % (sandbox.dir, kill if number >= 10 else "true")],
            stderr=os.path.abspath("syncs")))
        write_files(".", {"pid%d" % number: str(machines[-1].pid)})
    wait_for("the machines", lambda: states() == ["ok"] * 20, every=0.2)
    return machines


@long_only
def test_a_good_release_survives_a_death_and_a_fatal_one_fails(sandbox: Sandbox) -> None:
    machines = start_fleet(sandbox, one_node(sandbox))
    write_files("site", {"version": "good"})
    release = sandbox.run(["sh", "-ec", STAGED], stdout=subprocess.DEVNULL, stderr=os.path.abspath("release"))
    wait_for("the last stage", lambda: all(text_of("m%d/version" % number) == "good" for number in range(20)),
             seconds=200, every=0.2)
    check(release.poll() is None, "the bake has ended")
    machines[0].kill()
    check(release.wait(200) == 0, read_text("release"))
    wait_for("a minute of silence", lambda: execute(
        CHANGEAGENT, "rollout", "nginx/", "--seen-within", "1m").returncode == 0, seconds=200, every=1)
    run(PLAIN, "plain")
    check(read_text("m1/version") == "good", "it was not rolled back")
    run(STAGED, "fatal", code=4)
    check(execute(CHANGEAGENT, "get", "nginx/version", "--raw").stdout.strip() == "good", "it was promoted")


@long_only
def test_only_a_group_that_allows_churn_is_quiet(sandbox: Sandbox) -> None:
    isolate()
    node = one_node(sandbox)
    machines, gateway = start_fleet(sandbox, node), Gateway(sandbox, [node])
    prometheus = Prometheus(sandbox, RULES, changeagent=gateway, changeagent_strict=gateway)
    machines[0].kill()
    wait_for("the alert of the other job", lambda: "MachinesSilent" in prometheus.firing("changeagent_strict"),
             seconds=120, every=0.5)
    wait_for("the share", lambda: prometheus.query("min_over_time(prefix:changeagent_churn:allowed[10s])") == [0.05],
             every=0.5)
    check(not prometheus.query('last_over_time(ALERTS{job="changeagent", component="machine"}[5m])'), "an alert")
    (panel,) = (panel for panel in json.loads(read_text(ROOT, "deploy/grafana/changeagent.json"))["panels"]
                if panel["title"] == "Machines not ok")
    query = panel["targets"][0]["expr"].replace("$job", "changeagent")
    check(prometheus.query(query) == [1] and prometheus.query("min_over_time((%s)[5m:2s])" % query) == [0], query)
    for machine in machines[1:3]:
        machine.kill()
    prometheus.wait_alerts("MachinesSilent")
    check(prometheus.firing()["MachinesSilent"]["annotations"]["summary"].endswith(": 3."), prometheus.firing())
