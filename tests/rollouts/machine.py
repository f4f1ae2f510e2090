"""One machine of a fleet: a `sync` process, the faults of its hooks, and what those hooks have seen."""
import dataclasses
import os
import pathlib
import shutil
import subprocess
from typing import Optional

from kit.commands import CHANGEAGENT
from kit.files import text_of
from kit.sync import read_tree

# The hooks run in the machine's directory. A file with the name of a fault turns it on.
NOTE = 'version=none; [ ! -e "%s/version" ] || read -r version <"%s/version"; echo "$version" >>seen; '
RENDER = NOTE % (("$CHANGEAGENT_SOURCE",) * 2) + (
    'cp -R "$CHANGEAGENT_SOURCE/." "$CHANGEAGENT_DIR" && [ ! -e render-fails ] && echo x >"$CHANGEAGENT_DIR/rendered"')
CHECK = NOTE % (("$CHANGEAGENT_DIR",) * 2) + (
    'n=0; while [ -e check-hangs ] && [ $((n += 1)) -lt 300 ]; do sleep 0.2; done; [ ! -e check-fails ]')
RELOAD = '[ ! -e reload-fails ] && { [ ! -e live/version ] || { cp live/version next.$$ && mv next.$$ loaded; }; }'


@dataclasses.dataclass
class Machine:
    name: str
    prefix: str
    certificate: str
    renders: bool
    home: pathlib.Path
    connection: list[str]
    fault: str = ""
    process: Optional[subprocess.Popen[bytes]] = None

    def start(self) -> None:
        self.home.mkdir(exist_ok=True)
        argv = [CHANGEAGENT, "sync", self.prefix, "live", "--consumer", self.name, "--check", CHECK, "--reload", RELOAD,
                *(["--render", RENDER] if self.renders else []), *self.connection]
        with open(self.home / "log", "ab") as log:
            self.process = subprocess.Popen(argv, cwd=self.home, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def end(self, number: int) -> None:
        if self.process is not None:
            self.process.send_signal(number)
            self.process.wait(60)
        self.process = None

    def erase(self) -> None:
        (self.home / ".live.sync").rename(aside := self.home / ("erased." + os.urandom(4).hex()))
        shutil.rmtree(aside, ignore_errors=True)  # a hook of the killed process may still be writing
        for name in ("live", "loaded", "seen"):
            (self.home / name).unlink(missing_ok=True)

    def set_fault(self, fault: str) -> None:
        """An empty fault repairs it."""
        self.home.mkdir(exist_ok=True)
        if self.fault:
            (self.home / self.fault).unlink()
        if fault:
            (self.home / fault).touch()
        self.fault = fault

    def seen(self) -> set[str]:
        """The versions for which a hook has started."""
        return set(text_of(self.home / "seen").split())

    def difference(self, files: dict[str, bytes]) -> str:
        """Returns an empty string if exactly these files are live and loaded."""
        live, loaded = read_tree(os.path.realpath(self.home / "live")), text_of(self.home / "loaded")
        if live != {**files, **({"rendered": b"x\n"} if self.renders else {})}:
            return "has the files %r" % live
        return "" if loaded.encode() == files["version"] else "has loaded the version %r" % loaded
