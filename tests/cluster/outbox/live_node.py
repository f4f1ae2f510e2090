"""changeagentd --postgres, and the log as a cache of tables: what a page sees after a restore."""
import os
import shutil

import pytest
from kit.changes import changes_of, keyed, write
from kit.commands import CHANGEAGENTD, execute
from kit.credentials import start_keyed_nodes
from kit.files import write_file
from kit.harness import check, must_stay, tool, wait_for
from kit.live import LiveNode, Page, prices_of
from kit.nodes import wait_level
from kit.outbox import ROW, Relay, Session, Standby, wait_finding
from kit.outbox_upgrades import stored_schema
from kit.tables import PRICE, PUBLISH, Shop, check_prices, replay
from kit.validators import Validator, set_validator

LATER = """UPDATE price SET eur = 99 WHERE id = 1; DELETE FROM price WHERE id = 3;
    INSERT INTO price VALUES (99, 't1', 1);"""
RECEIPT = "SELECT changeagent.receipt('price', 't1');"


@pytest.fixture
def shop():
    with Shop() as server:
        yield server


@pytest.fixture
def live(sandbox, shop):
    shop.own(PRICE % 10 + PUBLISH)
    node = LiveNode(sandbox, shop.relay_place())
    shop.wait_proof()
    with Page(node, "t1") as page:
        page.wait_live(prices_of(shop))
        yield node, page


def test_one_command_installs_the_schema_and_serves_only_tokens(sandbox, shop):
    shop.sql("DROP SCHEMA changeagent CASCADE")
    place = shop.place() + " user=owner password=hunter2"
    node = LiveNode(sandbox, None, env={"CHANGEAGENT_POSTGRES": place})
    with Page(node, "t1") as page:
        page.wait_refused("no table is loaded yet")
        shop.wait_rows("the schema", "SELECT to_regproc('changeagent.publish')")
        shop.own(PRICE % 4 + PUBLISH)
        page.wait_live(prices_of(shop))
        for name in "outbox", "gateway":
            tool.send_signal(node.children()[name], 9)
        shop.own(LATER)
        page.wait_live(prices_of(shop))
    check("hunter2" not in node.said() and node.secret not in node.said(), "a secret is in the log")
    check("tcp://127.0.0.1:7600" not in node.said() and "604800" in node.cli("cluster", "config", "show").stdout, "")
    shop.own("COMMENT ON TABLE changeagent.relay IS 'changeagent 10.0.0'")
    node.restore(None)
    wait_for("the refill", lambda: len(replay(changes_of(node))) == 4)
    check(node.said().count("schema_installed") == 1, "the schema was installed again")


@pytest.mark.parametrize("role", ["owner", "changeagent-outbox"])
def test_an_older_schema_is_upgraded_by_a_role_that_may(sandbox, role):
    with Shop(schema=stored_schema("1.5.0")) as shop:
        node = LiveNode(sandbox, shop.place() + " user=" + role)
        shop.sql(ROW % "1")
        shop.wait_empty()
        check(("schema_installed" in node.said()) == (role == "owner"), node.said()[-1500:])


def test_wrong_flags_and_missing_programs_are_named(sandbox):
    def refusal(*flags, program=CHANGEAGENTD):
        return execute(program, "--data", sandbox.dir + "/data", *flags, code=100).stderr
    tokens = "--tokens", sandbox.dir + "/tokens"
    check("--tokens" in refusal("--postgres", "shop") and "--postgres" in refusal(*tokens), "")
    said = refusal("--postgres", "postgres://app:hunter2@db/shop", *tokens)
    check("CHANGEAGENT_POSTGRES" in said and "hunter2" not in said, said)
    for password in "hunter2/x", "x@hunter2":
        check("hunter2" not in refusal("--postgres", "postgres://app:%s@db/shop" % password, *tokens), password)
    os.mkdir(sandbox.dir + "/bin")
    for name in "changeagentd", "changeagent-storage":
        shutil.copy(os.path.join(tool.BIN, name), sandbox.dir + "/bin")
    said = refusal("--postgres", "shop", *tokens, program=sandbox.dir + "/bin/changeagentd")
    check("changeagent-outbox; install the package" in said, said)


