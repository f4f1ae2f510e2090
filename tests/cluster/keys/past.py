"""Filters by key, reads at an earlier point and histories, against a model."""
import contextlib
import itertools
import os
import random
import sqlite3

from kit.disks import sealed_files, verify
from kit.fixtures import Case
from kit.harness import check, log_of, long_only, run_tool, wait_for, wait_leader
from kit.keys import Model, Watcher, count_changes, expect, history, list_ids, purge, request, scan_at, trim
from kit.members import add_node, words_to_add
from kit.nodes import one_node, restart_node, storage_counter, wait_level
from kit.retention import segments

KEYS = ["%s/%d" % (folder, number) for folder in ("a", "ab", "b/c") for number in range(12)]


def write_some(node, model, rng, puts, keys=KEYS):
    for _ in range(puts):
        sizes = [rng.choice([None, 0, 9, 9, 9, 3000]) for _ in range(rng.choice([1, 1, 4]))]
        model.put(node, [(rng.choice(keys), None if size is None else rng.randbytes(size)) for size in sizes],
                  tags=["even"] if len(model.put_ends) % 2 else ["odd"])


def check_past(node, model, rng, count=12):
    first_id = expect(node, "list", last=True, limit=1, headers_only=True, min_id=len(model.changes))["first_id"]
    for point in [first_id - 1] + [rng.randint(first_id - 1, len(model.changes)) for _ in range(count)]:
        end = min(end for end in model.put_ends if end >= point)
        prefix, key = rng.choice(["", "a", "a/", "b/c/1"]), rng.choice(KEYS)
        found = scan_at(node, prefix=prefix, id=point, limit=rng.choice([3, 100]))
        check(found == (end, model.state(end, prefix)), "%r at %d from %d: %.300r" % (prefix, point, first_id, found))
        wanted = {name: value for name, value in model.state(end).items() if name == key}
        found = scan_at(node, key=key, time=model.times.get(end, 1))
        check(found == (end, wanted), "%s at the time of %d: %.300r" % (key, end, found))
    for key in rng.sample(KEYS, 6):
        ids = model.ids(key.__eq__)
        older = [id for id in ids if id < first_id][-1:] if key in model.state(first_id - 1) else []
        found = [row["id"] for row in history(node, key, limit=2, headers_only=True)]
        check(found[::-1] == older + [id for id in ids if id >= first_id], "the history of %s: %r" % (key, found))
    if first_id > 2:
        failed, _ = scan_at(node, prefix="", id=first_id - 2)
        check((failed["error"], failed["earliest_id"]) == ("E_TRUNCATED", first_id - 1), "%r" % failed)
    return first_id


def check_filters(node, model, first_id=1):
    for fields in [{"key": "a/1"}, {"key": "a"}] + [{"prefix": prefix} for prefix in ("a", "a/1", "b/c/", "z/")]:
        matches = fields["key"].__eq__ if "key" in fields else lambda key: key.startswith(fields["prefix"])
        wanted = [id for id in model.ids(matches) if id >= first_id]
        check(list_ids(node, since=first_id - 1, limit=7, **fields) == wanted, "list %r" % fields)
        check(count_changes(node, **fields) == len(wanted), "estimate %r" % fields)
        even = [id for id in wanted if sum(end < id for end in model.put_ends) % 2]
        check(list_ids(node, since=first_id - 1, tags=["even", "none"], **fields) == even, "with tags: %r" % fields)


