"""A staged release to 20 machines with a real nginx."""
import pathlib
import subprocess
from typing import Optional

from kit.commands import execute
from kit.files import text_of, write_files
from kit.harness import PATIENCE_S, Sandbox, check, tool, wait_for
from kit.machine import isolate, need_program
from kit.shell import Shell, publish

NGINX_CONF = """daemon off; user root; pid nginx.pid; events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    server { include /proc/self/cwd/listen.conf; return %s; }
}
"""
WAIT = "n=0; while [ -e waits ] && grep -q broken live/nginx.conf && [ $((n += 1)) -lt 500 ]; do sleep 0.1; done; "
STAGES = ["--stages", "edge.canary-*,10%,100%", "--bake", "1s"]


class Machine:
    """nginx and sync. The machines share their files, apart from listen.conf in the working directory."""

    def __init__(self, sandbox: Sandbox, shell: Shell, nginx: str, name: str) -> None:
        self.sandbox, self.name, port = sandbox, name, tool.free_ports(1)[0]
        self.home = write_files(pathlib.Path(sandbox.dir, name), {"listen.conf": "listen 127.0.0.1:%d;" % port})
        self.nginx, self.url = "%s -p %s -e stderr" % (nginx, self.home), "http://127.0.0.1:%d/ok" % port
        self.server: Optional[subprocess.Popen[bytes]] = None
        self.run(*shell.argv, "sync", "web/", "live", "--consumer", name,
                 "--check", '%s -t -c "$CHANGEAGENT_DIR/nginx.conf"' % self.nginx,
                 "--reload", "grep -o 'return [^;]*' live/nginx.conf >>reloads && "
                             "{ [ ! -s nginx.pid ] || %s -c live/nginx.conf -s reload; }" % self.nginx,
                 "--health", WAIT + "curl -fsS " + self.url,
                 "--health-interval", "500ms")

    def run(self, *argv: str) -> subprocess.Popen[bytes]:
        return self.sandbox.run(argv, cwd=self.home, stdout=self.home / "log.txt", stderr=self.home / "log.txt")

    def reloads(self) -> list[str]:
        return [line.split()[-1] for line in text_of(self.home / "reloads").splitlines()]

    def start_nginx(self) -> None:
        wait_for("the files of " + self.name, self.reloads)
        self.server = self.run(*self.nginx.split(), "-c", "live/nginx.conf")

    def page(self) -> str:
        return str(execute("curl", "-s", self.url).stdout)

    def check(self, *reloads: str) -> None:
        wait_for("%s to serve %r" % (self.name, reloads[-1]), lambda: self.page() == reloads[-1], every=0.1)
        check(self.reloads() == list(reloads), "%s has reloaded %s" % (self.name, self.reloads()))


def release_to(machines: list[Machine], sandbox: Sandbox, shell: Shell, source: pathlib.Path) -> None:
    canary, log = machines[0], pathlib.Path(sandbox.dir, "publish.log")
    write_files(source, {"nginx.conf": NGINX_CONF % "500 broken"})
    publisher = sandbox.run([*shell.argv, "publish", source, "web/", *STAGES, "--expect", "20"], stdout=log, stderr=log)
    # The canary's health command waits, so that the next machine starts while the broken version is being tried.
    canary.check("one", "broken")
    machines.append(late := Machine(sandbox, shell, canary.nginx.split()[0], "edge.late"))
    late.start_nginx()
    late.check("one")
    (canary.home / "waits").unlink()
    check(publisher.wait(PATIENCE_S) == 1, text_of(log))
    check(any(canary.name in line and "500" in line for line in text_of(log).splitlines()), text_of(log))
    canary.check("one", "broken", "one")

    write_files(source, {"nginx.conf": NGINX_CONF % "200 two"})
    publish(shell, source, "web/", *STAGES, "--expect", "21", "--wait-for", "edge.*")
    canary.check("one", "broken", "one", "two")
    for machine in machines[1:]:
        machine.check("one", "two")


def test_a_broken_nginx_configuration_reaches_only_the_canary(sandbox: Sandbox) -> None:
    nginx = need_program("nginx")
    need_program("curl")
    isolate()
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"nginx.conf": NGINX_CONF % "200 one"})
    publish(shell, source, "web/")
    machines = [Machine(sandbox, shell, nginx, "edge.%s" % name) for name in ("canary-1", *range(2, 21))]
    (machines[0].home / "waits").touch()
    try:
        for machine in machines:
            machine.start_nginx()
        for machine in machines:
            machine.check("one")
        release_to(machines, sandbox, shell, source)
    finally:
        servers = [machine.server for machine in machines if machine.server]
        for server in servers:  # SIGKILL would leave the workers running
            server.terminate()
        for server in servers:
            server.wait(PATIENCE_S)
