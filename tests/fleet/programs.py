"""Runs the programs of the product inside the simulation, and writes the transcript."""
import os
import pathlib
import subprocess
import sys
import time
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = pathlib.Path(os.environ.get("CHANGEAGENT_BIN", ROOT / "build/bin"))
EARLIER = ROOT / "build/version1.5"  # kit.releases is not imported, because every simulation would load the harness
PREFIX = "web/"
BEGIN = time.monotonic()


class Violation(Exception):
    """A rule of README.md is broken."""


def require(condition: Any, rule: str, *evidence: Any) -> None:
    if not condition:
        raise Violation("%s: %s" % (rule, "; ".join(map(str, evidence))))


def note(text: str) -> None:
    """The line also goes to the log of the programs, which is stderr."""
    line = "%7.1f %s" % (time.monotonic() - BEGIN, text)
    print(line, flush=True)
    print("####" + line, file=sys.stderr, flush=True)


def run(*words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    """Runs the command line as the operator."""
    done = subprocess.run([PROGRAMS / "changeagent", *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          text=True)
    require(done.returncode == 0 or not check, "command-fails", " ".join(words), "exit code %d" % done.returncode)
    return done


def start(*words: str, **options: Any) -> subprocess.Popen[bytes]:
    options.setdefault("stdout", sys.stderr)
    return subprocess.Popen([PROGRAMS / "changeagent", *words], stdin=subprocess.DEVNULL, **options)
