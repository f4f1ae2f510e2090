"""The application around the consumer: starts its process, passes its output to the oracle, keeps its cursor, restarts
it, and follows the manual's advice after a justified error."""
import json
import re
import select
import signal
import subprocess
import time

from kit.files import read_text
from kit.harness import Failed, wait_for
from model import Change
from named import Named
from oracle import Fault, parse_cursor
from programs import reader_name

CLOSE_S = 1  # a library waits this long for its last position to be stored
# The drivers of the libraries print the first form, the gateway the second, and the command line only the text.
FORK_ID = re.compile(r'(?:fork_id=|"forkId": ?|lost the changes after )(\d+)')


class CannotContinue(Exception):
    """The consumer ended with a justified error for which there is no remedy. The seed has passed."""


class Reader:
    def __init__(self, play, start):
        """`start`: the options that say where to start."""
        self.play, self.world, self.oracle = play, play.world, play.oracle
        self.start = start
        self.name, self.uses_checkpoints = start.get("consumer"), "checkpoint" in start
        self.listed_name = reader_name(self.world.client) if play.is_gateway_copy else self.name
        self.keeps_id = "since" in start
        self.process, self.buffer, self.error = None, b"", None
        self.is_slow = False
        self.received = []  # ids, since the last start or reset
        self.has_position = False  # it has printed one since the last start
        self.first_head = 0  # the head of the log when the first position was read
        self.is_fresh = True  # no position was stored at the last start
        self.named = Named(self) if self.name else None

    # ---- starting ----

    def remember(self, **position):
        """Replaces the position among the options of the next start."""
        kept = {name: value for name, value in self.start.items() if name in ("consumer", "checkpoint")}
        self.start = kept | position

    def stored(self) -> int | None:
        if not self.name:
            return None
        stored = self.world.stored_position(self.name)
        self.named.check_resumption(stored)
        return stored

    def lose_copy(self) -> None:
        """Makes the next start a first one."""
        self.remember()
        if self.stored() is not None or self.play.is_gateway_copy:
            self.world.remove_consumer(self.listed_name)
        self.oracle.assume(0)

    def start_afresh(self) -> None:
        """For a consumer without a name, which gives up its copy or what it has not received."""
        if self.uses_checkpoints:
            self.lose_copy()
        else:
            self.remember(since=self.world.log.head)
            self.oracle.assume(self.world.log.head)

    def position_in_options(self):
        """Returns the position that the options ask for, and the log to which it belongs."""
        log = self.world.log
        if "cursor" in self.start:
            history, position = parse_cursor(self.start["cursor"])
            return position, next(each for each in log.lineage() if each.history == history)
        if "now" in self.start:
            return log.head, log
        return log.first_id - 1 if "oldest" in self.start else self.start.get("since", 0), log

    def judge_interrupted_rows(self) -> None:
        """A position that is stored after a reset says that the copy is complete, unless a fork has brought it back."""
        if self.oracle.rows is None or (stored := self.stored()) is None:
            return
        if stored == self.named.surviving_position:
            self.oracle.rows = None
            self.oracle.assume(stored)
        self.oracle.check_stored(stored)

    def rewind_after_restore(self):
        """An id or a name does not show a restore, so the operator takes the application back to the backup."""
        oracle, fork_id = self.oracle, self.oracle.shared_id()
        if not oracle.is_replaced():
            return
        if self.error == "E_HISTORY" and not self.name or "since" in self.start and not self.name:
            self.remember(since=min(oracle.done, fork_id))
        if self.name or "cursor" not in self.start:
            oracle.assume(min(oracle.done, fork_id))

    def follow_advice(self):
        log = self.world.log
        if self.error == "E_DENIED" or self.error == "E_TRUNCATED" and self.oracle.scopes == []:
            raise CannotContinue()
        if self.error == "E_TRUNCATED" and self.uses_checkpoints:
            self.world.checkpoint(self.oracle.scopes[:1])
        elif self.error == "E_TRUNCATED":
            self.oracle.assume(log.first_id - 1)
            if self.name:
                self.world.move_position(self.name, log.first_id - 1)
                self.named.on_move()
            else:
                self.remember(since=log.first_id - 1)
        elif self.error == "E_HISTORY" and self.name and self.world.stored_position(self.name) is None:
            self.remember(since=min(self.oracle.done, log.fork_id))
        elif self.named and self.named.is_refused():
            self.play.note("the operator accepts its position")
            self.named.accept(self.name)

    def expect_start(self):
        """Tells the oracle where this start must continue. Returns the stored position, if there is one."""
        oracle = self.oracle
        stored = self.stored()
        if stored is not None:
            oracle.check_stored(stored)
            # A position that was in flight when the process ended can still be stored.
            oracle.started(stored, max(stored, oracle.done), self.world.log)
            return stored
        if self.name and self.uses_checkpoints and "cursor" in self.start and not self.named.is_lenient():
            oracle.started(0, 0, self.world.log, may_reset=True)  # a named copy ignores its cursor
            return None
        position, log = self.position_in_options()
        is_absent = self.uses_checkpoints and "cursor" not in self.start
        if not self.uses_checkpoints:
            oracle.done = max(oracle.done, position)
        oracle.started(position, max(position, oracle.done) if self.name else position, log,
                       may_reset=is_absent, is_oldest="oldest" in self.start)
        return None

    def spawn(self, path=None):
        argv = self.play.consumer.command(self.world, self.start | self.play.filter.options)
        with open(path or self.world.path("consumer.log"), "wb") as log:
            self.process = self.world.sandbox.run(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                                                  bufsize=0, env=self.world.followers.environment)
        return self.process

    def launch(self):
        """If spawn() has started a process that has not reached a working node, that process is continued."""
        self.judge_interrupted_rows()
        self.rewind_after_restore()
        self.follow_advice()
        self.world.wait_applied()
        stored = self.expect_start()
        self.is_fresh = stored is None
        if self.named:
            self.named.before_start(stored)
        shown = {name: parse_cursor(value)[1] if name == "cursor" else value for name, value in self.start.items()}
        self.play.note("the consumer starts with %s%s" % (shown, "; stored position %s" % stored if self.name else ""))
        self.process.send_signal(signal.SIGCONT) if self.process else self.spawn()
        self.buffer, self.error, self.received, self.has_position = b"", None, [], False
        if "now" in self.start and stored is None:
            self.wait_for_now()
        if self.named:
            self.named.after_start()

    def wait_for_now(self):
        """Only what is written after the consumer has asked for the head is promised to it."""
        if self.name:
            self.wait_stored(self.world.log.head, "start position not stored")
        elif self.play.consumer.prints_positions:
            self.read_until(lambda: None if self.has_position else ("no start", "its first position"))
        else:
            self.read_until(lambda: None if self.received else ("no start", "any change written after the start"),
                            meanwhile=self.probe, every=0.3)

    def probe(self):
        self.oracle.high = self.world.log.head
        self.play.write(1, matching=True)

    def unstored(self, position, kind):
        """For read_until(): None when the stored position has reached this one."""
        stored = self.world.stored_position(self.listed_name)
        if stored is None or stored < position:
            return kind, "position %d to be stored; stored is %s" % (position, stored)
        return None

    def wait_stored(self, position, kind):
        self.read_until(lambda: self.unstored(position, kind), every=0.15)

    # ---- output ----

    def on_line(self, line):
        oracle, cursor = self.oracle, line.get("cursor")
        if "reset" in line:
            self.play.note("it prints a reset to %d" % line["reset"])
            oracle.on_reset(line["reset"])
            self.received = []
            self.remember()
            if self.named:
                self.named.on_reset()
        elif "id" in line:
            is_row = bool(oracle.missing_rows) or oracle.rows is not None
            oracle.on_change(Change.of_line(line), cursor)
            self.received += [] if is_row else [line["id"]]
        else:
            oracle.on_position(line["live"] if "live" in line else parse_cursor(cursor)[1], cursor)
        if not self.has_position:
            self.has_position, self.first_head = True, self.world.log.head
        if cursor and not self.name:
            self.remember(**{"since": parse_cursor(cursor)[1]} if self.keeps_id else {"cursor": cursor})

    def read(self, seconds, size=1 << 16, is_ending=False):
        """Judges what arrives within this time. Returns whether anything did."""
        if not self.process or not select.select([self.process.stdout], [], [], seconds)[0]:
            return False
        data = self.process.stdout.read(size)
        *lines, self.buffer = (self.buffer + data).split(b"\n")
        with open(self.world.path("consumer.out"), "ab") as copy:
            copy.write(data)
        for line in lines:
            self.on_line(json.loads(line))
        if not data:
            self.on_exit(is_ending)
        return True

    def said(self):
        return read_text(self.world.path("consumer.log")).strip()

    def on_error(self, name, text):
        self.error = name
        if self.named and self.named.is_refused():
            self.named.check_refusal()
            return
        may_await_reset = bool(self.named) and self.named.may_await_reset()
        self.oracle.on_error(name, " ".join(text[-300:].split()), self.is_fresh, may_await_reset)
        if name == "E_HISTORY":
            self.oracle.check_fork_id(int(("0", *FORK_ID.findall(text))[-1]))

    def on_exit(self, is_expected):
        code = self.process.wait()
        self.process.stdout.close()
        self.process, self.is_slow = None, False
        text = self.said()
        names = re.findall(r"\bE_[A-Z_]+", text)
        if not is_expected or code > 0 and names:
            name = "E_TRUNCATED" if code == 7 else names[-1] if names else "exit"
            self.play.note("it exits with code %d, %s" % (code, name))
            self.on_error(name, text)
        if self.named:
            self.named.on_exit()

    def drain(self):
        while not self.is_slow and self.read(0):
            pass

    def read_printed(self):
        """Judges everything that is in the pipe, even if the consumer is slow."""
        self.read(0, size=1 << 20)

    def clock(self):
        """Seconds, without those in which the consumer waited for a processor: a busy machine is not its fault."""
        try:
            return time.monotonic() - int(read_text("/proc/%d/schedstat" % self.process.pid).split()[1]) / 1e9
        except OSError:
            return time.monotonic()

    def read_until(self, awaited, is_ending=False, meanwhile=None, every=1):
        """Reads until awaited() returns None or the process exits. Each new change restarts the deadline."""
        last_id = deadline = None
        while self.process and (missing := awaited()):
            if self.oracle.last_id != last_id:
                last_id, deadline = self.oracle.last_id, self.clock() + self.world.patience_s
            if self.clock() > deadline:
                raise Fault(missing[0], "waited %g s at position %d for %s" % (
                    self.world.patience_s, self.oracle.low, missing[1]))
            if meanwhile:
                meanwhile()
            self.read(every, is_ending=is_ending)

    # ---- what events do ----

    def resume(self):
        """Makes the consumer run at full speed, whatever has happened to it."""
        self.is_slow = False
        if self.process:
            self.process.send_signal(signal.SIGCONT)
            self.drain()
        if not self.process:
            self.launch()

    def wake(self) -> None:
        """Like resume(), but reads nothing."""
        if self.process:
            self.process.send_signal(signal.SIGCONT)
        else:
            self.launch()

    def catch_up(self):
        """Waits until the consumer has everything. A restore can end it twice, and a trim once."""
        for _ in range(5):
            self.resume()
            self.read_until(self.oracle.awaited)
            if self.named:
                self.named.wait_for_proof()
            if self.process:
                self.play.note("it has caught up with change %d" % self.world.log.head)
                return
        raise Fault("advice does not help", "the consumer ends with %s again and again" % self.error)

    def end(self, number):
        self.is_slow = False
        if self.process:
            self.process.send_signal(number)
            self.process.send_signal(signal.SIGCONT)
            self.read_until(lambda: ("no exit", "the exit after signal %d" % number), is_ending=True)

    def cancel(self):
        """After an orderly end, a named consumer repeats at most the change that it had in hand."""
        begin, was_running = time.monotonic(), self.process is not None
        self.end(signal.SIGTERM)
        had_time = was_running and time.monotonic() - begin < CLOSE_S * 0.9
        is_trimmed = len(self.received) > 1 and self.received[-2] + 1 < self.world.log.first_id
        if self.name and had_time and len(self.received) > 1 and not is_trimmed and not self.oracle.is_replaced():
            try:
                wait_for("position %d to be stored" % self.received[-2],
                         lambda: not self.unstored(self.received[-2], ""), every=0.1, seconds=self.world.patience_s)
            except Failed as failed:
                raise Fault("position not stored at the end", str(failed)) from failed
