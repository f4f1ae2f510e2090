"""`changeagent sync --health` on one machine: its flags, its files during a trial, and its permissions."""
import os
import shutil

from kit.commands import CHANGEAGENT, execute
from kit.credentials import Node
from kit.files import text_of, write_file, write_files
from kit.harness import check, wait_for
from kit.keys import expect, node_and_model
from kit.nodes import wait_level
from kit.sync import PREFIX, Target, put_files

FLAGS = ("--consumer", "edge.1", "--health-interval", "20ms", "--reload", "cat $CHANGEAGENT_DIR/a >> reloads",
         "--health", "! grep -i bad $CHANGEAGENT_DIR/* && test ! -e sick")


class Machine(Target):
    def __init__(self, sandbox, *flags):
        _, node, self.model = node_and_model(sandbox)
        super().__init__(sandbox, wait_level(node), "live")
        put_files(self.model, node, {"a": b"1"})
        self.start(*FLAGS, *flags)
        wait_for("both consumers", lambda: sum(row["position"] > 0 for row in self.consumers().values()) == 2)

    def consumers(self):
        return {row["name"]: row for row in expect(self.node, "consumer_page")["consumers"]}

    def command(self, *words, code=0):
        done = execute(CHANGEAGENT, *words, "-e", self.node.places()["api"], code=code)
        return done.stderr + done.stdout

    def stage(self, files, *flags, code=0):
        source = os.path.join(self.sandbox.dir, "source")
        shutil.rmtree(source, ignore_errors=True)
        os.mkdir(source)
        write_files(source, files)
        return self.command("publish", source, PREFIX, "--stages", "100%", "--bake", "0s", *flags, code=code)

    def reloads(self):
        return text_of(os.path.join(self.sandbox.dir, "reloads"))

    def wait_idle(self, reloads):
        wait_for("the reloads " + reloads, lambda: self.reloads() == reloads and
                 not os.path.lexists(os.path.join(self.state, "good")))


def test_health_rejects_flags_that_cannot_work(sandbox):
    health = "--health", "true", "--consumer", "edge.1"
    for words, text in ((("app/", "live", "--health", "true"), "--consumer"),
                        (("app/", "--sqlite", "keys.db", *health), "a directory"),
                        (("app/", "live", *health, "--once"), "--once"),
                        (("app", "live", *health), "ends in /"),
                        (("app/", "live", "--health", "true", "--consumer", "x" * 121), "120"),
                        (("app/", "live", *health, "--health-interval", "0s"), "a duration"),
                        (("app/", "live", "--health-interval", "1s"), "needs --health")):
        said = execute(CHANGEAGENT, "sync", *words, code=2, cwd=sandbox.dir).stderr
        check(text in said, "%r: %s" % (words, said))


def test_health_tries_rendered_and_private_files(sandbox):
    machine = Machine(sandbox, "--render", "cd $CHANGEAGENT_DIR; cp -p $CHANGEAGENT_SOURCE/* .; echo >> a")
    said = machine.stage({"a": "2", "key": "bad hunter2"}, "--private", "key", code=1)
    check("health: " in said and "hunter2" not in said, said)
    machine.wait_idle("1\n2\n1\n")
    machine.stage({"a": "3", "key": "hunter3"}, "--private", "key", "--no-promote")
    check(machine.files() == {"a": b"3\n", "key": b"hunter3"}, "%r" % machine.files())
    check(os.stat(os.path.join(machine.path, "key")).st_mode & 0o777 == 0o600, "others can read the key")
    machine.command("release", "promote", PREFIX, "--wait-for", "edge.*")
    machine.wait_idle("1\n2\n1\n3\n")


def test_health_keeps_the_rendered_files_that_it_has_tried(sandbox):
    machine = Machine(sandbox, "--render", "cp $CHANGEAGENT_SOURCE/a $CHANGEAGENT_DIR; echo $$ > $CHANGEAGENT_DIR/pid")
    machine.stage({"a": "2"}, "--wait-for", "edge.*")
    check(machine.reloads() == "12", machine.reloads())
    machine.stage({"a": "3"}, "--no-promote")
    machine.command("put", "4", "--key", PREFIX + "a")
    machine.wait_idle("1234")