def test_the_past_is_exact_across_trims_restarts_and_a_snapshot(sandbox):
    cluster, model, rng = sandbox.cluster(1), Model(), random.Random(1)
    node = wait_level(wait_leader(cluster.nodes))
    # Each key is a value, a deletion or untouched in each of three segments, in every combination.
    fates = ["".join(fate) for fate in itertools.product("vd-", repeat=3)]

    def write_fates(segment):
        model.put(node, [("fate/" + fate, None if fate[segment] == "d" else b"%d" % segment)
                         for fate in fates if fate[segment] != "-"])
    write_fates(0)
    for segment in 1, 2:  # the second deletion of a segment finds what the first has kept
        write_some(node, model, rng, 40)
        model.fill_segment(node)
        boundary = model.put(node, [("", b"in the next segment")])
        write_fates(segment)
        write_some(node, model, rng, 20, KEYS[::2])  # these values are replaced before their segment is deleted
        wait_for("a sealed file", lambda: sealed_files(node))
        check_filters(node, model, check_past(node, model, rng))
        first_id = trim(node, len(model.changes) - boundary + 1)
        wait_for("the deletion of a segment", lambda: len(segments(node)) == 1)
        write_some(node, model, rng, 30)  # and these afterwards
        check(scan_at(node, prefix="", id=first_id - 1)[1] == model.state(first_id - 1), "the past has changed")
        check_filters(node, model, check_past(node, model, rng))
    keep = len(model.changes) - model.put_ends[-20]
    trim(node, keep)
    node.kill()
    check(verify(node.data) == 0, "verify finds damage")
    cluster.up()
    check_past(node, model, rng)
    newcomer = add_node(cluster)
    check(run_tool(node, "member", *words_to_add(newcomer), "--block", "40000")[0] == 0, "the node is not added")
    check_past(newcomer, model, rng)
    check("past_values_lost" not in log_of(node), "values were given up")


def test_a_trim_reads_a_put_once_for_all_of_its_overwritten_keys(sandbox):
    node, model, rng = one_node(sandbox), Model(), random.Random(2)
    keys = ["k/%04d" % number for number in range(6000)]

    def write_all(size):
        rng.shuffle(keys)
        for first in range(0, len(keys), 1000):
            model.put(node, [(key, rng.randbytes(size)) for key in keys[first:first + 1000]])

    write_all(400)
    model.fill_segment(node)
    boundary = model.put(node, [("", b"in the second segment")])
    write_all(1)
    wait_for("a sealed file", lambda: sealed_files(node))
    before = storage_counter(node, "io", "rchar")
    first_id = trim(node, len(model.changes) - boundary + 1)
    wait_for("the deletion of a segment", lambda: len(segments(node)) == 1)
    read = storage_counter(node, "io", "rchar") - before
    check(read < 500e6, "the trim read %d bytes" % read)
    check(scan_at(node, prefix="k/", id=first_id - 1)[1] == model.state(first_id - 1), "the past has changed")


def test_a_loaded_log_has_the_same_past(sandbox):
    source, target = [one_node(sandbox) for _ in range(2)]
    model, rng, path = Model(), random.Random(3), os.path.join(sandbox.dir, "dump")
    write_some(source, model, rng, 30)
    check(run_tool(source, "dump", "--file", path)[0] == 0, "the dump failed")
    check(run_tool(target, "load", path)[0] == 0, "the load failed")
    write_some(target, model, rng, 3)
    check_past(target, model, rng)


@long_only
def test_random_histories_agree_with_the_model(sandbox):
    """With the short segments of `make rig-build` it passes through many of them."""
    seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
    sandbox.say("SEED=%d" % seed)
    cluster, model, rng = sandbox.cluster(1), Model(), random.Random(seed)
    node, watchers = wait_level(wait_leader(cluster.nodes)), [Watcher("a", limit=2), Watcher("")]
    for _ in range(25):
        # After fewer than 10 puts, a trim might remove so few changes that the node does not make it.
        write_some(node, model, rng, rng.choice([10, 150]), rng.sample(KEYS, rng.choice([2, 8, 30])))
        if rng.random() < 0.5:
            trim(node, len(model.changes) - rng.choice(model.put_ends[-8:-1]))
        if rng.random() < 0.3:
            node.kill()
            cluster.up()
        check_filters(node, model, check_past(node, model, rng, 4))
        for watcher in watchers:
            for _ in range(rng.choice([0, 1, 3, 30])):
                if watcher.step(node):
                    check(watcher.copy == model.state(watcher.id, watcher.prefix), "the copy at %d" % watcher.id)
    check([watcher.resets for watcher in watchers] == [1, 1], "a watch was reset")


