"""The command line: units, deleting by prefix and on conditions, tables, progress, and endpoints."""
import json
import os
import pty
import select
import subprocess
import sys
import time

from kit.buffering_proxy import BufferingProxy
from kit.commands import CHANGEAGENT, CHANGEAGENTD, command
from kit.files import write_file
from kit.harness import ROOT, check
from kit.node_library import NODE_LIBRARY, need_library
from kit.shell import Shell, same


def test_command_input_takes_units(sandbox):
    shell = Shell(sandbox)
    settings = json.loads(shell.run("cluster", "config", "set", "retention.min_age_s=7d", "retention.max_bytes=50G",
                                    "retention.deleted_s=90", "--timeout", "1m", "-o", "json"))
    same([settings["retention." + name] for name in ("min_age_s", "max_bytes", "deleted_s")], [604800, 50 << 30, 90])
    shell.fails(2, "whole number of seconds", "cluster", "config", "set", "retention.min_age_s=1500ms")
    shell.fails(2, "whole number", "cluster", "config", "set", "retention.min_records=5s")
    same(shell.rows("rule", "set", "t", "--bytes-per-second", "2M")[0]["bytes_s"], 2 << 20)
    config = os.path.join(sandbox.dir, "units.conf")
    for value, code in (("0.1s", 0), ("100500us", 100)):
        write_file(config, "consensus\n    heartbeat_ms = %s\n    catchup_rate = 1GB\nstorage\n    ballast_mib = 1G\n"
                   "api\n    limit = unread_bytes=64M\n" % value)
        done = subprocess.run([CHANGEAGENTD, "--config", config, "--check-config"],
                              capture_output=True, check=False, cwd=sandbox.dir)
        check(done.returncode == code, "%s: %r" % (value, done))


def test_command_input_deletes_only_what_was_confirmed(sandbox):
    shell = Shell(sandbox)
    shell.fails(0, "no keys", "delete", "--prefix", "f/", "--yes")
    shell.write(*({"key": key, "data": "1"} for key in ("f/a", "f/b", "g")))
    shell.fails(2, "--yes", "delete", "--prefix", "f/")
    shell.fails(2, "empty", "delete", "--prefix", "", "--yes")
    shell.fails(2, "not both", "delete", "g", "--prefix", "f/", "--yes")
    shell.fails(2, "need --prefix", "delete", "g", "--dry-run")
    shell.fails(10, "is 3", "delete", "g", "--if-key", "g=2")
    shell.fails(10, "is 3", "delete", "--prefix", "f/", "--yes", "--if-key", "g=2")
    same(shell.run("delete", "--prefix", "f/", "--dry-run"), "f/a\nf/b\n")
    words = ["delete", "--prefix", "f/"]
    same(shell.ask_on_terminal(words, b"\n")[0], 1)
    for key in ("f/a", "f/new"):
        same(shell.ask_on_terminal(words, b"y\n", lambda: shell.put(key, "2"))[0], 10)
    same(list(shell.state()), ["f/a", "f/b", "f/new", "g"])
    code, shown = shell.ask_on_terminal(words, b"y\n", lambda: shell.put("h", "elsewhere"))
    check(code == 0 and "f/new" in shown and "3 keys" in shown, shown)
    shell.run("delete", "g", "--if-key", "g=3")
    same(list(shell.state()), ["h"])

    last = shell.write(*({"key": "p/%d" % number, "data": "1"} for number in range(5)))
    shell.run("cluster", "config", "set", "limits.changes=2")
    shell.fails(1, "--in-parts", "delete", "--prefix", "p/", "--yes")
    shell.run("delete", "--prefix", "p/", "--yes", "--in-parts", "--if-key", "p/0=%d" % (last - 4))
    same(list(shell.state()), ["h"])


def test_command_input_tables_line_up(sandbox):
    shell = Shell(sandbox)
    shell.write({"key": "a", "data": "X"}, {"key": "a/much/longer/key/than/the/first", "data": "X", "tags": ["tag"]})
    for words in (["list"], ["scan"]):
        head, *rows = shell.run(*words).splitlines()
        same([row.index("X") for row in rows], [head.index("data")] * 2)
    head, row = shell.run("member", "list").splitlines()
    same(row[head.index("NAME"):].split()[0], shell.rows("status")[0]["name"])


def test_command_input_waits_for_a_named_node_that_is_starting(sandbox):
    shell = Shell(sandbox)
    name = shell.rows("status")[0]["name"]
    shell.fails(3, "other", "node", "ready", "other", "--block", "100ms")
    shell.node.stop()
    process = sandbox.run(shell.argv + ["node", "ready", name, "--block", "5m", "--timeout", "500ms"])
    time.sleep(1)  # longer than one search
    shell.node.start()
    same(process.wait(100), 0)


def test_command_input_publish_shows_progress(sandbox):
    shell, source = Shell(sandbox), os.path.join(sandbox.dir, "source")
    os.mkdir(source)
    for name in "abcde":
        write_file(os.path.join(source, name), name * 1000000)
    command(shell.node, "publish", source, "p/", "--in-parts", "--stat")
    for name in "abcde":  # only the values that differ are downloaded
        write_file(os.path.join(source, name), name * 999999)
    proxy = BufferingProxy(shell.node.places()["api"], 700000)  # nothing is shown during the first second
    master, slave = pty.openpty()
    process = sandbox.run([CHANGEAGENT, "publish", source, "p/", "--in-parts", "--stat", "--dry-run", "-e",
                           proxy.endpoint], stdout=subprocess.PIPE, stderr=slave)
    process.communicate(timeout=100)
    check(process.returncode == 0 and select.select([master], [], [], 60)[0], "nothing on the terminal")
    check(b" of 5 files" in os.read(master, 10000), "no progress")
    os.close(master)
    os.close(slave)


def test_command_input_libraries_read_the_same_endpoints(sandbox):
    shell = Shell(sandbox)
    address = shell.node.places()["api"].replace("tcp://", "")
    environment = dict(os.environ, CHANGEAGENT_ENDPOINTS="%s, tcp://%s" % (address, address),
                       PYTHONPATH=os.path.join(ROOT, "client", "python"), PYTHONDONTWRITEBYTECODE="1")
    subprocess.run([sys.executable, "-c", "import changeagent; changeagent.Client().put(b'x')"], env=environment,
                   check=True, timeout=100)
    need_library()
    program = "const c = new (await import(%s)).Client(); await c.put('x'); await c.close();" % json.dumps(NODE_LIBRARY)
    subprocess.run(["node", "--input-type=module", "-e", program], env=environment, check=True, timeout=100)
    same(shell.ids("list"), [1, 2])
