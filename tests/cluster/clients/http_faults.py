"""Copies in Go and Chromium, and workers in Go and Java, under seeded faults, with tokens that keep expiring.

Each put has a serial number, which it writes to the key 0, to some other keys, and as an order for the workers. A copy
prints a summary of each state that it shows, which must be that of the put in its key 0. SEED=n chooses other faults.
"""
import concurrent.futures
import contextlib
import json
import os
import random
import re
import shutil
import socket
import threading

from kit.commands import CHANGEAGENT, command, execute
from kit.consumers import incomplete_names, places
from kit.files import read_text, text_of, write_file
from kit.gateway import Gateway, call, token_flags
from kit.harness import TESTS, check, has_long_form, wait_for, wait_leader
from kit.http_clients import Browser, build_go, isolate_for_browser, java_worker, serve_page, whole_lines
from kit.issuer import Issuer
from kit.members import wait_voters
from kit.nodes import cluster_and_leader, wait_caught_up, wait_level
from kit.retention import trim_with_noise

KEYS = 3000
ROWS, ORDERS = "shop/acme/rows", "shop/acme/orders"
COPY, CHROMIUM, GO, JAVA = ("gateway.app.acme." + name for name in ("copy", "chromium", "go", "java"))
TENANT = "app/{tenant}", "--read", "shop/{tenant}/*", "--report-as", "gateway.app.{tenant}", "--history"
PAGE = """
mirror({url: query.get("url"), token, tags: ["%s"], consumer: "%s"}, rows => {
  const sum = [...rows].reduce((sum, [key, row]) => sum + (Number(key) + 1) * row.data, 0);
  say(`${rows.get("0")?.data} ${rows.size} ${sum}`);
}).catch(error => say(`failed: ${error}`));
""" % (ROWS, CHROMIUM)


class Gate:
    """A proxy to the gateways in turn. It can hold up a copy, also in the middle of its initial state."""

    def __init__(self, gateways):
        self.gateways, self.lines, self.is_open, self.cuts_reset = gateways, set(), threading.Event(), False
        self.is_open.set()
        self.server = socket.create_server(("127.0.0.1", 0))
        self.url = "http://127.0.0.1:%d" % self.server.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            for gateway in self.gateways:
                threading.Thread(target=self.serve, args=(self.server.accept()[0], gateway), daemon=True).start()

    def serve(self, client, gateway):
        self.is_open.wait()
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", gateway.port)) as server:
            self.lines.add(server)
            threading.Thread(target=self.copy, args=(client, server), daemon=True).start()
            self.copy(server, client)
            self.lines.discard(server)

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            before = b""
            while (data := source.recv(1 << 15)) and self.is_open.is_set():
                target.sendall(data.replace(b"gzip", b"none") if self.cuts_reset else data)  # to see the event
                if self.cuts_reset and b"event: reset" in before:
                    self.close()
                    self.cuts_reset = False
                before = before[-12:] + data
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.is_open.clear()
        for line in list(self.lines):
            with contextlib.suppress(OSError):
                line.shutdown(socket.SHUT_RDWR)


class Program:
    def __init__(self, sandbox, name, argv):
        self.sandbox, self.name, self.argv, self.path = sandbox, name, argv, os.path.join(sandbox.dir, name)
        self.start()

    def start(self):
        self.process = self.sandbox.run(self.argv, stdout=self.path, stderr=self.path + ".txt")

    def said(self):
        check(self.process.poll() is None, "%s has ended: %s" % (self.name, text_of(self.path + ".txt")[-500:]))
        return whole_lines(self.path)

    def orders(self):
        return {int(number) for number in re.findall(r'"data":(\d+)}', "".join(self.said()))}


