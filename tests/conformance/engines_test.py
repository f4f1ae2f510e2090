#!/usr/bin/python3
"""engines_test.py: the pure engines of the Python and Node libraries, and the pure parts around them, in virtual time.
Both get the same tests. zstd is tested with each runtime that has it."""
import heapq
import json
import os
import random
import subprocess
import sys
import tempfile
import zlib
from typing import Any, Callable, Optional
from unittest import mock

import msgpack

sys.dont_write_bytecode = True
HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.insert(0, os.environ.get("CHANGEAGENT_PYTHON", os.path.join(HERE, "..", "..", "client", "python")))
from changeagent._attempt import Attempt, Refusal  # noqa: E402
from changeagent._encodings import ENCODINGS  # noqa: E402
from changeagent._engine import Engine  # noqa: E402
from changeagent._follow import Follower, Start  # noqa: E402
from changeagent._manual_ack import ManualAck  # noqa: E402
from changeagent._mirror_file import Header, MirrorFile  # noqa: E402
from changeagent._page_queue import PageQueue  # noqa: E402
from changeagent._place import Owner, Place  # noqa: E402
from changeagent._seat import Seat, report_of  # noqa: E402
from changeagent._request import Request  # noqa: E402
from changeagent._saver import Saver  # noqa: E402
from changeagent._stale import StaleHold  # noqa: E402
from changeagent._state import Rows, State, Update  # noqa: E402
from changeagent._state_follow import StateFollower  # noqa: E402
from changeagent._watch import Watcher  # noqa: E402
from changeagent.errors import Error  # noqa: E402
from changeagent.types import Change, Token  # noqa: E402

Message = dict[str, Any]
Driver = Callable[..., Any]
KIB, MIB = 1 << 10, 1 << 20


class Stream(list[list[bytes]]):
    def open(self, *_: Any) -> bool:
        return True

    def receive(self) -> Optional[list[bytes]]:
        return self.pop(0) if self else None

    def close(self) -> None:
        self.clear()


class PythonDriver:
    """The calls of engine_driver.mjs."""

    def __call__(self, name: str, *given: Any) -> Any:
        return getattr(self, name)(*given)

    def open(self, count: int, timeout_ms: Optional[int]) -> list[str]:
        self.engine = Engine(["tcp://node:%d" % (slot + 1) for slot in range(count)], timeout_ms, 1500, self.log)
        self.engine.has_keys, self.holds = True, StaleHold().holds
        self.ends: list[Any] = []
        self.acks, self.queue = ManualAck(), PageQueue()
        self.begin_pages, self.add_page = self.queue.begin, self.queue.add
        return ENCODINGS

    def log(self, *_: Any) -> None:
        pass

    def set_up(self, slot: int, up: bool) -> None:
        self.engine.nodes[slot].up = up

    def is_abandoned(self, slot: int) -> bool:
        return self.engine.nodes[slot].link.is_abandoned

    def done(self, request: Request, reply: Optional[Message]) -> None:
        self.ends.append(request.error.name if request.error else len((reply or {}).get("changes", ())))

    def start(self, verb: str, now_ms: int) -> None:
        request = Request(verb, {"verb": verb, **({"txid": bytes(16), "born": 0} if verb == "put" else {})}, self.done)
        request.is_page, request.is_for_follower = verb in ("watch_keys", "list"), verb == "list"
        request.is_call = not request.is_page
        self.engine.start(request, now_ms)

    def receive(self, slot: int, body: str, now_ms: int) -> None:
        self.engine.receive(slot, bytes.fromhex(body), now_ms)

    def step(self, now_ms: int) -> list[Any]:
        out = [(slot, body.hex()) for slot, body in self.engine.step(now_ms)]
        ends, self.ends = self.ends, []
        return [out, ends, self.engine.next_ms()]

    def attempt(self, steps: list[Any]) -> str:
        attempt = Attempt(True, 0, 10000)
        for name, *given in steps:
            getattr(attempt, name)(*((given[0], Refusal(*given[1:]), 0, 0) if name == "refused" else given))
        return attempt.error + " " + attempt.outcome if attempt.state == "failed" else attempt.state

    def deliver(self, id: int, is_state: bool) -> Any:
        """Returns the token. Id 0 stands for a reset."""
        change = Change(b"")
        change.id = id
        token = getattr(self.acks.on_change(change, is_state) if id else self.acks.on_reset(0), "token")
        return token.resets, token.id

    def position_after(self, token: list[int], head: int) -> int:
        self.acks.take(Token(*token), head)
        return self.acks.limit(head)

    def take_page(self, position: int) -> Any:
        return (self.queue.take(position) or {}).get("scanned_to")

    def path_round_trip(self, hellos_ms: list[int]) -> int:
        link = self.engine.nodes[0].link
        link.reset()
        for took_ms in hellos_ms:
            link.hello_answered(took_ms)
        return link.path_round_trip_ms()

    def window_after(self, size: int, round_trip_ms: int) -> int:
        self.queue.round_trip_ms, page = round_trip_ms, {"encoded": bytes(size)}
        for now_ms in range(1, 1001):
            self.queue.note_arrival(page, -2 * round_trip_ms, now_ms)
            self.queue.adjust(page, now_ms)
        return self.queue.window

    def window_after_call(self, size: int, pages: int) -> int:
        page = {"encoded": bytes(size)}
        for number in range(1, pages + 1):
            self.queue.note_arrival(page, 0, 1000 * number)
        for _ in range(pages):
            self.queue.adjust(page, 1000 * pages)
        return self.queue.window

    def snapshots(self, updates: list[Any], keys: list[str]) -> list[Any]:
        state, states = State(), []
        for id, is_reset, rows in updates:
            update = Update(is_reset)
            for key, value in rows:
                change = Change((value or "").encode(), key=key, delete=value is None)
                change.id = int(value or 0)
                update.add(change)
            changed = state.changed_keys(update)
            state.publish(update, changed, id, "cursor")
            states.append((state.snapshot(), sorted(changed)))
        return [[each.id, len(each), sorted(each),
                 [each[key].decode() if key in each else each.get(key) for key in keys], changed]
                for each, changed in states]

    def open_place(self, hold_s: int) -> None:
        owner = Owner(self.log, lambda error: self.ends.append(error.name), self.log, lambda: "history", self.log)
        self.open_seat()
        self.seat.is_active = self.seat.may_deliver = True
        self.consumer = Place(self.engine, "c", hold_s, owner, b"filter", self.seat)

    def open_seat(self) -> None:
        self.seat = Seat(self.engine, "c", self.log, self.log)

    def step_seat(self, now_ms: int) -> Any:
        self.seat.step(now_ms)
        foreign_ts = str(self.seat.foreign_ts) if self.seat.foreign_ts < 1 << 64 else None
        return [self.seat.state, self.seat.may_deliver, foreign_ts]

    def start_over(self) -> bool:
        return self.seat.start_over()

    def report_position(self, now_ms: int) -> None:
        request = Request("put", report_of({"name": "c", **self.seat.fields()}))
        self.seat.watch(request, now_ms)
        self.engine.start(request, now_ms)

    def step_place(self, now_ms: int) -> str:
        self.consumer.step(now_ms)
        return self.consumer.state

    def place(self, name: str, *given: Any) -> None:
        getattr(self.consumer, name)(*given)

    def open_follower(self, start: Message, now_ms: int) -> None:
        self.stream = Stream()
        kind = StateFollower if start.get("checkpoint") else Follower
        self.reader: Any = kind(self.engine, self.stream, Start(**start), self.log, now_ms)

    def open_watch(self, start: Message, _: int) -> None:
        self.reader = Watcher(self.engine, "", start["cursor"], 0)

    def publish(self, *frames: str) -> None:
        self.stream.append([bytes.fromhex(frame) for frame in frames])

    def learn(self, history: str, id: int) -> None:
        self.engine.learn(history, id)

    def seen(self) -> int:
        return self.engine.seen

    def cursor(self) -> Any:
        return self.reader.cursor()

    def read(self, now_ms: int) -> list[Any]:
        """Returns the id of each change, the type of each other event, and the name of the error."""
        got: list[Any] = []
        try:
            while (event := self.reader.next(now_ms)) is not None or not self.reader.is_waiting():
                if event is not None:
                    got.append(event.id if isinstance(event, Change) else type(event).__name__.lower())
        except Error as error:
            got.append(error.name)
        return got

    def save_twice(self, path: str, position: str) -> str:
        calls, file, pwrite = [], MirrorFile(path, ""), os.pwrite

        def write(fd: int, data: bytes, offset: int) -> int:
            calls.append("body" if offset else "header")
            return pwrite(fd, data, offset)

        def sync(fd: int) -> None:
            calls.append("directory" if os.path.isdir(fd) else "sync" if os.path.exists(path) else "sync-temporary")
        with mock.patch.multiple(os, pwrite=write, fsync=sync), file.locked():
            file.rewrite(Header(position, 0), Rows({"k": b"1"}, {"k": b""}))
            file.append(file.load()[0], ["k"], Rows({}, {}))
        return " ".join(calls)


