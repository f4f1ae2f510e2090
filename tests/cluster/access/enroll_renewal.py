"""An enrolled fleet over time: renewals, expiry, pruning, and changes of its certificates and its authority."""
import glob
import os
import shutil
import sys
import time

from kit.clocks import DAY, start_with_clock
from kit.credentials import certificate_of
from kit.enrollment import RIGHTS, TICKET, Machine, Site, enrolled, request_for, stop, wait_text
from kit.files import read_text, text_of, write_file
from kit.harness import PATIENCE_S, Sandbox, check, has_long_form, wait_for, wait_leader
from kit.node_library import NODE_LIBRARY, need_library
from kit.python_library import LIBRARY

PYTHON = """import signal, sys
library, api, credentials, key_file, consumer = sys.argv[1:]
sys.path.insert(0, library)
import changeagent
mirror = changeagent.Client(api, credentials=credentials, key_file=key_file).mirror("nginx/", consumer=consumer)
mirror.on_change(lambda _: print(mirror["nginx/nginx.conf"].decode(), flush=True), initial=True)
signal.pause()"""
NODE = """const [library, api, credentials, keyFile, consumer] = process.argv.slice(1);
const client = new (await import(library)).Client(api, { credentials, keyFile });
const mirror = client.mirror("nginx/", { consumer });
mirror.on("change", (_, snapshot) => console.log(Buffer.from(snapshot.get("nginx/nginx.conf")).toString()));
setInterval(() => {}, 60000);"""


def deliver(site: Site, content: str, *machines: Machine) -> None:
    site.publish(content)
    wait_for(content, lambda: all(machine.content() == content for machine in machines), every=0.02)


@has_long_form
def test_a_fleet_lives_for_a_year_with_a_signer_that_is_down_for_a_month(sandbox: Sandbox) -> None:
    """The signer stops on the day on which the first renewals are due."""
    site, step = Site(sandbox, sandbox.times(1, 3)), sandbox.times(15, 1)
    signer = site.serve()
    running = [enrolled(site, "web") for _ in range(sandbox.times(2, 4))]
    dead, asleep, revoked = (enrolled(site, host) for host in ("dead", "asleep", "revoked"))
    site.run("authority", "revoke", "ca", revoked.name)
    names = {machine.name for machine in (*running, revoked)}
    for machine in running:
        os.remove(machine.ticket)
        machine.start_sync()
    for day in range(0, 376, step):
        site.set_day(day)
        if day == 45:
            stop(signer)
        elif day == 75:
            signer = site.serve()
        elif day == 120:
            asleep.run("scan", "nginx/", code=1, says="expired")
            check(asleep.name == asleep.enroll(), "a machine that was offline is renamed")
        elif day == 165:
            check(dead.name in site.machines(), "a name was removed too early")
        elif day == 345:
            revoked.enroll(code=1, says="revoked")
            site.run("authority", "sign", "ca", "operator", "operator")
        deliver(site, "day %d" % day, *running)
        is_down = 45 <= day < 75
        flags = ("--wait", "300ms") if is_down else ()
        for machine, process in [(machine, machine.start_enroll(*flags)) for machine in running]:
            check((process.wait(PATIENCE_S) != 0) == is_down, "day %d: %s" % (day, text_of(machine.log)[-500:]))
    site.publish("the end", *running)
    check(set(site.machines()) == names, "the names are %s" % list(site.machines()))
    check({os.path.basename(path) for path in glob.glob("ca/**/edge.*", recursive=True)} ==
          {name + ".cred" for name in names}, "the files of dead machines are left")
    check(read_text("ca/issued").count(running[0].name) <= 9, "it was signed more often than every 45 days")


