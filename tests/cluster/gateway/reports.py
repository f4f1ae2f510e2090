"""HTTP watchers as named consumers, and the proxy of the manual."""
import http.client
import json
import os
import re
import shutil
import signal
import subprocess

from kit.commands import CHANGEAGENT, execute
from kit.files import read_text, write_file
from kit.gateway import JSON, Gateway, call, new_token, node_and_gateway, put_keys, token_flags
from kit.harness import ROOT, Sandbox, Skipped, check, tool, wait_for
from kit.manual import blocks
from kit.shell import same

APPLY = "#!/bin/sh\nif tail -n 1 | grep -q wrong; then seq 500; echo 'the flag is wrong'; exit 1; fi\n"
NGINX = """
daemon off; master_process off; pid nginx.pid; error_log nginx.txt;
events {}
http {
    access_log off;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    server { listen 127.0.0.1:%d; %s }
}
"""


def consumers(gateway: Gateway, token: dict[str, str]) -> list[tuple[str, str]]:
    return [(row["name"], row["state"]) for row in call(gateway, "GET", "/consumers", None, token)["consumers"]]


def test_gateway_watcher_of_the_manual_takes_part_in_a_rollout(sandbox: Sandbox) -> None:
    token, line = new_token("web", "--read-keys", "flags/", "--report-as", "web")
    node, gateway = node_and_gateway(sandbox, *token_flags(sandbox, line))
    os.chmod(write_file(os.path.join(sandbox.dir, "apply"), APPLY), 0o755)
    os.mkdir(os.path.join(sandbox.dir, "flags"))

    def publish(value: str, code: int) -> str:
        write_file(os.path.join(sandbox.dir, "flags", "dark"), value)
        done = execute(CHANGEAGENT, "-e", node.places()["api"], "publish", "flags", "flags/",
                       "--wait-for", "web.*", cwd=sandbox.dir, code=code)
        return str(done.stdout + done.stderr)
    script, = [block for block in blocks("docs/gateway.md", "sh") if "/consumers/" in block]
    shell = subprocess.Popen(["sh", "-c", script], cwd=sandbox.dir, stdout=subprocess.DEVNULL, start_new_session=True,
                             env=dict(os.environ, url=gateway.url, token=token["Authorization"].split()[1]))
    try:
        wait_for("the first report", 30, lambda: consumers(gateway, token))
        check("1 of 1" in publish("on", 0), "the first rollout")
        check("the flag is wrong" in publish("wrong", 1), "the reason of the failure")
        check("1 of 1" in publish("off", 0), "the correction")
        os.killpg(shell.pid, signal.SIGTERM)
        shell.wait(30)
        same(consumers(gateway, token), [])
    finally:
        if shell.poll() is None:
            os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()


def test_gateway_stores_only_the_reports_that_a_token_permits(sandbox: Sandbox) -> None:
    admin, admin_line = new_token("admin", "--read", "*", "--write", "*")
    web, web_line = new_token("web", "--read-keys", "flags/", "--report-as", "web", "--limit", "consumers=2")
    slow, slow_line = new_token("slow", "--report-as", "slow", "--limit", "report_rate=1")
    _, gateway = node_and_gateway(sandbox, *token_flags(sandbox, admin_line, web_line, slow_line))
    cursors = []
    for value in range(2):
        put_keys(gateway, {"flags/dark": value}, admin)
        cursors.append(call(gateway, "GET", "/changes", None, admin)["next"])
    old, new = cursors

    def report(name: str, status: int = 200, cursor: str = new, more: str = "prefix=flags/", body: bytes = b"") -> None:
        call(gateway, "PUT", "/consumers/%s?cursor=%s&%s" % (name, cursor, more), body, web, status)

    def changed(field: int, text: str) -> str:
        parts = new.split(".")
        return ".".join([*parts[:field], text, *parts[field + 1:]])
    for name in ("webs", "db", "db.web"):
        report(name, 403)
        call(gateway, "DELETE", "/consumers/" + name, None, web, 403)
    call(gateway, "DELETE", "/consumers/web", None, admin, 403)
    report("web.*", 400)
    report("web", 403, more="prefix=other/")
    report("web", 403, more="prefix=")
    report("web", 400, cursor="17")
    report("web", 400, body=b"a reason without failed=true")
    for cursor in (changed(1, "1" * 32), changed(2, "1" * 16), changed(3, "99")):
        report("web", 410, cursor)
    same(consumers(gateway, admin), [])

    report("web")
    report("web.1", more="prefix=flags/&failed=true", body="é".encode() * 500 + b"\0\xff!\n")
    report("web.2", 429)
    same(consumers(gateway, admin), [("web.1", "failed"), ("web", "has")])
    check(call(gateway, "GET", "/consumers", None, web)["consumers"][0]["failure"].endswith("é??!"), "the reason")
    report("web", cursor=old)
    for _ in range(2):
        call(gateway, "DELETE", "/consumers/web.1", None, web)
    report("web.2")
    same(consumers(gateway, admin), [("web", "behind"), ("web.2", "has")])
    wait_for("the limit of the rate", 30, lambda: gateway.ask("DELETE", "/consumers/slow", None, slow)[0] == 429)


def test_gateway_takes_a_large_post_through_the_nginx_of_the_manual(sandbox: Sandbox) -> None:
    nginx = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
    if nginx is None:
        raise Skipped("this needs nginx")
    _, gateway = node_and_gateway(sandbox, "--prefix", "/ca", "--plain", "yes")
    port, = tool.free_ports(1)
    location, = re.findall(r"^    (location .*)$", read_text(ROOT, "docs", "gateway.md"), re.M)
    write_file(os.path.join(sandbox.dir, "nginx.conf"), NGINX % (port, location.replace("7680", str(gateway.port))))
    sandbox.run([nginx, "-p", sandbox.dir, "-c", "nginx.conf", "-e", "nginx.txt"], cwd=sandbox.dir)
    wait_for("nginx", 30, lambda: os.path.exists(os.path.join(sandbox.dir, "nginx.pid")))
    for size in (2_000_000, 6 << 20):
        body = json.dumps({"changes": [{"data": "x" * 400_000}] * 4}).ljust(size)
        line = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        line.request("POST", "/ca/changes", body, JSON)
        same(line.getresponse().status, 200)
        line.close()
