"""What the tests of the outbox share: PostgreSQL, its sessions, relays, and the log as they fill it."""
import contextlib
import fcntl
import glob
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from kit.changes import changes_of
from kit.commands import CHANGEAGENT, endpoints_of, execute
from kit.files import read_text, write_file
from kit.harness import PATIENCE_S, ROOT, Skipped, check, tool, wait_for
from kit.manual import blocks
from kit.releases import older_programs

VERSION = max((int(path.split("/")[4]) for path in glob.glob("/usr/lib/postgresql/[0-9][0-9]/bin/initdb")), default=0)
PROGRAMS = os.environ.get("POSTGRES_BIN", "/usr/lib/postgresql/%d/bin" % VERSION) + "/"
PSQL = [PROGRAMS + "psql", "-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1"]
AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
TEMPLATES = pathlib.Path(ROOT, "build", "postgresql")
INITDB = "initdb", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync", "-U", "postgres"
# No test cuts the power of PostgreSQL.
TEST_SETTINGS = "fsync=off", "wal_init_zero=off"
RELAY = os.path.join(tool.BIN, "changeagent-outbox")
HANDWRITTEN = read_text(ROOT, "tests/cluster/kit/handwritten_trigger.sql")
ROW = "INSERT INTO changeagent.outbox (key, data) VALUES ('k', '%s');"
ROWS = "INSERT INTO changeagent.outbox (data) SELECT '%s' || i FROM generate_series(1, %d) AS i;"
WAITING = "SELECT count(*) FROM changeagent.outbox"
# What administrators do to a whole database, and the relay must tolerate. The statistics are those of one row.
IN_USE = r"""
CREATE PUBLICATION everything FOR ALL TABLES;
SELECT format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY, SET (autovacuum_enabled = off)', t),
    format('CREATE POLICY everybody ON %s USING (true)', t),
    format('CREATE TRIGGER quiet BEFORE UPDATE ON %s FOR EACH ROW'
           ' EXECUTE FUNCTION suppress_redundant_updates_trigger()', t)
    FROM (SELECT 'changeagent.' || tablename FROM pg_tables WHERE schemaname = 'changeagent') AS tables (t) \gexec
SELECT format('ALTER DATABASE %I SET %s', current_database(), unnest(ARRAY['bytea_output = escape',
    'DateStyle = German', 'TimeZone = ''Asia/Kathmandu''', 'enable_indexscan = off', 'random_page_cost = 1.1'])) \gexec
INSERT INTO changeagent.outbox (id) OVERRIDING SYSTEM VALUE VALUES (0);
VACUUM ANALYZE changeagent.outbox;
DELETE FROM changeagent.outbox;
"""
# What grant_relay grants, for the schemas of releases that lack it.
GRANTS = """GRANT USAGE ON SCHEMA changeagent TO "changeagent-outbox";
GRANT SELECT, DELETE ON changeagent.outbox TO "changeagent-outbox";
GRANT SELECT, INSERT, UPDATE ON changeagent.relay TO "changeagent-outbox";
GRANT SELECT ON changeagent.tables TO "changeagent-outbox";
GRANT EXECUTE ON FUNCTION changeagent.digests, changeagent.reserve, changeagent.resend,
    changeagent.begin_comparison, changeagent.end_comparison TO "changeagent-outbox";
"""
# A role with only the grants that the outbox and parking need.
ROLE = """CREATE ROLE relay LOGIN; GRANT USAGE ON SCHEMA changeagent TO relay;
GRANT SELECT, DELETE ON changeagent.outbox TO relay;
GRANT SELECT, INSERT, UPDATE ON changeagent.relay, changeagent.rejected TO relay;"""
PGBOUNCER = "/usr/sbin/pgbouncer"
POOLS = """
[databases]
transaction = host={dir} dbname=shop user=postgres pool_mode=transaction pool_size=2
session = host={dir} dbname=shop user=postgres pool_mode=session
[pgbouncer]
unix_socket_dir = {dir}
listen_port = 6432
auth_type = any
server_round_robin = 1
"""


