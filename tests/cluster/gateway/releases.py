"""The gateway shows and aborts releases, and it and `doctor` report those that have lost their publisher."""
import json
import os
import re

from kit.changes import write
from kit.clocks import set_clock, start_with_clock
from kit.commands import CHANGEAGENT, endpoints_of, execute, run_cli
from kit.consumers import report
from kit.files import write_files
from kit.gateway import Gateway, call, new_token, node_and_gateway, open_release, put_keys, token_flags
from kit.harness import PATIENCE_S, check, wait_for, wait_leader
from kit.nodes import wait_level
from kit.retention import trim_with_noise


def lost_publishers(gateway):
    text = gateway.ask("GET", "/metrics")[2].decode()
    found = re.findall(r'^changeagent_publisher_lost{prefix="(.*)",kind="(\w+)"} (\d)', text, re.M)
    return {(prefix, kind): value == "1" for prefix, kind, value in found}


def problems(node):
    rows = map(json.loads, run_cli([node], "doctor", "-o", "ndjson")[1].splitlines())
    return {row["subject"]: row["level"] for row in rows
            if row["level"] != "ok" and row["subject"].endswith(("/", "consumers"))}


def run(node, *words, code=0):
    return execute(CHANGEAGENT, *words, "--endpoints", endpoints_of([node]), code=code).stdout


def failed_releases(gateway):
    return [(row["prefix"], row["message"]) for row in call(gateway, "GET", "/overview").get("failedReleases", [])]


def test_lost_publishers_are_reported_until_their_work_has_ended(sandbox):
    node, = sandbox.cluster(1, start=False).nodes
    start_with_clock(node, 0)
    gateway = Gateway(sandbox, [wait_level(wait_leader([node]))])
    publisher, release = open_release(sandbox, node, gateway, "web/", {str(name): bytes(600000) for name in range(3)})
    publisher.kill()
    marker = {"base": 1, "tree": "x"}
    head = put_keys(gateway, {".release/apps/geo//large": "", "apps/geo//incomplete": marker,
                              "zone//incomplete": marker,
                              ".release/finished//large": "", ".release/other//plan": "not a plan"})
    report(node, "edge", prefix="zone/", position=head)
    report(node, "edge.release", prefix=".release/web//plan", position=1, failure="unhealthy", failed_at=head)
    publishes = [("web/", "release"), ("apps/geo/", "large"), ("zone/", "large")]
    wait_for("three publishes", lambda: lost_publishers(gateway) == dict.fromkeys(publishes, False))
    check(problems(node) == {}, "too early: %r" % problems(node))
    check(b'changeagent_consumers{group="edge"} 1\n' in gateway.ask("GET", "/metrics")[2], "a machine counts twice")

    set_clock(node, 900)
    put_keys(gateway, {"unrelated": 1})
    gateway = Gateway(sandbox, [node], name="later")  # the first one would notice the jump only after a minute
    wait_for("three lost publishers", lambda: lost_publishers(gateway) == dict.fromkeys(publishes, True))
    check(problems(node) == {"web/": "warn", "apps/geo/": "bad", "zone/": "bad"}, "%r" % problems(node))
    check(call(gateway, "GET", "/release?prefix=web/")["publisherLost"], "the view of the release")
    wait_for("the overview",
             lambda: [row["publisherLost"] for row in call(gateway, "GET", "/overview")["unfinished"]] == [True] * 3)

    call(gateway, "POST", "/release/abort?prefix=web/&release=" + release)
    put_keys(gateway, {"apps/geo//incomplete": None, "zone//incomplete": None})
    wait_for("no publishes", lambda: lost_publishers(gateway) == {})
    check(problems(node) == {}, "afterwards: %r" % problems(node))


