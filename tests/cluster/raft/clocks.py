"""Nodes whose wall clocks are wrong."""
import re
import time

from kit.clocks import DAY, HOUR, cluster_with_clocks, lead, set_clock
from kit.harness import ask, check, dump, must_stay, put, put_until_done, run_tool, status, wait_for, wait_leader
from kit.retention import first_ids, wait_first_id


def test_a_wrong_clock_moves_neither_log_time_nor_the_cut(sandbox):
    nodes = cluster_with_clocks(sandbox)
    wrong, other = nodes[:2]
    check(run_tool(other, "cluster", "config", "set", "retention.min_age_s=600")[0] == 0, "set")
    for ahead in (HOUR, 30 * DAY, -30 * DAY, 0):
        lead(nodes, other)
        set_clock(wrong, ahead)
        lead(nodes, wrong)  # the first record of its term is of this clock
        put_until_done(other.places()["api"], "%d s ahead" % ahead)
    times = [row["ts"] for row in dump(other)]
    check(len(times) == 4 and times == sorted(set(times)), "log time falls: %r" % times)
    check(all(abs(at / 1e9 - time.time()) < 60 for at in times), "log time is wrong: %r" % times)
    must_stay(2.5, lambda: all(first in (None, 1) for first in first_ids(nodes)), "changes of this minute were cut")
    for node in nodes:
        set_clock(node, HOUR)
    wait_first_id(nodes, lambda first: first == 5, "a cut of what is an hour old")


def test_a_write_after_a_week_without_any_is_taken(sandbox):
    """It names the log time that it was told before, and outcomes are kept for seven days of that."""
    nodes = cluster_with_clocks(sandbox)
    api = wait_leader(nodes).places()["api"]
    put_until_done(api, "first")
    for node in nodes:
        set_clock(node, 8 * DAY)
    wait_for("log time to go on", lambda: ask(api, "hello")["born"] / 1e9 > time.time() + 7 * DAY, every=0.05)
    done = put(api, "second")
    check(done and done["verb"] == "put_done", "%r" % done)


def consensus(node):
    return status(node)["processes"]["consensus"]


def test_log_time_goes_on_after_all_clocks_were_ahead(sandbox):
    """Holds end and changes are cut by age, also under another leader and after a restart of all."""
    nodes = cluster_with_clocks(sandbox, ahead=365 * DAY)
    api = wait_leader(nodes).places()["api"]
    put_until_done(api, "of next year")
    for node in nodes:
        set_clock(node, 0)
    done = put_until_done(api, "of next year, too")
    wait_for("all nodes to say it",
             lambda: all(consensus(node).get("log_ahead_ms", 0) > 364 * DAY * 1000 for node in nodes))
    leader = wait_leader(nodes)
    lead(nodes, next(node for node in nodes if node is not leader))
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    api = wait_leader(nodes).places()["api"]
    for words in (("holder", "set", "reader", "--from", str(done["id"]), "--for", "3s"),
                  ("holder", "set", "other", "--from", str(done["id"] + 1), "--for", "1s"),
                  ("cluster", "config", "set", "retention.min_age_s=1")):
        check(run_tool(nodes[0], *words)[0] == 0, " ".join(words))
    wait_first_id(nodes, lambda first: first == done["id"], "a cut up to the hold")
    wait_for("the end of the short hold", lambda: re.search("other .* ended", run_tool(nodes[0], "holder", "list")[1]))
    wait_first_id(nodes, lambda first: first == done["id"] + 1, "the end of the hold")