def test_health_reverts_at_a_stop_and_at_the_start_after_a_crash(sandbox):
    machine = Machine(sandbox, "--keep-old", "1s")
    machine.stage({"a": "2"}, "--no-promote")
    machine.stop()
    check(machine.reloads() == "121" and machine.files() == {"a": b"1"}, machine.reloads())
    check(machine.consumers()["edge.1.release"]["failure"] == "sync was stopped", "%r" % machine.consumers())
    machine.command("release", "abort", PREFIX)
    machine.start(*FLAGS)
    machine.stage({"a": "3"}, "--no-promote")
    machine.kill()
    machine.node.kill()
    machine.age_versions(3600)
    machine.start("--reload", FLAGS[5])
    machine.wait_idle("12131")


def test_health_reverts_at_a_start_that_fails(sandbox):
    group = "--mode", "0600", "--private-group", str(os.getegid())
    machine, empty = Machine(sandbox, *group), os.path.join(sandbox.dir, "empty.cred")
    machine.command("put", "hunter2", "--key", PREFIX + "key", "--header", "changeagent-private=true")
    machine.wait_idle("11")
    write_file(empty, "")
    for wrong in ("--private-group", "not-yet"), ("--credentials", empty), ("--mode", "0777"), ("--endpoints", "x://"):
        reloads, mode = machine.reloads(), os.stat(machine.state).st_mode
        machine.stage({"a": "2"}, "--no-promote")
        machine.kill()
        said = execute(*machine.argv(*FLAGS, *group, *wrong, "--reload", "cat $CHANGEAGENT_DIR/key"), code=2,
                       cwd=sandbox.dir).stderr
        check(machine.files()["a"] == b"1" and machine.reloads() == reloads + "21", "%r: %s" % (wrong, said))
        check("*******" in said and os.stat(machine.state).st_mode == mode, "%r: %s" % (wrong, said))
        machine.start(*FLAGS, *group)
        machine.command("release", "abort", PREFIX)


def test_health_is_still_checked_after_a_pass_and_never_after_the_promotion(sandbox):
    machine, sick = Machine(sandbox), os.path.join(sandbox.dir, "sick")
    machine.stage({"a": "2"}, "--no-promote")
    write_file(sick, "")
    machine.wait_idle("121")
    machine.command("release", "promote", PREFIX, code=1)
    machine.command("put", "3", "--key", PREFIX + "a")
    machine.wait_idle("1213")


def test_health_reloads_once_for_a_large_release(sandbox):
    machine, files = Machine(sandbox), {"a": b"2", "big": bytes(3 << 20), **{"f%d" % i: b"" for i in range(1100)}}
    last = int(machine.stage(files, "--large").split()[-1])
    wait_for("the report", lambda: machine.consumers()["edge.1"]["position"] >= last)
    machine.wait_idle("12")
    check(machine.files() == files, "the files differ")


def test_health_needs_a_certificate_that_may_read_the_release(sandbox):
    """As in the packaged unit, with a certificate for each host."""
    node = Node(sandbox)
    for host, more in ("web1", ()), ("web2", ("--read-keys", ".release/" + PREFIX)):
        execute(CHANGEAGENT, "authority", "sign", node.authority.dir, "client", host, "--read-keys", PREFIX, *more,
                code=0)
        sandbox.run([CHANGEAGENT, "sync", PREFIX, host, "--consumer", "edge." + host, "--health", "true",
                     "--health-interval", "20ms", "-e", node.api, "--credentials", node.authority.file(host)],
                    stderr=os.path.join(sandbox.dir, host + ".log"), cwd=sandbox.dir)
    wait_for("the warning", lambda: "--read-keys .release/app/" in text_of(os.path.join(sandbox.dir, "web1.log")))
    source = write_files(os.path.join(sandbox.dir, "source"), {"a": "x"})
    node.run("operator", "publish", str(source), PREFIX, "--stages", "web2.edge", "--bake", "0s")
    check("trying release" in text_of(os.path.join(sandbox.dir, "web2.log")), "web2 has not tried it")
    wait_for("the file", lambda: text_of(os.path.join(sandbox.dir, "web1", "a")) == "x")