def node_driver(process: "subprocess.Popen[str]") -> Driver:
    def call(*command: Any) -> Any:
        assert process.stdin is not None and process.stdout is not None
        print(json.dumps(command), file=process.stdin, flush=True)
        return json.loads(process.stdout.readline())
    return call


class Play:
    """An engine whose nodes answer hellos after `rtt_ms`. The test sends all other replies."""
    hello: Message = {}

    def __init__(self, driver: Driver, nodes: int = 2, rtt_ms: int = 1, timeout_ms: Optional[int] = None) -> None:
        self.driver, self.rtt_ms, self.now, self.answers_hellos = driver, rtt_ms, 1000, True
        self.dead: set[int] = set()  # the slots that answer no hello
        self.sent: list[Message] = []
        self.hellos: list[Message] = []
        self.ends: list[Any] = []  # the name of each error, or the number of changes
        self.arriving: list[tuple[int, int, int]] = []
        self.encodings = driver("open", nodes, timeout_ms)
        for slot in range(nodes):
            driver("set_up", slot, True)
        self.wait(3 * rtt_ms)

    def step(self) -> int:
        out, ends, due_ms = self.driver("step", self.now)
        self.ends += ends
        for slot, body in out:
            message = dict(msgpack.unpackb(bytes.fromhex(body)), slot=slot)
            (self.hellos if message["verb"] == "hello" else self.sent).append(message)
            if message["verb"] == "hello" and self.answers_hellos and slot not in self.dead:
                heapq.heappush(self.arriving, (self.now + self.rtt_ms, slot, message["req"]))
        return int(due_ms)

    def wait(self, ms: int) -> None:
        end_ms = self.now + ms
        while self.now < end_ms:
            due_ms = max(self.step(), self.now + 1)
            self.now = min([due_ms, end_ms] + [first[0] for first in self.arriving[:1]])
            while self.arriving and self.arriving[0][0] <= self.now:
                _, slot, number = heapq.heappop(self.arriving)
                self.receive({"verb": "hello_is", "req": number, "version": "1.5.0", "born": 1, **self.hello}, slot)
        self.step()

    def start(self, verb: str) -> None:
        self.driver("start", verb, self.now)
        self.step()

    def receive(self, message: Message, slot: int) -> None:
        self.driver("receive", slot, msgpack.packb(message).hex(), self.now)

    def reply(self, verb: str, to: int = -1, **fields: Any) -> None:
        self.receive({"verb": verb, "req": self.sent[to]["req"], **fields}, self.sent[to]["slot"])
        self.step()

    def parts(self, verb: str, count: int, pause_ms: int, to: int = -1, only: Optional[int] = None) -> None:
        body = msgpack.packb({"verb": verb, "req": self.sent[to]["req"], "changes": [{"id": 1, "data": bytes(999)}]})
        for part in range(count)[:only]:
            begin, end = len(body) * part // count, len(body) * (part + 1) // count
            self.wait(pause_ms)
            self.reply("reply_part", to, size=len(body), offset=begin, data=body[begin:end])

    def cut(self) -> None:
        slot = self.sent[-1]["slot"]
        for up in (False, True):
            self.driver("set_up", slot, up)
            self.wait(2 * self.rtt_ms)


# ---- the limit of requests in flight ----

def test_retries_are_sent_although_no_new_request_may_be(driver: Driver) -> None:
    play, most = Play(driver), 4096
    for _ in range(most + 1):
        driver("start", "put", play.now)
    play.step()
    assert len(play.sent) == most
    play.cut()
    assert [put["attempt"] for put in play.sent[most:]] == [2] * most


# ---- time limits ----

def test_a_reply_that_moves_is_awaited_and_so_are_those_behind_it(driver: Driver) -> None:
    play = Play(driver)
    play.start("get")
    play.start("head")
    play.parts("get_is", 100, 700, 0)
    play.reply("head_is")
    assert (play.ends, len(play.sent)) == ([1, 0], 2)
    assert all(hello["notices"] and hello["parts"] and hello["quiet"] for hello in play.hellos)


def test_an_upload_that_moves_is_sent_once(driver: Driver) -> None:
    play = Play(driver)
    play.start("put")
    for _ in range(340):
        play.wait(500)
        play.reply("working", req=0, wait_ms=500)
    play.reply("put_done")
    assert (play.ends, len(play.sent)) == ([0], 1)


def test_a_timeout_that_was_set_bounds_a_call_but_not_a_page(driver: Driver) -> None:
    for verb, reply, early, late in (("get", "get_is", ["E_TIMEOUT"], ["E_TIMEOUT"]),
                                     ("watch_keys", "watch_page", [], [1])):
        play = Play(driver, timeout_ms=1000)
        play.start(verb)
        play.parts(reply, 20, 250, only=4)
        assert play.ends == early
        play.parts(reply, 20, 1200)
        assert (play.ends, len(play.sent)) == (late, 1)


