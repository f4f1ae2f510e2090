"""The cluster of one seed, and what can be done to it. Each operation also updates the model."""
import json
import os
import re
import shutil
import subprocess
import time
from collections import namedtuple

import msgpack
from zmq.utils import z85

from filters import FIRST_GRANT
from kit.files import read_text, write_file
from kit.harness import ask, check, leader_of, probe_status, tool, wait_for
from model import Change, Checkpoint, Log
from product import KEY_CLIENT, run

Access = namedtuple("Access", "endpoints credentials")
NO_CONSUMER, BEHIND = 3, 4  # exit codes of `rollout`
DELETED_S = 30 * 86400  # the default of retention.deleted_s


class World:
    def __init__(self, product, sandbox, node_count, client, patience_s):
        """`client`: the name in the consumer's certificate, or None. The second of two nodes is a replica."""
        self.product, self.sandbox, self.client, self.patience_s = product, sandbox, client, patience_s
        self.followers = product  # the release that the consumer uses
        self.cluster = sandbox.cluster(node_count, start=False)
        self.nodes = list(self.cluster.nodes)  # those that run
        self.api = {node: node.places()["api"] for node in self.nodes}
        self.all_endpoints = [self.configure(node) for node in self.nodes]
        self.endpoints = self.all_endpoints  # for the consumer and the watcher
        self.replicas = []  # they are not in `nodes`
        self.credentials, self.key, self.renewal, self.grant = None, 0, 0, FIRST_GRANT
        self.gateway_port = self.validator = None
        if client:
            self.install_certificate()
        for node in self.nodes:
            node.launch()
        self.wait_ready()
        self.wait("the feature level",
                  lambda: self.ask("settings")["settings"]["cluster.feature_level"] == product.level)
        if node_count == 2:
            self.command("member", "set", self.nodes[1].places()["node"], "role=replica")
            self.replicas = [self.nodes.pop()]
        hello = self.ask("hello")
        self.log, self.born = Log(hello["history"]), hello["born"]

    def path(self, name):
        return os.path.join(self.sandbox.dir, name)

    def wait(self, what, condition):
        return wait_for(what, condition, every=0.1, seconds=max(self.patience_s, 60))

    # ---- requests ----

    def ask(self, verb, **fields):
        """Repeats the request at one node after the other until the reply is definite."""
        attempts = []

        def attempt():
            attempts.append(self.nodes[len(attempts) % len(self.nodes)])
            more = {"attempt": len(attempts)} if verb == "put" else {}
            reply = ask(self.api[attempts[-1]], verb, 5, **fields, **more)
            return reply if reply and not reply.get("retryable") else None
        reply = self.wait("a reply to %s" % verb, attempt)
        check(reply["verb"] != "failed", "%s failed: %r" % (verb, reply))
        return reply

    def put(self, body, **fields):
        return self.ask("put", txid=os.urandom(16), born=self.born, body=msgpack.packb(body), **fields)

    def command(self, *words, **more):
        return run(self.product.operator_command, *words, "--timeout", "120000",
                   "--endpoints", ",".join(self.api[node] for node in self.nodes), env=self.product.environment, **more)

    def findings(self):
        return [json.loads(line) for line in self.command("doctor", "-o", "ndjson", codes=(0, 1)).splitlines()]

    def is_rolled_out(self, name, change_id):
        argv = [self.product.operator_command, "rollout", str(change_id), "--consumers", name, "--timeout", "120000",
                "--endpoints", ",".join(self.api[node] for node in self.nodes)]
        done = subprocess.run(argv, capture_output=True, text=True, check=False, env=self.product.environment)
        check(done.returncode in (0, NO_CONSUMER, BEHIND), "rollout has failed: %r" % done)
        return done.returncode == 0

    def head_cursor(self):
        return self.ask("head", min_id=self.log.head)["cursor"]

    def read_new_changes(self):
        """Returns the changes after the model's head, and the ids of those that are marked as unchecked."""
        rows, page = [], {}
        while not page.get("at_end"):
            page = self.ask("list", since=self.log.head + len(rows), limit=10000, consistency="linearizable")
            rows += page.get("changes", [])
        self.log.times.update((row["id"], row["ts"]) for row in rows)
        changes = [Change(row["id"], row.get("key", ""), tuple(sorted(row.get("tags", ()))),
                          row.get("data", b"").decode(), row.get("delete", False)) for row in rows]
        return changes, {row["id"] for row in rows if row.get("unchecked")}

    def stored_position(self, name):
        """Asks as a follower does at its start."""
        rows = self.ask("consumers", name=name, consistency="linearizable").get("consumers", [])
        return next((row.get("position", 0) for row in rows if row["name"] == name), None)

    def remove_consumer(self, name):
        """A killed process keeps its name for a moment, and longer if its node was killed too."""
        def rows():
            return self.ask("consumer_page", pattern=name, passive=True, consistency="linearizable")["consumers"]
        wait_for("the end of its seat", lambda: not any(row.get("active") for row in rows()), every=0.1)
        self.put({"name": name}, consumer=True)

    def move_position(self, name, position):
        self.put({"name": name, "position": position, "history": self.log.history, "move": True}, consumer=True)

    # ---- nodes ----

    def configure(self, node):
        """Returns the endpoint that the consumer uses."""
        settings = {"storage": {"ballast_mib": 0, "disk_low_mib": 1}}
        if self.client:
            listen, stream = ("tcp://127.0.0.1:%d" % port for port in tool.free_ports(2))
            settings["node"] = {"credentials": os.path.join(self.product.authority, node.name + ".cred")}
            settings["api"] = {"keyed_listen": listen, "keyed_stream": stream}
        self.cluster.write_config(node, self.cluster.members(), settings)
        return listen if self.client else self.api[node]

    def hide_replica(self):
        self.endpoints = self.all_endpoints[:1]

    def wait_all(self, what, condition):
        for node in self.nodes + self.replicas:
            self.wait("%s at %s" % (what, node.name), lambda node=node: condition(probe_status(node)))

    def wait_ready(self):
        self.wait_all("readiness", lambda state: state.get("ready") and state["history"])

    def wait_applied(self):
        """Reads are local by default, so `now` and `oldest` are exact only when no node lags."""
        self.wait_all("the whole log", lambda state: state.get("last_id") == self.log.head and
                      max(1, state.get("first_id", 0)) >= self.log.first_id)

    def wait_reports_applied(self):
        """Afterwards every voter has applied what was committed, including the entries that are not changes."""
        for node in self.nodes:
            self.wait("a linearizable read at %s" % node.name, lambda node=node: "consumers" in (
                ask(self.api[node], "consumers", 5, consistency="linearizable") or {}))

    def wait_writes_settled(self):
        """A node continues with a write whose client is gone."""
        self.wait_all("the end of all writes", lambda state: state and not state["processes"]["api"]["waiting_writes"])

    def leader(self):
        return self.wait("a leader", lambda: leader_of(self.nodes))

    def kill_node(self, node):
        node.kill()
        self.nodes.remove(node)
        self.last_voter = node

    def start_node(self, node):
        node.launch()
        self.nodes.append(node)
        self.wait_ready()

    # ---- the log ----

    def trim(self, first_id):
        """`first_id` must start a put or follow the head, and remove at least an eighth of what remains."""
        kept = self.log.head + 1 - first_id
        setting = "retention.min_records" if kept else "retention.min_age_s"
        self.put({setting: kept or 1}, settings=True)
        self.wait_all("a trim to %d" % first_id, lambda state: state.get("first_id") == first_id)
        self.put({setting: 0}, settings=True)
        self.log.trims.append(first_id)

    def erase(self) -> None:
        self.put({}, erase=True)
        self.wait_all("the erasure", lambda state: state.get("first_id") == self.log.head + 1)
        self.log.trims.append(self.log.head + 1)

    def forget_deletions(self):
        """Returns when all trimmed deletions are forgotten. A watch from before the last one then gets a reset."""
        last = self.log.newest(lambda change: change.delete, self.log.first_id - 1)
        cursor = ".".join([*self.head_cursor().split(".")[:3], str(last.id - 1), "0" * 64])
        self.put({"retention.deleted_s": 1}, settings=True)
        self.wait("forgotten deletions", lambda: self.ask("watch_keys", prefix=last.key, cursor=cursor).get("reset"))
        self.put({"retention.deleted_s": DELETED_S}, settings=True)
        self.log.forgotten_id = last.id

    def checkpoint(self, scopes):
        """The checkpoints hold the log for only a second, so that a later trim can pass them."""
        os.makedirs(self.path("store"), exist_ok=True)
        argv = [self.product.program("changeagent-checkpointer"), "--once", "--every-s", "1", "--hold-s", "0",
                "--takeover-s", "120", "--name", "test", "--store", self.path("store"), "--work", self.path("work")]
        argv += [word for node in self.nodes for word in ("--endpoints", self.api[node])]
        argv += [word for scope in scopes for word in ("--scope", scope)]

        def make():
            with open(self.path("checkpointer.log"), "ab") as log:
                subprocess.run(argv, stderr=log, env=self.product.environment, check=False, timeout=300)
            rows = self.ask("checkpoints", consistency="linearizable").get("checkpoints", [])
            if {row["scope"] for row in rows if row["id"] == self.log.head} >= set(scopes):
                return True
            time.sleep(0.5)  # the next one is due a second after the last
            return False
        self.wait_applied()
        self.wait("checkpoints of %s" % scopes, make)
        self.log.checkpoints += [Checkpoint(scope, self.log.head, len(self.log.trims)) for scope in scopes]

    def back_up(self):
        self.wait_applied()
        shutil.rmtree(self.path("backup"), ignore_errors=True)
        self.command("node", "backup", self.path("backup"))
        return self.log.head

    def empty(self, node):
        """Removes the data of a stopped node, and the initial members from its configuration."""
        shutil.rmtree(node.data)
        write_file(node.config, re.sub(r" +(member|expect) = .*\n", "", read_text(node.config)))

    def restore(self, fork_id):
        """The first node that runs continues alone, at its old addresses."""
        first = min(self.nodes, key=self.cluster.nodes.index)
        for node in list(self.nodes):
            self.kill_node(node)
        self.empty(first)
        self.sandbox.run([os.path.join(tool.BIN, "changeagentd"), "--config", first.config, "--restore",
                          self.path("backup")], stdin=subprocess.DEVNULL, stdout=first.log, stderr=first.log,
                         process_group=0)
        self.nodes = [first]
        self.wait_ready()
        self.log = self.log.restored(self.ask("hello")["history"], fork_id)
        self.wait_applied()

    def stop_replica(self, is_killed):
        self.wait_applied()
        replica = self.replicas.pop()
        self.kept_hash = ask(self.api[replica], "head")["hash"]
        self.is_replica_killed = is_killed
        replica.kill() if is_killed else replica.stop()
        return self.log.head

    def fail_over(self, head):
        """The hash shows that the new log is the old one up to `head`."""
        old, replica = self.cluster.nodes
        self.kill_node(old)
        run(self.product.operator_command, "node", "force-new-cluster", "--data", replica.data, "--yes")
        self.start_node(replica)
        check(self.ask("head")["hash"] == self.kept_hash, "the survivor has another log")
        self.log = self.log.restored(self.ask("hello")["history"], head)
        self.log.may_fork_earlier = self.is_replica_killed

    def start_old_site(self):
        old = self.cluster.nodes[0]
        old.launch()
        self.wait("its retirement", lambda: probe_status(old).get("role") == "retired")

    def reinstate(self):
        """Returns to the retired site. The forced node must be stopped, and is removed."""
        old, forced = self.cluster.nodes
        self.nodes = [old]
        self.command("node", "reinstate")
        self.wait_ready()
        self.command("member", "remove", forced.places()["node"])
        self.log = self.log.undone()
        check(self.ask("hello")["history"] == self.log.history, "the old site has another history")

    def rejoin_old_server(self):
        """It joins empty at its old addresses, as failover.md says, and then becomes the replica."""
        old, survivor = self.cluster.nodes
        old.stop()
        self.empty(old)
        join = '    join = "%s"\n' % self.all_endpoints[1]
        write_file(old.config, read_text(old.config).replace("node\n", "node\n" + join, 1))
        old.launch()
        self.replicas = [old]
        self.wait_ready()
        self.command("member", "set", old.name, "role=replica")

    # ---- other programs ----

    def set_validator(self, validator):
        self.put({"name": "test", "url": validator.url, "tag": validator.tag, "timeout_ms": 3000,
                  "on_failure": int(validator.on_failure == "accept")}, validator=True)
        self.validator = validator

    def start_gateway(self, port, endpoints, *flags):
        argv = [self.product.program("changeagent-gateway"), "--listen", "127.0.0.1:%d" % port,
                "--endpoints", ",".join(endpoints), "--anonymous=yes", *flags]
        with open(self.path("gateway-%d.log" % port), "ab") as log:
            return self.sandbox.run(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                    env=self.product.environment)

    def gateway(self):
        """Starts the consumer's gateway at the first call, with the consumer's credentials. Returns its port."""
        if self.gateway_port is None:
            self.gateway_port, = tool.free_ports(1)
            flags = ["--credentials", self.credentials] if self.client else []
            self.start_gateway(self.gateway_port, self.endpoints, *flags)
        return self.gateway_port

    # ---- certificates ----

    def key_access(self, first_node=None, known=None):
        """For the watcher, and for reads and writes by key. If the consumer has a certificate, they have one too, which
        grants only model.KEY_PREFIX. `known` limits the endpoints."""
        first = self.cluster.nodes.index(first_node or self.nodes[0])
        endpoints = self.all_endpoints[first:] + self.all_endpoints[:first]
        return Access([endpoint for endpoint in endpoints if endpoint in (known or endpoints)],
                      self.product.certificate(KEY_CLIENT, 0, 0) if self.client else None)

    def install_certificate(self):
        self.credentials = self.path("consumer.cred")
        shutil.copy(self.product.certificate(self.client, self.key, self.renewal, self.grant),
                    self.credentials + ".new")
        os.rename(self.credentials + ".new", self.credentials)

    def renew_certificate(self):
        self.renewal = 1
        self.install_certificate()

    def replace_key(self):
        old_key = z85.decode(re.search(r'public-key = "(.*)"', read_text(self.credentials)).group(1))
        self.key += 1
        self.install_certificate()
        self.put({"writer": old_key[:16], "until": int(time.time()) + 200 * 86400}, revoke=True)

    def set_grant(self, grant, is_running):
        """A running client reads its file again only when it is denied, so its key is revoked."""
        self.grant = grant
        self.replace_key() if is_running else self.install_certificate()
        self.wait_reports_applied()
