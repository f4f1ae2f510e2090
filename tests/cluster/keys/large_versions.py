"""A large publish as one version: its history, the way back, edits by others, validators, and long diffs."""
import json
import subprocess
from pathlib import Path

from kit.commands import cli
from kit.credentials import Node
from kit.files import write_files
from kit.gate import Gate
from kit.gateway import call, node_and_gateway, put_keys
from kit.harness import Sandbox, check, wait_for
from kit.keys import trim
from kit.retention import configure
from kit.shell import Shell, head, publish, same
from kit.stages import Fleet, staged, start_fleet, version
from kit.validators import StatusValidator, set_validator

LARGE = b"x" * ((1 << 20) + 1)


def publish_version(shell: Shell, name: str, is_large: bool = True) -> int:
    source = write_files("%s/%s" % (shell.sandbox.dir, name), version(name, is_large=is_large))
    return publish(shell, source, "app/", "--large", "--delete", "--stat", "--message", name)


def live(shell: Shell) -> str:
    return str(shell.run("get", "app/0-first", "--raw")).strip()


def hold_behind_marker(fleet: Fleet, words: list[str], first: bytes) -> tuple[Gate, subprocess.Popen[bytes]]:
    gate = Gate(fleet.endpoint, lambda: fleet.value("app/0-first") == first)
    (log := fleet.home / "publisher.log").write_text("")
    argv = [fleet.program, *words, "--large", "--stat", "-e", gate.endpoint]
    process = fleet.sandbox.run(argv, stdout=log, stderr=log)
    check(gate.wait_held(process), "the command has exited")
    return gate, process


def test_history_has_one_line_that_restores_a_large_publish(sandbox: Sandbox) -> None:
    shell = Shell(sandbox)
    ids = [publish_version(shell, name) for name in ("v1", "v2", "v3")]
    for prefix, files in ("app/", 1102), ("app/d1/", 367), ("a", 1102):
        rows = shell.rows("history", "--prefix", prefix)
        same([(row["message"], row["files"], row["deleted"]) for row in rows],
             [(name, files, 0) for name in ("v3", "v2", "v1")])
    rows = shell.rows("history", "app/")
    same([row["id"] for row in rows], ids[::-1])
    shell.run("diff", "app/", "--from", ids[1] - 5, "--stat")
    check("inside a large publish" in shell.err, shell.err)
    shell.run("rollback", "app/", "--to", ids[1] - 5, "--large", "--yes", "--stat")
    check("restoring" in shell.err and "(v1)" in shell.err and "ends at change %d" % ids[1] in shell.err, shell.err)
    same(live(shell), "v1")
    shell.run("rollback", "app/", "--to", rows[1]["id"], "--large", "--yes", "--stat")
    same((live(shell), shell.err.count("inside")), ("v2", 0))


def test_the_gateway_pages_through_a_large_publish_and_an_edit_inside_it(sandbox: Sandbox) -> None:
    gateway, marker = node_and_gateway(sandbox)[1], "app//incomplete"
    base = put_keys(gateway, {"app/a": 1})
    for changes in {}, {}, {"app/a": 2}:
        put_keys(gateway, {**changes, marker: {"base": base}})
    same(call(gateway, "GET", "/puts?prefix=app/")["puts"][0]["incomplete"], True)
    edit = put_keys(gateway, {"app/note": 1})
    put_keys(gateway, {"app/b": 2, marker: {"base": base}})
    end = put_keys(gateway, {marker: None})
    first = call(gateway, "GET", "/puts?prefix=app/&limit=1")
    puts = first["puts"] + call(gateway, "GET", "/puts?prefix=app/&before=%d" % first["next"])["puts"]
    same([(put["lastId"], put["previousId"], put["count"]) for put in puts],
         [(end, base, 2), (edit, base, 1), (base, 0, 1)])
    preview = call(gateway, "GET", "/rollback?prefix=app/&to=%d" % edit)
    same((preview["inside"], preview["to"]), (edit, base))


