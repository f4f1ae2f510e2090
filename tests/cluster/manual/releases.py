"""The commands of docs/releases.md, as printed, with stand-ins for systemctl and curl."""
import os
import pathlib

from kit.commands import execute
from kit.files import text_of, write_files
from kit.harness import PATIENCE_S, Sandbox, check, tool, wait_for
from kit.manual import blocks
from kit.stages import start_fleet


def test_the_commands_of_the_page_about_staged_releases(sandbox: Sandbox) -> None:
    fleet, home = start_fleet(sandbox, []), pathlib.Path(sandbox.dir)
    sync, publish, approval, policy, release = blocks("docs/releases.md", "sh")
    status, listing, resume, promote, abort = release.splitlines()
    for name in "systemctl", "curl":
        (write_files(home / "bin", {name: b"#!/bin/sh\nprintf unfinished\n"}) / name).chmod(0o755)
    os.chdir(home)
    os.environ.update(PATH="%s:%s/bin:%s" % (tool.BIN, home, os.environ["PATH"]), HOSTNAME="canary-1",
                      CHANGEAGENT_ENDPOINTS=fleet.endpoint)
    write_files(home / "web", {"a": b"1"})
    fleet.run("publish", "web", "web/")
    sandbox.run(["sh", "-ec", "exec %s --health-interval 100ms" % sync.replace("/etc/web/", "").strip()],
                stderr="sync.log")
    wait_for("the first version", lambda: text_of(home / "live/a") == "1")
    write_files(home / "web", {"a": b"2"})
    publisher = sandbox.run(["sh", "-ec", "exec " + publish], stdout="publish.out", stderr="publish.log")
    wait_for("the trial", lambda: text_of(home / "live/a") == "2")
    said = execute("sh", "-ec", status, code=0).stdout
    check("is running" in said and "edge.canary-1" in said and "trying" in said, said)
    check("running" in execute("sh", "-ec", listing, code=0).stdout, "the release is not listed")
    written = fleet.log(".release/web//plan")
    resumer = sandbox.run(["sh", "-ec", "exec " + resume], stdout="resume.out", stderr="resume.log")
    wait_for("the repeated stage", lambda: len(fleet.log(".release/web//plan")) > len(written))
    check(fleet.value("web/a") == b"1", "the prefix has the change before its promotion")
    execute("sh", "-ec", promote, code=0)
    check(fleet.value("web/a") == b"2", "the prefix lacks the change")
    check((publisher.wait(PATIENCE_S), resumer.wait(PATIENCE_S)) == (0, 0),
          "the earlier publishers missed the promotion")
    check("already promoted" in execute("sh", "-ec", abort, code=10).stderr, "abort does not explain itself")
    check("unfinished\nunfinished\n" in text_of(home / "sync.log"), "the output of two commands is on one line")
    write_files(home / "web", {"a": b"3"})
    execute("sh", "-ec", approval.replace("--expire", "--bake 0s --expire"), code=0)
    check(fleet.value("web/a") == b"3", "the approved change is not promoted")
    check("--bake 5m" in execute("sh", "-ec", policy, code=0).stdout, "the policy is not shown")
    check(fleet.value(".release/web//policy") is None, "the policy remains")
