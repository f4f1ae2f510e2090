"""Cluster tests that end in each possible way, for tests/runner/pytest. They write their evidence to $EVIDENCE."""
import os
import pathlib
import signal

from kit.harness import Skipped, check, has_long_form, long_only
from kit.stalls import Disturbed, repeated_if_disturbed


def test_passes(sandbox):
    sandbox.run(["true"])


def test_fails(sandbox):
    pathlib.Path(sandbox.dir, "log").write_text("why it failed\n")
    check(False, "it must")


def test_crashes(sandbox):
    os.kill(os.getpid(), signal.SIGKILL)


@has_long_form
def test_is_skipped(sandbox):
    raise Skipped("it needs\na moon")


@long_only
def test_is_long(sandbox):
    check(sandbox.long, "it is not long")


@repeated_if_disturbed
def test_is_disturbed(sandbox):
    if not sandbox.repeats:
        raise Disturbed("a stall")


def test_is_paused(sandbox):
    process = sandbox.run(["sleep", "60"])
    while "tracing stop" not in pathlib.Path("/proc/%d/status" % process.pid).read_text():
        pass


def test_waits(sandbox):
    """Its process is in a session of its own, so only the sandbox can end it."""
    process = sandbox.run(["sleep", "60"], start_new_session=True)
    pathlib.Path(os.environ["EVIDENCE"]).write_text("%d %s\n" % (process.pid, sandbox.dir))
    process.wait()
