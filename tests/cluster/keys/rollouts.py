"""The command rollout, and the three commands of docs/publish.md with nginx on five machines."""
import http.client
import json
import os
import subprocess
from pathlib import Path

from kit.commands import cli, execute
from kit.consumers import report, report_many
from kit.credentials import Node
from kit.files import write_files
from kit.harness import PATIENCE_S, check, tool, wait_for
from kit.keys import expect, trim
from kit.machine import isolate, need_program
from kit.python_library import proxy
from kit.shell import Shell, publish


def test_rollout_exit_codes(sandbox):
    shell = Shell(sandbox)
    old, change, later = shell.put("t/a", "1"), shell.put("t/a", "2"), shell.put("other", "3")
    rollout = ["rollout", change, "--consumers", "edge.*"]
    report(shell.node, "db.1", prefix="t/", position=old)
    shell.fails(3, "no consumer matches 'edge.*'", *rollout, "--wait", "1h")
    shell.fails(2, "E_AHEAD", "rollout", later + 1)
    shell.fails(2, "id of a change", "rollout", "latest")

    report(shell.node, "edge.a", prefix="t/", position=change)
    report(shell.node, "edge.other", prefix="u/", position=old)
    check(shell.run(*rollout) == "2 of 2 have change 2\n", "all have it")
    shell.run("rollout", later, "--consumers", "edge.?")
    shell.run("rollout", change, code=4)
    check("3 expected" in shell.run(*rollout, "--expect", 3, code=4), "the missing consumer is not mentioned")

    report(shell.node, "edge.b", prefix="t/", position=0, failure="an earlier version", failed_at=old)
    check("edge.b  behind  at 0" in shell.run(*rollout, "--wait", "1s", code=4), "edge.b is not behind")
    waiting = sandbox.run(shell.argv + [str(word) for word in rollout] + ["--wait", "1h"],
                          stdout=subprocess.PIPE, text=True)
    report(shell.node, "edge.c", prefix="t/", position=old, failure="check: bad\x1b[2J", failed_at=later)
    lines = waiting.communicate(timeout=PATIENCE_S)[0].splitlines()
    check(waiting.returncode == 1 and lines[:2] == ["2 of 4 have change 2; 1 is behind; 1 failed",
                                                    "edge.c  failed  at 1  check: bad\\x1b[2J"], lines)
    result = json.loads(shell.run(*rollout, "-o", "json", code=1))
    check([result[name] for name in ("result", "total", "has", "behind", "failed")] == ["failed", 4, 2, 1, 1], result)
    check([one["state"] for one in result["consumers"]] == ["has", "behind", "failed", "has"], result)

    report(shell.node, "follower", position=old)
    argv = shell.argv + ["rollout", "2", "--seen-within", "1s", "--consumers", "follower"]
    wait_for("time to pass without a new entry", every=0.2, ask=lambda: execute(*argv).returncode == 3)
    check("ignored" not in shell.run(*rollout, "--seen-within", "1s", code=1), "a watcher reports only once an hour")

    waiting = sandbox.run(shell.argv + ["rollout", "2", "--consumers", "new.*", "--expect", "2", "--wait", "1h"],
                          stdout=subprocess.PIPE)
    shell.run("rollout", change, "--consumers", "new.*", "--expect", 2, code=3)
    for name in ("new.1", "new." + "x" * 124):
        report(shell.node, name, prefix="t/", position=change)
    check(waiting.wait(PATIENCE_S) == 0, "--expect did not wait")

    source = write_files(sandbox.dir + "/source", {"a": "2"})
    for prefix in "t/", "mistyped/":
        shell.run("publish", source, prefix, "--wait-for", "new.*", code=0 if prefix == "t/" else 3)
        check(("none of these consumers follows" in shell.err) == (prefix != "t/"), shell.err)
    shell.run("publish", source, "t/", "--wait-for", "nobody", code=3)
    check("rollback" not in shell.err, "it suggests a rollback although nothing has failed")


