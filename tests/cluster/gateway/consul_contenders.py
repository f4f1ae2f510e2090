"""Ten clients compete for one Consul lock through two gateways, while gateways, holders and nodes fail, and other
programs write the lock's prefix. consul_holders.py cuts off machines, and runs the real `consul lock`."""
import concurrent.futures
import contextlib
import dataclasses
import http.client
import itertools
import json
import math
import random
import signal
import threading
import time

from kit.changes import changes_of
from kit.commands import command_at
from kit.consul import Consul
from kit.gateway import Gateway
from kit.harness import alone_when_long, check, has_long_form, long_only, wait_for, wait_leader
from kit.lock_writers import PrefixWriters
from kit.nodes import PAUSE_S, Paused, cluster_and_leader, wait_caught_up
from kit.validators import StatusValidator

KEY, TTL_S, DELAY_S = "service/leader", 1, 1


@dataclasses.dataclass
class Session:
    """What a client knows. The times are those at which requests were sent, except for `acquired`."""
    id: str
    renewed: float
    acquired: float | None = None
    released: float = math.inf
    destroyed: float = math.inf

    def protected_until(self) -> float:
        """Consul would give the lock to no other session before this time."""
        return min(self.released, min(self.destroyed, self.renewed + 2 * TTL_S) + DELAY_S)


class Contest:
    def __init__(self, gateways):
        self.clients = [Consul(gateway) for gateway in gateways]
        self.sessions: list[Session] = []
        self.over = threading.Event()
        self.orders: list[str] = []  # how the next holders end, instead of releasing the lock
        self.may_release = threading.Event()  # for a holder with the order `keep`

    def put(self, path: str, body=None):
        """Returns the JSON of the reply, or None after a failure whose outcome may be unknown."""
        try:
            reply = random.choice(self.clients).ask("PUT", path, body, seconds=40)
        except (OSError, http.client.HTTPException):
            return None
        check(reply.status in (200, 500) or (reply.status == 404 and "renew" in path),
              "%s: %d %r" % (path, reply.status, reply.body))
        return json.loads(reply.body) if reply.status == 200 else None

    def renew(self, session: Session) -> None:
        sent = time.monotonic()
        if self.put("session/renew/" + session.id):
            session.renewed = sent

    def acquire(self, session: Session) -> bool:
        while not self.over.wait(random.uniform(0.02, 0.1)) and time.monotonic() < session.renewed + 2 * TTL_S:
            if self.put("kv/%s?acquire=%s" % (KEY, session.id), session.id):
                session.acquired = time.monotonic()
                return True
            if time.monotonic() > session.renewed + TTL_S / 2:
                self.renew(session)
        return False

    def hold(self, session: Session) -> None:
        """A holder that dies sends nothing more."""
        order = self.orders.pop() if self.orders else "release"
        self.renew(session)
        self.over.wait(random.uniform(0, 0.1))
        while order == "keep" and not self.may_release.wait(TTL_S / 5) and not self.over.is_set():
            self.renew(session)
        if order in ("release", "keep"):
            session.released = time.monotonic()
            while self.put("kv/%s?release=%s" % (KEY, session.id)) is None and not self.over.wait(0.05):
                pass
        elif order == "destroy":
            session.destroyed = time.monotonic()
            self.put("session/destroy/" + session.id)

    def contend(self) -> None:
        while not self.over.wait(0.05):
            sent = time.monotonic()
            if created := self.put("session/create", {"TTL": "%ds" % TTL_S, "LockDelay": "%ds" % DELAY_S}):
                session = Session(created["ID"], sent)
                self.sessions.append(session)
                if self.acquire(session):
                    self.hold(session)

    def holders(self) -> list[Session]:
        return [session for session in self.sessions if session.acquired is not None]

    def order(self, order: str) -> None:
        self.orders.append(order)
        wait_for("a holder to " + order, lambda: not self.orders or self.over.is_set(), seconds=90)

    def wait_holders(self, more: int) -> None:
        wanted = len(self.holders()) + more
        wait_for("%d more holders" % more, lambda: len(self.holders()) >= wanted or self.over.is_set(), seconds=90)


