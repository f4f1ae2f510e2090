"""What the gateway of an earlier release has issued is still valid after the upgrade."""
import itertools
import json

from kit.consul import Consul
from kit.fixtures import fixtures, record_of, start_at_its_time, unpack
from kit.gateway import (EVENTS, JSON, Gateway, ids_of, ids_until_live, last_event_id, new_token, read_until, send,
                         token_flags)
from kit.harness import check, wait_for, wait_leader
from kit.nodes import feature_level, one_node, restart_node, wait_level
from kit.releases import LEVEL, LEVEL7, LEVELS, PREVIOUS, each_release, older_programs, start_with


def issue(gateway, token, name):
    """Makes two writes as a client. Returns a function that checks a later gateway with what the client has got."""
    path, change = "/keys/coke/%s" % name, {"tags": ["coke/" + name], "data": name}
    follow, once = "/changes?tag=coke/" + name, {**token, "Idempotency-Key": "order 7"}
    first = gateway.write(change, **once)
    with send(gateway, follow + "&since=0", {**EVENTS, **token}) as line:
        resume = last_event_id(read_until(line, "data: {}\n\n"))
    cursor = gateway.json("GET", follow, None, token)["next"]
    second = gateway.json("PUT", path + "?tag=coke/" + name, "1", token)["_id"]
    etag = gateway.ask("GET", path, None, token)[1]["ETag"]

    def verify(later):
        check(later.write(change, **once) == first, "the Idempotency-Key gives the same write")
        check(later.ask("POST", "/changes", json.dumps(dict(change, data=2)), {**JSON, **once})[0] == 409, "other body")
        check(ids_until_live(later, follow, {**token, **resume}) == [second], "the stream resumes at %s" % resume)
        for start in (cursor, first["cursor"]):
            check(ids_of(later.json("GET", follow + "&cursor=" + start, None, token)) == [second], start)
        check(later.ask("GET", path, None, {**token, "If-None-Match": etag})[0] == 304, "the ETag matches")
        for status in (200, 412):
            later.json("PUT", path + "?tag=coke/" + name, "2", {**token, "If-Match": etag}, status)
    return verify


@each_release(PREVIOUS)
def test_gateway_accepts_what_an_earlier_release_has_issued(sandbox, release):
    programs = older_programs(release)
    node = sandbox.cluster(1, start=False).nodes[0]
    start_with(programs, [node])
    wait_leader([node])
    wait_for("the level of that release", lambda: feature_level(node) == LEVELS[release])
    coke, coke_line = new_token("coke", "--read", "coke/*", "--write", "coke/*", programs=programs)
    admin, admin_line = new_token("admin", "--read", "*", "--write", "*", programs=programs)
    flags = token_flags(sandbox, coke_line, admin_line)
    old, old_open = [Gateway(sandbox, [node], *more, name="old%d" % len(more), programs=programs)
                     for more in (flags, ())]
    checks = [issue(old, coke, "a"), issue(old, admin, "b"), issue(old_open, {}, "c")]
    restart_node(node)
    wait_for("the newest level", lambda: feature_level(node) == LEVEL)
    new, new_open = [Gateway(sandbox, [node], *more, name="new%d" % len(more)) for more in (flags, ())]
    for verify, gateway in zip(checks, (new, new, new_open)):
        verify(gateway)
    new.json("GET", "/changes?tag=pepsi", None, coke, 403)


def hand_over(holder, session, other):
    """Checks that the lock excludes a session of the other gateway until that gateway has destroyed its holder."""
    waiting = other.session(TTL="1h")
    check(other.get("service/leader")["Session"] == session, "the lock has lost its holder")
    check(not other.put("service/leader?acquire=" + waiting, "second"), "the lock has two holders")
    for consul in holder, other:
        check(consul.json("PUT", "session/renew/" + session)[0]["Name"] == "holder", "the session was not renewed")
    other.json("PUT", "session/destroy/" + session)
    check(other.put("service/leader?acquire=" + waiting, "second"), "the lock was not freed")
    check(holder.get("service/leader")["Session"] == waiting, "the first gateway does not see the new holder")
    other.json("PUT", "session/destroy/" + waiting)


def test_the_consul_lock_of_every_release_is_still_held(sandbox):
    for archive in fixtures("trial"):
        record, node = record_of(archive), unpack(sandbox, archive)[1]
        start_at_its_time(node, record)
        consul = Consul(Gateway(sandbox, [wait_level(wait_leader([node]), LEVEL)]))
        hand_over(consul, record["session"], consul)


@each_release(LEVEL7)
def test_gateways_of_this_release_and_an_earlier_one_share_a_consul_lock(sandbox, release):
    for programs in itertools.permutations([older_programs(release), None]):
        node = wait_level(one_node(sandbox), LEVEL)
        holder, other = (Consul(Gateway(sandbox, [node], name="gateway%d" % number, programs=each))
                         for number, each in enumerate(programs))
        session = holder.session(TTL="1h", LockDelay="0s", Name="holder")
        check(holder.put("service/leader?acquire=" + session, "first"), "the lock was not taken")
        hand_over(holder, session, other)
