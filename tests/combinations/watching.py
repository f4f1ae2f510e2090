"""The application around the watcher: starts it, interrupts it, and passes its events to the oracle."""
import json
import time

from model import KEY_PREFIX, Change
from oracle import Fault


class Watching:
    def __init__(self, play, open_watcher, oracle):
        self.play, self.world, self.random, self.open_watcher = play, play.world, play.random, open_watcher
        prefixes = [KEY_PREFIX] if self.world.client else [KEY_PREFIX, "k", ""]
        self.oracle = oracle(self.random.choice(prefixes), lambda: self.world.log)
        self.watcher, self.is_paused = None, False

    def on_line(self, line):
        with open(self.world.path("watcher.out"), "a") as copy:
            print(json.dumps(line)[:300], file=copy)
        if "reset" in line:
            self.play.note("the watcher gets a reset")
            self.oracle.on_reset()
        elif "state" in line:
            self.oracle.on_state(line)
        elif "synced" in line:
            self.oracle.on_synced(line["synced"], line["cursor"])
        else:
            self.oracle.on_change(Change.of_line(line))

    def read(self, seconds):
        """Returns whether anything arrived."""
        lines = self.watcher.read(seconds)
        for line in lines:
            self.on_line(line)
        return bool(lines)

    def resume(self, first_node=None):
        if self.watcher is None:
            self.oracle.started()
            self.play.note("the watcher of %r starts %s" % (
                self.oracle.prefix, "after %d" % self.oracle.position if self.oracle.cursor else "without a cursor"))
            access = self.world.key_access(first_node, self.world.endpoints)
            self.watcher = self.open_watcher(self.world, access, self.oracle.prefix, self.oracle.cursor)
        self.watcher.resume()
        self.is_paused = False

    def kill(self):
        if self.watcher:
            self.watcher.kill()
        self.watcher = None

    def advance(self):
        """Reads a little, so that the watcher is often in the middle of a scan or a replay."""
        for _ in range(self.random.randint(0, 6)):
            if self.watcher and not self.is_paused and self.oracle.awaited():
                self.read(0.02)

    def disturb(self):
        """Decides what the watcher does during the next event."""
        draw = self.random.random()
        if draw < 0.35:
            self.play.note("the watcher is killed at %d" % self.oracle.position)
            self.kill()
        if draw < 0.1:  # it has lost its copy
            self.oracle.stored, self.oracle.cursor = {}, None
        if draw < 0.1 or draw > 0.35:
            self.resume()
            self.advance()
        if draw > 0.8:
            self.play.note("the watcher is paused at %d" % self.oracle.position)
            self.watcher.pause()
            self.is_paused = True

    def catch_up(self):
        """Synced events that do not advance do not extend the wait."""
        self.resume()
        progress = deadline = None
        while missing := self.oracle.awaited():
            if progress != (self.oracle.position, len(self.oracle.copy or ())):
                progress = self.oracle.position, len(self.oracle.copy or ())
                deadline = time.monotonic() + 2 * self.world.patience_s
            if time.monotonic() > deadline:
                raise Fault("watch: stuck", "waited at position %d for %s" % (self.oracle.position, missing))
            self.read(1)
        self.play.note("the watcher has caught up at %d" % self.oracle.position)