def test_the_default_timeout_counts_from_the_last_progress(driver: Driver) -> None:
    play = Play(driver)
    play.start("get")
    play.parts("get_is", 100, 1000, only=40)
    play.wait(29999)
    assert play.ends == [] and len(play.sent) > 1
    play.wait(1)
    assert play.ends == ["E_TIMEOUT"]


def test_a_call_that_is_always_cut_ends(driver: Driver) -> None:
    play = Play(driver)
    play.start("get")
    for _ in range(8):
        play.parts("get_is", 100, 1000, only=20)
        play.cut()
    assert play.ends == ["E_TIMEOUT"]


def test_patience_allows_for_the_round_trip(driver: Driver) -> None:
    for rtt_ms, patience_ms in ((1, 1500), (60, 1500), (600, 3900), (1500, 7500)):
        play = Play(driver, rtt_ms=rtt_ms)
        play.start("put")
        play.wait(patience_ms + rtt_ms - 1)  # the next node answers a hello first
        assert len(play.sent) == 1
        play.wait(1)
        assert [message["slot"] for message in play.sent] == [0, 1]


def test_quick_replies_do_not_hide_a_lost_request(driver: Driver) -> None:
    play = Play(driver)
    play.start("head")
    for _ in range(15):
        play.start("get")
        play.parts("get_is", 2, 49)
    play.wait(31)
    assert [message["slot"] for message in play.sent if message["verb"] == "head"] == [0, 1]


def test_slow_replies_do_not_hide_a_lost_request(driver: Driver) -> None:
    for parts, pause_ms in ((1, 600), (3, 400)):
        play = Play(driver)
        play.start("head")
        for _ in range(12):
            play.start("get")
            play.parts("get_is", parts, pause_ms, len(play.sent) - 1)
        assert [message["slot"] for message in play.sent if message["verb"] == "head"][:2] == [0, 1]


def test_a_reply_may_be_behind_those_to_later_requests(driver: Driver) -> None:
    play = Play(driver)
    for verb in ("put", "get", "get"):
        play.start(verb)
        play.wait(100)
    play.parts("get_is", 20, 700, 1)
    play.parts("get_is", 20, 700, 2)
    play.reply("put_done", 0)
    assert (play.ends, len(play.sent)) == ([1, 1, 0], 3)


def test_a_quiet_node_must_answer_before_it_is_used(driver: Driver) -> None:
    for verb in ("put", "get"):
        for dead, slot in ((set(), 0), ({0}, 1), ({0, 1}, 2)):
            play = Play(driver, nodes=3)
            play.wait(26000)
            play.dead = dead
            play.start(verb)
            play.wait(2 + 250 * len(dead))
            assert [message["slot"] for message in play.sent] == [slot]


def test_long_polls_need_no_hellos(driver: Driver) -> None:
    play = Play(driver, nodes=3)
    play.wait(600000)
    play.hellos = []
    for _ in range(20):
        play.start("watch_keys")
        play.wait(1)
        play.reply("working", wait_ms=5000)
        play.wait(5100)
        play.reply("watch_page")
    assert len(play.ends) == 20 and len(play.hellos) <= 2


def test_no_copies_pile_up_while_the_link_pauses(driver: Driver) -> None:
    for verb, reply in (("watch_keys", "watch_page"), ("put", "put_done")):
        play = Play(driver, nodes=3)
        play.start(verb)
        play.dead = {0, 1, 2}
        play.wait(12000)
        play.dead = set()
        for _ in range(20):
            play.reply("working", req=0 if verb == "put" else play.sent[0]["req"], wait_ms=500)
            play.wait(500)
        play.reply(reply)
        assert (play.ends, len(play.sent)) == ([0], 1)


def test_a_reply_that_is_stuck_halfway_is_given_up_when_another_node_is_asked(driver: Driver) -> None:
    for parts in (0, 3):
        play = Play(driver)
        play.start("watch_keys")
        play.parts("watch_page", 10, 500, only=parts)
        play.dead = {0, 1}
        play.wait(12000)
        assert not driver("is_abandoned", 0)
        play.dead = {0}
        play.wait(3010)
        assert play.sent[1]["slot"] == 1 and driver("is_abandoned", 0) == (parts > 0)


def test_to_upload_a_write_again_is_no_progress_but_a_moving_copy_may_finish(driver: Driver) -> None:
    for is_refused, upload_s, copies in ((True, 8, 5), (False, 8, 3), (True, 80, 2), (False, 80, 2)):
        play, uploaded = Play(driver, nodes=1), 0
        play.start("put")
        while not play.ends:
            if uploaded < len(play.sent):
                uploaded += 1
                for _ in range(2 * upload_s):
                    play.wait(500)
                    play.reply("working", req=0, wait_ms=500)
                assert not play.ends
                if is_refused:
                    play.reply("failed", error="E_NO_LEADER", retryable=True)
            play.wait(100)
        assert len(play.sent) == copies, (is_refused, upload_s, len(play.sent))


def test_a_page_waits_for_its_turn(driver: Driver) -> None:
    play = Play(driver)
    play.start("watch_keys")
    for _ in range(10):
        play.reply("working", wait_ms=5000)
        play.wait(6499)
    assert (play.ends, len(play.sent)) == ([], 1)
    play.wait(2)
    assert len(play.sent) == 2


def test_a_page_through_a_proxy_outlives_the_timeout(driver: Driver) -> None:
    play = Play(driver, nodes=1)
    play.answers_hellos = False  # their replies are behind the page
    play.start("watch_keys")
    play.wait(45000)
    play.reply("watch_page")
    assert (play.ends, len(play.sent)) == ([0], 1) and len(play.hellos) < 25


def test_slow_pages_through_a_proxy_are_repeated_only_at_first(driver: Driver) -> None:
    play = Play(driver)
    for _ in range(5):
        first = len(play.sent)
        play.start("watch_keys")
        play.wait(2600)
        play.reply("watch_page", first, changes=[{"id": 1, "data": bytes(32 * KIB)}])
    assert (play.ends, len(play.sent)) == ([1] * 5, 6)


def test_hellos_are_rare(driver: Driver) -> None:
    play = Play(driver, nodes=3, rtt_ms=1500)
    play.wait(3600000)
    assert len(play.hellos) < 35
    play.hellos = []
    play.start("put")
    play.wait(1550)
    assert len(play.sent) == 1 and len(play.hellos) <= 4


# ---- pages ----

