"""The checkpoints of one scenario, which changeagent-checkpointer makes in a directory."""
import os

from kit.checkpoints import Maker, drop, listed
from kit.files import directory_in
from kit.harness import wait_for


class Checkpoints:
    def __init__(self, sandbox, nodes, name):
        self.sandbox, self.nodes, self.name, self.scopes = sandbox, nodes, name, set()

    def wait_for_all_nodes(self, scope, rows):
        wait_for("the same checkpoints at all nodes", every=0.02,
                 ask=lambda: all([row["id"] for row in listed(node, scope)][:1] == rows for node in self.nodes))

    def make(self, scope, last_id):
        """Lists a checkpoint that includes this change."""
        maker = Maker(self.sandbox, self.nodes, self.name, directory_in(self.sandbox, self.name + "-store"),
                      scope=[scope])
        self.scopes.add(scope)

        def newest():
            maker.once()
            return [row["id"] for node in self.nodes for row in listed(node, scope) if row["id"] >= last_id][:1]
        self.wait_for_all_nodes(scope, wait_for("a checkpoint", newest, every=0.2))

    def damage(self, scope, removes):
        """Removes the newest file, or changes the data of a row, which leaves a valid database."""
        path = listed(self.nodes[0], scope)[0]["url"][len("file://"):]
        if removes:
            os.unlink(path)
            return
        with open(path, "r+b") as file:
            file.seek(file.read().index(b"intact"))
            file.write(b"broken")

    def close(self):
        for scope in self.scopes:
            drop(self.nodes[0], scope)
            self.wait_for_all_nodes(scope, [])
