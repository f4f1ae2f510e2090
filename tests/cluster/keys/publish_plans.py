"""What publish and rollback share: keys with a TTL, limits, short output, validation, and which files count."""
import subprocess
from typing import Any

from kit.consumers import report
from kit.files import write_files
from kit.harness import PATIENCE_S, check
from kit.shell import Shell, head, publish, same
from kit.validators import StatusValidator


def test_publish_leaves_keys_with_a_ttl_alone(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"a": "1"})
    shell.put("t/released", "job", "--ttl", "1h")
    publish(shell, source, "t/")
    shell.put("t/leader", "job", "--ttl", "1h")
    shell.run("delete", "t/released")
    publish(shell, write_files(source, {"a": "2"}), "t/", "--delete")
    same(sorted(shell.state()), ["t/a", "t/leader"])

    base = shell.put("t/gone", "job", "--ttl", "1h")
    shell.run("delete", "t/gone")
    shell.put("t/leader", "job", "--ttl", "1h")
    write_files(source, {"a": "more than a pipe holds\n" * 40000})
    process = sandbox.run(shell.argv + ["publish", source, "t/", "--delete", "--base", str(base)],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    process.stdout.read(1)
    shell.put("t/leader", "job", "--ttl", "1h")
    err = process.communicate(timeout=PATIENCE_S)[1]
    check(process.returncode == 0, err)


def test_rollback_continues_if_only_keys_with_a_ttl_have_changed(sandbox: Any) -> None:
    shell = Shell(sandbox)
    shell.put("t/same", "1")
    words = ["rollback", "t/", "--to", str(shell.put("t/a", "1"))]
    shell.put("t/a", "2")
    for key in ("t/leader", "t/released"):
        shell.put(key, "job", "--ttl", "1h")
    same(shell.ask_on_terminal(words, b"y\n", lambda: shell.put("t/a", "3", "--ttl", "1h"))[0], 10)
    shell.put("t/a", "2")
    same(shell.ask_on_terminal(words, b"y\n", lambda: shell.run("delete", "t/same"))[0], 10)

    def renew() -> None:
        shell.put("t/leader", "job", "--ttl", "1h")
        shell.run("delete", "t/released")

    def edit_between_renewals() -> None:
        shell.put("t/released", "job", "--ttl", "1h")
        shell.put("t/same", "1")
        shell.put("t/leader", "job", "--ttl", "1h")
    same(shell.ask_on_terminal(words, b"y\n", edit_between_renewals)[0], 10)
    shell.run("delete", "t/same")
    same(shell.ask_on_terminal(words, b"y\n", renew)[0], 0)
    same((sorted(shell.state()), shell.run("get", "t/a", "--raw")), (["t/a", "t/leader", "t/same"], "1"))


def test_rollback_is_marked_and_waits_for_consumers(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"a": "1"})
    point = publish(shell, source, "t/", "--message", "good")
    bad = publish(shell, write_files(source, {"a": "2", "b": "2"}), "t/", "--message", "bad")
    report(shell.node, "edge.a", prefix="t/", position=bad)
    words = ["rollback", "t/", "--to", point, "--yes", "--wait-for", "edge.*"]
    shell.fails(4, "edge.a", *words, "--wait", "1s", "--message", "incident")
    check("every key" not in shell.err, shell.err)
    same([row["headers"] for row in shell.rows("list", "--since", bad)],
         [{"changeagent-rollback": str(point), "changeagent-message": "incident"}] * 2)
    report(shell.node, "edge.a", prefix="t/", position=bad + 2)
    shell.fails(0, "nothing to restore", *words)
    same(shell.run("diff", "t/", "--from", point), "")
    check("Metadata" not in shell.run("publish", source, "t/"), "the mark counts as a difference")
    check("headers" not in shell.state()["t/a"], "publish kept the mark")
    shell.fails(0, "deletes every key under t/", "rollback", "t/", "--to", "-1d", "--yes")

    full = shell.write({"key": "full/a", "data": "1", "headers": {str(number): "" for number in range(64)}})
    shell.put("full/a", "2")
    shell.run("rollback", "full/", "--to", full, "--yes")
    same(len(shell.state()["full/a"]["headers"]), 64)


