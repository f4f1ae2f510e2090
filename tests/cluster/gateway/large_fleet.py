"""The commands and the gateway with more names and prefixes than a cluster of feature level 9 has."""
import json
import os
import pty

from kit.changes import write
from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.consumers import report, report_many
from kit.gateway import call, node_and_gateway
from kit.harness import Sandbox, check, wait_for
from kit.metrics import scrape_until
from kit.nodes import one_node, wait_level


def run(node, *words: object, code: int = 0) -> str:
    return execute(CHANGEAGENT, *map(str, words), "--endpoints", endpoints_of([node]), code=code).stdout


def run_on_terminal(sandbox: Sandbox, node, *words: str) -> list[str]:
    master, slave = pty.openpty()
    sandbox.run([CHANGEAGENT, *words, "--endpoints", endpoints_of([node])], stdout=slave)
    os.close(slave)
    lines: list[str] = []
    with open(master) as terminal:
        while not lines or " machines: " not in lines[-1]:
            lines.append(terminal.readline())
    return lines


def test_rollout_is_exact_for_machines_with_prefixes_of_their_own(sandbox: Sandbox) -> None:
    node = one_node(sandbox)
    own = write(node, *({"key": "certs/%s.cred" % host, "data": "1"} for host in ("same", "new", "gone", "later")),
                *({"key": "certs/wide.%02d" % number, "data": "1"} for number in range(40)))
    for host in ("same", "new", "gone", "later", "wide", "empty"):
        report(node, host, prefix="certs/%s." % host, position=own)

    def check_behind(change: int, expected: str) -> None:
        rows = json.loads(run(node, "rollout", change, "certs/", "-o", "json", code=4 if expected else 0))["consumers"]
        behind = [row["name"] for row in rows if row["state"] != "has"]
        check(len(rows) == 6 and behind == expected.split(), "at %d: %r" % (change, behind))
    quiet = write(node, *({"key": "other/%d" % number, "data": "x"} for number in range(300)))
    check_behind(quiet, "")
    changed = write(node, {"key": "certs/new.cred", "data": "2"}, {"key": "certs/gone.cred", "delete": True},
                    {"key": "certs/wide.39", "data": "2"})
    last = write(node, {"key": "certs/later.cred", "data": "2"}, {"key": "certs/new.cred", "data": "3"})
    check_behind(changed, "gone new wide")
    check_behind(last, "gone later new wide")
    check_behind(quiet, "")


def test_views_of_a_large_fleet_are_bounded_and_say_so(sandbox: Sandbox) -> None:
    node, gateway = node_and_gateway(sandbox)
    wait_level(node)
    count, (oldest, older, first) = 10001, [write(node, {"key": "web/a", "data": "1"}) for _ in range(3)]
    report_many(node, ["edge.%d" % number for number in range(2, count)], prefix="web/", position=first)
    report(node, "edge.0", prefix="web/", position=oldest)
    report(node, "edge.1", prefix="web/", position=older)

    listed = call(gateway, "GET", "/rollouts")
    check(listed["complete"] and [put["has"] for put in listed["puts"]] == [count - 2, count - 1, count], listed)
    second = write(node, {"key": "web/a", "data": "2"})
    kept = call(gateway, "GET", "/rollouts")
    check("ageMs" in kept and (kept["puts"][0]["lastId"] == second or not kept["complete"]), kept)
    check(call(gateway, "GET", "/rollout?change=%d" % second)["behind"] == count, "the route of one rollout")

    wait_for("the warning about retention", lambda: any(
        finding["kind"] == "reports_unlimited" for finding in call(gateway, "GET", "/overview")["findings"]))
    scrape_until(gateway, "the setting", lambda found: found.all("retention_min_age_seconds") == [0])
    lines = run_on_terminal(sandbox, node, "machines")
    check(len(lines) == 1003 and lines[-2].startswith("and 9001 more"), lines[-3:])
    check(len(run(node, "machines").splitlines()) == count + 2, "the rows in a pipe")
    check(len(run(node, "consumer", "set", "billing", "--position", 1).splitlines()) == 2, "the rows after a change")
