"""One process that watches a prefix, its service, and what can be seen of both from the outside.

The service is a set of files in the host's directory. The test creates these to cause faults:

  check-fails, reload-fails   the command fails
  slow                        the next reload takes 40 s
  down                        the service does not answer

The commands record what has happened in these:

  served         the version that the service has loaded; it does not answer with one whose name ends in -bad, and
                 one that ends in -fatal takes it down until it is repaired
  check-failed   the version that the last check has rejected
  reload-failed  the last reload has failed
  busy           a slow reload is running
"""
import dataclasses
import os
import pathlib
import signal
import subprocess
import sys

from kit.commands import CHANGEAGENT
from kit.credentials import fields_of
from kit.files import text_of
from kit.harness import ROOT, check
from kit.releases import LEVEL7
from kit.sync import read_tree
from servers import ADDRESSES, set_cut

HERE = os.path.dirname(os.path.realpath(__file__))
WITH_HOST_NAME = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"']
CHECK = """read -r v <"$CHANGEAGENT_DIR/version"
if [ -e check-fails ]; then echo "$v" >check-failed; exit 1; fi
[ ! -e check-failed ] || rm check-failed"""
RELOAD = """if [ -e slow ]; then
    mv slow busy
    for _ in 1 2 3 4 5 6 7 8; do sleep 5; [ -e busy ] || exit 1; done
fi
read -r v <live/version
if [ -e reload-fails ]; then : >reload-failed; rm -f busy; exit 1; fi
case $v in *-fatal) : >down; esac
echo "$v" >served; rm -f reload-failed busy"""
HEALTH = 'read -r v <served; [ ! -e down ] && [ "${v%-bad}" = "$v" ]'


@dataclasses.dataclass(eq=False)
class Host:
    name: str
    kind: str  # sync, once, certs, python or node
    is_old: bool  # it runs the release of feature level 7
    prefix: str
    home: pathlib.Path
    group_id: int
    environment: dict[str, str]
    flags: list[str] = dataclasses.field(default_factory=list)
    process: subprocess.Popen[bytes] | None = None
    is_paused: bool = False
    is_cut: bool = False

    def argv(self) -> list[str]:
        if self.kind == "python":
            return [sys.executable, "-B", os.path.join(HERE, "mirror.py"), self.prefix, self.name]
        if self.kind == "node":
            library = os.path.join(LEVEL7 if self.is_old else ROOT, "build/node/index.js")
            return ["node", os.path.join(HERE, "mirror.mjs"), library, self.prefix, self.name]
        return [os.path.join(LEVEL7, "build/bin/changeagent") if self.is_old else CHANGEAGENT, "sync", self.prefix,
                "live", "--consumer", self.name, "--check", CHECK, "--reload", RELOAD, *self.flags]

    def start(self) -> None:
        self.home.mkdir(exist_ok=True)
        environment = dict(self.environment, PATH=os.environ["PATH"],
                           PYTHONPATH=os.path.join(LEVEL7 if self.is_old else ROOT, "client/python"))
        with open(self.home / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*WITH_HOST_NAME, self.home.name, *self.argv()], cwd=self.home, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env=environment, group=self.group_id)

    def end(self, number: int = signal.SIGKILL) -> None:
        if self.process is not None:
            self.process.send_signal(number)
            self.pause(False)
            self.process.wait(60)
        self.process = None
        self.switch("busy", False)

    def pause(self, is_paused: bool) -> None:
        if self.process is not None:
            self.process.send_signal(signal.SIGSTOP if is_paused else signal.SIGCONT)
            self.is_paused = is_paused

    def cut(self, is_cut: bool) -> None:
        if is_cut != self.is_cut:
            set_cut(self.group_id, ADDRESSES, is_cut)
        self.is_cut = is_cut

    def switch(self, name: str, is_on: bool) -> None:
        if is_on:
            (self.home / name).touch()
        else:
            (self.home / name).unlink(missing_ok=True)

    # ---- what is true ----

    def has(self, name: str) -> bool:
        return (self.home / name).exists()

    def read(self, name: str) -> str:
        return text_of(self.home / name).strip()

    def certificate(self, name: str) -> str:
        return fields_of(self.home / name)["certificate"]

    def is_live(self) -> bool:
        if self.process is None or self.kind == "once":
            return False
        code = self.process.poll()
        check(code is None, "%s has exited with %s: %s" % (self.name, code, self.read("log")[-500:]))
        return not self.is_paused and not self.is_cut

    def has_failed(self, current: str) -> bool:
        if self.kind == "certs" and self.certificate("live/host.cred") != self.certificate("host.key.cred"):
            return True
        return self.has("reload-failed") or self.read("check-failed") == current

    def is_unhealthy(self) -> bool:
        return "--health" in self.flags and (self.has("down") or self.read("served").endswith("-bad"))

    def is_edited(self, versions: dict[str, dict[str, bytes]]) -> bool:
        try:
            return self.has("live") and read_tree(self.home / "live") != versions.get(self.read("live/version"))
        except FileNotFoundError:  # the version was replaced meanwhile
            return False

    def state(self, current: str, versions: dict[str, dict[str, bytes]]) -> str:
        """The state of a live host. The earlier release does not look at its service or its files."""
        if self.has_failed(current):
            return "failed"
        if self.is_unhealthy() and not self.is_old:
            return "unhealthy"
        if self.is_edited(versions) and not self.is_old:
            return "edited"
        served = self.read("served")
        return "ok" if served == current else "trying" if served.startswith("trial") else "behind"

    def describe(self) -> str:
        facts = [name for name in ("check-fails", "reload-fails", "check-failed", "reload-failed", "down", "busy")
                 if self.has(name)]
        facts += ["ended"] * (self.process is None) + ["paused"] * self.is_paused + ["cut off"] * self.is_cut
        return "%s (%s) serves %s" % (self.home.name, ", ".join(["old " * self.is_old + self.kind, *facts]),
                                      self.read("served"))
