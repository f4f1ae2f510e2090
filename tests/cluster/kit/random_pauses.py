"""Pauses the processes of a test at random, as a busy machine does, for `pytest --stall`.

It stops them with ptrace. Many tests use SIGSTOP and SIGCONT themselves, and our signals would undo theirs."""
import contextlib
import ctypes
import glob
import os
import random
import signal
import subprocess
import tempfile
import time

from kit.harness import check

PTRACE_SEIZE, PTRACE_INTERRUPT = 0x4206, 0x4207
GAP_S = 0.3  # the mean time between two pauses
libc = ctypes.CDLL(None)


def read_proc(path):
    """Returns an empty string if the process has ended."""
    with contextlib.suppress(OSError), open(path, errors="replace") as file:
        return file.read()
    return ""


def family_of(pid):
    children = "".join(map(read_proc, glob.glob("/proc/%d/task/*/children" % pid)))
    return [pid] + [each for child in children.split() for each in family_of(int(child))]


def pause(pid, seconds):
    """Returns false if the process cannot be paused. The tracer is a child, because its exit resumes all threads."""
    tracer = os.fork()
    if tracer == 0:
        threads = [int(os.path.basename(path)) for path in glob.glob("/proc/%d/task/*" % pid)]
        paused = [thread for thread in threads
                  if libc.ptrace(PTRACE_SEIZE, thread, None, None) == 0 ==
                  libc.ptrace(PTRACE_INTERRUPT, thread, None, None)]
        time.sleep(seconds if paused else 0)
        os._exit(not paused)
    return os.waitpid(tracer, 0)[1] == 0


class RandomPauses:
    """Pauses one process after the other: this one, or one of its descendants."""

    def __init__(self, longest_s):
        self.log, test_pid = tempfile.TemporaryFile("w+"), os.getpid()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                os.setpgid(0, 0)
                self.run(test_pid, longest_s)
            finally:
                os._exit(0)
        os.setpgid(self.pid, self.pid)

    @staticmethod
    def check_permission():
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
            check(pause(other.pid, 0), "--stall needs permission to use ptrace; run it as root")

    def run(self, test_pid, longest_s):
        random.seed()
        begin = time.monotonic()
        while os.getppid() == test_pid:
            time.sleep(random.expovariate(1 / GAP_S))
            pid = random.choice([pid for pid in family_of(test_pid) if pid != os.getpid()])
            seconds = longest_s * random.random() ** 2  # most are short
            program = os.path.basename(read_proc("/proc/%d/cmdline" % pid).split("\0")[0])
            name = "the test" if pid == test_pid else program
            print("at %.1f s, %s (%d) was paused for %.1f s" % (time.monotonic() - begin, name, pid, seconds),
                  file=self.log, flush=True)
            pause(pid, seconds)

    def stop(self):
        """Resumes the process that is paused, and returns a line for each of the last pauses."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.pid, signal.SIGKILL)
        self.log.seek(0)
        return self.log.read().splitlines()[-20:]
