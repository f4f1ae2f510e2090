"""How the checkpointer connects: with a bare host name, and with a credentials file that is wrong or renewed."""
import os
import shutil

from kit.checkpoints import Maker, content, fill_lamps, listed, state_in
from kit.clocks import SHIM
from kit.commands import cli
from kit.credentials import Node, fields_of
from kit.files import directory_in, files_in, write_file
from kit.harness import check, must_stay, wait_for, wait_leader


def test_a_checkpointer_takes_a_host_name_and_the_endpoints_of_the_environment(sandbox):
    node = wait_leader(sandbox.cluster(1).nodes)
    host = "localhost:" + node.places()["api"].rsplit(":", 1)[1]
    fill_lamps(node, 100)
    maker = Maker(sandbox, [], "one", directory_in(sandbox, "store"), endpoints=["localhost"])
    check(maker.once("--check-config") == (0, ""), maker.said())
    maker.write(endpoints=[host])
    maker.must("checkpoint_listed")
    content(listed(node)[0])
    maker.write(endpoints=[], scope=["other"])
    maker.start({"CHANGEAGENT_ENDPOINTS": host, "CHANGEAGENT_CREDENTIALS": "/nonexistent"})
    wait_for("a checkpoint", lambda: listed(node, "other"))


class Keyed:
    """A node with an authority, and a checkpointer that reads the credentials file `path`."""

    def __init__(self, sandbox):
        self.sandbox, self.node = sandbox, Node(sandbox)
        self.path, self.store = os.path.join(sandbox.dir, "maker.cred"), directory_in(sandbox, "store")
        self.maker = Maker(sandbox, [], "one", self.store, endpoints=[self.node.api[len("tcp://"):]],
                           credentials=self.path)
        wait_for("a write", lambda: self.node.operator.put(key="first")["verb"] == "put_done")

    def sign(self, role, name, *flags, **environment):
        cli("authority", "sign", self.node.authority.dir, role, name, *flags, **environment)
        shutil.copy(self.node.authority.file(name), self.path + ".new")
        os.rename(self.path + ".new", self.path)

    def revoke(self, name, *flags):
        self.node.run("operator", "authority", "revoke", self.node.authority.dir, name, *flags)

    def expect_checkpoint(self, key):
        written = self.node.operator.put(key=key, data=b"x")["id"]

        def newest():
            rows = self.node.operator.ask("checkpoints").get("checkpoints", [])
            return rows and rows[0]["id"] >= written and rows[0]
        row = wait_for("a checkpoint with " + key, newest, every=0.05)
        check(state_in(content(row), self.sandbox)[key] == written, "%s is missing" % key)


def test_a_checkpointer_follows_its_credentials_file(sandbox):
    """A certificate that has expired is renewed, and later the key is replaced, all without a restart."""
    keyed, clock = Keyed(sandbox), os.path.join(sandbox.dir, "clock")
    write_file(clock, "-7200")
    keyed.sign("operator", "maker", "--for", "1h", LD_PRELOAD=SHIM, CLOCK_FILE=clock)
    keyed.maker.start()
    keyed.maker.wait_event("access_denied")
    check("expired at" in keyed.maker.said(), keyed.maker.said())
    keyed.sign("operator", "maker", "--for", "1d")
    keyed.expect_checkpoint("renewed")
    old = fields_of(keyed.path)["public-key"]
    keyed.sign("operator", "maker", "--new-key")
    keyed.revoke("maker", "--public-key=" + old)
    keyed.expect_checkpoint("with a new key")


def test_a_checkpointer_without_permission_says_so_and_deletes_nothing(sandbox):
    """A tenant is shown only some checkpoints. The files of the others must not be taken for leftovers."""
    keyed = Keyed(sandbox)
    keyed.sign("operator", "maker")
    keyed.maker.start()
    keyed.expect_checkpoint("kept")
    keyed.maker.end()
    keyed.sign("client", "billing", "--read", "coke/*", "--write", "coke/*")
    files, before = files_in(keyed.store), len(keyed.maker.said())
    code, said = keyed.maker.once()
    check(code == 111 and "event=access_denied" in said and "'billing'" in said and "operator NAME" in said, said)
    keyed.maker.start()
    must_stay(2.5, lambda: files_in(keyed.store) == files, "a listed file was deleted")
    check(keyed.maker.said()[before:].count("event=access_denied") == 2, "once per process: " + keyed.maker.said())
    keyed.maker.end()
    os.chmod(keyed.path, 0o644)
    code, said = keyed.maker.once("--check-config")
    check(code == 100 and "checkpointer/credentials" in said and "chmod 600" in said, said)
