"""Two processes with one consumer name, in each language: one works, and the other takes over."""
import os
import random
import signal
import time

from kit.commands import check_exit, command
from kit.consumers import places, wait_position
from kit.gateway import Gateway
from kit.harness import PATIENCE_S, check, has_figures, has_long_form, must_stay, status, wait_for, wait_leader
from kit.network import CLIENTS
from kit.nodes import cluster_and_leader, is_ready, kill_process, one_node, wait_level
from kit.releases import LEVEL, older_programs, start_with
from kit.workers import KINDS, STANDBY, Workers, is_active, order


def start_pairs(node, firsts, start_seconds):
    """Waits until the first processes work, and then until the second ones stand by."""
    id = order(node)
    for first in firsts:
        first.wait_id(id)
    seconds = start_seconds()
    for second in seconds:
        second.wait_standby()
    for kind in KINDS:
        wait_position(node, kind, id)
    return seconds


def time_takeovers(sandbox, what, standbys, id, began, target_s):
    waiting = list(standbys)

    def have_all():
        for worker in [worker for worker in waiting if worker.check_running() or id in worker.ids()]:
            sandbox.figure("%s takes over %s" % (worker.kind, what), time.monotonic() - began, "s", target_s)
            waiting.remove(worker)
        return not waiting
    wait_for("each standby to take over", have_all, every=0.02)


@has_figures
def test_a_second_process_stands_by_and_takes_over(sandbox):
    workers, node = Workers(sandbox), one_node(sandbox)
    wait_level(node, LEVEL)
    urls = [Gateway(sandbox, [node]).url]

    def start():
        return workers.start_each([node], urls)
    firsts = start()
    seconds = start_pairs(node, firsts, start)
    for _ in range(3):
        last = order(node)
    for first in firsts:
        first.wait_id(last)
    check_exit(node, "consumer", "remove", "go", code=1, says=["a process is active"])
    check(command(node, "consumer", "list").count("active") == len(KINDS), "the list")

    began = time.monotonic()
    for first in firsts:
        first.process.terminate()
    for first in firsts:
        first.process.wait(PATIENCE_S)
    time_takeovers(sandbox, "after a clean stop", seconds, order(node), began, 1)
    for first, second in zip(firsts, seconds):
        check(first.ids() + second.ids() == list(range(1, last + 2)), (first.kind, first.ids(), second.ids()))
        check(second.said().count(STANDBY) == 1 and STANDBY not in first.said(), (first.said(), second.said()))

    thirds = start_pairs(node, seconds, start)
    began = time.monotonic()
    for second in seconds:
        second.kill()
    time_takeovers(sandbox, "after kill -9", thirds, last := order(node), began, 1)

    for third in thirds:
        wait_position(node, third.kind, last)
        command(node, "consumer", "set", third.kind, "--position", "2")
    for third in thirds:
        wait_for("%s to go back" % third.kind, lambda: third.ids() == [last, *range(3, last + 1)])
        third.stop()
        command(node, "consumer", "remove", third.kind)


def apart(sandbox):
    """Returns three nodes, of which the first leads, and the network. The site n4 has only workers."""
    cluster, network = sandbox.cluster_apart(3, sites=1)
    leader = wait_leader(cluster.nodes)
    wait_level(leader, LEVEL)
    nodes = sorted(cluster.nodes, key=lambda node: node is not leader)
    return nodes, network, [Gateway(sandbox, nodes, "--plain=yes", listen=network.address(CLIENTS) + ":0").url]


def check_cut(sandbox, what, with_node):
    workers, (nodes, network, urls) = Workers(sandbox), apart(sandbox)
    firsts = workers.start_each(nodes, urls, ["ip", "netns", "exec", network.space("n4")])
    seconds = start_pairs(nodes[1], firsts, lambda: workers.start_each(nodes, urls))
    lost = ["n4", *[nodes[0].name][:with_node]]
    network.part(lost, [name for name in [*network.names, CLIENTS] if name not in lost])
    began = time.monotonic()
    wait_leader(nodes[1:] if with_node else nodes)
    time_takeovers(sandbox, what, seconds, id := order(nodes[1]), began, 10)
    network.heal()
    for first in firsts:
        if first.kind not in ("go", "java"):  # these wait for 40 s of silence
            first.wait_standby()
    last = order(nodes[1])
    for first, second in zip(firsts, seconds):
        second.wait_id(last)
        check(first.ids() == [id - 1] and second.ids() == [id, last], (first.kind, first.ids(), second.ids()))


