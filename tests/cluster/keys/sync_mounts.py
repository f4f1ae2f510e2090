"""sync and backups on an overlay whose layers are different file systems, and with a mount point in an old version."""
import os

from kit.commands import CHANGEAGENT, output_of
from kit.files import write_file
from kit.harness import check, wait_for
from kit.keys import node_and_model
from kit.machine import isolate
from kit.sync import Target, put_files


def mount_layers(sandbox):
    isolate()
    os.chdir(sandbox.dir)
    for name in "lower", "writable":
        sandbox.mount_tmpfs(os.path.abspath(name), "32M")


def mount_overlay(sandbox):
    for name in "writable/upper", "writable/work", "root":
        os.mkdir(name)
    output_of("mount", "-t", "overlay", "overlay", "root", "-o",
              "lowerdir=lower,upperdir=writable/upper,workdir=writable/work,xino=off,redirect_dir=off")
    sandbox.mounts.insert(0, os.path.abspath("root"))


def test_versions_are_replaced_and_removed_on_an_overlay(sandbox):
    mount_layers(sandbox)
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"a": b"0", "d/same": b"s"})
    kinds = {"plain": [], "rendered": ["--render", 'cp -r "$CHANGEAGENT_SOURCE/." "$CHANGEAGENT_DIR"']}
    for name, flags in kinds.items():  # the first version is part of the image
        Target(sandbox, node, name, parent=os.path.abspath("lower")).once(*flags)
    mount_overlay(sandbox)
    for data in b"1", b"2":
        put_files(model, node, {"a": data})
        for name, flags in kinds.items():
            target = Target(sandbox, node, name, parent=os.path.abspath("root")).start("--keep-old", "1s", *flags)
            target.wait_files({"a": data, "d/same": b"s"})
            wait_for("the removal of old versions", lambda target=target: len(target.versions()) == 1)
            target.stop()


def test_a_backup_in_the_lower_layer_is_deleted_in_its_turn(sandbox):
    mount_layers(sandbox)
    _, node, _ = node_and_model(sandbox)
    backup = CHANGEAGENT, "node", "backup", "--keep", "1", "-e", node.places()["api"]
    output_of(*backup, "lower/backups")
    mount_overlay(sandbox)
    for _ in range(2):
        before = os.listdir("root/backups")
        output_of(*backup, "root/backups")
        after = os.listdir("root/backups")
        check(len(after) == len(before) and after != before, "%r became %r" % (before, after))


def test_nothing_is_changed_through_a_mount_point(sandbox):
    mount_layers(sandbox)
    _, node, model = node_and_model(sandbox)
    os.mkdir("data")
    for source in "data", "lower":  # the same file system, and another
        put_files(model, node, {"d/a": source.encode()})
        target = Target(sandbox, node, "on-" + source).start("--keep-old", "1s")
        target.wait_files({"d/a": source.encode()})
        write_file(source + "/precious", "x")
        os.chmod(source, 0o555)
        point = os.path.realpath(target.path) + "/d"
        output_of("mount", "--bind", source, point)
        sandbox.mounts.insert(0, point)
        put_files(model, node, {"d/a": b"next"})
        target.wait_log("cannot remove the old version")
        check(os.listdir(source) == ["precious"] and os.stat(source).st_mode & 0o777 == 0o555, source + " has changed")
        target.stop()