def test_gateway_shows_and_aborts_a_release_within_the_permissions_of_a_token(sandbox):
    reads = ("--read-keys", "web/", "--read-keys", ".release/web/")
    (owner, reader, files, plans), lines = zip(
        new_token("owner", *reads, "--write-keys", ".release/web/"),
        new_token("reader", *reads, "--write-keys", "web/"),
        new_token("files", *reads[:2]), new_token("plans", *reads[2:], "--write-keys", ".release/web/"))
    node, gateway = node_and_gateway(sandbox)
    guarded = Gateway(sandbox, [node], *token_flags(sandbox, *lines), name="guarded")
    check(call(guarded, "GET", "/release?prefix=web/", None, reader)["state"] == "none", "there is no release yet")
    call(gateway, "GET", "/release?prefix=web", status=400)
    put_keys(gateway, {"web/gone": 1})
    gateway.write({"key": "web/secret", "data_text": "hunter1\n", "headers": {"changeagent-private": "true"}})
    tree = {"new": b"one\n", "secret": b"hunter2\n"}
    publisher, release = open_release(sandbox, node, gateway, "web/", tree, "--delete")
    diff, abort = ("/release/%s?prefix=web/&release=%s" % (route, release) for route in ("diff", "abort"))

    first = call(guarded, "GET", diff + "&limit=2", None, reader)
    rest = call(guarded, "GET", diff + "&offset=%d" % first["next"], None, reader)
    found = {row["key"]: row for row in first["differences"] + rest["differences"]}
    check([(len(page["differences"]), page["atEnd"]) for page in (first, rest)] == [(2, False), (1, True)], "pages")
    check("to" not in found["web/gone"] and "+one" in found["web/new"]["diff"], "%r" % found)
    check(found["web/secret"]["private"] and "hunter" not in repr(found), "%r" % found)
    revealed, = call(guarded, "GET", diff + "&key=web/secret&reveal=1", None, reader)["differences"]
    check("+hunter2" in revealed["diff"], "%r" % revealed)

    for token in (files, plans):
        for path in ("/release?prefix=web/", "/releases?prefix=web/", "/release?prefix=web/&release=" + release, diff):
            call(guarded, "GET", path, None, token, 403)
    call(guarded, "POST", abort, None, reader, 403)
    call(guarded, "POST", "/release/abort?prefix=web/&release=" + "0" * 16, None, owner, 409)
    check(call(gateway, "GET", "/release?prefix=web/")["state"] == "calling", "a rejected request has aborted it")
    for _ in range(2):
        call(guarded, "POST", abort, None, owner)
    check(publisher.wait(PATIENCE_S) == 1, "the exit code of the publisher")
    check("token owner" in call(gateway, "GET", "/release?prefix=web/")["reason"], "the reason")
    check(not call(gateway, "GET", "/keys?prefix=.release/web//body/&linearizable=1")["changes"], "the body remains")
    after = call(guarded, "GET", diff, None, reader)
    check(after["differences"] == list(found.values()) and after["total"] == 3, "after the end: %r" % after)
    call(guarded, "GET", "/release/diff?prefix=web/&release=" + "0" * 16, None, reader, 409)
    call(guarded, "GET", "/release?prefix=web/&release=" + "0" * 16, None, reader, 404)


def test_a_release_that_waits_for_an_approval_is_not_abandoned(sandbox):
    node, = sandbox.cluster(1, start=False).nodes
    start_with_clock(node, 0)
    gateway = Gateway(sandbox, [wait_level(wait_leader([node]))])
    put_keys(gateway, {"web/a": 1})
    sandbox.run([CHANGEAGENT, "sync", "web/", "live", "--consumer", "edge.1", "--health", "true", "--health-interval",
                 "1s", "--endpoints", endpoints_of([node])], cwd=sandbox.dir, stderr=os.path.join(sandbox.dir, "sync"))
    for prefix in ("web/", "unused/"):
        run(node, "release", "policy", prefix, "--stages", "1,approve,100%", "--bake", "0s")
    run(node, "publish", write_files(os.path.join(sandbox.dir, "source"), {"a": b"2"}), "web/", "--message", "two")
    set_clock(node, 900)
    put_keys(gateway, {"unrelated": 1})
    gateway = Gateway(sandbox, [node], name="later")
    rows = wait_for("the overview", lambda: call(gateway, "GET", "/overview").get("unfinished"))
    check([(row["message"], row["awaitsApproval"], row["passed"], row["publisherLost"], row["idleS"] > 800)
           for row in rows] == [("two", True, False, False, True)], rows)
    check(lost_publishers(gateway) == {("web/", "release"): False}, lost_publishers(gateway))
    check("release_abandoned" not in run_cli([node], "doctor", "-o", "ndjson")[1], "doctor")


def test_gateway_shows_machines_that_are_unaffected_have_left_or_are_back(sandbox):
    node, gateway = node_and_gateway(sandbox)
    wait_level(node)
    put_keys(gateway, {"web/a": 1})
    flags = {"stays": [], "leaves": ["--expire", "10m"], "other": ["--render", 'echo same >"$CHANGEAGENT_DIR/conf"']}
    syncs = {name: sandbox.run([CHANGEAGENT, "sync", "web/", name, "--consumer", name, "--health", "true", *more,
                                "--health-interval", "1s", "--endpoints", endpoints_of([node])],
                               cwd=sandbox.dir, stderr=os.path.join(sandbox.dir, name + ".log"))
             for name, more in flags.items()}
    run(node, "publish", write_files(os.path.join(sandbox.dir, "source"), {"a": b"2"}), "web/",
        "--stages", "100%,approve", "--bake", "0s", "--expect", "3")

    def wait_machines(field, **wanted):
        wait_for("%r" % wanted, lambda: wanted == {
            row["name"]: row.get(field) for row in call(gateway, "GET", "/release?prefix=web/")["machines"]
            if row["name"] in wanted})
    wait_machines("state", stays="passed", leaves="passed", other="unaffected")
    syncs["leaves"].terminate()
    wait_machines("state", leaves="left")
    run(node, "release", "abort", "web/")
    wait_machines("revert", stays="back", other=None)


