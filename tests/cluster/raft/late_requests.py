"""Requests that a node could not answer in time must not take effect after later ones."""
import msgpack
import zmq
from kit.harness import PATIENCE_MS, ask, ask_until, check, context, must_stay, status, wait_for
from kit.members import id_of, member, rows_of
from kit.nodes import Paused, cluster_and_leader, one_node


class Connection:
    """A client that stays connected, whatever becomes of its requests."""

    def __init__(self, node):
        self.socket, self.count = context.socket(zmq.DEALER), 0
        self.socket.linger = 0
        self.socket.connect(node.places()["api"])

    def send(self, verb, **fields):
        self.count += 1
        self.socket.send(msgpack.packb(dict(fields, verb=verb, req=self.count), use_bin_type=True))

    def receive(self):
        check(self.socket.poll(PATIENCE_MS), "no reply")
        return msgpack.unpackb(self.socket.recv_multipart()[-1], raw=False)

    def submit(self, verb, **fields):
        """Returns when the node has taken the request, which it does in order."""
        self.send(verb, **fields)
        self.send("hello")
        check(self.receive()["verb"] == "hello_is", "the request was answered although consensus hangs")


def test_a_late_member_set_does_not_undo_a_later_one(sandbox):
    """One client has left, one has got its timeout, and one is still waiting."""
    cluster, leader = cluster_and_leader(sandbox, 3)
    late = next(node for node in cluster.nodes if node is not leader)
    left, timed_out, waiting = (Connection(late) for _ in range(3))
    with Paused([late.processes()["consensus"]]):
        for client, name, wait_ms in ((left, "left", 60000), (timed_out, "timed-out", 0), (waiting, "waiting", 60000)):
            client.submit("members", ops=["set node=%s name=%s" % (id_of(leader), name)], wait_ms=wait_ms)
        left.socket.close()
        check(timed_out.receive()["error"] in ("E_TIMEOUT", "E_NO_LEADER"), "no timeout")
        index = member([leader], "set", id_of(leader), "name=new")["index"]
    reply = waiting.receive()
    wait_for("the node to catch up", lambda: status(late).get("applied_index", 0) >= index)
    must_stay(0.5, lambda: member([leader], "list")["index"] == index, "an old request was carried out: %r" % reply)
    check(reply.get("error") == "E_TIMEOUT" and "changed" in reply["detail"], "%r" % reply)
    member([late], "set", id_of(leader), "name=newer")
    check(rows_of([leader])[id_of(leader)]["name"] == "newer", "the node passes no request on")


def test_a_member_set_that_took_effect_is_not_repeated(sandbox):
    """The second request arrives before the node has reported the first one as done."""
    node = one_node(sandbox)
    first, api = Connection(node), node.places()["api"]

    def set_name(name):
        return ["set node=%s name=%s" % (id_of(node), name)]

    def name_now():
        return ask_until(api, "members", "members_told")["members"][0]["name"]
    for turn in range(3):
        old, new = "old%d" % turn, "new%d" % turn
        first.send("members", ops=set_name(old), wait_ms=10000)
        wait_for("the first name", lambda: name_now() == old, every=0.005)
        wait_for("the second name", lambda: ask(api, "members", ops=set_name(new)) and name_now() == new, every=0.005)
        reply = first.receive()
        check(name_now() == new, "the first request was carried out twice")
        check(reply.get("done") or reply["error"] == "E_ABORTED", "%r" % reply)
