"""The commands of docs/releases.md and the remedies of docs/publish.md, with stand-ins for systemctl and curl."""
import os
import pathlib
import re

from kit.commands import execute
from kit.files import text_of, write_files
from kit.harness import PATIENCE_S, Sandbox, check, tool, wait_for
from kit.manual import blocks
from kit.stages import Fleet, start_fleet


def start_canary(sandbox: Sandbox) -> tuple[Fleet, pathlib.Path]:
    """Runs the page's `sync` until the first version is live. Returns the fleet and the working directory."""
    fleet, home = start_fleet(sandbox, []), pathlib.Path(sandbox.dir)
    sync = blocks("docs/releases.md", "sh")[0]
    for name, script in ("systemctl", b""), ("curl", b"cat live/broken 2>/dev/null && exit 22\n"):
        (write_files(home / "bin", {name: b"#!/bin/sh\n%sprintf unfinished\n" % script}) / name).chmod(0o755)
    os.chdir(home)
    os.environ.update(PATH="%s:%s/bin:%s" % (tool.BIN, home, os.environ["PATH"]), HOSTNAME="canary-1",
                      CHANGEAGENT_ENDPOINTS=fleet.endpoint)
    write_files(home / "web", {"a": b"1"})
    fleet.run("publish", "web", "web/")
    sandbox.run(["sh", "-ec", "exec %s --health-interval 100ms" % sync.replace("/etc/web/", "").strip()],
                stderr="sync.log")
    wait_for("the first version", lambda: text_of(home / "live/a") == "1")
    return fleet, home


def test_the_commands_of_the_page_about_staged_releases(sandbox: Sandbox) -> None:
    fleet, home = start_canary(sandbox)
    _, publish, _, approval, policy, release = blocks("docs/releases.md", "sh")
    status, listing, resume, promote, abort = release.splitlines()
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


def test_a_release_fails_as_the_manual_shows(sandbox: Sandbox) -> None:
    fleet, home = start_canary(sandbox)
    publish, inquiry = blocks("docs/releases.md", "sh")[1:3]
    transcript, = blocks("docs/releases.md", "text")
    write_files(home / "web", {"broken": b"curl: (22) The requested URL returned error: 503\n"})
    done = execute("sh", "-ec", publish, code=1)
    shown = re.sub(r"\b[0-9a-f]{16}\b", done.stdout.split()[-1], transcript).splitlines()
    check([line for line in done.stderr.splitlines() if line in shown] == shown, done.stderr)
    said = execute("sh", "-ec", inquiry, code=0).stdout
    check(shown[-1].partition("aborted: ")[2] in said and "web/broken" in said, said)
    check(fleet.value("web/broken") is None and not (home / "live/broken").exists(), "the change remains")


def test_a_secret_is_rotated_and_a_publish_undone_as_the_manual_shows(sandbox: Sandbox) -> None:
    _, home = start_canary(sandbox)
    undo, = (block for block in blocks("docs/publish.md", "sh") if " web/ " in block)
    rotate, = (block for block in blocks("docs/secrets.md", "sh") if "--private" in block)
    for secret in "old secret", "new secret":
        write_files(home / "web", {"site.key": secret.encode()})
        change = execute("sh", "-ec", rotate, code=0).stdout.split()[-1]
        check(text_of(home / "live/site.key") == secret, "the machine lacks the " + secret)
    execute("sh", "-ec", "id=%s\n%s" % (change, undo), code=0)
    check(text_of(home / "live/site.key") == "old secret", "the publish is not undone")
