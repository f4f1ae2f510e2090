"""The procedures of docs/kubernetes.md, with the commands of that page."""
import re
import shlex
import shutil

import images
from control_plane import run
from kit.harness import check, wait_for
from release import PATIENCE_S, from_the_manual


def with_variable(commands, name, value):
    """Changes the line of the commands that an operator has to adapt. None unsets the variable."""
    line = "unset " + name if value is None else "%s=%s" % (name, shlex.quote(value))
    changed, count = re.subn(r"^%s=.*" % name, lambda _: line, commands, flags=re.M)
    check(count == 1, "the commands do not set %s" % name)
    return changed


def state_at(release, index):
    return release.execute(index, "get", "state", "--raw", "--linearizable")


def back_up(release, job):
    """Returns the names of the backups that are on the volume afterwards."""
    release.kubectl("create", "job", job, "--from=cronjob/%s-backup" % release.name)
    release.kubectl("wait", "--for=condition=Complete", "job/" + job, "--timeout=%ds" % PATIENCE_S)
    release.kubectl("delete", "job", job, "--cascade=foreground")
    return sorted(path.name for path in release.volumes()[release.name + "-backup"].glob("*Z"))


def test_a_backup_job_and_a_restore(release):
    release.create_secrets("backup")
    release.apply(backup={"enabled": True, "keep": 1, "schedule": "0 0 29 2 *"})
    release.wait_healthy()
    [deleted] = back_up(release, "first")
    release.execute(0, "put", "saved", "--key", "state", "--ack", "all")
    [backup] = back_up(release, "second")
    check(backup != deleted, "there is no new backup")
    release.execute(0, "put", "lost", "--key", "state")

    restore, before = from_the_manual("Restore"), (release.uids(), release.volumes())
    volume = release.volumes()["changeagent-backup"]
    shutil.copytree(volume / backup, volume / "old" / backup)
    (volume / "archive").mkdir()
    for dump in ("dump", "archive/00000000000000000001.dump"):
        release.command("dump", "--format", "binary", "--file", volume / dump)
        (volume / dump).chmod(0o644)
    for wrong in (".", "old", "dump", "archive", deleted, "", None, "lost+found"):
        release.shell("(%s) || exit 1" % with_variable(restore, "backup", wrong), code=1)
        check((release.uids(), release.volumes()) == before, "the backup %r deleted a pod or a volume" % wrong)
    check(state_at(release, 2) == "lost", "a wrong backup changed the data")

    # An attempt that was interrupted has left its values in the release.
    release.apply(replicas=1, restore={"claim": "changeagent-backup", "backup": deleted})
    release.shell(with_variable(restore, "backup", backup))
    release.wait_healthy()
    check(state_at(release, 2) == "saved", "the backup was not restored")
    run("helm", "uninstall", release.name)
    check(len(release.volumes()) == 4, "helm uninstall deleted a volume")


def test_a_restore_of_a_release_with_another_name(release):
    """It has one server, settings that run-once must copy, and a backup whose name is special to Helm and the shell."""
    release.name = "log"
    release.create_secrets("backup")
    release.apply(replicas=1, image=images.PRODUCT, imagePullPolicy="Never", nodeSelector={"kubernetes.io/os": "linux"},
                  backup={"enabled": True, "schedule": "0 0 29 2 *"})
    release.wait_healthy()
    release.execute(0, "put", "saved", "--key", "state")
    [backup] = back_up(release, "first")
    release.execute(0, "put", "lost", "--key", "state")
    check(backup in release.shell("deploy/helm/run-once --name=log log-backup verify /volume"), "it is not listed")
    volume, name = release.volumes()["log-backup"], "2026, week 5"
    (volume / backup).rename(volume / name)
    commands = with_variable(from_the_manual("Restore"), "backup", name).replace("changeagent", "log")
    release.shell(commands.replace("run-once", "run-once --name log").replace("replicas=3", "replicas=1"))
    release.wait_healthy()
    check(state_at(release, 0) == "saved", "the backup was not restored")