def test_gateway_lists_failed_releases_until_they_are_superseded(sandbox):
    node, gateway = node_and_gateway(sandbox)
    source = write_files(os.path.join(sandbox.dir, "source"), {"a": b"new\n"})
    put_keys(gateway, {"web/a": 1, "db/a": 1})
    for prefix, message in ("web/", "first"), ("db/", "second"), ("web/", "third"):
        run(node, "publish", source, prefix, "--stages", "1", "--wait", "1s", "--message", message, code=3)
    both = [("web/", "third"), ("db/", "second")]
    wait_for("two failures", lambda: failed_releases(gateway) == both)
    page = call(gateway, "GET", "/releases?prefix=web/&limit=1")
    rest = call(gateway, "GET", "/releases?prefix=web/&before=%d" % page["next"])
    new, old = page["releases"] + rest["releases"]
    check((new["message"], old["message"], rest["atEnd"], rest["trimmed"]) == ("third", "first", True, False), rest)
    check(call(gateway, "GET", "/release?prefix=web/&release=" + old["id"]) == old and "too few" in old["reason"], old)

    put_keys(gateway, {"db/a": None})
    wait_for("one failure", lambda: failed_releases(gateway) == both[:1])
    trim_with_noise(node, write(node, {"data": "later"}))
    page = call(gateway, "GET", "/releases?prefix=web/")
    check([row["id"] for row in page["releases"]] == [new["id"]] and page["trimmed"], page)
    call(gateway, "GET", "/release/diff?prefix=web/&release=" + new["id"], status=409)
    gateway = Gateway(sandbox, [node], name="later")
    wait_for("the failure after the trim", lambda: failed_releases(gateway) == both[:1])

    publisher, release = open_release(sandbox, node, gateway, "web/", {"a": b"newer"})
    wait_for("no failure", lambda: failed_releases(gateway) == [])
    call(gateway, "POST", "/release/abort?prefix=web/&release=" + release)
    wait_for("no open release", lambda: call(gateway, "GET", "/overview")["unfinished"] == [])
    check(failed_releases(gateway) == [], "an abort on request is no failure")


def test_gateway_rollback_never_ends_inside_a_large_publish(sandbox):
    _, gateway = node_and_gateway(sandbox)
    base = put_keys(gateway, {"web/sub/a": 1, "web/sub/b": 1})
    middle = put_keys(gateway, {"web/sub//incomplete": {"base": base, "tree": "x"}, "web/sub/a": 2})
    history = call(gateway, "GET", "/diff?from=0")["history"]
    call(gateway, "GET", "/rollback?prefix=web/sub/&to=%d" % base, status=409)
    call(gateway, "POST", "/rollback?prefix=web/sub/&to=%d&base=%d&history=%s" % (base, middle, history), status=409)
    put_keys(gateway, {"web/sub//incomplete": None, "web/sub/b": 2})
    preview = call(gateway, "GET", "/rollback?prefix=web/sub/&to=%d" % middle)
    check((preview["to"], preview["count"]) == (base, 2), "%r" % preview)
    call(gateway, "GET", "/rollback?prefix=web/&to=%d" % middle, status=409)


def test_gateway_rollback_aborts_an_open_release_if_the_token_may(sandbox):
    files = ("--read-keys", "web/", "--write-keys", "web/")
    (owner, editor), lines = zip(new_token("owner", *files, "--write-keys", ".release/web/"),
                                 new_token("editor", *files))
    node, gateway = node_and_gateway(sandbox)
    guarded = Gateway(sandbox, [node], *token_flags(sandbox, *lines), name="guarded")
    points = [put_keys(gateway, {"web/a": value}) for value in range(3)]
    publisher, _ = open_release(sandbox, node, gateway, "web/", {"a": b"new"})
    publisher.kill()  # it would abort the release itself when the prefix changes
    publisher.wait(PATIENCE_S)
    for token, point, state in (editor, points[0], "calling"), (owner, points[1], "aborted"):
        path = "/rollback?prefix=web/&to=%d" % point
        preview = call(guarded, "GET", path, None, token)
        call(guarded, "POST", "%s&base=%d&history=%s" % (path, preview["base"], preview["history"]), None, token)
        release = call(gateway, "GET", "/release?prefix=web/")
        check(release["state"] == state, "%r" % release)
    check("rollback" in release["reason"], "%r" % release)
