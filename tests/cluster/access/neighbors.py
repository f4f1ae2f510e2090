"""While one tenant does its worst, the requests of another succeed. tests/bench/neighbors_bench.py times them."""
import collections

import msgpack
from kit.busy_tenant import AT_GATEWAY, AT_NODE
from kit.changes import write
from kit.commands import cli
from kit.credentials import Client, Node, Pipeline, check_limited, tenant
from kit.harness import alone_when_long, ask, check, has_long_form, status, wait_for
from kit.neighbors import QuietTenant, Tenants
from kit.nodes import one_node


@has_long_form
@alone_when_long
def test_a_busy_tenant_makes_no_request_of_another_fail(sandbox):
    tenants = Tenants(sandbox)
    quiet = QuietTenant(tenants)
    alone = [([name], []) for name in AT_NODE] + [([], [name]) for name in AT_GATEWAY]
    for at_node, at_gateway in sandbox.times([], alone) + [(AT_NODE, AT_GATEWAY)]:
        with tenants.busy(at_node, at_gateway, 100) as report:
            times, failures = quiet.run(sandbox.times(3, 5), 25)
        sandbox.say("slowest in ms: %s; replies to the busy tenant: %d" % (
            {name: round(max(each)) for name, each in times.items()},
            sum(sum(kinds.values()) for kinds in report["replies"].values())))
        check(not failures, "beside %s: %s" % (list(report["replies"]), dict(collections.Counter(failures))))


def test_long_pages_are_shortened_only_beside_another_client(sandbox):
    node = Node(sandbox)
    other = tenant(node, "other")
    for name, limits in (("plain", ()), ("lowered", ("cpu_percent=2",))):
        client = tenant(node, name, *limits)
        ids = [client.put(tags=[name + "/a"], data=bytes(200000))["id"] for _ in range(15)]

        def page_size(client=client):
            return len(client.ask("list", bytes=4 << 20)["changes"])
        sizes = [other.ask("head") and page_size() for _ in range(6)]
        check((sizes[3:].count(1) > 1) == bool(limits), "%s got pages of %s changes" % (name, sizes))
        check(not client.ask("list", limit=1, limit_us=250000).get("cpu_us"), "a tenant sees the cost of its page")
        read, page = [], {"next": ""}
        while not page.get("at_end"):
            page = other.ask("head") and client.ask("list", cursor=page["next"])
            read += [change["id"] for change in page["changes"]]
        check(read == ids, "%s read %s" % (name, read))
        wait_for("a whole page while no other client is active", lambda: page_size() == 15, every=0.2)


def test_a_page_that_is_read_in_slices_equals_the_whole_one(sandbox):
    """A request with `limit_us`, as a gateway sends it for competing tokens, is always sliced."""
    node = one_node(sandbox)
    api = node.places()["api"]
    for first in range(0, 12000, 1000):
        write(node, *[{"key": "k%d" % (n % 9000), "tags": ["t/%d" % (n % 3)], "data": "x" * (n % 50)}
                      for n in range(first, first + 1000)])

    def queries():
        return status(node)["processes"]["storage"]["reads"]

    def read(fields, **limit):
        return dict(ask(api, "list", **{"limit": 10000, "bytes": 4 << 20, **fields, **limit}), cpu_us=0, born=0)

    def slices_of_equal_page(fields):
        whole, before = read(fields), queries()
        return read(fields, limit_us=250000) == whole and queries() - before
    cases = [{}, {"since": 5000}, {"last": True}, {"reverse": True}, {"last": True, "since": 4000},
             {"tags": ["t/1", "t/2"], "until": 11000}, {"no_tags": ["t/1"], "last": True, "limit": 7000},
             {"latest": True, "since": 10000}]
    # Either page ends early if the machine stalls for its time limit.
    counts = [wait_for("equal pages for %r" % fields, lambda fields=fields: slices_of_equal_page(fields))
              for fields in cases]
    check(sum(counts) > len(cases), "no page took more than one slice")
    for fields in ({}, {"last": True}):
        page = read(dict(fields, bytes=700000), limit_us=250000)
        check(len(msgpack.packb(page["changes"])) <= 700005, "a page of %r is larger than it may be" % fields)


def test_a_page_in_slices_does_not_wait_for_the_whole_backlog_of_its_key(sandbox):
    """It would fail with E_TIMEOUT, and meanwhile occupy one of the few places for pages in progress."""
    node = Node(sandbox)
    other = tenant(node, "other")
    writes = Pipeline(node, tenant(node, "slow"))
    for _ in range(10):
        done, = writes.exchange([writes.put({"changes": [{"tags": ["slow/a"], "data": b"x"}] * 1000})])
        check(done["verb"] == "put_done", "a put: %r" % done)
    cli("authority", "sign", node.authority.dir, "client", "reader", "--read", "slow/*", "--limit", "cpu_percent=1")
    reader = Client(node, "reader")
    reader.ask("head")
    reads, order = Pipeline(node, reader), []
    other.ask("head")
    reads.send([{"verb": "list", "req": number, "limit": 10000, "bytes": 4 << 20} for number in range(1, 21)])
    while 1 not in order:
        page, = reads.receive()
        order.append(page["req"])
        ids = [change["id"] for change in page.get("changes", ())]
        check(ids and ids == list(range(ids[0], page["scanned_to"] + 1)), "not a page: %.300r" % page)
    check(len(order) <= 10, "the order of the replies: %r" % order)


def test_costly_rejected_writes_block_only_large_writes_of_their_key(sandbox):
    node = Node(sandbox)
    client, other = tenant(node, "busy"), tenant(node, "other")
    line = Pipeline(node, client)
    costly = {"changes": [{"tags": ["busy/%d" % (tag % 64) for tag in range(256)]}] * 1023 + [{"tags": ["other/a"]}]}

    def limited():
        reply = other.ask("head") and line.exchange([line.put(costly)])[0]
        return reply["error"] != "E_DENIED" and reply
    check_limited(wait_for("the limit", limited), "E_QUOTA", "cpu_percent")
    check(client.put(tags=["busy/a"])["verb"] == "put_done", "a small write is rejected")
    check(other.put(tags=["other/a"], data=bytes(200000))["verb"] == "put_done", "another key's write is rejected")


def test_batches_that_are_interrupted_keep_their_order(sandbox):
    node = Node(sandbox)
    client, other = tenant(node, "busy", "cpu_percent=10"), tenant(node, "other")
    line = Pipeline(node, client)
    other.ask("head")
    replies = line.exchange([line.put({"changes": [{"tags": ["busy/a"]}]}, req=number) for number in range(3000)])
    ids = [reply.get("id") for reply in sorted(replies, key=lambda reply: reply["req"])]
    check(ids == list(range(1, 3001)), "the puts got the ids %.300r" % ids)
