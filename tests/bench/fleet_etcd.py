"""The second control: three members of etcd deliver the same files over TLS, with a range and a watch for each client.

etcd has less to do than changeagent: its clients have no certificates and confirm nothing, and its members talk to
each other without TLS."""
import base64
import json
import urllib.error
import urllib.request
from pathlib import Path

from fleet_files import COUNT, PREFIX
from fleet_meters import Meter, Usage, count_bytes_from, peak_mb
from fleet_processes import PATIENCE_S, Watchers
from rivals import systems
from table import harness
from kit.commands import make_certificate


class EtcdWithTls(systems.Etcd):
    """The third port of each member serves the watchers. The plain port remains for the publisher."""

    def command(self, number: int) -> list[str]:
        words = super().command(number)
        words[words.index("--listen-client-urls") + 1] += ",https://127.0.0.1:%d" % self.ports[number][2]
        return words + ["--cert-file", "tls.crt", "--key-file", "tls.key", "--max-txn-ops", str(COUNT)]

    def publish(self, request: urllib.request.Request) -> None:
        """An overloaded etcd replies with 503, for example after an election. The time of the retries counts."""
        def is_done() -> bool:
            try:
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request,
                                                                                       timeout=PATIENCE_S) as reply:
                    harness.check(json.load(reply).get("succeeded"), "the transaction of etcd failed")
            except urllib.error.HTTPError as error:
                harness.check(error.code == 503, "etcd replies with %d: %r" % (error.code, error.read()))
                print("    etcd has replied with 503", flush=True)
                return False
            return True
        harness.wait_for("etcd to accept the transaction", is_done, every=0.1, seconds=PATIENCE_S)

    def transaction(self, version: Path) -> urllib.request.Request:
        puts = [{"request_put": {"key": base64.b64encode((PREFIX + path.name).encode()).decode(),
                                 "value": base64.b64encode(path.read_bytes()).decode()}}
                for path in sorted(version.iterdir())]
        return urllib.request.Request("http://127.0.0.1:%d/v3/kv/txn" % self.leader(),
                                      json.dumps({"success": puts}).encode())


def measure(sandbox: harness.Sandbox, tools: Path, files: Path, count: int) -> tuple[list[Usage], float]:
    """Returns the usage of both events, and the peak memory of a member."""
    etcd = EtcdWithTls(sandbox.dir)
    certificate, ports = Path(etcd.base, "tls.crt"), [ports[2] for ports in etcd.ports]
    make_certificate(certificate, certificate.with_suffix(".key"), "etcd")
    count_bytes_from(ports)
    try:
        etcd.start()
        etcd.publish(etcd.transaction(files / "0"))
        harness.wait_for("all members to have the files", etcd.is_up)  # the health check reads through the log
        change, pids = etcd.transaction(files / "1"), {"etcd": etcd.pids()}
        meter = Meter(pids)
        watchers = Watchers(sandbox, count, lambda first, count: [
            tools / "fleet_etcd_watchers", first, count, files, certificate, *ports])
        pids["watchers"] = watchers.pids()
        watchers.wait_for(0)
        cold = meter.read(pids)
        meter = Meter(pids)
        etcd.publish(change)
        watchers.wait_for(1)
        return [cold, meter.read(pids)], max(peak_mb([pid]) for pid in etcd.pids())
    finally:
        etcd.stop()
