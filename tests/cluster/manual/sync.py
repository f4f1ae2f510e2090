"""The examples of docs/sync.md and the nginx recipe of docs/recipes.md, on a machine with its own /etc and network."""
import os
import re
import urllib.request

from kit.commands import execute, output_of
from kit.credentials import Node
from kit.files import read_text, text_of, write_file
from kit.harness import PATIENCE_S, ROOT, check, tool, wait_for
from kit.keys import expect, node_and_model
from kit.machine import isolate, need_program
from kit.manual import blocks
from kit.nodes import wait_level


def recipe(title):
    text = read_text(ROOT, "docs/sync.md").split("\n## %s\n" % title)[1].split("\n##")[0]
    return [block for block in blocks("docs/sync.md", "sh") if block in text]


def enter_machine(sandbox, *programs):
    """Returns its node."""
    for program in programs:
        need_program(program)
    isolate()
    os.chdir(sandbox.dir)
    output_of("cp", "-a", "/etc", "etc")
    output_of("mount", "--bind", "etc", "/etc")
    os.makedirs("/etc/app", exist_ok=True)
    _, node, _ = node_and_model(sandbox)
    os.environ.update(PATH=tool.BIN + ":" + os.environ["PATH"] + ":/usr/sbin", no_proxy="*",
                      CHANGEAGENT_ENDPOINTS=node.places()["api"])
    return wait_level(node)


def run(script, code=0):
    done = execute("sh", "-ec", script, code=code)
    return done.stdout + done.stderr


def start(sandbox, script):
    script = re.sub(r"^changeagent sync", "exec changeagent sync", script, flags=re.M)
    return sandbox.run(["sh", "-ec", script], stderr="sync.log")


def fetch(url):
    try:
        with urllib.request.urlopen(url, timeout=PATIENCE_S) as reply:
            return reply.read()
    except OSError:
        return None


def test_the_recipe_for_debians_nginx_directory(sandbox):
    node = enter_machine(sandbox, "nginx")
    for path in "/run", "/var/log/nginx", "/var/lib/nginx":
        output_of("mount", "-t", "tmpfs", "tmpfs", path)
    publish, move = (block for block in blocks("docs/recipes.md", "sh") if " /etc/nginx " in block)
    sync = move + ("changeagent sync nginx/ /etc/nginx --consumer edge.a --check 'nginx -t' --check-at-dir "
                   "--reload 'systemctl reload-or-restart nginx'")
    publish_again = publish.splitlines()[-1] + " --wait-for 'edge.*'"
    write_file("systemctl", "#!/bin/sh\nexec nginx -s reload\n")
    os.chmod("systemctl", 0o755)
    os.environ["PATH"] = os.getcwd() + ":" + os.environ["PATH"]
    nginx = sandbox.run(["nginx", "-g", "daemon off;"], stderr="nginx.log")
    try:
        wait_for("nginx", lambda: text_of("/run/nginx.pid"))
        run(publish)
        start(sandbox, sync)
        wait_for("the report", lambda: any(row["position"] for row in expect(node, "consumer_page")["consumers"]))
        write_file("nginx/conf.d/hello.conf", "server { lisen 8080; return 200 hello; }\n")
        said = run(publish_again, code=1)
        check('unknown directive "lisen"' in said, said)
        check(not os.path.exists("/etc/nginx/conf.d/hello.conf"), "the mistake is live")
        write_file("nginx/conf.d/hello.conf", "server { listen 8080; return 200 hello; }\n")
        run(publish_again)
        wait_for("the new server", lambda: fetch("http://127.0.0.1:8080/") == b"hello")
    finally:
        nginx.terminate()
        nginx.wait(PATIENCE_S)


def test_the_recipe_for_values_of_each_host(sandbox):
    node = enter_machine(sandbox, "envsubst")
    publish, plain, sync = recipe("Values for each host")
    run(publish)
    run(plain)
    check(text_of("/etc/app/live/app.conf") == "listen = 10.0.0.7:8080\n", "the plain form has not rendered the file")
    run("changeagent put app/conf.d/plain.conf unchanged")
    write_file("/etc/app/host.env", "")
    done = execute("sh", "-ec", sync.rstrip() + " --once")
    check(done.returncode != 0 and "ADDRESS: is missing" in done.stderr, done.stderr)
    for address, line in ("10.0.0.9", "ADDRESS=%s\n"), ("10.0.0.8", "\ufeffADDRESS=%s\r\n"):
        write_file("/etc/app/host.env", line % address)
        process, wanted = start(sandbox, sync), "listen = %s:8080\n" % address
        wait_for(wanted, lambda wanted=wanted: text_of("/etc/app/live/app.conf") == wanted)
        check(text_of("/etc/app/live/conf.d/plain.conf") == "unchanged", "a file that is not a template is missing")
        process.terminate()
        process.wait(PATIENCE_S)
        node.kill()  # the second start is offline


def test_the_packaged_unit_with_a_shared_certificate_and_with_one_for_the_host(sandbox):
    node, unit = Node(sandbox), read_text(ROOT, "debian/changeagent-sync@.service")
    port = re.search(r"endpoints = [^,]*:(\d+)", read_text(ROOT, "docs/sync.md")).group(1)
    check(port == "7603", "the sample pairs credentials with port " + port)
    check("\nRestart=always\n" in unit, "the service stays down after SIGHUP")
    check("RestartPrevent" not in unit, "the service stays down after a group or its credentials were late")
    check(re.search(r"^After=.*dbus.service", unit, re.M), "with User=, the service cannot sign off")
    name = re.search(r"^Environment=SYNC_CONSUMER=(.*)", unit, re.M).group(1).replace("%i", "edge")
    command = re.search(r"^ExecStart=/usr/bin(.*)", unit, re.M).group(1)
    node.run("operator", "put", "x", "--key", "app/a")
    for role, certificate, host in ("client", "edge", "web1"), ("client", "web2", "web2"), (
            "client", "web3", "web3.example.com"), ("operator", "web4", "web4"):
        rights = ["--read-keys", "app/", "--for", "29d" if certificate == "edge" else "32d"] * (role == "client")
        output_of(tool.BIN + "/changeagent", "authority", "sign", node.authority.dir, role, certificate, *rights)
        done = execute("sh", "-c", tool.BIN + command, code=0, cwd=sandbox.dir, env=dict(
            os.environ, CHANGEAGENT_ENDPOINTS=node.api, CHANGEAGENT_CREDENTIALS=node.authority.file(certificate),
            SYNC_CONSUMER=name.replace("%%H", host), SYNC_ARGUMENTS="app/ %s --once" % host))
        check(("expires" in done.stderr) == (certificate == "edge"), "%s: %s" % (certificate, done.stderr))
    execute("sh", "-c", tool.BIN + command, code=0, cwd=sandbox.dir, env=dict(
        os.environ, CHANGEAGENT_ENDPOINTS=node.api, CHANGEAGENT_CREDENTIALS=node.authority.file("edge"),
        SYNC_CONSUMER="second.web1", SYNC_ARGUMENTS="app/ second --once"))
    found = {row["name"]: row["position"] for row in node.operator.ask("consumer_page")["consumers"]}
    check(found == dict.fromkeys(["edge.web1", "web2.edge", "web3.edge", "edge.web4", "edge.web1.second"], 1),
          "%r" % found)