def test_continue_from_a_survivor(release):
    release.create_secrets("backup")
    release.apply(backup={"enabled": True, "schedule": "0 0 29 2 *"})  # its pending claim must not block the commands
    release.wait_healthy()
    release.execute(0, "put", "kept", "--key", "state", "--ack", "all")
    old = release.uids()
    release.kubectl("delete", "pvc", "data-changeagent-0", "data-changeagent-1", "--wait=false")
    release.kubectl("delete", "pod", "changeagent-0", "changeagent-1")
    wait_for("two empty servers", every=1, seconds=PATIENCE_S, ask=lambda: sum(
        pod.uid != old[name] and bool(pod.ip) for name, pod in release.pods().items()) == 2)
    wait_for("doctor to advise a failover", every=1, seconds=PATIENCE_S, ask=lambda: "force-new-cluster" in
             release.shell("changeagent doctor -e %s --credentials ca/operator.cred || true" % release.endpoint))

    commands, before = from_the_manual("Continue from a survivor"), release.volumes()
    for wrong in ("changeagent-0", "changeagent-7", "changeagent2", "", None):
        release.shell("(%s) || exit 1" % with_variable(commands, "survivor", wrong), code=1)
        check(release.volumes() == before, "the survivor %r deleted a volume" % wrong)

    release.shell(commands)
    release.wait_healthy()
    check([state_at(release, index) for index in range(3)] == ["kept"] * 3, "the data of the survivor is gone")
    release.execute(0, "put", "new", "--key", "state", "--ack", "all")


def test_a_wrong_survivor_that_has_data(release):
    release.create_secrets()
    release.apply(replicas=4)
    release.wait_healthy()
    release.execute(0, "put", "kept", "--key", "state", "--ack", "all")
    commands, before = from_the_manual("Continue from a survivor"), release.volumes()
    for wrong in ("changeagent-3", "changeagent-1"):
        release.shell("(%s) || exit 1" % with_variable(commands, "survivor", wrong), code=1)
        check(release.volumes() == before, "the survivor %s deleted a volume" % wrong)
    release.apply(replicas=4)
    release.wait_healthy()
    check([state_at(release, index) for index in range(4)] == ["kept"] * 4, "the data is gone")


def use_forwarded_ports(release):
    """Like an operator's machine, the test has no route to the pods meanwhile."""
    endpoint = ("--endpoints", release.endpoint, "--credentials", release.operator)
    for index in range(3):
        release.spawn("sync-%d" % index, ["changeagent", "sync", "site/", release.dir / ("site-%d" % index),
                                          "--consumer", "web.%d" % index, *endpoint])
    wait_for("three machines", every=1, seconds=PATIENCE_S, ask=lambda: len(re.findall(
        r"^web\.\d .*\bok\b", release.shell("changeagent machines %s || true" % " ".join(endpoint)), re.M)) == 3)
    rule = ("iif", "lo", "to", "10.244.0.0/16", "prohibit")
    run("ip", "rule", "add", *rule)
    try:
        said = release.shell("set -e; trap 'kill $(jobs -p)' EXIT\n%s\n" % from_the_manual("Run commands") +
                             """echo '{"key": "imported", "data": "yes"}' | changeagent import -""")
    finally:
        run("ip", "rule", "delete", *rule)
    check(len(re.findall(r"^web\.\d .*\bok\b", said, re.M)) == 3, said)
    check(release.execute(0, "get", "imported", "--raw", "--linearizable") == "yes", said)


def enlarge_the_volumes(release):
    """The storage class of the test cannot enlarge a claim, so only a new one has the size."""
    before = release.uids(), release.volumes()
    release.shell(from_the_manual("Enlarge the volumes"))
    release.wait_healthy()
    check((release.uids(), release.volumes()) == before, "a pod or a volume was replaced")
    [claim] = release.get("statefulsets/" + release.name, "apis/apps/v1")["spec"]["volumeClaimTemplates"]
    check(claim["spec"]["resources"]["requests"]["storage"] == "20Gi", "new claims are %r" % claim)


def add_a_configuration_file(release):
    (release.dir / "changeagent.conf").write_text('node\n    log_level = "debug"\n')
    release.shell(from_the_manual("Add a configuration file"))
    release.create_secrets()
    check("changeagent.conf" in release.get("secrets/" + release.name)["data"], "create-secrets removed the file")
    release.wait_healthy()
    check("debug" in release.kubectl("logs", "changeagent-0"), "the server has not read the file")


def test_daily_procedures(release):
    release.shell("set -e\n" + from_the_manual("Install"))
    release.wait_healthy()
    release.execute(0, "put", "first", "--key", "site/index.html")
    use_forwarded_ports(release)
    enlarge_the_volumes(release)
    add_a_configuration_file(release)