def test_pages_shrink_after_a_cut_and_grow_while_they_are_quick(driver: Driver) -> None:
    play = Play(driver)
    play.start("watch_keys")
    play.parts("watch_page", 10, 500, only=3)
    play.cut()
    for took_ms in (1300, 10, 10, 10, 10, 10, 10):
        play.wait(took_ms)
        play.reply("watch_page")
        play.start("watch_keys")
    assert [message["bytes"] // KIB for message in play.sent] == [0, 32, 32, 64, 128, 256, 512, 0, 0]


def test_pages_of_a_follower_grow_only_while_round_trips_take_much_of_their_time(driver: Driver) -> None:
    for rtt_ms, times_ms, limits in ((40, (50, 50, 50, 50, 50, 200, 400), [1, 2, 4, 8, 10, 10, 10, 8]),
                                     (1, (2, 2), [1, 1, 1]), (100, (900, 900), [1, 1, 1])):
        play = Play(driver, rtt_ms=rtt_ms)
        play.start("list")
        for took_ms in times_ms:
            play.wait(took_ms)
            play.reply("list_is")
            play.start("list")
        assert [message["limit"] // 1000 for message in play.sent] == limits
        assert all(sent["bytes"] == (min(limit, 4) * MIB if limit > 1 else 0) for sent, limit in zip(play.sent, limits))


def test_parts_that_do_not_fit_are_dropped(driver: Driver) -> None:
    play = Play(driver)
    play.start("get")
    body = msgpack.packb({"verb": "get_is", "req": play.sent[0]["req"]})
    size, large = len(body), msgpack.packb({"verb": "get_is", "req": play.sent[0]["req"], "x": bytes(8 * MIB)})
    nested = msgpack.packb({"verb": "reply_part", "req": play.sent[0]["req"], "size": size, "offset": 0, "data": body})
    for parts in ([(size, 5, body[5:])], [(size - 1, 0, body)], [(size, 0, body[:5]), (size + 1, 5, body[5:])],
                  [(size, 0, body[:5]), (size, 4, body[5:]), (size, 5, body[5:])], [(len(large), 0, large)],
                  [(len(nested), 0, nested)]):
        for whole, offset, data in parts:
            play.reply("reply_part", size=whole, offset=offset, data=data)
        assert play.ends == []
    play.reply("reply_part", size=size, offset=0, data=body)
    assert play.ends == [0]


def zstd_frame(data: bytes) -> bytes:
    """Of raw blocks, as RFC 8878 defines them, with a window of 1 MiB."""
    blocks = [data[at:at + 128 * KIB] for at in range(0, len(data), 128 * KIB)]
    return b"\x28\xb5\x2f\xfd\x00\x50" + b"".join(
        (len(block) << 3 | (number == len(blocks))).to_bytes(3, "little") + block
        for number, block in enumerate(blocks, 1))


def test_compressed_pages_must_keep_their_size(driver: Driver) -> None:
    play = Play(driver)
    small, large = (msgpack.packb([{"id": 1, "data": bytes(size)}] * 2) for size in (KIB, 3 * MIB))
    for encoding in play.encodings:
        compress = {"deflate": zlib.compress, "zstd": zstd_frame}[encoding]
        play.ends, encoded = [], compress(small)
        pages = [(encoding, encoded, len(small) + wrong) for wrong in (0, -1, 1)] + [
            (encoding, encoded[:-3], len(small)), (encoding, compress(large), len(large)),
            (encoding, compress(large), len(small)), (encoding, compress(b"\x91\x01"), 2), ("?", encoded, len(small))]
        for name, data, size in pages:
            play.start("watch_keys")
            play.reply("watch_page", encoding=name, encoded=data, decoded_size=size)
        assert play.ends == [2] + ["E_BAD_MESSAGE"] * 7, play.ends


def test_stale_states_wait_until_the_node_is_current_or_stands_still(driver: Driver) -> None:
    Play(driver)
    for id, is_stale, replaces_state, now_ms, holds in (
            (1, True, False, 0, False), (2, True, True, 50000, True), (3, True, True, 59000, True),
            (3, True, True, 68999, True), (3, True, True, 69000, False), (4, True, True, 70000, True),
            (4, False, True, 70001, False)):
        assert driver("holds", id, is_stale, replaces_state, now_ms) == holds, now_ms
    assert [driver("holds", id, True, True, id * 5000) for id in range(20, 34)] == [True] * 12 + [False, True]


# ---- the outcome of a write ----

def test_a_write_is_not_done_only_if_every_send_was_refused(driver: Driver) -> None:
    sent, silence, timeout, deadline = ["sent", 0, 1000], ["tick", 1000], ["tick", 10000], ["set_end", 500, 100]

    def refused(send: int, error: str, outcome: str = "none") -> list[Any]:
        return ["refused", send, error, error in ("E_BUSY", "E_OPEN"), outcome]
    cases: list[tuple[str, list[Any]]] = [
        ("E_TIMEOUT none", [timeout]),
        ("E_OPEN open", [sent, timeout]),
        ("E_BUSY none", [sent, refused(1, "E_BUSY"), timeout]),
        ("E_DENIED none", [sent, refused(1, "E_DENIED")]),
        ("E_DENIED open", [sent, silence, sent, refused(2, "E_DENIED")]),
        ("E_DENIED open", [sent, silence, sent, refused(1, "E_DENIED")]),
        ("E_DENIED open", [sent, ["lost"], sent, refused(2, "E_DENIED")]),
        ("E_DENIED open", [sent, refused(1, "E_OPEN", "open"), sent, refused(2, "E_DENIED")]),
        ("E_DENIED none", [sent, silence, sent, refused(1, "E_BUSY"), refused(2, "E_DENIED")]),
        ("E_REJECTED final", [sent, silence, sent, refused(2, "E_REJECTED", "final")]),
        ("sent", [sent, silence, sent, refused(1, "E_BUSY")]),
        ("E_CLOSED none", [["end", "E_CLOSED"]]),
        ("E_OPEN open", [sent, ["end", "E_CLOSED"]]),
        ("E_DENIED open", [sent, ["end", "E_DENIED"]]),
        ("E_ABORTED none", [deadline, sent, refused(1, "E_ABORTED")]),
        ("E_ABORTED none", [deadline, sent, refused(1, "E_BUSY"), ["tick", 500]]),
        ("ready", [deadline, sent, refused(1, "E_BUSY"), ["tick", 499]]),
        ("ready", [deadline, sent, ["lost"], ["tick", 500]]),
        ("paused", [deadline, sent, ["lost"], sent, refused(2, "E_ABORTED")]),
        ("E_OPEN open", [deadline, sent, ["tick", 1600]])]
    for result, steps in cases:
        assert driver("attempt", steps) == result, steps


# ---- pushed pages, as in page_queue_test.c ----

def test_a_page_is_given_out_only_where_it_starts(driver: Driver) -> None:
    def add(since: int, end: int, sent: int = 1) -> Any:
        return driver("add_page", {"since": since, "scanned_to": end, "sent": sent})
    Play(driver)
    driver("begin_pages", 10)
    assert [add(10, 20), add(10, 20), add(21, 30), add(20, 30), add(0, 40, 0)] == [True, False, False, True, True]
    assert [driver("take_page", position) for position in (10, 20, 29, 30)] == [20, 30, None, None]
    assert not add(40, 50) and not add(0, 50, 0)


def test_the_window_is_what_the_program_reads_in_three_round_trips(driver: Driver) -> None:
    for size, round_trip_ms, window in ((99 * KIB, 0, 6000 * KIB), (99 * KIB, 40, 12000 * KIB),
                                        (99 * KIB, 200, 32 * MIB), (0, 0, 750 * KIB), (3 * KIB, 40, MIB)):
        Play(driver)
        assert driver("window_after", size, round_trip_ms) == window, (size, round_trip_ms)


def test_pages_that_arrived_during_a_call_do_not_multiply_the_window(driver: Driver) -> None:
    Play(driver)
    assert driver("window_after_call", 63 * KIB, 4) == 64 * KIB


def test_a_queue_lengthens_the_round_trip_of_the_path_only_a_little(driver: Driver) -> None:
    Play(driver)
    for hellos_ms, path_ms in (([3000, 50, 200], 200), ([50, 1100], 250), ([700, 2100], 700)):
        assert driver("path_round_trip", hellos_ms) == path_ms, hellos_ms


# ---- acknowledgements, as in manual_ack_test.c ----

def test_a_position_ends_before_the_first_change_that_is_not_acknowledged(driver: Driver) -> None:
    Play(driver)
    first, second, third = (driver("deliver", id, False) for id in (5, 8, 9))
    assert [driver("position_after", token, 99) for token in ([0, 9], second, first, third)] == [4, 8, 8, 99]
    driver("deliver", 20, False)
    assert driver("position_after", third, 99) == 19


def test_a_state_has_no_position_until_its_last_row_is_acknowledged(driver: Driver) -> None:
    Play(driver)
    for end in 30, 20:
        earlier, start = driver("deliver", 40, False), driver("deliver", 0, True)
        assert driver("position_after", earlier, 99) == -1
        first, last, _, _ = (driver("deliver", id, id < end) for id in (3, 7, end + 1, end + 2))
        tokens = [earlier[0], 7], start, first, last
        assert [driver("position_after", token, 99) for token in tokens] == [-1, -1, -1, end]


# ---- the position of a named consumer ----

class Consumer(Play):
    """It has read its row, which is at position 5 unless `exists` is False. The log ends at change 7."""

    def __init__(self, driver: Driver, own_hold_s: int = 0, exists: bool = True, **row: Any) -> None:
        super().__init__(driver, nodes=1)
        driver("open_place", own_hold_s)
        self.report()
        assert self.sent[0]["consistency"] == "linearizable", "a node that lags has an older position"
        self.reply("consumers_are", last_id=7, born=1,
                   consumers=[{"name": "c" if exists else "d", "position": 5, "follows": b"filter", **row}])

    def report(self, after_ms: int = 0, call: Any = None) -> Any:
        """Returns the report that is sent, if any."""
        self.wait(after_ms)
        count = len(self.sent)
        if call:
            self.driver("place", *call)
        self.state = self.driver("step_place", self.now)
        self.wait(3)
        return next((msgpack.unpackb(put["body"]) for put in self.sent[count:] if "body" in put), None)

    def position(self, after_ms: int = 0, call: Any = None) -> Any:
        return (self.report(after_ms, call) or {}).get("position")


def test_a_position_counts_as_stored_only_as_far_as_it_was_sent_and_confirmed(driver: Driver) -> None:
    play = Consumer(driver)
    assert play.position() is None and play.position(0, ["advance", 6]) == 6
    driver("place", "advance", 7)
    play.reply("put_done")
    assert play.position(900) is None and play.position(100) == 7
    play.reply("failed", error="E_CORRUPT")
    assert play.position(1000, ["advance", 6]) == 7
    play.reply("put_done")
    assert play.position(1000) is None and play.position(0, ["advance", 8]) == 8
    driver("place", "advance", 9)
    assert play.position(0, ["finish", play.now]) == 9 and not play.ends


def test_a_new_consumer_runs_only_when_its_start_is_stored(driver: Driver) -> None:
    for start in 0, 3:
        play = Consumer(driver, exists=False)
        assert play.position(0, ["begin", start]) == start and play.state == "registering"
        play.reply("failed", error="E_CORRUPT")
        assert play.position(1000) == start and play.state == "registering"
        play.reply("put_done")
        assert play.position(1000) is None and play.state == "running"


def test_a_position_that_can_never_be_stored_ends_the_follower(driver: Driver) -> None:
    for error in "E_DENIED", "E_LIMIT":
        play = Consumer(driver)
        play.report(0, ["advance", 6])
        play.reply("failed", error=error)
        assert play.ends == [error]


def test_a_hold_is_renewed_after_a_third_of_its_time(driver: Driver) -> None:
    play = Consumer(driver, own_hold_s=9)
    for _ in range(2):
        assert play.report(100)["hold_s"] == 9
        play.reply("put_done")
        assert play.report(2900) is None


def test_only_idle_progress_without_a_hold_is_deferred_and_a_stop_stores_it(driver: Driver) -> None:
    page = {"scanned_to": 20, "last_id": 1000, "may_defer": True}
    for is_deferred, row, changes, count in ((True, {}, {}, 0), (False, {"hold_s": 9}, {}, 0), (False, {}, {}, 1),
                                             (False, {}, {"may_defer": False}, 0), (False, {}, {"first_id": 990}, 0),
                                             (False, {"own_hold_s": 9}, {}, 0)):
        play = Consumer(driver, **row)
        driver("place", "note_page", dict(page, scanned_to=6), 0, 5, play.now)
        assert play.position(0, ["advance", 6]) == 6
        play.reply("put_done")
        driver("place", "note_page", {**page, **changes}, count, 6, play.now)
        assert play.position(1000, ["advance", 20]) == (None if is_deferred else 20), (row, changes, count)
        assert not is_deferred or play.position(0, ["finish", play.now]) == 20


def test_a_position_is_proven_only_if_no_earlier_process_can_have_passed_the_fork(driver: Driver) -> None:
    assert Consumer(driver).report(0, ["cross", 6]) is None
    report = Consumer(driver).report(0, ["cross", 7])
    assert report["position"] == 5 and report["proven"]


# ---- the seat of a named consumer ----

class Claimant(Play):
    """It has sent its first claim."""

    def __init__(self, driver: Driver) -> None:
        super().__init__(driver, nodes=1)
        driver("open_seat")
        self.process = self.claim()["process"]

    def look(self, after_ms: int = 0) -> Any:
        """Returns the state, whether changes may be delivered, and from which log time on a position resets a copy."""
        self.wait(after_ms)
        found = self.driver("step_seat", self.now)
        self.wait(3)
        return tuple(found)

    def claim(self) -> Any:
        assert self.look()[:2] == ("asking", False)
        body = msgpack.unpackb(self.sent[-1]["body"])
        assert body["claim"]
        return body

    def notice(self, process: int) -> None:
        self.receive({"verb": "claim_again", "req": 1, "process": process}, 0)


def test_a_standby_claims_again_only_when_it_is_told_to(driver: Driver) -> None:
    for wait_ms, foreign_ts in (1500, None), (2100, str(2 ** 62 + 1)), (15100, "0"):
        play = Claimant(driver)
        play.reply("failed", error="E_LOCKED", outcome="final", born=2 ** 62)
        count = len(play.sent)
        play.notice(play.process + 1)
        assert play.look() == play.look(1400) == ("standby", False, None) and len(play.sent) == count
        play.wait(wait_ms - 1400)
        play.notice(play.process)
        assert not play.claim()["resumes"]
        play.reply("put_done")
        assert play.look() == ("active", True, foreign_ts)


def test_a_notice_that_precedes_the_answer_is_not_lost(driver: Driver) -> None:
    play = Claimant(driver)
    play.notice(play.process)
    play.reply("put_done")
    assert play.claim()["resumes"]


def test_a_deposed_process_starts_over_when_its_reports_have_ended(driver: Driver) -> None:
    play = Claimant(driver)
    play.reply("put_done")
    driver("report_position", play.now)
    assert play.look() == ("active", True, None)
    report = len(play.sent) - 1
    play.notice(play.process)
    assert play.claim()["resumes"]
    play.reply("failed", error="E_LOCKED", outcome="final")
    assert play.look()[:2] == ("deposed", False) and not driver("start_over")
    play.reply("failed", report, error="E_LOCKED", outcome="final")
    assert driver("start_over") and not play.claim()["resumes"]
    play.reply("put_done")
    assert play.look() == ("active", True, "0")


def test_an_unconfirmed_position_pauses_delivery_only_while_nothing_arrives(driver: Driver) -> None:
    play = Claimant(driver)
    play.reply("put_done")
    driver("report_position", play.now)
    play.answers_hellos = False
    assert play.look(600)[1]
    play.receive({"verb": "working"}, 0)
    assert play.look(600)[1] and not play.look(500)[1]
    play.reply("put_done")
    assert play.look()[1]


def test_after_an_absence_the_node_must_answer_first(driver: Driver) -> None:
    play = Claimant(driver)
    play.reply("put_done")
    assert play.look()[1] and play.look(2500)[1] and not play.look(3100)[1]
    play.reply("head_is")
    assert play.look(3100)[1], "a program that is always absent gets changes too"


def test_without_seats_a_process_is_always_active(driver: Driver) -> None:
    for error in "E_BAD_REQUEST", "E_UNSUPPORTED":
        play = Claimant(driver)
        play.reply("failed", error=error)
        driver("report_position", play.now)
        assert play.look()[1] and "process" not in msgpack.unpackb(play.sent[-1]["body"])
        play.notice(play.process)
        assert play.look()[1] and msgpack.unpackb(play.sent[-1]["body"])["resumes"]


# ---- followers ----

CLUSTER, OLD, NEW, OTHER = "c" * 32, "1" * 16, "2" * 16, "3" * 16
HASH, NO_HASH = b"h" * 32, bytes(32)


def cursor(id: int, history: str = OLD, hash: bytes = HASH, cluster: str = CLUSTER) -> str:
    return "ca1.%s.%s.%d.%s" % (cluster, history, id, hash.hex())


def rows(*ids: int) -> list[Message]:
    return [{"id": id, "hash": HASH, "key": "k", "data": b""} for id in ids]


class Reader(Play):
    """A follower or a watch, by default after change 5. `got` has what it has delivered, and then its error."""
    hello = {"cluster": CLUSTER, "history": OLD, "stream": "tcp://node:9"}

    def __init__(self, driver: Driver, kind: str = "follower", nodes: int = 1, **start: Any) -> None:
        super().__init__(driver, nodes)
        self.got: list[Any] = []
        driver("open_" + kind, {"cursor": cursor(5), **start}, self.now)
        self.run()

    def run(self, ms: int = 60) -> None:
        for _ in range(3):
            if not (self.got and str(self.got[-1]).startswith("E_")):
                self.got += self.driver("read", self.now)
            self.wait(ms // 2)

    def answer(self, verb: str, **fields: Any) -> None:
        self.reply(verb, **fields)
        self.run()

    def page(self, end: int, *ids: int, history: str = OLD, **fields: Any) -> None:
        self.answer("list_is", **{"changes": rows(*ids), "scanned_to": end, "next": cursor(end, history),
                                  "at_end": True, **fields})

    def head(self, history: str = NEW, **fields: Any) -> None:
        """By default, `history` continues the old one without a loss up to change 5."""
        assert (self.sent[-1]["verb"], self.sent[-1].get("consistency")) == ("head", "linearizable")
        self.answer("head_is", **{"cursor": cursor(9, history), "parent": OLD, "fork_id": 5, "fork_committed": True,
                                  **fields})

    def publish(self, verb: str, topic: bytes = b"a", **fields: Any) -> None:
        self.driver("publish", topic.hex(), msgpack.packb({"verb": verb, "history": OLD, **fields}).hex())
        self.run()

    def event(self, id: int, prev: int, **fields: Any) -> None:
        self.publish("event", prev=prev, **rows(id)[0], **fields)


def test_a_follower_crosses_a_fork_only_with_a_proof(driver: Driver) -> None:
    before, failed = {"fork_id": 4}, {"verb": "failed"}
    cases: list[tuple[str, bytes, int, Message, Optional[Message]]] = [
        (NEW, HASH, 5, {}, None),
        (NEW, NO_HASH, 0, {}, None),
        (OLD, HASH, 0, {"cursor": cursor(9)}, None),
        (OLD, HASH, 0, {"cursor": ""}, None),
        ("E_HISTORY", HASH, 6, {}, None),
        ("E_HISTORY", HASH, 0, {"parent": OTHER}, None),
        ("E_HISTORY", HASH, 0, {"cursor": cursor(9, NEW, cluster="d" * 32)}, None),
        ("E_HISTORY", NO_HASH, 0, before, None),
        ("E_HISTORY", NO_HASH, 0, {"fork_committed": False}, None),
        ("E_HISTORY", HASH, 0, {**before, "cursor": cursor(9, NEW, NO_HASH)}, None),
        (NEW, HASH, 5, before, {"verb": "list_is", "first_id": 6}),
        ("E_HISTORY", HASH, 0, before, {"verb": "list_is", "first_id": 7}),
        ("E_HISTORY", HASH, 0, before, {**failed, "error": "E_AHEAD"}),
        ("E_HISTORY", HASH, 0, before, {**failed, "error": "E_TRUNCATED"}),
        ("E_DENIED", HASH, 0, before, {**failed, "error": "E_DENIED"}),
        (OLD, HASH, 0, before, {**failed, "error": "E_HISTORY"})]
    for case in cases:
        result, hash, learned, head, proof = case
        play = Reader(driver, cursor=cursor(5, OLD, hash))
        driver("learn", OLD, learned)
        play.answer("failed", error="E_HISTORY")
        play.head(**head)
        if proof:
            assert (play.sent[-1]["cursor"], play.sent[-1]["consistency"]) == (cursor(5, NEW), "linearizable"), case
            play.answer(**proof)
        if result.startswith("E_"):
            assert play.got == [result] and driver("cursor") == cursor(5, OLD, hash), case
        else:
            assert not play.got and play.sent[-1].get("limit") != 1, case
            assert play.sent[-1]["cursor"] == driver("cursor") == cursor(5, result, hash), case


def test_a_follower_stays_in_its_history_while_another_node_serves_it(driver: Driver) -> None:
    for other in OLD, NEW:
        play = Reader(driver, nodes=2)
        play.answer("failed", error="E_HISTORY")
        play.head()
        slot = play.sent[-1]["slot"]
        assert slot != play.sent[-2]["slot"]
        play.head(other)
        assert play.sent[-1]["cursor"] == cursor(5, other) and (play.sent[-1]["slot"] == slot) == (other == OLD)


def test_nothing_of_another_history_is_delivered_however_it_arrives(driver: Driver) -> None:
    for way in "page", "event", "progress", "heartbeat":
        play = Reader(driver)
        if way == "page":
            play.page(6, 6, history=NEW)
        else:
            play.page(5)
            if way == "event":
                play.event(6, 5, history=NEW)
            else:
                play.publish("progress", b"a" if way == "progress" else b"h", head=5, prev=5, history=NEW)
        play.head(fork_id=4, cursor=cursor(9, NEW, NO_HASH))
        assert play.got == ["E_HISTORY"], way


def test_a_follower_reads_a_page_when_its_stream_has_connected_again(driver: Driver) -> None:
    play = Reader(driver)
    play.page(5)
    play.publish("progress", head=5, prev=5)
    play.event(6, 5)
    driver("publish", b"welcome".hex())
    play.event(7, 6)
    assert play.got == [6] and play.sent[-1]["cursor"] == cursor(6)
    play.page(6)
    assert play.got == [6, 7]


def test_the_old_site_ends_a_follower_only_if_it_keeps_answering(driver: Driver) -> None:
    play = Reader(driver)
    play.answer("failed", error="E_HISTORY")
    play.head()
    for has_page, got in (False, []), (True, []), (False, []), (False, ["E_HISTORY"]):
        if has_page:
            play.page(5, history=NEW, at_end=False)
        play.answer("failed", error="E_HISTORY")
        play.head(OLD, parent=OTHER)
        assert play.got == got
        play.wait(20000)
        play.run()


def test_a_copy_of_current_values_has_no_cursor_and_crosses_no_fork_until_it_is_complete(driver: Driver) -> None:
    for end in 8, 9:
        play = Reader(driver, cursor=cursor(0), tags=["t"], current_until=7)
        assert play.sent[-1]["current"] and play.sent[-1]["until"] == 7
        play.page(3, 3, is_current=True, last_id=9, at_end=False)
        play.page(7, 7, is_current=True, last_id=8)
        assert "current" not in play.sent[-1] and play.sent[-1]["min_id"] == 9 and driver("cursor") == ""
        play.page(end, end, at_end=False)
        assert driver("cursor") == (cursor(9) if end == 9 else "")
        play.answer("failed", error="E_HISTORY")
        play.head(fork_id=9)
        assert play.got == [3, 7, end] + ["E_HISTORY"] * (end == 8)


def test_only_the_first_page_from_the_oldest_change_may_skip_a_trim(driver: Driver) -> None:
    play = Reader(driver, cursor="", oldest=True)
    play.answer("failed", error="E_TRUNCATED", first_id=4)
    assert play.sent[-1]["since"] == 3
    play.page(4, 4, at_end=False)
    play.answer("failed", error="E_TRUNCATED", first_id=6)
    assert play.got == [4, "E_TRUNCATED"]


def test_a_trim_is_an_error_unless_the_stream_shows_that_it_had_no_change_of_the_tags(driver: Driver) -> None:
    for verb in "event", "progress":
        for prev in 5, 6:
            play = Reader(driver, tags=["t"])
            play.answer("failed", error="E_TRUNCATED", first_id=8)
            play.publish(verb, b"tt\0", id=9, head=8, prev=prev)
            assert play.got == ["E_TRUNCATED"] * (prev == 6)
            assert prev == 6 or play.sent[-1]["cursor"] == cursor(8, OLD, NO_HASH)
    filters: list[Message] = [{}, {"tags": ["t/*"]}, {"tags": ["t"], "no_tags": ["u"]}, {"tags": ["t"], "key": "k"},
                              {"tags": ["t"], "all_tags": ["u"]}, {"tags": ["t"], "prefix": "k"}]
    for filter in filters:
        play = Reader(driver, **filter)
        assert {name: play.sent[-1][name] for name in filter} == filter
        play.answer("failed", error="E_TRUNCATED", first_id=8)
        assert play.got == ["E_TRUNCATED"], filter


def test_a_follower_from_now_starts_at_a_head_that_has_what_the_client_has_seen(driver: Driver) -> None:
    play = Reader(driver)
    driver("learn", OLD, 7)
    driver("open_follower", {"now": True}, play.now)
    play.run()
    assert play.sent[-1].get("min_id") == 7 and driver("cursor") == ""
    play.answer("head_is", id=8, hash=HASH, cursor=cursor(8))
    assert play.sent[-1]["cursor"] == cursor(8)
    play.page(9, 8, 9)
    assert play.got == [9] and driver("seen") == 9


def test_each_node_that_lags_is_given_the_whole_timeout(driver: Driver) -> None:
    play = Reader(driver)
    for has_page in False, True, False, False:
        assert not play.got
        if has_page:
            play.page(5, at_end=False)
        play.reply("failed", error="E_AHEAD")
        play.wait(20000)
        play.run()
    assert play.got == ["E_AHEAD"]


def check_that_python_delivers_again_what_it_has_taken_back(driver: PythonDriver) -> None:
    """As after an exception in next() or next_batch()."""
    for is_live in False, True:
        play = Reader(driver)
        if is_live:
            play.page(5)
            for id in 6, 7:
                driver.publish(b"a".hex(), msgpack.packb({"verb": "event", "history": OLD, "id": id}).hex())
        else:
            play.reply("list_is", changes=rows(6, 7, 8), scanned_to=8, next=cursor(8))
            assert driver.reader.next(play.now) is None
        assert [driver.reader.next(play.now).id, driver.reader.more(play.now).id] == [6, 7]
        driver.reader.take_back()
        assert driver.cursor() == cursor(5)
        play.run()
        if is_live:
            assert play.sent[-1]["cursor"] == cursor(5)
            play.page(8, 6, 7, 8)
        assert play.got == [6, 7, 8]


def check_that_python_resets_a_copy_only_when_it_has_a_state_to_load(driver: PythonDriver) -> None:
    """The cluster has no checkpoint. In Node, this part of the follower needs sockets."""
    for error, tags, first_id, end in (("E_TRUNCATED", [], 1, "E_TRUNCATED"), ("E_AHEAD", [], 2, "E_TRUNCATED"),
                                       ("E_AHEAD", [], 1, "log"), ("E_AHEAD", ["t/*"], 2, "log"),
                                       ("E_TRUNCATED", ["t/*"], 7, "current")):
        play = Reader(driver, checkpoint=True, tags=tags)
        driver.learn(OLD, 5)
        for _ in range(2 if error == "E_AHEAD" else 1):
            play.reply("failed", error=error)
            play.wait(30000)
            play.run()
        assert play.sent[-1]["verb"] == "checkpoints" and driver.seen() == (0 if error == "E_AHEAD" else 5)
        play.answer("checkpoints_are", first_id=first_id)
        play.run()
        assert play.got == [end] * (end == "E_TRUNCATED") and driver.cursor() == cursor(5)
        if not play.got:
            play.page(1, is_current=end == "current", last_id=9)
            assert play.got == ["reset"] and driver.cursor() == ("" if end == "current" else cursor(0, OLD, NO_HASH))
            assert play.sent[-1]["cursor"] == cursor(0, OLD, NO_HASH)
            assert play.sent[-1].get("until") == (9 if end == "current" else None)


# ---- watches ----

def test_a_watch_continues_where_its_last_page_ended_also_after_an_error(driver: Driver) -> None:
    play, resume = Reader(driver, "watch"), bytes(17) + bytes.fromhex(OLD)
    play.answer("watch_page", reset=True, changes=rows(2, 3), resume=resume)
    assert play.sent[-1]["resume"] == resume and not play.sent[-1].get("cursor")
    play.answer("watch_page", changes=rows(4), synced=True, id=9, cursor=cursor(9))
    assert play.sent[-1]["cursor"] == cursor(9) and not play.sent[-1].get("resume")
    count = len(play.sent)
    play.answer("failed", error="E_NO_LEADER")
    assert [sent["cursor"] for sent in play.sent[count:]] == [cursor(9)]
    play.answer("failed", error="E_DENIED")
    assert play.got == ["reset", 2, 3, 4, "synced", "E_DENIED"]


def test_a_watch_takes_a_page_of_another_history_only_if_no_node_serves_its_own(driver: Driver) -> None:
    for other in OLD, NEW:
        for end in {"synced": True, "cursor": cursor(2, NEW)}, {"resume": bytes(17) + bytes.fromhex(NEW)}:
            play = Reader(driver, "watch", nodes=2)
            driver("learn", OLD, 7)
            play.answer("watch_page", reset=True, id=2, **end)
            assert not play.got
            play.head(other)
            assert play.got[:1] == ["reset"] * (other == NEW) and (other == OLD or driver("seen") == 2)


# ---- the states of a mirror ----

def test_a_snapshot_keeps_its_state_through_later_updates_and_resets(driver: Driver) -> None:
    dice, keys = random.Random(1), list("abcdef")
    updates, expected, old = [], [], dict[str, Any]()
    for id in range(1, 300):
        is_reset = dice.random() < 0.02
        values = ["1", "2"] if is_reset else ["1", "2", None]
        rows = [(dice.choice(keys), dice.choice(values)) for _ in range(dice.randrange(5))]
        new = {key: value for key, value in {**({} if is_reset else old), **dict(rows)}.items() if value}
        updates.append([id, is_reset, rows])
        expected.append([id, len(new), sorted(new), [new.get(key) for key in keys],
                         [key for key in keys if old.get(key) != new.get(key)]])
        old = new
    assert driver("snapshots", updates, keys) == expected


def test_a_file_is_synced_before_each_header_or_name_that_commits_it(driver: Driver) -> None:
    with tempfile.TemporaryDirectory() as folder:
        calls = driver("save_twice", os.path.join(folder, "file"), cursor(1))
    assert calls.endswith("header sync-temporary directory body sync header sync"), calls


def check_that_a_shared_file_always_has_the_state_of_its_cursor() -> None:
    """Only in Python do several mirrors append to one file. They lag, are reset, restart, and meet a full disk."""
    dice = random.Random(1)
    logs = {history: [(dice.choice("abcdef"), dice.choice([None, b"%d" % id])) for id in range(400)]
            for history in (OLD, NEW)}

    def state_at(position: str) -> Message:
        _, _, history, id, _ = position.split(".")
        return {key: value for key, value in dict(logs[history][:int(id)]).items() if value}

    with tempfile.TemporaryDirectory() as folder, mock.patch("os.fsync"):
        path = os.path.join(folder, "file")
        savers, newest = [Saver(path, "", State(), mock.Mock()) for _ in range(2)], 0
        for _ in range(1500):
            saver, choice = dice.choice(savers), dice.random()
            state = saver._state
            if choice < 0.02:
                savers[savers.index(saver)] = saver = Saver(path, "", State(), mock.Mock())
                saver.load()
            elif choice < 0.6 or not state.cursor:
                update = Update(choice < 0.06 or not state.cursor)
                history = dice.choice([OLD, OLD, OLD, NEW]) if update.is_reset else state.cursor.split(".")[2]
                id = max(state.id, newest - dice.randrange(4)) + dice.randrange(2)
                changes = state_at(cursor(id, history)).items() if update.is_reset else logs[history][state.id:id]
                for key, value in dict(changes).items():
                    update.add(Change(value or b"", key=key, delete=value is None))
                changed, newest = state.changed_keys(update), max(newest, id)
                saver.note(update, changed)
                state.publish(update, changed, id, cursor(id, history))
            elif choice < 0.65:
                with mock.patch("os.pwrite", side_effect=OSError("no space")):
                    saver._try_to_save()
            else:
                saver._try_to_save()
                header, saved, _ = MirrorFile(path, "").load()
                assert saved.values == state_at(header.cursor) and int(header.cursor.split(".")[3]) >= state.id


def run_all(driver: Driver) -> None:
    for name, test in globals().items():
        if name.startswith("test_"):
            test(driver)


if __name__ == "__main__":
    run_all(PythonDriver())
    check_that_python_delivers_again_what_it_has_taken_back(PythonDriver())
    check_that_python_resets_a_copy_only_when_it_has_a_state_to_load(PythonDriver())
    check_that_a_shared_file_always_has_the_state_of_its_cursor()
    if os.path.exists(os.path.join(HERE, "..", "..", "build", "node", "index.js")):
        with subprocess.Popen(["node", os.path.join(HERE, "engine_driver.mjs")], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as child:
            run_all(node_driver(child))
