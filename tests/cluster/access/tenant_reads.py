"""What the reads of a tenant reveal about others, and what they cost."""
import os
import random
import time

import msgpack
from kit.credentials import Client, Node
from kit.harness import check, has_long_form, tool, wait_for


def put_all(client, changes):
    reply = client.ask("put", txid=os.urandom(16), born=client.ask("head")["born"],
                       body=msgpack.packb({"changes": changes}))
    check(reply["verb"] == "put_done", "put: %r" % reply)


def test_a_scan_names_no_key_outside_its_prefix(sandbox):
    node = Node(sandbox)
    node.authority.client("south", ["south/*"])
    south = Client(node, "south")
    south.ask("head")
    put_all(node.operator, [{"key": name + "/SECRET", "tags": [name + "/a"]} for name in ("north", "west")])
    for client in (south, node.operator):  # a gateway scans for its tokens with its own permissions
        for after in ("", "a", "south/"):
            reply = client.ask("scan", prefix="south/", after=after)
            check(reply["at_end"] and "SECRET" not in repr(reply), "after %r: %r" % (after, reply))


def test_status_shows_validators_only_to_clients_that_may_read_everything(sandbox):
    node = Node(sandbox)
    node.run("operator", "validator", "set", "north-check", "--tag", "north/*",
             "--url", "http://127.0.0.1:%d/" % tool.free_ports(1)[0])
    wait_for("the counters of the validator", lambda: "north-check" in repr(node.operator.ask("status")), every=0.05)
    node.authority.client("south", ["south/*"])
    node.authority.client("writer", ["south/*"], ["*"])
    node.authority.client("reader", ["*"])
    reader = Client(node, "reader")
    check("north-check" in repr(reader.ask("status")), "a client that may read everything has no counters")
    check(reader.ask("validators").get("error") == "E_DENIED", "it can read the URLs of the validators")
    for name in "south", "writer":
        reply = Client(node, name).ask("status")
        check("north" not in repr(reply) and "elections" in reply["processes"]["consensus"], "%s: %r" % (name, reply))


def quickest_ms(client, terms, **fields):
    """Returns the least time of a list with each term. They take turns, so that they meet the same load."""
    times = {term: [] for term in terms}
    for term in terms * 100:
        begun = time.monotonic()
        check(client.ask("list", tags=[term], **fields)["verb"] == "list_is", "list %r failed" % fields)
        times[term].append(1000 * (time.monotonic() - begun))
    return [min(times[term]) for term in terms]


@has_long_form
def test_a_poll_of_a_path_does_not_read_all_its_tags(sandbox):
    client = Node(sandbox).operator
    for batch in range(sandbox.times(2, 8)):
        put_all(client, [{"tags": ["p/%d-%d-%d" % (batch, change, tag) for tag in range(62)]}
                         for change in range(1024)])
    put_all(client, [{"tags": ["p/last"]}, {"tags": ["other"]}])
    head = client.ask("head")["id"]
    for fields in ({"since": head}, {"since": head - 1}, {"since": head - 2}, {"last": True, "limit": 1},
                   {"since": head - 2, "no_tags": ["other"]}):
        exact, path = quickest_ms(client, ["p/last", "p/*"], **fields)
        sandbox.say("%r: %.2f ms for a tag, %.2f ms for the path" % (fields, exact, path))
        check(path < exact + 5, "%r takes %.1f ms, and %.1f ms for one tag" % (fields, path, exact))


def test_paths_match_the_same_changes_near_the_end_of_the_log_as_elsewhere(sandbox):
    client, chance = Node(sandbox).operator, random.Random(1)
    log = [["x/%d-%d" % (number, tag) for tag in range(20)] for number in range(1200)]
    log += [["%s/%d" % (path, chance.randrange(500)) for path in "abx" if chance.random() < 0.4] for _ in range(600)]
    log[1300].append("rare/1")
    for first in range(0, len(log), 600):
        put_all(client, [{"tags": tags} for tags in log[first:first + 600]])
    paths = [{tag[:tag.index("/") + 1] for tag in tags} for tags in log]
    for _ in range(200):
        wanted, unwanted = chance.sample(["a/", "b/", "rare/", "unused/"], 2)
        unwanted, at = chance.choice([unwanted, None]), chance.choice([chance.randint(1, 1800), 1300, 1301, 1544, 1545])
        ids = [number for number, used in enumerate(paths, 1) if wanted in used and unwanted not in used]
        terms = {"tags": [wanted + "*"], "no_tags": [unwanted + "*"] if unwanted else [], "limit": 50}
        before, after = [number for number in ids if number <= at], [number for number in ids if number > at]
        page = client.ask("list", since=at, **terms)
        check([row["id"] for row in page["changes"]] == after[:50] and page["at_start"] == (not before),
              "%r since %d: %r" % (terms, at, page))
        page = client.ask("list", until=at, last=True, **terms)
        check([row["id"] for row in page["changes"]] == before[-50:], "%r until %d: %r" % (terms, at, page))


def test_a_put_with_too_many_repeated_tags_is_rejected(sandbox):
    client, tags = Node(sandbox).operator, ["t%02d" % number for number in range(64)]
    reply = client.put(tags=tags * 3000)
    check(reply.get("error") == "E_LIMIT", "%r" % reply)
    check(client.put(tags=tags * 4)["verb"] == "put_done", "a few repeated tags are rejected")
    check(client.ask("get", id=1)["change"]["tags"] == tags, "repeated tags are not removed")