@pytest.mark.parametrize("loss", ["restore", "deletion"])
def test_the_first_live_state_after_a_loss_is_right(shop, live, loss):
    node, page = live
    saved = node.save() if loss == "restore" else None
    shop.own(LATER)
    page.wait_live(rows := prices_of(shop))
    page.on_live = lambda shown: check(shown == rows, shown)
    node.restore(saved)
    with Page(node, "t1", page.on_live) as other:
        other.wait_live(rows)
    page.wait_live(rows)
    shop.wait_proof()
    wait_for("a green doctor", lambda: not node.findings(), every=0.2)
    check(shop.sql("SELECT lost FROM changeagent.relay") == "", "a loss is reported")


def test_a_lost_event_is_still_reported(shop, live):
    node, page = live
    saved = node.save()
    shop.own(ROW % "1" + LATER)
    page.wait_live(prices_of(shop))
    shop.wait_empty()
    node.restore(saved)
    wait_finding(node, "may be lost")


def test_a_lossless_restore_needs_no_comparison(shop, live, sandbox):
    node, page = live
    saved, migration = node.save(), Session(sandbox, shop.place())
    migration.sql("BEGIN; LOCK price")
    node.restore(saved)
    with Page(node, "t1") as other:
        other.wait_live(page.shown)


def test_after_a_restart_of_the_database_one_named_command_ends_the_wait(shop, live):
    node, page = live
    saved = node.save()
    shop.own(LATER)
    shop.control("pg_ctl", "stop", "-m", "fast")
    shop.start()
    shop.wait_proof()
    node.restore(saved)
    page.wait_refused("--repair --delete 1")
    check("--repair --delete 1" in str(node.findings()), node.findings())
    with Page(node, "t1") as other:
        other.wait_refused("--repair")
    shop.run([node], "--repair", "--delete", "1")
    page.wait_live(prices_of(shop))
    wait_for("a green doctor", lambda: not node.findings(), every=0.2)


def test_a_broken_table_holds_only_its_own_pages_until_its_key_is_deleted(shop, live):
    node, page = live
    shop.own("CREATE TABLE note (id int PRIMARY KEY, tenant text DEFAULT 'shared'); INSERT INTO note VALUES (1);"
             "SELECT changeagent.publish('note', 'other/{tenant}/note/{id}')")
    shop.wait_proof()
    saved = node.save()
    shop.own(LATER + "ALTER TABLE note RENAME tenant TO other")
    shop.wait_empty()
    node.restore(saved)
    page.wait_live(prices_of(shop))
    wait_for("the advice", lambda: "it is broken" in str(node.findings()), every=0.2)
    check("delete the key .outbox/other/*/note/*" in str(node.findings()), node.findings())
    check(node.cli("delete", ".outbox/other/*/note/*").returncode == 0, "")
    wait_for("the new key", lambda: node.cli("get", ".outbox/other/*/note/*").returncode == 0, every=0.2)
    check("pages wait" not in str(node.findings()), node.findings())


def test_a_row_that_cannot_be_published_withholds_no_proof(sandbox, shop):
    shop.own(PRICE % 4 + "UPDATE price SET cost = repeat('x', 1100000) WHERE id = 2;" + PUBLISH.replace("eur", "cost"))
    node = LiveNode(sandbox, shop.relay_place())
    shop.wait_proof()
    saved = node.save()
    shop.own("DELETE FROM price WHERE id = 3")
    shop.wait_empty()
    node.restore(saved)
    with Page(node, "t1") as page:
        page.wait("a state", lambda: page.shown is not None)
        check(list(page.shown) == ["shop/t1/price/1"], page.shown)