def test_limits_are_checked_before_the_diff_and_rollback_has_parts(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"%02d" % number: "line\n" * 300 for number in range(25)})
    shell.run("cluster", "config", "set", "limits.changes=10")
    check(shell.run("publish", source, "t/", code=1) == "" and "--in-parts" in shell.err, shell.err)
    lines = shell.run("publish", source, "t/", "--in-parts", "--stat").splitlines()
    same((len(lines), lines[0], lines[-2:]), (27, "added    t/00", ["25 added, 0 changed, 0 deleted", "25"]))
    same(shell.run("diff", "t/", "--from", 0, "--stat").splitlines(), lines[:-1])
    words = ["rollback", "t/", "--yes", "--to"]
    check(shell.run(*words, 0, code=1) == "" and "--in-parts" in shell.err, shell.err)
    same([row.get("diff") for row in shell.rows(*words, 0, "--in-parts", "--stat")], [None] * 28)
    same(shell.state(), {})

    shell.run("cluster", "config", "set", "limits.change_bytes=1024")
    check(shell.run(*words, 25, "--in-parts", "--dry-run", code=1) == "" and "change_bytes" in shell.err, shell.err)
    check(shell.run("publish", source, "t/", code=1) == "" and "25 files" in shell.err.splitlines()[10], shell.err)


def test_a_diff_quotes_keys_that_look_alike(sandbox: Any) -> None:
    shell = Shell(sandbox)
    shell.write({"key": "t/dark"}, {"key": "t/dark "})
    same(shell.run("diff", "t/", "--from", 0, "--stat").splitlines()[:2], ["added    t/dark", 'added    "t/dark "'])
    check('+++ "t/dark "' in shell.run("diff", "t/", "--from", 0), "the heading hides the space")


def test_validate_asks_the_validators_and_writes_nothing(sandbox: Any) -> None:
    shell, validator = Shell(sandbox), StatusValidator()
    source = write_files(sandbox.dir + "/source", {"a": "1"})
    last = shell.put("t/old", "0")
    shell.run("validator", "set", "v", "--url", validator.url, "--prefix", "t/")
    for words in (["publish", source, "t/", "--delete"], ["rollback", "t/", "--to", 0]):
        validator.status = 422
        shell.run(*words, "--dry-run")
        shell.fails(1, "too cheap", *words, "--dry-run", "--validate")
        validator.status = 204
        shell.fails(0, "would accept", *words, "--dry-run", "--validate")
    same(head(shell), last)
    same(publish(shell, source, "t/", "--validate"), last + 1)


def test_publish_excludes_files_and_follows_links(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"a": "1", "a.bak": "", "d/b.bak": "", "d/logs/x": "2", "logs/x": "",
                                                   "../outside/file": "3"})
    for number in range(100):
        (source / ("link%d" % number)).symlink_to("../outside/file")
    (source / "dangling").symlink_to("missing")
    (source / "up").symlink_to("..")
    shell.fails(1, "--follow-links", "publish", source, "t/")
    lines = shell.err.splitlines()
    check(len(lines) == 5 and "102 entries" in lines[-1] and "--exclude" in lines[-1], shell.err)
    words = ["publish", source, "t/", "--delete", "--follow-links", "--exclude", "dangling"]
    shell.fails(1, "up: the symbolic link leads to a directory that contains it", *words)
    shell.put("t/logs/kept", "4")
    shell.run(*words, "--exclude", "up", "--exclude", "*.bak", "--exclude", "./logs/", "--exclude", "link[1-9]*")
    same({key: row["data"] for key, row in shell.state().items()},
         {"t/a": "1", "t/d/logs/x": "2", "t/link0": "3", "t/logs/kept": "4"})


def test_publish_takes_each_file_of_a_config_map_once(sandbox: Any) -> None:
    shell = Shell(sandbox)
    source = write_files(sandbox.dir + "/source", {"..2026_01_01/a": "1", "..2026_01_01/d/..ordinary": "2"})
    for name, target in {"..data": "..2026_01_01", "a": "..data/a", "d": "..data/d"}.items():
        (source / name).symlink_to(target)
    publish(shell, source, "t/")
    same(sorted(shell.state()), ["t/a", "t/d/..ordinary"])
