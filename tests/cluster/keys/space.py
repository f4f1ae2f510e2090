"""The space that deleted keys take in state.db."""
import glob
import os

from kit.harness import check, wait_for
from kit.keys import Model, rows_of_keys, scan_at, set_settings, trim
from kit.nodes import one_node


def test_forgotten_keys_and_their_earlier_values_return_their_space(sandbox):
    node, model = one_node(sandbox), Model()
    path = os.path.join(node.data, "state.db")
    groups = [["%02d/%03d" % (group, number) for number in range(1000)] for group in range(20)]

    def write(groups, value):
        for keys in groups:
            model.put(node, [(key, value) for key in keys])
    write(groups, bytes(900))
    model.put(node, [("stays", b"old")])
    oldest = min(glob.glob(os.path.join(node.data, "log", "*.db")))
    model.fill_segment(node)
    write(groups[:10], None)  # their values are kept when the log file is deleted
    model.put(node, [("", b"")])
    trim(node)
    wait_for("the log file to be deleted", lambda: not os.path.exists(oldest), seconds=120)
    write(groups[10:], None)  # and these when the deletions are stored
    wait_for("state.db to grow", lambda: os.path.getsize(path) > 16 << 20, seconds=120)
    point = model.put(node, [("", b"")])
    model.put(node, [("stays", b"new")])
    set_settings(node, min_records=1, deleted_s=1)
    wait_for("the keys to be forgotten", lambda: rows_of_keys(node) == 1, seconds=120)
    wait_for("state.db to shrink", lambda: os.path.getsize(path) <= 8 << 20)
    check(scan_at(node, id=point) == (point, {"stays": b"old"}), "a value that is still needed was lost")
