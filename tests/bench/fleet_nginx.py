"""The first control: nginx serves all files as one, uncompressed and over TLS, to as many clients of ab."""
import re
from pathlib import Path

from fleet_meters import Meter, Usage, count_bytes_from
from fleet_processes import PATIENCE_S
from table import harness
from kit.commands import execute, make_certificate

CONFIG = """daemon off; user root; worker_processes auto; pid nginx.pid; error_log stderr;
events { worker_connections %(connections)d; }
http {
    access_log off;
    server {
        listen 127.0.0.1:%(port)d ssl backlog=65535 reuseport;
        ssl_certificate tls.crt; ssl_certificate_key tls.key; ssl_protocols TLSv1.2 TLSv1.3;
        root .;
    }
}
"""


def measure(sandbox: harness.Sandbox, content: bytes, count: int) -> Usage:
    folder, (port,) = Path(sandbox.dir), harness.tool.free_ports(1)
    url = "https://127.0.0.1:%d/content" % port
    (folder / "content").write_bytes(content)
    (folder / "nginx.conf").write_text(CONFIG % {"connections": 2 * count + 100, "port": port})
    make_certificate(folder / "tls.crt", folder / "tls.key", "nginx")
    count_bytes_from([port])
    nginx = sandbox.run(["nginx", "-e", "stderr", "-p", folder, "-c", "nginx.conf"], stderr=folder / "nginx.log")
    try:
        harness.wait_for("nginx", 30, lambda: execute("ab", "-n", "1", url).returncode == 0)
        workers = Path("/proc/%d/task/%d/children" % (nginx.pid, nginx.pid)).read_text().split()
        pids = {"nginx": [int(pid) for pid in workers]}
        meter = Meter(pids)
        report = execute("ab", "-n", str(count), "-c", str(count), "-s", str(PATIENCE_S), url, code=0,
                         timeout=PATIENCE_S).stdout
        usage = meter.read(pids)
    finally:
        nginx.terminate()  # it stops its workers, which it could not do after SIGKILL
        nginx.wait()
    harness.check(re.search(r"Failed requests: +0\n", report) and
                  re.search(r"HTML transferred: +%d bytes" % (count * len(content)), report), "ab failed: " + report)
    return usage
