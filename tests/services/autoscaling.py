"""Machines that boot from one image, and get their names, the cluster's name and their credentials late.

They run Prometheus as its own user, with a password in a private file."""
import base64
import http.client
import json
import shutil

from containers import read, retry, write
from systemd import as_operator, check

SETTINGS = """sync
    endpoints = cluster.example.test:7603
    credentials = /etc/changeagent/pool.cred
    prefix = pool/
    directory = /etc/pool
    private_group = prometheus
    expire = 1h
    reload = systemctl reload-or-restart prometheus
    health = systemctl is-active prometheus
"""
NAMER = """[Unit]
Before=network.target changeagent-sync@pool.service
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'hostname vm$$(ip -br -4 address show eth0 | sed "s/.*\\\\.//; s,/.*,,")'
[Install]
WantedBy=multi-user.target
"""


def status_with(machine, password):
    connection = http.client.HTTPConnection("10.0.0.%d" % machine.number, 9090, timeout=6)
    try:
        credentials = base64.b64encode(b"admin:" + password.encode()).decode()
        connection.request("GET", "/-/healthy", headers={"Authorization": "Basic " + credentials})
        return connection.getresponse().status
    except (OSError, http.client.HTTPException) as error:
        return repr(error)
    finally:
        connection.close()


class Autoscaling:
    name = "autoscaling"

    def __init__(self, client, fleet):
        self.client, self.fleet = client, fleet

    def command(self, script):
        return self.client.run(as_operator(script))

    def machines(self):
        said = self.command("changeagent machines --prefix pool/ -o json || true")
        return {row["name"]: row["state"] for row in json.loads(said)["machines"]}

    def expect_machines(self, *machines):
        wanted = {"pool.vm%d" % machine.number: "ok" for machine in machines}
        retry(lambda: check(self.machines() == wanted, "the machines are %s" % self.machines()), 90)

    def publish(self, password, flags=""):
        self.command("mkdir -p pool; echo 'global: {}' > pool/prometheus.yml\n"
                     "echo \"basic_auth_users: {admin: '$(htpasswd -nbBC 4 '' %s | tr -d ':\\n')'}\" > pool/web.yml\n"
                     "changeagent publish pool pool/ --private web.yml %s" % (password, flags))

    def machines_of_one_image_report_under_their_own_names(self):
        self.command("changeagent authority sign ca client pool --read-keys pool/ --read-keys .release/pool/")
        self.publish("leaked")
        for machine in self.fleet:
            write(machine.root + "/etc/changeagent/sync/pool.zpl", SETTINGS)
            write(machine.root + "/etc/systemd/system/namer.service", NAMER)
            write(machine.root + "/etc/default/prometheus",
                  'ARGS="--config.file=/etc/pool/prometheus.yml --web.config.file=/etc/pool/web.yml"\n')
            write(machine.root + "/etc/hostname", "golden\n")
            machine.run("systemctl enable namer changeagent-sync@pool")
            machine.power_off()
            machine.boot()
        for machine in self.fleet:
            machine.wait_until("journalctl -u changeagent-sync@pool | grep pool.cred")
            shutil.copy(self.client.home + "/ca/pool.cred", machine.root + "/etc/changeagent")
            machine.wait_until("journalctl -u changeagent-sync@pool | grep cluster.example.test")
            write(machine.root + "/etc/hosts", read(machine.root + "/etc/hosts") + "10.0.0.1 cluster.example.test\n")
        self.expect_machines(*self.fleet)

    def a_service_with_its_own_user_gets_a_rotated_secret(self):
        for machine in self.fleet:
            retry(lambda: check(status_with(machine, "leaked") == 200, "the first password does not work"), 60)
        self.publish("rotated", "--wait-for 'pool.*' --expect %d" % len(self.fleet))
        for machine in self.fleet:
            seen = [status_with(machine, password) for password in ("leaked", "rotated")]
            check(seen == [401, 200], "the old and the new password get %s" % seen)
            check(machine.run("ps -C prometheus -o user:20=").split() == ["prometheus"], "it has another user")
            check(machine.shell("runuser -u nobody cat /etc/pool/web.yml").returncode != 0, "everyone can read it")

    def only_a_shutdown_signs_off(self):
        stopped, leaving = self.fleet
        stopped.run("systemctl stop changeagent-sync@pool")
        leaving.power_off()
        check(list(self.machines()) == ["pool.vm%d" % stopped.number], "the machines are %s" % self.machines())

    def steps(self):
        for step in (self.machines_of_one_image_report_under_their_own_names,
                     self.a_service_with_its_own_user_gets_a_rotated_secret, self.only_a_shutdown_signs_off):
            yield step.__name__.replace("_", " "), step
