"""Reads the metrics of a gateway, directly or through a Prometheus server."""
import http.client
import json
import os
import re
import urllib.parse

from kit.files import read_text, write_file
from kit.harness import PATIENCE_S, ROOT, check, tool, wait_for
from kit.machine import need_program
from prometheus_client.openmetrics.parser import text_string_to_metric_families

ALERTS = os.path.join(ROOT, "deploy", "prometheus", "alerts.yml")


class Metrics:
    """One scrape, read by a strict parser, which also checks that histograms are consistent."""

    def __init__(self, gateway):
        code, _, text = gateway.ask("GET", "/metrics", None, {"Accept": "application/openmetrics-text"}, 60)
        check(code == 200, "%d %s" % (code, text))
        families = text_string_to_metric_families(text.decode())
        self.samples = [sample for family in families for sample in family.samples]
        series = {(sample.name, *sample.labels.items()) for sample in self.samples}
        check(len(series) == len(self.samples), "a series appears twice: %s" % text.decode())

    def all(self, name, **labels):
        return [sample.value for sample in self.samples
                if sample.name == "changeagent_" + name and labels.items() <= sample.labels.items()]

    def one(self, name, **labels):
        values = self.all(name, **labels)
        check(len(values) == 1, "%s %r: %r" % (name, labels, values))
        return values[0]


def scrape_until(gateway, what, good):
    def scrape():
        metrics = Metrics(gateway)
        return good(metrics) and metrics
    return wait_for(what, scrape, every=0.1)


class Prometheus:
    """A server that scrapes each gateway in the job of its keyword. It has the shipped rules, which fire after a
    second. The caller must have a network of its own."""

    def __init__(self, sandbox, more_rules="", **gateways):
        home = os.path.join(sandbox.dir, "prometheus")
        os.mkdir(home)
        write_file(os.path.join(home, "alerts.yml"), re.sub(r"(?m)^( +for:) .*", r"\1 1s", read_text(ALERTS)))
        write_file(os.path.join(home, "more.yml"), more_rules)
        jobs = [{"job_name": job, "honor_labels": True,
                 "static_configs": [{"targets": ["127.0.0.1:%d" % gateway.port]}]}
                for job, gateway in gateways.items()]
        write_file(os.path.join(home, "prometheus.yml"), json.dumps({
            "global": {"scrape_interval": "4s", "scrape_timeout": "4s", "evaluation_interval": "2s"},
            "rule_files": ["alerts.yml", "more.yml"], "scrape_configs": jobs}))
        self.port, = tool.free_ports(1)
        log = os.path.join(home, "log.txt")
        sandbox.run([need_program("prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                     "--web.listen-address=127.0.0.1:%d" % self.port], cwd=home, stderr=log)
        wait_for("Prometheus", lambda: "Server is ready" in read_text(log))

    def get(self, path):
        line = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        line.request("GET", "/api/v1/" + path)
        data = json.load(line.getresponse())["data"]
        line.close()
        return data

    def query(self, text):
        return [float(row["value"][1]) for row in self.get("query?query=" + urllib.parse.quote(text))["result"]]

    def firing(self, job="changeagent"):
        """The alerts that fire, by their names without Changeagent."""
        alerts = self.get("alerts")["alerts"]
        return {alert["labels"]["alertname"].removeprefix("Changeagent"): alert for alert in alerts
                if alert["state"] == "firing" and alert["labels"]["job"] == job}

    def wait_alerts(self, *names):
        """Waits until exactly these alerts about machines fire."""
        wait_for("the alerts " + ", ".join(names),
                 lambda: {name for name in self.firing() if name.startswith("Machines")} == set(names), every=0.5)
