"""The machines of one seed, their events, and the states in which the views may show them."""
import dataclasses
import itertools
import pathlib
import random
import signal
import time
from collections.abc import Callable

from host import HEALTH, Host
from kit.commands import cli
from kit.files import write_files
from kit.harness import wait_for
from servers import ADDRESSES, Servers

KINDS = [("sync", False)] * 8 + [("sync", True)] * 3 + [
    ("once", False), ("certs", False), ("certs", False), ("python", False), ("node", False), ("python", True),
    ("node", True)]
group_ids = itertools.count(20000)


class Fleet:
    """Its draws depend only on the seed and on earlier draws, never on what the programs do."""

    def __init__(self, servers: Servers, seed: int) -> None:
        self.servers, self.seed, self.random, self.name = servers, seed, random.Random(seed), "s%d" % seed
        self.home, self.prefix = pathlib.Path(servers.sandbox.dir, self.name), self.name + "/"
        self.hosts: list[Host] = []
        self.clone_numbers = itertools.count(1)
        self.versions: dict[str, dict[str, bytes]] = {}
        self.current: dict[str, str] = {}  # the version of each prefix
        self.absent: set[str] = set()  # the names that had no live host at some time of this round
        self.public_key, self.days, self.was_restored = "", 100, False
        self.notes: list[str] = []
        self.failure, self.begin = "", time.monotonic()

    def note(self, text: str) -> None:
        self.notes.append("%3d s  %s" % (time.monotonic() - self.begin, text))

    def publish(self, kind: str, mark: str = "", *flags: str, prefix: str = "", files: dict | None = None) -> None:
        name = "%s%d%s" % (kind, len(self.versions), mark)
        files = files or {"a.conf": b"a = %d\n" % self.random.randrange(2), "d/b.conf": b"b = 1\n"}
        self.versions[name] = dict(files, version=name.encode() + b"\n")
        source = write_files(self.home / "sources" / name, self.versions[name])
        done = self.servers.run("publish", str(source), prefix or self.prefix, "--delete", "--message", name, *flags,
                                code=None if flags else 0)
        self.note("%s is published, with the exit code %d" % (name, done.returncode))

    # ---- the start ----

    def add_host(self, kind: str, is_old: bool) -> None:
        endpoints = ",".join("tcp://%s:7603" % address for address in self.random.sample(ADDRESSES, 4))
        name = "%s.m%d" % (self.name, len(self.hosts))
        host = Host(name, kind, is_old, self.prefix, self.home / name, next(group_ids), {
            "CHANGEAGENT_ENDPOINTS": endpoints, "CHANGEAGENT_CREDENTIALS": self.servers.authority.file(self.name)})
        if kind == "sync" and (not self.hosts or self.random.random() < 0.8):
            host.flags += ["--health", HEALTH]
            if self.random.random() < 0.3:
                host.flags += ["--health-interval", "2s", *["--audit-interval", "5s"] * (not is_old)]
        if kind == "once":
            host.flags += ["--once"]
        if kind == "certs":
            self.give_certificate(host)
        self.hosts.append(host)
        self.note("%s is %s%s" % (host.name, "old " * is_old, kind))
        host.start()

    def give_certificate(self, host: Host) -> None:
        host.name, host.prefix, key = self.name + "-host.certs", self.name + "-certs/", host.home / "host.key"
        host.home.mkdir()
        self.public_key = cli("key", "new", str(key)).strip()
        (host.home / "host.key.cred").write_bytes(self.publish_certificate(self.days))
        host.environment.update(CHANGEAGENT_KEY_FILE=str(key),
                                CHANGEAGENT_CREDENTIALS=str(host.home / "live/host.cred"))

    def publish_certificate(self, days: int, authority: str = "") -> bytes:
        prefix = self.name + "-certs/"
        signed = self.servers.sign(self.name + "-host", "--public-key", self.public_key, "--read-keys", prefix,
                                   "--for", "%dd" % days, authority=authority)
        self.publish("certificate", prefix=prefix, files={"host.cred": signed})
        return signed

    def start(self) -> None:
        self.servers.sign(self.name, "--read-keys", self.prefix, "--read-keys", ".release/" + self.prefix)
        self.publish("v")
        for kind, is_old in [KINDS[0], *self.random.choices(KINDS, k=self.random.randint(1, 3))]:
            if kind != "certs" or not self.public_key:
                self.add_host(kind, is_old)
        wait_for("the first version on all hosts", lambda: all(host.has("served") for host in self.hosts), every=0.5,
                 seconds=90)

    # ---- events ----

    def pick(self, event: str, *kinds: str) -> Host:
        host = self.random.choice([host for host in self.hosts if host.kind in kinds or
                                   not kinds and host.kind != "once"])
        self.note("%s %s" % (host.home.name, event))
        return host

    def take_away(self, event: str) -> Host:
        host = self.pick(event)
        self.absent.add(host.name)
        return host

    def kill(self) -> None:
        number = self.random.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
        self.take_away("gets " + number.name).end(number)

    def pause(self) -> None:
        self.take_away("is paused").pause(True)

    def cut_off(self) -> None:
        self.take_away("is cut off").cut(True)

    def restart(self) -> None:
        host = self.pick("is killed and restarted")
        host.end()
        host.start()

    def edit(self) -> None:
        name, data = self.random.choice([("a.conf", b"a = 7\n"), ("d/b.conf", b"hotfix\n" * 3), ("d/extra", b"x"),
                                         ("extra", b""), ("a.conf", None), ("d/b.conf", None)])
        path = self.pick("gets %s = %r" % (name, data), "sync").home / "live" / name
        if data is None:
            path.unlink(missing_ok=True)
        else:
            path.write_bytes(data)

    def break_service(self) -> None:
        self.pick("loses its service", "sync").switch("down", True)

    def break_command(self) -> None:
        fault = self.random.choice(["check-fails", "reload-fails"])
        self.pick(fault, "sync", *["python", "node"] * (fault == "check-fails")).switch(fault, True)
        self.publish("v")

    def reload_slowly(self) -> None:
        self.pick("reloads slowly", "sync").switch("slow", True)
        self.publish("v")

    def change(self) -> None:
        self.publish("v", self.random.choice(["", "", "-bad"]))

    def release(self) -> None:
        self.publish("trial", self.random.choice(["", "", "", "-bad", "-fatal"]), "--stages", "100%", "--bake", "0s",
                     "--no-promote", "--expect", "1", "--wait", "15s")

    def end_release(self) -> None:
        action = self.random.choice(["abort", "abort", "promote"])
        done = self.servers.run("release", action, self.prefix, code=None)
        self.note("release %s exits with %d" % (action, done.returncode))

    def renew(self) -> None:
        kind = self.random.choice(["is good", "expires earlier", "has another authority"])
        self.note("the next certificate " + kind)
        self.days += 10
        self.publish_certificate(50 if kind == "expires earlier" else self.days,
                                 self.servers.other_authority if kind == "has another authority" else "")

    def clone(self) -> None:
        original = self.random.choice([host for host in self.hosts
                                       if host.kind in ("sync", "python", "node") and not host.is_old])
        home = self.home / ("%s-clone%d" % (original.name, next(self.clone_numbers)))
        clone = dataclasses.replace(original, home=home, group_id=next(group_ids), process=None, is_paused=False,
                                    is_cut=False)
        is_brief = self.seed % 3 == 0  # the clone writes the last report, which must not hide the original's fault
        if is_brief:
            self.note("%s loses its service" % original.home.name)
            original.switch("down", True)
            time.sleep(25)
        self.note("%s starts" % clone.home.name)
        self.hosts.append(clone)
        clone.start()
        wait_for("the first version on the clone", lambda: clone.has("served"), every=0.2, seconds=90)
        if is_brief:
            time.sleep(8)
            self.repair(clone)

    def repair(self, host: Host) -> None:
        if host.home.name.rpartition("-")[2].startswith("clone"):
            self.note("%s is removed" % host.home.name)
            host.end()
            self.hosts.remove(host)
            self.absent |= self.names_without_live_host()
            return
        self.note("%s is repaired" % host.home.name)
        for fault in "check-fails", "reload-fails", "down":
            host.switch(fault, False)
        if host.kind == "sync" and host.is_edited(self.versions):
            for name in "extra", "d/extra":
                host.switch("live/" + name, False)
            write_files(host.home / "live", self.versions[host.read("live/version")])
        host.cut(False)
        host.pause(False)
        if host.process is None:
            host.start()

    def play_round(self, is_first: bool) -> None:
        self.absent = self.names_without_live_host()
        for host in list(self.hosts):
            if not is_first and host.kind != "once" and self.random.random() < 0.6:
                self.repair(host)
        has_released = list(self.versions)[-1].startswith("trial")
        weights: dict[Callable[[], None], float] = {
            self.kill: 2, self.pause: 1.5, self.cut_off: 1.5, self.restart: 1, self.edit: 4, self.break_service: 2,
            self.break_command: 2, self.reload_slowly: 2, self.change: 2, self.release: 3, self.clone: 1.5,
            self.end_release: 12 * has_released, self.renew: 10 * bool(self.public_key)}
        for event in self.random.choices(list(weights), list(weights.values()), k=self.random.randint(1, 3)):
            time.sleep(self.random.choice([0, 1, 3]))
            event()

    def close(self) -> None:
        for host in self.hosts:
            host.end()

    # ---- the model ----

    def names(self) -> dict[str, Host]:
        """The first host of each name."""
        return {host.name: host for host in reversed(self.hosts)}

    def names_without_live_host(self) -> set[str]:
        return set(self.names()) - {host.name for host in self.hosts if host.is_live()}

    def is_busy(self) -> bool:
        return any(host.has("busy") for host in self.hosts)

    def may_be_silent(self, host: Host) -> bool:
        return host.name in self.absent and not host.is_old and host.kind != "once"

    def states_of_absent(self, host: Host) -> set[str]:
        if not host.is_old and host.kind != "once":  # its last report counts only while a member does not answer
            return {"unknown", "failed", "unhealthy", "edited"} if self.servers.is_member_lost else {"silent"}
        served = host.read("served")
        is_current = served == self.current[host.prefix] or served.startswith("trial")
        if host.kind == "once":
            return {"behind"} if not is_current else {"ok", "behind"} if self.was_restored else {"ok"}
        return {"behind", "failed", *["ok"] * is_current}  # it may have gone before its last report

    def allowed_states(self, name: str) -> set[str]:
        first = self.names()[name]
        live = [host for host in self.hosts if host.name == name and host.is_live()]
        if not live:
            return self.states_of_absent(first)
        states = {host.state(self.current[host.prefix], self.versions) for host in live}
        if first.is_old:  # it reports the prefix, and not its trial
            return states | {"ok"} if "trying" in states else states
        if self.servers.is_replica_hidden and states & {"ok", "trying", "behind"}:
            states.add("unknown")
        if len(live) > 1:  # one of them may be connected to the hidden replica
            return {"failed"} | (states if self.servers.is_replica_hidden else set())
        return states