def test_rollout_of_a_prefix_follows_its_last_change(sandbox):
    shell = Shell(sandbox)
    old, change, _ = shell.put("t/a", "1"), shell.put("t/a", "2"), shell.put("other", "3")
    report(shell.node, "edge.a", prefix="t/", position=change)
    report(shell.node, "db.1", prefix="u/", position=old)
    check(shell.run("rollout", "t/").startswith("1 of 1 has change 2\nnot counted: db.1"), "another change was chosen")
    report(shell.node, "edge.a.certs", prefix="certs/", position=old)
    check("certs" not in shell.run("rollout", "t/"), "another watcher of a machine that is counted is named")
    report(shell.node, "edge.b", prefix="t/", position=old, failure="check: bad", failed_at=change)
    shell.fails(1, "changeagent rollback t/ --undo %s\n" % (old + 1), "rollout", "t/")
    shell.fails(3, "no change under v/", "rollout", "v/")
    shell.fails(2, "not both", "rollout", "t/", "--prefix", "t/")


def test_a_long_wait_says_what_it_waits_for(sandbox):
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"a": "1"})
    waits = [(["t/", "--wait-for", "edge.*"], "so far, no consumer was found for change"),
             (["u/", "--stages", "100%"], "ready so far: 0, still checking: 0, expected: 5")]
    for number, (words, _) in enumerate(waits):
        with open("%s/%d.log" % (sandbox.dir, number), "wb") as log:
            sandbox.run([*shell.argv, "publish", source, *words, "--expect", "5", "--wait", "1h"],
                        stdout=log, stderr=log)
    for number, (_, text) in enumerate(waits):
        wait_for(text, lambda: text in Path(sandbox.dir, "%d.log" % number).read_text())


def test_publish_and_its_wait_need_only_permissions_for_the_prefix(sandbox):
    node = Node(sandbox)
    cli("authority", "sign", node.authority.dir, "client", "ci", "--read-keys", "t/", "--write-keys", "t/")
    cli("authority", "sign", node.authority.dir, "client", "edge", "--read-keys", "t/")
    node.run("operator", "put", "x", "--key", "t/old", "--tag", "other")
    node.run("operator", "put", "x", "--key", "elsewhere")
    source = str(write_files(sandbox.dir + "/source", {"new": "1"}))
    node.run("edge", "publish", source, "t/", code=1)
    node.run("ci", "publish", source, "t/", "--delete", "--base", "1", "--message", "replace it")
    node.run("edge", "sync", "t/", sandbox.dir + "/live", "--once", "--consumer", "edge.1")
    node.run("ci", "publish", source, "t/", "--wait-for", "edge.*", "--expect", "1")


# All machines share these files. Each has its own listen.conf in its working directory.
NGINX_CONF = """daemon off; user root; pid nginx.pid; events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    include conf.d/*.conf;
}
"""


def site(variable, text, listen="include /proc/self/cwd/listen.conf"):
    """Returns two files, of which one defines a variable and the other uses it."""
    return {"conf.d/map.conf": 'map $uri $%s { default "%s"; }\n' % (variable, text),
            "conf.d/site.conf": "server { %s; return 200 $%s; }\n" % (listen, variable)}