def holders_in_log(node) -> list[str | None]:
    """The successive states of the lock: a session, or None while it is free."""
    changes = [change for change in changes_of(node) if change.get("key") == KEY]
    return [state for state, _ in itertools.groupby(c.get("headers", {}).get("consul-session") for c in changes)]


def check_contest(contest: Contest, states: list[str | None]) -> None:
    check(all(None in pair for pair in itertools.pairwise(states)), "the lock was taken while it was held")
    by_id = {session.id: session for session in contest.sessions}
    order = [by_id[state] for state in states if state]
    check(all(session in order for session in contest.holders()), "a client got a lock that is not in the log")
    for before, after in itertools.pairwise(order):
        early = before.protected_until() - (after.acquired or math.inf)
        check(early <= 0, "%s took over %.3f s early from %s" % (after, early, before))


@contextlib.contextmanager
def running_contest(sandbox, cluster, gateways):
    """Judges the contest at the end of the block."""
    contest = Contest(gateways)
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        contenders = [pool.submit(contest.contend) for _ in range(10)]
        for contender in contenders:
            contender.add_done_callback(lambda _: contest.over.set())  # it has failed
        try:
            yield contest
        finally:
            contest.over.set()
            for contender in contenders:
                contender.result()
    wait_caught_up(cluster.nodes)
    check_contest(contest, holders_in_log(cluster.nodes[0]))
    sandbox.say("%d holders of %d sessions" % (len(contest.holders()), len(contest.sessions)))


def cluster_and_gateways(sandbox):
    cluster, _ = cluster_and_leader(sandbox)
    return cluster, [Gateway(sandbox, cluster.nodes, name="gateway%d" % i) for i in range(2)]


@has_long_form
def test_consul_lock_never_has_two_holders_or_an_early_takeover(sandbox):
    cluster, gateways = cluster_and_gateways(sandbox)
    rounds = [("die", "gateway"), ("release", "leader")]
    rounds += sandbox.times([], 5 * list(itertools.product(("die", "destroy", "release"), ("gateway", "leader", ""))))
    with running_contest(sandbox, cluster, gateways) as contest:
        for order, victim in rounds:
            contest.order(order)
            time.sleep(random.uniform(0, sandbox.times(0.1, 3)))  # the moment of the fault is random
            killed = {"gateway": random.choice(gateways), "leader": wait_leader(cluster.nodes)}.get(victim)
            if killed:
                (killed.process if victim == "gateway" else killed).kill()
            contest.wait_holders(3)
            if killed:
                killed.start()


@has_long_form
@alone_when_long
def test_consul_lock_is_not_freed_by_the_writers_of_its_prefix(sandbox):
    cluster, gateways = cluster_and_gateways(sandbox)
    writers = PrefixWriters(sandbox, cluster.nodes, "service/")
    with running_contest(sandbox, cluster, gateways) as contest:
        for write in sandbox.times(1, 5) * list(writers.by_name.values()):
            contest.may_release.clear()
            contest.order("keep")
            write()
            time.sleep(0.3)  # every contender tries again in this time
            contest.may_release.set()
            contest.wait_holders(2)


@long_only
def test_consul_lock_has_one_holder_while_gateways_nodes_and_validators_hang(sandbox):
    """Each fault lasts longer than a session and its lock delay, and delays requests that are in flight."""
    cluster, gateways = cluster_and_gateways(sandbox)
    validator = StatusValidator()
    code, said = command_at(cluster.nodes, "validator", "set", "locks", "--url", validator.url, "--prefix", KEY)
    check(code == 0, said)

    def pause_gateway() -> None:
        process = random.choice(gateways).process
        process.send_signal(signal.SIGSTOP)
        time.sleep(PAUSE_S)
        process.send_signal(signal.SIGCONT)

    def pause_majority() -> None:
        nodes = random.sample(cluster.nodes, 2)
        with Paused([process for node in nodes for process in node.processes().values()]) as paused:
            paused.rest()

    def hang_validator() -> None:
        validator.gate.clear()
        time.sleep(PAUSE_S)
        validator.gate.set()
    with running_contest(sandbox, cluster, gateways) as contest:
        for order, fault in itertools.product(("die", "keep", "release"),
                                              (pause_gateway, pause_majority, hang_validator)):
            contest.may_release.clear()
            contest.order(order)
            fault()
            contest.may_release.set()
            contest.wait_holders(3)
