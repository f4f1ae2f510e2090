"""The Python library follows from a checkpoint after real trims and restores, and from web servers that misbehave.
tests/conformance has the scenarios that all libraries share."""
import hashlib
import http.server
import os
import sqlite3
import threading

from kit.backups import restore_in_place
from kit.checkpoints import Maker, content, listed, wait_listed
from kit.files import directory_in, read_bytes, write_file
from kit.harness import check, run_tool, wait_for
from kit.python_library import Server, changeagent, collect_warnings, raised

Change = changeagent.Change


def read_state(follower, state, last):
    """Applies events until the key `last` arrives. Returns the ids of the resets."""
    resets = []
    while True:
        event = follower.next(60)
        check(event is not None, "no event after %d keys" % len(state))
        if isinstance(event, changeagent.Reset):
            resets.append(event.id)
            state.clear()
        else:
            state[event.key] = event.data
            if event.key == last:
                return resets


def make_checkpoint(sandbox, server):
    Maker(sandbox, [server.node], "m", directory_in(sandbox, "store")).must("checkpoint_listed")
    return wait_listed(server.node)


def test_python_follows_from_a_checkpoint_after_a_trim_and_a_restore(sandbox):
    server, backup, state = Server(sandbox), os.path.join(sandbox.dir, "backup"), {}
    wanted = {"k%d" % number: b"\xff%d" % number for number in range(2400)}
    with changeagent.Client(server.api) as client:
        with client.follow(["t"], consumer="c") as follower:
            first = client.put("old", key="k0", tags=["t"])
            follower.next(60)
            follower.ack()
        changes = [Change(data, key, ["t"]) for key, data in wanted.items()]
        for begin in range(0, 2400, 200):
            client.put_many(changes[begin:begin + 200])
        checkpoint = make_checkpoint(sandbox, server)
        server.trim(20)
        wait_for("a trim past the consumer", lambda: server.first_id() > first.id + 1)
        client.put("", key="end", tags=["t"])
        wanted["end"] = b""
        for options in ({"cursor": first.cursor}, {"consumer": "c", "tags": ["t"]}):
            follower = client.follow(checkpoint=True, **options)
            check(read_state(follower, state, "end") == [checkpoint["id"]] and state == wanted, "%r" % options)
        check(run_tool(server.node, "node", "backup", backup)[0] == 0, "a backup")
        client.put_many([Change("", key, ["t"]) for key in ("lost", "lost too")])
        check(read_state(follower, state, "lost too") == [], "a reset without a cause")
        restore_in_place(sandbox, server.node, backup)
        check(read_state(follower, state, "end") == [checkpoint["id"]] and state == wanted, "after a restore")
        follower.ack()
        follower.close()
        check(server.positions() == {"c": checkpoint["id"] + 1}, "the position: %r" % server.positions())
        check("since" in raised(changeagent.UsageError, client.follow, since=1, checkpoint=True).detail, "since")


class Store(http.server.BaseHTTPRequestHandler):
    """Serves `data` in the ways that `plan` lists, one for each request."""

    data, plan, offsets, release = b"", [], [], threading.Event()

    def do_GET(self):
        way, offset = self.plan.pop(0), int(self.headers.get("Range", "bytes=0-")[6:-1])
        self.offsets.append(offset)
        offset = 0 if way == "ignore range" else offset
        self.send_response({"redirect": 302, "missing": 404}.get(way, 206 if offset else 200))
        self.send_header("Location", "/moved")
        self.send_header("Content-Length", "0" if way == "redirect" else str(len(self.data) - offset))
        if offset:
            self.send_header("Content-Range", "bytes %d-%d/%d" % (offset, len(self.data) - 1, len(self.data)))
        self.end_headers()
        if way in ("whole", "part", "hang"):
            self.wfile.write(self.data[offset:None if way == "whole" else offset + 1000])
        if way == "hang":
            self.release.wait(100)

    def log_message(self, *_):
        pass


def test_python_downloads_checkpoints_from_a_web_server(sandbox):
    server, warnings = Server(sandbox), collect_warnings()
    store = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Store)
    threading.Thread(target=store.serve_forever, daemon=True).start()
    temporary = os.path.join(sandbox.dir, "tmp")
    os.environ.update(TMPDIR=temporary, no_proxy="*")
    with changeagent.Client(server.api) as client:
        client.put_many([Change("old", "k"), Change("new", "k")])
    good = content(make_checkpoint(sandbox, server))
    fields = {}
    front = server.proxy({"on": "checkpoints_are", "do": "set", "fields": fields})

    def follow(data, *plan):
        Store.data, Store.plan[:], Store.offsets[:] = data, plan, []
        fields["checkpoints"] = [dict(listed(server.node)[0], url="http://127.0.0.1:%d/c" % store.server_port,
                                      sha256=hashlib.sha256(data).digest(), bytes=len(data))]
        return client.follow(checkpoint=True)

    with changeagent.Client(front.api, timeout=100) as client:
        check("TMPDIR" in raised(changeagent.Refused, follow(good).next, 60).detail, "no directory for the copy")
        os.mkdir(temporary)
        follower = follow(good, "missing", "part", "ignore range", "part", "redirect", "part", "whole")
        check(follower.next(60) == changeagent.Reset(2) and follower.next(60).data == b"new", "the download")
        check(Store.offsets == [0, 0, 1000, 0, 1000, 1000, 2000] and "404" in "".join(warnings), repr(Store.offsets))

        path = write_file(os.path.join(sandbox.dir, "newer"), good)
        sqlite3.connect(path, isolation_level=None).execute("PRAGMA user_version = 2").connection.close()
        error = raised(changeagent.Refused, follow(read_bytes(path), "whole").next, 60)
        check(error.name == "E_VERSION", str(error))

        follower = follow(good, "hang")
        wait_for("a download", lambda: follower.next(0.01) or Store.offsets)
    wait_for("the end of the download", lambda: all("checkpoint" not in one.name for one in threading.enumerate()))
    check(not os.listdir(temporary), "a copy is left")
    Store.release.set()