class Machine:
    """nginx and sync, with a connection to the cluster that can be cut."""

    def __init__(self, sandbox, shell, nginx, name):
        self.name, self.api = name, shell.node.places()["api"]
        self.port, self.relay_port = tool.free_ports(2)
        self.home = write_files(Path(sandbox.dir, name), {"listen.conf": "listen 127.0.0.1:%d;" % self.port})
        self.nginx = "%s -p %s -e stderr" % (nginx, self.home)
        self.sandbox = sandbox
        self.connect()
        self.run(shell.argv[0], "-e", "tcp://127.0.0.1:%d" % self.relay_port, "sync", "nginx/", self.home / "live",
                 "--check", 'cd %s && %s -t -c "$CHANGEAGENT_DIR/nginx.conf"' % (self.home, self.nginx),
                 "--reload", "cd %s && echo $CHANGEAGENT_ID >> reloads && " % self.home +
                 "{ [ ! -s nginx.pid ] || %s -c live/nginx.conf -s reload; }" % self.nginx, "--consumer", name)

    def run(self, *argv):
        return self.sandbox.run(argv, cwd=self.home, stdout=self.home / "log.txt", stderr=self.home / "log.txt")

    def connect(self):
        self.relay = proxy.Relay(self.api, self.relay_port, 0, 0)

    def disconnect(self):
        self.relay.close()

    def start_nginx(self):
        return self.run(*self.nginx.split(), "-c", "live/nginx.conf")

    def page(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            connection.request("GET", "/")
            return connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def check(self, text, reloads):
        wait_for("%s to serve %r" % (self.name, text), lambda: self.page() == text)
        done = (self.home / "reloads").read_text().split()
        check(len(done) == reloads, "%s has reloaded at %s" % (self.name, done))


def roll_out_to(machines, shell, source):
    wait = ["--wait-for", "edge.*"]
    write_files(source, site("second", "two"))
    good = publish(shell, source, "nginx/", *wait)
    check("5 of 5 have change %d" % good in shell.err, shell.err)
    for machine in machines:
        machine.check("two", reloads=2)

    write_files(source, site("third", "broken", listen="lisen 80"))
    broken = int(shell.run("publish", source, "nginx/", *wait, code=1).splitlines()[-1])
    check('unknown directive "lisen"' in shell.err and all(one.name in shell.err for one in machines), shell.err)
    wait_for("all machines to reject it", lambda: "5 failed" in shell.run("rollout", broken, code=1), every=0.1)
    shell.put("unrelated", "")
    shell.fails(1, 'unknown directive "lisen"', "publish", source, "nginx/", *wait)  # CI runs the job again
    for machine in machines:
        machine.check("two", reloads=2)
        check("lisen" not in (machine.home / "live/conf.d/site.conf").read_text(), "the broken version is live")
    restored = shell.run("rollback", "nginx/", "--to", good, "--yes").splitlines()[-1]
    shell.run("rollout", restored, "--wait", "1m")

    offline = machines[-1]
    offline.disconnect()
    (source / "conf.d/map.conf").unlink()
    write_files(source, {"conf.d/site.conf": "server { include /proc/self/cwd/listen.conf; return 200 three; }\n"})
    last = publish(shell, source, "nginx/", "--delete", "--wait-for", "edge.?")
    check("%s  behind" % offline.name in shell.run("rollout", last, code=4), "the offline machine is not behind")
    shell.put("unrelated", "")
    check(trim(shell.node) > last, "the change is still in the log")
    offline.check("two", reloads=2)
    offline.connect()
    shell.run("rollout", last, "--expect", 5, "--wait", "1m")
    for machine in machines:
        machine.check("three", reloads=3)
        check(os.listdir(machine.home / "live/conf.d") == ["site.conf"], "%s has missed the deletion" % machine.name)


def test_three_commands_bring_nginx_to_five_machines(sandbox):
    nginx = need_program("nginx")
    isolate()
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"nginx.conf": NGINX_CONF, **site("first", "one")})
    first = publish(shell, source, "nginx/")
    machines = [Machine(sandbox, shell, nginx, "edge." + name) for name in ("1", "2", "3", "4", "far")]
    shell.run("rollout", first, "--expect", 5, "--wait", "1m")
    servers = [machine.start_nginx() for machine in machines]
    try:
        for machine in machines:
            machine.check("one", reloads=1)
        roll_out_to(machines, shell, source)
    finally:
        for server in servers:  # SIGKILL would leave the workers running
            server.terminate()
        for server in servers:
            server.wait(PATIENCE_S)


def test_a_rollout_finds_the_consumer_that_is_behind_on_a_later_page(sandbox):
    shell, prefix = Shell(sandbox), "t/" + "x" * 900
    change = shell.put(prefix + "/a", "")
    report_many(shell.node, ["edge.%04d" % number for number in range(1200)], prefix=prefix, position=change)
    report(shell.node, "edge.last", prefix=prefix, position=0)
    check(not expect(shell.node, "consumer_page")["at_end"], "one page holds all consumers")
    for patterns in "edge.*", "edge.0000,edge.*":
        shell.fails(4, "", "rollout", change, "--consumers", patterns)
