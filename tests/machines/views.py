"""Reads the five views of the machines, as users and their programs do."""
import collections
import dataclasses
import http.client
import json
import re
import subprocess
import time
from typing import Any

from kit.gateway import Gateway
from kit.harness import Failed, check
from prometheus_client.parser import text_string_to_metric_families
from servers import Servers

STATES = ("silent", "failed", "unhealthy", "edited", "unknown", "trying", "behind", "ok")
FAULTS = STATES[:4]


@dataclasses.dataclass
class Reading:
    view: str
    begin: float
    error: str = ""
    rows: dict[str, dict[str, Any]] | None = None  # by name, if the view lists the machines
    counts: dict[str, collections.Counter[str]] = dataclasses.field(
        default_factory=lambda: collections.defaultdict(collections.Counter))  # by prefix and state
    counted: tuple[str, ...] = STATES  # the states that the view counts

    def state_of(self, name: str) -> str:
        return (self.rows or {}).get(name, {}).get("state", "missing")

    def add_list(self, answer: dict[str, Any]) -> None:
        self.rows = {row["name"]: row for row in answer["machines"]}
        check(len(self.rows) == answer["total"], "it lists %d of %d machines" % (len(self.rows), answer["total"]))
        for group in answer["prefixes"]:
            self.counts[group["prefix"]].update(group["counts"])

    def add_findings(self, findings: list[dict[str, str]]) -> None:
        self.counted = STATES[:-1]
        for finding in findings:
            if finding["kind"].startswith("machines_"):
                count = finding["text"].split()[0]
                check(count.isdigit(), finding["text"])
                self.counts[finding["subject"]][finding["kind"].removeprefix("machines_")] += int(count)

    def has(self, *states: str) -> bool:
        return any(counts[state] for counts in self.counts.values() for state in states)


class Views:
    NAMES = ("machines", "doctor", "metrics", "console", "overview")

    def __init__(self, servers: Servers) -> None:
        self.servers = servers
        self.gateway = Gateway(servers.sandbox, [], *servers.connection[2:], api=servers.connection[1])

    def read_machines(self, reading: Reading) -> None:
        done = self.servers.run("machines", "-o", "json", "--timeout", "10s", code=None)
        check(done.stdout, "exit code %d: %s" % (done.returncode, done.stderr))
        reading.add_list(json.loads(done.stdout))
        code = 1 if reading.has(*FAULTS) else 4 if reading.has("unknown") else 0
        check(done.returncode == code, "exit code %d, not %d" % (done.returncode, code))

    def read_doctor(self, reading: Reading) -> None:
        done = self.servers.run("doctor", "-o", "ndjson", code=None)
        reading.add_findings([json.loads(line) for line in done.stdout.splitlines()])
        check(done.returncode == 0 or self.servers.is_member_lost, "exit code %d: %s" % (
            done.returncode, [line for line in done.stdout.splitlines() if '"bad"' in line] or done.stderr))

    def read_metrics(self, reading: Reading) -> None:
        lines = re.findall(r"^changeagent_machines\{.*\n", self.gateway.ask("GET", "/metrics")[2].decode(), re.M)
        for family in text_string_to_metric_families("".join(line for line in lines if not line.endswith(" 0\n"))):
            for sample in family.samples:
                reading.counts[sample.labels["prefix"]][sample.labels["state"]] += int(sample.value)

    def read_console(self, reading: Reading) -> None:
        reading.add_list(self.gateway.json("GET", "/machines?limit=1000"))

    def read_overview(self, reading: Reading) -> None:
        overview = self.gateway.json("GET", "/overview")
        reading.add_findings(overview["findings"])
        verdict = overview["verdict"]
        check(not reading.has(*FAULTS) or verdict["level"] != "ok" and not verdict["text"].startswith("Healthy"),
              "the verdict is %r" % verdict)

    def read(self, view: str) -> Reading:
        """A view may fail while the cluster is down."""
        reading = Reading(view, time.monotonic())
        try:
            getattr(self, "read_" + view)(reading)
        except (Failed, OSError, http.client.HTTPException, subprocess.TimeoutExpired) as error:
            reading.error = str(error)
        return reading
