"""Machines that take part in staged releases, and their publisher.

The commands of all machines append to one file, so a test sees what happened, and in which order, without relying on
reports. A version has its name in its first and its last file, so a part of a version shows as a mixed name.
"""
import json
import pathlib
import re
import shutil
import signal
import subprocess
from typing import Any, Optional, Sequence

from kit.commands import CHANGEAGENT, execute
from kit.files import text_of, write_files
from kit.gate import Gate
from kit.harness import PATIENCE_S, Failed, Sandbox, check, tool, wait_for
from kit.keys import expect, request
from kit.nodes import cluster_and_leader, wait_level
from kit.releases import LEVEL
from kit.sync import read_tree

Files = dict[str, bytes]
LARGE_COUNT = 1100  # more changes than one put holds

# A step fails if the version has the file fails-STEP, or if the machine has fails-STEP-VERSION. It waits while the
# machine has holds-STEP-VERSION. Only builtins run otherwise, to keep the commands cheap.
HOOK = """step=%s; d=$CHANGEAGENT_DIR/; cd -P "$d" && d=$PWD && cd "$OLDPWD"
read -r v <"$d/0-first"; read -r last <"$d/z-last"; [ "$v" = "$last" ] || v="$v+$last"
note() { echo "$MACHINE $1 $v" >>"$EVENTS"; }
n=0; [ ! -e "holds-$step-$v" ] || note "holds-$step"
while [ -e "holds-$step-$v" ] && [ $((n += 1)) -lt 1200 ]; do sleep 0.05; done
[ $step != reload ] || note reload
if [ -e "$d/fails-$step" ] || [ -e "fails-$step-$v" ]; then echo "the $step of $v has failed" >&2; exit 1; fi
[ $step != health ] || note healthy
"""


def version(name: str, *marks: str, is_large: bool = False) -> Files:
    """Each mark is an empty file, such as fails-health."""
    names = ["0-first", "z-last", *("d%d/%d" % (number % 3, number) for number in range(LARGE_COUNT * is_large))]
    return dict.fromkeys(names, name.encode() + b"\n") | dict.fromkeys(marks, b"")


class Machine:
    """One `sync` process."""

    def __init__(self, fleet: "Fleet", name: str, home: Optional[pathlib.Path] = None) -> None:
        self.fleet, self.name, self.home = fleet, name, home or fleet.home / name
        self.connection, self.has_health, self.after_reload = fleet.machine_connection, True, ""
        self.process: Optional[subprocess.Popen[bytes]] = None
        self.program, self.before_health = CHANGEAGENT, ""
        self.flags: list[str] = []  # for every start
        self.environment: dict[str, str] = {}
        self.home.mkdir(parents=True, exist_ok=True)

    def start(self, *flags: str) -> "Machine":
        fleet, log = self.fleet, self.fleet.home / (self.name + ".log")
        command = self.before_health + HOOK % "health"
        health = ["--health", command, "--health-interval", fleet.interval] if self.has_health else []
        self.process = fleet.sandbox.run(
            [self.program, "sync", fleet.prefix, "live", "--consumer", self.name, "--check", HOOK % "check",
             "--reload", HOOK % "reload" + self.after_reload, *health, *self.connection, *self.flags, *flags],
            cwd=self.home, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            env={"PATH": "/usr/bin:/bin", "MACHINE": self.name, "EVENTS": str(fleet.home / "events")}
            | self.environment)
        return self

    def end(self, number: int) -> None:
        if self.process is not None:
            self.process.send_signal(number)
            self.process.send_signal(signal.SIGCONT)
            self.process.wait(PATIENCE_S)
        self.process = None

    def noted(self, event: str) -> list[str]:
        return [name for machine, kind, name in self.fleet.events() if (machine, kind) == (self.name, event)]

    def wait_event(self, event: str, name: str) -> None:
        wait_for("%s to note '%s %s'" % (self.name, event, name), lambda: name in self.noted(event))

    def files(self) -> Files:
        return read_tree((self.home / "live").resolve())

    def wait_live(self, files: Files) -> None:
        """Waits until exactly these files are live and reloaded."""
        def is_live() -> bool:
            check(self.process and self.process.poll() is None, "%s has exited" % self.name)
            return self.noted("reload")[-1:] == [name] and self.files() == files
        name = files["0-first"].decode().strip()
        try:
            wait_for("%s to be live on %s" % (name, self.name), is_live, every=0.05)
        except Failed as failed:
            raise Failed("%s; it has reloaded %s" % (failed, self.noted("reload"))) from failed

    def check_reloads(self, *names: str) -> None:
        """Waits for that many reloads, and compares them."""
        wait_for("the reloads %s of %s" % (names, self.name), lambda: len(self.noted("reload")) >= len(names))
        check(self.noted("reload") == list(names), "%s has reloaded %s" % (self.name, self.noted("reload")))


