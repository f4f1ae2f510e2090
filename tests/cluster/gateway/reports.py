"""Rollouts over HTTP: reports of watchers, puts and their progress, private values, and the proxy of the manual."""
import http.client
import json
import os
import shutil
import signal
import subprocess
from typing import Any

from kit.backups import backup, restore_in_place
from kit.commands import CHANGEAGENT, execute
from kit.consumers import report as report_directly, report_many
from kit.files import write_file
from kit.gateway import JSON, Gateway, Tenant, call, new_token, node_and_gateway, put_keys, token_flags
from kit.harness import PATIENCE_S, Sandbox, Skipped, check, tool, wait_for
from kit.manual import blocks
from kit.nodes import counter, one_node, wait_level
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
    node = one_node(sandbox)
    gateway = Gateway(sandbox, [node], *token_flags(sandbox, line), listen="127.0.0.1:%d" % tool.free_ports(1)[0])
    saved = os.path.join(sandbox.dir, "backup")
    check(backup(node, saved)[0] == 0, "the backup has failed")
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
        wait_for("the first report", lambda: consumers(gateway, token))
        wait_for("the state", lambda: consumers(gateway, token)[0][1] == "has")
        restore_in_place(sandbox, node, saved)
        wait_for("a report to the restored cluster", lambda: [row[1] for row in consumers(gateway, token)] == ["has"])
        check("1 of 1" in publish("on", 0), "the first rollout")
        check("the flag is wrong" in publish("wrong", 1), "the reason of the failure")
        gateway.process.terminate()
        gateway.process.wait(PATIENCE_S)
        gateway.start()
        check("1 of 1" in publish("off", 0), "the correction")
        os.killpg(shell.pid, signal.SIGTERM)
        shell.wait(PATIENCE_S)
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
    wait_for("the limit of the rate", lambda: gateway.ask("DELETE", "/consumers/slow", None, slow)[0] == 429)


def test_gateway_does_not_list_a_large_fleet_for_each_new_name(sandbox: Sandbox) -> None:
    web, line = new_token("web", "--read-keys", "flags/", "--report-as", "web", "--limit", "consumers=3020")
    node, gateway = node_and_gateway(sandbox, *token_flags(sandbox, line))
    wait_level(node)
    report_many(node, ["web.old-%d" % number for number in range(3000)], prefix="flags/", position=0)
    before = counter(node, "storage", "reads")
    for number in range(21):
        call(gateway, "PUT", "/consumers/web.%d?prefix=flags/" % number, None, web, status=200 if number < 20 else 429)
    call(gateway, "PUT", "/consumers/web.0?prefix=flags/", None, web)
    reads = counter(node, "storage", "reads") - before
    check(reads < 2 * 22, "%d reads" % reads)


def roll_back(gateway: Gateway, prefix: str, to: int, more: str = "") -> int:
    plan = call(gateway, "GET", "/rollback?prefix=%s&to=%d" % (prefix, to))
    path = "/rollback?prefix=%s&to=%d&base=%d&history=%s" % (prefix, to, plan["base"], plan["history"])
    return int(call(gateway, "POST", path + more)["lastId"])


def test_gateway_lets_the_name_of_a_silent_watcher_expire(sandbox: Sandbox) -> None:
    node, gateway = node_and_gateway(sandbox)
    wait_level(node)
    put_keys(gateway, {"app/a": 1})
    path = "/consumers/web?prefix=app/&cursor=" + call(gateway, "GET", "/changes")["next"]
    call(gateway, "PUT", path + "&expire=1", status=400)
    call(gateway, "PUT", "/consumers/web?prefix=app/")
    same(consumers(gateway, {}), [("web", "behind")])
    call(gateway, "PUT", path + "&expire=600")
    same(call(gateway, "GET", "/consumers")["consumers"][0]["expireS"], 600)
    wait_level(node)
    call(gateway, "PUT", path + "&flags=5&detail=down")  # nothing sends heartbeats for it, so it may not claim 1
    row = call(gateway, "GET", "/consumers")["consumers"][0]
    same((row["flags"], row["detail"]), (4, "down"))
    call(gateway, "PUT", path + "&expire=3")
    wait_for("the name to expire", lambda: not consumers(gateway, {}))