def test_a_page_is_stale_while_the_relay_is_stuck(shop, live):
    node, _ = live
    set_validator(node, url=Validator().url, prefix="shop/")
    shop.own("UPDATE price SET eur = 0 WHERE id = 1")
    wait_finding(node, "stuck")

    def is_stale():
        with Page(node, "t1") as page:
            page.wait("a state", lambda: page.shown is not None)
            return page.is_stale
    wait_for("a stale page", is_stale, every=0.5)


def test_after_a_restart_a_page_is_stale_until_a_relay_has_the_database(shop, live):
    node, page = live
    wait_for("the relay's report", lambda: "outbox." in node.cli("consumer", "list", "-o", "json").stdout)
    node.kill()
    page.wait("the end of the stream", lambda: page.is_stale)
    shop.sql('ALTER ROLE "changeagent-outbox" NOLOGIN; UPDATE price SET eur = 77 WHERE id = 1')
    page.shown = None
    node.start()
    page.wait("a state", lambda: page.shown is not None)
    check(page.is_stale, "the page is live")
    shop.sql('ALTER ROLE "changeagent-outbox" LOGIN')
    page.wait_live(prices_of(shop))


def test_a_receipt_follows_its_writes_and_needs_only_its_grant(sandbox, shop, live):
    node, page = live
    shop.sql("GRANT USAGE ON SCHEMA changeagent TO app; GRANT ALL ON price TO app")
    check("permission denied" in shop.try_sql("SET ROLE app;" + RECEIPT).stderr, "anyone gets a receipt")
    shop.own("GRANT EXECUTE ON FUNCTION changeagent.receipt TO app")
    for _ in range(2):  # the second update changes nothing
        receipt = shop.sql("SET ROLE app; BEGIN; UPDATE price SET eur = 50 WHERE id = 1;" + RECEIPT + "COMMIT")
        page.wait("the receipt", lambda: receipt in page.receipts)  # noqa: B023
        check(page.rows["shop/t1/price/1"]["eur"] == 50, page.rows)
    other = shop.own(RECEIPT.replace("t1", "../*"))
    shop.run([node], "--compare")
    check([one["tags"] for one in changes_of(node) if one["key"] == other] == [["shop/%2E.%2F%2A/price"]], "")
    for call, remedy in ("'price'", "one value"), ("'price', NULL", "one value"), ("'pg_class', 'a'", "not published"):
        check(remedy in shop.try_sql("SELECT changeagent.receipt(%s)" % call).stderr, call)
    file = sandbox.dir + "/shop.db"
    check(node.cli("sync", "shop/", "--sqlite", file, "--tables", "--table-patterns", "shop/*/*,shop/*/price/*",
                   "--once").returncode == 0, "")
    check("receipt" not in execute("sqlite3", file, ".schema", code=0).stdout, "receipts have a table")


def test_a_refused_receipt_stops_no_row(shop, live):
    node, page = live
    set_validator(node, url=Validator().url, prefix="shop/.receipt/")
    shop.own("BEGIN; UPDATE price SET eur = 50 WHERE id = 1;" + RECEIPT + "COMMIT;" + RECEIPT + LATER)
    page.wait_live(prices_of(shop))
    check(not page.receipts and "receipt_dropped" in node.said(), page.receipts)


def test_a_bad_line_in_the_token_file_keeps_only_the_gateway_down(live):
    node, _ = live
    node.kill()
    write_file(node.tokens, "bad line")
    node.start()
    wait_for("the reason", lambda: "gateway/tokens" in node.said())


def test_the_first_backup_comes_back_after_the_node_has_started_empty(shop, live):
    node, page = live
    saved = node.save()
    for backup in None, saved:
        node.restore(backup)
        shop.own("UPDATE price SET eur = eur + 1")
        page.wait_live(prices_of(shop))


