"""The file of `sync --tables`, and a model of its tables."""
import contextlib
import json
import sqlite3

from kit.files import text_of
from kit.harness import check, wait_for
from kit.keys import try_put
from kit.nodes import cluster_and_leader
from kit.shell import same
from kit.sync import PREFIX, Target


def read_tables(db):
    names = db.execute("SELECT name FROM sqlite_master WHERE instr(sql, printf('_change INTEGER CONSTRAINT "
                       "\"sync/%w\"', name))").fetchall()
    tables = {}
    for name, in names:
        rows = db.execute('SELECT * FROM "%s" ORDER BY _change' % name.replace('"', '""'))
        tables[name] = [{column[0]: value for column, value in zip(rows.description[1:], row[1:])} for row in rows]
    return tables


class Tenant(Target):
    """A file for the keys of a node, which is started unless it is given."""

    def __init__(self, sandbox, parent=None, node=None):
        self.cluster, node = (None, node) if node else cluster_and_leader(sandbox, 1)
        self.last_id = 0
        super().__init__(sandbox, node, "acme.db", True, parent)

    def put(self, values, tag=None):
        """None deletes a key. The default tag is that of a table in the first directory."""
        changes = [{"key": PREFIX + key, "tags": [tag or PREFIX + key.split("/")[0]],
                    **({"delete": True} if value is None else
                       {"data": value if isinstance(value, bytes) else json.dumps(value).encode()})}
                   for key, value in values.items()]
        reply = try_put(self.node, {"changes": changes})
        check("last_id" in reply, "put: %r" % reply)
        self.last_id = reply["last_id"]

    def connect(self):
        return contextlib.closing(sqlite3.connect(self.path, timeout=60, isolation_level=None))

    def query(self, *statements):
        """Returns the rows of the last statement."""
        with self.connect() as db:
            return [db.execute(sql).fetchall() for sql in statements][-1]

    def tables(self):
        with self.connect() as db:
            return read_tables(db)

    def wait_current(self):
        def is_current():
            check(self.process.poll() is None, "it has exited: " + text_of(self.log)[-500:])
            return (self.read() or [None])[0] == self.last_id
        wait_for("change %d in %s" % (self.last_id, self.path), is_current)

    def check_tables(self):
        """Compares the tables with `changes`, which must have only objects with valid names."""
        with self.connect() as db:
            db.execute("BEGIN")
            found, wanted = read_tables(db), {}
            for key, data in db.execute("SELECT key, data FROM changes ORDER BY id"):
                wanted.setdefault(key.split("/")[1], []).append({
                    name: json.dumps(value, separators=(",", ":")) if isinstance(value, (dict, list)) else value
                    for name, value in json.loads(data).items()})
        for name, rows in wanted.items():
            columns = set.intersection(*map(set, rows))
            wanted[name] = [{column: row[column] for column in columns} for row in rows]
        same({name: rows for name, rows in found.items() if rows}, wanted)