class World:
    def __init__(self, sandbox, seed):
        self.sandbox, self.chance, self.data_chance = sandbox, random.Random(seed), random.Random(seed)
        self.rows, self.serial, self.summaries, self.orders = {}, 0, {}, set()
        self.writing, self.is_over = threading.RLock(), threading.Event()
        self.issuer, self.token_file = Issuer(sandbox), os.path.join(sandbox.dir, "token")
        program = build_go(sandbox, os.path.join(TESTS, "clients/http_faults.go"))
        self.cluster, leader = cluster_and_leader(sandbox)
        self.nodes = self.cluster.nodes
        wait_level(leader)
        origin = serve_page(PAGE, self.token)
        flags = "--cors-origins", origin, *token_flags(sandbox, self.issuer.line(*TENANT))
        self.gateways = [Gateway(sandbox, self.nodes, *flags, name="gateway%d" % number) for number in range(2)]
        self.writer = Gateway(sandbox, self.nodes, name="writer")
        self.gates = [Gate(self.gateways), Gate(self.gateways)]
        for first in range(1, KEYS, 1000):
            self.put(range(first, first + 1000))
        self.renew_token()
        urls = [gateway.url for gateway in self.gateways]
        self.copy = Program(sandbox, "copy", [program, "copy", COPY, ROWS, self.token_file, self.gates[0].url])
        self.workers = [
            Program(sandbox, "go", [program, "worker", GO, ORDERS, self.token_file, *urls]),
            Program(sandbox, "java", java_worker("%s/follow?consumer=%s&tag=%s" % (urls[1], JAVA, ORDERS),
                                                 self.token_file))]
        self.browser = Browser(sandbox, "%s/?url=%s" % (origin, self.gates[1].url))

    def token(self):
        return self.issuer.token(self.sandbox.times(4, 10), tenant="acme")

    def renew_token(self):
        os.rename(write_file(self.token_file + ".new", self.token()), self.token_file)

    def repeat(self, action, seconds):
        while not self.is_over.wait(seconds):
            action()

    def put(self, keys=None):
        """Returns the id of the order, which is the last change."""
        with self.writing:
            self.serial += 1
            changes = []
            for key in [0, *(keys or self.data_chance.sample(range(1, KEYS), self.data_chance.choice([2, 10, 60])))]:
                if key != 0 and not keys and self.data_chance.random() < 0.2:
                    self.rows.pop(key, None)
                    changes.append({"key": str(key), "tags": [ROWS], "delete": True})
                else:
                    self.rows[key] = self.serial
                    changes.append({"key": str(key), "tags": [ROWS], "data": self.serial})
            self.data_chance.shuffle(changes)
            self.summaries[self.serial] = "%d %d %d" % (
                self.serial, len(self.rows), sum((key + 1) * value for key, value in self.rows.items()))
            body = json.dumps({"changes": changes + [{"tags": [ORDERS], "data": self.serial}]})
            last = call(self.writer, "POST", "/changes", body, {"Idempotency-Key": str(self.serial)})["lastId"]
            self.orders.add(self.serial)
            return last

    def wait_copies(self):
        """Both copies show the newest put, and have never shown anything but whole puts."""
        for name, copy in ("Go", self.copy), ("Chromium", self.browser):
            def is_current():
                shown = copy.said()
                wrong = set(shown) - set(self.summaries.values())
                check(not wrong, "the copy in %s has shown %s" % (name, wrong))
                return shown[-1:] == [self.summaries[self.serial]]
            wait_for("the copy in %s to show put %d" % (name, self.serial), is_current, every=0.1)

    def wait_stored(self, last, *names):
        leader = wait_leader(self.nodes)
        wait_for("%s to store %d" % (names, last), lambda: all(
            places(leader).get(name, [0])[0] >= last for name in names) and not incomplete_names(leader) & set(names),
            every=0.1)

    def check_reports(self, change, are_whole):
        """`rollout` counts only whole copies, and `doctor` names the others."""
        at_leader = CHANGEAGENT, "-e", wait_leader(self.nodes).places()["api"]
        findings = execute(*at_leader, "doctor", "-o", "ndjson").stdout.splitlines()
        incomplete = "".join(line for line in findings if json.loads(line)["kind"] == "consumer_incomplete")
        for name in COPY, CHROMIUM:
            rollout = execute(*at_leader, "rollout", str(change), "--consumers", name, "--expect", "1")
            check((rollout.returncode == 0) == are_whole, "rollout about %s: %s" % (name, rollout.stdout))
            check((name not in incomplete) == are_whole, "doctor about %s: %s" % (name, findings))

    def check_all(self):
        with self.writing:
            self.put()
            self.wait_copies()
            for worker in self.workers:
                wait_for("the worker in " + worker.name, lambda: self.serial in worker.orders(), every=0.1)
                missed = self.orders - worker.orders()
                check(not missed, "the worker in %s has missed %s" % (worker.name, missed))

    def kill_gateway(self):
        self.restart(self.chance.choice(self.gateways))

    def kill_client(self):
        self.restart(self.chance.choice([self.copy, *self.workers]))

    def restart(self, program):
        program.process.kill()
        program.process.wait()
        program.start()

    def kill_leader(self):
        leader = wait_leader(self.nodes)
        leader.kill()
        wait_leader([node for node in self.nodes if node is not leader])
        leader.start()

    def kill_node(self):
        node = self.chance.choice(self.nodes)
        node.kill()
        node.start()

    def trim(self):
        """Trims a put that the workers have processed."""
        last = self.put()
        self.wait_stored(last, GO, JAVA)
        trim_with_noise(wait_leader(self.nodes), last)
        wait_caught_up(self.nodes)

    def trim_during_the_initial_state(self):
        with self.writing:
            for gate in self.gates:
                gate.close()
            self.trim()
            for gate in self.gates:
                gate.cuts_reset = True
                gate.is_open.set()
            wait_for("a reset of both copies", lambda: not any(gate.cuts_reset for gate in self.gates), every=0.05)
            self.check_reports(1, are_whole=False)
            self.put(range(1, KEYS, 7))
            self.trim()
            for gate in self.gates:
                gate.is_open.set()

    def fail_over(self):
        """Continues from a node that lacks a put which all clients have seen."""
        with self.writing:
            self.wait_stored(self.put(), GO, JAVA)
            wait_caught_up(self.nodes)
            survivor, *lost = self.chance.sample(self.nodes, 3)
            survivor.stop()
            kept = dict(self.rows), set(self.orders)
            self.check_all()
            self.rows, self.orders = kept
            for node in lost:
                node.kill()
                shutil.rmtree(node.data)
            execute(CHANGEAGENT, "node", "force-new-cluster", "--data", survivor.data, "--yes", code=0)
            for node in survivor, *lost:
                joins = {} if node is survivor else {"node": {"join": survivor.places()["api"]}}
                self.cluster.write_config(node, [], joins)
                write_file(node.config, read_text(node.config).replace('    expect = "0"\n', ""))
                node.start()
            wait_voters(survivor, self.nodes)
            for worker in self.workers:  # a worker must not continue silently
                wait_for("the end of the worker in " + worker.name, lambda: worker.process.poll() is not None)
                check("E_HISTORY" in whole_lines(worker.path + ".txt")[-1] or
                      "IllegalStateException: 410" in text_of(worker.path + ".txt")[-1000:], worker.name)
            command(survivor, "consumer", "set", "--accept-positions")
            for worker in self.workers:
                worker.start()


@has_long_form
def test_http_copies_stay_exact_and_workers_miss_nothing(sandbox):
    isolate_for_browser()
    seed = int(os.environ.get("SEED", 1))
    world = World(sandbox, seed)
    faults = [world.kill_gateway, world.kill_client, world.kill_leader, world.trim_during_the_initial_state,
              world.fail_over]
    faults += world.chance.choices(faults + [world.kill_node], [6, 4, 2, 3, 1, 3], k=sandbox.times(0, 195))
    world.chance.shuffle(faults)
    with world.browser, concurrent.futures.ThreadPoolExecutor() as threads:
        loops = [threads.submit(world.repeat, world.put, 0.05), threads.submit(world.repeat, world.renew_token, 0.5)]
        try:
            world.check_all()
            for number, fault in enumerate(faults):
                sandbox.say("seed %d, fault %d: %s" % (seed, number + 1, fault.__name__))
                fault()
                world.check_all()
        finally:
            world.is_over.set()
        for loop in loops:
            loop.result()
        last = world.put()
        world.wait_stored(last, COPY, CHROMIUM, GO, JAVA)
        world.check_reports(last, are_whole=True)