def test_a_wrong_clock_of_the_signer_removes_no_name_and_prolongs_no_certificate(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    signer, machine = site.serve(), enrolled(site, "web1")
    stop(signer)
    site.serve("--per-day", "2", CLOCK_FILE=write_file("wrong", str(350 * DAY)))
    wait_text("signer.log", "operator.cred expires")
    check(list(site.machines()) == [machine.name], "the name was removed")
    machine.enroll()
    for each in machine, enrolled(site, "web2"):
        check(certificate_of(each.file)["until"] < time.time() + 91 * DAY, "it is valid for more than 90 days")
    Machine(site, "web3").enroll(code=1, says="--per-day")
    write_file("wrong.new", str(2 * DAY))
    os.rename("wrong.new", "wrong")
    site.set_day(2)
    enrolled(site, "web3")


def test_running_mirrors_use_the_certificate_that_enroll_renews(sandbox: Sandbox) -> None:
    need_library()
    site = Site(sandbox)
    site.serve()
    site.publish("day 0")
    machines = enrolled(site, "python"), enrolled(site, "node")
    programs = [sys.executable, "-B", "-c", PYTHON, LIBRARY], ["node", "--input-type=module", "-e", NODE, NODE_LIBRARY]
    for machine, program in zip(machines, programs):
        sandbox.run([*program, site.endpoints, machine.file, machine.key, machine.name], stdout=machine.log,
                    stderr=machine.log, env=site.environment)
    for day in 0, 60, 120, 180:
        site.set_day(day)
        site.publish("day %d" % day)
        for machine in machines:
            wait_text(machine.log, "day %d" % day)
            machine.enroll()


def test_an_idle_signer_reports_an_expiring_ticket_and_operator(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    site.serve()
    site.run("authority", "sign", "ca", "client", "edge-ticket", "--for", "100d")
    old = enrolled(site, "web1").ticket
    for day, role, name in (71, "client", "edge-ticket"), (336, "operator", "operator"):
        warning = name + ".cred expires"
        check(warning not in text_of("signer.log"), "it warns too early")
        site.set_day(day)
        wait_text("signer.log", warning)
        wait_for("the warning", lambda: warning in site.operate("doctor", code=None), every=0.2)
        site.run("authority", "sign", "ca", role, name, "--for", "365d")
        site.set_day(day + 1)
        wait_for("its end", lambda: warning not in site.operate("doctor", code=None), every=0.2)
    site.set_day(370)
    Machine(site, "web2", old).enroll(code=1, says="expired")
    enrolled(site, "web2")


def test_an_enrolled_fleet_keeps_its_names_when_the_authority_is_replaced(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    (node,), signer = site.nodes, site.serve()
    early, config = enrolled(site, "early"), read_text(node.config)
    site.run("authority", "new", "ca2", "--from", "ca")
    machines = early, enrolled(site, "late")
    for machine in machines:
        machine.start_sync()
    site.publish("v1", *machines)
    for step, (folder, *also) in enumerate([("ca", "--also", "ca2"), ("ca2", "--also", "ca"), ("ca2",)]):
        stop(signer)
        site.run("authority", "sign", folder, "--all", *also)
        node.stop()
        write_file(node.config, config.replace("/ca/", "/%s/" % folder))
        start_with_clock(node, 0)
        wait_leader([node])
        site.operator, signer = folder + "/operator.cred", site.serve(*also, folder=folder)
        for machine in machines:
            if step == 0:
                machine.enroll(code=1, says="install the newest ticket")
                shutil.copy(TICKET, machine.ticket)
            check(machine.name == machine.enroll(), "it was renamed")
        site.publish("step %d" % step, *machines)
    check(all(read_text(each.file) == read_text("ca2", each.name + ".cred") for each in machines), "an old file")
    enrolled(site, "new", "ca2/edge-ticket.cred")


def test_a_key_that_only_the_other_authority_has_revoked_is_not_renewed(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    signer, machine = site.serve(), enrolled(site, "web1")
    stop(signer)
    site.run("authority", "new", "ca2", "--from", "ca")
    # This is what `authority revoke` leaves if the cluster's list is full. Otherwise, the cluster tells the signer.
    line = " client " + machine.name
    for path in "ca2/issued", "ca/issued":
        before = read_text(path)
        write_file(path, before.replace("valid" + line, "revoked" + line))
        signer = site.serve("--also", "ca2")
        check("was revoked" in site.reply(site.send(request_for("web1", machine.public_key))), "renewed: " + path)
        stop(signer)
        write_file(path, before)


def test_a_machine_leaves_the_shared_certificate_without_a_reload(sandbox: Sandbox) -> None:
    site = Site(sandbox)
    site.run("authority", "sign", "ca", "client", "edge", *RIGHTS)
    site.serve()
    wait_text("signer.log", "the certificate edge may report in the name of every machine")
    machine = enrolled(site, "web1")
    sync = machine.start_sync("--credentials", "ca/edge.cred")
    site.publish("v1", machine)
    stop(sync)
    reloads = read_text(machine.reloads)
    site.run("consumer", "remove", "edge.web1", "--credentials", "ca/edge.cred")
    machine.start_sync()
    site.run("authority", "revoke", "ca", "edge")
    site.publish("v1", machine)
    check(read_text(machine.reloads) == reloads, "the service was reloaded")
    site.operate("machines", "nginx/")
    site.operate("rollout", "nginx/", "--consumers", "*", says="1 of 1")
