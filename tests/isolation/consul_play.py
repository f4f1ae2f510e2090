"""The part of a seed in which both tenants use Consul's API."""
import json

import consul_requests
import names
from access import Token
from kit.consul import Consul
from kit.harness import check

REPEATS = 3
TRIES_MAX = 200


class ConsulPlay:
    def __init__(self, play):
        self.play, self.succeeded = play, set()

    def neighbors_lock(self):
        """In each cluster, B creates a session and locks another key with it."""
        play = self.play
        for neighbor in play.neighbors:
            world, chance = neighbor.world, neighbor.chance
            consul = Consul(world.gateways["operator"], world.credentials.headers[chance.choice(names.B_CLIENTS)])
            label = "%s-%x" % (names.SECRET, chance.getrandbits(64))
            session, key = consul.session(Name=label, **consul_requests.SETTINGS), chance.choice(names.B_PATHS) + label
            check(consul.put("%s?acquire=%s" % (key, session), label), "B cannot lock " + key)
            world.add_session("B", session)
            play.foreign_locks.append(key)
        play.follow_log()

    def reset_keys_of_a(self):
        """Afterwards a new session holds two of the keys, the third is free, and the fourth is absent."""
        for world in self.play.worlds:
            consul = Consul(world.gateways["operator"], world.credentials.headers["south"])
            session = consul.session(**consul_requests.SETTINGS)
            world.add_session("A", session)
            check(consul.json("DELETE", "kv/flags/?recurse"), "A cannot delete its keys")
            for key, query in zip(consul_requests.OWN_KEYS, ["?acquire=" + session] * 2 + [""]):
                check(consul.put(key + query, "reset"), "A cannot write " + key)
        self.play.follow_log()

    def check_locks_of_b(self):
        for world, keys in zip(self.play.worlds, (self.play.foreign_locks[::2], self.play.foreign_locks[1::2])):
            consul = Consul(world.gateways["operator"], world.credentials.headers["north"])
            holders = [(consul.get(key) or {}).get("Session") for key in keys]
            check(holders == world.sessions["B"], "A has broken a lock of B")

    def try_case(self, pair, route, form, make):
        if self.play.exchange(pair, "%s %s" % (route, form or ""), lambda draw, _: make(draw), None):
            self.succeeded.add((pair[0].name, route, form))

    def block_while_neighbors_write(self, pair, path):
        """A blocking query of A ends with a change for A, and not before. B's paths also begin with `flags`."""
        play, access = self.play, pair[0]
        index = Consul(access.gateway, access.headers).index("kv/%s?recurse" % path)
        request = consul_requests.request("GET", "kv/" + path, recurse="", index=index)
        sent = [access.send(request) for access in pair]
        self.neighbors_lock()
        play.operator_writes({"key": "flags/2", "data": "awaited", "headers": {"flags": "4242"}})
        replies = [access.receive(one) for access, one in zip(pair, sent)]
        play.judge("%s, blocking query" % access.name, request, replies)
        check(all("4242" in json.dumps(reply) for reply in replies), "a query ended without the change: %r" % replies)

    def run(self):
        play = self.play
        cases = [(pair, route, form, make) for pair in play.accesses[1:]
                 for route, forms in consul_requests.ROUTES.items() for form, make in forms.items()]
        for _ in range(REPEATS):
            self.neighbors_lock()
            play.neighbors_write()
            self.reset_keys_of_a()
            for case in play.chance.sample(cases, len(cases)):
                self.try_case(*case)
        for pair, route, form, make in cases:
            is_allowed = consul_requests.is_allowed(isinstance(pair[0], Token), route, form)
            case = (pair[0].name, route, form)
            for attempt in range(TRIES_MAX):
                if is_allowed and case not in self.succeeded:
                    if attempt % 20 == 5:
                        self.reset_keys_of_a()
                    self.try_case(pair, route, form, make)
            if is_allowed != (case in self.succeeded):
                play.report("%s, %s %s: %s" % (*case, "never succeeded" if is_allowed else "was not denied"), "")
        for pair in play.accesses[1:]:
            self.block_while_neighbors_write(pair, "flags" if isinstance(pair[0], Token) else "flags/")
        self.check_locks_of_b()
