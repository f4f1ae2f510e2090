"""`changeagent sync --private-group` with a mode that excludes other users, as those users see it."""
import os
import shutil
import struct
import subprocess

from kit.commands import CHANGEAGENT
from kit.harness import Skipped, check
from kit.keys import node_and_model, try_put
from kit.sync import PREFIX, Target, put_files

GROUP, OWNING_GROUP, STRANGER = 4001, 0, 4002
FLAGS = "--private-group", str(GROUP)
COPY = 'cp -R "$CHANGEAGENT_SOURCE/." "$CHANGEAGENT_DIR"; cd "$CHANGEAGENT_DIR"; '


def prepare(sandbox):
    if os.geteuid() != 0:
        raise Skipped("only root can read as other users")
    os.chmod(sandbox.dir, 0o755)
    os.umask(0o022)
    _, node, model = node_and_model(sandbox)
    put_files(model, node, {"d/plain": b"1"})
    try_put(node, {"changes": [{"key": PREFIX + "d/key", "data": b"2", "headers": {"changeagent-private": "true"}}]})
    return Target(sandbox, node, "live")


def readable(group, root, names=("d/key", "d/plain", "made")):
    return [name for name in names if subprocess.run(
        ["cat", os.path.join(root, name)], user=65534, group=group, extra_groups=[], capture_output=True,
        check=False).returncode == 0]


def check_readers(target, *wanted):
    found = tuple(readable(group, target.path) for group in (GROUP, OWNING_GROUP, STRANGER))
    check(found == wanted, "the private group, the owning group and others read %r" % (found,))


def test_only_the_private_group_gains_access(sandbox):
    target = prepare(sandbox)
    for more in (), ("--render", COPY):
        for mode, plain in ("0600", []), ("0640", ["d/plain"]), ("0600", []):
            check("warning" not in target.once("--mode", mode, *FLAGS, *more), "it warns")
            is_shared = more and mode == "0600"  # as is any rendered file that only its owner could read
            check_readers(target, ["d/key", "d/plain"] if is_shared else ["d/key"], plain, [])
            target.once("--mode", mode, *FLAGS, *more, "--check", "false")
            for path in target.state, target.path, target.path + "/d":
                check(os.stat(path).st_gid == OWNING_GROUP and not os.stat(path).st_mode & 0o007, path)
        target.once("--mode", "0640", *more)
        check_readers(target, [], ["d/plain"], [])


def set_acl(path, kind, *entries):
    """An entry is (tag, permissions, id). The tags are 1 owner, 2 user, 4 owning group, 8 group, 16 mask, 32 others."""
    os.setxattr(path, "system.posix_acl_" + kind,
                struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in sorted(entries)))


def test_an_inherited_acl_is_left_alone(sandbox):
    target = prepare(sandbox)
    set_acl(target.parent, "default", (1, 7, -1), (4, 7, -1), (8, 7, STRANGER), (16, 7, -1), (32, 0, -1))
    for mode, plain in ("0600", []), ("0640", ["d/plain"]):
        check("group 4001" in target.once("--mode", mode, *FLAGS), "it does not warn")
        check_readers(target, [], plain, plain)


def test_an_acl_of_the_operator_is_left_alone(sandbox):
    target = prepare(sandbox)
    flags = "--mode", "0640", "--render", COPY + "chmod -R a+rX ."
    target.once(*flags)
    for more in (), FLAGS:
        set_acl(target.state, "access", (1, 7, -1), (4, 0, -1), (8, 1, STRANGER), (16, 1, -1), (32, 0, -1))
        target.once(*flags, *more)
        check_readers(target, [], [], ["d/key", "d/plain"])


def test_the_acl_ends_with_the_flag_but_keeps_what_the_operator_has_added(sandbox):
    target = prepare(sandbox)
    target.once("--mode", "0640", *FLAGS)
    target.once("--mode", "0640", "--render", COPY + "chmod -R a+rX .")
    check_readers(target, [], ["d/key", "d/plain"], [])
    target.once("--mode", "0640", *FLAGS)
    entries = struct.iter_unpack("<HHi", os.getxattr(target.state, "system.posix_acl_access")[4:])
    set_acl(target.state, "access", *entries, (8, 5, STRANGER))
    target.once("--mode", "0640", *FLAGS)
    check_readers(target, ["d/key"], ["d/plain"], [])
    check(subprocess.run(
        ["ls", target.state], user=65534, group=STRANGER, extra_groups=[], capture_output=True,
        check=False).returncode == 0, "the added entry is gone")


def test_a_file_that_only_its_directory_protects_stays_hidden(sandbox):
    target = prepare(sandbox)
    for mode, more in ("0600", ""), ("0640", ""), ("0600", "; chmod 755 ."), ("0600", "; chgrp 4001 .; chmod 750 ."):
        flags = "--mode", mode, "--render", COPY + "echo 3 > made" + more
        target.once(*flags)
        said = target.once(*flags, *FLAGS)
        check("group 4001" in said and "made" in said, said)
        check(not any(readable(GROUP, version) for version in target.versions()), "%r: it is exposed" % (flags,))
    target.once("--mode", "0600", "--render", COPY + "umask 077; echo 3 > made", *FLAGS)
    check_readers(target, ["d/key", "d/plain", "made"], [], [])


def test_a_user_outside_the_group_is_warned(sandbox):
    prepare(sandbox)
    program = shutil.copy(CHANGEAGENT, sandbox.dir)
    for groups in [], [GROUP]:
        said = subprocess.run([program, "sync", PREFIX, "live", *FLAGS, "--check-config"], user=65534, group=65534,
                              extra_groups=groups, capture_output=True, text=True, check=True).stderr
        check(("not a member of the group 4001" in said) == (not groups), said)