class Fleet:
    """The machines and the publisher of one prefix."""

    def __init__(self, sandbox: Sandbox, node: tool.Node, name: str = "app") -> None:
        self.sandbox, self.node, self.prefix, self.home = sandbox, node, name + "/", pathlib.Path(sandbox.dir, name)
        self.endpoint, self.credentials, self.interval = node.places()["api"], [], "100ms"
        self.machine_connection = ["--endpoints", self.endpoint]
        self.plan_key, self.marker_key = ".release/%s/plan" % self.prefix, self.prefix + "/incomplete"
        self.machines: list[Machine] = []
        self.program = CHANGEAGENT
        self.home.mkdir(exist_ok=True)

    def add(self, name: str, home: Optional[pathlib.Path] = None) -> Machine:
        self.machines.append(Machine(self, name, home))
        return self.machines[-1]

    def events(self) -> list[list[str]]:
        """The machine, the event and the version of each line."""
        return [line.split(" ") for line in text_of(self.home / "events").split("\n")[:-1]]

    def publish_words(self, files: Files) -> list[str]:
        source = self.home / "sources" / files["0-first"].decode().strip()
        shutil.rmtree(source, ignore_errors=True)
        return ["publish", str(write_files(source, files)), self.prefix, "--delete"]

    def run(self, *words: str, code: Optional[int] = 0) -> subprocess.CompletedProcess[str]:
        return execute(self.program, *words, "--endpoints", self.endpoint, *self.credentials, code=code)

    def publish(self, files: Files, *flags: str, code: Optional[int] = 0) -> subprocess.CompletedProcess[str]:
        return self.run(*self.publish_words(files), *flags, code=code)

    def release(self, action: str, *flags: str, code: Optional[int] = 0) -> subprocess.CompletedProcess[str]:
        return self.run("release", action, self.prefix, *flags, code=code)

    def start_publisher(self, files: Files, *flags: str, gate: Optional[Gate] = None) -> subprocess.Popen[bytes]:
        argv = [self.program, *self.publish_words(files), *flags, *self.credentials,
                "--endpoints", gate.endpoint if gate else self.endpoint]
        (log := self.home / "publisher.log").write_text("")
        return self.sandbox.run(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def finish(self, publisher: subprocess.Popen[bytes], *codes: int) -> str:
        """Waits for one of these exit codes, and returns the output."""
        code, output = publisher.wait(100), text_of(self.home / "publisher.log")
        check(code in codes, "publish exited with %d, not %s: %s" % (code, codes, output[-1500:]))
        return output

    def kill_behind_marker(self, files: Files, *flags: str) -> None:
        """Starts a large publish, and kills it when only a part of its files is written."""
        def is_partial() -> bool:
            return self.value(self.prefix + "0-first") == files["0-first"]
        gate = Gate(self.endpoint, is_partial)
        publisher = self.start_publisher(files, "--large", *flags, gate=gate)
        check(gate.wait_held(publisher), "publish has exited: " + text_of(self.home / "publisher.log")[-500:])
        publisher.kill()
        gate.close()
        check("base" in self.document(self.marker_key), "the marker has no base")
        check(self.value(self.prefix + "z-last") != files["z-last"], "all files are written")

    def value(self, key: str) -> Optional[bytes]:
        change = request(self.node, "get", key=key, consistency="linearizable").get("change")
        return change.get("data", b"") if change else None

    def document(self, key: str) -> dict[str, Any]:
        return dict(json.loads(self.value(key) or "{}"))

    def shorten_wait(self, seconds: int) -> None:
        """Changes --wait in the open plan, so that only the command that must time out has a short one."""
        plan = re.sub(r'"wait_s": \d+', '"wait_s": %d' % seconds, json.dumps(self.document(self.plan_key)))
        self.run("put", plan, "--key", self.plan_key)

    def log(self, key: str) -> list[bytes]:
        """All values of the key that are still in the log."""
        values, page = [], {"at_end": False, "next": 0}
        while not page["at_end"]:
            page = expect(self.node, "key_history", key=key, before=page["next"], consistency="linearizable")
            values += [change["data"] for change in page["changes"] if change.get("data")]
        return values[::-1]

    def check_published(self, *names: str) -> None:
        """Checks that the prefix has had exactly these versions."""
        seen = [value.decode().strip() for value in self.log(self.prefix + "0-first")]
        check(seen == list(names), "the prefix has had the versions %s" % seen)


def start_fleet(sandbox: Sandbox, names: Sequence[str] = ("edge.canary", "edge.b", "edge.c")) -> Fleet:
    """Returns a node's fleet on which v1 is live."""
    fleet = Fleet(sandbox, wait_level(cluster_and_leader(sandbox, 1)[1], LEVEL))
    fleet.publish(version("v1"))
    for machine in [fleet.add(name).start() for name in names]:
        machine.check_reloads("v1")
    return fleet


def staged(count: int = 3, bake: str = "0s") -> list[str]:
    """The flags of a release that waits for this many machines, and starts with the canary."""
    return ["--stages", "*.canary,100%", "--expect", str(count), "--bake", bake]
