"""`sync` gets a changed value as a patch. The values are random, so only a patch can make a reply small."""
import contextlib
import json
import os
import random
import sqlite3
import time
import types

import msgpack
from kit.backups import backup, restore_in_place
from kit.files import text_of
from kit.gate import Gate
from kit.harness import check
from kit.keys import Watcher, expect, node_and_model, trim
from kit.nodes import storage_counter
from kit.shell import same
from kit.stages import start_fleet, version
from kit.stalls import excused_if, repeated_if_disturbed
from kit.sync import PREFIX, Target, files_at, put_files

SIZE = 100000
QUERY_TIME_S = 0.25  # after this time, a node sends the rest of a page without patches
ZSTD_DICTIONARY = bytes.fromhex("37a430ec")


class Relay(Gate):
    """Counts resets, and measures the longest wait for a reply. `rewrite` may replace the bytes of the node."""

    def __init__(self, node):
        self.resets, self.rewrite = 0, lambda data: data
        self.start_timing()
        super().__init__(node.places()["api"], lambda: False)

    def pass_replies(self, node, client):
        super().pass_replies(node, types.SimpleNamespace(sendall=lambda data: client.sendall(self.rewrite(data)),
                                                         shutdown=client.shutdown))

    def start_timing(self):
        self.replied_at, self.longest_wait_s = None, 0

    def on_reply(self, data):
        self.resets += data.count(b"\xa5reset\xc3")
        now = time.monotonic()
        self.longest_wait_s, self.replied_at = max(self.longest_wait_s, now - (self.replied_at or now)), now

    def places(self):
        return {"api": self.endpoint}


class Site:
    """A node, and a stopped `sync` that has its files."""

    def __init__(self, sandbox, names="abc", sqlite=False):
        _, self.node, self.model = node_and_model(sandbox)
        self.relay = Relay(self.node)
        self.target = Target(sandbox, self.relay, "live", sqlite=sqlite, parent=self.node.dir + ".machine")
        self.put({name: ZSTD_DICTIONARY + random.randbytes(SIZE) for name in names})
        self.fetch(whole=len(names), resets=1)

    def put(self, files):
        return put_files(self.model, self.node, files)

    def edit(self, names):
        files = files_at(self.model)
        return self.put({name: files[name][:5000] + random.randbytes(8) + files[name][5000:] for name in names})

    def fetch(self, whole=0, resets=0, misfits=()):
        """Checks the files, and how many of them have travelled whole."""
        self.relay.reply_bytes = self.relay.resets = 0
        self.relay.start_timing()
        said = self.target.once()
        check(self.target.files() == files_at(self.model), "the files differ")
        same(self.relay.resets, resets)
        with excused_if(lambda: self.relay.longest_wait_s >= QUERY_TIME_S):
            same(round(self.relay.reply_bytes / SIZE), whole)
            same([line.split()[-1] for line in said.splitlines() if "patch does not fit" in line], list(misfits))

    def damage(self, name):
        """Adds the polynomial of CRC-32C, so that `sync` does not notice an edit and fetch all keys again."""
        data = files_at(self.model)[name]
        damaged = (int.from_bytes(data, "little") ^ 0x105EC76F1).to_bytes(len(data), "little")
        with contextlib.closing(sqlite3.connect(self.target.path)) as db, db:
            db.execute("UPDATE changes SET data = ? WHERE key = ?", [damaged, PREFIX + name])


@repeated_if_disturbed
def test_edits_travel_as_patches_if_the_machine_has_their_base(sandbox):
    site = Site(sandbox)
    for names in "a", "ab", "a":
        site.edit(names)
    site.fetch()
    for _ in range(30):  # several pages, so some bases are only staged
        site.edit("c")
    site.fetch()
    kept = files_at(site.model)["a"]
    site.put({"a": None, "b": random.randbytes(SIZE)})
    site.put({"a": kept})
    site.edit("ab")
    site.fetch(whole=2)
    site.edit("c")
    trim(site.node)
    site.fetch(whole=1)


def test_a_line_in_each_of_800_files_is_small_after_many_publishes(sandbox):
    """The bases of neighboring files are in different puts, of which some are large. A node sends whole values when
    the time of a query is over, so a busy machine may need several attempts, but it never reads more."""
    site, names = Site(sandbox, sqlite=True), ["%03d" % number for number in range(800)]

    def add_line(some):
        files = files_at(site.model)
        site.put({name: files[name] + b"one more line\n" for name in some})

    def bytes_after(history):
        for some in history:
            add_line(some)
        site.target.once()
        add_line(names)
        site.relay.reply_bytes, before = 0, storage_counter(site.node, "io", "rchar")
        site.target.once()
        read = storage_counter(site.node, "io", "rchar") - before
        check(read < 60e6, "the node has read %d bytes after %d puts" % (read, len(history)))
        check(site.target.files() == files_at(site.model), "the files differ")
        return site.relay.reply_bytes
    site.put({name: random.randbytes(4000) for name in names})
    for history in [names[first::160] for first in range(0, 160, 4)], [names[::2], names[1::2]]:
        check(any(bytes_after(history) <= 80000 for _ in range(10)),
              "%d bytes after %d puts" % (site.relay.reply_bytes, len(history)))


