"""Prefixes with many keys, many deleted keys, or large values."""
from kit.fixtures import Case
from kit.harness import check, wait_for
from kit.keys import Model, expect, fill_prefix, scan_at, try_put
from kit.nodes import count_rows, one_node, storage_counter


def put_if(node, prefix, id, times=1):
    reply = try_put(node, {"expect": [{"prefix": prefix, "id": id}] * times, "changes": [{"data": "x"}]})
    return reply.get("error"), reply.get("current", 0)


def test_a_condition_covers_any_number_of_live_and_deleted_keys(sandbox):
    node, model = one_node(sandbox), Model()
    written = fill_prefix(node, model, "app/live/", 101, b"x")
    deleted = fill_prefix(node, model, "app/gone/", 21, None)
    for _ in range(2):
        for prefix, newest in ("app/live/", written), ("app/", deleted), ("app/live/500", written - 499):
            check(put_if(node, prefix, newest) == (None, 0), "%s is unchanged" % prefix)
            check(put_if(node, prefix, 5) == ("E_PRECONDITION", newest), "%s has changed" % prefix)
        node.restart()


def test_a_condition_reads_no_values(sandbox):
    node, model = one_node(sandbox), Model()
    for part in range(6):
        last = model.put(node, [("app/%d.%d" % (part, number), bytes(1000000)) for number in range(3)])
    model.put(node, [("other", b"")])
    node.restart()
    expect(node, "head", consistency="linearizable")
    before = storage_counter(node, "io", "rchar")
    check(put_if(node, "app/", last, times=64) == (None, 0), "app/ is unchanged")
    read = storage_counter(node, "io", "rchar") - before
    check(read < 200e6, "storage read %d bytes, more than scrubbing explains" % read)


def test_an_upgrade_frees_a_prefix_of_its_deleted_keys(sandbox):
    """In 0.3.0, a condition on this prefix failed with E_LIMIT."""
    case = Case(sandbox, "0.3.0-deleted-keys")
    node, point, last = case.start(), case.record["point"], case.record["last_id"]
    check(put_if(node, "app/", last) == (None, 0), "the limit has not ended")
    wait_for("the deletions to move", lambda: put_if(node, "app/", last) and count_rows(node, "keys") == 1, every=0.2)
    for verb, fields in ("scan", {}), ("scan_at", {"id": last}):
        check(expect(node, verb, prefix="app/", **fields)["at_end"], "%s spends a page on deleted keys" % verb)
    check(scan_at(node, id=point, prefix="app/")[1] == {"app/%03d.0" % number: b"x" for number in range(1000)},
          "the past lacks keys that were deleted")
