"""What a node has accumulated: rows in state.db, memory, and bytes that storage has read."""
import contextlib
import os
import re
import sqlite3


def count_rows(node, *tables):
    """A table that does not exist counts as empty."""
    path = "file:%s?mode=ro" % os.path.join(node.data, "state.db")
    with contextlib.closing(sqlite3.connect(path, uri=True, timeout=30)) as state:
        state.execute("BEGIN")
        present = {name for name, in state.execute("SELECT name FROM sqlite_schema")}
        return sum(state.execute("SELECT count(*) FROM " + name).fetchone()[0] for name in present & set(tables))


def storage_counter(node, file, name):
    """Returns a number from a file of the storage process in /proc."""
    with open("/proc/%d/%s" % (node.processes()["storage"]["pid"], file), encoding="ascii") as lines:
        return int(re.search(name + r":\s+(\d+)", lines.read()).group(1))