def test_clients_at_one_cursor_get_their_own_encodings(sandbox):
    site, watcher = Site(sandbox), Watcher(PREFIX)
    watcher.sync(site.node)
    site.edit("a")
    for encodings in [["zstd-patch"], []] * 2:
        row, = expect(site.node, "watch_keys", prefix=PREFIX, encodings=encodings, **watcher.position)["changes"]
        same((len(row["data"]) < 200, "size" in row), (bool(encodings),) * 2)


@repeated_if_disturbed
def test_a_damaged_value_costs_only_its_page(sandbox):
    site = Site(sandbox, sqlite=True)
    for first in range(0, 20000, 1000):
        site.put({"small/%d" % number: b"x" for number in range(first, first + 1000)})
    site.target.once()
    site.damage("b")
    for _ in range(15):
        site.edit("ab")
    site.fetch(whole=2, misfits=[PREFIX + "b"])  # plain compression finds the repetitions within that page


def test_a_node_that_lacks_the_page_of_a_misfit_does_not_complete_half_a_publish(sandbox):
    site = Site(sandbox, sqlite=True)
    lagging = Lagging(site)
    site.damage("b")
    before = site.target.files()
    site.edit("ab")
    site.target.node = lagging
    site.target.start()
    check(lagging.wait_held(site.target.process), text_of(site.target.log))
    check(site.target.files() == before, "a part of the publish is visible")
    lagging.open()
    site.target.wait_files(files_at(site.model))
    same(lagging.resets, 0)


class Lagging(Relay):
    """Answers the first request without patches as a node would that has not got the change, and then holds."""

    def __init__(self, site):
        super().__init__(site.node)
        watcher = Watcher(PREFIX)
        watcher.sync(site.node)
        self.empty = dict(watcher.position, verb="watch_page", synced=True, id=watcher.id)
        self.request, self.rewrite = None, self.replace_reply
        self.should_hold = self.is_after_lag

    def is_after_lag(self):
        if b"watch_keys" not in self.pending:
            return False
        if self.request is None and b"zstd-patch" not in self.pending:
            unpacker = msgpack.Unpacker()
            unpacker.feed(self.pending.partition(b"watch_keys")[2].partition(b"\xa3req")[2])
            self.request = next(unpacker)
            return False
        return self.request is not None

    def replace_reply(self, data):
        """The real reply follows, and is ignored."""
        if self.request is None or self.empty is None:
            return data
        reply, self.empty = msgpack.packb(dict(self.empty, req=self.request, changes=[])), None
        return b"\1\0\2" + len(reply).to_bytes(8, "big") + reply + data


@repeated_if_disturbed
def test_patches_continue_after_a_kill_in_a_download(sandbox):
    site = Site(sandbox)
    for _ in range(20):
        site.edit("abc")
    site.relay.should_hold = lambda: os.path.exists(site.target.state + "/download.db")
    check(site.relay.wait_held(site.target.start().process), "sync has exited")
    site.target.kill()
    site.relay.open()
    site.fetch()


@repeated_if_disturbed
def test_other_values_at_the_same_ids_after_a_restore(sandbox):
    site = Site(sandbox)
    saved = site.node.dir + ".backup"
    check(backup(site.node, saved)[0] == 0, "the backup has failed")
    site.edit("a")
    site.fetch()
    restore_in_place(sandbox, site.node, saved)
    site.model.changes.pop()
    for _ in range(2):
        site.edit("a")
    site.fetch(whole=3, resets=1)
    site.edit("a")
    site.fetch()


def test_a_release_of_twelve_slices_is_compressed_and_survives_a_wrong_slice(sandbox):
    fleet = start_fleet(sandbox, [])
    relay = Relay(fleet.node)
    fleet.machine_connection = ["--endpoints", relay.endpoint]
    machine, flags = fleet.add("edge.a").start(), ["--large", "--stages", "100%", "--bake", "0s", "--expect", "1"]
    machine.check_reloads("v1")
    files = version("v2") | {"file%d" % number: b"%d line\n" % number * 60000 for number in range(14)}
    fleet.publish(files, *flags)
    machine.wait_live(files)
    same(max(json.loads(plan)["slices"] for plan in fleet.log(fleet.plan_key)), 12)
    check(relay.reply_bytes < SIZE, "the machine has received %d bytes" % relay.reply_bytes)
    outdated = []

    def outdate(data):
        """A lagging node has the slice of an earlier release under the same key."""
        if b"watch_page" in data and b"/body/" in data:
            outdated.append(data)
            return data.replace(b"z-last", b"z-lost")
        return data
    relay.rewrite = outdate
    fleet.publish(files := files | version("v3"), *flags)
    machine.wait_live(files)
    machine.check_reloads("v1", "v2", "v3")
    same([b"z-last" in data for data in outdated], [True])
