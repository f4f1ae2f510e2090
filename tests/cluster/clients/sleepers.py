"""The tools judge followers that have stopped by facts: their stored tags, and whether any node has let them defer."""
import json
import time

from kit.changes import write, write_many
from kit.clocks import set_clock
from kit.commands import CHANGEAGENT, command, endpoints_of, execute
from kit.consumers import consumer_rows, place, report, report_many, start_idle_tenants
from kit.credentials import Client, start_keyed_nodes
from kit.harness import check, wait_for
from kit.members import id_of, member, members
from kit.nodes import one_node, wait_level


def record(*tags):
    return bytes(8) + b"".join(tag.encode() + b"\0" for tag in tags)


def test_the_list_shows_the_tags_by_which_a_follower_is_judged(sandbox):
    node = one_node(sandbox)
    records = {"plain": record("shop/*", '"a"'), "keyed": b"12345678a\0", "all": record()}
    for name, follows in records.items():
        report(node, name, position=0, follows=follows)
    place(node, "unknown", 0)
    rows = json.loads(command(node, "consumer", "list", "-o", "json"))["consumers"]
    check({row["name"]: row["tags"] for row in rows if "tags" in row} == {"plain": ["shop/*", '"a"']}, rows)


def test_a_row_whose_time_runs_out_is_not_listed_with_a_lag(sandbox):
    """The Bloom filter of a file has the path s/1/, so it cannot rule out the tag of that name."""
    authority, (node,) = start_keyed_nodes(sandbox, 1)
    for name in "shop", "other":
        authority.client(name, read=["s/*"])
    other, tags = Client(node.keyed, "other"), ["s/%d/" % number for number in range(64)]
    for number in range(3):
        report(wait_level(node), "shop.%d" % number, position=0, follows=record(*tags[number:]))
    for _ in range(60):
        last = write(node, *({"tags": [tag + str(number) for number in range(8)]} for tag in tags))
        command(node, "cluster", "erase-history", "--set-boundary", "--force")  # begins another file

    def positions():
        other.ask("head")  # beside another client, a tenant's query gets a few milliseconds
        done = execute(CHANGEAGENT, "consumer", "list", "-o", "json", "-e", node.keyed.api, "--timeout", "60s",
                       "--credentials", authority.file("shop"), code=0)
        return [row["position"] for row in json.loads(done.stdout)["consumers"]]
    check(positions() == [last] * 3, "the first listing has a lag")
    write(node, {"tags": ["other"]}, {"tags": tags[:1]}, {"tags": ["other"]})
    for _ in range(2):
        check(positions() == [last + 1, last + 3, last + 3], "a later listing is wrong")


def test_what_is_remembered_of_a_row_ends_with_its_position_or_filter(sandbox):
    node = one_node(sandbox)
    write(node, *({"tags": [tag]} for tag in "xabxax"))
    for position, tag, derived in (2, "a", 4), (0, "a", 1), (0, "b", 2), (3, "b", 6), (2, "a", 4), (5, "a", 6):
        place(node, "copy", position, move=True)
        report(node, "copy", position=position, follows=record(tag))
        check(consumer_rows(node)[0]["position"] == derived, "%r from %d: %r" % (tag, position, consumer_rows(node)))


# ---- the allowance of --seen-within ----

def start_with_replaced_consumer(sandbox, count):
    """Returns nodes with 57 followers, of which one has been silent for two minutes, and lacks the newest change."""
    _, nodes = start_keyed_nodes(sandbox, count)
    for node in nodes:
        members(wait_level(node))  # a node takes the first list that it sees for a change
    workers = ["worker%d" % number for number in range(56)]
    report_many(nodes[0], workers, position=write_many(nodes[0], 1, "a"))
    place(nodes[0], "replaced", 0)
    for node in nodes:
        set_clock(node, 120)
    wait_for("the log time", lambda: place(nodes[0], "worker0", 1)["ts"] / 1e9 > time.time() + 100, every=0.1)
    report_many(nodes[0], workers, position=1)
    return nodes


def is_ignored(nodes):
    done = execute(CHANGEAGENT, "rollout", "1", "--consumers", "replaced", "--seen-within", "1m", "-o", "json",
                   "-e", endpoints_of(nodes))
    return json.loads(done.stdout)["ignored"] == 1


def test_there_is_no_allowance_until_some_member_lets_tenants_defer(sandbox):
    first, second = nodes = start_with_replaced_consumer(sandbox, 2)
    execute(CHANGEAGENT, "rollout", "1", "--seen-within", "1m", "-e", endpoints_of(nodes), code=0)
    check(not is_ignored([first]), "a member that was not asked does not count")
    sockets = start_idle_tenants(second, 51)
    wait_for("the allowance", lambda: not is_ignored(nodes), every=0.2)
    for socket in sockets:
        socket.close()


def test_the_allowance_stays_after_a_member_was_removed(sandbox):
    nodes = start_with_replaced_consumer(sandbox, 3)
    check(is_ignored(nodes), "there is an allowance")
    member(nodes, "remove", id_of(nodes[2]))
    check(not is_ignored(nodes[:2]), "followers may have deferred at that member")
