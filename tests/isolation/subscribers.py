"""Subscribers of three tenants at the request endpoint: 100 stay, while 100 others come and go."""
import itertools

import msgpack
import names
import zmq
from kit.harness import check

OWN_TAGS = {"south": "south/a", "north": "south", "southern": names.B_NAMES[0]}
ROUNDS, VISITORS = 10, 10


class Subscriber:
    """Asks for the tags of all tenants. Unlike SUB, an XSUB socket shows everything that the node sends."""

    def __init__(self, world, tenant):
        self.tenant, self.socket = tenant, world.clients[tenant].connect(zmq.XSUB, world.api)
        for topic in ["", "t", "c", *("t" + tag for tag in OWN_TAGS.values())]:
            self.socket.send(b"\1" + topic.encode())

    def read_until(self, verb, data=None):
        while True:
            topic, *body = self.socket.recv_multipart()
            message = msgpack.unpackb(body[0]) if body else {"verb": "failed"}
            tag = topic[1:-1].decode()
            is_own = tag in OWN_TAGS.values() and (tag in names.A_TAGS) == (self.tenant == "south")
            check(message["verb"] == "failed" or (is_own and message.get("tags", [tag]) == [tag]
                                                  and "hash" not in message),
                  "%s has received %r on %r" % (self.tenant, message, topic))
            if (tag, message["verb"], message.get("data")) == (OWN_TAGS[self.tenant], verb, data):
                return


def join(world, count):
    joined = [Subscriber(world, tenant) for tenant in itertools.islice(itertools.cycle(OWN_TAGS), count)]
    for subscriber in joined:
        subscriber.read_until("progress")
    return joined


def check_subscribers(world):
    for tenant in OWN_TAGS:
        world.clients[tenant].ask("head")
    staying = join(world, ROUNDS * VISITORS)
    for number in range(ROUNDS):
        visitors, data = join(world, VISITORS), b"%d" % number
        world.write("operator", [{"tags": [tag], "data": data} for tag in OWN_TAGS.values()])
        for subscriber in staying + visitors:
            subscriber.read_until("event", data)
        for subscriber in visitors:
            subscriber.socket.close()
    for subscriber in staying:
        subscriber.socket.close()
