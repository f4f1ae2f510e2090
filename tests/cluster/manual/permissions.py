"""The certificates that the manual signs can do their jobs, and cannot change the configuration of a fleet."""
import os
import re

from kit.commands import execute
from kit.credentials import Node
from kit.files import read_text, write_files
from kit.gateway import Gateway
from kit.harness import ROOT, check, tool
from kit.manual import blocks
from kit.outbox import RELAY, Postgres, Relay


def node_with(sandbox, page, words):
    """Runs the commands of the page that sign certificates, from the block that has these words."""
    os.chdir(sandbox.dir)
    node = Node(sandbox)
    block, = (block for block in blocks(page, "sh") if words in block)
    commands = [line for line in block.replace("\\\n", "").splitlines() if "authority sign" in line]
    execute("sh", "-ec", "\n".join(commands), code=0, env=dict(os.environ, PATH=tool.BIN + ":" + os.environ["PATH"]))
    node.run("operator", "put", "nginx/site.conf", "old")
    return node


def check_denied(node, name, *words):
    check("E_DENIED" in node.run(name, *words, code=1), "%s may %s" % (name, words))


def test_the_installed_gateway_only_reads(sandbox):
    node = node_with(sandbox, "docs/install.md", "client gateway")
    gateway = Gateway(sandbox, [], "--credentials", "ca/gateway.cred", api=node.api)
    for path in "/keys/nginx/site.conf", "/metrics", "/overview", "/machines":
        check(gateway.ask("GET", path)[0] == 200, path)
    check(gateway.ask("PUT", "/keys/nginx/site.conf", "new")[0] == 403, "a local user can write")


def test_the_installed_relay_writes_only_below_its_path(sandbox):
    node = node_with(sandbox, "docs/install.md", "client outbox")
    with Postgres() as shop:
        relay = Relay(sandbox, shop, [], argv=[RELAY, "--endpoints", node.api, "--credentials", "ca/outbox.cred"])
        shop.sql("INSERT INTO changeagent.outbox (key, tags) VALUES ('shop/a', '{}'), (NULL, '{shop/events}')")
        shop.wait_empty()
        relay.check_no_trouble()
    check_denied(node, "outbox", "put", "nginx/site.conf", "new")


def test_the_installed_relay_may_write_the_tag_that_the_manual_suggests(sandbox):
    tag, = re.findall("tag => '(.*?)'", read_text(ROOT, "docs/postgresql.md"))
    node = node_with(sandbox, "docs/install.md", "client outbox")
    node.run("outbox", "put", "shop/acme/price/7", "{}", "--tag", tag.format(tenant="acme"))


def test_the_relay_of_published_tables_sees_only_its_path(sandbox):
    node = node_with(sandbox, "docs/postgresql.md", "client outbox")
    node.run("outbox", "put", ".outbox/shop/*", "source")
    check_denied(node, "outbox", "put", ".outbox/other/*", "source")
    check_denied(node, "outbox", "put", "nginx/site.conf", "new")
    check_denied(node, "outbox", "watch", "nginx/", "--once")


def test_the_job_of_a_pull_request_cannot_publish(sandbox):
    node = node_with(sandbox, "docs/recipes.md", "client ci")
    write_files("nginx", {"site.conf": "new"})
    check("+new" in node.run("review", "publish", "nginx", "nginx/", "--delete", "--dry-run"), "it shows no change")
    check_denied(node, "review", "put", "nginx/site.conf", "new")
    node.run("ci", "publish", "nginx", "nginx/", "--delete")