def test_gateway_lists_puts_and_their_rollouts(sandbox: Sandbox) -> None:
    node, gateway = node_and_gateway(sandbox)
    good = put_keys(gateway, {"app/a": 1, "app/b": 1})
    bad = put_keys(gateway, {"other/a": 1, "app/a": 2, "app/b": None, "app/c": 2})
    check(call(gateway, "GET", "/rollback?prefix=app/&to=0")["deletesAll"], "the warning")
    undone = roll_back(gateway, "app/", good, "&message=outage")
    same(call(gateway, "GET", "/rollback?prefix=app/&to=%d" % good)["count"], 0)
    edited = call(gateway, "PUT", "/value?key=app/a&base=%d" % (undone - 2), "3")["lastId"]
    first = call(gateway, "GET", "/puts?prefix=app/&limit=3")
    rest = call(gateway, "GET", "/puts?prefix=app/&before=%d" % first["next"])
    same((first["atEnd"], rest["atEnd"]), (False, True))
    fields = ("lastId", "previousId", "count", "deleted", "rollbackTo", "message")
    same([tuple(map(put.get, fields)) for put in first["puts"] + rest["puts"]],
         [(edited, undone, 1, 0, None, None), (undone, bad, 3, 1, good, "outage"), (bad, good, 3, 1, None, None),
          (good, 0, 2, 0, None, None)])
    same(len(call(gateway, "GET", "/diff?prefix=app/&from=0&to=%d" % good)["differences"]), 2)

    same(call(gateway, "GET", "/rollouts")["puts"], [])
    ids = [put_keys(gateway, {key: 1}) for key in ("db/a", "db/a", "unfollowed/a")]
    for name, prefix, position in (("a.1", "app/", edited), ("a.2", "app/", bad), ("typo", "/app/", edited),
                                   ("d", "db/", ids[0])):
        report_directly(node, name, prefix=prefix, position=position)
    same([(put["lastId"], put["has"], put["total"]) for put in call(gateway, "GET", "/rollouts")["puts"]],
         [(ids[1], 0, 1), (ids[0], 1, 1), (edited, 1, 2), (undone, 1, 2), (bad, 2, 2)])
    page = call(gateway, "GET", "/rollout?change=%d&prefix=app/" % edited)
    same((page["has"], page["total"], page["others"]), (1, 2, 2))


def test_gateway_with_credentials_names_writers_and_counts_rejected_reports(sandbox: Sandbox) -> None:
    tenant = Tenant(sandbox)
    tenant.run("authority", "sign", "ca", "client", "web", "--read-keys", "app/", "--write-keys", "app/",
               "--limit", "consumers=1")
    wait_level(tenant.node)
    gateway = Gateway(sandbox, [], *tenant.flags, api=tenant.api)
    written = call(gateway, "PUT", "/keys/app/a", "1")
    wait_for("the name", lambda: call(gateway, "GET", "/puts?prefix=app/")["puts"][0]["writerName"] == "web")
    for name, status in (("web.1", 200), ("web.2", 413)):
        call(gateway, "PUT", "/consumers/%s?prefix=app/&cursor=%s" % (name, written["cursor"]), status=status)
    page = call(gateway, "GET", "/rollout?prefix=app/&change=%d" % written["lastId"])
    same((page["result"], page["has"], page["rejected"]), ("incomplete", 1, 1))


def test_gateway_shows_private_values_only_on_request(sandbox: Sandbox) -> None:
    _, gateway = node_and_gateway(sandbox)
    mark = {"changeagent-private": "true"}

    def put(key: str, text: str, **more: Any) -> int:
        return int(gateway.write({"key": key, "data_text": text, **more})["_id"])

    def is_marked() -> bool:
        return bool(mark.items() <= call(gateway, "GET", "/value?key=app/env").get("headers", {}).items())
    public = put("app/env", "old")
    put("app/env", "hunter2", headers=mark)
    secret = put("app/tls", "-----BEGIN EC PRIVATE KEY-----\nhunter3\n-----END EC PRIVATE KEY-----\n")
    wait_for("the status", lambda: len(call(gateway, "GET", "/status")["changes"]) == 3)
    diffs = ["/diff?prefix=app/&from=%d&to=%d" % points for points in ((public, secret), (secret, public))]
    for path in (*diffs, "/rollback?prefix=app/&to=%d" % public, "/status", "/search?text=app", "/tree?prefix=app/",
                 "/history?prefix=app/", "/puts?prefix=app/"):
        check("hunter" not in json.dumps(call(gateway, "GET", path)), path)
    for path in diffs:
        same([(each["private"], "hunter" in each["diff"])
              for each in call(gateway, "GET", path + "&reveal=true")["differences"]], [(True, True)] * 2)

    roll_back(gateway, "app/", public)
    check(is_marked(), "a rollback to the time before the mark")
    base = call(gateway, "GET", "/value?key=app/env")["_id"]
    base = call(gateway, "PUT", "/value?key=app/env&base=%d" % base, "edited")["_id"]
    check(is_marked(), "an edit")
    call(gateway, "DELETE", "/value?key=app/env&base=%d" % base)
    call(gateway, "PUT", "/value?key=app/env&base=0", "again")
    check(is_marked(), "a key that is created again")


def test_gateway_takes_a_large_post_through_the_nginx_of_the_manual(sandbox: Sandbox) -> None:
    nginx = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
    if nginx is None:
        raise Skipped("this needs nginx")
    _, gateway = node_and_gateway(sandbox, "--prefix", "/ca", "--plain", "yes")
    port, = tool.free_ports(1)
    location, = blocks("docs/gateway.md", "nginx")
    write_file(os.path.join(sandbox.dir, "nginx.conf"), NGINX % (port, location.replace("7680", str(gateway.port))))
    sandbox.run([nginx, "-p", sandbox.dir, "-c", "nginx.conf", "-e", "nginx.txt"], cwd=sandbox.dir)
    wait_for("nginx", lambda: os.path.exists(os.path.join(sandbox.dir, "nginx.pid")))
    for size in (2_000_000, 6 << 20):
        body = json.dumps({"changes": [{"data": "x" * 400_000}] * 4}).ljust(size)
        line = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
        line.request("POST", "/ca/changes", body, JSON)
        same(line.getresponse().status, 200)
        line.close()
