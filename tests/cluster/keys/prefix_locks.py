"""Commands that write a whole prefix leave locks alone: keys with a TTL, and those of Consul's sessions."""
import functools
import subprocess
from typing import Any

from kit.commands import CHANGEAGENT, execute
from kit.consul import Consul
from kit.gateway import call, node_and_gateway
from kit.harness import PATIENCE_S, Sandbox, check
from kit.shell import Shell, same
from kit.stages import Fleet, staged, version

AS_LOCK = "--ttl", "1h", "--header", "changeagent-lock=true"
SEMAPHORE = "app/jobs/.lock?flags=%d" % 0xe0f69a2baa414de0


class Scene(Fleet):
    """The prefix app/ with the version v1, and two sessions."""

    def __init__(self, sandbox: Sandbox) -> None:
        node, self.gateway = node_and_gateway(sandbox)
        super().__init__(sandbox, node)
        self.consul = Consul(self.gateway)
        self.holder, self.rival = self.consul.session(LockDelay="0s"), self.consul.session()
        self.point = self.publish(version("v1")).stdout.split()[-1]

    def acquire(self, key: str) -> None:
        same(self.consul.put("%s?acquire=%s" % (key, self.holder), "holder"), True)

    def check_held(self, key: str) -> None:
        same(self.consul.put("%s?acquire=%s" % (key, self.rival), "rival"), False)
        same((self.consul.get(key)["Session"], self.value(key)), (self.holder, b"holder"))


def test_writers_of_a_prefix_keep_its_locks_and_name_them(sandbox: Sandbox) -> None:
    scene = Scene(sandbox)
    scene.acquire("app/leader")
    scene.consul.put(SEMAPHORE, "holders")
    scene.run("put", "app/job", "host:1", *AS_LOCK)
    scene.add("edge.canary").start().wait_event("reload", "v1")

    def check_kept(said: Any) -> None:
        scene.check_held("app/leader")
        same((scene.value("app/job"), scene.value("app/jobs/.lock")), (b"host:1", b"holders"))
        check(all(key in said for key in ("app/leader", "app/job", "app/jobs/.lock")), said)
    for name, flags in ("v2", []), ("v3", ["--in-parts"]), ("v4", staged(1)), ("v5", ["--large"]):
        check_kept(scene.publish(version(name, is_large=name == "v5"), *flags).stderr)
    check_kept(scene.run("rollback", "app/", "--to", scene.point, "--yes", "--large").stderr)
    scene.publish(version("v6"))
    preview = call(scene.gateway, "GET", "/rollback?prefix=app/&to=" + scene.point)
    call(scene.gateway, "POST", "/rollback?prefix=app/&to=%(to)d&base=%(base)d&history=%(history)s" % preview)
    check_kept(preview["skipped"])
    same(scene.value("app/0-first"), b"v1\n")
    scene.run("rollback", "_consul/", "--to", "0", "--yes")
    check_kept(scene.run("delete", "--prefix", "app/", "--yes").stderr)
    same(scene.value("app/0-first"), None)


def test_publish_overwrites_no_lock(sandbox: Sandbox) -> None:
    scene = Scene(sandbox)
    scene.acquire("app/leader")
    scene.run("put", "app/job", "host:1", *AS_LOCK)
    for name, reason in ("leader", "Consul session"), ("job", "TTL"):
        for data, flags in (b"file", []), (b"file", staged(1)), (b"x" * (2 << 20), ["--large"]):
            said = scene.publish(version("v2") | {name: data}, *flags, code=1).stderr
            check(reason in said and "nothing was written" in said, said)
    scene.publish(version("v3") | {"leader": b"holder"})
    scene.check_held("app/leader")
    same(scene.value("app/job"), b"host:1")
    scene.check_published("v1", "v3")


def test_other_keys_with_a_ttl_are_overwritten_and_deleted(sandbox: Sandbox) -> None:
    scene = Scene(sandbox)
    for key, value in ("app/override", "02:30"), ("app/cached", "user:1042"), ("app/web1", "web1:8080"):
        scene.run("put", key, value, "--ttl", "1h")
    check("override replaces a key" in scene.publish(version("v2") | {"override": b"file"}).stderr, "it is not named")
    same(scene.value("app/override"), b"file")
    delete = CHANGEAGENT, "delete", "--prefix", "app/", "--yes", "--endpoints", scene.endpoint
    said = execute(CHANGEAGENT, "lock", "app/job", "--endpoints", scene.endpoint, "--", *delete, code=0).stderr
    check("keeping app/job" in said and "including app/web1" in said, said)
    same((scene.value("app/cached"), scene.value("app/web1")), (None, None))


def test_a_rollback_brings_back_no_lock(sandbox: Sandbox) -> None:
    scene = Scene(sandbox)
    for key in "app/deleted", "app/released", "app/passed":
        scene.acquire(key)
    point = str(scene.consul.index("kv/app/?keys") - 1)
    scene.consul.json("DELETE", "kv/app/deleted")
    scene.consul.json("PUT", "session/destroy/" + scene.holder)
    scene.consul.put("app/released", "later")
    scene.holder = scene.consul.session()
    scene.acquire("app/passed")
    scene.run("rollback", "app/", "--to", point, "--yes")
    scene.check_held("app/passed")
    same((scene.value("app/deleted"), scene.value("app/released")), (None, b"holder"))
    check("nothing to restore" in scene.run("rollback", "app/", "--to", point, "--yes").stderr, "a second rollback")
    scene.publish(version("v1"))
    same(scene.value("app/released"), None)


def test_a_lock_that_is_taken_after_the_diff_is_kept(sandbox: Sandbox) -> None:
    scene = Scene(sandbox)
    scene.acquire("app/released")
    for name, key, code in ("v2", "app/other", 0), ("v3", "app/free", 10):
        scene.consul.put("app/free")
        words = scene.publish_words(version(name) | {"big": (name + " fills the pipe\n").encode() * 10000})
        process = sandbox.run([CHANGEAGENT, *words, "-e", scene.endpoint], stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE)
        process.stdout.read(1)
        scene.acquire(key)
        scene.consul.put("app/released?release=" + scene.holder)
        said = process.communicate(timeout=PATIENCE_S)[1]
        check(process.returncode == code, said)
        scene.check_held(key)


def test_a_resumed_promotion_keeps_a_lock_that_was_taken_meanwhile(sandbox: Sandbox) -> None:
    scene = Scene(sandbox)
    scene.add("edge.canary").start().wait_event("reload", "v1")
    scene.kill_behind_marker(version("v2", is_large=True), *staged(1))
    scene.acquire("app/z-last")
    check("keeping app/z-last" in scene.release("resume").stderr, "the lock is not named")
    scene.check_held("app/z-last")
    same(scene.value(scene.marker_key), None)


def test_delete_of_a_prefix_goes_on_while_its_locks_are_renewed(sandbox: Sandbox) -> None:
    shell = Shell(sandbox)
    for key, code in ("app/job", 0), ("app/free", 10):
        shell.put("app/job", "host:1", *AS_LOCK)
        shell.put("app/free", "", "--ttl", "1h")
        lock = functools.partial(shell.put, key, "host:1", *AS_LOCK)
        same(shell.ask_on_terminal(["delete", "--prefix", "app/"], b"y\n", lock)[0], code)
        same(shell.run("get", key, "--raw"), "host:1")
    shell.put("app/free", "")
    register = functools.partial(shell.put, "app/service", "up", "--ttl", "1h")
    same(shell.ask_on_terminal(["delete", "--prefix", "app/"], b"y\n", register)[0], 10)
