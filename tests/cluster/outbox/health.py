"""A healthy relay is watched, but is no machine."""
import json

from kit.changes import keyed, write
from kit.commands import cli, command, endpoints_of, execute
from kit.credentials import start_keyed_nodes
from kit.gateway import Gateway
from kit.harness import check, long_only, tool, wait_for
from kit.nodes import leader_and_others, one_node, wait_level
from kit.outbox import RELAY, ROW, Postgres, Relay, relay_findings, wait_finding
from kit.releases import older_programs


def wait_reported(node, name="outbox.shop"):
    wait_for("the report", lambda: name in command(node, "consumer", "list"), every=0.1)


def test_only_a_dead_relay_is_named_and_none_counts_as_a_machine(sandbox, monkeypatch):
    node, others = leader_and_others(sandbox, 3)
    wait_level(node, 9)
    write(node, keyed("web/a"))
    with Postgres() as shop:
        shop.create("alive", "UTF8")
        Relay(sandbox, shop, [node], "alive", 1000, shop.place("alive"))
        wait_reported(node, "outbox.alive")
        relay = Relay(sandbox, shop, [node])
        wait_reported(node)
        relay.kill()
        for programs in older_programs(), tool.BIN:
            monkeypatch.setattr(tool, "BIN", programs)
            argv = programs + "/changeagent", "-e", endpoints_of([node])
            check(json.loads(execute(*argv, "machines", "-o", "json").stdout)["machines"] == [], "it is a machine")
            rollout = execute(*argv, "rollout", "1", "--consumers", "*", "--expect", "1")
            check(rollout.returncode not in (0, 2) and "outbox" not in rollout.stdout, rollout)
            gateway = Gateway(sandbox, [node, *others])
            metrics = gateway.ask("GET", "/metrics")[2].decode()
            check("changeagent_relays_failed 0\n" in metrics and 'group="outbox"' not in metrics, metrics)
        others[0].kill()
        wait_for("the metric", lambda: b"relays_down 1\n" in gateway.ask("GET", "/metrics")[2], every=1, seconds=90)
        wait_finding(node, "is down", "warn")
        command(node, "consumer", "remove", "outbox.shop")
        check(not relay_findings(node), relay_findings(node))


def test_a_restarted_relay_finds_its_report_after_the_database_has_moved(sandbox):
    node = wait_level(one_node(sandbox), 9)
    with Postgres() as first, Postgres(is_copy=False) as second:
        relay = Relay(sandbox, first, [node])
        identity = first.wait_rows("the identity", "SELECT identity FROM changeagent.relay")
        relay.kill()
        second.sql("UPDATE changeagent.relay SET identity = '%s'" % identity)
        Relay(sandbox, second, [node])
        second.wait_rows("the report", "SELECT identity FROM changeagent.relay", lambda found: found != identity)
        check(command(node, "consumer", "list").count("outbox.shop") == 1, "the old report is left")


def test_a_relay_that_may_only_report_failures_withdraws_them(sandbox):
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    cli("authority", "sign", authority.dir, "client", "outbox", "--read-keys", ".outbox/", "--write-keys", "a/")
    with Postgres() as shop:
        shop.sql(ROW % "denied")
        relay = Relay(sandbox, shop, [], argv=[RELAY, "--endpoints", node.keyed.api, "--credentials",
                                               authority.file("outbox")])
        wait_finding(node, "stuck")
        shop.sql("DELETE FROM changeagent.outbox")
        wait_finding(node, None)
        relay.wait_for("relay_is_not_watched")


@long_only
def test_rows_that_wait_are_reported(sandbox):
    node = wait_level(one_node(sandbox), 9)
    command(node, "rule", "set", "--prefix", "k", "--changes-per-second", "500")
    with Postgres() as shop:
        shop.sql("INSERT INTO changeagent.outbox (key) SELECT 'k' FROM generate_series(1, 60000)")
        Relay(sandbox, shop, [node])
        wait_for("the finding", lambda: "rows have waited" in str(relay_findings(node)), every=1, seconds=60)


def test_the_gateway_counts_relays_as_consumers_only_on_request(sandbox):
    node = wait_level(one_node(sandbox), 9)
    with Postgres() as shop:
        Relay(sandbox, shop, [node])
        wait_reported(node)
        gateway = Gateway(sandbox, [node])
        found = gateway.json("GET", "/consumers")
        check((found["result"], found["total"], found["consumers"]) == ("no_consumers", 0, []), found)
        found = gateway.json("GET", "/consumers?relays=1")
        check([row["relay"] for row in found["consumers"]] == [True], found)