def test_an_older_copy_is_not_complete_because_its_last_put_has_survived(sandbox, shop):
    shop.own(PRICE % 4 + PUBLISH)
    node = LiveNode(sandbox, None)
    relay = shop.relay(sandbox, [node])
    shop.wait_proof()
    with Standby(shop, is_synchronous=False) as copy:
        copy.control("pg_ctl", "promote", "-w")
        shop.own(LATER)
        shop.wait_empty()
        saved = node.save()
        relay.kill()
        node.restore(saved)
        Relay(sandbox, copy, [node], "copy").wait_for("table_compared")
        with Page(node, "t1") as page:
            must_stay(3, lambda: page.shown is None, "the page is live")
            page.wait_refused("--repair")


def test_a_repair_gives_a_table_back_to_a_database_that_was_superseded(sandbox, shop):
    shop.own(PRICE % 4 + PUBLISH)
    node = LiveNode(sandbox, None)
    relay = shop.relay(sandbox, [node])
    shop.wait_proof()
    relay.kill()
    shop.control("pg_ctl", "stop", "-m", "fast")
    shop.start()
    shop.run([node], "--compare")  # which must not hide the restart from the relay
    relay.start()
    shop.wait_proof()
    with Standby(shop, is_synchronous=False) as copy:
        copy.control("pg_ctl", "promote", "-w")
        Relay(sandbox, copy, [node], "copy").wait_for("table_compared").kill()
    wait_finding(node, "has another source")
    shop.run([node], "--repair")
    check(shop.sql("SELECT repairs_itself FROM changeagent.tables") == "t", "no proof")
    wait_finding(node, None)


def test_a_relay_with_a_wrong_endpoint_sends_nothing_until_it_is_told_to_move(sandbox, shop):
    own, other = LiveNode(sandbox, None, "own"), LiveNode(sandbox, None, "other")
    write(other, keyed("theirs"))
    shop.own(PRICE % 3 + PUBLISH)
    relay = shop.relay(sandbox, [own])
    shop.wait_proof()
    relay.kill()
    shop.own(LATER)
    relay = shop.relay(sandbox, [other], name="wrong")
    check(relay.process.wait(60) == 100 and "SET sent = NULL" in relay.said(), relay.said())
    check(other.cli("head").stdout.split()[0] != "2" and len(changes_of(other)) == 1, changes_of(other))
    shop.sql("UPDATE changeagent.relay SET sent = NULL")
    write(other, keyed("shop/t1/price/500"))
    relay.start()
    wait_finding(other, "differs in 1 key")  # the proof has stayed behind
    shop.run([other], "--repair", "--delete", "1")
    check_prices(shop, other, prefix="shop/")


def test_without_the_right_to_its_key_a_relay_backfills_but_overwrites_nothing(sandbox, shop):
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    wait_level(node)
    shop.own(PRICE % 3 + PUBLISH)
    shop.relay(sandbox, [], "--endpoints", node.keyed.api, "--credentials",
               authority.client("outbox", read=["*"], write=["shop/*"]))
    shop.wait_proof()
    wait_finding(node, "--write-keys .outbox/shop/", level="warn")
    shop.own(PUBLISH.replace("eur", "cost") + "SELECT changeagent.repair('price')")
    check(".outbox/shop/" in shop.answer() and shop.answer().startswith("failed:"), shop.answer())
    check(len(changes_of(node)) == 3, "the relay has written")


def test_a_running_relay_leaves_an_emptied_cluster_to_its_next_start(sandbox, shop):
    node = LiveNode(sandbox, None)
    shop.own(PRICE % 3 + PUBLISH)
    relay = shop.relay(sandbox, [node])
    shop.wait_proof()
    node.restore(None)
    must_stay(3, lambda: relay.process.poll() is None, relay.said())
    relay.kill()
    relay.start()
    wait_for("the rows", lambda: len(changes_of(node)) == 3)
