"""The examples of docs/gateway.md as they are printed, with deletions, bursts, restarts and a trimmed log."""
import contextlib
import filecmp
import os
import shutil
import signal
import subprocess

from kit.changes import write
from kit.commands import execute
from kit.files import read_text
from kit.harness import PATIENCE_S, TESTS, Skipped, check, tool, wait_for
from kit.manual import blocks
from kit.node_library import need_library
from kit.nodes import wait_level
from kit.retention import trim_with_noise


def test_gateway_shell_example_runs_on_a_trimmed_log(sandbox):
    node = sandbox.cluster(1).nodes[0]
    first = trim_with_noise(node, write(node, {"tags": ["app"], "data": "trimmed"}))
    wait_level(node)
    address = "127.0.0.1:%d" % tool.free_ports(1)[0]
    script = blocks("docs/gateway.md", "sh")[0].replace("127.0.0.1:7680", address)
    script = script.replace("tcp://127.0.0.1:7600", "%s --listen %s" % (node.places()["api"], address))
    output = os.path.join(sandbox.dir, "output.txt")

    def printed():
        return read_text(output)
    with open(output, "w") as file:
        shell = subprocess.Popen(["bash", "-ec", script], cwd=sandbox.dir, stdout=file, stderr=subprocess.DEVNULL,
                                 env=dict(os.environ, PATH=tool.BIN + ":" + os.environ["PATH"]), start_new_session=True)
    try:
        wait_for("the stream", lambda: "event: live" in printed() or shell.poll() is not None)
        check(shell.poll() is None and '"error"' not in printed(), "exit code %s: %s" % (shell.poll(), printed()))
        check('{"changes":[{"_id":%d,' % first in printed(), "the long poll: %s" % printed())
        check(filecmp.cmp(*[os.path.join(sandbox.dir, name) for name in ("app.json", "same.json")], False), "the file")
        write(node, *[{"tags": ["app"], "data": "burst"}] * 1000)
        subprocess.run(["curl", "-fsS", "-X", "DELETE", "http://%s/keys/app/config" % address], check=True,
                       stdout=subprocess.DEVNULL, timeout=PATIENCE_S)
        wait_for("the deletion", lambda: '"delete":true' in printed())
        check(printed().count("burst") == 1000, "the burst")
        for pid in read_text("/proc/%d/task/%d/children" % (shell.pid, shell.pid)).split()[:1]:
            os.kill(int(pid), signal.SIGTERM)  # the gateway, which ends its streams without an error
        check(shell.wait(PATIENCE_S) != 0, "the stream has ended with exit code 0")
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        shell.wait()


def test_gateway_browser_examples_run_behind_nginx(sandbox):
    programs = [shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin") for name in ("chromium", "nginx")]
    if None in programs or os.geteuid() != 0:
        raise Skipped("this needs chromium, nginx and root")
    need_library()
    execute("unshare", "-n", "/usr/bin/python3", "-B", "-m", "gateway.browser", *programs, cwd=TESTS, code=0)