@has_figures
def test_a_standby_takes_over_from_a_process_that_is_cut_off(sandbox):
    check_cut(sandbox, "after a cut", False)


@has_figures
def test_a_standby_takes_over_from_a_process_that_is_lost_with_the_leader(sandbox):
    check_cut(sandbox, "after the loss of its node", True)


@has_long_form
def test_a_slow_handler_keeps_its_name_through_a_change_of_the_leader(sandbox):
    workers, (cluster, leader) = Workers(sandbox), cluster_and_leader(sandbox)
    wait_level(leader, LEVEL)
    nodes = [node for node in cluster.nodes if node is not leader]
    urls, handler_s = [Gateway(sandbox, nodes).url], sandbox.times(10, 60)
    firsts = workers.start_each(nodes, urls)
    seconds = start_pairs(leader, firsts, lambda: workers.start_each(nodes[::-1], urls))
    order(leader, 1000 * handler_s)
    last = order(leader)
    leader.kill()
    for first in firsts:
        first.wait_id(last, handler_s + PATIENCE_S)
    for first, second in zip(firsts, seconds):
        check(first.ids() == list(range(1, last + 1)) and not second.ids(), (first.kind, first.ids(), second.ids()))


def test_lone_workers_write_nothing_while_idle_and_outlast_their_node(sandbox):
    workers, node = Workers(sandbox), one_node(sandbox)
    wait_level(node, LEVEL)
    lone = workers.start_each([node], [Gateway(sandbox, [node]).url])
    for fault in "api", "storage", "supervisor", None:
        id = order(wait_leader([node]))
        for worker in lone:
            worker.wait_id(id)
            wait_position(node, worker.kind, id)
        if fault:
            kill_process(node, fault)
            wait_for("the node", lambda: is_ready(node))
    index = status(node)["applied_index"]
    must_stay(7, lambda: status(node)["applied_index"] == index, "an entry was written")
    for worker in lone:
        check(worker.ids() == list(range(1, id + 1)) and is_active(node, worker.kind), (worker.kind, worker.ids()))


def test_one_of_two_processes_stands_by_when_the_cluster_has_been_upgraded(sandbox):
    workers, nodes = Workers(sandbox), sandbox.cluster(2, start=False).nodes
    start_with(older_programs(), nodes)
    wait_leader(nodes)
    urls = [Gateway(sandbox, nodes).url]
    pairs = list(zip(workers.start_each(nodes, urls), workers.start_each(nodes[::-1], urls)))
    for node in nodes:
        wait_for("both processes to work", lambda: order(wait_leader(nodes)) and all(
            [worker.check_running() or worker.ids() for pair in pairs for worker in pair]), every=0.5)
        node.stop()
        node.start()
        wait_for("%s to be ready" % node.name, lambda: is_ready(node))
    for pair in pairs:
        wait_for("one of %s to stand by" % pair[0].kind, lambda: any(STANDBY in worker.said() for worker in pair))
    id = order(wait_leader(nodes))
    for pair in pairs:
        wait_position(nodes[0], pair[0].kind, id)
        check(sum(id in worker.ids() for worker in pair) == 1, pair[0].kind)


