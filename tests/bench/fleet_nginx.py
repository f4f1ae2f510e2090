"""The first control: nginx serves all files as one, compressed beforehand, over TLS.

nginx has less to do than changeagent: its clients have no certificates, and neither decompress nor confirm the files.
They learn of the update for free, nothing is replicated or compressed, and no other client writes meanwhile."""
import contextlib
import gzip
import math
import re
import signal
from collections.abc import Iterator
from pathlib import Path

import fleet_files
from fleet_meters import PROCESSORS, Meter, Pids, Usage, count_bytes_from, link
from fleet_processes import PATIENCE_S, Watchers, shares
from table import harness
from kit.commands import make_certificate

# `ab` speaks HTTP/1.0, and would get no compression without gzip_http_version.
CONFIG = """daemon off; user root; worker_processes %(workers)d; pid nginx.pid; error_log stderr;
events { worker_connections %(connections)d; }
http {
    access_log off; sendfile on; tcp_nopush on; open_file_cache max=16;
    keepalive_timeout %(seconds)d; client_header_timeout %(seconds)d; send_timeout %(seconds)d;
    gzip_static on; gzip_http_version 1.0;
    server {
        listen 127.0.0.1:%(port)d ssl backlog=65535 reuseport;
        ssl_certificate tls.crt; ssl_certificate_key tls.key; ssl_protocols TLSv1.3; ssl_session_tickets off;
        ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;
        root .;
    }
}
"""


@contextlib.contextmanager
def serving(sandbox: harness.Sandbox, files: Path, count: int) -> Iterator[tuple[int, Pids]]:
    """Yields the port and the workers. Only the compressed files exist, so nginx cannot send anything else."""
    folder, (port,) = Path(sandbox.dir), harness.tool.free_ports(1)
    for version in "01":
        (folder / (version + ".gz")).write_bytes(gzip.compress(fleet_files.joined(files / version), 9))
    (folder / "nginx.conf").write_text(CONFIG % {"workers": PROCESSORS, "connections": 2 * count + 100, "port": port,
                                                 "seconds": PATIENCE_S})
    make_certificate(folder / "tls.crt", folder / "tls.key", "nginx")
    count_bytes_from([port])
    nginx = sandbox.run(["nginx", "-e", "stderr", "-p", folder, "-c", "nginx.conf"], stderr=folder / "nginx.log")
    try:
        children = Path("/proc/%d/task/%d/children" % (nginx.pid, nginx.pid))
        harness.wait_for("the workers of nginx", lambda: len(children.read_text().split()) == PROCESSORS)
        yield port, {"nginx": [int(pid) for pid in children.read_text().split()]}
    finally:
        nginx.terminate()  # it stops its workers, which it could not do after SIGKILL
        nginx.wait()


def measure(sandbox: harness.Sandbox, tools: Path, files: Path, count: int, gbit: int = 0) -> list[Usage]:
    """Returns the usage of both events. The clients keep their connections for the second, which `gbit` limits."""
    with serving(sandbox, files, count) as (port, pids):
        meter = Meter(pids)
        clients = Watchers(sandbox, count, lambda first, count: [
            tools / "fleet_nginx_clients", count, sandbox.dir, Path(sandbox.dir, "tls.crt"), port])
        pids["clients"] = clients.pids()
        clients.wait_for(0)
        cold = meter.read(pids)
        with link(gbit):
            meter = Meter(pids)
            for process in clients.processes:
                process.send_signal(signal.SIGUSR1)
            clients.wait_for(1)
            return [cold, meter.read(pids)]


def measure_ab(sandbox: harness.Sandbox, files: Path, count: int) -> Usage:
    """Returns the usage of a cold start with one `ab` for each processor, which does not verify the server."""
    with serving(sandbox, files, count) as (port, pids):
        report, meter = Path(sandbox.dir, "ab.out"), Meter(pids)
        processes = [sandbox.run(["ab", "-q", "-n", str(share), "-c", str(share), "-s", str(PATIENCE_S), "-H",
                                  "Accept-Encoding: gzip", "https://127.0.0.1:%d/0" % port],
                                 stdout=report, stderr=report)
                     for _, share in shares(count, math.ceil(count / PROCESSORS))]
        for process in processes:
            harness.check(process.wait() == 0, "ab failed: " + report.read_text())
        usage = meter.read(pids)
    received = sum(map(int, re.findall(r"HTML transferred: +(\d+) bytes", report.read_text())))
    harness.check(received == count * Path(sandbox.dir, "0.gz").stat().st_size,
                  "ab has not received the compressed file: " + report.read_text())
    return usage