def test_previous_undoes_the_last_publish(sandbox: Sandbox) -> None:
    shell, previous = Shell(sandbox), ["rollback", "app/", "--to", "previous", "--yes", "--stat"]
    shell.fails(3, "no publish", *previous)
    publish_version(shell, "v1", False)
    shell.fails(1, "no earlier version", *previous)
    for name, is_large in ("v2", False), ("v3", True):
        publish_version(shell, name, is_large)
        shell.run("lock", "app/lock", "--", "true")
        shell.put("app/other", "up", "--ttl", "1h")
        shell.run(*previous)
        same((live(shell), len(shell.state("--prefix", "app/"))), ("v1", 3))
    shell.put("app//incomplete", json.dumps({"base": head(shell), "tree": "interrupted"}))
    shell.run(*previous)
    same((live(shell), len(shell.state("--prefix", "app/"))), ("v1", 3))
    shell.put("elsewhere", "")
    trim(shell.node)
    shell.fails(7, "trimmed", *previous)


def test_previous_undoes_a_staged_release_and_nothing_before_it(sandbox: Sandbox) -> None:
    fleet, previous = start_fleet(sandbox, ["edge.canary"]), ["rollback", "app/", "--to", "previous", "--yes"]
    fleet.publish(version("v2", is_large=True), "--large", "--message", "v2", *staged(1))
    same(len(fleet.run("history", "app/", "-o", "ndjson").stdout.splitlines()), 2)
    fleet.publish(version("v3"), "--large", "--no-promote", *staged(1))
    for prefix, code in ("app", 0), ("app/", 3):  # the release is open, and then aborted
        check("was not promoted" in fleet.run("rollback", prefix, *previous[2:], code=code).stderr, "it is not named")
        same((fleet.value("app/0-first"), fleet.document(fleet.plan_key)["state"]), (b"v2\n", "aborted"))
    fleet.publish(version("v4"), "--large", *staged(1))
    fleet.run(*previous)
    same(fleet.value("app/0-first"), b"v2\n")