class Story:
    """Three processes in different languages share a name, under seeded faults."""

    FAULTS = {"stop": 6, "kill": 6, "pause": 4, "move": 5, "node": 2, "api": 2, "gateway": 2, "freeze": 1}

    def __init__(self, sandbox, seed):
        self.chance, self.workers = random.Random(seed), Workers(sandbox)
        cluster, leader = cluster_and_leader(sandbox)
        wait_level(leader, LEVEL)
        self.nodes, self.running, self.head, self.api_kills = cluster.nodes, [], 0, {}
        self.gateways = [Gateway(sandbox, self.nodes[n:] + self.nodes[:n], name="gateway%d" % n) for n in range(2)]
        self.read, self.owed = {}, set()  # the lines of each worker that were read, and the ids that nobody has printed
        while len(self.running) < 3:
            self.start()

    def start(self):
        kind = self.chance.choice([kind for kind in KINDS if all(kind != worker.kind for worker in self.running)])
        urls = [gateway.url for gateway in self.chance.sample(self.gateways, 2)]
        self.running.append(self.workers.start(kind, "w", self.chance.sample(self.nodes, 3), urls))
        self.read[self.running[-1]] = 0

    def write(self):
        for _ in range(self.chance.randint(1, 6)):
            self.head = order(wait_leader(self.nodes), self.chance.choice([0, 0, 5, 40]))
            self.owed.add(self.head)

    def collect(self):
        """Returns the last worker that has printed something since the last call."""
        busy = None
        for worker in list(self.read):
            ids = worker.ids()[self.read[worker]:]
            self.read[worker] += len(ids)
            self.owed -= set(ids)
            busy = worker if ids else busy
        return busy

    def settle(self):
        """Waits until all changes are processed. The stored position must never pass one that is not."""
        self.write()
        busy = []

        def is_done():
            stored = places(wait_leader(self.nodes)).get("w", [0])[0]
            busy.append(self.collect())
            for worker in self.running:
                worker.check_running()
            check(all(id > stored for id in self.owed), "%d is stored, but not %r" % (stored, sorted(self.owed)))
            return not self.owed
        wait_for("all changes to be processed", is_done, every=0.05)
        return next((worker for worker in reversed(busy) if worker in self.running), self.running[0])

    def move(self):
        """Only a process that has read the new position may store another one, so all after it must come again."""
        position = max(0, self.head - self.chance.randint(1, 10))
        self.collect()
        command(wait_leader(self.nodes), "consumer", "set", "w", "--position", str(position))
        self.owed |= set(range(position + 1, self.head + 1))

    def play(self):
        active = self.settle()
        victim = active if self.chance.random() < 0.75 else self.chance.choice(self.running)
        fault, = self.chance.choices(list(self.FAULTS), list(self.FAULTS.values()))
        node, gateway = self.chance.choice(self.nodes), self.chance.choice(self.gateways)
        self.api_kills[node] = (self.api_kills.get(node, 0) + (fault == "api")) * (fault != "node")
        if self.api_kills[node] > 2:  # the supervisor gives up on a process that keeps failing
            fault, self.api_kills[node] = "node", 0
        print(fault, victim.path, node.name, flush=True)
        if fault != "move":
            self.write()
        if fault in ("stop", "kill"):
            getattr(victim, fault)()
            self.running.remove(victim)
            self.start()
        elif fault == "move":
            self.move()
        elif fault == "node":
            node.kill()
            wait_leader([other for other in self.nodes if other is not node])
            node.start()
        elif fault == "api":
            kill_process(node, "api")
        elif fault == "gateway":
            gateway.process.kill()
            gateway.process.wait()
            gateway.start()
        else:
            os.kill(victim.process.pid, signal.SIGSTOP)
            if fault == "freeze" and victim.kind not in ("go", "java", "c"):  # these keep their names for 5 minutes
                self.settle()
                self.move()
            else:
                time.sleep(self.chance.random())
            os.kill(victim.process.pid, signal.SIGCONT)
        wait_for("the nodes", lambda: all(map(is_ready, self.nodes)))


@has_long_form
def test_seeded_faults_lose_no_change(sandbox):
    """SEED=n chooses other faults, and FAULTS=n their number."""
    story = Story(sandbox, int(os.environ.get("SEED", 1)))
    for _ in range(int(os.environ.get("FAULTS", sandbox.times(15, 125)))):
        story.play()
    story.settle()
