"""The static changeagent, in a root that has nothing but busybox."""
import contextlib
import os
import shutil
import sqlite3

from common import run_tests, unpack
from kit.checkpoints import Maker, fill_lamps, wait_listed
from kit.commands import execute
from kit.credentials import Node
from kit.files import read_text, text_of, write_file
from kit.harness import check, tool, wait_for
from kit.machine import need_program
from kit.nodes import cluster_and_leader
from kit.servers import Dns

HOST, SERVICE = "n1.changeagent." + Dns.DOMAIN, "changeagent." + Dns.DOMAIN


class Root:
    """Has no library, no /proc and no /etc/passwd."""

    def __init__(self, sandbox):
        self.dir = os.path.join(sandbox.dir, "root")
        for folder in "bin", "etc", "dev", "tmp", "var/tmp":
            os.makedirs(self.path(folder))
        shutil.copy(need_program("busybox"), self.path("bin"))
        shutil.copy(os.path.join(unpack(sandbox, "amd64"), "changeagent"), self.path("bin"))
        execute("chroot", self.dir, "/bin/busybox", "--install", "-s", "/bin", code=0)
        execute("mknod", "-m", "666", self.path("dev/null"), "c", "1", "3", code=0)
        write_file(self.path("etc/resolv.conf"), "nameserver 127.0.0.1\n")
        self.prefix = [need_program("chroot"), self.dir, "/bin/env", "-i", "PATH=/bin", "changeagent"]

    def path(self, name):
        return os.path.join(self.dir, name)

    def run(self, *words, code=0):
        done = execute(*self.prefix, *words, code=code)
        return done.stdout + done.stderr


def publish(sandbox, node, text):
    source = os.path.join(sandbox.dir, "source")
    os.makedirs(source, exist_ok=True)
    write_file(os.path.join(source, "app.ini"), text)
    node.run("operator", "publish", source, "web/")


def root_with_node(sandbox):
    """Returns a root, a node with credentials that DNS names, and the flags of a client up to its endpoints."""
    root, node = Root(sandbox), Node(sandbox)
    node.authority.client("edge", read=["*"])
    shutil.copy(node.authority.file("edge"), root.path("etc"))
    Dns(sandbox, "127.0.0.1").serve({"n1": "127.0.0.1"}, int(node.api.rsplit(":", 1)[1]))
    publish(sandbox, node, "good 1")
    return root, node, ["--credentials", "/etc/edge.cred", "--endpoints"]


def test_the_archives_have_one_small_file_the_unit_and_the_licenses(sandbox):
    for architecture, machine in ("amd64", "X86-64"), ("arm64", "AArch64"):
        folder = unpack(sandbox, architecture)
        size = os.path.getsize(folder + "/changeagent")
        sandbox.say("%s: %.1f MB" % (architecture, size / 1e6))
        headers = execute("readelf", "--file-header", "--program-headers", "--dynamic", folder + "/changeagent").stdout
        check(size <= 10_000_000, "it has more than 10 MB")
        check(machine in headers and "NEEDED" not in headers and "INTERP" not in headers, headers)
        check("ExecStart=/usr/local/bin/changeagent sync" in read_text(folder, "changeagent-sync@.service"), "the unit")
        notices = set(os.listdir(folder + "/licenses"))
        check({"libc6.txt", "libzmq5.txt", "libsodium23.txt", "LGPL-2.1"} <= notices, "%s" % notices)


def test_sync_with_hooks_finds_its_node_by_host_name(sandbox):
    root, node, flags = root_with_node(sandbox)
    sandbox.run([*root.prefix, "sync", "web/", "/live", *flags, node.api.replace("127.0.0.1", HOST),
                 "--check", 'grep -q good "$CHANGEAGENT_DIR/app.ini"', "--reload", "cat /live/app.ini >>/reloads"],
                stderr=root.path("log"))
    wait_for("the first reload", lambda: text_of(root.path("reloads")) == "good 1")
    publish(sandbox, node, "bad")
    wait_for("the failed check", lambda: "was not applied" in read_text(root.path("log")))
    publish(sandbox, node, "good 2")
    wait_for("the second reload", lambda: text_of(root.path("reloads")) == "good 1good 2")


def test_a_hook_runs_without_dev_null(sandbox):
    root, node, flags = root_with_node(sandbox)
    os.remove(root.path("dev/null"))
    root.run("sync", "web/", "/live", "--once", "--reload", "cat - /live/app.ini >/reloads", *flags, node.api)
    check(text_of(root.path("reloads")) == "good 1", "the reload did not run")


def test_sync_to_sqlite_finds_its_node_by_srv(sandbox):
    root, _, flags = root_with_node(sandbox)
    root.run("sync", "web/", "--sqlite", "/web.db", "--once", *flags, "srv://" + SERVICE)
    with contextlib.closing(sqlite3.connect(root.path("web.db"))) as database:
        rows = database.execute("SELECT CAST(key AS TEXT), CAST(data AS TEXT) FROM changes").fetchall()
    check(rows == [("web/app.ini", "good 1")], "%r" % rows)


def test_no_module_of_the_system_is_loaded_for_a_lookup(sandbox):
    """Opening this module blocks forever."""
    root, node, flags = root_with_node(sandbox)
    write_file(root.path("etc/nsswitch.conf"), "hosts: files mdns4_minimal [NOTFOUND=return] dns\n")
    os.makedirs(root.path("lib"))
    os.mkfifo(root.path("lib/libnss_mdns4_minimal.so.2"))
    check("good 1" in root.run("get", "web/app.ini", "--raw", *flags, node.api.replace("127.0.0.1", HOST)), "by DNS")
    write_file(root.path("etc/hosts"), "127.0.0.1 listed\n")
    check("good 1" in root.run("get", "web/app.ini", "--raw", *flags, node.api.replace("127.0.0.1", "listed")), "hosts")


def follow_from_checkpoint(sandbox, code, is_served=False):
    root, (_, node) = Root(sandbox), cluster_and_leader(sandbox, 1)
    store = os.path.join(sandbox.dir, "store")
    os.makedirs(store)
    settings = {}
    if is_served:
        port, = tool.free_ports(1)
        sandbox.run(["busybox", "httpd", "-f", "-p", "127.0.0.1:%d" % port, "-h", store])
        settings["url"] = "http://127.0.0.1:%d" % port
    fill_lamps(node, 100)
    Maker(sandbox, [node], "maker", store, **settings).must()
    wait_listed(node)
    shutil.copytree(store, root.dir + store)
    return root.run("follow", "--checkpoint", "--count", "5", "--endpoints", node.places()["api"], code=code)


def test_a_checkpoint_is_read_from_a_file(sandbox):
    check("lamp/" in follow_from_checkpoint(sandbox, 0), "no change was printed")


def test_a_download_of_a_checkpoint_is_refused(sandbox):
    said = follow_from_checkpoint(sandbox, 1, is_served=True)
    check("the static build of changeagent cannot download" in said, said)


def test_commands_of_the_server_and_other_transports_are_refused(sandbox):
    root = Root(sandbox)
    for words in ("verify", "/tmp"), ("salvage", "/tmp"):
        check("part of the server" in root.run(*words, code=8), "%s does not say what it needs" % words[0])
    for transport in "pgm", "norm":
        check("endpoint" in root.run("status", "--endpoints", transport + "://127.0.0.1:7600", code=2), transport)


run_tests(globals())