def test_a_put_by_someone_else_does_not_stop_a_large_write(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    v2, v3 = version("v2", is_large=True), version("v3", is_large=True)
    steps = [(fleet.publish_words(v2), v2), (fleet.publish_words(v3) + staged(1), v3),
             (["rollback", "app/", "--to", "previous", "--yes"], v2)]
    for number, (words, files) in enumerate(steps):
        gate, process = hold_behind_marker(fleet, words, files["0-first"])
        fleet.run("put", "app/note%d" % number, "edit")
        gate.open()
        check("another client" in fleet.finish(process, 0), "there is no warning")
        gate.close()
        notes = ["note0", "note2"] if number == 2 else ["note%d" % number]
        fleet.machines[0].wait_live(files | dict.fromkeys(notes, b"edit"))
    same([json.loads(line)["files"] == 1 for line in fleet.run("history", "app/", "-o", "ndjson").stdout.splitlines()],
         [False, True] * 3 + [False])

    gate, process = hold_behind_marker(fleet, fleet.publish_words(v3), b"v3\n")
    fleet.run("put", "app/z-last", "edit")
    gate.open()
    check("app/z-last" in fleet.finish(process, 10), "the key is not named")
    gate.close()
    same([fleet.value(key) for key in ("app/z-last", "app/d2/998", fleet.marker_key)], [b"edit", b"v3\n", None])


def test_a_client_that_writes_all_the_time_does_not_stop_a_large_write(sandbox: Sandbox) -> None:
    fleet, files = start_fleet(sandbox, []), version("v2", is_large=True)

    def edit() -> None:
        if fleet.value("app/0-first") == b"v2\n":
            fleet.run("put", "app/note", "edit")
    gate = Gate(fleet.endpoint, edit)
    fleet.finish(fleet.start_publisher(files, "--large", "--stat", gate=gate), 0)
    gate.close()
    same([fleet.value(key) for key in ("app/z-last", "app/note", fleet.marker_key)], [b"v2\n", b"edit", None])


def test_a_large_write_keeps_an_edit_also_after_it_has_lost_many_attempts(sandbox: Sandbox) -> None:
    fleet, attempts = start_fleet(sandbox, []), []

    def edit() -> None:
        if b"app/z-last" in gate.pending and b"app//incomplete" in gate.pending and \
                fleet.value("app/0-first") == b"v2\n":
            attempts.append(1)
            fleet.run("put", "app/note" if len(attempts) <= 8 else "app/z-last", "edit")
    gate = Gate(fleet.endpoint, edit)
    publisher = fleet.start_publisher(version("v2", is_large=True), "--large", "--stat", gate=gate)
    check("such as app/z-last" in fleet.finish(publisher, 10), "the key is not named")
    gate.close()
    same([fleet.value(key) for key in ("app/z-last", "app/d2/998", fleet.marker_key)], [b"edit", b"v2\n", None])


def test_a_rejected_large_write_removes_its_markers_only_if_the_prefix_is_complete(sandbox: Sandbox) -> None:
    def publish_until_rejected(name: str, key: str, is_complete: bool, *flags: str) -> None:
        before, validator.status = fleet.value(fleet.marker_key), 200
        gate = Gate(fleet.endpoint, lambda: fleet.value(fleet.marker_key) != before)
        files = version(name, *("d1/" + name + letter for letter in "abcd"))
        process = fleet.start_publisher(files, "--large", "--stat", *flags, gate=gate)
        check(gate.wait_held(process), "publish has exited")
        validator.status = 422
        set_validator(fleet.node, url=validator.url, prefix=key, timeout_ms=3000)
        gate.open()
        same(" incomplete" not in fleet.finish(process, 1), is_complete)
        gate.close()
        same([fleet.value(key) is None for key in ("app/d1//incomplete", fleet.marker_key)], [is_complete] * 2)
    fleet, validator = start_fleet(sandbox, ["edge.canary"]), StatusValidator()
    configure(fleet.endpoint, {"limits.changes": 4})
    publish_until_rejected("v2", "app/0-first", True)
    same(fleet.value("app/0-first"), b"v1\n")
    publish_until_rejected("v3", "app/z-last", False)
    publish_until_rejected("v4", "app/0-first", False)  # the part of v3 is still there
    validator.status = 200
    fleet.publish(version("v1"), "--large", "--stat", "--wait-for", "edge.*")
    publish_until_rejected("v5", "app/0-first", False, *staged(1))  # the plan says that v5 is promoted


def test_a_large_write_stops_when_another_writer_takes_one_of_its_markers(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, [])
    for name, key in ("v2", "app/d2//incomplete"), ("v3", fleet.marker_key):
        files = version(name, is_large=True)
        gate, process = hold_behind_marker(fleet, fleet.publish_words(files), files["0-first"])
        fleet.run("put", key, json.dumps(fleet.document(key) | {"tree": "other"}))
        gate.open()
        fleet.finish(process, 10)
        gate.close()
        same((fleet.value("app/z-last"), fleet.document(key).get("tree")), (b"v1\n", "other"))


def test_a_claim_holds_no_machine_back(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    fleet.run("put", fleet.marker_key, "{}")
    fleet.run("put", "app/note", "edit")
    wait_for("the edit", lambda: "note" in fleet.machines[0].files())
    fleet.machines[0].check_reloads("v1", "v1")


def test_a_claim_does_not_end_a_trial(sandbox: Sandbox) -> None:
    fleet = start_fleet(sandbox, ["edge.canary"])
    fleet.publish(version("v2"), "--large", "--no-promote", *staged(1))
    fleet.run("put", fleet.marker_key, "{}")
    runs = len(fleet.machines[0].noted("healthy"))
    wait_for("more health runs", lambda: len(fleet.machines[0].noted("healthy")) > runs + 2)
    fleet.release("promote", "--wait-for", "edge.*")
    fleet.machines[0].check_reloads("v1", "v2")


def test_a_validated_key_turns_into_parts_only_with_a_flag(sandbox: Sandbox) -> None:
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", {"a.json": "{}", "free": LARGE})
    publish(shell, source, "app/", "--large", "--tag", "t")
    check("warning: app/free" in shell.err, shell.err)
    write_files(source, {"a.json": LARGE})
    for selector in {"tag": "t"}, {"prefix": "app/a"}:
        set_validator(shell.node, url=StatusValidator().url, timeout_ms=3000, **selector)
        before = head(shell)
        for flags in [], ["--stages", "100%"]:
            shell.fails(1, "--allow-unvalidated", "publish", source, "app/", "--large", *flags)
        same(head(shell), before)
    split = publish(shell, source, "app/", "--large", "--allow-unvalidated")
    check("warning: app/a.json" in shell.err and "free" not in shell.err, shell.err)
    publish(shell, write_files(source, {"a.json": "{}"}), "app/", "--large")
    shell.fails(1, "--allow-unvalidated", "rollback", "app/", "--to", split, "--yes")
    shell.run("rollback", "app/", "--to", split, "--yes", "--allow-unvalidated")


def test_a_rollback_through_the_gateway_does_not_turn_a_validated_key_into_parts(sandbox: Sandbox) -> None:
    node, gateway = node_and_gateway(sandbox)
    fleet = Fleet(sandbox, node)
    split = int(fleet.publish({"0-first": b"v1", "a.json": LARGE}, "--large", "--stat").stdout.split()[-1])
    fleet.publish({"0-first": b"v2", "a.json": b"{}"}, "--large", "--stat")
    set_validator(node, url=StatusValidator().url, timeout_ms=3000, prefix="app/a")
    path = "/rollback?prefix=app/&to=%d" % split
    path += "&base=%(base)d&history=%(history)s" % call(gateway, "GET", path)
    check("covers app/a.json" in str(call(gateway, "POST", path, status=409)), "the key is not named")
    same(fleet.value("app/a.json"), b"{}")
    call(gateway, "POST", path + "&allow-unvalidated=true")
    same(fleet.value("app/a.json"), None)


def test_a_publisher_that_cannot_list_validators_finds_the_one_of_its_key(sandbox: Sandbox) -> None:
    node, validator = Node(sandbox), StatusValidator()
    cli("authority", "sign", node.authority.dir, "client", "ci", "--read-keys", "app/", "--write-keys", "app/")
    node.run("operator", "validator", "set", "json", "--url", validator.url, "--prefix", "app/a",
             "--check-timeout", "3000")
    validator.status = 422
    node.run("ci", "validator", "list", code=1)
    source = str(write_files(sandbox.dir + "/source", {"free": LARGE}))
    node.run("ci", "publish", source, "app/", "--large")
    write_files(Path(source), {"a.json": LARGE})
    node.run("ci", "publish", source, "app/", "--large", "--dry-run", code=1)
    node.run("ci", "publish", source, "app/", "--large", "--dry-run", "--allow-unvalidated")


def test_a_file_that_returns_is_private_although_the_prefix_has_a_long_past(sandbox: Sandbox) -> None:
    shell, files = Shell(sandbox), dict.fromkeys("abcdefghijkl", "new")
    for part in range(6):
        shell.write(*({"key": "app/%d.%d" % (part, number), "delete": True} for number in range(1000)))
    shell.put("app/l", "secret", "--mark-private")
    shell.run("delete", "app/l")
    gate = Gate(shell.node.places()["api"], lambda: False)
    cli("publish", str(write_files(sandbox.dir + "/source", files)), "app/", "-e", gate.endpoint)
    same([key for key, row in shell.state().items() if "headers" in row], ["app/l"])
    check(gate.reply_bytes < 50000, "it has read %d bytes for 12 files" % gate.reply_bytes)


def test_marks_are_found_among_many_new_files(sandbox: Sandbox) -> None:
    """The marked files come before, between and after the two pages of the list of the past."""
    shell, marked = Shell(sandbox), ["app/%03d" % (first + kind) for first in (0, 300, 600) for kind in range(3)]
    for part in range(5):
        shell.write(*({"key": "app/%d.%d" % (part, number), "delete": True} for number in range(1000)))
    for key, (suffix, deletions) in zip(marked, [("", 1), ("", 3), ("//index", 1)] * 3):
        shell.put(key + suffix, "secret", "--mark-private")
        for _ in range(deletions):
            shell.write({"key": key + suffix, "delete": True})
    publish(shell, write_files(sandbox.dir + "/source", {"%03d" % number: "" for number in range(610)}), "app/")
    same(sorted(key for key, row in shell.state().items() if "headers" in row), marked)


def test_a_long_diff_becomes_one_line_for_each_key(sandbox: Sandbox) -> None:
    shell, source = Shell(sandbox), write_files(sandbox.dir + "/source", dict.fromkeys("abc", "a line\n" * 60000))
    publish(shell, source, "app/")
    for words in (["publish", source, "new/", "--dry-run"], ["diff", "app/", "--from", 0],
                  ["rollback", "app/", "--to", 0, "--dry-run"]):
        same(len(shell.run(*words).splitlines()), 4)
        check("--full-diff" in shell.err, shell.err)
        same(shell.run(*words, "--full-diff").count("a line"), 180000)
        check(all("diff" in row for row in shell.rows(*words)), "JSON is not complete")