def older_relay():
    return os.path.join(older_programs(), "changeagent-outbox")


def recipe(page, word):
    return next(block for block in blocks(page, "sql") if word in block)


def relay_findings(*nodes):
    """What `doctor` says about relays, by the name of the report. It must ask the node that a relay uses."""
    report = wait_for("doctor", lambda: execute(CHANGEAGENT, "doctor", "-o", "json", "-e", endpoints_of(nodes)).stdout)
    return {row["subject"]: row for row in map(json.loads, report.splitlines()) if "is an outbox relay" in str(row)}


def wait_finding(node, text, level="bad", name="outbox.shop"):
    """Waits for the finding about the relay, or with None for its end."""
    def has_it():
        found = relay_findings(node).get(name)
        return found and text in str(found) and found["level"] == level if text else not found
    wait_for("the finding %r" % text, has_it, every=0.2)


def schema_of(program):
    return execute(program, "--schema", code=0).stdout


def without_network():
    """The prefix of a command that runs in an empty network namespace, where this machine has them."""
    prefix = ["unshare", "--net"]
    return prefix if subprocess.run(prefix + ["true"], capture_output=True, check=False).returncode == 0 else []


class Postgres:
    """A server of this test alone, on a socket file, with the tables of the outbox in a database `shop`.

    Under pytest, its data directory is a copy of a template. Benchmarks get a new one, and the default settings."""

    def __init__(self, *settings, netns=None, schema=None, is_copy=True):
        """`schema` is SQL that replaces the output of --schema. All copies have one system identifier."""
        if not os.path.exists(PROGRAMS + "initdb") or os.geteuid() != 0:
            raise Skipped("this needs PostgreSQL and root")
        self.dir = tempfile.mkdtemp(prefix="ca-pg.")
        self.is_test = "PYTEST_CURRENT_TEST" in os.environ
        self.settings, self.schema, self.is_copy = TEST_SETTINGS * self.is_test + settings, schema, is_copy
        self.prefix = (["ip", "netns", "exec", netns] if netns else without_network()) + AS_POSTGRES
        shutil.chown(self.dir, "postgres", "postgres")

    def __enter__(self):
        try:
            has_shop = self.is_test and self.is_copy and self.schema is None
            if has_shop:
                self.copy_template(type(self).__name__, self.statements_for("shop", "UTF8"), self.prepare_shop)
            else:
                self.initialize()
            with open(self.dir + "/data/pg_hba.conf", "a") as file:
                file.write("host all all 198.18.0.0/16 trust\n")  # the networks of network.py
            self.start()
            if not has_shop:
                self.create("shop", "UTF8", self.schema)
            return self
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_unused):
        if os.path.exists(os.path.join(self.dir, "data", "postmaster.pid")):
            self.control("pg_ctl", "stop", "-m", "immediate")
        shutil.rmtree(self.dir, ignore_errors=True)

    def copy_template(self, name, inputs, prepare):
        """Creates the data directory. `prepare` runs only if no test has yet run it with these inputs and programs."""
        digest = hashlib.sha256(repr((inputs, PROGRAMS, os.path.getmtime(PROGRAMS + "postgres"))).encode())
        path = TEMPLATES / ("%s.%s.tar" % (name, digest.hexdigest()[:16]))
        TEMPLATES.mkdir(parents=True, exist_ok=True)
        with open(TEMPLATES / (name + ".lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not path.exists():
                for outdated in TEMPLATES.glob(name + ".*.tar"):
                    outdated.unlink()
                prepare()
                execute("tar", "-C", self.dir, "-cf", TEMPLATES / (name + ".partial"), "data", code=0)
                (TEMPLATES / (name + ".partial")).rename(path)
                return
            archive = open(path, "rb")
        with archive:
            execute("tar", "-C", self.dir, "-xf", "-", stdin=archive, code=0)

    def initialize(self):
        if not self.is_test:
            self.control(*INITDB)
            return
        words = *INITDB, "--wal-segsize=1"
        self.copy_template("empty" if self.is_copy else "other", words, lambda: self.control(*words))

    def prepare_shop(self):
        self.initialize()
        self.start(TEST_SETTINGS)
        self.create("shop", "UTF8")
        self.control("pg_ctl", "stop", "-m", "fast")
        os.remove(self.dir + "/log.txt")

    def control(self, program, *words):
        with open(os.path.join(self.dir, "control.txt"), "a+") as log:
            done = subprocess.run([*self.prefix, PROGRAMS + program, "-D", self.dir + "/data", *words], check=False,
                                  stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=self.dir, timeout=PATIENCE_S)
            log.seek(0)
            check(done.returncode == 0, "%s: %s" % (program, log.read()[-800:]))

    def start(self, settings=None):
        flags = " ".join("-c " + one for one in settings or self.settings)
        self.control("pg_ctl", "start", "-w", "-l", self.dir + "/log.txt", "-o",
                     "-k %s -h '' -c max_connections=120 %s" % (self.dir, flags))

    def statements_for(self, database, encoding, schema=None, in_use=IN_USE):
        """Returns the SQL that creates a database, and the SQL that fills it. Another schema gets none of `in_use`."""
        return ("CREATE DATABASE %s ENCODING '%s' TEMPLATE template0" % (database, encoding),
                schema_of(RELAY) + in_use if schema is None else schema)

    def create(self, database, encoding, schema=None, in_use=IN_USE):
        creation, content = self.statements_for(database, encoding, schema, in_use)
        self.sql(creation, "postgres")
        self.sql(content, database)

    def place(self, database="shop"):
        return "host=%s user=postgres dbname=%s client_encoding=UTF8" % (self.dir, database)

    def try_sql(self, text, database="shop"):
        return execute(*PSQL, self.place(database), input=text)

    def sql(self, text, database="shop"):
        """The rows of a statement, as text."""
        done = self.try_sql(text, database)
        check(done.returncode == 0, "%s: %s" % (text[:100], done.stderr))
        return done.stdout.strip()

    def wait_rows(self, what, query, wanted=bool, database="shop", seconds=PATIENCE_S):
        """Repeats a query until its rows are the string `wanted`, or that function accepts them. Returns the rows.

        It uses one connection, because a new one costs far more than the query."""
        def poll():
            rows = session.sql(query)
            return (wanted(rows) if callable(wanted) else rows == wanted) and [rows]
        with contextlib.closing(Session(None, self.place(database))) as session:
            return wait_for(what, poll, every=0.05, seconds=seconds)[0]

    def waiting(self, database="shop"):
        return int(self.sql(WAITING, database))

    def wait_empty(self, database="shop", seconds=PATIENCE_S):
        self.wait_rows("an empty outbox", WAITING, "0", database, seconds)


class Standby(Postgres):
    """A streaming copy of `primary`. If it is synchronous, no commit is acknowledged before it has arrived."""

    def __init__(self, primary, is_synchronous=True):
        super().__init__(*primary.settings)
        self.primary, self.names = primary, "*" * is_synchronous

    def __enter__(self):
        self.control("pg_basebackup", "-R", "-c", "fast", "--no-sync", "-h", self.primary.dir)
        self.start()
        self.primary.sql("ALTER SYSTEM SET synchronous_standby_names = '%s'; SELECT pg_reload_conf()" % self.names)
        self.primary.wait_rows("the standby", "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming'",
                               "sync" if self.names else "async")
        return self

    def take_over(self):
        """Kills the primary, and gives its address to the promoted copy."""
        self.primary.control("pg_ctl", "stop", "-m", "immediate")
        self.control("pg_ctl", "promote", "-w")
        self.control("pg_ctl", "stop", "-m", "fast")
        shutil.rmtree(self.primary.dir + "/data")
        os.rename(self.dir + "/data", self.primary.dir + "/data")
        self.primary.start()


def start_pgbouncer(sandbox, shop):
    """Returns the connection string of a pool, with %s for its mode."""
    if not os.path.exists(PGBOUNCER):
        raise Skipped("this needs pgbouncer")
    path = write_file(os.path.join(shop.dir, "pgbouncer.ini"), POOLS.format(dir=shop.dir))
    sandbox.run([*shop.prefix, PGBOUNCER, path], stderr=os.path.join(sandbox.dir, "pgbouncer.txt"),
                stdin=subprocess.DEVNULL)
    place = "host=%s port=6432 user=postgres dbname=%%s" % shop.dir
    wait_for("PgBouncer", lambda: subprocess.run([PROGRAMS + "pg_isready", "-q", "-d", place % "session"],
                                                 check=False).returncode == 0)
    return place


class Session:
    """A connection that stays open between statements."""

    def __init__(self, sandbox, place):
        """Without a sandbox, the caller closes the session."""
        run = sandbox.run if sandbox else subprocess.Popen
        self.process = run([*PSQL, place], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def close(self):
        self.process.kill()
        self.process.communicate()

    def sql(self, text):
        self.process.stdin.write(text + ";\n\\echo done\n")
        self.process.stdin.flush()
        lines = []
        while (line := self.process.stdout.readline()) != "done\n":
            check(line != "", "the session ended at: %s" % text[:100])
            lines.append(line)
        return "".join(lines).strip()


class Relay:
    """One process of changeagent-outbox. `argv` is the program, with what goes before and after it."""

    def __init__(self, sandbox, shop, nodes, name="relay", poll_ms=10, place=None, argv=(RELAY,), env=None):
        self.log = os.path.join(sandbox.dir, name + ".txt")
        self.sandbox, self.env = sandbox, dict(os.environ, **(env or {}))
        self.argv = [*argv, "--postgres", place or shop.place(), "--poll-ms", str(poll_ms)]
        if nodes:
            self.argv += ["--endpoints", endpoints_of(nodes)]
        self.start()

    def start(self):
        self.process = self.sandbox.run(self.argv, stderr=self.log, stdin=subprocess.DEVNULL, env=self.env)

    def said(self):
        return read_text(self.log)

    def wait_for(self, event, count=1):
        def find():
            check(self.process.poll() is None, "the relay ended: %s" % self.said()[-800:])
            return len(re.findall(r" event=(?:%s)\b" % event, self.said())) >= count
        wait_for(event, find)
        return self

    def check_no_trouble(self):
        """A relay also finds the rows that it has passed, but late, and then it logs outbox_row_late."""
        check(self.process.poll() is None and not re.search("event=(outbox_|postgres_failed)", self.said()),
              "the relay's log: %s" % self.said()[-800:])

    def kill(self):
        self.process.kill()
        self.process.wait()


def arrived(node):
    return [bytes(change.get("data", b"")).decode() for change in changes_of(node)]


def numbered(prefix, count):
    """The data of ROWS."""
    return ["%s%d" % (prefix, number + 1) for number in range(count)]


def relay_singly(shop, prefix, count):
    """Commits rows one by one, slowly enough that every active relay gets some. Returns their data."""
    shop.sql("".join(ROW % data + "SELECT pg_sleep(0.003);" for data in numbered(prefix, count)))
    shop.wait_empty()
    return numbered(prefix, count)


def check_arrived(node, wanted):
    found = arrived(node)
    first = next((at for at, pair in enumerate(zip(found, wanted)) if pair[0] != pair[1]), min(len(found), len(wanted)))
    check(found == wanted, "%d changes instead of %d; from change %d on %.200s instead of %.200s" % (
        len(found), len(wanted), first + 1, found[first:first + 5], wanted[first:first + 5]))