def model_of(record):
    """The record has the values in hex, and none for a change without a key."""
    model = Model()
    model.changes = [(key, None if value is None else bytes.fromhex(value)) for key, value in record["changes"]]
    model.put_ends, model.times = record["put_ends"], dict(record["times"])
    return model


def test_segments_of_0_2_0_get_a_key_section(sandbox):
    case, rng = Case(sandbox, "0.2.0-sealed-keys"), random.Random(2)
    node, model = case.start(), model_of(case.record)
    check(list_ids(node, prefix="a/") == model.ids(lambda key: key.startswith("a/")), "list before the section exists")
    wait_for("the key section", lambda: "event=keys_indexed" in log_of(node))
    check_filters(node, model)
    check_past(node, model, rng)
    purge(node, model)
    write_some(node, model, rng, 20)
    check_past(node, model, rng)


@long_only
def test_a_corrupt_key_section_is_rebuilt_from_its_segment(sandbox):
    """Without the rest of its index, a node with a trimmed log would need a snapshot."""
    cluster, model, rng = sandbox.cluster(1), Model(), random.Random(4)
    node = wait_level(wait_leader(cluster.nodes))
    write_some(node, model, rng, 20)
    model.fill_segment(node)
    model.put(node, [("", b"in the second segment")])
    path = wait_for("a sealed file", lambda: sealed_files(node))[0] + ".index"
    for count, table in enumerate(["keys", "key_summary"], 1):
        node.stop()
        index = sqlite3.connect(path, isolation_level=None)
        index.execute("UPDATE %s SET crc = crc + 1" % table)
        index.close()
        check(verify(node.data) != 0, "verify does not find it in %s" % table)
        cluster.up()
        request(node, "list", prefix="a", limit=1)  # the error starts a scrub
        wait_for("the key section", lambda: log_of(node).count("event=keys_indexed") == count or
                 "event=index_d" in log_of(node))
        check("event=index_d" not in log_of(node), "the whole index was dropped for %s" % table)
        check_filters(node, model)


@long_only
def test_a_search_that_was_too_slow_succeeds_once_the_keys_are_indexed(sandbox):
    """Without its key section, the index is like one of 0.2.0. A fixture with this many hashes would have 18 MB."""
    node, model = one_node(sandbox), Model()
    for _ in range(500):
        model.put(node, [("k%d" % number, b"") for number in range(1000)])
    model.put(node, [("late", b"")])
    model.fill_segment(node)
    path = wait_for("a sealed file", lambda: sealed_files(node))[0] + ".index"
    node.stop()
    with contextlib.closing(sqlite3.connect(path)) as index:
        index.executescript("DROP TABLE keys; DROP TABLE key_summary")
    node.start()
    check(scan_at(node, key="late", id=0) == (0, {}), "the key existed")
    wait_for("the key section", lambda: "event=keys_indexed" in log_of(node))


def test_a_log_that_was_trimmed_before_the_upgrade_names_its_earliest_point(sandbox):
    case = Case(sandbox, "0.2.0-trimmed")
    node, model, trimmed = case.start(), model_of(case.record), case.record["trimmed"]
    upgraded = len(model.changes)
    model.put(node, [("kept", b"2")])
    for _ in range(2):
        for key in "kept", "same":
            check(scan_at(node, key=key, id=trimmed) == (trimmed, {key: b"1"}), "%s is not known" % key)
        for fields in {"key": "lost"}, {"prefix": ""}:
            failed, _ = scan_at(node, id=trimmed, **fields)
            check((failed["error"], failed["earliest_id"]) == ("E_TRUNCATED", upgraded), "%r" % failed)
        check(scan_at(node, id=upgraded) == (upgraded, model.state(upgraded)), "the earliest point is not known")
        restart_node(node)
